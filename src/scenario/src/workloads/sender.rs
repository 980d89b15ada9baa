//! The sender of one workload of requests: enters each request when it is due, and sends it if it can.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::{
    sync::watch,
    task::{JoinSet, yield_now},
    time::{Instant, sleep_until},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use trellis_apps::RepeatedRequest;
use trellis_domain::{NodeName, VerdictKind};
use trellis_runtime::RunningLoad;

use super::{
    delivery::Delivery,
    naming::Naming,
    schedule::Schedule,
    sending::{Answered, Blame, Failed, Turn, send},
};
use crate::{
    Latencies, StepError, StepResult,
    latency::{NodeIndex, Pace, REMEDY, missed_rate},
    share::Share,
};

/// How many requests may wait for their answers; others are not sent.
const IN_FLIGHT_MAX: usize = 10_000;
/// How many requests are sent before answers are read again.
const BATCH_MAX: u64 = 64;
/// How many answers may wait for their filter; then the harness is too slow to send more.
const UNREAD_MAX: usize = 100;
/// How often the sender runs while requests are in flight, so that it notices a stall.
const TURN_EVERY: Duration = Duration::from_millis(1);
/// The share of the requests that the harness must not skip.
const KEPT_PERCENT_MIN: f64 = 95.0;
/// The number of nodes that a failure names.
const SHOWN_NODES_MAX: usize = 5;

/// The user of a sender.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    /// A scenario, whose report has the outcome of every request.
    Workload,
    /// Steps, which wait for the first success and have no report.
    Background,
}

/// The request for each running node.
pub(super) type Targets = Vec<(NodeIndex, Arc<RepeatedRequest>)>;

/// What a sender shares with its workload.
pub(super) struct Job {
    pub(super) per_second: u32,
    pub(super) mode: Mode,
    pub(super) targets: watch::Receiver<Targets>,
    pub(super) latencies: Latencies,
    pub(super) delivery: Arc<Delivery>,
    pub(super) stop: CancellationToken,
    /// Cancelled when all workloads stop. After an earlier stop, a step reads the counts.
    pub(super) end_of_all: CancellationToken,
    /// Cancelled at the first success.
    pub(super) first_success: CancellationToken,
    /// What its failures show.
    pub(super) blame: Arc<Mutex<Blame>>,
    pub(super) naming: Option<Arc<Naming>>,
}

/// What the user should know about load that has passed.
pub(super) struct Remarks {
    pub(super) skipped: Option<String>,
    /// A line for each node that was asked, and has never succeeded.
    pub(super) without_success: Vec<String>,
    /// A line for each other node on which a request has failed.
    pub(super) failures: Vec<String>,
}

pub(super) struct Sender {
    job: Job,
    schedule: Schedule,
    pace: Pace,
    /// When the latest request was due that was sent, or that no node could take.
    latest_due: Option<Instant>,
    /// The position of the last target that got a request.
    position: usize,
    /// Those of the nodes that get commands.
    turns: BTreeMap<NodeName, Turn>,
    in_flight: JoinSet<Result<Answered, Failed>>,
    /// Has a token for each answer that is being read.
    unread: TaskTracker,
    answered: u64,
    /// The number of failures of each node, and its first error.
    failed: BTreeMap<NodeName, (u64, String)>,
    /// The failed requests whose responses only looked like errors.
    unknown: u64,
    /// The requests that no node could take.
    unsent: u64,
    /// The requests that the harness was too late for, or has failed at.
    skipped: u64,
    last_own_error: Option<String>,
    last_unknown: Option<String>,
    last_error: Option<String>,
}

impl Sender {
    /// Sends until the job is stopped, and judges the requests. The outer error is that of a sender that cannot go on.
    pub(super) async fn run(job: Job, load: RunningLoad) -> StepResult<StepResult<Remarks>> {
        let mut sender = Self {
            schedule: Schedule::new(job.per_second),
            pace: job.latencies.pace(job.per_second),
            job,
            latest_due: None,
            position: 0,
            turns: BTreeMap::new(),
            in_flight: JoinSet::new(),
            unread: TaskTracker::new(),
            answered: 0,
            failed: BTreeMap::new(),
            unknown: 0,
            unsent: 0,
            skipped: 0,
            last_own_error: None,
            last_unknown: None,
            last_error: None,
        };
        while !sender.job.stop.is_cancelled() {
            sender.send_due(Instant::now());
            if let Some(due) = sender.latest_due {
                load.report(due, !sender.in_flight.is_empty());
            }
            sender.wait(Some(sender.schedule.next_due())).await?;
        }
        // No further request will be due, so no outage should wait for one.
        drop(load);
        let end = Instant::now();
        while sender.schedule.backlog(end) > 0 {
            sender.send_due(end);
            sender.wait(Some(sender.schedule.next_due())).await?;
        }
        while !sender.in_flight.is_empty() && !sender.can_end(end) {
            sender.wait(None).await?;
        }
        Ok(sender.judge())
    }

