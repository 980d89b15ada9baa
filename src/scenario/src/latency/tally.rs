//! The requests that were due at one moment, by node, judged against a limit on their latency.

use std::{cmp::Reverse, time::Duration};

use tokio::{
    sync::mpsc::{self, UnboundedReceiver},
    time::{Instant, timeout_at},
};
use trellis_domain::{Evidence, NodeName};

use super::{End, LATENCY_MAX, Latencies, Mark, Node, NodeIndex, REMEDY, missed_rate};
use crate::{
    StepError, StepResult,
    share::{Share, percent},
};

/// The number of nodes that a failure names.
const SHOWN_NODES_MAX: usize = 5;

#[derive(Debug)]
pub(crate) struct Tally {
    pub(super) within: Duration,
    /// By [`NodeIndex`].
    pub(crate) nodes: Vec<NodeTally>,
    pub(crate) unsent: u64,
    /// The requests that the harness was too late for.
    pub(crate) skipped: u64,
    /// The waiting requests that are not proven to be late, and the first of them.
    pub(super) undecided: u64,
    pub(super) oldest_undecided: Mark,
    /// The time since the first request was due.
    pub(crate) duration: Duration,
    /// The rate that was asked for.
    pub(super) per_second: u64,
    /// Whether a workload has reported that this rate was not kept.
    pub(super) is_rate_reported: bool,
    pub(super) longest_stall: Duration,
}

#[derive(Debug)]
pub(crate) struct NodeTally {
    pub(crate) name: NodeName,
    in_time: u64,
    /// Answers that may be late only because of the harness.
    unknown: u64,
    late: u64,
    pub(crate) failed: u64,
    pub(super) waiting: u64,
}

/// The end of an undecided request.
#[derive(Debug, Clone, Copy)]
pub(super) struct Outcome {
    pub(super) node: NodeIndex,
    pub(super) end: End,
}

impl Latencies {
    /// Judges whether `share` of the requests that are due by now are answered `within` this time.
    pub(crate) async fn judge(&self, share: Share, within: Duration) -> StepResult<Evidence> {
        self.accept(share);
        let tally = self.tally(share, within).await;
        tally.judge(share).map_err(|error| {
            let mut lines = vec![error.to_string(), self.summary().to_string()];
            lines.extend(self.last_error().map(|it| format!("the last error: {it}")));
            let at_best = tally.in_time() + self.unknown();
            if share.is_met(at_best, tally.due()) {
                return StepError::inconclusive(lines.join("\n  "));
            }
            error.with_text(lines.join("\n  "))
        })
    }

    /// Waits for the requests that are due by now, or for the first one that fails.
    pub(crate) async fn tally_until_failure(&self) -> Tally {
        let (mut tally, mut outcomes) = self.begin_tally(LATENCY_MAX);
        // Each request has a time limit, so this ends.
        while tally.failed() == 0
            && let Some(outcome) = outcomes.recv().await
        {
            tally.complete(outcome);
        }
        tally
    }

    /// Counts the requests that are due by now. Those that wait are awaited while they can be answered `within` the limit and decide whether `share` is met.
    ///
    /// Later requests are left out: those of a node that hangs would be undecided, and the answers of the others would dilute them.
    async fn tally(&self, share: Share, within: Duration) -> Tally {
        let (mut tally, mut outcomes) = self.begin_tally(within);
        let (begun, oldest) = (Instant::now(), tally.oldest_undecided);
        // A request that still waits then is late, whatever the harness has added.
        let deadline = || {
            let excuse = self.state.lock().lag.excuse(oldest, Instant::now());
            begun + within.min(LATENCY_MAX) + excuse
        };
        let mut until = deadline();
        while !tally.decides(share) {
            match timeout_at(until, outcomes.recv()).await {
                Ok(Some(outcome)) => tally.complete(outcome),
                Err(_) if deadline() > until => until = deadline(),
                _ => break,
            }
        }
        tally.longest_stall = self.state.lock().lag.longest(Instant::now());
        tally
    }

    fn begin_tally(&self, within: Duration) -> (Tally, UnboundedReceiver<Outcome>) {
        let (sender, outcomes) = mpsc::unbounded_channel();
        (self.state.lock().tally(within, Some(&sender)), outcomes)
    }
}

