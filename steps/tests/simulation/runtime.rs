//! A runtime with paused time, whose blocking work takes turns with its tasks.
//!
//! Filters and reads of logs run on a blocking thread. If that ran beside the tasks, the operating system would decide the order of events, and a seed would not replay.

use std::{
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    sync::{
        Arc, Barrier,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::runtime::Builder;

/// The turn of the only blocking thread, which ends as soon as it has no work.
struct Turn {
    is_wanted: AtomicBool,
    /// That thread and the one of the tasks meet here before and after the turn.
    handover: Barrier,
}

pub(crate) fn block_on<T>(work: impl Future<Output = T>) -> T {
    let turn = Arc::new(Turn {
        is_wanted: AtomicBool::new(false),
        handover: Barrier::new(2),
    });
    let [on_spawn, on_start, on_stop, on_idle] = [(); 4].map(|()| Arc::clone(&turn));
    let runtime = Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .max_blocking_threads(1)
        .thread_keep_alive(Duration::ZERO)
        // No other hook runs before the new thread exists.
        .thread_name_fn(move || {
            on_spawn.is_wanted.store(true, Ordering::Relaxed);
            "blocking".to_owned()
        })
        .on_thread_start(move || _ = on_start.handover.wait())
        .on_thread_stop(move || _ = on_stop.handover.wait())
        .on_thread_park(move || on_idle.grant())
        .build()
        .unwrap();
    // Even after a panic, the runtime must not wait for a thread that waits for its turn.
    let ended = catch_unwind(AssertUnwindSafe(|| runtime.block_on(work)));
    runtime.shutdown_background();
    turn.grant();
    ended.unwrap_or_else(|panic| resume_unwind(panic))
}

impl Turn {
    fn grant(&self) {
        if self.is_wanted.swap(false, Ordering::Relaxed) {
            self.handover.wait();
            self.handover.wait();
        }
    }
}
