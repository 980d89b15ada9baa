//! Serial scenarios: one that is tagged `@serial` runs alone.
//!
//! Cucumber starts serial scenarios one after the other, but while other scenarios are still running.

use std::sync::Arc;

use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock};

/// The tag of a scenario, rule or feature that runs alone.
pub(crate) const SERIAL: &str = "serial";

/// The lock of all scenarios of a run: shared, or exclusive for a serial one.
#[derive(Debug, Clone, Default)]
pub(crate) struct SerialLock(Arc<RwLock<()>>);

/// Held by a scenario while it runs.
#[derive(Debug)]
#[must_use]
pub(crate) enum SerialGuard {
    Shared { _guard: OwnedRwLockReadGuard<()> },
    Exclusive { _guard: OwnedRwLockWriteGuard<()> },
}

impl SerialLock {
    /// Waits until the scenario may run. The lock is fair: later scenarios wait behind a serial one.
    ///
    /// # Cancel safety
    /// Dropping it gives up the place in the queue.
    pub(crate) async fn acquire(&self, is_serial: bool) -> SerialGuard {
        let lock = Arc::clone(&self.0);
        if is_serial {
            SerialGuard::Exclusive {
                _guard: lock.write_owned().await,
            }
        } else {
            SerialGuard::Shared {
                _guard: lock.read_owned().await,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_serial_scenario_runs_alone() {
        let lock = SerialLock::default();
        let first = lock.acquire(false).await;
        let second = lock.acquire(false).await;
        let mut serial = Box::pin(lock.acquire(true));
        assert!(serial.as_mut().now_or_never().is_none(), "others still run");
        drop(first);
        let mut late = Box::pin(lock.acquire(false));
        assert!(
            late.as_mut().now_or_never().is_none(),
            "a serial scenario is before it"
        );
        drop(second);
        let serial = serial.await;
        assert!(
            late.as_mut().now_or_never().is_none(),
            "a serial scenario runs"
        );
        drop(serial);
        let _late = late.await;
    }
}