impl Tally {
    pub(crate) fn due(&self) -> u64 {
        self.unsent + self.skipped + self.nodes.iter().map(NodeTally::due).sum::<u64>()
    }

    pub(super) fn in_time(&self) -> u64 {
        self.nodes.iter().map(|node| node.in_time).sum()
    }

    pub(crate) fn failed(&self) -> u64 {
        self.unsent + self.nodes.iter().map(|node| node.failed).sum::<u64>()
    }

    /// The requests that prove nothing, because the harness was late.
    fn unknown(&self) -> u64 {
        self.skipped + self.nodes.iter().map(|node| node.unknown).sum::<u64>()
    }

    /// Whether the result and its cause are the same however the undecided requests end.
    pub(super) fn decides(&self, share: Share) -> bool {
        let (in_time, due) = (self.in_time(), self.due());
        let is_certain =
            |count| share.is_met(count, due) == share.is_met(count + self.undecided, due);
        is_certain(in_time) && is_certain(in_time + self.unknown())
    }

    pub(super) fn complete(&mut self, outcome: Outcome) {
        let node = &mut self.nodes[outcome.node.0];
        self.undecided -= 1;
        node.waiting -= 1;
        match outcome.end {
            End::Answered(timing) if timing.at_most <= self.within => node.in_time += 1,
            End::Answered(timing) if timing.at_least <= self.within => node.unknown += 1,
            End::Answered(_) => node.late += 1,
            End::Failed => node.failed += 1,
            End::Skipped => self.skipped += 1,
        }
    }

    /// Passes if `share` of the requests has been answered in time. One that still waits has not.
    ///
    /// A failure names the nodes only if they miss the share even without the requests that the harness has delayed.
    pub(super) fn judge(&self, share: Share) -> StepResult<Evidence> {
        let (in_time, due) = (self.in_time(), self.due());
        if due == 0 {
            return Err(StepError::inconclusive("no request was sent"));
        }
        if !share.is_met(in_time + self.unknown(), due) {
            return Err(StepError::violation(self.describe_nodes()));
        }
        if !share.is_met(in_time, due) {
            return Err(StepError::environment(self.describe_harness()));
        }
        let asked = self.nodes.iter().filter(|node| node.due() > 0);
        let (sources, silent): (Vec<_>, Vec<_>) = asked.partition(|node| node.in_time > 0);
        let evidence = Evidence::new(sources.iter().map(|node| &node.name), due, self.duration)?;
        Ok(silent.iter().fold(evidence, |evidence, node| {
            evidence.leaving_out(&node.name, "no answer in time")
        }))
    }

    fn describe_harness(&self) -> String {
        let (unknown, due, stall) = (self.unknown(), self.due(), self.longest_stall);
        let cause = match stall {
            Duration::ZERO => "skipped requests".to_owned(),
            _ => format!("fell behind by up to {stall:.0?}"),
        };
        let mut lines = vec![format!(
            "Trellis {cause}, so the latency of {unknown} of {due} requests is unknown; no node is proven to be too slow"
        )];
        if !self.is_rate_reported {
            if self.skipped * 2 >= unknown {
                lines.push(missed_rate(self.per_second, self.skipped, due));
            }
            lines.push(REMEDY.to_owned());
        }
        lines.join("\n  ")
    }

    /// The share of the requests with a known latency, and the nodes that missed the limit most often.
    fn describe_nodes(&self) -> String {
        let (in_time, due) = (self.in_time(), self.due() - self.unknown());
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
        if self.unknown() > 0 {
            let unknown = self.unknown();
            lines.push(format!(
                "{unknown} more are left out, because Trellis fell behind"
            ));
        }
        lines.join("\n  ")
    }
}

impl NodeTally {
    pub(super) fn new(node: &Node, within: Duration) -> Self {
        let (summary, in_time) = (node.at_most.summary(), node.at_most.answered_within(within));
        let not_late = node.at_least.answered_within(within);
        Self {
            name: node.name.clone(),
            in_time,
            unknown: not_late - in_time,
            late: summary.answered - not_late,
            failed: summary.failed,
            waiting: 0,
        }
    }

    pub(crate) fn answered(&self) -> u64 {
        self.in_time + self.unknown + self.late
    }

    fn due(&self) -> u64 {
        self.in_time + self.unknown + self.missed()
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
        let known = self.due() - self.unknown;
        format!("{}: {}, of {known}", self.name, counts.join(", "))
    }
}
