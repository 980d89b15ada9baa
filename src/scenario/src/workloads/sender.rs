//! The sender of one workload of requests: enters each request when it is due, and sends it if it can.

use std::{cmp::Reverse, collections::BTreeMap, pin::pin, sync::Arc, time::Duration};

use tokio::{
    task::JoinSet,
    time::{Instant, interval, sleep_until},
};
use tokio_util::sync::CancellationToken;
use trellis_apps::{NodeClient, Request, Variables};
use trellis_domain::NodeName;
use trellis_report::Fact;

use super::{ANSWER_WITHIN, delivery::Delivery, schedule::Schedule};
use crate::{
    Context, StepError, StepResult,
    latency::{Entry, NodeIndex},
};

/// How many requests may wait for their answers; others are not sent.
const IN_FLIGHT_MAX: usize = 10_000;
/// How often the measurements are checked for a complete second.
const RECORD_EVERY: Duration = Duration::from_millis(100);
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

pub(super) struct Sender<'a> {
    context: &'a Context,
    delivery: &'a Delivery,
    request: Arc<Request>,
    mode: Mode,
    /// Cancelled at the first success.
    first_success: &'a CancellationToken,
    schedule: Schedule,
    /// The running nodes, and the position of the last one that got a request.
    targets: Vec<(NodeIndex, NodeClient)>,
    turn: usize,
    in_flight: JoinSet<Result<(), Failed>>,
    answered: u64,
    failed: BTreeMap<NodeName, u64>,
    unsent: u64,
    last_error: Option<String>,
}

struct Failed {
    node: NodeName,
    due: Instant,
    error: String,
}

impl<'a> Sender<'a> {
    pub(super) fn new(
        context: &'a Context,
        delivery: &'a Delivery,
        request: Request,
        per_second: u32,
        mode: Mode,
        first_success: &'a CancellationToken,
    ) -> Self {
        Self {
            context,
            delivery,
            request: Arc::new(request),
            mode,
            first_success,
            schedule: Schedule::new(per_second),
            targets: Vec::new(),
            turn: 0,
            in_flight: JoinSet::new(),
            answered: 0,
            failed: BTreeMap::new(),
            unsent: 0,
            last_error: None,
        }
    }

    /// Sends until the context is stopped, and judges the requests.
    pub(super) async fn run(mut self) -> StepResult {
        let context = self.context;
        let mut inventory = context.cluster.inventory().watch();
        self.find_targets();
        let mut stopped = pin!(context.stop.cancelled());
        let mut due = pin!(sleep_until(self.schedule.next_due()));
        let mut records = interval(RECORD_EVERY);
        loop {
            tokio::select! {
                biased;
                () = &mut stopped => break,
                Ok(()) = inventory.changed() => self.find_targets(),
                _ = records.tick() => record(context),
                () = &mut due => {
                    self.send_due()?;
                    due.as_mut().reset(self.schedule.next_due());
                }
                Some(ended) = self.in_flight.join_next() => self.count(ended?),
            }
        }
        self.send_due()?;
        while !self.can_end()
            && let Some(ended) = self.in_flight.join_next().await
        {
            self.count(ended?);
        }
        self.judge()
    }

    fn find_targets(&mut self) {
        let latencies = self.context.latencies();
        let running = self.context.values().running().into_iter();
        let targets = running.map(|client| (latencies.index_of(client.node().name()), client));
        self.targets = targets.collect();
    }

    /// Enters all requests that are due. Those that cannot be sent are entered together, so that no rate leaves a backlog that is counted nowhere.
    fn send_due(&mut self) -> StepResult {
        while let Some(ended) = self.in_flight.try_join_next() {
            self.count(ended?);
        }
        let latencies = self.context.latencies();
        let mut backlog = self.schedule.backlog(Instant::now());
        while backlog > 0 && !self.targets.is_empty() && self.in_flight.len() < IN_FLIGHT_MAX {
            backlog -= 1;
            self.turn = (self.turn + 1) % self.targets.len();
            let (node, client) = &self.targets[self.turn];
            let (request, due) = (Arc::clone(&self.request), self.schedule.take(1));
            let entry = latencies.enter(*node, due);
            self.in_flight
                .spawn(send(client.clone(), request, due, entry));
        }
        if backlog > 0 {
            let reason = if self.targets.is_empty() {
                "no node is running".to_owned()
            } else {
                format!("{IN_FLIGHT_MAX} requests are not answered yet")
            };
            let due = self.schedule.take(backlog);
            latencies.enter_unsent(backlog, due, reason.clone());
            self.delivery.fail(backlog, due);
            self.unsent += backlog;
            self.last_error = Some(reason);
        }
        Ok(())
    }

    fn count(&mut self, result: Result<(), Failed>) {
        let Err(Failed { node, due, error }) = result else {
            if self.answered == 0 {
                self.first_success.cancel();
            }
            self.answered += 1;
            return self.delivery.succeed(1);
        };
        if self.mode == Mode::Workload || self.answered > 0 {
            self.delivery.fail(1, due);
        }
        *self.failed.entry(node).or_default() += 1;
        self.last_error = Some(error);
    }

    /// Whether the requests in flight need not be awaited.
    fn can_end(&self) -> bool {
        let required = self.context.latencies().required();
        let waiting = self.in_flight.len() as u64;
        self.mode == Mode::Background
            && self.answered > 0
            && self.delivery.is_certain(required, waiting)
    }

    fn judge(&self) -> StepResult {
        let (required, answered) = (self.context.latencies().required(), self.answered);
        if answered > 0 && self.delivery.is_met(required) {
            return Ok(());
        }
        let mut lines = vec![if answered == 0 {
            "no request was answered with a success".to_owned()
        } else {
            let failed: u64 = self.failed.values().sum();
            let due = answered + failed + self.unsent + self.in_flight.len() as u64;
            format!(
                "only {answered} of {due} requests were answered with a success; at least {required} must be, apart from those that fail during a fault"
            )
        }];
        let mut nodes: Vec<_> = self.failed.iter().collect();
        nodes.sort_by_key(|(_, count)| Reverse(**count));
        let nodes = nodes.iter().take(SHOWN_NODES_MAX);
        lines.extend(nodes.map(|(node, count)| format!("{node}: {count} failed")));
        if self.unsent > 0 {
            lines.push(format!("{} could not be sent", self.unsent));
        }
        let error = self.last_error.as_ref();
        lines.extend(error.map(|error| format!("the last error: {error}")));
        if answered > 0 {
            lines
                .push("lower the rate, or state a lower share in a latency expectation".to_owned());
        }
        Err(StepError::new(lines.join("\n  ")))
    }
}

/// Records the requests of the last second, for the history of the run.
fn record(context: &Context) {
    if let Some(recent) = context.latencies().take_recent() {
        let journal = context.cluster.journal();
        journal.observe(|| vec![Fact::new("requests", None, recent)]);
    }
}

async fn send(
    client: NodeClient,
    request: Arc<Request>,
    due: Instant,
    entry: Entry,
) -> Result<(), Failed> {
    let node = client.node();
    let error = match client
        .send(&request, &Variables::new(), ANSWER_WITHIN)
        .await
    {
        Ok(answer) if answer.is_success => {
            entry.complete(Ok(()));
            return Ok(());
        }
        Ok(answer) => format!("{node} answered {answer}"),
        Err(error) => format!("{node}: {}", readable::in_one_line(&error)),
    };
    entry.complete(Err(error.clone()));
    let node = node.name().clone();
    Err(Failed { node, due, error })
}
