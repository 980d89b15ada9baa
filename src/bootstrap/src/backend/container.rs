//! The interface of backends that run nodes in containers or pods, and the host names and ports of such nodes.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    sync::Arc,
};

use trellis_domain::{EndpointName, NodeName};
use trellis_macros::async_trait;
use trellis_supervisor::Supervisor;

use super::{NodeLock, NodeProcess, supervision::Supervision};
use crate::{
    Address, ArtifactFile, DynError, Instance, LogTail, NetworkControl, NodeCommand, NodePort,
    Placement, PortSpec,
};

/// The resources of one cluster, such as a project or a namespace.
#[async_trait]
pub trait ContainerCluster: Send + Sync + 'static {
    /// Its name on the backend.
    fn name(&self) -> &str;

    /// Describes a new node, without creating anything.
    fn node(&self, name: &NodeName, ports: &[PortSpec])
    -> Result<Arc<dyn ContainerNode>, DynError>;

    /// The links between its nodes, if they have helpers.
    fn network(&self) -> Option<Arc<dyn NetworkControl>> {
        None
    }

    /// The address at which its containers reach the machine of their engine.
    async fn gateway(&self) -> Option<std::net::IpAddr> {
        None
    }

    /// Adds files about the whole cluster to the folder with the collected configurations.
    async fn collect(&self, _folder: &Path) -> Result<(), DynError> {
        Ok(())
    }

    /// Ends the containers that are not nodes. Returns the errors.
    async fn halt(&self) -> Vec<String> {
        Vec::new()
    }

    /// Removes all resources, including running containers, then the ledger entry. Returns the remaining resources.
    async fn remove(&self) -> Vec<String>;
}

/// A node of a [`ContainerCluster`]. Calls do not overlap, and the caller adds the node and the action to errors.
#[async_trait]
pub trait ContainerNode: Send + Sync + 'static {
    /// Its host name, which must be unique in the cluster.
    fn host(&self) -> &str;

    /// Its container or pod.
    fn process(&self) -> &dyn NodeProcess;

    /// Creates the resources that it needs before its first start.
    async fn place(&self) -> Result<Placement, DynError>;

    /// Refuses `files` if it cannot give them to the node at its next start.
    fn check_files(&self, _files: &[ArtifactFile]) -> Result<(), DynError> {
        Ok(())
    }

    /// Puts `files` into its data folder with its next start, once. They replace files of the same path, and belong to the user of the node, which can change them.
    fn write_data(&self, _files: &[ArtifactFile]) -> Result<(), DynError> {
        Err("its backend cannot write to its data folder".into())
    }

    /// Starts it; fails if it is running.
    async fn start(
        self: Arc<Self>,
        request: StartRequest,
        lock: NodeLock,
    ) -> Result<Instance, DynError>;

    /// Tells whether its next starts run commands that prepare the node. Those are not supervised, so what they write is durable.
    fn set_preparing(&self, _is_preparing: bool) {}

    /// Its supervisor, in a cluster that has them. The first call starts it.
    async fn supervisor(&self) -> Result<Option<(Supervision, Arc<Supervisor>)>, DynError> {
        Ok(None)
    }

    /// As [`NodeControl::rebuilt_image`](crate::NodeControl::rebuilt_image).
    async fn rebuilt_image(&self) -> Option<String> {
        self.process().rebuilt_image().await
    }

    /// At most `lines` lines that tell why it has not started yet, such as the events of its pod. They are shown instead of its log.
    async fn pending(&self, _lines: usize) -> Option<LogTail> {
        None
    }

    /// Whether the files outside its data folder vanish as soon as it ends, as those of a pod do.
    fn is_ephemeral(&self) -> bool {
        false
    }

    /// As [`NodeProcess::download`], also for the data of an ended node. It may overlap other calls.
    async fn download(
        &self,
        path: &Path,
        names: &[String],
        archive: &mut tokio::fs::File,
    ) -> Result<(), DynError> {
        self.process().download(path, names, archive).await
    }

    /// Saves the data of the stopped node.
    async fn save_data(self: Arc<Self>, _label: String, _lock: NodeLock) -> Result<(), DynError> {
        Err("its backend cannot copy data".into())
    }

    /// Replaces the data of the stopped node with a copy of any node.
    async fn restore_data(
        self: Arc<Self>,
        _label: String,
        _source: NodeName,
        _lock: NodeLock,
    ) -> Result<(), DynError> {
        Err("its backend cannot copy data".into())
    }
}

/// The parameters of a start of a node.
pub struct StartRequest {
    /// Whether it is the first start with this command.
    pub is_launch: bool,
    /// The command of the last launch.
    pub command: NodeCommand,
    /// The current configuration files.
    pub files: Vec<ArtifactFile>,
}

/// The first port for ports without a fixed number.
const PORTS_FROM: u16 = 8000;

/// The host name of `node`: `node-1` for `NODE_1`, which is not a valid host name.
pub fn host_name(node: &NodeName) -> String {
    let name = node.as_str().to_ascii_lowercase();
    name.replace(['_', '.'], "-")
        .trim_end_matches('-')
        .to_owned()
}

/// The ports of a node that has its own address, which is `host` for other nodes.
pub fn container_ports(host: &str, ports: &[PortSpec]) -> BTreeMap<EndpointName, NodePort> {
    let is_free = |number: &u16| ports.iter().all(|it| it.container_port != Some(*number));
    let numbered = ports.iter().zip((PORTS_FROM..).filter(is_free));
    let port = |(spec, number): (&PortSpec, u16)| {
        let port = spec.container_port.unwrap_or(number);
        let address = Address {
            host: host.to_owned(),
            port,
            scheme: spec.scheme.into(),
        };
        let listen = SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), port);
        (spec.endpoint.clone(), NodePort { listen, address })
    };
    numbered.map(port).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_automatic_port_avoids_fixed_ones() {
        let fixed = PortSpec {
            container_port: Some(8000),
            ..PortSpec::tcp("b", "http")
        };
        let ports = container_ports("node-1", &[PortSpec::tcp("a", "http"), fixed]);
        let numbers: Vec<_> = ports.values().map(|port| port.listen.port()).collect();
        assert_eq!(numbers, [8001, 8000]);
    }
}
