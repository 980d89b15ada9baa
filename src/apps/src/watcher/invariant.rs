//! The invariant monitor: decides from the timelines of the nodes whether a claim has stayed true. No I/O, and no clock.
//!
//! An invariant fails on a confirmed breach, on a value that cannot be compared, and on a long gap that no operation explains.

#[cfg(test)]
mod tests;

use std::time::{Duration, Instant};

use trellis_domain::Evidence;

use super::{
    confirmation::{Confirmation, Confirmed},
    members::Presence,
    timeline::{Observation, Timeline, Timelines},
};
use crate::claim::Truth;

/// The state of a claim that must always be true.
pub(super) struct Invariant<'c> {
    pub(super) timelines: Timelines<'c>,
    breach: Confirmation,
    silence_max: Duration,
    /// When the claim was last shown to be true, or was unknown for a known reason.
    covered_at: Instant,
    was_true: bool,
    /// The nodes whose answers were last missing.
    missing: String,
}

impl<'c> Invariant<'c> {
    pub(super) fn new(timelines: Timelines<'c>, silence_max: Duration, begun: Instant) -> Self {
        Self {
            timelines,
            breach: Confirmation::of(Truth::False),
            silence_max,
            covered_at: begun,
            was_true: false,
            missing: String::new(),
        }
    }

    /// Judges the timelines after a change, or after time has passed. Returns whether to ask the nodes again at once.
    ///
    /// # Errors
    /// Why the invariant has failed.
    pub(super) fn advance(&mut self, now: Instant) -> Result<bool, String> {
        let breach = self.breach.advance(&self.timelines, now);
        if breach == Confirmed::Yes {
            return Err("invariant violated".to_owned());
        }
        if let Some(problem) = self.timelines.incomparable(is_expected)
            && self.timelines.latest() != Truth::True
        {
            return Err(format!("cannot check the invariant: {problem}"));
        }
        let last = self.covered_at;
        let is_new = |it: &Observation| it.answered > last;
        let is_covered = self.is_covered(is_new);
        if !is_covered {
            self.missing = self.timelines.names(|node| is_missing(node, is_new));
        }
        if now - last > self.silence_max {
            return Err(self.gap(now - last));
        }
        if is_covered {
            self.covered_at = now;
            self.was_true |= self.timelines.judge(|_, it| is_new(it)) == Truth::True;
        }
        Ok(breach == Confirmed::AskAgain)
    }

    /// Whether the answers to requests that were sent at `time` or later leave nothing unexplained.
    pub(super) fn is_covered_since(&self, time: Instant) -> bool {
        self.is_covered(|it| it.asked >= time)
    }

    /// The evidence so far.
    ///
    /// # Errors
    /// Why the claim was never shown to be true.
    pub(super) fn evidence(&self, now: Instant) -> Result<Evidence, String> {
        let evidence = self.timelines.evidence_with_gaps(now).ok();
        let is_proven = self.was_true || self.timelines.latest() == Truth::True;
        evidence.filter(|_| is_proven).ok_or_else(|| {
            let doubt = self.timelines.doubt().map(|it| format!(": {it}"));
            format!(
                "the invariant was never seen to be true{}",
                doubt.unwrap_or_default()
            )
        })
    }

    /// Whether the observations that `counts` accepts prove the claim, or come from every node that must answer.
    fn is_covered(&self, counts: impl Fn(&Observation) -> bool) -> bool {
        match self.timelines.judge(|_, it| counts(it)) {
            Truth::True => true,
            Truth::False => false,
            Truth::Unknown(_) => {
                let mut nodes = self.timelines.asked();
                !nodes.any(|(_, node)| is_missing(node, &counts))
            }
        }
    }

    fn gap(&self, length: Duration) -> String {
        let reason = match &*self.missing {
            "" => "the answers confirmed no result".to_owned(),
            names => format!("no usable answer from {names}, and no step or fault explains that"),
        };
        format!(
            "cannot check the invariant for {:.1} s (the limit is {:?}): {reason}",
            length.as_secs_f64(),
            self.silence_max
        )
    }
}

fn is_expected(node: &Timeline) -> bool {
    node.presence == Presence::Expected
}

/// Whether `node` must answer, and has no usable observation that `counts` accepts.
fn is_missing(node: &Timeline, counts: impl Fn(&Observation) -> bool) -> bool {
    is_expected(node) && !node.usable().is_some_and(counts)
}
