//! Measurements of requests: how many were answered, and how long they took.

use std::{
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use hdrhistogram::Histogram;
use serde::Serialize;

/// The upper bound of the histogram.
const LATENCY_MAX: Duration = Duration::from_mins(10);
/// How often measurements are recorded.
const RECORD_EVERY: Duration = Duration::from_secs(1);

/// The latencies of all requests of a scenario. Cheap to clone; clones share it.
#[derive(Debug, Clone, Default)]
pub struct Latencies {
    state: Arc<Mutex<State>>,
}

#[derive(Debug)]
struct State {
    all: Measured,
    /// Since the last record.
    recent: Measured,
    recorded: Instant,
    last_error: Option<String>,
}

#[derive(Debug)]
struct Measured {
    answered_us: Histogram<u64>,
    failed: u64,
}

/// A summary of requests. Latencies count from the time at which a request was due, so that waiting for a slow node is not left out.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct RequestSummary {
    /// How many were answered with a success.
    pub answered: u64,
    /// How many had another answer, or none.
    pub failed: u64,
    /// The median latency in microseconds.
    pub p50_us: u64,
    /// The 99th percentile in microseconds.
    pub p99_us: u64,
}

impl fmt::Display for RequestSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ms = |micros: u64| Duration::from_micros(micros).as_secs_f64() * 1_000.0;
        let Self {
            answered, failed, ..
        } = self;
        let (half, most) = (ms(self.p50_us), ms(self.p99_us));
        write!(
            f,
            "{answered} requests answered, {failed} failed; half within {half:.1} ms, 99 % within {most:.1} ms"
        )
    }
}

impl Measured {
    fn new() -> Self {
        let longest = micros(LATENCY_MAX);
        Self {
            answered_us: Histogram::new_with_bounds(1, longest, 3).expect("the bounds are valid"),
            failed: 0,
        }
    }

    fn add(&mut self, latency: Option<Duration>) {
        match latency {
            Some(latency) => self.answered_us.saturating_record(micros(latency)),
            None => self.failed += 1,
        }
    }

    fn summary(&self) -> RequestSummary {
        RequestSummary {
            answered: self.answered_us.len(),
            failed: self.failed,
            p50_us: self.answered_us.value_at_quantile(0.5),
            p99_us: self.answered_us.value_at_quantile(0.99),
        }
    }
}

impl Default for State {
    fn default() -> Self {
        Self {
            all: Measured::new(),
            recent: Measured::new(),
            recorded: Instant::now(),
            last_error: None,
        }
    }
}

impl Latencies {
    /// Adds a request that was answered, or why it failed.
    pub(crate) fn add(&self, result: Result<Duration, String>) {
        let mut state = self.state();
        let latency = match result {
            Ok(latency) => Some(latency),
            Err(error) => {
                state.last_error = Some(error);
                None
            }
        };
        state.all.add(latency);
        state.recent.add(latency);
    }

    /// All requests so far.
    pub fn summary(&self) -> RequestSummary {
        self.state().all.summary()
    }

    /// Why the last failed request failed.
    pub fn last_error(&self) -> Option<String> {
        self.state().last_error.clone()
    }

    /// The requests since the last call that returned some; none if that is less than a second ago.
    pub(crate) fn take_recent(&self) -> Option<RequestSummary> {
        let mut state = self.state();
        if state.recorded.elapsed() < RECORD_EVERY {
            return None;
        }
        // In whole seconds, so that the windows do not drift.
        let seconds = state.recorded.elapsed().as_secs();
        state.recorded += Duration::from_secs(seconds);
        let summary = state.recent.summary();
        state.recent.answered_us.reset();
        state.recent.failed = 0;
        Some(summary)
    }

    /// The share of all requests that were answered within `latency`, from 0 to 1; none without requests.
    pub fn share_within(&self, latency: Duration) -> Option<f64> {
        let state = self.state();
        let all = state.all.answered_us.len() + state.all.failed;
        let in_time = state.all.answered_us.count_between(0, micros(latency));
        #[expect(clippy::cast_precision_loss, reason = "a share needs no exact counts")]
        (all > 0).then(|| in_time as f64 / all as f64)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_request_counts_as_too_slow() {
        let latencies = Latencies::default();
        assert_eq!(latencies.share_within(Duration::from_secs(1)), None);
        for ms in [1, 2, 3] {
            latencies.add(Ok(Duration::from_millis(ms)));
        }
        latencies.add(Err("refused".to_owned()));
        assert_eq!(latencies.share_within(Duration::from_secs(1)), Some(0.75));
        assert_eq!(
            latencies.share_within(Duration::from_micros(1_500)),
            Some(0.25)
        );
        assert_eq!(latencies.last_error().as_deref(), Some("refused"));
    }
}
