//! The process table of Linux: `/proc` and process descriptors.
//!
//! The mark of a process is its soft limit of file locks (`RLIMIT_LOCKS`). Linux has not enforced that limit since 2.4.25, keeps it across `fork`, `exec` and `setsid`, and shows it to every user.
//! A process is not found if it has left its group, changed its environment and reset that limit.
//!
//! The harness adopts orphans, so the processes of its clusters are among its descendants. Only the label of a whole run needs a scan of all processes.

use std::{
    fs::{self, File},
    io::{self, Read as _},
    os::{fd::OwnedFd, unix::process::CommandExt as _},
    process::Command,
    time::Duration,
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::Errno,
    process::{
        Pid, PidfdFlags, Resource, Rlimit, Signal, getpid, getppid, getrlimit, pidfd_open,
        pidfd_send_signal, set_parent_process_death_signal, setrlimit,
    },
};
use tokio::process::Child;
use trellis_os::{Tether, adopt_orphans, children, descendants};

use super::{Handle, Member, Table};
use crate::label::Label;

pub(super) struct Procfs;

/// Fields of `/proc/<pid>/stat`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Stat {
    state: char,
    parent: i32,
    flags: u32,
    threads: u32,
}

impl Table for Procfs {
    fn start(&self, mut command: Command, mark: Option<u64>) -> io::Result<(Child, Tether)> {
        adopt_orphans();
        let harness = getpid();
        let maximum = getrlimit(Resource::Locks).maximum;
        // Under a hard limit, only the variables of the label identify the process.
        let mark = mark.filter(|_| maximum.is_none()).map(|mark| Rlimit {
            current: Some(mark),
            maximum,
        });
        let die_with_harness = move || {
            set_parent_process_death_signal(Some(Signal::KILL))?;
            if let Some(limit) = mark {
                setrlimit(Resource::Locks, limit)?;
            }
            if getppid() == Some(harness) {
                Ok(())
            } else {
                // The harness ended before the signal was requested, so the signal would never come.
                Err(Errno::SRCH.into())
            }
        };
        #[expect(
            unsafe_code,
            reason = "the only way to run something between fork and exec"
        )]
        // SAFETY: between fork and exec only async-signal-safe calls are allowed. The closure makes only system calls (prctl, prlimit64, getppid) and compares numbers: it takes no lock, allocates nothing and touches no memory but its own.
        unsafe {
            command.pre_exec(die_with_harness);
        }
        // The signal covers the time until the tether holds.
        Tether::spawn(&mut command.into())
    }

    fn all(&self) -> io::Result<Vec<Pid>> {
        Ok(numbers(fs::read_dir("/proc")?)
            .filter_map(Pid::from_raw)
            .collect())
    }

    fn around(&self, leader: Pid) -> io::Result<Vec<Pid>> {
        let own = mark_of(leader);
        let may_belong = |child| own.zip(mark_of(child)).is_none_or(|(own, its)| own == its);
        descendants(may_belong).map_or_else(|| self.all(), Ok)
    }

    fn labelled(&self, label: &Label) -> io::Result<Vec<Member>> {
        let may_belong =
            |child| mark_of(child).is_none() || has_label(child, label).unwrap_or(true);
        let own = (!label.is_of_run()).then(|| descendants(may_belong));
        let mut found = Vec::new();
        for pid in own.flatten().map_or_else(|| self.all(), Ok)? {
            // The id may have been reused before the descriptor was opened.
            if has_label(pid, label)?
                && let Some(member) = self.open(pid)?
                && has_label(pid, label)?
                && self.is_alive(pid)?
            {
                found.push(member);
            }
        }
        Ok(found)
    }

    fn zombies(&self, label: &Label) -> Vec<Pid> {
        let ended = children().filter(|pid| matches!(self.is_alive(*pid), Ok(false)));
        ended
            .filter(|pid| matches!(has_label(*pid, label), Ok(true)))
            .collect()
    }

    fn open(&self, pid: Pid) -> io::Result<Option<Member>> {
        let handle = match pidfd_open(pid, PidfdFlags::empty()) {
            // Older kernels return `EINVAL` for a process that is being reaped.
            Err(Errno::SRCH | Errno::INVAL | Errno::NOENT) => return Ok(None),
            descriptor => Box::new(descriptor?),
        };
        Ok(Some(Member { pid, handle }))
    }

    fn parent(&self, pid: Pid) -> Option<Pid> {
        Pid::from_raw(stat(&format!("/proc/{pid}/stat"))?.parent)
    }

    fn command_line(&self, pid: Pid) -> String {
        String::from_utf8_lossy(&read(pid, "cmdline").unwrap_or_default()).replace('\0', " ")
    }

    fn is_alive(&self, pid: Pid) -> io::Result<bool> {
        let stat = parse(&String::from_utf8_lossy(&read(pid, "stat")?));
        // Its first thread may end before the others.
        Ok(stat.is_some_and(|stat| !is_dead(stat.state) || stat.threads > 1))
    }

    fn is_exiting(&self, pid: Pid) -> bool {
        /// `PF_EXITING`.
        const EXITING: u32 = 0x4;
        let mut threads = threads(pid).peekable();
        threads.peek().is_some() && threads.all(|it| it.flags & EXITING != 0)
    }

    fn is_killed(&self, pid: Pid) -> bool {
        /// `PF_SIGNALED`, which the kernel sets when it takes such a signal from the pending ones.
        const SIGNALED: u32 = 0x400;
        let status = read(pid, "status").unwrap_or_default();
        let status = String::from_utf8_lossy(&status);
        // Any fatal signal becomes a pending SIGKILL.
        let has_kill = |field: &str| {
            let mask = status.lines().find_map(|line| line.strip_prefix(field));
            let mask = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
            mask.is_some_and(|mask| mask & (1 << (libc::SIGKILL - 1)) != 0)
        };
        has_kill("SigPnd:")
            || has_kill("ShdPnd:")
            || stat(&format!("/proc/{pid}/stat")).is_some_and(|it| it.flags & SIGNALED != 0)
    }

    fn is_frozen(&self, pid: Pid) -> bool {
        threads(pid).all(|it| matches!(it.state, 'T' | 't' | 'D') || is_dead(it.state))
    }

    fn is_thawed(&self, pid: Pid) -> bool {
        threads(pid).all(|it| it.state != 'T')
    }
}

