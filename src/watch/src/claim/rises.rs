//! Rises: the number from which each node counts for `rises by`.
//!
//! That is the lowest of its marks and of the first number that the claim sees, since an action may reset a counter.
//! Where that number is uncertain, a rise has a lower and an upper bound, and is unknown between them.

use std::collections::BTreeMap;

use bigdecimal::BigDecimal;
use trellis_clock::Instant;
use trellis_domain::NodeName;
use trellis_requests::decimal;

use super::{Claim, Comparison, Finding, Kind};
use crate::{
    marks::{AT_REST_FOR, Mark},
    quantifier::Quantifier,
    view::NodeAnswers,
};

/// The rises of all nodes.
#[derive(Debug, Default)]
pub(crate) struct Rises {
    nodes: BTreeMap<NodeName, Rise>,
    has_marks: bool,
}

#[derive(Debug, Default)]
struct Rise {
    start: Start,
    from: Option<BigDecimal>,
    /// The number at the last mark, and the incarnation that gave it.
    last: Option<(BigDecimal, u32)>,
    /// How far it had risen before a restart reset it. A counter has still risen, but a size has not.
    lost: BigDecimal,
    /// The first number that the claim has seen, after which `from` is final.
    first: Option<BigDecimal>,
}

/// What a node did before the first action.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
enum Start {
    /// It was not running, or there was no action.
    #[default]
    Absent,
    Known,
    /// It changed by `pace` in [`AT_REST_FOR`], so a small rise may be from before an action that has stopped it.
    Moving {
        pace: BigDecimal,
        at: Instant,
    },
    /// It gave no number.
    Unknown,
}

impl Claim {
    pub(crate) fn count_from(&mut self, mark: &Mark) {
        let is_first = !std::mem::replace(&mut self.rises.has_marks, true);
        for (name, node) in &mark.view.nodes {
            let earlier = mark.earlier.nodes.get(name).and_then(|it| self.marked(it));
            let number = self.marked(node).or_else(|| earlier.clone());
            let rise = self.rises.nodes.entry(name.clone()).or_default();
            if is_first {
                rise.start = match (&earlier, &number) {
                    (_, None) => Start::Unknown,
                    (Some(earlier), Some(number)) if earlier != number => Start::Moving {
                        pace: (number - earlier).abs(),
                        at: mark.taken,
                    },
                    _ => Start::Known,
                };
            }
            if let Some(number) = number {
                rise.mark(number, node.incarnation);
            }
        }
    }

    /// Whether `node`, which is down, counts for an exact number because its marks show the rise.
    pub(crate) fn counts_stopped(&self, node: &NodeName) -> bool {
        let Kind::Compares(Comparison::RisesBy {
            by,
            is_limit,
            nodes: Quantifier::Exactly(_),
        }) = self.kind
        else {
            return false;
        };
        let rise = self
            .rises
            .nodes
            .get(node)
            .filter(|it| it.start == Start::Known);
        let numbers = rise.and_then(|it| it.last.as_ref().zip(it.from.as_ref()));
        let by = super::evaluate::exact(by);
        let risen = numbers.map(|((last, _), from)| last - from);
        risen.is_some_and(|it| it == by || it > by && !is_limit)
    }

    /// A counter that a usable response lacks is 0.
    fn marked(&self, node: &NodeAnswers) -> Option<BigDecimal> {
        match self.reported.read(&self.readings[0], node).ok()? {
            Some(value) => decimal(&value),
            None => Some(BigDecimal::default()),
        }
    }
}

impl Rises {
    /// Notes that a usable response to the claim lacks the value. Without marks, the window begins with that response.
    pub(super) fn note_missing(&mut self, node: &NodeName, incarnation: u32) {
        let rise = self.nodes.entry(node.clone()).or_default();
        if !self.has_marks && rise.first.is_none() {
            rise.mark(BigDecimal::default(), incarnation);
        }
    }

    /// Whether `node` has risen `by` so much, now that it has `number`. If it `is_limit`, the node must not have risen more.
    pub(super) fn judge(
        &mut self,
        node: &NodeName,
        incarnation: u32,
        number: &BigDecimal,
        (by, is_limit): (&BigDecimal, bool),
        nodes: &Quantifier,
    ) -> Finding {
        let rise = self.nodes.entry(node.clone()).or_default();
        if rise.first.is_none() {
            rise.begin(number, incarnation);
        }
        let since_mark = number - rise.from.as_ref().unwrap_or(number);
        let since_claim = number - rise.first.as_ref().unwrap_or(number);
        let highest = &since_mark + &rise.lost;
        let is_exact = matches!(nodes, Quantifier::Exactly(_));
        // The bounds of the rise; `None` if it has no upper one.
        let (least, most) = match rise.start {
            Start::Unknown => (since_mark, None),
            // An exact number can claim that the action has stopped a value, or that a node is at rest after its start.
            Start::Moving { .. } if is_exact && rise.first.as_ref() == Some(number) => {
                (since_claim.clone(), Some(since_claim))
            }
            Start::Moving { .. } => (since_claim, Some(highest)),
            Start::Absent if self.has_marks && !is_exact => (since_mark, None),
            Start::Known | Start::Absent => (since_mark, Some(highest)),
        };
        if most.as_ref().is_some_and(|it| it < by) || is_limit && least > *by {
            Finding::No
        } else if least >= *by && (!is_limit || most.as_ref() == Some(by)) {
            Finding::Yes
        } else {
            Finding::Unmarked
        }
    }

    /// From which number `node` counts and why, for messages.
    pub(crate) fn describe(&self, node: &NodeName) -> Option<String> {
        let rise = self.nodes.get(node)?;
        let from = rise.from.as_ref()?;
        let origin = match rise.start {
            Start::Known => from.to_string(),
            Start::Absent if self.has_marks => {
                format!("{from}, its first number; it was stopped or paused before the action")
            }
            Start::Absent => format!("{from}, its number when this step began"),
            Start::Moving { .. } => format!(
                "{}; it was {from} before the action, but already changing",
                rise.first.as_ref()?
            ),
            Start::Unknown => format!("{from}, its first number; it gave none before the action"),
        };
        let mut text = format!("counted from {origin}");
        let lost = &rise.lost;
        if *lost != BigDecimal::default() {
            text = format!("{text}; it had risen by {lost} before a restart reset it");
        }
        Some(text)
    }
}

impl Rise {
    fn begin(&mut self, number: &BigDecimal, incarnation: u32) {
        self.mark(number.clone(), incarnation);
        self.first = Some(number.clone());
        if let (Start::Moving { pace, at }, Some(from)) = (&self.start, &self.from) {
            let rests = at.elapsed().as_millis().div_ceil(AT_REST_FOR.as_millis()) + 1;
            // Twice its own pace cannot explain this, so it is the effect of the action.
            if number - from > pace * BigDecimal::from(2 * rests) {
                self.start = Start::Known;
            }
        }
    }

    fn mark(&mut self, number: BigDecimal, incarnation: u32) {
        let from = self.from.get_or_insert_with(|| number.clone());
        match self.last.replace((number.clone(), incarnation)) {
            Some((last, process)) if process != incarnation && number < last => {
                self.lost += last - &*from;
                *from = number;
            }
            _ if number < *from => *from = number,
            _ => {}
        }
    }
}
