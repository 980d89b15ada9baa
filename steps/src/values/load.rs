//! Load: phrases that send requests at a constant rate.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use cucumber::{then, when};
use trellis_scenario::{Context, Expectation as _, Latency, Requests, Workload as _};

use super::{SUBJECT, ValueState, effects::request, parameters::RequestText};
use crate::{Count, Extension, Needs, StepError, StepResult, TrellisWorld, Within, effects};

/// How long the first successful answer may take.
const ANSWERED_WITHIN: Duration = Duration::from_secs(10);
/// For random decisions, which requests do not make.
const SEED: u64 = 0;

effects! {
    "I keep sending {request} {count} times a second" => |step| match *step.get::<Count>(1)? {
        1..=1_000_000 => request(step),
        _ => Err("expected 1 to 1000000 requests a second".to_owned()),
    },
    "the slowest of {int} % of answers took less than {duration}" => |step| step.percent(0).map(|_| Vec::new()),
}

/// The workloads on one cluster, and their measurements.
struct Load(Arc<Context>);

#[async_trait]
impl Extension for Load {
    async fn release(self: Box<Self>) {
        self.0.stop.cancel();
    }
}

impl TrellisWorld {
    fn load(&mut self) -> StepResult<Arc<Context>> {
        if let Ok(Load(context)) = self.session(SUBJECT) {
            return Ok(Arc::clone(context));
        }
        let values = self.values()?;
        let context = Context::new(values.cluster().clone(), None, None, SEED);
        let context = Arc::new(context.with_values(values));
        self.add_session(Load(Arc::clone(&context)));
        Ok(context)
    }
}

/// Sends the request to all running nodes in turn until the scenario ends, whether or not earlier ones were answered. The step itself waits for the first success, for 10 seconds at most. For example `I keep sending GET /health 20 times a second`.
#[when(expr = "I keep sending {request} {count} times a second")]
async fn keep_sending(world: &mut TrellisWorld, request: RequestText, rate: Count) -> StepResult {
    let context = world.load()?;
    let state = world.extension_mut::<ValueState>();
    let rate = u32::try_from(*rate).unwrap_or(u32::MAX);
    let requests = Requests::per_second(rate, state.fill(&request.to_string())?)
        .with_headers(state.headers.clone());
    let goal = format!("a success for {requests}");
    let (tasks, journal) = (context.cluster.tasks(), context.cluster.journal().clone());
    let (work, workload) = (Arc::clone(&context), requests.clone());
    tasks.spawn(requests.to_string(), async move {
        if let Err(error) = workload.run(&work).await {
            journal.violated(error.to_string());
        }
    });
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
    world.mask_error(answered)
}

/// Waits while background work continues. For example `the cluster runs for 30 seconds`.
#[when(expr = "the cluster runs for {duration}")]
async fn runs_for(world: &mut TrellisWorld, duration: Within) -> StepResult {
    let context = world.load()?;
    let seen = || context.latencies().summary().to_string();
    let goal = format!("the end of {:?}", *duration);
    let pause = context.pause(*duration);
    world
        .watched(Needs::Nothing, &goal, *duration, seen, pause)
        .await?;
    Ok(())
}

/// Evaluates all requests of `I keep sending`. Latency counts from the time at which a request was due, and one that failed counts as too slow. For example `the slowest of 99 % of answers took less than 200 ms`.
#[then(expr = "the slowest of {int} % of answers took less than {duration}")]
async fn slowest(world: &mut TrellisWorld, percent: u8, within: Within) -> StepResult {
    let context = world.load()?;
    let latency = Latency::of(percent.into(), *within);
    world.mask_error(latency.evaluate(&context).await)
}
