//! Invariants on the observed chain: states that no node may have for a time, or for a number of blocks.

use std::{sync::Arc, time::Duration};

use trellis_chain::{ChainView, NodeView};
use trellis_clock::{Instant, check_polling};
use trellis_domain::{Evidence, InvariantMonitor, Lapse, Sighting, VerdictKind};
use trellis_observation::WaitReason;

use super::{
    ChainSession, Witnesses, all_answer, describe_chain, session::POLL_WITHIN, waits::Condition,
    witnesses::answering,
};
use crate::{Needs, StepError, StepResult, tally::Tally};

impl ChainSession {
    /// Checks that `breach` never holds, for this `duration` and until the next view without an unexplained gap. A view is complete if all nodes answer and `is_known` holds.
    ///
    /// # Errors
    /// A breach, no complete view, or [too long](ChainSession::with_silence_max) a gap that no fault explains.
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
                let mut is_over = |view: &ChainView| {
                    !matches!(guard.check(view), Sighting::Unknown(_)) || guard.failure.is_some()
                };
                let goal = format!("the last answers, to check {invariant}");
                let within = self.silence_max().saturating_add(POLL_WITHIN);
                let mut no_stall = |_: &ChainView| None;
                self.reach(&mut no_stall, Needs::Nothing, &goal, within, &mut is_over)
                    .await?
            }
            Err(error) => return Err(StepError::environment(self.describe_failure(&error))),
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
        let mut is_complete = true;
        let mut is_over = |view: &ChainView| {
            // The highest node may be missing in an incomplete view, and its return would count as new blocks.
            is_complete = guard.check(view) == Sighting::True;
            let best = view.running().filter_map(NodeView::height).max();
            let best = best.filter(|_| is_complete);
            let grown = best.map(|best| best.saturating_sub(*first.get_or_insert(best)));
            guard.failure.is_some() || grown.is_some_and(|grown| grown >= blocks)
        };
        let goal = format!("{blocks} more blocks, to check {invariant}");
        let mut no_stall = |_: &ChainView| None;
        let reached = self.reach(&mut no_stall, Needs::AnyNode, &goal, within, &mut is_over);
        // Blocks are not counted in an incomplete view, so they may have come.
        match reached.await {
            Ok(last) => guard.conclude(&last),
            Err(error) if is_complete => Err(error),
            Err(error) => Err(error.without_blame()),
        }
    }
}

/// Feeds the views of the chain to the invariant monitor.
struct Guard<'a> {
    session: &'a ChainSession,
    invariant: &'a str,
    is_known: &'a (dyn Fn(&ChainView) -> bool + Sync),
    breach: Condition<'a>,
    tally: Tally,
    begun: Instant,
    monitor: InvariantMonitor,
    failure: Option<Lapse>,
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
            begun: Instant::now(),
            monitor: InvariantMonitor::new(session.silence_max(), Instant::now().into_std()),
            failure: None,
        })
    }

    fn check(&mut self, view: &ChainView) -> Sighting {
        let sighting = self.sighting(view);
        if sighting == Sighting::True {
            self.tally.count(answering(view));
        }
        let now = Instant::now().into_std();
        if let Err(lapse) = self.monitor.advance(now, sighting.clone()) {
            self.failure = Some(lapse);
        }
        sighting
    }

    /// A breach counts in an incomplete view too.
    fn sighting(&mut self, view: &ChainView) -> Sighting {
        if (self.breach)(view) {
            return Sighting::False;
        }
        if all_answer(view) && (self.is_known)(view) {
            return Sighting::True;
        }
        let mut expected = view.clone();
        let nodes = Arc::make_mut(&mut expected.nodes);
        for node in self.session.cluster().excuses().keys() {
            nodes.remove(node.as_str());
        }
        let silent = nodes.values().filter(|it| it.observed && !it.is_running());
        let silent: Vec<&str> = silent.map(|node| &*node.name).collect();
        if !silent.is_empty() {
            Sighting::silence_of(&silent.join(", "))
        } else if (self.is_known)(&expected) {
            Sighting::Excused
        } else {
            Sighting::Unknown("not all nodes served their blocks or mempools".to_owned())
        }
    }

    fn conclude(self, last: &ChainView) -> StepResult<Evidence> {
        let invariant = self.invariant;
        let problem = match &self.failure {
            Some(Lapse::Breach) => format!("{invariant} did not last"),
            Some(gap) => format!("{gap}; expected {invariant}"),
            None if self.monitor.was_true() => {
                check_polling(self.begun, self.session.silence_max())?;
                return Witnesses::All.evidence(&self.tally, last, self.session);
            }
            None => format!("the invariant was never seen to be true; expected {invariant}"),
        };
        let seen = describe_chain(last);
        let kind = VerdictKind::of_unmet(self.failure == Some(Lapse::Breach));
        Err(StepError::of(kind, format!("{problem}\n{seen}")))
    }
}
