//! An observer that follows a script.

use std::{
    future::pending,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use tokio::time::sleep;
use trellis_macros::async_trait;
use trellis_observation::{
    DynError, ObservationConfig, ObservationHandle, ObservationRuntime, ObservedSource, Observer,
    PollFailure, SourceProvider, StaticSources,
};

pub(crate) const INTERVAL: Duration = Duration::from_millis(100);
pub(crate) const POLL_TIMEOUT: Duration = Duration::from_secs(1);
/// Longer than any wait in these tests; free on paused time.
pub(crate) const LONG: Duration = Duration::from_hours(1);

/// The behaviour of one call.
#[derive(Clone, Debug)]
pub(crate) enum Action {
    Find(Vec<u32>),
    FailAfter(Vec<u32>),
    Hang,
    /// Changes half of the state, then hangs.
    HangHalfway,
    /// Writes an event and its change into the state, then hangs.
    HangWith(u32),
    Take(Duration),
    /// Blocks the thread, so that no timer can fire.
    Block(Duration),
    /// Changes half of the state, then panics.
    Panic,
    PanicInSnapshot(Vec<u32>),
}

#[derive(Debug, Default)]
pub(crate) struct State {
    polls: u64,
    inits: u64,
    /// Differs from `polls` while a poll is running.
    polls_ended: u64,
    undelivered: Vec<u32>,
    sources: Vec<String>,
    snapshot_panics: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Snapshot {
    /// Polls that have begun with this state.
    pub(crate) polls: u64,
    pub(crate) polls_ended: u64,
    /// How many states were built so far.
    pub(crate) inits: u64,
    pub(crate) sources: Vec<String>,
}

type Script = Box<dyn Fn(u64) -> Action + Send + Sync>;

/// Follows two scripts, which get the number of the call, from 1.
pub(crate) struct Scripted {
    init: Script,
    poll: Script,
    inits: AtomicU64,
    polls: Arc<AtomicU64>,
}

impl Scripted {
    pub(crate) fn polling(poll: impl Fn(u64) -> Action + Send + Sync + 'static) -> Self {
        Self {
            init: Box::new(|_| Action::Find(Vec::new())),
            poll: Box::new(poll),
            inits: AtomicU64::new(0),
            polls: Arc::default(),
        }
    }

    pub(crate) fn quiet() -> Self {
        Self::polling(|_| Action::Find(Vec::new()))
    }

    pub(crate) fn starting(mut self, init: impl Fn(u64) -> Action + Send + Sync + 'static) -> Self {
        self.init = Box::new(init);
        self
    }

    /// Counts the calls of `poll`, also after the observer has moved into the runtime.
    pub(crate) fn poll_count(&self) -> Arc<AtomicU64> {
        Arc::clone(&self.polls)
    }

    pub(crate) fn start(self) -> (ObservationRuntime<Self>, ObservationHandle<Self>) {
        self.start_with(StaticSources::new([]), config())
    }

    pub(crate) fn start_with(
        self,
        provider: impl SourceProvider<u32>,
        config: ObservationConfig,
    ) -> (ObservationRuntime<Self>, ObservationHandle<Self>) {
        let runtime = ObservationRuntime::start(self, provider, config);
        let handle = runtime.handle();
        (runtime, handle)
    }
}

pub(crate) fn config() -> ObservationConfig {
    ObservationConfig::default()
        .with_interval(INTERVAL)
        .with_poll_timeout(POLL_TIMEOUT)
}

#[async_trait]
impl Observer for Scripted {
    type Source = u32;
    type State = State;
    type Snapshot = Snapshot;
    type Event = u32;

    async fn init(&self, _: &[ObservedSource<u32>]) -> Result<State, DynError> {
        let inits = self.inits.fetch_add(1, Ordering::SeqCst) + 1;
        match (self.init)(inits) {
            Action::FailAfter(_) => return Err("init broke".into()),
            Action::Hang => pending().await,
            Action::Panic => panic!("init panics"),
            _ => {}
        }
        Ok(State {
            inits,
            ..State::default()
        })
    }

    async fn poll(
        &self,
        sources: &[ObservedSource<u32>],
        state: &mut State,
    ) -> Result<Vec<u32>, PollFailure<u32>> {
        let call = self.polls.fetch_add(1, Ordering::SeqCst) + 1;
        state.polls += 1;
        state.sources = sources.iter().map(|source| source.name.clone()).collect();
        match (self.poll)(call) {
            Action::Find(events) => state.undelivered.extend(events),
            Action::FailAfter(events) => {
                return Err(PollFailure::with_events("connection refused", events));
            }
            Action::Hang | Action::HangHalfway => pending().await,
            Action::HangWith(event) => {
                state.undelivered.push(event);
                pending::<()>().await;
            }
            Action::Take(time) => sleep(time).await,
            Action::Block(time) => std::thread::sleep(time),
            Action::Panic => panic!("poll panics"),
            Action::PanicInSnapshot(events) => {
                state.snapshot_panics = true;
                state.polls_ended += 1;
                return Ok(events);
            }
        }
        state.snapshot_panics = false;
        state.polls_ended += 1;
        Ok(std::mem::take(&mut state.undelivered))
    }

    fn snapshot(&self, state: &State) -> Snapshot {
        assert!(!state.snapshot_panics, "snapshot panics");
        Snapshot {
            polls: state.polls,
            polls_ended: state.polls_ended,
            inits: state.inits,
            sources: state.sources.clone(),
        }
    }
}

/// A provider whose answer a test can change.
#[derive(Clone, Default)]
pub(crate) struct ChangingSources(Arc<Mutex<Listing>>);

#[derive(Clone, Default)]
enum Listing {
    #[default]
    Empty,
    Names(Vec<&'static str>),
    Error,
    Panic,
    Hang,
}

impl ChangingSources {
    pub(crate) fn set_names(&self, names: &[&'static str]) {
        *self.0.lock().unwrap() = Listing::Names(names.to_vec());
    }

    pub(crate) fn set_error(&self) {
        *self.0.lock().unwrap() = Listing::Error;
    }

    pub(crate) fn set_panic(&self) {
        *self.0.lock().unwrap() = Listing::Panic;
    }

    pub(crate) fn set_hang(&self) {
        *self.0.lock().unwrap() = Listing::Hang;
    }
}

#[async_trait]
impl SourceProvider<u32> for ChangingSources {
    async fn sources(&self) -> Result<Vec<ObservedSource<u32>>, DynError> {
        let answer = self.0.lock().unwrap().clone();
        match answer {
            Listing::Empty => Ok(Vec::new()),
            Listing::Names(names) => Ok(names
                .into_iter()
                .map(|name| ObservedSource::new(name, 0))
                .collect()),
            Listing::Error => Err("connection refused".into()),
            Listing::Panic => panic!("listing panics"),
            Listing::Hang => pending().await,
        }
    }
}
