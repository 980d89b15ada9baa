//! What a snapshot says about itself: its origin, its chain, and the block that its node had.

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Serialize};
use trellis_bootstrap::InitOutputs;
use trellis_domain::NodeName;

/// The name of a snapshot: its label and the node that saved it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SnapshotName {
    /// Its name in messages.
    pub label: String,
    /// The node that it was taken from.
    pub node: NodeName,
}

impl fmt::Display for SnapshotName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "snapshot {:?} of {}", self.label, self.node)
    }
}

/// Everything of a snapshot but its data. It has keys, so it has no `Debug`.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Manifest {
    pub(crate) name: SnapshotName,
    pub(super) app: String,
    pub(super) outputs: InitOutputs,
    pub(crate) chain: Option<Chain>,
    /// The head of its node; `None` if that is unknown, or the genesis block.
    pub(super) block: Option<Block>,
}

/// The identity of a chain.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Chain {
    /// As its nodes report them.
    pub(super) network: Option<String>,
    pub(super) genesis: Option<String>,
    /// The settings with which other nodes join it.
    pub(crate) settings: Option<String>,
    /// The deployment overrides that these settings contain.
    pub(crate) overrides: BTreeMap<String, String>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Block {
    pub(super) id: String,
    pub(super) height: u64,
}

impl Chain {
    /// Whether both are known to be different chains. The settings decide only if a genesis is unknown.
    pub(crate) fn differs_from(&self, other: &Self) -> bool {
        let differ = |a: &Option<String>, b: &Option<String>| Some(a.as_ref()? != b.as_ref()?);
        let genesis = differ(&self.genesis, &other.genesis);
        differ(&self.network, &other.network) == Some(true)
            || genesis.or_else(|| differ(&self.settings, &other.settings)) == Some(true)
    }
}

impl fmt::Display for Chain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.network {
            Some(network) => write!(f, "chain {network:?}")?,
            None => f.write_str("a chain without a name")?,
        }
        let mut genesis = self.genesis.iter();
        genesis.try_for_each(|genesis| write!(f, " with the genesis {genesis}"))
    }
}

/// Without the settings, which may have keys.
impl fmt::Debug for Chain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Manifest {
    /// Refuses a snapshot of another application than `app`.
    pub(crate) fn check_app(&self, app: &str) -> Result<(), String> {
        if self.app == app {
            return Ok(());
        }
        Err(format!(
            "{} has data of the application {:?}, but the scenario uses {app:?}",
            self.name, self.app
        ))
    }

    /// Refuses a snapshot of another chain than that of a `cluster`.
    pub(crate) fn check_chain(&self, cluster: Option<&Chain>) -> Result<(), String> {
        match self.chain.as_ref().zip(cluster) {
            Some((own, other)) if own.differs_from(other) => Err(format!(
                "{} belongs to another chain than this cluster: it has {own}, and the cluster has {other}; a cluster keeps one chain, so stop all nodes, declare a new cluster, and initialize its first node from the snapshot",
                self.name
            )),
            _ => Ok(()),
        }
    }
}
