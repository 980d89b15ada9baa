//! Finds the processes with a label and ends them, whatever their parent is.
//!
//! To avoid killing a process with a reused pid, it reads the label, opens a process descriptor, reads the label again, and sends the signal to the descriptor.

use std::{
    collections::BTreeMap,
    io,
    os::fd::OwnedFd,
    time::{Duration, Instant},
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::Errno,
    process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal},
};

use crate::{label::Label, procfs};

/// The processes with a label, as text.
#[derive(Debug, Default)]
pub(crate) struct Sweep {
    pub(crate) ended: Vec<String>,
    /// Still running at the deadline.
    pub(crate) left: Vec<String>,
}

struct Survivor {
    pid: Pid,
    fd: OwnedFd,
}

/// Kills all processes with `label`, including paused ones and those that start meanwhile, until none is found.
///
/// Spares this process and its ancestors. Blocks up to `within`.
pub(crate) fn end_all(label: &Label, within: Duration) -> Sweep {
    let deadline = Instant::now() + within;
    let mut seen: BTreeMap<i32, String> = BTreeMap::new();
    loop {
        let found = match find(label) {
            Ok(found) => found,
            Err(error) => return unreadable(seen, &error),
        };
        if found.is_empty() {
            return Sweep {
                ended: seen.into_values().collect(),
                left: Vec::new(),
            };
        }
        for survivor in &found {
            seen.entry(survivor.pid.as_raw_pid())
                .or_insert_with(|| describe(survivor.pid));
            // An ended process is not an error; one that survives is found again.
            let _ = pidfd_send_signal(&survivor.fd, Signal::KILL);
        }
        if !wait_for_ends(&found, deadline) {
            let left = match find(label) {
                Ok(left) => left,
                Err(error) => return unreadable(seen, &error),
            };
            let left: Vec<Pid> = left.iter().map(|survivor| survivor.pid).collect();
            let is_left = |pid: &i32| left.iter().any(|other| other.as_raw_pid() == *pid);
            let (left, ended): (BTreeMap<_, _>, BTreeMap<_, _>) =
                seen.into_iter().partition(|(pid, _)| is_left(pid));
            return Sweep {
                ended: ended.into_values().collect(),
                left: left.into_values().collect(),
            };
        }
    }
}

/// The result if the process table cannot be read. It may still contain our processes.
fn unreadable(seen: BTreeMap<i32, String>, error: &io::Error) -> Sweep {
    let error = readable::in_one_line(error);
    Sweep {
        ended: seen.into_values().collect(),
        left: vec![format!(
            "unknown processes: cannot read the process table ({error})"
        )],
    }
}

fn find(label: &Label) -> io::Result<Vec<Survivor>> {
    let spared = procfs::self_and_ancestors();
    let has_label = |pid: Pid| Ok::<_, io::Error>(label.matches(&procfs::environ(pid)?));
    let mut found = Vec::new();
    for pid in procfs::processes()? {
        if spared.contains(&pid) || !has_label(pid)? {
            continue;
        }
        let fd = match pidfd_open(pid, PidfdFlags::empty()) {
            Err(Errno::SRCH) => continue,
            fd => fd?,
        };
        // The pid may have been reused before the descriptor was opened.
        if has_label(pid)? {
            found.push(Survivor { pid, fd });
        }
    }
    Ok(found)
}

/// Waits until all have ended; returns `false` at the deadline.
fn wait_for_ends(survivors: &[Survivor], deadline: Instant) -> bool {
    survivors.iter().all(|survivor| {
        let left = deadline.saturating_duration_since(Instant::now());
        let timeout = Timespec::try_from(left).ok();
        let mut fds = [PollFd::new(&survivor.fd, PollFlags::IN)];
        // After an interrupted wait, the next search finds the rest.
        poll(&mut fds, timeout.as_ref()).is_ok_and(|ready| ready > 0) || Instant::now() < deadline
    })
}

fn describe(pid: Pid) -> String {
    format!("process {pid} ({})", procfs::command_line(pid))
}

#[cfg(test)]
mod tests {
    use std::process::{Child, Command, Stdio};

    use super::*;
    use crate::forks;

    const WITHIN: Duration = Duration::from_secs(10);

    fn sleeper(run: &str) -> Child {
        forks::spawn(
            Command::new("sleep")
                .arg("600")
                .env("TRELLIS_RUN", run)
                .stdin(Stdio::null()),
        )
    }

    fn label(run: &str) -> Label {
        Label::run(run.parse().unwrap())
    }

    #[test]
    fn only_processes_with_the_label_are_ended() {
        let mut ours = [sleeper("sweep-1"), sleeper("sweep-1")];
        let mut other = sleeper("sweep-10");
        let stopped = Pid::from_child(&ours[1]);
        rustix::process::kill_process(stopped, Signal::STOP).unwrap();
        let sweep = end_all(&label("sweep-1"), WITHIN);
        assert_eq!((sweep.ended.len(), sweep.left.len()), (2, 0), "{sweep:?}");
        assert!(sweep.ended[0].ends_with("(sleep 600)"), "{sweep:?}");
        for child in &mut ours {
            assert!(child.try_wait().unwrap().is_some());
        }
        assert!(other.try_wait().unwrap().is_none());
        other.kill().unwrap();
        other.wait().unwrap();
    }

    #[test]
    fn a_sweep_without_matches_succeeds() {
        let sweep = end_all(&label("sweep-none"), WITHIN);
        assert!(sweep.ended.is_empty() && sweep.left.is_empty());
    }
}
