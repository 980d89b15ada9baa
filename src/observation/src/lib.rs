//! One polling loop for many readers.
//!
//! An application implements [`Observer`]: how to poll its sources once, and how to turn the
//! answers into a snapshot. An [`ObservationRuntime`] polls on its own task. Readers hold an
//! [`ObservationHandle`] to read the latest snapshot, follow the events, or wait for a state.
//!
//! ```
//! use std::{convert::Infallible, time::Duration};
//!
//! use async_trait::async_trait;
//! use trellis_observation::{
//!     DynError, ObservationConfig, ObservationRuntime, ObservedSource, Observer, PollFailure,
//!     StaticSources, poll_sources,
//! };
//!
//! /// Watches counters; a "client" here is the step by which its counter grows.
//! struct Counters;
//!
//! #[async_trait]
//! impl Observer for Counters {
//!     type Source = u64;
//!     type State = u64;
//!     type Snapshot = u64;
//!     type Event = String;
//!
//!     async fn init(&self, _: &[ObservedSource<u64>]) -> Result<u64, DynError> {
//!         Ok(0)
//!     }
//!
//!     async fn poll(
//!         &self,
//!         sources: &[ObservedSource<u64>],
//!         total: &mut u64,
//!     ) -> Result<Vec<String>, PollFailure<String>> {
//!         let request = async |step| Ok::<_, Infallible>(step);
//!         let mut events = Vec::new();
//!         for poll in poll_sources(sources, 16, Duration::from_secs(1), request).await {
//!             let step = poll.result?;
//!             *total += step;
//!             events.push(format!("{} grew by {step}", poll.name));
//!         }
//!         Ok(events)
//!     }
//!
//!     fn snapshot(&self, total: &u64) -> u64 {
//!         *total
//!     }
//! }
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), DynError> {
//! let sources = StaticSources::new([ObservedSource::new("one", 1), ObservedSource::new("two", 2)]);
//! let config = ObservationConfig::default().with_interval(Duration::from_millis(5));
//! let runtime = ObservationRuntime::start(Counters, sources, config);
//! let counters = runtime.handle();
//!
//! let mut events = counters.subscribe_from(counters.cursor());
//! let goal = "the counters to reach 9";
//! let seen = counters.wait_for(goal, Duration::from_secs(5), |total| *total >= 9).await?;
//! assert!(seen.snapshot >= 9 && seen.cycle >= 3);
//! assert_eq!(events.next().await.unwrap().events().next().unwrap(), "one grew by 1");
//!
//! runtime.shutdown().await;
//! # Ok(())
//! # }
//! ```
//!
//! # API by task
//!
//! | to | use |
//! | --- | --- |
//! | list the sources | [`ObservedSource`], [`SourceProvider`], [`StaticSources`] |
//! | poll them | [`Observer`], [`PollFailure`], [`poll_sources`] |
//! | start and stop | [`ObservationConfig`], [`ObservationRuntime`] |
//! | read the current state | [`ObservationHandle::latest`], [`Observed`], [`Snapshots`] |
//! | read past events | [`Cursor`], [`Backlog`], [`Subscription`] |
//! | wait for a state | [`ObservationHandle::wait_for`], [`ObservationHandle::wait_from_now`], [`WaitError`] |
//! | check for failures | [`ObservationStatus`], [`Observed::age`] |
//!
//! # Guarantees
//!
//! - A cycle cannot hang or fail silently. Listing the sources, `init` and `poll` have deadlines;
//!   errors and panics are caught, recorded and retried in the next cycle. Code that blocks its
//!   thread cannot be dropped, but [`ObservationHandle::status`] reports it.
//! - A failed cycle publishes the events it found and keeps the last snapshot. After a failure the
//!   events may therefore be ahead of the snapshot. A successful cycle
//!   publishes snapshot and events together.
//! - A reader gets each published event once, or the number of events that it missed. An event
//!   that a poll found but did not return, because it panicked or timed out, is not published;
//!   [`Observer`] describes how to keep it.
//! - Readers never slow the loop, and no lock is held while their code runs.
//!
//! This crate knows no nodes, clusters or applications.

// Implemented by the application.
mod observer;
mod poll;
mod source;

// The polling loop.
mod config;
mod cycle;
mod runtime;

// The API for readers.
mod handle;
mod history;
mod snapshot;
mod status;
mod subscription;
mod wait;

// State shared by the loop and its readers.
mod shared;

pub use crate::{
    config::ObservationConfig,
    handle::ObservationHandle,
    history::{Backlog, Cursor},
    observer::{Observer, PollFailure},
    poll::{SourcePoll, SourcePollError, poll_sources},
    runtime::ObservationRuntime,
    snapshot::Observed,
    source::{DynError, ObservedSource, SourceProvider, StaticSources},
    status::{CycleFailure, CyclePhase, FailureKind, ObservationStatus, StopReason},
    subscription::{Snapshots, Subscription},
    wait::{WaitError, WaitReason},
};