    /// Waits for the next turn, at most until the next request is `due`, and counts the requests that have ended.
    async fn wait(&mut self, due: Option<Instant>) -> StepResult {
        let now = Instant::now();
        let soon = now + TURN_EVERY;
        let next = match due {
            Some(due) if self.in_flight.is_empty() || due < soon => due,
            _ => soon,
        };
        self.pace.expect_turn(next);
        if self.unread.len() >= UNREAD_MAX {
            sleep_until(soon).await;
        } else if next <= now {
            yield_now().await;
        } else if next <= soon {
            sleep_until(next).await;
        } else {
            self.job.stop.run_until_cancelled(sleep_until(next)).await;
        }
        while let Some(ended) = self.in_flight.try_join_next() {
            self.count(ended?)?;
        }
        Ok(())
    }

    /// Sends a batch of the requests that are due by `end`. Those that cannot be sent are entered together, so that no rate leaves a backlog that is counted nowhere.
    fn send_due(&mut self, end: Instant) {
        let targets = self.job.targets.borrow();
        if targets.is_empty() || self.in_flight.len() >= IN_FLIGHT_MAX {
            let has_targets = !targets.is_empty();
            drop(targets);
            return self.enter_unsent(end, has_targets);
        }
        let overdue = self.schedule.overdue(Instant::now());
        let overdue = overdue.min(self.schedule.backlog(end));
        if overdue > 0 {
            let due = self.schedule.take(overdue);
            self.job.latencies.enter_skipped(overdue, due);
            self.skipped += overdue;
        }
        for _ in 0..self.schedule.backlog(end).min(BATCH_MAX) {
            if self.in_flight.len() >= IN_FLIGHT_MAX || self.unread.len() >= UNREAD_MAX {
                break;
            }
            self.position = (self.position + 1) % targets.len();
            let (node, request) = &targets[self.position];
            let entry = self.job.latencies.enter(*node, self.schedule.take(1));
            self.latest_due = Some(entry.due());
            let turn = request.is_command().then(|| {
                let name = request.client().node().name().clone();
                Arc::clone(self.turns.entry(name).or_default())
            });
            self.in_flight.spawn(send(
                Arc::clone(request),
                entry,
                turn,
                Arc::clone(&self.job.delivery),
                self.unread.clone(),
                self.job.delivery.token(),
                self.job.naming.clone(),
            ));
        }
    }

    fn enter_unsent(&mut self, end: Instant, has_targets: bool) {
        let backlog = self.schedule.backlog(end);
        if backlog == 0 {
            return;
        }
        let reason = if has_targets {
            format!("{IN_FLIGHT_MAX} requests are not answered yet, which is the limit of Trellis")
        } else {
            "no node is running that could take it".to_owned()
        };
        let due = self.schedule.take(backlog);
        self.latest_due = Some(due);
        (self.job.latencies).enter_unsent(backlog, due, reason.clone());
        self.job.delivery.fail(None, backlog, due);
        self.job.delivery.requests.leave_unsent(backlog);
        self.unsent += backlog;
        self.last_error = Some(reason);
    }

    fn count(&mut self, result: Result<Answered, Failed>) -> StepResult {
        match result {
            Ok((request, due, response)) => {
                if self.answered == 0 {
                    self.job.first_success.cancel();
                }
                self.answered += 1;
                self.job.delivery.requests.succeed(response);
                let node = request.client().node().name();
                self.job.delivery.succeed(Some(node), 1, due);
            }
            Err(Failed::Node {
                node,
                due,
                error,
                blame,
            }) => {
                // No later failure rules out that an unknown response was a success.
                if self.unknown == 0 {
                    *self.job.blame.lock() = blame;
                }
                if blame == Blame::Unknown {
                    self.unknown += 1;
                    self.job.delivery.note_unknown(&node, due, error.clone());
                    self.last_unknown = Some(error.clone());
                }
                if self.job.mode == Mode::Workload || self.answered > 0 {
                    self.job.delivery.fail(Some(&node), 1, due);
                }
                let (count, _) = self
                    .failed
                    .entry(node)
                    .or_insert_with(|| (0, error.clone()));
                *count += 1;
                self.last_error = Some(error);
            }
            Err(Failed::Harness { error }) => {
                if self.failed.is_empty() {
                    *self.job.blame.lock() = Blame::Of(VerdictKind::Environment);
                }
                self.skipped += 1;
                self.last_own_error = Some(error);
            }
            Err(Failed::Workload(error)) => return Err(error),
        }
        Ok(())
    }

