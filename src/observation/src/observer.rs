//! The trait that an application implements to be observed.

use std::error::Error;

use trellis_macros::async_trait;

use crate::source::{DynError, ObservedSource};

/// Polls sources, keeps a state, and derives a snapshot and events from it.
///
/// The runtime calls `init` once, then `poll` and `snapshot` in each cycle. It survives errors,
/// panics and timeouts: it records the failure, keeps the last snapshot, and retries in the next
/// cycle.
///
/// The state after a failure:
/// - `poll` *returned an error*: the state is kept.
/// - `poll` *timed out*: the future was dropped at an await point. The state is kept, with all
///   changes made before that point. To lose no event, collect events in a list in the state, write
///   each together with the change it reports (no await in between), and drain the list when `poll`
///   returns.
/// - `poll` *panicked*: the state is dropped, and the next cycle begins with `init`.
/// - `snapshot` *panicked*: the state is kept.
#[async_trait]
pub trait Observer: Send + Sync + 'static {
    /// A client or address to poll.
    type Source: Clone + Send + Sync + 'static;
    /// Data that the observer keeps between polls.
    type State: Send + Sync + 'static;
    /// The current state as readers see it.
    type Snapshot: Clone + Send + Sync + 'static;
    /// A change between two polls.
    type Event: Clone + Send + Sync + 'static;

    /// Builds the first state. `sources` may be empty.
    async fn init(&self, sources: &[ObservedSource<Self::Source>])
    -> Result<Self::State, DynError>;

    /// Polls the sources once, updates the state, and returns the changes.
    ///
    /// # Cancel safety
    /// May be dropped at any await point; see the trait's documentation for the consequences.
    async fn poll(
        &self,
        sources: &[ObservedSource<Self::Source>],
        state: &mut Self::State,
    ) -> Result<Vec<Self::Event>, PollFailure<Self::Event>>;

    /// Derives the snapshot that readers share. Called once in each successful cycle.
    fn snapshot(&self, state: &Self::State) -> Self::Snapshot;
}

/// A failed poll, with the events that it found before the failure; they are still published.
///
/// `?` converts any error into it, so it cannot implement `Error` itself.
#[derive(Debug)]
pub struct PollFailure<E> {
    /// Why the poll failed.
    pub error: DynError,
    /// The events found before the failure, oldest first.
    pub events: Vec<E>,
}

impl<E> PollFailure<E> {
    /// A failure without events, from a text or a boxed error, which `?` does not convert.
    pub fn new(error: impl Into<DynError>) -> Self {
        Self::with_events(error, Vec::new())
    }

    /// A failure after `events` were found.
    pub fn with_events(error: impl Into<DynError>, events: Vec<E>) -> Self {
        Self {
            error: error.into(),
            events,
        }
    }
}

impl<E, F: Error + Send + Sync + 'static> From<F> for PollFailure<E> {
    fn from(error: F) -> Self {
        Self::new(error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_question_mark_converts_any_error() {
        fn poll() -> Result<Vec<u8>, PollFailure<u8>> {
            let number: u8 = "many".parse()?;
            Ok(vec![number])
        }

        let failure = poll().unwrap_err();

        assert_eq!(failure.error.to_string(), "invalid digit found in string");
        assert!(failure.events.is_empty());
    }

    #[test]
    fn a_failure_keeps_the_events_found_before_it() {
        let failure = PollFailure::with_events("connection refused", vec![1, 2]);

        assert_eq!(failure.error.to_string(), "connection refused");
        assert_eq!(failure.events, [1, 2]);
    }
}
