//! The requests that were due at one moment, by node, judged against a limit on their latency.

use std::{cmp::Reverse, time::Duration};

use trellis_domain::{Evidence, NodeName};

use super::{NodeIndex, summary::Measured};
use crate::{
    StepError, StepResult,
    share::{Share, percent},
};

/// The number of nodes that a failure names.
const SHOWN_NODES_MAX: usize = 5;

#[derive(Debug)]
pub(super) struct Tally {
    pub(super) within: Duration,
    /// By [`NodeIndex`].
    pub(super) nodes: Vec<NodeTally>,
    pub(super) unsent: u64,
    /// The waiting requests that could still be answered in time.
    pub(super) undecided: u64,
    /// The time since the first request was due.
    pub(super) duration: Duration,
}

#[derive(Debug)]
pub(super) struct NodeTally {
    name: NodeName,
    in_time: u64,
    late: u64,
    failed: u64,
    pub(super) waiting: u64,
}

/// The end of an undecided request. One that failed has no latency.
#[derive(Debug, Clone, Copy)]
pub(super) struct Outcome {
    pub(super) node: NodeIndex,
    pub(super) latency: Option<Duration>,
}

impl Tally {
    pub(super) fn due(&self) -> u64 {
        self.unsent + self.nodes.iter().map(NodeTally::due).sum::<u64>()
    }

    pub(super) fn in_time(&self) -> u64 {
        self.nodes.iter().map(|node| node.in_time).sum()
    }

    /// Whether the result is the same however the undecided requests end.
    pub(super) fn decides(&self, share: Share) -> bool {
        let (in_time, due) = (self.in_time(), self.due());
        share.is_met(in_time, due) == share.is_met(in_time + self.undecided, due)
    }

    pub(super) fn complete(&mut self, outcome: Outcome) {
        let node = &mut self.nodes[outcome.node.0];
        self.undecided -= 1;
        node.waiting -= 1;
        match outcome.latency {
            Some(latency) if latency <= self.within => node.in_time += 1,
            Some(_) => node.late += 1,
            None => node.failed += 1,
        }
    }

    /// Passes if `share` of the requests has been answered in time. One that still waits has not.
    pub(super) fn judge(&self, share: Share) -> StepResult<Evidence> {
        let (in_time, due) = (self.in_time(), self.due());
        if due == 0 {
            return Err(StepError::new("no request was sent"));
        }
        if !share.is_met(in_time, due) {
            return Err(StepError::new(self.describe()));
        }
        let asked = self.nodes.iter().filter(|node| node.due() > 0);
        let (sources, silent): (Vec<_>, Vec<_>) = asked.partition(|node| node.in_time > 0);
        let evidence = Evidence::new(sources.iter().map(|node| &node.name), due, self.duration)?;
        Ok(silent.iter().fold(evidence, |evidence, node| {
            evidence.leaving_out(&node.name, "no answer in time")
        }))
    }

    /// The share, and the nodes that missed the limit most often.
    fn describe(&self) -> String {
        let (in_time, due) = (self.in_time(), self.due());
        let (share, within) = (percent(in_time, due), self.within);
        let mut lines = vec![format!(
            "only {share} were: {in_time} of {due} requests were answered within {within:?}"
        )];
        let mut slow: Vec<_> = self.nodes.iter().filter(|it| it.missed() > 0).collect();
        slow.sort_by_key(|node| Reverse(node.missed()));
        lines.extend(slow.iter().take(SHOWN_NODES_MAX).map(|it| it.describe()));
        if slow.len() > SHOWN_NODES_MAX {
            lines.push(format!("and {} more", slow.len() - SHOWN_NODES_MAX));
        }
        if self.unsent > 0 {
            lines.push(format!("{} could not be sent", self.unsent));
        }
        lines.join("\n  ")
    }
}

impl NodeTally {
    pub(super) fn new(name: &NodeName, measured: &Measured, within: Duration) -> Self {
        let (summary, in_time) = (measured.summary(), measured.answered_within(within));
        Self {
            name: name.clone(),
            in_time,
            late: summary.answered - in_time,
            failed: summary.failed,
            waiting: 0,
        }
    }

    fn due(&self) -> u64 {
        self.in_time + self.missed()
    }

    fn missed(&self) -> u64 {
        self.late + self.failed + self.waiting
    }

    fn describe(&self) -> String {
        let counts = [
            (self.late, "answered late"),
            (self.failed, "failed"),
            (self.waiting, "still waiting"),
        ];
        let counts = counts.iter().filter(|(count, _)| *count > 0);
        let counts: Vec<_> = counts.map(|(n, state)| format!("{n} {state}")).collect();
        format!("{}: {}, of {}", self.name, counts.join(", "), self.due())
    }
}
