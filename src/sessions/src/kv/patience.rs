//! What final reads are for, and for how long they are repeated.

use std::{collections::BTreeSet, time::Duration};

use trellis_clock::Instant;
use trellis_domain::{Evidence, NodeName};

use super::KvError;
use crate::StepResult;

/// After the deadline, failed reads are still repeated until none has succeeded for this long. Otherwise one refusal would decide the last pass.
const STALLED_AFTER: Duration = Duration::from_secs(2);
/// A node that refuses so many reads in a row, and for that long, does not merely shed load.
const REFUSALS_MIN: u32 = 8;

/// What the final reads are for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The order of the writes, which the nodes without a fault can tell.
    Order,
    /// Lost writes. Each node that serves reads and has no fault must have them all.
    Losses,
    /// The copy of each running node, so none may refuse.
    Copies,
}

/// Decides when the failed operations on one node are no longer repeated.
pub(super) struct Patience {
    /// None for operations that must succeed.
    purpose: Option<Purpose>,
    deadline: Instant,
    until: Instant,
    /// The number of the last refusals in a row, and the time of the first.
    refusals: Option<(u32, Instant)>,
}

/// The nodes that were asked for their final reads.
#[derive(Default)]
pub(super) struct Readers {
    /// Those that gave results, and those from which the results came.
    pub(super) served: Vec<NodeName>,
    answerers: BTreeSet<NodeName>,
    pub(super) refused: Vec<NodeName>,
}

impl Purpose {
    /// Whether a node whose reads end with `error` has answered, and is left out.
    pub(super) fn accepts(self, error: &KvError) -> bool {
        self != Self::Copies && matches!(error, KvError::NotLeader { .. })
    }
}

impl Patience {
    pub(super) fn new(purpose: Purpose, deadline: Instant) -> Self {
        Self {
            purpose: Some(purpose),
            ..Self::until(deadline)
        }
    }

    /// For operations whose refusal is an error like any other.
    pub(super) fn until(deadline: Instant) -> Self {
        Self {
            purpose: None,
            deadline,
            until: deadline.max(Instant::now() + STALLED_AFTER),
            refusals: None,
        }
    }

    pub(super) fn progress(&mut self) {
        *self = Self {
            purpose: self.purpose,
            ..Self::until(self.deadline)
        };
    }

    /// Whether the time to catch up is over for a node that answers. `None` if it is not judged by what it has by then.
    pub(super) fn is_due(&self, is_healthy: bool) -> Option<bool> {
        (self.purpose? == Purpose::Copies || is_healthy).then(|| Instant::now() >= self.deadline)
    }

    /// Returns `error` if there is no further attempt.
    pub(super) fn bear(&mut self, error: KvError) -> Result<(), KvError> {
        let now = Instant::now();
        let (count, since) = self.refusals.unwrap_or((0, now));
        let is_refusal = self.purpose.is_some_and(|it| it.accepts(&error));
        self.refusals = is_refusal.then_some((count + 1, since));
        let refuses =
            self.refusals.is_some() && count >= REFUSALS_MIN && now - since >= STALLED_AFTER;
        if refuses || now >= self.until || matches!(error, KvError::Client(_)) {
            return Err(error);
        }
        Ok(())
    }
}

impl Readers {
    pub(super) fn add(&mut self, asked: &NodeName, answerers: impl IntoIterator<Item = NodeName>) {
        self.served.push(asked.clone());
        self.answerers.extend(answerers);
    }

    pub(super) fn evidence(&self, reads: usize, began: Instant) -> StepResult<Evidence> {
        let mut evidence = Evidence::new(&self.answerers, reads as u64, began.elapsed())?;
        for node in self
            .served
            .iter()
            .filter(|it| !self.answerers.contains(*it))
        {
            evidence = evidence.leaving_out(node, "it redirected");
        }
        let refused = self.refused.iter();
        Ok(refused.fold(evidence, |all, node| {
            all.leaving_out(node, "it refused, and was not read")
        }))
    }
}
