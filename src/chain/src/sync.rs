//! Checks whether local nodes follow the chain of a majority of public peers.
//!
//! Each round requests the chain of every node. The target is the highest block that a majority of
//! the configured peers has. So neither unreachable peers nor a minority with false data can make a
//! node count as synced.

mod judge;
mod node;
mod verdict;

use std::{sync::Arc, time::Duration};

use futures::future::join_all;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout_at};

pub use self::verdict::{
    LocalState, LocalStatus, NoTarget, PeerState, PeerStatus, SyncProgress, SyncVerdict, Verdict,
};
use self::{judge::judge, node::Node};
use crate::source::ChainSource;

/// The deadline for a node's answer in one round.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// A check of local nodes against public peers.
pub struct SyncCheck {
    /// The nodes that should follow the peers.
    pub local: Vec<Arc<dyn ChainSource>>,
    /// The public peers. The majority counts all of them, reachable or not.
    pub public: Vec<Arc<dyn ChainSource>>,
    /// The number of blocks that a node may be behind.
    pub lag_max: u64,
    /// How long a majority of the peers may have no new block; `None` for chains with rare blocks.
    pub stall_after: Option<Duration>,
    /// The time between two rounds.
    pub interval: Duration,
    /// The time limit.
    pub within: Duration,
}

/// The result of a check.
#[derive(Clone, Debug)]
pub struct SyncReport {
    /// The last round.
    pub progress: SyncProgress,
    /// Whether the time limit was reached.
    pub timed_out: bool,
}

impl SyncCheck {
    /// A check with one round per second, a lag of two blocks, and a limit of a minute without blocks.
    pub fn new(
        local: Vec<Arc<dyn ChainSource>>,
        public: Vec<Arc<dyn ChainSource>>,
        within: Duration,
    ) -> Self {
        Self {
            local,
            public,
            lag_max: 2,
            stall_after: Some(Duration::from_mins(1)),
            interval: Duration::from_secs(1),
            within,
        }
    }

    /// Repeats the check until the verdict is final or the time limit is reached, and passes each
    /// result to `report`.
    pub async fn run(self, mut report: impl FnMut(&SyncProgress)) -> SyncReport {
        let began = Instant::now();
        let deadline = began + self.within;
        let sources = self.local.iter().chain(&self.public).cloned();
        let mut nodes: Vec<Node> = sources.map(Node::new).collect();
        let mut ticks = interval(self.interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        ticks.tick().await;
        loop {
            let answers = nodes.iter_mut().map(|node| node.poll(ANSWER_WITHIN));
            let seen = join_all(answers).await;
            let (locals, peers) = seen.split_at(self.local.len());
            let progress = SyncProgress {
                elapsed: began.elapsed(),
                verdict: judge(locals, peers, self.lag_max, self.stall_after),
            };
            report(&progress);
            let is_final = progress.verdict.is_final();
            // A round that begins at the deadline would be too late.
            let timed_out = !is_final
                && (timeout_at(deadline, ticks.tick()).await.is_err()
                    || Instant::now() >= deadline);
            if is_final || timed_out {
                return SyncReport {
                    progress,
                    timed_out,
                };
            }
        }
    }
}

#[cfg(test)]
mod tests;
