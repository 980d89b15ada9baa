//! The processes of this machine. They may start and end meanwhile, so results may be outdated. All calls block.

mod portable;
#[cfg(target_os = "linux")]
mod procfs;

use std::{io, iter, process::Command, time::Duration};

use rustix::process::{Pid, Signal};
use tokio::process::Child;
use trellis_os::Tether;

use crate::label::Label;

/// The process table. An error means that it cannot be read, as without free file descriptors.
pub(crate) trait Table {
    /// Starts a process that passes `mark` on to its descendants, and whose group is killed with the harness. Keep the tether for as long as it runs.
    fn start(&self, command: Command, mark: Option<u64>) -> io::Result<(Child, Tether)>;

    fn all(&self) -> io::Result<Vec<Pid>>;

    /// Some processes, among which are all of the node that `leader` runs.
    fn around(&self, _leader: Pid) -> io::Result<Vec<Pid>> {
        self.all()
    }

    /// The running processes with `label`.
    fn labelled(&self, label: &Label) -> io::Result<Vec<Member>>;

    /// The ended processes with `label` that the harness has adopted, or started, and not reaped.
    fn zombies(&self, _label: &Label) -> Vec<Pid> {
        Vec::new()
    }

    /// `None` for a process that is gone.
    fn open(&self, pid: Pid) -> io::Result<Option<Member>>;

    fn parent(&self, pid: Pid) -> Option<Pid>;

    fn command_line(&self, pid: Pid) -> String;

    /// Whether it has a thread that has not ended.
    fn is_alive(&self, pid: Pid) -> io::Result<bool>;

    /// Whether it is known to have begun its exit. It closes its connections then, some time before its parent can see its end.
    fn is_exiting(&self, pid: Pid) -> bool;

    /// Whether it is known to have got a fatal signal.
    fn is_killed(&self, pid: Pid) -> bool;

    /// Whether no thread of a stopped process is running. An ended process counts as frozen.
    ///
    /// A thread in uninterruptible sleep counts as stopped: it stops before it runs again. It may stay in that state, for example while it waits for a stopped child between `vfork` and `exec`.
    fn is_frozen(&self, pid: Pid) -> bool;

    /// Whether no thread of the process is stopped.
    fn is_thawed(&self, pid: Pid) -> bool;
}

/// One process, and no later one with its id.
pub(crate) struct Member {
    pub(crate) pid: Pid,
    handle: Box<dyn Handle>,
}

trait Handle: Send + Sync {
    fn signal(&self, signal: Signal) -> rustix::io::Result<()>;

    fn ends_within(&self, within: Duration) -> bool;
}

impl Member {
    /// Sends `signal`. An ended process is not an error.
    pub(crate) fn signal(&self, signal: Signal) -> io::Result<()> {
        match self.handle.signal(signal) {
            Err(rustix::io::Errno::SRCH) => Ok(()),
            sent => Ok(sent?),
        }
    }

    /// Waits up to `within` for its end. An interrupted wait returns `false` early.
    pub(crate) fn ends_within(&self, within: Duration) -> bool {
        self.handle.ends_within(within)
    }
}

pub(crate) fn table() -> &'static dyn Table {
    #[cfg(target_os = "linux")]
    if !trellis_os::is_portable() {
        return &procfs::Procfs;
    }
    &portable::Portable
}

/// The id and the shortened command line, for display.
pub(crate) fn describe(pid: Pid) -> String {
    const SHOWN_CHARS_MAX: usize = 80;
    let text = table().command_line(pid).replace('\n', " ");
    let text: String = text.trim_end().chars().take(SHOWN_CHARS_MAX).collect();
    format!("process {pid} ({text})")
}

/// This process and its ancestors.
pub(crate) fn self_and_ancestors() -> Vec<Pid> {
    iter::successors(Some(rustix::process::getpid()), |pid| table().parent(*pid)).collect()
}

/// The running processes of a group.
pub(crate) fn group(leader: Pid) -> Vec<Pid> {
    let mut processes = table().around(leader).unwrap_or_default();
    processes
        .retain(|pid| group_of(*pid) == Some(leader) && table().is_alive(*pid).unwrap_or(false));
    processes
}

#[expect(
    unsafe_code,
    reason = "rustix cannot return the group 0 of a kernel thread"
)]
fn group_of(pid: Pid) -> Option<Pid> {
    // SAFETY: the call takes and returns a number.
    Pid::from_raw(unsafe { libc::getpgid(pid.as_raw_pid()) }.max(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ancestors_include_the_parent() {
        let line = self_and_ancestors();
        assert_eq!(line[0], rustix::process::getpid());
        assert!(line.contains(&rustix::process::getppid().unwrap()));
    }
}
