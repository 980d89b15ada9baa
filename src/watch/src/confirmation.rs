//! Confirms a result that rests on the answers of several nodes.
//!
//! Nodes answer at different times. If one steps down after its answer and another takes over before its own, both seem to lead.
//! So such a result counts only if there is a moment before and after which each of its nodes gave the same answer.

use trellis_clock::Instant;

use crate::{
    claim::Truth,
    timeline::{Observation, Timelines},
};

/// The progress of a [`Confirmation`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Confirmed {
    /// The result held at one moment.
    Yes,
    /// The latest answers suggest it, and the nodes must be asked again.
    AskAgain,
    /// Not so far.
    No,
}

/// Looks for one result of a claim.
pub(super) struct Confirmation {
    wanted: Truth,
    /// When the latest answers first suggested it.
    pub(super) suggested: Option<Instant>,
}

impl Confirmation {
    pub(super) fn of(wanted: Truth) -> Self {
        Self {
            wanted,
            suggested: None,
        }
    }

    /// Whether a result that was suggested by `time` still waits for its confirmation.
    pub(super) fn is_pending_since(&self, time: Instant) -> bool {
        self.suggested.is_some_and(|suggested| suggested <= time)
    }

    /// Judges the timelines after a change.
    pub(super) fn advance(&mut self, timelines: &Timelines<'_>, now: Instant) -> Confirmed {
        if let Some(suggested) = self.suggested {
            let spans = |it: &Observation| it.since <= suggested && suggested <= it.asked;
            if timelines.judge(|_, it| spans(it)) == self.wanted {
                return Confirmed::Yes;
            }
            let fresh = timelines.judge(|_, it| it.asked >= suggested);
            if matches!(fresh, Truth::True | Truth::False) || timelines.all_asked_since(suggested) {
                self.suggested = None;
            }
        }
        if timelines.latest() != self.wanted {
            return Confirmed::No;
        }
        if self.is_immediate(timelines) {
            return Confirmed::Yes;
        }
        if self.suggested.is_some() {
            return Confirmed::No;
        }
        self.suggested = Some(now);
        Confirmed::AskAgain
    }

    /// Whether the result needs no second answer: it rests on one node or none, or on commands.
    fn is_immediate(&self, timelines: &Timelines<'_>) -> bool {
        let on_one = |node| timelines.judge(|name, _| name == node) == self.wanted;
        // Only the newest answer can have decided it, since the others were judged before.
        let nodes = timelines.asked();
        let answered = nodes.filter_map(|(name, it)| Some((it.latest.as_ref()?.answered, name)));
        let newest = answered.max();
        timelines.claim().runs_commands() || newest.is_none_or(|(_, node)| on_one(node))
    }
}
