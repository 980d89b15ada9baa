//! The load that steps keep running in the background.

mod restart;

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::oneshot;
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use trellis_macros::async_trait;
use trellis_runtime::Tasks;
use trellis_scenario::{Context, Requests};
use trellis_sessions::{StepResult, fail_in_background};

pub(crate) use self::restart::Senders;
use super::{Ending, Extension, TrellisWorld};
use crate::phrase::VALUE;

/// For the random decisions of transfers.
const SEED: u64 = 0;

/// The workloads on one cluster, and their measurements.
#[derive(Clone)]
pub struct BackgroundLoad {
    pub context: Arc<Context>,
    running: TaskTracker,
    /// Cancelled when a step has failed because of the load, so that the same failure is not awaited and reported again.
    reported: CancellationToken,
    senders: Arc<Mutex<Vec<RunningSender>>>,
    /// How often a step has used it.
    uses: Arc<AtomicUsize>,
}

/// The workload of one `I keep sending`.
pub struct RunningSender {
    /// What it sends.
    pub requests: Requests,
    /// Stops it before the other workloads.
    pub stop: CancellationToken,
    /// Its verdict, if a step has stopped it.
    pub verdict: oneshot::Receiver<StepResult>,
}

#[async_trait]
impl Extension for BackgroundLoad {
    /// Stops the workloads. One whose requests mostly failed becomes an incident.
    async fn finish(&mut self, ending: &Ending) {
        if !ending.steps_passed {
            // The scenario may have ended in the middle of a fault, and has failed anyway.
            self.context.latencies().allow_lasting_failure();
        }
        self.context.stop.cancel();
        self.running.close();
        self.running.wait().await;
    }

    async fn release(self: Box<Self>) {
        self.context.stop.cancel();
    }
}

impl BackgroundLoad {
    /// Runs a workload as one of the `tasks` until the scenario ends. Its error fails the scenario.
    fn spawn(
        &self,
        tasks: &Tasks,
        name: String,
        work: impl Future<Output = StepResult> + Send + 'static,
    ) {
        let cluster = self.context.cluster.clone();
        let reported = self.reported.clone();
        let shown = name.clone();
        let work = async move {
            if let Some(Err(error)) = reported.run_until_cancelled(work).await {
                fail_in_background(cluster.journal(), &error.within(shown));
            }
        };
        tasks.spawn(name, self.running.track_future(work));
    }

    /// Sends `requests` until the scenario ends, or a step stops them.
    pub fn send(&self, requests: Requests) {
        let stop = self.context.stop.child_token();
        let requests = requests.stopped_by(stop.clone());
        let (sender, verdict) = oneshot::channel();
        self.senders().push(RunningSender {
            requests: requests.clone(),
            stop: stop.clone(),
            verdict,
        });
        let context = Arc::clone(&self.context);
        // `Senders` starts it again for each crash state.
        let tasks = context.cluster.tasks().rewindable();
        self.spawn(&tasks, requests.to_string(), async move {
            let verdict = requests.run_in_background(&context).await;
            if stop.is_cancelled() && !context.stop.is_cancelled() {
                return sender.send(verdict).or_else(|unread| unread);
            }
            verdict
        });
    }

    pub fn senders(&self) -> MutexGuard<'_, Vec<RunningSender>> {
        self.senders.lock()
    }

    pub fn report<T>(&self, result: StepResult<T>) -> StepResult<T> {
        result.inspect_err(|_| self.reported.cancel())
    }
}

/// The load of the cluster that the current step is aimed at, which its first use begins.
pub fn current_load(world: &mut TrellisWorld) -> StepResult<BackgroundLoad> {
    let key = world.of_load.clone();
    let world = &mut *world.turn_to(&key);
    if let Ok(load) = world.session::<BackgroundLoad>(VALUE) {
        load.uses.fetch_add(1, Ordering::Relaxed);
        return Ok(load.clone());
    }
    begin_load(world)
}

fn begin_load(world: &mut TrellisWorld) -> StepResult<BackgroundLoad> {
    let load = BackgroundLoad {
        context: Arc::new(world.observations()?.context(SEED)),
        running: TaskTracker::new(),
        reported: CancellationToken::new(),
        senders: Arc::default(),
        uses: Arc::default(),
    };
    world.add_session(load.clone());
    Ok(load)
}

/// Runs the workload that `start` makes until the scenario ends. Its error fails the scenario.
pub fn run_in_background<W: Future<Output = StepResult> + Send + 'static>(
    world: &mut TrellisWorld,
    name: String,
    start: impl FnOnce(Arc<Context>) -> W,
) -> StepResult {
    let load = current_load(world)?;
    let tasks = load.context.cluster.tasks();
    load.spawn(tasks, name, start(Arc::clone(&load.context)));
    Ok(())
}
