//! Detects, investigates and reports the end of a node's process. `node` requests ends.

use std::{process::ExitStatus, sync::Arc};

use tracing::{debug, warn};
use trellis_bootstrap::{ExitReport, LogTail, backend::exit_status::describe, in_one_line};

use super::{KILLED_WITHIN, Node};
use crate::{process::Watched, survivors};

/// The number of log lines in an exit report.
const REPORT_LINES: usize = 20;

impl Node {
    /// Waits for the end of a process. Reports it if it was not requested.
    pub(super) async fn watch(self: Arc<Self>, mut watched: Watched) {
        let process = watched.process();
        let status = match watched.ended().await {
            Ok(status) => status,
            Err(error) => {
                warn!(node = %self.name, %error, "cannot watch a node process; killing it");
                ExitStatus::default()
            }
        };
        if !process.is_end_requested() {
            let report = self.exit_report(status).await;
            debug!(node = %self.name, status = %report.status, "node process ended by itself");
            self.report.send_replace(Some(report));
        }
        process.publish_end(status);
    }

    async fn exit_report(self: &Arc<Self>, status: ExitStatus) -> ExitReport {
        // First, so that remaining processes of the node do not look like a port conflict.
        self.end_survivors().await;
        let taken_port = self.reclaim_ports();
        let log = self.log_tail(REPORT_LINES).await;
        let log = log.unwrap_or_else(|error| LogTail {
            source: in_one_line(&*error),
            lines: Vec::new(),
        });
        ExitReport {
            status: describe(status),
            log,
            taken_port,
        }
    }

    /// Reserves the ports again; returns the first one that another process uses.
    pub(super) fn reclaim_ports(&self) -> Option<u16> {
        let mut state = self.state();
        let taken: Vec<u16> = state
            .ports
            .values_mut()
            .filter_map(|port| port.reclaim().then(|| port.number()))
            .collect();
        taken.first().copied()
    }

    /// Ends the remaining processes of the node, in any process group.
    pub(super) async fn end_survivors(self: &Arc<Self>) -> Vec<String> {
        let sweep = self.blocking(|node| Ok(survivors::end_all(&node.label, KILLED_WITHIN)));
        sweep.await.map(|sweep| sweep.left).unwrap_or_default()
    }

    /// Waits for the report of an end that was not requested. Cancel-safe.
    pub(crate) async fn exited(&self) -> ExitReport {
        let mut report = self.report.subscribe();
        let reported = report.wait_for(Option::is_some).await;
        reported
            .ok()
            .and_then(|report| report.clone())
            .expect("self owns the sender, and the value was just seen")
    }
}
