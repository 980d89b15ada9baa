//! Whether a workload has delivered its load: its successes against the failures that no fault explains, and its successes in the end.

mod ledger;
mod parts;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures::future::join_all;
use tokio::{sync::broadcast::Receiver, time::Instant};
use tokio_util::{
    sync::CancellationToken,
    task::{TaskTracker, task_tracker::TaskTrackerToken},
};
use trellis_clock::{sleep, timeout, timeout_at};
use trellis_domain::{NodeHandle, NodeName};
use trellis_runtime::{Excuses, Timeline};
use trellis_sessions::lack_of_success;

use super::tally::Tally;
use crate::{
    Context, Latencies, StepError, StepResult, checkpoint::Checkpoint, latency::micros,
    share::Share,
};
use ledger::Ledger;
use parking_lot::Mutex;

/// The pause between two attempts in the end.
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// The successes and failures of one workload, in a unit of its choice. The timeline of the cluster says which failures count.
#[derive(Debug)]
pub(super) struct Delivery {
    timeline: Timeline,
    latencies: Latencies,
    ledger: Mutex<Ledger>,
    /// Has a token for each request since the last checkpoint that has not ended.
    waiting: Mutex<TaskTracker>,
    /// Cancelled when the workload is to stop.
    stop: CancellationToken,
    pub(super) requests: Arc<Tally>,
}

/// The successes that a workload has waited for in vain.
#[derive(Debug)]
struct Outage {
    /// `None` stands for any node.
    nodes: Vec<Option<NodeName>>,
    /// A later success ends it.
    from_us: u64,
    error: StepError,
}

/// The successes that a workload needs in the end. They must always have begun after the last fault began or ended.
#[derive(Debug, Clone, Copy)]
pub(super) struct Recovery {
    /// They must also have begun at this time or later.
    pub(super) from_us: u64,
    /// Whether each healthy node needs one after a fault.
    pub(super) is_of_each_node: bool,
    /// The time for them, if that is longer than a failover.
    pub(super) within: Duration,
}

impl Recovery {
    /// One success of any node.
    pub(super) fn since(from_us: u64) -> Self {
        Self {
            from_us,
            is_of_each_node: false,
            within: Duration::ZERO,
        }
    }
}

impl Delivery {
    pub(super) fn begin(context: &Context) -> Self {
        let timeline = context.cluster.timeline().clone();
        Self {
            ledger: Mutex::new(Ledger::new(timeline.now_us())),
            latencies: context.latencies().clone(),
            waiting: Mutex::default(),
            stop: context.stop.clone(),
            requests: Arc::default(),
            timeline,
        }
    }

    /// The same for requests that end at `stop`, and are entered in `counts`.
    pub(super) fn of_requests(self, stop: &CancellationToken, counts: &Arc<Tally>) -> Self {
        Self {
            stop: stop.clone(),
            requests: Arc::clone(counts),
            ..self
        }
    }

    /// The workload asks only the `targets`. Returns the other `members`.
    pub(super) fn aim(
        &self,
        members: &[&NodeHandle],
        targets: &BTreeSet<NodeName>,
    ) -> BTreeSet<NodeName> {
        let parts = &mut self.ledger.lock().parts;
        parts.update(members, targets);
        parts.left_out.clone()
    }

    pub(super) fn has_success_of(&self, node: &NodeName) -> bool {
        self.ledger.lock().has_success_of(node)
    }

    /// Adds a success of something that began, or was due, at `since`. `node` is none where the workload does not choose it.
    pub(super) fn succeed(&self, node: Option<&NodeName>, amount: u64, since: Instant) {
        let since_us = self.timeline.time_us(since);
        let mut ledger = self.ledger.lock();
        ledger.succeed(node, amount, since_us);
        ledger.note_wait(since.elapsed());
    }

    /// Adds a failure in the same way.
    pub(super) fn fail(&self, node: Option<&NodeName>, amount: u64, since: Instant) {
        let (since_us, now_us) = (self.timeline.time_us(since), self.timeline.now_us());
        self.ledger.lock().fail(node, amount, since_us, now_us);
    }

    /// Whether a fault would explain that a request to `node`, which was due at `since`, fails now.
    pub(super) fn is_explained(&self, node: &NodeName, since: Instant) -> bool {
        let span_us = self.timeline.time_us(since)..=self.timeline.now_us();
        let view = self.timeline.view();
        Excuses(&view).explain(Some(node), span_us).is_some()
    }

