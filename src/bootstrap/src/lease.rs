//! The port to a cluster that another process of Trellis keeps, and lends to one scenario at a time.
//!
//! Its nodes stay borrowed. The scenario also sees their logs and their ends, and its owner undoes the faults that the lease allows.

use std::{collections::BTreeMap, fmt, path::PathBuf, sync::Arc};

use serde::{Deserialize, Serialize};
use trellis_domain::NodeName;
use trellis_macros::async_trait;

use crate::{ClusterLayout, DynError, NetworkControl};

/// The owner of a kept cluster.
#[async_trait]
pub trait Lender: fmt::Debug + Send + Sync {
    /// Whether its nodes were started for network faults.
    fn has_network(&self) -> bool;

    /// Waits until no other scenario has the cluster, and prepares it.
    async fn lend(&self, may_change: bool) -> Result<Arc<dyn Lease>, DynError>;
}

/// One scenario's use of a kept cluster. If it is dropped, or its process is killed, the owner ends it.
#[async_trait]
pub trait Lease: Send + Sync {
    /// What the owner has handed over.
    fn terms(&self) -> &Terms;

    /// The nodes that have ended by themselves, each with its status. With `reads_files`, each log first gets the new lines of its node's own files.
    async fn ended(&self, reads_files: bool) -> Result<BTreeMap<NodeName, String>, DynError>;

    /// The links between the nodes, if the scenario may disturb them.
    fn network(&self) -> Option<Arc<dyn NetworkControl>>;

    /// Waits until the owner has undone the faults. `sequence` is the last number that the scenario has used.
    async fn end(&self, sequence: u64) -> Result<(), DynError>;
}

/// What a scenario gets with a lease.
#[derive(Serialize, Deserialize)]
pub struct Terms {
    /// Whether it may stop, kill, pause and disconnect nodes.
    pub may_change: bool,
    /// The last value of `sequence` that an earlier scenario may have used.
    pub sequence: u64,
    /// The running nodes that the owner has started, with those of the dependencies.
    pub nodes: BTreeMap<NodeName, LentNode>,
}

/// A node of a kept cluster.
#[derive(Serialize, Deserialize)]
pub struct LentNode {
    /// Its log, on this machine.
    pub log: PathBuf,
    /// The length of that when the lease began.
    pub log_bytes: u64,
    /// The result of [`Provisioning::lend`](crate::Provisioning::lend).
    pub state: serde_json::Value,
}

impl ClusterLayout {
    /// The owner of the cluster, if that lends it.
    #[doc(hidden)]
    pub fn lender(&self) -> Option<&dyn Lender> {
        self.lender.as_deref()
    }

    /// Notes that `lender` keeps the cluster.
    #[doc(hidden)]
    #[must_use]
    pub fn with_lender(mut self, lender: Arc<dyn Lender>) -> Self {
        self.lender = Some(lender);
        self
    }
}
