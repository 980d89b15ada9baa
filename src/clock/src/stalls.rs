//! Finds stalls: times in which nothing read the clock, although a heartbeat was due to.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::{
    runtime::{self, Handle},
    time::{Instant, sleep},
};

pub(crate) const BEAT_EVERY: Duration = Duration::from_millis(20);
/// A shorter time between two readings is ordinary scheduling.
const GAP_MIN: Duration = Duration::from_millis(100);
/// The watched time in which a node is asked and answers.
const POLL_TAKES: Duration = Duration::from_millis(500);
/// Beyond this number, the shortest stall is kept only in the total.
const STALLS_MAX: usize = 4_096;

static CLOCKS: Mutex<Vec<(runtime::Id, Stalls)>> = Mutex::new(Vec::new());

/// The stalls of one runtime. All instants here are those of tokio.
pub(crate) struct Stalls {
    pub(crate) now: Instant,
    pub(crate) total: Duration,
    pub(crate) list: Vec<Stall>,
}

pub(crate) struct Stall {
    pub(crate) end: Instant,
    /// The same in watched time, in which it has no length.
    pub(crate) at: crate::Instant,
    pub(crate) length: Duration,
}

/// Lets the clock of this runtime find its stalls, until the runtime ends. Further calls do nothing.
///
/// # Panics
/// Outside a tokio runtime.
pub fn start_heartbeat() {
    let id = Handle::current().id();
    let mut clocks = CLOCKS.lock();
    if clocks.iter().any(|(known, _)| *known == id) {
        return;
    }
    clocks.push((id, Stalls::none()));
    // A runtime that is ending drops the task at once, which takes the lock.
    drop(clocks);
    let registration = Registration(id);
    tokio::spawn(async move {
        let _registration = registration;
        loop {
            sleep(BEAT_EVERY).await;
            read(|_| ());
        }
    });
}

/// Calls `reader` with the stalls up to now.
pub(crate) fn read<T>(reader: impl FnOnce(&Stalls) -> T) -> T {
    read_of(Handle::try_current().ok().map(|it| it.id()), reader)
}

/// The same for the runtime with this `id`.
pub(crate) fn read_of<T>(id: Option<runtime::Id>, reader: impl FnOnce(&Stalls) -> T) -> T {
    let mut clocks = CLOCKS.lock();
    let Some((_, stalls)) = clocks.iter_mut().find(|(known, _)| Some(*known) == id) else {
        return reader(&Stalls::none());
    };
    // After a stall, all timers fire at once, and any of them may run before the heartbeat.
    stalls.advance(Instant::now());
    reader(stalls)
}

impl Stalls {
    fn none() -> Self {
        Self {
            now: Instant::now(),
            total: Duration::ZERO,
            list: Vec::new(),
        }
    }

    pub(crate) fn watched(&self) -> crate::Instant {
        crate::Instant(self.now - self.total)
    }

    pub(crate) fn since(&self, since: crate::Instant) -> &[Stall] {
        &self.list[self.list.partition_point(|it| it.at <= since)..]
    }

    /// Stalls in quick succession count as one, since no poll fits between them.
    pub(crate) fn longest_since(&self, since: crate::Instant) -> Duration {
        let stalls = self.since(since);
        let from = |first: usize| {
            let end = stalls[first].at + POLL_TAKES;
            let close = stalls[first..].iter().take_while(|it| it.at < end);
            close.map(|it| it.length).sum()
        };
        (0..stalls.len()).map(from).max().unwrap_or_default()
    }

    fn advance(&mut self, now: Instant) {
        let gap = now - std::mem::replace(&mut self.now, now);
        if gap < GAP_MIN {
            return;
        }
        if self.list.len() == STALLS_MAX {
            let shortest = (0..STALLS_MAX).min_by_key(|it| self.list[*it].length);
            self.list.remove(shortest.unwrap_or_default());
        }
        // One beat counts as watched, so that the instants around a stall keep their order.
        let length = gap.saturating_sub(BEAT_EVERY);
        self.total += length;
        self.list.push(Stall {
            end: now,
            at: self.watched(),
            length,
        });
    }
}

/// A later runtime may get the same id.
struct Registration(runtime::Id);

impl Drop for Registration {
    fn drop(&mut self) {
        CLOCKS.lock().retain(|(id, _)| *id != self.0);
    }
}