    /// Notes that a failure of `node` rests on a guess, so that no lack of successes is blamed on it.
    pub(super) fn note_unknown(&self, node: &NodeName, since: Instant, text: String) {
        let since_us = self.timeline.time_us(since);
        self.ledger.lock().note_unknown(node, since_us, text);
    }

    /// Adds the time from `since` until now, and moves `since` there.
    ///
    /// For clients that wait for each answer: they make few attempts while the system hangs, so a count would hide that.
    pub(super) fn spend(&self, since: &mut Instant, has_succeeded: bool) {
        let begun = std::mem::replace(since, Instant::now());
        let watched_us = micros(trellis_clock::Instant::from_real(begun).elapsed());
        if has_succeeded {
            self.succeed(None, watched_us, begun);
        } else {
            self.fail(None, watched_us, begun);
        }
    }

    pub(super) fn is_met(&self, share: Share) -> bool {
        self.may_be_met(share, 0, 0)
    }

    /// Whether it is met if so many `unknown` failures were successes, and the `skipped` operations too.
    pub(super) fn may_be_met(&self, share: Share, unknown: u64, skipped: u64) -> bool {
        let (succeeded, unexplained) = self.counts();
        share.is_met(
            succeeded + unknown.min(unexplained) + skipped,
            succeeded + unexplained + skipped,
        )
    }

    /// Whether [`Delivery::is_met`] is the same however the `waiting` operations end.
    pub(super) fn is_certain(&self, share: Share, waiting: u64) -> bool {
        let (succeeded, unexplained) = self.counts();
        let all = succeeded + unexplained + waiting;
        share.is_met(succeeded, all) == share.is_met(succeeded + waiting, all)
    }

    /// A success after the last failure.
    pub(super) fn after_failures(&self) -> Recovery {
        Recovery::since(self.ledger.lock().last_failure_us)
    }

    /// Waits until fault workloads have healed their nodes. Then calls `attempt` for each success that is still missing, with its node if that matters.
    ///
    /// # Errors
    /// Successes that are still missing after the time of `recovery`.
    pub(super) async fn confirm<F: Future<Output = StepResult>>(
        &self,
        context: &Context,
        recovery: Recovery,
        attempt: impl Fn(Option<NodeName>) -> F,
    ) -> StepResult {
        if self.latencies.may_keep_failing() {
            return Ok(());
        }
        let confirmed = async {
            drop(context.arbiter.all().await);
            self.refuse_hidden_outage(recovery)?;
            let awaited = self.await_successes(recovery, attempt).await;
            awaited.map_err(|it| it.error)?;
            // The fault of a checkpoint that has just ended may have taken its node only during this wait.
            self.refuse_hidden_outage(recovery)
        };
        let confirmed = context.interrupt.run_until_cancelled(confirmed).await;
        confirmed.unwrap_or(Ok(()))
    }

    /// Takes part in each checkpoint until the workloads are stopped. `recovery` gets its time.
    ///
    /// A later checkpoint waits until the result is dropped, so hold it through [`Delivery::confirm`].
    pub(super) async fn attend<F: Future<Output = StepResult>>(
        &self,
        context: &Context,
        recovery: impl Fn(u64) -> Recovery,
        attempt: impl Fn(Option<NodeName>) -> F,
    ) -> Receiver<Checkpoint> {
        let mut checkpoints = context.checkpoints.subscribe();
        while let Some(checkpoint) = self.stop.run_until_cancelled(checkpoints.recv()).await {
            if let Ok(checkpoint) = checkpoint {
                let recovery = recovery(self.timeline.now_us());
                let settled = Box::pin(self.settle(checkpoint, recovery, &attempt));
                context.interrupt.run_until_cancelled(settled).await;
            }
        }
        checkpoints
    }

    /// Asks for the same successes at a checkpoint. Those that stay away count in the end, if their nodes cannot be asked then.
    async fn settle<F: Future<Output = StepResult>>(
        &self,
        checkpoint: Checkpoint,
        recovery: Recovery,
        attempt: impl Fn(Option<NodeName>) -> F,
    ) {
        self.ledger.lock().suspend(self.timeline.now_us());
        let waiting = std::mem::take(&mut *self.waiting.lock());
        waiting.close();
        let settled = async {
            if !self.latencies.may_keep_failing()
                && let Err(outage) = self.await_successes(recovery, attempt).await
            {
                self.ledger.lock().outages.push(outage);
            }
            // The fault would excuse these, so they are awaited if the result depends on them.
            while !self.is_certain(self.latencies.required(), waiting.len() as u64) {
                let _ = timeout(RETRY_AFTER, waiting.wait()).await;
            }
        };
        checkpoint.attend(settled).await;
        self.ledger.lock().resume(self.timeline.now_us());
    }

