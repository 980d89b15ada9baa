//! One attempt in the page: its steps, and the events, requests and logs that belong to them.

use std::{collections::BTreeMap, path::Path};

use serde::Serialize;

use super::{
    budget::{Budget, PageLog},
    observed::Observed,
};
use crate::{
    AttemptHistory, ClusterEvent, Event, Exchange, FinishedStep, OperationRecord, Reason, Status,
};

/// The number of events of an attempt after which only failures are shown.
const EVENTS_MAX: usize = 5_000;

#[derive(Default, Serialize)]
pub(super) struct PageAttempt {
    number: usize,
    status: Option<Status>,
    from_us: u64,
    until_us: u64,
    reason: Option<Reason>,
    steps: Vec<PageStep>,
    events: Vec<Mark>,
    events_left_out: usize,
    exchanges: Vec<Exchange>,
    exchanges_left_out: usize,
    streams: Vec<Stream>,
    anomalies: Vec<Contradiction>,
    logs: Vec<PageLog>,
    #[serde(flatten)]
    observed: Observed,
    /// When each step began and ended, by its index. Logs of earlier releases do not say.
    #[serde(skip)]
    times: BTreeMap<usize, (u64, Option<u64>)>,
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
            _ => {}
        }
    }

    /// The same with its result and its observed values.
    pub(super) fn with(self, history: AttemptHistory) -> Self {
        // The first step may begin before the start of the attempt is recorded.
        let first_us = self.times.get(&0).map(|(from_us, _)| *from_us);
        let from_us = self.from_us.min(first_us.unwrap_or(u64::MAX));
        Self {
            number: history.attempt.attempt,
            status: history.status,
            from_us,
            until_us: history.until_us,
            observed: Observed::new(history, from_us),
            ..self
        }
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

    pub(super) fn number(&self) -> usize {
        self.number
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
            _ => self.events.push(Mark {
                at_us,
                step: self.current_step(),
                node: node_of(event),
                kind: kind_of(event),
                text: event.to_string(),
            }),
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
