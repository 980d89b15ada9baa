//! Detects, investigates and reports the end of a node's process. `node` requests ends.

use std::{
    io,
    process::ExitStatus,
    sync::Arc,
    time::{Duration, SystemTime},
};

use tracing::{debug, warn};
use trellis_bootstrap::{
    DynError, ExitReport, LogTail, backend::exit_status::describe, in_one_line,
};
use trellis_logs::node_log;

use super::{KILLED_WITHIN, Node};
use crate::{
    files::At as _,
    members,
    process::{Process, Watched},
    segments,
    survivors::{self, Sweep},
};

/// How soon a kill ends the grace period of a stop.
const GRACE_CHECK_EVERY: Duration = Duration::from_millis(20);

/// `EADDRINUSE` in the words of common runtimes, in lowercase.
const ADDRESS_IN_USE: [&str; 3] = ["address already in use", "address in use", "addrinuse"];
/// The same for a file that cannot be opened with `O_DIRECT`.
const DIRECT_IO_REFUSED: [&str; 3] = ["invalid argument", "einval", "o_direct"];

impl Node {
    /// Waits for the end of a process. Reports it if it was not requested.
    pub(super) async fn watch(self: Arc<Self>, mut watched: Watched, is_init: bool) {
        let (process, since) = (watched.process(), SystemTime::now());
        let (status, orphans) = self.ended(&mut watched).await.unwrap_or_else(|error| {
            warn!(node = %self.name, %error, "cannot watch a node process; killing it");
            (ExitStatus::default(), Vec::new())
        });
        let segments = segments::created_by(process.pid, since);
        self.state.lock().segments.extend(segments);
        // Before the files are read: a request that comes meanwhile has not caused this end.
        let was_requested = process.is_end_requested();
        if is_init && status.success() {
            self.log_files.skip_existing(&*self).await;
        } else {
            self.log_files.finish(&*self).await;
        }
        if !was_requested {
            let report = self.exit_report(status, &orphans).await;
            debug!(node = %self.name, status = %report.status, "node process ended by itself");
            self.report.send_replace(Some(report));
        }
        process.publish_end(status);
    }

    /// Waits for the end of the leader. Returns its status, and the processes that it left running if it ended by itself.
    async fn ended(
        self: &Arc<Self>,
        watched: &mut Watched,
    ) -> io::Result<(ExitStatus, Vec<String>)> {
        watched.ended().await?;
        let process = watched.process();
        let mut orphans = Vec::new();
        if !process.is_end_requested() {
            // Before the ports are checked, so that these do not look like a port conflict.
            orphans = self.end_survivors().await.ended;
        } else if process.is_in_grace() {
            // The search that confirms the end reports an error.
            let _ = self
                .blocking(move |node| Ok(node.stop_others(&process)?))
                .await;
        }
        let status = watched.reap().await?;
        self.reap_orphans().await;
        Ok((status, orphans))
    }

    /// Stops the processes that outlive the leader, within the grace period: a start script may end without stopping its server. Blocks.
    fn stop_others(&self, leader: &Process) -> io::Result<()> {
        let others = members::find(&self.label)?;
        members::signal_all(&others, self.stop_signal());
        for other in &others {
            while leader.is_in_grace() && !other.ends_within(GRACE_CHECK_EVERY) {}
        }
        Ok(())
    }

    async fn exit_report(self: &Arc<Self>, status: ExitStatus, orphans: &[String]) -> ExitReport {
        let taken_port = self.reclaim_ports();
        let log = self.telling_lines().await;
        let log = log.unwrap_or_else(|error| LogTail {
            source: in_one_line(&*error),
            lines: Vec::new(),
        });
        let advice = match orphans.first() {
            Some(orphan) if status.success() => format!(
                "; it left {orphan} running, which was killed: the program must stay in the foreground"
            ),
            _ if taken_port.is_none() && self.could_not_bind(&log) => {
                "; the harness reserves the TCP ports of a node, so the program must set SO_REUSEADDR before it binds them".to_owned()
            }
            _ if self.lacks_direct_io(&log) => {
                "; for disk faults its data is on a tmpfs, which refuses O_DIRECT before Linux 6.6: turn off direct I/O in its settings, or use a newer kernel".to_owned()
            }
            _ => String::new(),
        };
        ExitReport {
            status: describe(status) + &advice,
            log,
            taken_port,
        }
    }

    /// Whether it has reserved TCP ports, and its last start logged that an address is in use.
    fn could_not_bind(&self, log: &LogTail) -> bool {
        let has_tcp_ports = !self.state.lock().tcp_ports.is_empty();
        has_tcp_ports && !trellis_os::is_portable() && has_logged(log, &ADDRESS_IN_USE)
    }

    /// Whether its disk refuses direct I/O, and its last start logged such an error.
    fn lacks_direct_io(&self, log: &LogTail) -> bool {
        self.sandbox().is_some_and(|it| it.refuses_direct_io())
            && has_logged(log, &DIRECT_IO_REFUSED)
    }

    /// The lines that may tell why its last start has failed.
    pub(crate) async fn telling_lines(self: &Arc<Self>) -> Result<LogTail, DynError> {
        self.log_files.read(&**self).await;
        let files = self.log_files.latest_unnamed().await;
        self.blocking(move |node| {
            let log = node.folder.log_file();
            Ok(node_log::explain(log, &files).at(log)?)
        })
        .await
    }

    /// Reserves the ports again; returns the first one that another process uses.
    pub(super) fn reclaim_ports(&self) -> Option<u16> {
        let mut state = self.state.lock();
        let taken: Vec<u16> = state
            .ports
            .values_mut()
            .filter_map(|port| port.reclaim().then(|| port.number()))
            .collect();
        taken.first().copied()
    }

    /// Ends the remaining processes of the node, in any process group.
    pub(super) async fn end_survivors(self: &Arc<Self>) -> Sweep {
        let sweep = self.blocking(|node| Ok(survivors::end_all(&node.label, KILLED_WITHIN)));
        sweep.await.unwrap_or_default()
    }

    /// Call after its leader was reaped. A zombie would keep the lock file of a server valid.
    pub(super) async fn reap_orphans(self: &Arc<Self>) {
        let reaped = self.blocking(|node| {
            survivors::reap_all(&node.label, KILLED_WITHIN);
            Ok(())
        });
        reaped.await.unwrap_or_default();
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

/// Whether a line has one of `texts`, which are in lower case.
fn has_logged(log: &LogTail, texts: &[&str]) -> bool {
    let mut lines = log.lines.iter().map(|line| line.to_lowercase());
    lines.any(|line| texts.iter().any(|text| line.contains(text)))
}