    /// Whether the requests in flight need not be awaited. Only overdue ones are dropped, since a node may log a client that hangs up.
    fn can_end(&self, stopped: Instant) -> bool {
        let required = self.job.latencies.required();
        let waiting = self.in_flight.len() as u64;
        self.job.mode == Mode::Background
            && self.job.end_of_all.is_cancelled()
            && stopped.elapsed() >= self.job.delivery.overdue_after()
            && self.answered > 0
            && self.job.delivery.is_certain(required, waiting)
    }

    fn judge(&self) -> StepResult<Remarks> {
        let (due, skipped) = (self.schedule.taken, self.skipped);
        let mut lines = Vec::new();
        let is_kept = Share::from_percent(KEPT_PERCENT_MIN).is_met(due - skipped, due);
        if !is_kept && !self.job.latencies.may_miss_rate() {
            lines.push(missed_rate(self.job.per_second.into(), skipped, due));
            lines.extend(self.last_own_error.clone());
            lines.push(REMEDY.to_owned());
            self.job.latencies.note_missed_rate();
        }
        let required = self.job.latencies.required();
        let has_failed = self.answered == 0 || !self.job.delivery.is_met(required);
        if has_failed {
            lines.extend(self.describe_failures(required));
        }
        if !lines.is_empty() {
            let delivery = &self.job.delivery;
            let may_be_met = |skipped| delivery.may_be_met(required, self.unknown, skipped);
            let kind = match (is_kept, self.answered) {
                (true, 0) => self.job.blame.lock().kind(),
                (true, _) if may_be_met(0) => VerdictKind::Inconclusive,
                // The skipped requests might all have succeeded.
                (false, answered) if answered == 0 || may_be_met(skipped) => {
                    VerdictKind::Environment
                }
                _ => VerdictKind::Violation,
            };
            return Err(StepError::of(kind, lines.join("\n  ")));
        }
        Ok(Remarks {
            skipped: (skipped > 0).then(|| format!("Trellis skipped {skipped} of {due} requests")),
            without_success: self.without_success(),
            failures: self.failures_beside_successes(),
        })
    }

    fn failures_beside_successes(&self) -> Vec<String> {
        let failed = self.failed.iter();
        failed
            .filter(|(node, _)| self.job.delivery.has_success_of(node))
            .map(|(node, (count, error))| {
                format!("{count} failed on {node}; the first error: {error}")
            })
            .collect()
    }

    fn without_success(&self) -> Vec<String> {
        let mut seen = BTreeMap::new();
        for (index, request) in &*self.job.targets.borrow() {
            if !self.in_flight.is_empty() && self.job.latencies.waits_for(*index) {
                let node = request.client().node().name();
                seen.insert(node.clone(), "it has not answered".to_owned());
            }
        }
        for (node, (count, error)) in &self.failed {
            let text = format!("{count} failed; the first error: {error}");
            seen.insert(node.clone(), text);
        }
        seen.retain(|node, _| !self.job.delivery.has_success_of(node));
        seen.iter()
            .map(|(node, seen)| format!("no request to {node} has succeeded: {seen}"))
            .collect()
    }

    fn describe_failures(&self, required: Share) -> Vec<String> {
        let answered = self.answered;
        let mut lines = vec![if answered == 0 {
            "no request was answered with a success".to_owned()
        } else {
            let due = self.schedule.taken - self.skipped;
            format!(
                "only {answered} of {due} requests were answered with a success; at least {required} must be, apart from those whose failure a fault explains"
            )
        }];
        let mut nodes: Vec<_> = self.failed.iter().collect();
        nodes.sort_by_key(|(_, (count, _))| Reverse(*count));
        let nodes = nodes.iter().take(SHOWN_NODES_MAX);
        lines.extend(nodes.map(|(node, (count, _))| format!("{node}: {count} failed")));
        if self.unsent > 0 {
            lines.push(format!("{} could not be sent", self.unsent));
        }
        if !self.in_flight.is_empty() {
            lines.push(format!("{} still waiting", self.in_flight.len()));
        }
        let error = self.last_error.as_ref();
        lines.extend(error.map(|error| format!("the last error: {error}")));
        let unknown = self.last_unknown.as_ref().filter(|it| Some(*it) != error);
        lines.extend(unknown.map(|error| format!("an earlier one: {error}")));
        // A lower rate does not help if responses are taken for errors.
        if answered > 0 && self.last_unknown.is_none() {
            let claim = match self.job.mode {
                Mode::Background => "`the slowest of`",
                Mode::Workload => "a latency expectation",
            };
            lines.push(format!("lower the rate, or state a lower share in {claim}"));
        }
        lines
    }
}
