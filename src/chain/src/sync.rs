//! Checks whether local nodes follow the chain of a majority of public peers.
//!
//! Each peer is asked at its own pace, and compared with each local node by block ids. A node is synced when a majority
//! of the peers that can know sees it reach their head and their final block, and no peer shows that the chain goes on without it.
//!
//! A [`SyncObserver`] keeps that comparison current. A [`SyncWatch`] waits on it, and a [`SyncInvariant`] checks that it stays true.

mod compare;
mod facts;
mod first_head;
mod growth;
mod heads;
mod invariant;
mod judge;
mod local;
mod observer;
mod peer;
mod pursuit;
mod standing;
mod verdict;
mod voters;
mod watch;

use std::{sync::Arc, time::Duration};

use trellis_observation::{ObservationRuntime, StaticSources};

pub use self::{
    invariant::{Excuse, LapseCause, SyncInvariant, SyncLapse},
    judge::Conclusion,
    observer::{SyncObserver, SyncSource, SyncState, SyncView},
    verdict::{
        LocalState, LocalStatus, NoTarget, PeerState, PeerStatus, SyncProgress, SyncVerdict,
        Verdict,
    },
    watch::SyncWatch,
};
use crate::source::ChainSource;

/// The time limit of a wait for which the user has stated none.
pub const SYNCED_WITHIN: Duration = Duration::from_mins(5);
/// A longer time would overflow the clock.
const WAIT_MAX: Duration = Duration::from_hours(10 * 365 * 24);

/// What the user and the application say about a chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SyncRules {
    /// The number of blocks that a node may be behind, if the user has stated one.
    ///
    /// Otherwise a node of a steady chain must reach the head of its peers within seconds, and any other may be two blocks behind.
    pub lag_max: Option<u64>,
    /// For how long the chain may have no new block, if the user has stated it. That also makes the chain steady.
    pub stall_after: Option<Duration>,
    /// Whether the chain makes blocks all the time, whatever its nodes say.
    pub is_steady: bool,
    /// The time between two reports, and between two requests for the head of a node.
    pub interval: Duration,
}

/// A steady chain, and one report a second.
impl Default for SyncRules {
    fn default() -> Self {
        Self {
            lag_max: None,
            stall_after: None,
            is_steady: true,
            interval: Duration::from_secs(1),
        }
    }
}

/// One wait for local nodes to follow public peers, without a cluster.
pub struct SyncCheck {
    /// The nodes that should follow the peers.
    pub local: Vec<Arc<dyn ChainSource>>,
    /// The public peers. The majority counts all of them, reachable or not, unless they are stale.
    pub public: Vec<Arc<dyn ChainSource>>,
    /// The rules of the chain.
    pub rules: SyncRules,
    /// The time limit.
    pub within: Duration,
}

/// The result of a wait.
#[derive(Clone, Debug)]
pub struct SyncReport {
    /// The last report.
    pub progress: SyncProgress,
    /// Whether the time limit was reached.
    pub timed_out: bool,
}

impl SyncCheck {
    /// A check with the default rules.
    pub fn new(
        local: Vec<Arc<dyn ChainSource>>,
        public: Vec<Arc<dyn ChainSource>>,
        within: Duration,
    ) -> Self {
        Self {
            local,
            public,
            rules: SyncRules::default(),
            within,
        }
    }

    /// Asks the nodes until the verdict is final or the time limit is reached, and passes the state to `report`
    /// at each interval and at the end.
    pub async fn run(self, report: impl FnMut(&SyncProgress)) -> SyncReport {
        self.conclude(report).await.report
    }

    /// Like [`SyncCheck::run`], with the reasons for the result.
    ///
    /// # Panics
    /// When a source panics.
    pub async fn conclude(self, report: impl FnMut(&SyncProgress)) -> Conclusion {
        let (watch, _runtime) = self.start();
        let concluded = watch.conclude(self.within, report).await;
        concluded.unwrap_or_else(|lapse| panic!("{lapse}"))
    }

    fn start(&self) -> (SyncWatch, ObservationRuntime<SyncObserver>) {
        let sources = SyncSource::all(self.local.clone(), self.public.clone());
        SyncWatch::start(StaticSources::new(sources), self.rules)
    }
}

#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;
