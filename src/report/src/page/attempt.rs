//! One attempt in the page: its steps, and the events, requests and logs that belong to them.

use std::{collections::BTreeMap, path::Path};

use serde::{Deserialize as _, Serialize};
use trellis_domain::VerdictKind;

use super::{
    budget::{Budget, PageLog},
    observed::Observed,
};
use crate::{
    AttemptHistory, ClusterEvent, Event, Exchange, Fact, FinishedStep, OperationRecord, Reason,
    Status,
};

/// The number of events of an attempt after which only failures are shown.
const EVENTS_MAX: usize = 5_000;

#[derive(Default, Serialize)]
pub(super) struct PageAttempt {
    pub(super) number: usize,
    status: Option<Status>,
    from_us: u64,
    until_us: u64,
    reason: Option<Reason>,
    kind: Option<VerdictKind>,
    failure: Option<Failure>,
    steps: Vec<PageStep>,
    events: Vec<Mark>,
    events_left_out: usize,
    exchanges: Vec<Exchange>,
    exchanges_left_out: usize,
    streams: Vec<Stream>,
    polled: Vec<Polled>,
    anomalies: Vec<Contradiction>,
    logs: Vec<PageLog>,
    #[serde(flatten)]
    observed: Observed,
    /// When each step began and ended, by its index. Logs of earlier releases do not say.
    #[serde(skip)]
    times: BTreeMap<usize, (u64, Option<u64>)>,
    /// The events that fail an attempt unless a step allows them.
    #[serde(skip)]
    suspicious: Vec<(Failure, ClusterEvent)>,
    /// Those of them that have failed it. Logs of earlier releases do not say.
    #[serde(skip)]
    incidents: Vec<ClusterEvent>,
}

/// Where an attempt has failed.
#[derive(Clone, Copy, Serialize)]
struct Failure {
    at_us: u64,
    /// The index of the step; after the last step that ran, it is a failure of the cleanup.
    step: usize,
}

/// A value on one node during a wait that has failed.
#[derive(Serialize)]
struct Polled {
    value: String,
    node: String,
    /// Each with its time. The last one is the end of the wait, and has no text.
    changes: Vec<(u64, Option<String>)>,
}

#[derive(Serialize)]
struct PageStep {
    #[serde(flatten)]
    step: FinishedStep,
    from_us: u64,
    to_us: u64,
}

#[derive(Serialize)]
struct Mark {
    at_us: u64,
    /// The index of its step; after the last step that ran, it is an event of the cleanup.
    step: usize,
    node: Option<String>,
    kind: Kind,
    text: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Kind {
    Note,
    Operation,
    Fault,
    Evidence,
    Failure,
}

#[derive(Serialize)]
struct Stream {
    name: String,
    left_out: usize,
    /// Each with its time.
    messages: Vec<(u64, String)>,
}

/// Operations that contradict each other.
#[derive(Serialize)]
struct Contradiction {
    text: String,
    /// The time of the run from which those of the operations count.
    origin_us: u64,
    operations: Vec<OperationRecord>,
}

impl PageAttempt {
    pub(super) fn apply(&mut self, at_us: u64, event: &Event) {
        match event {
            Event::AttemptStarted => self.from_us = at_us,
            Event::StepFinished(step) => self.finish_step(at_us, step),
            Event::Cluster(event) => self.add(at_us, event),
            Event::AttemptFinished { reason, .. } => self.reason.clone_from(reason),
            Event::AttemptFailed { kind } => self.kind = Some(*kind),
            Event::Observed(fact) if fact.kind == Fact::INCIDENTS => {
                self.incidents = Vec::deserialize(&fact.value).unwrap_or_default();
            }
            _ => {}
        }
    }

    /// The same with its result and its observed values.
    pub(super) fn with(self, history: AttemptHistory) -> Self {
        // The first step may begin before the start of the attempt is recorded.
        let first_us = self.times.get(&0).map(|(from_us, _)| *from_us);
        let from_us = self.from_us.min(first_us.unwrap_or(u64::MAX));
        let mut attempt = Self {
            number: history.attempt.attempt,
            status: history.status,
            from_us,
            until_us: history.until_us,
            observed: Observed::new(history, from_us),
            ..self
        };
        let has_failed = matches!(attempt.status, Some(Status::Failed | Status::Interrupted));
        if has_failed || attempt.kind.is_some() {
            attempt.failure = Some(attempt.first_failure());
        }
        attempt
    }

