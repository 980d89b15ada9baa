//! What a sender holds: an entry for each request that waits, and its own pace.

use std::time::Duration;

use tokio::time::Instant;

use super::{
    End, Latencies,
    lag::{Mark, Timing},
    summary::micros,
};

/// A request that waits for its answer. Dropping it makes it a failed one.
#[derive(Debug)]
pub(crate) struct Entry {
    latencies: Latencies,
    /// `None` when the request has ended.
    slot: Option<usize>,
    mark: Mark,
    left: Instant,
    answered: Option<Instant>,
    answer_within: Duration,
}

/// Records the stalls of one sender, until it is dropped.
#[derive(Debug)]
pub(crate) struct Pace {
    latencies: Latencies,
    sender: usize,
}

impl Entry {
    pub(super) fn new(
        latencies: Latencies,
        slot: usize,
        mark: Mark,
        answer_within: Duration,
    ) -> Self {
        Self {
            latencies,
            slot: Some(slot),
            mark,
            left: mark.due,
            answered: None,
            answer_within,
        }
    }

    pub(crate) fn due(&self) -> Instant {
        self.mark.due
    }

    /// How long it waits for its answer, unless the request has a limit of its own.
    pub(crate) fn answer_within(&self) -> Duration {
        self.answer_within
    }

    /// The request leaves now.
    pub(crate) fn note_departure(&mut self) {
        self.left = Instant::now();
    }

    /// Its answer has arrived now, and is not read yet.
    pub(crate) fn note_answer(&mut self) {
        self.answered = Some(Instant::now());
    }

    /// Its answer looks like an error, and may be a success.
    pub(crate) fn note_unknown(&self) {
        self.latencies.state.lock().unknown += 1;
    }

    /// Whether stalls of the harness can explain that there was no answer `within` this time.
    pub(crate) fn is_excused(&self, within: Duration) -> bool {
        let state = self.latencies.state.lock();
        state.lag.excuse(self.mark, Instant::now()) >= within
    }

    /// Completes the request: it was answered with a success, or has failed.
    pub(crate) fn complete(mut self, result: Result<(), String>) {
        self.end(result);
    }

    /// Completes the request as one that says nothing about its node, because of this `error` of the harness.
    pub(crate) fn skip(mut self, error: String) {
        if let Some(slot) = self.slot.take() {
            let mut state = self.latencies.state.lock();
            state.last_error = Some(error);
            state.complete(slot, End::Skipped);
        }
    }

    fn end(&mut self, result: Result<(), String>) {
        let Some(slot) = self.slot.take() else { return };
        let answered = self.answered.unwrap_or_else(Instant::now);
        let mut state = self.latencies.state.lock();
        let left_late_us = &mut state.recent_lateness.left_late_us;
        *left_late_us = micros(self.left - self.mark.due).max(*left_late_us);
        let end = match result {
            Ok(()) => End::Answered(Timing::new(&state.lag, self.mark, self.left, answered)),
            Err(error) => {
                state.note_failure(self.mark.due, error);
                End::Failed
            }
        };
        state.complete(slot, end);
    }
}

impl Drop for Entry {
    fn drop(&mut self) {
        if self.slot.is_some() {
            self.end(Err("the workload ended before the answer".to_owned()));
        }
    }
}

impl Latencies {
    /// Adds a sender of `per_second` requests.
    pub(crate) fn pace(&self, per_second: u32) -> Pace {
        let mut state = self.state.lock();
        state.per_second += u64::from(per_second);
        state.begin_recording();
        Pace {
            latencies: self.clone(),
            sender: state.lag.add_sender(),
        }
    }
}

impl Pace {
    /// The sender runs now, and should run again at `next`. If that has passed, it is behind.
    pub(crate) fn expect_turn(&self, next: Instant) {
        self.turn(Some(next));
    }

    fn turn(&self, next: Option<Instant>) {
        let mut state = self.latencies.state.lock();
        state.lag.turn(self.sender, Instant::now(), next);
    }
}

impl Drop for Pace {
    fn drop(&mut self) {
        self.turn(None);
    }
}
