//! Attach provider `signals`: can pause the nodes that it finds, because it knows their processes.
//!
//! It exists for features about opt-ins; the real attach providers know only addresses.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use rustix::process::{Pid, Signal, kill_process};
use trellis_bootstrap::{
    AttachError, AttachProvider, DiscoveredNode, Discovery, LogTail, NodeOperations, ProviderError,
};
use trellis_domain::{Capability, CapabilitySet, ExternalNode, NodeName, Permit};
use trellis_macros::async_trait;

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
        let mut clusters = KNOWN.lock();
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
        let clusters = KNOWN.lock();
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
    fn send(&self, signal: Signal, permit: &Permit) -> Result<(), ProviderError> {
        let pid = self.0.get(permit.name());
        let pid = pid.and_then(|pid| Pid::from_raw(pid.cast_signed()));
        let sent = pid.and_then(|pid| kill_process(pid, signal).ok());
        sent.ok_or_else(|| self.unsupported(permit))
    }
}

#[async_trait]
impl NodeOperations for Pauses {
    async fn pause(&self, permit: &Permit) -> Result<(), ProviderError> {
        self.send(Signal::STOP, permit)
    }

    async fn resume(&self, permit: &Permit) -> Result<(), ProviderError> {
        self.send(Signal::CONT, permit)
    }

    async fn log_tail(&self, _: &NodeName, _: usize) -> Result<LogTail, ProviderError> {
        Ok(LogTail::default())
    }
}