    /// The first of: an incident, the first operation of a finding, and the end of the step that failed.
    fn first_failure(&self) -> Failure {
        let has_failed =
            |it: &PageStep| matches!(it.step.status, Status::Failed | Status::Interrupted);
        let operation_us = self.observed.first_operation_us();
        let of_step = self.steps.iter().position(has_failed).map(|step| Failure {
            at_us: operation_us.unwrap_or(self.steps[step].to_us),
            step,
        });
        let mut suspicious = self.suspicious.iter();
        let incident = suspicious
            .clone()
            .find(|(_, it)| self.incidents.contains(it));
        let of_incident = incident.map(|(failure, _)| *failure);
        let known = of_incident.into_iter().chain(of_step);
        known
            .min_by_key(|it| it.at_us)
            .or(suspicious.next().map(|(failure, _)| *failure))
            .unwrap_or(Failure {
                at_us: self.until_us,
                step: self.steps.len(),
            })
    }

    /// Reads its logs, and drops the exchanges for which the page has no room.
    pub(super) fn embed(&mut self, folder: &Path, budget: &mut Budget) {
        for log in &mut self.logs {
            budget.embed(log, folder);
        }
        let all = self.exchanges.len();
        self.exchanges.retain(|exchange| budget.admits(exchange));
        self.exchanges_left_out = all - self.exchanges.len();
    }

    pub(super) fn has_passed(&self) -> bool {
        self.status == Some(Status::Passed)
    }

    fn finish_step(&mut self, at_us: u64, step: &FinishedStep) {
        let estimate = (at_us.saturating_sub(step.duration_us), None);
        let (from_us, to_us) = self.times.get(&self.steps.len()).unwrap_or(&estimate);
        self.steps.push(PageStep {
            from_us: *from_us,
            to_us: to_us.unwrap_or(at_us),
            step: step.clone(),
        });
    }

    fn add(&mut self, at_us: u64, event: &ClusterEvent) {
        let step = self.current_step();
        match event {
            ClusterEvent::StepBegan { step } => {
                self.times.insert(index_of(*step), (at_us, None));
            }
            ClusterEvent::StepEnded { step } => {
                let times = self.times.entry(index_of(*step));
                times.and_modify(|(_, to_us)| *to_us = Some(at_us));
            }
            ClusterEvent::Exchange(exchange) => self.exchanges.push(exchange.clone()),
            ClusterEvent::Messages {
                stream,
                left_out,
                messages,
            } => {
                let timed =
                    |(ago_us, text): &(u64, String)| (at_us.saturating_sub(*ago_us), text.clone());
                self.streams.push(Stream {
                    name: stream.clone(),
                    left_out: *left_out,
                    messages: messages.iter().map(timed).collect(),
                });
            }
            ClusterEvent::Polled {
                value,
                node,
                changes,
            } => {
                let changes = changes.iter().cloned().chain([(0, None)]);
                let changes = changes.map(|(ago_us, text)| (at_us.saturating_sub(ago_us), text));
                self.polled.push(Polled {
                    value: value.clone(),
                    node: node.to_string(),
                    changes: changes.collect(),
                });
            }
            ClusterEvent::Log { node, file } => {
                self.logs.extend(PageLog::new(node.to_string(), file));
            }
            ClusterEvent::Anomaly {
                operations,
                attempt_us,
                ..
            } => self.anomalies.push(Contradiction {
                text: event.to_string(),
                origin_us: at_us.saturating_sub(*attempt_us),
                operations: operations.clone(),
            }),
            _ if self.events.len() >= EVENTS_MAX && kind_of(event) != Kind::Failure => {
                self.events_left_out += 1;
            }
            _ => {
                let kind = kind_of(event);
                if kind == Kind::Failure {
                    self.suspicious
                        .push((Failure { at_us, step }, event.clone()));
                }
                self.events.push(Mark {
                    at_us,
                    step,
                    node: node_of(event),
                    kind,
                    text: event.to_string(),
                });
            }
        }
    }

    /// The index of the step that runs, or else of the next one.
    fn current_step(&self) -> usize {
        match self.times.last_key_value() {
            Some((index, (_, to_us))) => index.saturating_add(usize::from(to_us.is_some())),
            None => self.steps.len(),
        }
    }
}

fn index_of(step: u64) -> usize {
    usize::try_from(step.saturating_sub(1)).unwrap_or(usize::MAX)
}

fn node_of(event: &ClusterEvent) -> Option<String> {
    match event {
        ClusterEvent::Operation { node, .. }
        | ClusterEvent::NodeEnded { node, .. }
        | ClusterEvent::StopCrashed { node, .. }
        | ClusterEvent::Alarm { node, .. } => Some(node.to_string()),
        _ => None,
    }
}

fn kind_of(event: &ClusterEvent) -> Kind {
    match event {
        ClusterEvent::Note { .. } | ClusterEvent::Links { .. } | ClusterEvent::Unknown => {
            Kind::Note
        }
        ClusterEvent::Operation { .. } => Kind::Operation,
        ClusterEvent::FaultInjected { .. } | ClusterEvent::FaultEnded { .. } => Kind::Fault,
        ClusterEvent::Passed { .. } => Kind::Evidence,
        _ => Kind::Failure,
    }
}
