//! The state of the comparison of a cluster with its public peers.

use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::sync::{mpsc::UnboundedSender, oneshot};
use trellis_chain::{
    ChainSource,
    sync::{SyncObserver, SyncRules, SyncWatch},
};
use trellis_domain::ExternalNode;

/// The public peers of a cluster.
#[derive(Clone, Default)]
pub struct PublicPeers {
    /// Their clients, also of those that are down.
    pub clients: Vec<Arc<dyn ChainSource>>,
    /// Those that the user has listed, which the cluster may have among its own nodes too.
    pub listed: Vec<ExternalNode>,
}

/// It starts with its first use, so that a scenario without one sends no request to the peers.
pub(super) struct Comparison {
    pub(super) peers: Arc<Mutex<PublicPeers>>,
    pub(super) observer: SyncObserver,
    pub(super) watch: OnceLock<SyncWatch>,
    /// The task of each claim. That of a failed one has ended.
    pub(super) claims: Mutex<Vec<UnboundedSender<Checkpoint>>>,
}

impl Default for Comparison {
    fn default() -> Self {
        Self {
            peers: Arc::default(),
            observer: SyncObserver::new(SyncRules::default()),
            watch: OnceLock::new(),
            claims: Mutex::default(),
        }
    }
}

/// Asks a claim for a new confirmation.
pub(super) struct Checkpoint {
    /// Whether the claim ends with it.
    pub(super) is_last: bool,
    /// Dropped when the journal has what was found.
    pub(super) _done: oneshot::Sender<()>,
}
