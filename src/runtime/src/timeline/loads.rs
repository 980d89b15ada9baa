//! Makes sure that load runs into each outage.
//!
//! A fast server can be killed and started again between two requests of a slow load. The load
//! would then pass without having tested the outage. So each load reports its progress here, and
//! whatever ends an outage or judges the load first waits for the next request.

use tokio::{sync::watch, time::Instant};

use super::Timeline;

/// When the latest request of one load was due, in the time of the timeline.
pub(super) type LatestRequest = watch::Receiver<u64>;

/// A load that outages wait for, until this value is dropped.
#[derive(Debug)]
pub struct RunningLoad {
    timeline: Timeline,
    latest_due_us: watch::Sender<u64>,
}

impl RunningLoad {
    /// Reports that the request which was `due` has been sent, or has found no running node.
    pub fn note_request(&self, due: Instant) {
        self.latest_due_us.send_replace(self.timeline.time_us(due));
    }
}

impl Timeline {
    /// Registers a load that sends requests at a constant rate.
    #[doc(hidden)]
    pub fn add_load(&self) -> RunningLoad {
        let (latest_due_us, latest) = watch::channel(0);
        let mut loads = self.loads.lock();
        loads.retain(|load| load.has_changed().is_ok());
        loads.push(latest);
        RunningLoad {
            timeline: self.clone(),
            latest_due_us,
        }
    }

    /// Waits until each running load of the scenario has had a request since the nodes that are
    /// down or paused now went down.
    ///
    /// This takes at most one interval of the slowest load, and ends early for a load that stops.
    #[doc(hidden)]
    pub async fn await_load_in_outages(&self) {
        // Only the last view has the faults of all clusters. The latest outage decides, because a
        // request that came between two kills has not seen both nodes down.
        let whole = self.dependents.last().unwrap_or(&self.view);
        let since_us = whole.borrow().open().filter_map(|it| it.down_us).max();
        let Some(since_us) = since_us else { return };
        let loads = self.loads.lock().clone();
        for mut load in loads {
            // An error means that the load has stopped.
            let _ = load.wait_for(|due_us| *due_us > since_us).await;
        }
    }
}
