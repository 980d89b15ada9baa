//! Invariants on the observed chain: states that no node may have for a time, or for a number of blocks.

use std::time::Duration;

use tokio::time::Instant;
use trellis_chain::{ChainView, NodeView};
use trellis_domain::Evidence;
use trellis_observation::WaitReason;

use super::{
    ChainSession, Witnesses, all_answer, describe_chain, waits::Condition, witnesses::Tally,
};
use crate::{Needs, StepError, StepResult};

/// The longest time without a complete view. A busy machine misses a few polls, not this many.
const GAP_MAX: Duration = Duration::from_secs(10);

impl ChainSession {
    /// Checks for this `duration` that `breach` never holds. A view is complete if all nodes answer and `is_known` holds; the last one must be.
    ///
    /// # Errors
    /// A breach, a last view that is incomplete, or 10 seconds without a complete one.
    pub async fn confirm_never(
        &self,
        invariant: &str,
        duration: Duration,
        is_known: impl Fn(&ChainView) -> bool + Sync,
        mut breach: impl FnMut(&ChainView) -> bool + Send,
    ) -> StepResult<Evidence> {
        let mut guard = Guard::begin(self, invariant, &is_known, &mut breach)?;
        let mut has_failed = |view: &ChainView| {
            guard.check(view);
            guard.failure.is_some()
        };
        let ended = self.follow(Needs::Nothing, invariant, duration, &mut has_failed);
        let last = match ended.await? {
            Ok(view) => view,
            Err(error) if error.reason == WaitReason::Timeout => {
                let last = self.waiter().interruptible(self.now()).await??;
                if !guard.check(&last) && guard.failure.is_none() {
                    guard.failure = Some(format!("cannot check {invariant}: {}", lack(&last)));
                }
                last
            }
            Err(error) => return Err(StepError::new(self.describe_failure(&error))),
        };
        guard.conclude(&last)
    }

    /// Checks as [`ChainSession::confirm_never`], from the first complete view until the best chain is `blocks` higher.
    ///
    /// # Errors
    /// As for [`ChainSession::confirm_never`], and blocks that do not come `within` the time.
    pub async fn confirm_never_for_blocks(
        &self,
        invariant: &str,
        blocks: u64,
        within: Duration,
        is_known: impl Fn(&ChainView) -> bool + Sync,
        mut breach: impl FnMut(&ChainView) -> bool + Send,
    ) -> StepResult<Evidence> {
        let mut guard = Guard::begin(self, invariant, &is_known, &mut breach)?;
        let mut first = None;
        let mut is_over = |view: &ChainView| {
            // The highest node may be missing in an incomplete view, and its return would count as new blocks.
            let is_complete = guard.check(view);
            let best = view.running().filter_map(NodeView::height).max();
            let best = best.filter(|_| is_complete);
            let grown = best.map(|best| best.saturating_sub(*first.get_or_insert(best)));
            guard.failure.is_some() || grown.is_some_and(|grown| grown >= blocks)
        };
        let goal = format!("{blocks} more blocks, to check {invariant}");
        let mut no_stall = |_: &ChainView| None;
        let reached = self.reach(&mut no_stall, Needs::AnyNode, &goal, within, &mut is_over);
        let last = reached.await?;
        guard.conclude(&last)
    }
}

/// Checks one invariant on each view.
struct Guard<'a> {
    session: &'a ChainSession,
    invariant: &'a str,
    is_known: &'a (dyn Fn(&ChainView) -> bool + Sync),
    breach: Condition<'a>,
    tally: Tally,
    /// The last complete view, or the last one whose gap a start explained.
    covered_until: Instant,
    failure: Option<String>,
}

impl<'a> Guard<'a> {
    fn begin(
        session: &'a ChainSession,
        invariant: &'a str,
        is_known: &'a (dyn Fn(&ChainView) -> bool + Sync),
        breach: Condition<'a>,
    ) -> StepResult<Self> {
        session.check_all_observed()?;
        Ok(Self {
            session,
            invariant,
            is_known,
            breach,
            tally: Tally::begin(),
            covered_until: Instant::now(),
            failure: None,
        })
    }

    /// Returns whether `view` is complete. A breach counts in an incomplete view too.
    fn check(&mut self, view: &ChainView) -> bool {
        let is_complete = all_answer(view) && (self.is_known)(view);
        if is_complete {
            self.tally.count(view);
        }
        if is_complete || self.session.cluster().has_pending_starts() {
            self.covered_until = Instant::now();
        }
        let invariant = self.invariant;
        if (self.breach)(view) {
            self.failure = Some(format!("{invariant} did not last"));
        } else if self.covered_until.elapsed() > GAP_MAX {
            let lack = lack(view);
            self.failure = Some(format!("cannot check {invariant}: {lack} for {GAP_MAX:?}"));
        }
        is_complete
    }

    fn conclude(self, last: &ChainView) -> StepResult<Evidence> {
        if let Some(failure) = self.failure {
            let seen = describe_chain(last);
            return Err(StepError::new(format!("{failure}\n{seen}")));
        }
        let cluster = self.session.cluster();
        self.tally.evidence(&Witnesses::All, last, cluster)
    }
}

/// Why `view` is incomplete.
fn lack(view: &ChainView) -> &'static str {
    if all_answer(view) {
        "not all nodes served their blocks or mempools"
    } else {
        "not all nodes answered"
    }
}