    /// To be held by a request until it has ended.
    pub(super) fn token(&self) -> TaskTrackerToken {
        self.waiting.lock().token()
    }

    pub(super) fn overdue_after(&self) -> Duration {
        self.ledger.lock().overdue_after()
    }

    /// A node with an open fault is not tried in the end, so what it did before that fault decides.
    fn refuse_hidden_outage(&self, recovery: Recovery) -> StepResult {
        let (view, ledger) = (self.timeline.view(), self.ledger.lock());
        if let Some(outage) = ledger.unsettled(&view, recovery) {
            let error = outage.error.clone();
            return Err(error.within("before a fault that has not ended"));
        }
        let (node, length) = match ledger.hidden_outage(&view) {
            Some((node, length)) if node.is_none() || recovery.is_of_each_node => (node, length),
            _ => return Ok(()),
        };
        let text = format!(
            "it did not succeed on {} in the end: it had failed for {:.1} s before a fault that has not ended",
            node.map_or("any node", NodeName::as_str),
            length.as_secs_f64()
        );
        Err(lack_of_success(text, ledger.possible_success(node, 0)))
    }

    async fn await_successes<F: Future<Output = StepResult>>(
        &self,
        recovery: Recovery,
        attempt: impl Fn(Option<NodeName>) -> F,
    ) -> Result<(), Outage> {
        let within = recovery
            .within
            .max(Excuses(&self.timeline.view()).failover())
            .max(self.overdue_after());
        let recovery = Recovery { within, ..recovery };
        let deadline = trellis_clock::Instant::now() + recovery.within;
        let mut last_error = None;
        loop {
            let missing = self.ledger.lock().missing(&self.timeline.view(), recovery);
            if missing.is_empty() {
                return Ok(());
            }
            let begun = Instant::now();
            if trellis_clock::Instant::now() >= deadline {
                let text = self.describe(&missing, recovery, last_error);
                let view = self.timeline.view();
                let ledger = self.ledger.lock();
                let from_us = ledger.needed_from_us(&view, recovery);
                // One node without a possible success is enough for a violation.
                let unknown = missing
                    .iter()
                    .map(|node| ledger.possible_success(node.as_ref(), from_us))
                    .reduce(Option::and);
                let error = lack_of_success(text, unknown.flatten());
                return Err(Outage {
                    nodes: missing,
                    from_us,
                    error,
                });
            }
            let mut attempts = Vec::new();
            for node in &missing {
                attempts.push(timeout_at(deadline, attempt(node.clone())));
            }
            let results = join_all(attempts).await;
            let has_failed = !results.iter().all(|it| matches!(it, Ok(Ok(()))));
            for (node, result) in missing.iter().zip(results) {
                match result {
                    Ok(Ok(())) => self.succeed(node.as_ref(), 0, begun),
                    Ok(Err(error)) => last_error = Some(error),
                    Err(_) => {}
                }
            }
            if has_failed {
                sleep(RETRY_AFTER).await;
            }
        }
    }

    fn describe(
        &self,
        missing: &[Option<NodeName>],
        recovery: Recovery,
        last_error: Option<StepError>,
    ) -> String {
        let nodes: Vec<&str> = missing.iter().flatten().map(NodeName::as_str).collect();
        let nodes = match &nodes[..] {
            [] => String::new(),
            nodes => format!(" on {}", nodes.join(", ")),
        };
        let view = self.timeline.view();
        let fault = self.ledger.lock().last_fault(&view);
        let fault = fault.map(|it| format!(" after the last fault ({it})"));
        let seen = last_error.map_or_else(|| "no answer".to_owned(), |it| it.to_string());
        format!(
            "it did not succeed{nodes} in the end: tried for {:?} more{}\n  last seen: {seen}",
            readable::rounded(recovery.within),
            fault.unwrap_or_default()
        )
    }

    /// The successes, and the failures that no fault explains.
    fn counts(&self) -> (u64, u64) {
        let may_keep_failing = self.latencies.may_keep_failing();
        let (view, ledger) = (self.timeline.view(), self.ledger.lock());
        let unexplained = ledger.unexplained(&view, may_keep_failing);
        (ledger.succeeded, unexplained)
    }
}
