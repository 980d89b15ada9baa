//! A thread for each sender of requests.
//!
//! There no other work of the harness delays a request, no request crosses between threads, and the lateness of one timer shows that of all requests.

use std::{cell::Cell, future::pending, thread};

use parking_lot::Mutex;
use tokio::runtime::{Builder, Handle};
use tokio_util::task::AbortOnDropHandle;

use crate::StepResult;

/// Threads without a sender. They do not end, because they may serve connections of a shared HTTP client.
static IDLE: Mutex<Vec<Handle>> = Mutex::new(Vec::new());

thread_local! {
    static KEEPS_LOAD: Cell<bool> = const { Cell::new(false) };
}

/// Keeps the load that this thread starts on this thread. A simulation needs that, since the clock of another thread would not pause with its own.
pub fn keep_load_on_this_thread() {
    KEEPS_LOAD.set(true);
}

/// A thread that is in use until it is dropped.
struct Lease(Handle);

/// Runs `work` on a thread of its own. Dropping the future aborts it.
pub(super) async fn run<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
) -> StepResult<T> {
    if KEEPS_LOAD.get() {
        return Ok(work.await);
    }
    let lease = Lease::take()?;
    Ok(AbortOnDropHandle::new(lease.0.spawn(work)).await?)
}

impl Lease {
    fn take() -> StepResult<Self> {
        if let Some(idle) = IDLE.lock().pop() {
            return Ok(Self(idle));
        }
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let handle = runtime.handle().clone();
        let thread = thread::Builder::new().name("load".to_owned());
        thread.spawn(move || runtime.block_on(pending::<()>()))?;
        Ok(Self(handle))
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let mut idle = IDLE.lock();
        idle.push(self.0.clone());
    }
}
