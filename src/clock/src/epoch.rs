//! Watched time for records that keep real time.

use std::time::Duration;

use tokio::{
    runtime::{self, Handle},
    time::Instant,
};

use crate::stalls;

/// The instant from which a record counts real time. It knows the stalls of its runtime on any thread.
#[derive(Debug, Clone, Copy)]
pub struct Epoch {
    runtime: Option<runtime::Id>,
    began: Instant,
}

impl Epoch {
    /// One of this runtime.
    pub fn at(began: Instant) -> Self {
        let runtime = Handle::try_current().ok().map(|it| it.id());
        Self { runtime, began }
    }

    /// The time from which the harness has `watched` for so long by the time `at`; zero at the earliest.
    pub fn before(self, at: Duration, watched: Duration) -> Duration {
        stalls::read_of(self.runtime, |stalls| {
            let mut from = at.saturating_sub(watched);
            for stall in stalls.list.iter().rev() {
                let end = stall.end - self.began;
                if end <= from {
                    break;
                }
                let begin = end.saturating_sub(stall.length);
                from = from.saturating_sub(end.min(at).saturating_sub(begin));
            }
            from
        })
    }
}
