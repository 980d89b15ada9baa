//! The nodes of a world as a backend. They have addresses, but no sockets.

use std::{
    collections::BTreeMap, future::pending, net::Ipv4Addr, path::Path, sync::Arc, time::Duration,
};

use quick_async_trait::async_trait;
use trellis_bootstrap::{
    AbandonedRun, ArtifactFile, ClusterRequest, Deployer, ExitReport, Instance, LogTail,
    NodeCommand, NodeControl, NodeOperations, NodePort, Placement, PortSpec, ProviderError,
    ReapError, ReapReport,
};
use trellis_domain::{Capability, CapabilitySet, NodeName, OwnedNode, Permit};
use trellis_network::{Counters, NetworkControl, NetworkError, NetworkState};

use super::nodes::{Nodes, Process};

type Provided<T = ()> = Result<T, ProviderError>;

pub(super) fn name(index: usize) -> NodeName {
    format!("NODE_{}", index + 1).parse().unwrap()
}

fn number(node: &NodeName) -> u16 {
    node.as_str()["NODE_".len()..].parse().unwrap()
}

impl Nodes {
    fn enter(&self, node: &NodeName, process: Process) -> Instance {
        self.set(usize::from(number(node)) - 1, process);
        Instance {
            label: "simulated".to_owned(),
            addresses: BTreeMap::new(),
        }
    }
}

#[async_trait]
impl Deployer for Nodes {
    fn name(&self) -> &'static str {
        "simulation"
    }

    fn capabilities(&self) -> CapabilitySet {
        Capability::ALL.into_iter().collect()
    }

    async fn check(&self) -> Provided {
        Ok(())
    }

    async fn reap(&self, _: &AbandonedRun) -> Result<ReapReport, ReapError> {
        Ok(ReapReport::default())
    }

    async fn open(&self, _: ClusterRequest) -> Provided<Arc<dyn NodeControl>> {
        Ok(Arc::new(self.clone()))
    }
}

#[async_trait]
impl NodeControl for Nodes {
    async fn place(&self, node: &NodeName, ports: &[PortSpec]) -> Provided<Placement> {
        let mut port = NodePort::at((Ipv4Addr::LOCALHOST, number(node)).into(), "http");
        port.address.host = "node.invalid".to_owned();
        Ok(Placement {
            ports: [(ports[0].endpoint.clone(), port)].into(),
            config_dir: "/config".into(),
            data_dir: "/data".into(),
        })
    }

    async fn configure(&self, _: &NodeName, _: &[ArtifactFile]) -> Provided {
        Ok(())
    }

    async fn launch(&self, node: &NodeName, _: &NodeCommand) -> Provided<Instance> {
        Ok(self.enter(node, Process::Running))
    }

    async fn exited(&self, _: &NodeName) -> ExitReport {
        pending().await
    }

    fn network(&self) -> Option<Arc<dyn NetworkControl>> {
        Some(Arc::new(self.clone()))
    }

    async fn halt(&self) -> Provided {
        Ok(())
    }

    async fn collect(&self, _: &OwnedNode, _: &Path) -> Provided {
        Ok(())
    }

    async fn teardown(&self) -> Provided {
        Ok(())
    }
}

#[async_trait]
impl NodeOperations for Nodes {
    async fn start(&self, permit: &Permit) -> Provided<Instance> {
        Ok(self.enter(permit.name(), Process::Running))
    }

    async fn kill(&self, permit: &Permit) -> Provided {
        self.enter(permit.name(), Process::Down);
        tokio::time::sleep(Duration::from_millis(10)).await;
        Ok(())
    }

    async fn pause(&self, permit: &Permit) -> Provided {
        self.enter(permit.name(), Process::Paused);
        Ok(())
    }

    async fn resume(&self, permit: &Permit) -> Provided {
        self.enter(permit.name(), Process::Running);
        Ok(())
    }

    async fn log_tail(&self, _: &NodeName, _: usize) -> Provided<LogTail> {
        Ok(LogTail::default())
    }
}

/// There are no packets. The script tells the nodes what a fault does to them.
#[async_trait]
impl NetworkControl for Nodes {
    async fn nodes(&self) -> Vec<NodeName> {
        Vec::new()
    }

    async fn apply(&self, _: &NetworkState) -> Result<(), NetworkError> {
        Ok(())
    }

    async fn counters(&self) -> Result<Counters, NetworkError> {
        Ok(Counters::default())
    }
}
