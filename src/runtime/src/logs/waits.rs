//! The waits that depend on alarms.

use std::time::Duration;

use trellis_clock::{Instant, sleep};
use trellis_domain::{NodeHandle, NodeName};

use super::{NodeLogs, READ_EVERY};

/// The time in which a running node is expected to finish a traceback.
const TRACEBACK_WITHIN: Duration = Duration::from_secs(5);

impl NodeLogs {
    /// Lets the `running` nodes finish their tracebacks. One that does not end in time is an alarm as it is.
    pub(crate) async fn await_tracebacks(&self, running: &[NodeHandle]) {
        let deadline = Instant::now() + TRACEBACK_WITHIN;
        let mut awaited: Vec<&NodeName> = running.iter().map(NodeHandle::name).collect();
        loop {
            self.catch_up().await;
            awaited.retain(|node| {
                self.readers()
                    .get(*node)
                    .is_some_and(|it| it.unfinished > 0)
            });
            if awaited.is_empty() || Instant::now() >= deadline {
                break;
            }
            sleep(READ_EVERY).await;
        }
        for (node, reader) in self.readers().iter_mut() {
            if awaited.contains(&node) {
                reader.unfinished = 0;
            }
        }
    }
}
