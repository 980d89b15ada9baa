//! The earlier way to make a [`Watcher`]: from an observation that lists the nodes.

#![allow(deprecated)]

use std::{
    panic::AssertUnwindSafe,
    sync::{Arc, Mutex, PoisonError},
};

use quick_async_trait::async_trait;
use trellis_observation::{
    DynError, ObservationConfig, ObservationHandle, ObservedSource, Observer, PollFailure,
};

use crate::{
    node::client::NodeClient,
    watch::{Members, POLL_EVERY, Presence, Sampler, Standalone, Watcher, view::ValuesView},
};

/// Tells a [`Watcher`] the sources of an observation, and publishes their latest answers.
#[derive(Clone)]
#[deprecated(note = "use `Watcher::of`, which also knows stopped and starting nodes")]
pub struct ValuesObserver {
    /// The type was released as unwind safe; the sampler has its state behind a mutex.
    sampler: Arc<AssertUnwindSafe<Sampler>>,
    members: Arc<Mutex<Option<Arc<Members>>>>,
}

impl Default for ValuesObserver {
    fn default() -> Self {
        let members = Arc::new(Mutex::new(None));
        let source = Arc::clone(&members);
        let current = move || {
            let members = source.lock();
            members.unwrap_or_else(PoisonError::into_inner).clone()
        };
        Self {
            sampler: Arc::new(AssertUnwindSafe(Sampler::new(
                Box::new(current),
                Arc::new(Standalone),
            ))),
            members,
        }
    }
}

impl ValuesObserver {
    /// The configuration of its observation.
    pub fn config() -> ObservationConfig {
        ObservationConfig::default()
            .with_name("watched values")
            .with_interval(POLL_EVERY)
    }
}

impl Watcher {
    /// `handle` must be the observation of `observer`.
    #[deprecated(note = "use `Watcher::of`")]
    pub fn new(observer: ValuesObserver, handle: ObservationHandle<ValuesObserver>) -> Self {
        drop(handle);
        Self::on(observer.sampler.0.clone())
    }
}

#[async_trait]
impl Observer for ValuesObserver {
    type Source = NodeClient;
    type State = Arc<ValuesView>;
    type Snapshot = Arc<ValuesView>;
    type Event = ();

    async fn init(&self, _: &[ObservedSource<NodeClient>]) -> Result<Arc<ValuesView>, DynError> {
        Ok(Arc::default())
    }

    async fn poll(
        &self,
        sources: &[ObservedSource<NodeClient>],
        last: &mut Arc<ValuesView>,
    ) -> Result<Vec<()>, PollFailure<()>> {
        let members = sources.iter().map(|ObservedSource { source, .. }| {
            let name = source.node().name().clone();
            (name, (source.clone(), Presence::Expected))
        });
        let members = Some(Arc::new(Members(members.collect())));
        *self.members.lock().unwrap_or_else(PoisonError::into_inner) = members;
        *last = Arc::new(self.sampler.latest());
        Ok(Vec::new())
    }

    fn snapshot(&self, view: &Arc<ValuesView>) -> Arc<ValuesView> {
        Arc::clone(view)
    }
}
