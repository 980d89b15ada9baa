//! Polls many sources concurrently, so that a slow one does not delay the others.

use std::{panic::AssertUnwindSafe, time::Duration};

use futures::{FutureExt, StreamExt, stream::FuturesUnordered};
use readable::panic_text;
use thiserror::Error;
use trellis_clock::timeout;

use crate::source::{DynError, ObservedSource};

/// The result of polling one source.
#[derive(Debug)]
#[non_exhaustive]
pub struct SourcePoll<T> {
    /// The source's name.
    pub name: String,
    /// The response, or the error.
    pub result: Result<T, SourcePollError>,
}

/// Why a request to a source failed.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum SourcePollError {
    /// The request returned an error.
    #[error("request failed")]
    Failed {
        /// The error.
        #[source]
        source: DynError,
    },
    /// The request reached its deadline.
    #[error("no answer within {:?}", readable::rounded(*within))]
    TimedOut {
        /// The deadline.
        within: Duration,
    },
    /// The request panicked.
    #[error("request panicked: {message}")]
    Panicked {
        /// The panic message.
        message: String,
    },
}

/// Calls `request` for all `sources`, at most `limit` at a time, each with the deadline `within`.
/// Returns one result for each source, in their order.
///
/// The deadline of a source begins with its own request. A panic in `request` fails only that source.
///
/// # Cancel safety
/// Dropping it cancels the running requests.
///
/// ```
/// # use std::time::Duration;
/// # use trellis_observation::{ObservedSource, poll_sources};
/// # tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(async {
/// let sources = [ObservedSource::new("a", "12"), ObservedSource::new("b", "many")];
///
/// let polls = poll_sources(&sources, 8, Duration::from_secs(1), async |text| text.parse::<u8>()).await;
///
/// assert_eq!(*polls[0].result.as_ref().unwrap(), 12);
/// assert!(polls[1].result.is_err());
/// # });
/// ```
pub async fn poll_sources<S, T, E, F, Fut>(
    sources: &[ObservedSource<S>],
    limit: usize,
    within: Duration,
    request: F,
) -> Vec<SourcePoll<T>>
where
    S: Clone,
    F: Fn(S) -> Fut,
    Fut: Future<Output = Result<T, E>>,
    E: Into<DynError>,
{
    let mut waiting = sources.iter().enumerate();
    let mut in_flight = FuturesUnordered::new();
    let mut polls: Vec<Option<SourcePoll<T>>> = sources.iter().map(|_| None).collect();
    loop {
        let free = limit.max(1) - in_flight.len();
        for (index, ObservedSource { name, source }) in waiting.by_ref().take(free) {
            // Boxed because moving a client's large future through the layers below costs more than
            // the allocation.
            let response = Box::pin(async { request(source.clone()).await });
            in_flight.push(async move { (index, poll_source(name, within, response).await) });
        }
        let Some((index, poll)) = in_flight.next().await else {
            break;
        };
        polls[index] = Some(poll);
    }
    polls.into_iter().flatten().collect()
}

async fn poll_source<T, E: Into<DynError>>(
    name: &str,
    within: Duration,
    response: impl Future<Output = Result<T, E>>,
) -> SourcePoll<T> {
    let bounded = async move { timeout(within, response).await };
    let result = match AssertUnwindSafe(bounded).catch_unwind().await {
        Ok(Ok(Ok(answer))) => Ok(answer),
        Ok(Ok(Err(error))) => Err(SourcePollError::Failed {
            source: error.into(),
        }),
        Ok(Err(_elapsed)) => Err(SourcePollError::TimedOut { within }),
        Err(panic) => Err(SourcePollError::Panicked {
            message: panic_text(panic.as_ref()).to_owned(),
        }),
    };
    let name = name.to_owned();
    SourcePoll { name, result }
}
