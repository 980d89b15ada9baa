//! The process of a node: the leader of a process group, observed until its end.
//!
//! A pid may be reused after the process was reaped. So signals are sent under the same lock that is held while the process is reaped, and never afterwards.

use std::{
    process::ExitStatus,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use rustix::process::{
    Pid, Signal, WaitId, WaitIdOptions, kill_process, kill_process_group, waitid,
};
use tokio::{
    process::Child,
    signal::unix::{self, SignalKind},
    sync::watch,
};
use trellis_os::Tether;

use crate::processes::{self, table};

/// The deadline for killed processes of a group to end.
const OTHERS_END_WITHIN: Duration = Duration::from_secs(2);

/// A process and its group.
#[derive(Debug)]
pub(crate) struct Process {
    pub(crate) pid: Pid,
    leader: Mutex<Leader>,
    end: watch::Sender<Option<ExitStatus>>,
}

#[derive(Debug, Default)]
struct Leader {
    /// The process was reaped; its pid may belong to another one.
    is_reaped: bool,
    /// The harness requested its end.
    is_end_requested: bool,
    /// The beginning and the length of the grace period of a stop; a kill ends it.
    grace: Option<(Instant, Duration)>,
}

/// A process that was not reaped yet. Dropping it kills the group.
#[derive(Debug)]
pub(crate) struct Watched {
    process: Arc<Process>,
    tether: Option<Tether>,
    child: Child,
    /// Wakes after a change of any child of the harness.
    changes: unix::Signal,
}

impl Watched {
    /// Observes a child that leads its own process group.
    pub(crate) fn new(child: Child, tether: Tether) -> std::io::Result<Self> {
        let pid = child.id().and_then(|id| Pid::from_raw(id.cast_signed()));
        let pid = pid.expect("the child was not waited for yet");
        let changes = unix::signal(SignalKind::child())?;
        Ok(Self {
            process: Arc::new(Process {
                pid,
                leader: Mutex::default(),
                end: watch::Sender::new(None),
            }),
            tether: Some(tether),
            child,
            changes,
        })
    }

    pub(crate) fn process(&self) -> Arc<Process> {
        self.process.clone()
    }

    /// Waits for the end of the leader.
    pub(crate) async fn ended(&mut self) -> std::io::Result<()> {
        // Checked first, because it may have ended before the signal handler was installed.
        while !has_ended(self.process.pid)? {
            if self.changes.recv().await.is_none() {
                return Err(std::io::Error::other(
                    "the runtime no longer receives signals",
                ));
            }
        }
        Ok(())
    }

    /// Kills the rest of the group of the ended leader, and reaps the leader.
    pub(crate) async fn reap(&mut self) -> std::io::Result<ExitStatus> {
        self.process
            .signal(&self.process.leader.lock(), Signal::KILL);
        // Killed processes need a moment to release their ports and files. Until the leader is reaped, the id of its group cannot be reused.
        let pid = self.process.pid;
        let others = tokio::task::spawn_blocking(move || wait_for_others(pid, OTHERS_END_WITHIN));
        others.await.map_err(std::io::Error::other)?;
        self.collect()
    }

    /// Reaps the ended leader. The rest of its group is killed, but may not have ended yet.
    pub(crate) fn collect(&mut self) -> std::io::Result<ExitStatus> {
        self.tether = None;
        let mut leader = self.process.leader.lock();
        let collected = self.child.try_wait();
        leader.is_reaped = true;
        collected?.ok_or_else(|| {
            std::io::Error::other("it has ended, but its exit status is not available")
        })
    }
}

/// Waits up to `within` until the ended leader is the only process of its group. Blocks.
fn wait_for_others(leader: Pid, within: Duration) {
    let deadline = Instant::now() + within;
    let others = processes::group(leader)
        .into_iter()
        .filter(|pid| *pid != leader);
    for other in others.filter_map(|pid| table().open(pid).ok()?) {
        // Remaining processes are found by their label, or reported.
        other.ends_within(deadline.saturating_duration_since(Instant::now()));
    }
}

/// Whether a child has ended, without reaping it.
fn has_ended(pid: Pid) -> std::io::Result<bool> {
    let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
    let change = waitid(WaitId::Pid(pid), options)?;
    // macOS may also report a stopped child.
    Ok(change.is_some_and(|it| it.exited() || it.killed() || it.dumped()))
}

impl Drop for Watched {
    fn drop(&mut self) {
        let mut leader = self.process.leader.lock();
        self.process.signal(&leader, Signal::KILL);
        leader.is_reaped = true;
    }
}

impl Process {
    /// The name for display.
    pub(crate) fn label(&self) -> String {
        format!("pid {}", self.pid)
    }

    /// Sends a signal to the whole group, if the leader was not reaped. A group that has just ended is not an error.
    fn signal(&self, leader: &Leader, signal: Signal) {
        if !leader.is_reaped {
            let _ = kill_process_group(self.pid, signal);
        }
    }

    /// Sends `signal` to the leader only, like container runtimes do. Resumes a paused group first, because it could not react.
    pub(crate) fn terminate(&self, signal: Signal, grace: Duration) {
        let mut leader = self.leader.lock();
        self.mark_end_requested(&mut leader);
        leader.grace = Some((Instant::now(), grace));
        if !leader.is_reaped {
            let _ = kill_process(self.pid, signal);
        }
        self.signal(&leader, Signal::CONT);
    }

    /// Counts a later end as requested.
    pub(crate) fn expect_end(&self) {
        self.mark_end_requested(&mut self.leader.lock());
    }

    /// Kills the whole group.
    pub(crate) fn kill(&self) {
        let mut leader = self.leader.lock();
        self.mark_end_requested(&mut leader);
        leader.grace = None;
        self.signal(&leader, Signal::KILL);
    }

    /// Whether a stop was requested, and its processes may still end by themselves.
    pub(crate) fn is_in_grace(&self) -> bool {
        let grace = self.leader.lock().grace;
        grace.is_some_and(|(begun, length)| begun.elapsed() < length)
    }

    /// A request during or after the end has no effect: the process has ended by itself.
    fn mark_end_requested(&self, leader: &mut Leader) {
        let has_ended = leader.is_reaped || has_ended(self.pid).unwrap_or(true);
        leader.is_end_requested |= !has_ended && !table().is_exiting(self.pid);
    }

    /// Whether the harness requested its end.
    pub(crate) fn is_end_requested(&self) -> bool {
        self.leader.lock().is_end_requested
    }

    /// Publishes the end, after the process was reaped and its children have ended.
    pub(crate) fn publish_end(&self, status: ExitStatus) {
        self.end.send_replace(Some(status));
    }

    /// Its exit status, if it has ended.
    pub(crate) fn end(&self) -> Option<ExitStatus> {
        *self.end.borrow()
    }

    /// Waits until it has ended. Cancel-safe.
    pub(crate) async fn wait_for_end(&self) -> ExitStatus {
        let mut end = self.end.subscribe();
        let ended = end.wait_for(Option::is_some).await;
        ended
            .ok()
            .and_then(|end| *end)
            .expect("self owns the sender, and the value was just seen")
    }

    /// Sends `signal` to the group, and returns its running processes. Blocks.
    pub(crate) fn signal_group(&self, signal: Signal) -> Vec<Pid> {
        let leader = self.leader.lock();
        if leader.is_reaped {
            return Vec::new();
        }
        self.signal(&leader, signal);
        drop(leader);
        processes::group(self.pid)
    }

    /// Whether the leader has ended, even if that was not published yet.
    pub(crate) fn has_ended(&self) -> bool {
        let leader = self.leader.lock();
        leader.is_reaped || has_ended(self.pid).unwrap_or(true)
    }

    /// The same, or whether a signal is ending it. A killed process can take long to be scheduled and to free its memory.
    pub(crate) fn is_ending(&self) -> bool {
        table().is_killed(self.pid) || self.has_ended()
    }
}
