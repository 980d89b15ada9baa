//! Checks whether local nodes follow the chain of a majority of public peers.
//!
//! Each peer is asked at its own pace, and compared with each local node by block ids. A node is synced when a majority
//! of the peers that can know has its head, give or take the lag, and no peer shows that the chain goes on without it.

mod compare;
mod facts;
mod first_head;
mod growth;
mod heads;
mod judge;
mod local;
mod peer;
mod pursuit;
mod standing;
mod verdict;
mod voters;

use std::{sync::Arc, time::Duration};

use futures::future::{join, join_all};
use trellis_clock::{Instant, sleep_until, timeout};

pub use self::judge::Conclusion;
pub use self::verdict::{
    LocalState, LocalStatus, NoTarget, PeerState, PeerStatus, SyncProgress, SyncVerdict, Verdict,
};
use self::{
    facts::{Facts, NodeFacts, SharedFacts},
    judge::Judge,
    local::Local,
    peer::Peer,
};
use crate::source::ChainSource;

/// The first report waits this long for the first answers.
const FIRST_REPORT_WITHIN: Duration = Duration::from_secs(3);
/// How long the peers have to show a block that came just before the time limit.
const LAST_LOOK_WITHIN: Duration = Duration::from_secs(4);
/// A longer time would overflow the clock.
const WAIT_MAX: Duration = Duration::from_hours(10 * 365 * 24);

/// A check of local nodes against public peers.
pub struct SyncCheck {
    /// The nodes that should follow the peers.
    pub local: Vec<Arc<dyn ChainSource>>,
    /// The public peers. The majority counts all of them, reachable or not, unless they are stale.
    pub public: Vec<Arc<dyn ChainSource>>,
    /// The number of blocks that a node may be behind.
    pub lag_max: u64,
    /// How long a majority of the peers may have no new block; `None` for chains with rare blocks.
    ///
    /// With it, a head that is older than this, and than 20 usual intervals, confirms no node.
    /// A head whose age no node gives confirms one only after the chain has grown.
    pub stall_after: Option<Duration>,
    /// The time between two reports, and between two requests for the head of a node.
    pub interval: Duration,
    /// The time limit.
    pub within: Duration,
}

/// The result of a check.
#[derive(Clone, Debug)]
pub struct SyncReport {
    /// The last report.
    pub progress: SyncProgress,
    /// Whether the time limit was reached.
    pub timed_out: bool,
}

impl SyncCheck {
    /// A check with one report per second, a lag of two blocks, and a limit of a minute without blocks.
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

    /// Asks the nodes until the verdict is final or the time limit is reached, and passes the state to `report`
    /// at each interval and at the end.
    pub async fn run(self, report: impl FnMut(&SyncProgress)) -> SyncReport {
        self.conclude(report).await.report
    }

    /// Like [`SyncCheck::run`], with the reasons for the result.
    pub async fn conclude(mut self, report: impl FnMut(&SyncProgress)) -> Conclusion {
        (self.within, self.interval) = (self.within.min(WAIT_MAX), self.interval.min(WAIT_MAX));
        for peer in &self.public {
            peer.treat_as_public();
        }
        let facts = SharedFacts::new(&self.local, &self.public);
        let locals = (0..self.local.len()).map(|index| Local::new(&self, &facts, index));
        let locals: Vec<Local> = locals.collect();
        let peers = (0..self.public.len()).map(|index| Peer::new(&self, &facts, &locals, index));
        let asking = join(
            join_all(locals.iter().map(Local::watch)),
            join_all(peers.map(Peer::watch)),
        );
        let asking = async {
            asking.await;
            std::future::pending().await
        };
        let report = tokio::select! {
            biased;
            never = asking => never,
            report = self.judge(&facts, report) => report,
        };
        Judge::new(&self, &facts.lock()).conclusion(report)
    }

    async fn last_look(&self, facts: &SharedFacts) {
        let is_awaited =
            || !self.local.is_empty() && Judge::new(self, &facts.lock()).awaits_last_look();
        while is_awaited() {
            facts.decisive_news().await;
        }
    }

    /// One error of a node just before the time limit does not make it unreachable. A pass needs its answer, though.
    fn last_verdict(&self, facts: &mut Facts) -> SyncVerdict {
        let mut toggled = || {
            facts
                .locals
                .iter_mut()
                .for_each(NodeFacts::toggle_last_error);
            Judge::new(self, facts).last_verdict()
        };
        let verdict = toggled();
        if verdict.verdict == Verdict::Synced {
            toggled()
        } else {
            verdict
        }
    }

    async fn judge(
        &self,
        facts: &SharedFacts,
        mut report: impl FnMut(&SyncProgress),
    ) -> SyncReport {
        let began = Instant::now();
        let deadline = began + self.within;
        let (mut due, mut is_first) = (began + FIRST_REPORT_WITHIN, true);
        loop {
            let now = Instant::now();
            let verdict = if now < deadline {
                Judge::new(self, &facts.lock()).verdict()
            } else {
                let _ = timeout(LAST_LOOK_WITHIN, self.last_look(facts)).await;
                self.last_verdict(&mut facts.lock())
            };
            let is_final = verdict.is_final();
            let is_last = is_final || now >= deadline;
            if is_last || now >= due || is_first && facts.lock().is_each_node_asked() {
                let elapsed = now - began;
                let progress = SyncProgress { elapsed, verdict };
                report(&progress);
                if is_last {
                    let timed_out = !is_final;
                    return SyncReport {
                        progress,
                        timed_out,
                    };
                }
                (due, is_first) = (now + self.interval, false);
            }
            tokio::select! {
                biased;
                () = facts.decisive_news() => {}
                () = sleep_until(due.min(deadline)) => {}
            }
        }
    }
}

#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;
