//! Runs workloads concurrently on a running cluster, and evaluates expectations.

use std::{fmt, panic::AssertUnwindSafe, sync::Arc, time::Duration};

use futures::FutureExt as _;
use tokio::task::JoinSet;
use trellis_clock::{sleep, timeout};
use trellis_domain::ReadinessPolicy;
use trellis_runtime::Excuses;
use trellis_sessions::error_of_panic;

use crate::{
    Context, Expectation, Observations, Plan, StepError, StepResult, Workload,
    undeclared_faults::UndeclaredFaults,
};

/// How long workloads may take for their current operations after they were stopped.
const STOP_WITHIN: Duration = Duration::from_mins(1);
/// How long all nodes may take to be ready after the workloads.
const SETTLE_WITHIN: Duration = Duration::from_mins(1);

/// The workloads and expectations for a running cluster.
#[derive(Clone, Default)]
pub struct Load {
    /// The workloads, which run at the same time.
    pub workloads: Vec<Arc<dyn Workload>>,
    /// The expectations.
    pub expectations: Vec<Arc<dyn Expectation>>,
    /// How long the workloads run.
    pub run_for: Duration,
}

/// One reason why a scenario failed.
#[derive(Debug, Clone)]
pub struct Failure {
    /// The workload or expectation, or the phase of the run.
    pub source: String,
    /// The reason.
    pub error: StepError,
}

impl Load {
    /// Adds the requirements of all workloads and expectations to `plan`.
    pub fn plan(&self, plan: &mut Plan) {
        plan.run_for = self.run_for;
        if self.run_for.is_zero() && !self.workloads.is_empty() {
            plan.refuse("the workloads have no duration; set `run_for`");
        }
        for workload in &self.workloads {
            workload.plan(plan);
        }
        for expectation in &self.expectations {
            expectation.plan(plan);
        }
        if let Some(mistake) = plan.history.mistake() {
            plan.refuse(mistake);
        }
    }

    /// Runs all workloads, waits until all nodes are ready, and evaluates all expectations. Returns all failures.
    pub async fn run(&self, context: &Arc<Context>) -> Vec<Failure> {
        let mut failures = self.run_workloads(context).await;
        let evaluated = self.evaluate(context);
        match context.interrupt.run_until_cancelled(evaluated).await {
            Some(mut unmet) => {
                // An invariant that ended the workloads reports the same breach again.
                let known: Vec<String> = failures.iter().map(ToString::to_string).collect();
                unmet.retain(|failure| !known.contains(&failure.to_string()));
                failures.extend(unmet);
            }
            None => failures.push(Failure::new("the run", StepError::interrupted())),
        }
        failures
    }

    /// Runs all workloads until the time is over or something fails, and stops them.
    async fn run_workloads(&self, context: &Arc<Context>) -> Vec<Failure> {
        let _checkpoints = UndeclaredFaults::watch(Observations::of(context));
        let mut watches = Group::default();
        for expectation in &self.expectations {
            let (expectation, context) = (Arc::clone(expectation), Arc::clone(context));
            let name = expectation.to_string();
            watches.spawn(name, async move { expectation.watch(&context).await });
        }
        let mut workloads = Group::default();
        for workload in &self.workloads {
            let (workload, context) = (Arc::clone(workload), Arc::clone(context));
            let name = workload.to_string();
            workloads.spawn(name, async move { workload.run(&context).await });
        }
        let mut failures = Vec::new();
        let time_is_over = async {
            sleep(self.run_for).await;
            // A node may have gone down after the last request.
            context.cluster.timeline().await_load_in_outages().await;
        };
        tokio::select! {
            () = time_is_over => {}
            () = context.interrupt.cancelled() => {}
            failure = workloads.failure() => failures.push(failure),
            failure = watches.failure() => failures.push(failure),
        }
        context.stop.cancel();
        let stopped = async {
            while let Some(ended) = workloads.next().await {
                failures.extend(ended.err());
            }
        };
        let failover = Excuses(&context.cluster.timeline().view()).failover();
        let within = STOP_WITHIN.max(failover.saturating_mul(2));
        // Workloads may wait for a first block, for their coins, and for inclusion.
        let chain = context.chain.as_ref();
        let for_block = chain.map_or_default(|it| it.blocks_within(1, Duration::ZERO));
        let within = within.max(for_block.saturating_mul(3));
        if timeout(within, stopped).await.is_err() {
            let text = format!("it did not stop within {within:?}");
            let late = workloads.running.iter();
            failures.extend(late.map(|name| Failure::new(name, StepError::inconclusive(&*text))));
        }
        // Watches that failed while the workloads completed their last operations.
        while let Some((name, result)) = watches.tasks.try_join_next().and_then(Result::ok) {
            failures.extend(result.err().map(|error| Failure::new(name, error)));
        }
        failures
    }

    async fn evaluate(&self, context: &Context) -> Vec<Failure> {
        let mut failures = Vec::new();
        let cluster = &context.cluster;
        let settled = cluster.await_ready(ReadinessPolicy::AllReady, SETTLE_WITHIN);
        if let Err(error) = settled.await {
            let error = StepError::not_ready(error);
            failures.push(Failure::new("nodes after the workloads", error));
        }
        let mut expectations: Vec<_> = self.expectations.iter().collect();
        expectations.sort_by_key(|expectation| expectation.is_evaluated_last());
        for expectation in expectations {
            let evaluated = catch_panic(expectation.evaluate(context)).await.err();
            failures.extend(evaluated.map(|error| Failure::new(expectation, error)));
        }
        failures
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.source, self.error)
    }
}

impl Failure {
    pub(crate) fn new(source: impl fmt::Display, error: impl Into<StepError>) -> Self {
        let error = error.into();
        Self {
            source: source.to_string(),
            // A Rust test prints its failures itself.
            error: error.with_text(readable::masked(&error.to_string())),
        }
    }
}

/// Tasks with names. They are aborted when it is dropped.
#[derive(Default)]
struct Group {
    tasks: JoinSet<(String, StepResult)>,
    /// Several tasks may have the same name.
    running: Vec<String>,
}

impl Group {
    fn spawn(&mut self, name: String, work: impl Future<Output = StepResult> + Send + 'static) {
        self.running.push(name.clone());
        self.tasks
            .spawn(async move { (name, catch_panic(work).await) });
    }

    /// The result of the next task that ends; `None` when all have ended.
    async fn next(&mut self) -> Option<Result<(), Failure>> {
        let ended = self.tasks.join_next().await?;
        let (name, result) = ended.expect("tasks catch their panics");
        let index = self.running.iter().position(|running| *running == name);
        self.running.remove(index.expect("spawn listed the task"));
        Some(result.map_err(|error| Failure::new(name, error)))
    }

    /// The first failure. Pending if there is none.
    async fn failure(&mut self) -> Failure {
        while let Some(ended) = self.next().await {
            if let Err(failure) = ended {
                return failure;
            }
        }
        std::future::pending().await
    }
}

/// Turns a panic into an error.
async fn catch_panic(work: impl Future<Output = StepResult>) -> StepResult {
    let result = AssertUnwindSafe(work).catch_unwind().await;
    result.unwrap_or_else(|panic| Err(error_of_panic(&*panic).within("it panicked")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_hanging_task_stays_listed_when_one_with_the_same_name_ends() {
        let mut group = Group::default();
        group.spawn("writes".to_owned(), std::future::pending());
        group.spawn("writes".to_owned(), async { Ok(()) });
        group.next().await.unwrap().unwrap();
        assert_eq!(group.running.len(), 1);
    }
}
