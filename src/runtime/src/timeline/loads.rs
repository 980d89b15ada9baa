//! Makes sure that load runs into each outage.
//!
//! A fast server can be killed and started again between two requests of a slow load. The load
//! would then pass without having tested the outage. So each load reports its progress here, and
//! whatever ends an outage or judges the load first waits for the next request.

use tokio::{sync::watch, time::Instant};

use super::Timeline;

/// The running loads of all clusters of a scenario.
#[derive(Debug, Default)]
pub(super) struct Loads {
    all: Vec<watch::Receiver<Progress>>,
    /// When the last wait for a request ended.
    awaited_us: Option<u64>,
}

#[derive(Debug, Default)]
struct Progress {
    /// When the latest request was due.
    due_us: u64,
    has_open_requests: bool,
}

/// A load that outages wait for, until this value is dropped.
#[derive(Debug)]
pub struct RunningLoad {
    timeline: Timeline,
    progress: watch::Sender<Progress>,
}

impl RunningLoad {
    /// Reports when the latest request was `due` that has been sent or has found no running node.
    pub fn report(&self, due: Instant, has_open_requests: bool) {
        self.progress.send_replace(Progress {
            due_us: self.timeline.time_us(due),
            has_open_requests,
        });
    }
}

impl Timeline {
    /// Registers a load that sends requests at a constant rate.
    #[doc(hidden)]
    pub fn add_load(&self) -> RunningLoad {
        let (progress, receiver) = watch::channel(Progress::default());
        let mut loads = self.loads.lock();
        loads.all.retain(|load| load.has_changed().is_ok());
        loads.all.push(receiver);
        RunningLoad {
            timeline: self.clone(),
            progress,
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
        if let Some(since_us) = since_us
            && self.await_loads(|it| it.due_us > since_us).await
        {
            self.loads.lock().awaited_us = Some(self.now_us());
        }
    }

    /// Waits until the requests that an outage has waited for have ended, or the next are due.
    ///
    /// Call it when the node is back. Otherwise a rolling restart of fast nodes would always stop
    /// the next node just as it gets such a request.
    pub(crate) async fn let_awaited_requests_end(&self) {
        let awaited_us = self.loads.lock().awaited_us;
        if let Some(awaited_us) = awaited_us {
            self.await_loads(|it| !it.has_open_requests || it.due_us > awaited_us)
                .await;
        }
    }

    /// Waits until each load `is_ready` or has stopped. Returns whether it had to wait.
    async fn await_loads(&self, is_ready: impl Fn(&Progress) -> bool) -> bool {
        let mut loads = self.loads.lock().all.clone();
        loads.retain(|load| load.has_changed().is_ok() && !is_ready(&load.borrow()));
        for load in &mut loads {
            // An error means that the load has stopped.
            let _ = load.wait_for(&is_ready).await;
        }
        !loads.is_empty()
    }
}
