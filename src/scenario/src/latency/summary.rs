//! Requests that have ended: a histogram of their latencies, and its summary.

use std::{fmt, time::Duration};

use hdrhistogram::Histogram;
use serde::Serialize;

/// The upper bound of a histogram.
pub(super) const LATENCY_MAX: Duration = Duration::from_mins(10);

/// A summary of requests. Latencies count from the time at which a request left, which never depends on earlier answers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct RequestSummary {
    /// How many were answered with a success.
    pub answered: u64,
    /// How many had another answer or none, or could not be sent. Those for which the harness was too late are left out.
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
        write!(f, "{answered} requests answered, {failed} failed")?;
        if *answered > 0 {
            write!(f, "; half within {half:.1} ms, 99 % within {most:.1} ms")?;
        }
        Ok(())
    }
}

/// The requests of one second, for the record of a run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Recent {
    #[serde(flatten)]
    pub(super) summary: RequestSummary,
    #[serde(flatten)]
    pub(super) lateness: Lateness,
}

/// How well the harness has kept its schedule.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub(super) struct Lateness {
    pub(super) skipped: u64,
    /// The longest time from when a request was due until it left.
    pub(super) left_late_us: u64,
}

#[derive(Debug)]
pub(super) struct Measured {
    /// It grows with the highest latency, so that a fast node needs little memory.
    answered_us: Histogram<u64>,
    failed: u64,
}

impl Measured {
    pub(super) fn new() -> Self {
        Self {
            answered_us: Histogram::new(3).expect("the precision is valid"),
            failed: 0,
        }
    }

    pub(super) fn answer(&mut self, latency: Duration) {
        let recorded = self.answered_us.record(micros(latency));
        recorded.expect("the histogram grows to hold the value");
    }

    pub(super) fn fail(&mut self, count: u64) {
        self.failed += count;
    }

    /// The answers that are known to be `within` the limit. A bucket that reaches beyond it, by 0.1 % at most, does not count.
    pub(super) fn answered_within(&self, within: Duration) -> u64 {
        let first_late = self.answered_us.lowest_equivalent(micros(within) + 1);
        self.answered_us.count_between(0, first_late - 1)
    }

    pub(super) fn summary(&self) -> RequestSummary {
        RequestSummary {
            answered: self.answered_us.len(),
            failed: self.failed,
            p50_us: self.answered_us.value_at_quantile(0.5),
            p99_us: self.answered_us.value_at_quantile(0.99),
        }
    }
}

/// At most 10 minutes.
pub(crate) fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.min(LATENCY_MAX).as_micros()).expect("10 minutes fit")
}
