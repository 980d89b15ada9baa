//! Configuration of the observer.

use std::{fmt, sync::Arc, time::Duration};

use super::ReportedWallets;
use crate::ledger::LedgerConfig;

/// The first block of the observation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StartAt {
    /// The genesis block; required for wallets.
    Genesis,
    /// The last irreversible block (LIB), for long chains.
    #[default]
    Lib,
}

/// The configuration of a [`ChainObserver`](crate::ChainObserver).
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct ChainObserverConfig {
    pub(super) start: StartAt,
    pub(super) follows_young_chains_whole: bool,
    pub(super) ledger: Option<LedgerConfig>,
    pub(super) reported: Option<ReportedWallets>,
    pub(super) mempools: bool,
    pub(super) search: super::TransactionSearch,
    pub(super) restores: Option<Restores>,
}

/// How often a node was started, and when its data were last replaced.
type History = dyn Fn(&str) -> (Option<u32>, Option<Duration>) + Send + Sync;

/// Tells whether a node can have other data than before.
#[derive(Clone)]
pub(super) struct Restores(pub(super) Arc<History>);

impl fmt::Debug for Restores {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Restores")
    }
}

impl ChainObserverConfig {
    /// Sets the first block.
    pub fn with_start(mut self, start: StartAt) -> Self {
        self.start = start;
        self
    }

    /// Begins with the genesis block while the chain is short, whatever the start is.
    ///
    /// Nodes without a connection finalise their own blocks within moments, and a branch below the first block could never be followed.
    #[doc(hidden)]
    pub fn with_young_chains_whole(mut self) -> Self {
        self.follows_young_chains_whole = true;
        self
    }

    /// Also observes wallets.
    pub fn with_ledger(mut self, ledger: LedgerConfig) -> Self {
        self.ledger = Some(ledger);
        self
    }

    /// Also observes these wallets, with [`ChainSource::outputs`](crate::ChainSource::outputs) instead of a ledger.
    pub fn with_reported_wallets(mut self, wallets: ReportedWallets) -> Self {
        self.reported = Some(wallets);
        self
    }

    /// `last` tells how often the node with this name was started, if that is known, and when its data were last replaced, by any clock.
    /// A node that comes back with such data, or from a start without them, need not have the blocks that were final before.
    pub fn with_restores(
        mut self,
        last: impl Fn(&str) -> (Option<u32>, Option<Duration>) + Send + Sync + 'static,
    ) -> Self {
        self.restores = Some(Restores(Arc::new(last)));
        self
    }

    /// Also observes mempools.
    pub fn with_mempools(mut self) -> Self {
        self.mempools = true;
        self
    }
}
