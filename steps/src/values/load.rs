//! Load: phrases that send requests at a constant rate.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use cucumber::{then, when};
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use trellis_scenario::{Context, Latency, Requests};
use trellis_settings::Limit;

use super::{SUBJECT, ValueState, effects::request, parameters::RequestText};
use crate::{
    Count, Extension, Needs, StepError, StepResult, TrellisWorld, Verdict, Within, effects,
    parameters::Percent,
};

/// How long the first successful answer may take.
const ANSWERED_WITHIN: Duration = Duration::from_secs(10);
/// For random decisions, which requests do not make.
const SEED: u64 = 0;

effects! {
    "I keep sending {request} {count} times a second" => |step| {
        checked_rate(step.get(1)?).and_then(|_| request(step))
    },
    "the slowest of {percent} of answers took less than {duration}" => |step| {
        step.get::<Percent>(0).map(|_| Vec::new())
    },
}

/// The workloads on one cluster, and their measurements.
#[derive(Clone)]
struct Load {
    context: Arc<Context>,
    running: TaskTracker,
    /// Cancelled when a step has failed because of the load, so that the same failure is not awaited and reported again.
    reported: CancellationToken,
}

#[async_trait]
impl Extension for Load {
    async fn release(self: Box<Self>) {
        self.context.stop.cancel();
    }
}

impl Load {
    fn report<T>(&self, result: StepResult<T>) -> StepResult<T> {
        result.inspect_err(|_| self.reported.cancel())
    }
}

impl TrellisWorld {
    /// Stops the workloads while the nodes still run. One whose requests mostly failed becomes an incident.
    pub(crate) async fn finish_load(&mut self) {
        if let Ok(load) = self.session::<Load>(SUBJECT).cloned() {
            load.context.stop.cancel();
            load.running.close();
            load.running.wait().await;
        }
    }

    fn load(&mut self) -> StepResult<Load> {
        if let Ok(load) = self.session::<Load>(SUBJECT) {
            return Ok(load.clone());
        }
        let values = self.values()?;
        let context = Context::new(values.cluster().clone(), None, None, SEED);
        let load = Load {
            context: Arc::new(context.with_values(values)),
            running: TaskTracker::new(),
            reported: CancellationToken::new(),
        };
        self.add_session(load.clone());
        Ok(load)
    }
}

fn checked_rate(rate: Count) -> Result<u32, String> {
    let rate = Limit::RATE
        .check(*rate)
        .map_err(|error| error.to_string())?;
    let rate = u32::try_from(rate).ok().filter(|rate| *rate > 0);
    rate.ok_or_else(|| "expected at least 1 request a second".to_owned())
}

/// Sends the request to all running nodes in turn until the scenario ends, whether or not earlier ones were answered. The step itself waits for the first success, for 10 seconds at most. The scenario fails in the end if more than half of the requests failed or could not be sent, unless `the slowest of` states a lower share, or if Trellis could not keep the rate. Failures on any node do not count while one is stopped, paused or starting, or while a link is cut; a delay, loss or rate limit excuses none. For example `I keep sending GET /health 20 times a second`.
#[when(expr = "I keep sending {request} {count} times a second")]
async fn keep_sending(world: &mut TrellisWorld, request: RequestText, rate: Count) -> StepResult {
    let load = world.load()?;
    let context = &load.context;
    let state = world.extension_mut::<ValueState>();
    let rate = checked_rate(rate).map_err(StepError::new)?;
    let requests = Requests::per_second(rate, state.template(&request.to_string())?)
        .with_headers(state.headers.clone());
    let goal = format!("a success for {requests}");
    let (shared, workload) = (load.clone(), requests.clone());
    let work = async move {
        let Load {
            context, reported, ..
        } = &shared;
        let sent = workload.run_in_background(context);
        if let Some(Err(error)) = reported.run_until_cancelled(sent).await {
            let journal = context.cluster.journal();
            journal.violated(error.within(&workload).to_string());
        }
    };
    let tasks = context.cluster.tasks();
    tasks.spawn(requests.to_string(), load.running.track_future(work));
    let latencies = context.latencies();
    let seen = || {
        latencies
            .last_error()
            .unwrap_or_else(|| "no answer".to_owned())
    };
    let answered = tokio::time::timeout(ANSWERED_WITHIN, requests.answered());
    let answered = world.watched(Needs::AnyNode, &goal, ANSWERED_WITHIN, seen, answered);
    let answered = answered.await?.map_err(|_| {
        let seen = seen();
        StepError::new(format!(
            "waited {ANSWERED_WITHIN:?} for {goal}; last seen: {seen}"
        ))
    });
    load.report(answered)
}

/// Waits while background work continues. For example `the cluster runs for 30 seconds`.
#[when(expr = "the cluster runs for {duration}")]
async fn runs_for(world: &mut TrellisWorld, duration: Within) -> StepResult {
    let context = world.load()?.context;
    let seen = || context.latencies().summary().to_string();
    let goal = format!("the end of {:?}", *duration);
    let pause = context.pause(*duration);
    world
        .watched(Needs::Nothing, &goal, *duration, seen, pause)
        .await?;
    Ok(())
}

/// Evaluates all requests of `I keep sending` that are due by now. One that failed, could not be sent or is overdue counts as too slow; one that can still be in time is awaited if the result depends on it. Every running node must have had a request. A failure names the slow nodes, or Trellis if its own lateness leaves the result unknown. For example `the slowest of 99.9 % of answers took less than 200 ms`.
#[then(expr = "the slowest of {percent} of answers took less than {duration}")]
async fn slowest(world: &mut TrellisWorld, percent: Percent, within: Within) -> Verdict {
    let load = world.load()?;
    let latency = Latency::of(percent.0, *within);
    let checked = world.interruptible(latency.check(&load.context)).await?;
    world.passed(load.report(checked)?)
}
