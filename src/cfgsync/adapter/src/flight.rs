//! Single flight: concurrent requests share one run of blocking work.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
};

use parking_lot::Mutex;
use tokio::{sync::watch, task};

use crate::MaterializeError;

/// The result of a run.
pub(crate) type Outcome<T> = Result<Arc<T>, MaterializeError>;

/// Makes a `T` from the newest input, and returns the version of that input.
pub(crate) trait Job<T>:
    Fn() -> (u64, Result<T, MaterializeError>) + Send + 'static
{
}

impl<T, F: Fn() -> (u64, Result<T, MaterializeError>) + Send + 'static> Job<T> for F {}

/// Makes a `T` for a version of its input, on a thread that may block.
///
/// A value is kept until a newer version is requested. An error only goes to the requests that waited for it.
pub(crate) struct SingleFlight<T>(Arc<Shared<T>>);

struct Shared<T> {
    demand: Mutex<Demand>,
    finished: watch::Sender<Option<Finished<T>>>,
}

#[derive(Default)]
struct Demand {
    running: bool,
    /// The newest requested version.
    version: u64,
}

struct Finished<T> {
    version: u64,
    /// The number of the run, from 1.
    run: u64,
    outcome: Outcome<T>,
}

impl<T: Send + Sync + 'static> SingleFlight<T> {
    pub(crate) fn new() -> Self {
        Self(Arc::new(Shared {
            demand: Mutex::default(),
            finished: watch::Sender::new(None),
        }))
    }

    /// The result for `version` or a later one. `make` uses the newest input and returns its version.
    ///
    /// # Cancel safety
    /// The run continues if a call is dropped.
    pub(crate) async fn ask(&self, version: u64, make: impl Job<T>) -> Outcome<T> {
        let (mut finished, runs_before) = match self.request(version, make) {
            Request::Finished(outcome) => return outcome,
            Request::Running(finished, runs_before) => (finished, runs_before),
        };
        let answers =
            |finished: &Finished<T>| finished.version >= version && finished.run > runs_before;
        let finished = finished
            .wait_for(|finished| finished.as_ref().is_some_and(answers))
            .await;
        let finished = finished.expect("the sender is kept by `self`");
        let finished = finished.as_ref().expect("it was just waited for");
        finished.outcome.clone()
    }

    /// Starts a run for `version` without waiting, unless its value is cached.
    pub(crate) fn start(&self, version: u64, make: impl Job<T>) {
        self.request(version, make);
    }

    /// The cached value, if it is for `version` or a later one.
    pub(crate) fn cached(&self, version: u64) -> Option<Arc<T>> {
        let finished = self.0.finished.borrow();
        let finished = finished.as_ref().filter(|it| it.version >= version)?;
        finished.outcome.clone().ok()
    }

    fn request(&self, version: u64, make: impl Job<T>) -> Request<T> {
        let mut demand = self.0.demand.lock();
        let finished = self.0.finished.subscribe();
        let runs_before = {
            let last = finished.borrow();
            let last = last.as_ref();
            if let Some(last) = last.filter(|last| last.version >= version && last.outcome.is_ok())
            {
                return Request::Finished(last.outcome.clone());
            }
            last.map_or(0, |last| last.run)
        };
        demand.version = demand.version.max(version);
        if !demand.running {
            demand.running = true;
            let shared = Arc::clone(&self.0);
            task::spawn_blocking(move || shared.run(make));
        }
        Request::Running(finished, runs_before)
    }
}

enum Request<T> {
    Finished(Outcome<T>),
    /// With the number of the runs before it.
    Running(watch::Receiver<Option<Finished<T>>>, u64),
}

impl<T> Shared<T> {
    /// Runs `make` until no newer version is requested.
    fn run(&self, make: impl Job<T>) {
        loop {
            let (version, made) = make();
            let mut demand = self.demand.lock();
            let run = self.finished.borrow().as_ref().map_or(0, |last| last.run) + 1;
            self.finished.send_replace(Some(Finished {
                version,
                run,
                outcome: made.map(Arc::new),
            }));
            if demand.version <= version {
                demand.running = false;
                return;
            }
        }
    }
}

/// Calls an application, and returns its panic as an error.
pub(crate) fn guarded<T>(
    call: impl FnOnce() -> Result<T, MaterializeError>,
) -> Result<T, MaterializeError> {
    catch_unwind(AssertUnwindSafe(call))
        .unwrap_or_else(|payload| Err(MaterializeError::panicked(&*payload)))
}
