//! Rises: the number from which each node counts for `rises by`.
//!
//! That is the lowest of its marks and of the first number that the claim sees, since an action may reset a counter.

use std::collections::BTreeMap;

use bigdecimal::BigDecimal;
use trellis_domain::NodeName;

use super::{Claim, Finding};
use crate::{
    data::value::decimal,
    watch::{marks::Mark, view::NodeAnswers},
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
    /// How far it had risen before a restart reset it.
    carried: BigDecimal,
    /// Whether the claim has seen a number, after which `from` is final.
    is_seen: bool,
}

/// What a node did at its first mark.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Start {
    /// It has no mark, because it was not running or there was no action.
    #[default]
    Absent,
    AtRest,
    /// Its marks do not count: the action may be the one that stops it.
    Moving,
    /// It gave no number, so it may have risen by more than Trellis has seen.
    Unknown,
}

impl Claim {
    pub(in crate::watch) fn count_from(&mut self, mark: &Mark) {
        self.rises.has_marks = true;
        for (name, node) in &mark.view.nodes {
            let earlier = mark.earlier.nodes.get(name).and_then(|it| self.marked(it));
            let number = self.marked(node).or_else(|| earlier.clone());
            let start = match (&earlier, &number) {
                (_, None) => Start::Unknown,
                (Some(earlier), Some(number)) if earlier != number => Start::Moving,
                _ => Start::AtRest,
            };
            let new = || Rise {
                start,
                ..Rise::default()
            };
            let rise = self.rises.nodes.entry(name.clone()).or_insert_with(new);
            if let Some(number) = number.filter(|_| rise.start != Start::Moving) {
                rise.mark(number, node.incarnation);
            }
        }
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
        if !self.has_marks && !rise.is_seen {
            rise.mark(BigDecimal::default(), incarnation);
        }
    }

    /// Whether `node` has risen `by` so much, now that it has `number`.
    pub(super) fn judge(
        &mut self,
        node: &NodeName,
        incarnation: u32,
        number: &BigDecimal,
        by: &BigDecimal,
    ) -> Finding {
        let rise = self.nodes.entry(node.clone()).or_default();
        if !std::mem::replace(&mut rise.is_seen, true) {
            rise.mark(number.clone(), incarnation);
        }
        if number - rise.from.as_ref().unwrap_or(number) + &rise.carried >= *by {
            Finding::Yes
        } else if rise.start == Start::Unknown {
            Finding::Unmarked
        } else {
            Finding::No
        }
    }

    /// From which number `node` counts and why, for messages.
    pub(crate) fn describe(&self, node: &NodeName) -> Option<String> {
        let rise = self.nodes.get(node)?;
        let why = match rise.start {
            Start::AtRest => "",
            Start::Absent if self.has_marks => {
                ", its first number, because it was not running before the action"
            }
            Start::Absent => ", its number when this step began",
            Start::Moving => {
                ", its number when this step began, because it was already changing before the action"
            }
            Start::Unknown => ", its first known number",
        };
        Some(format!("counted from {}{why}", rise.from.as_ref()?))
    }
}

impl Rise {
    fn mark(&mut self, number: BigDecimal, incarnation: u32) {
        let from = self.from.get_or_insert_with(|| number.clone());
        match self.last.replace((number.clone(), incarnation)) {
            Some((last, process)) if process != incarnation && number < last => {
                self.carried += last - &*from;
                *from = number;
            }
            _ if number < *from => *from = number,
            _ => {}
        }
    }
}