impl Handle for OwnedFd {
    fn signal(&self, signal: Signal) -> rustix::io::Result<()> {
        pidfd_send_signal(self, signal)
    }

    fn ends_within(&self, within: Duration) -> bool {
        let timeout = Timespec::try_from(within).ok();
        let mut fds = [PollFd::new(self, PollFlags::IN)];
        poll(&mut fds, timeout.as_ref()).is_ok_and(|ready| ready > 0)
    }
}

/// The environment is empty for a zombie, and for a process of another user.
fn has_label(pid: Pid, label: &Label) -> io::Result<bool> {
    let is_marked = lock_limit(pid)?.is_some_and(|mark| label.has_mark(mark));
    Ok(is_marked || label.matches(&read(pid, "environ")?))
}

/// The mark of the node to which a process belongs, if that is known.
fn mark_of(pid: Pid) -> Option<u64> {
    lock_limit(pid).ok()?.filter(|it| Label::is_mark(*it))
}

/// The soft limit of file locks of a process; `None` without a limit, or for an ended process.
fn lock_limit(pid: Pid) -> io::Result<Option<u64>> {
    let limits = read(pid, "limits")?;
    let limits = String::from_utf8_lossy(&limits);
    let mut lines = limits.lines().rev();
    let values = lines.find_map(|line| line.strip_prefix("Max file locks"));
    Ok(values.and_then(|values| values.split_ascii_whitespace().next()?.parse().ok()))
}

fn read(pid: Pid, file: &str) -> io::Result<Vec<u8>> {
    match read_whole(&format!("/proc/{pid}/{file}")) {
        Err(error) if is_exhausted(&error) => Err(error),
        read => Ok(read.unwrap_or_default()),
    }
}

/// These files have no size, so `fs::read` would feel its way with up to ten calls.
fn read_whole(path: &str) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(4 << 10);
    File::open(path)?.take(u64::MAX).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Whether the error concerns this process or machine, not the observed process.
fn is_exhausted(error: &io::Error) -> bool {
    let number = Errno::from_io_error(error);
    matches!(number, Some(Errno::MFILE | Errno::NFILE | Errno::NOMEM))
}

fn is_dead(state: char) -> bool {
    matches!(state, 'Z' | 'X')
}

fn threads(pid: Pid) -> impl Iterator<Item = Stat> {
    let tasks = format!("/proc/{pid}/task");
    let threads = fs::read_dir(&tasks).into_iter().flat_map(numbers);
    threads.filter_map(move |thread| stat(&format!("{tasks}/{thread}/stat")))
}

fn numbers(folder: fs::ReadDir) -> impl Iterator<Item = i32> {
    folder
        .flatten()
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

fn stat(path: &str) -> Option<Stat> {
    parse(&String::from_utf8_lossy(&read_whole(path).ok()?))
}

/// The name is in brackets and may itself contain brackets and spaces.
fn parse(stat: &str) -> Option<Stat> {
    let (_, rest) = stat.rsplit_once(')')?;
    let mut fields = rest.split_ascii_whitespace();
    Some(Stat {
        state: fields.next()?.chars().next()?,
        parent: fields.next()?.parse().ok()?,
        flags: fields.nth(4)?.parse().ok()?,
        threads: fields.nth(10)?.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use std::process::Stdio;

    use super::*;

    #[test]
    fn a_process_is_exiting_once_its_exit_has_closed_its_files() {
        let mut command = Command::new("sh");
        command.args(["-c", "read -r line"]);
        let pipes = command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = crate::forks::spawn(pipes);
        let pid = Pid::from_child(&child);
        assert!(!Procfs.is_exiting(pid));
        drop(child.stdin.take());
        io::read_to_string(child.stdout.take().unwrap()).unwrap();
        assert!(Procfs.is_exiting(pid));
        child.wait().unwrap();
    }

    #[test]
    fn a_name_with_brackets_and_spaces_is_parsed() {
        let parsed = parse("7 (a) R 1 (b) S 42 43 44 0 -1 64 0 0 0 0 0 0 0 0 20 0 3 0");
        let expected = Stat {
            state: 'S',
            parent: 42,

            flags: 64,
            threads: 3,
        };
        assert_eq!(parsed, Some(expected));
        assert_eq!(parse("7 (a"), None);
    }
}
