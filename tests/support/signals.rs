//! Attach provider `signals`: can pause the nodes that it finds, because it knows their processes.
//!
//! It exists for features about opt-ins; the real attach providers know only addresses.

use std::{
    collections::BTreeMap,
    process::Stdio,
    sync::{Arc, Mutex, PoisonError},
};

use async_trait::async_trait;
use tokio::process::Command;
use trellis_bootstrap::{
    AttachError, AttachProvider, DiscoveredNode, Discovery, LogTail, NodeOperations, ProviderError,
};
use trellis_domain::{Capability, CapabilitySet, ExternalNode, NodeName, Permit};

#[derive(Clone)]
struct Known {
    nodes: Vec<ExternalNode>,
    pids: BTreeMap<NodeName, u32>,
}

static KNOWN: Mutex<BTreeMap<String, Known>> = Mutex::new(BTreeMap::new());

/// Finds registered clusters, and can pause their nodes.
#[derive(Clone, Copy, Default)]
pub struct Signals;

impl Signals {
    /// Registers a cluster.
    pub fn learn(self, cluster: &str, nodes: Vec<ExternalNode>, pids: BTreeMap<NodeName, u32>) {
        let mut clusters = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        clusters.insert(cluster.to_owned(), Known { nodes, pids });
    }
}

#[async_trait]
impl AttachProvider for Signals {
    fn name(&self) -> &'static str {
        "signals"
    }

    fn capabilities(&self) -> CapabilitySet {
        // Providers of borrowed nodes cannot offer this capability; it must be ignored.
        CapabilitySet::NONE
            .with(Capability::Pause)
            .with(Capability::ConfigPatch)
    }

    async fn discover(&self, cluster: &str) -> Result<Discovery, AttachError> {
        let clusters = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(Known { nodes, pids }) = clusters.get(cluster).cloned() else {
            return Err(AttachError::UnknownCluster {
                cluster: cluster.to_owned(),
                hint: "it was not registered".to_owned(),
            });
        };
        let nodes = nodes.into_iter().map(|node| DiscoveredNode {
            name: node.name,
            endpoints: node.endpoints,
            credential: node.credential,
            capabilities: self.capabilities(),
        });
        Ok(Discovery {
            nodes: nodes.collect(),
            missing: Vec::new(),
            operations: Some(Arc::new(Pauses(pids))),
        })
    }
}

struct Pauses(BTreeMap<NodeName, u32>);

impl Pauses {
    async fn send(&self, signal: &str, permit: &Permit) -> Result<(), ProviderError> {
        let pid = self.0.get(permit.name()).map(u32::to_string);
        let Some(pid) = pid else {
            return Err(self.unsupported(permit));
        };
        let mut kill = Command::new("kill");
        kill.args([signal, &pid]).stdin(Stdio::null());
        match kill.status().await {
            Ok(status) if status.success() => Ok(()),
            _ => Err(self.unsupported(permit)),
        }
    }
}

#[async_trait]
impl NodeOperations for Pauses {
    async fn pause(&self, permit: &Permit) -> Result<(), ProviderError> {
        self.send("-STOP", permit).await
    }

    async fn resume(&self, permit: &Permit) -> Result<(), ProviderError> {
        self.send("-CONT", permit).await
    }

    async fn log_tail(&self, _: &NodeName, _: usize) -> Result<LogTail, ProviderError> {
        Ok(LogTail::default())
    }
}
