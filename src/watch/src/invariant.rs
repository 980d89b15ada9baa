//! An invariant about watched values: turns the timelines of the nodes into sightings for the [`InvariantMonitor`]. No I/O, and no clock.
//!
//! A breach counts when it is confirmed. A value that cannot be compared fails the invariant at once.

#[cfg(test)]
mod tests;

use std::{collections::BTreeSet, time::Duration};

use trellis_clock::Instant;
use trellis_domain::{Evidence, InvariantMonitor, Lapse, NodeName, Sighting, VerdictKind};

use crate::{
    awaited::Awaited,
    claim::Truth,
    confirmation::{Confirmation, Confirmed},
    members::Presence,
    timeline::{Observation, Timeline, Timelines},
    view::Problem,
};

/// The state of a claim that must always be true.
pub(super) struct Invariant<'c> {
    pub(super) timelines: Timelines<'c>,
    breach: Confirmation,
    monitor: InvariantMonitor,
    /// The nodes that have failed to answer without an excuse.
    failed: BTreeSet<NodeName>,
    /// The nodes that were asked at a time when the claim was true.
    covered: BTreeSet<NodeName>,
}

impl<'c> Invariant<'c> {
    pub(super) fn new(timelines: Timelines<'c>, silence_max: Duration, begun: Instant) -> Self {
        // No node is to blame for the time in which it is not asked.
        let silence_max = silence_max.saturating_add(timelines.claim().watch_every);
        Self {
            timelines,
            failed: BTreeSet::new(),
            covered: BTreeSet::new(),
            breach: Confirmation::of(Truth::False),
            monitor: InvariantMonitor::new(silence_max, begun.into_std()),
        }
    }

    /// Judges the timelines after a change, or after time has passed. Returns whether to ask the nodes again at once.
    ///
    /// # Errors
    /// Why the invariant has failed.
    pub(super) fn advance(&mut self, now: Instant) -> Result<bool, Problem> {
        let breach = self.breach.advance(&self.timelines, now);
        let sighting = if breach == Confirmed::Yes {
            Sighting::False
        } else if let Some(problem) = self.timelines.incomparable(is_expected)
            && self.timelines.latest() != Truth::True
        {
            let text = format!("cannot check the invariant: {problem}");
            return Err((VerdictKind::Inconclusive, text));
        } else {
            self.sighting(|it| it.answered.into_std() > self.monitor.covered_at())
        };
        self.note_needed();
        let advanced = self.monitor.advance(now.into_std(), sighting);
        advanced.map_err(|it| (VerdictKind::of_unmet(it == Lapse::Breach), it.to_string()))?;
        Ok(breach == Confirmed::AskAgain)
    }

    /// Whether the answers to requests that were sent at `time` or later leave nothing unexplained.
    pub(super) fn is_covered_since(&self, time: Instant) -> bool {
        match self.sighting(|it| it.asked >= time) {
            Sighting::True => true,
            // A node that may be silent can still answer with a breach.
            Sighting::Excused => self.timelines.all_asked_since(time),
            Sighting::False | Sighting::Unknown(_) => false,
        }
    }

    /// Whether no breach is suspected, and only nodes that hang and are not `awaited` have not answered since `time`.
    pub(super) fn lacks_only_others(&self, awaited: &Awaited, time: Instant) -> bool {
        let lacks = |node: &Timeline| !node.was_asked_since(time) || is_missing(node, |_| true);
        self.timelines.latest() != Truth::False
            && awaited.can_leave_out(lacks, &self.timelines, time)
    }

    /// The evidence so far.
    ///
    /// # Errors
    /// Why the claim was never shown to be true, at all or on a node that it needed.
    pub(super) fn evidence(&self, now: Instant) -> Result<Evidence, String> {
        let evidence = self.timelines.evidence_with_gaps(now).ok();
        let is_proven = self.monitor.was_true() || self.timelines.latest() == Truth::True;
        let evidence = evidence.filter(|_| is_proven).ok_or_else(|| {
            let doubt = self.timelines.doubt();
            let doubt = doubt.map_or_default(|it| format!(": {it}"));
            format!("the invariant was never seen to be true{doubt}")
        })?;
        let mut needed = self.failed.difference(&self.covered);
        match needed.find(|node| !self.timelines.has_sample_of(node)) {
            Some(node) => Err(format!(
                "the invariant was never seen to be true on {node}, which gave no usable answer"
            )),
            None => Ok(evidence),
        }
    }

    fn note_needed(&mut self) {
        let is_true = self.timelines.latest() == Truth::True;
        for (name, node) in self.timelines.asked() {
            let nodes = if is_true {
                &mut self.covered
            } else if node.latest.is_some() && is_missing(node, |_| true) {
                &mut self.failed
            } else {
                continue;
            };
            if !nodes.contains(name) {
                nodes.insert(name.clone());
            }
        }
    }

    /// What the observations that `counts` accepts show. They are never a breach, which needs its confirmation.
    fn sighting(&self, counts: impl Fn(&Observation) -> bool) -> Sighting {
        let truth = self.timelines.judge(|_, it| counts(it));
        if truth == Truth::True {
            return Sighting::True;
        }
        match &*self.timelines.names(|node| is_missing(node, &counts)) {
            "" if truth == Truth::False => {
                Sighting::Unknown("the answers confirmed no result".to_owned())
            }
            "" => Sighting::Excused,
            names => Sighting::silence_of(names),
        }
    }
}

fn is_expected(node: &Timeline) -> bool {
    node.presence == Presence::Expected
}

/// Whether `node` must answer, and has no usable observation that `counts` accepts.
fn is_missing(node: &Timeline, counts: impl Fn(&Observation) -> bool) -> bool {
    is_expected(node) && !node.usable().is_some_and(counts)
}
