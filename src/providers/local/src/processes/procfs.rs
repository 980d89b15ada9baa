//! Reads the process table from `/proc`. Processes may start and end meanwhile, so results may be outdated.

use std::{fs, io};

use rustix::{io::Errno, process::Pid};

/// Fields of `/proc/<pid>/stat`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Stat {
    state: char,
    parent: i32,
    group: i32,
    flags: u32,
    threads: u32,
}

/// All visible processes.
///
/// # Errors
/// No free file descriptors.
pub(crate) fn processes() -> io::Result<impl Iterator<Item = Pid>> {
    Ok(numbers(fs::read_dir("/proc")?).filter_map(Pid::from_raw))
}

/// The environment of a process; empty for a zombie, an ended process, or one of another user.
///
/// # Errors
/// No free file descriptors.
pub(crate) fn environ(pid: Pid) -> io::Result<Vec<u8>> {
    read(pid, "environ")
}

/// The soft limit of file locks of a process; `None` without a limit, or for an ended process.
///
/// # Errors
/// No free file descriptors.
pub(crate) fn lock_limit(pid: Pid) -> io::Result<Option<u64>> {
    let limits = read(pid, "limits")?;
    let limits = String::from_utf8_lossy(&limits);
    let mut lines = limits.lines().rev();
    let values = lines.find_map(|line| line.strip_prefix("Max file locks"));
    Ok(values.and_then(|values| values.split_ascii_whitespace().next()?.parse().ok()))
}

fn read(pid: Pid, file: &str) -> io::Result<Vec<u8>> {
    match fs::read(format!("/proc/{pid}/{file}")) {
        Err(error) if is_exhausted(&error) => Err(error),
        read => Ok(read.unwrap_or_default()),
    }
}

/// Whether the process has a thread that has not ended. Its first thread may end before the others.
///
/// # Errors
/// No free file descriptors.
pub(crate) fn is_alive(pid: Pid) -> io::Result<bool> {
    let stat = parse(&String::from_utf8_lossy(&read(pid, "stat")?));
    Ok(stat.is_some_and(|stat| !is_dead(stat.state) || stat.threads > 1))
}

/// Whether a process has got a fatal signal.
pub(crate) fn is_killed(pid: Pid) -> bool {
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

/// The inode numbers of the sockets of a process; none for a process of another user.
pub(crate) fn sockets(pid: Pid) -> impl Iterator<Item = u64> {
    let descriptors = fs::read_dir(format!("/proc/{pid}/fd"));
    let descriptors = descriptors.into_iter().flatten().flatten();
    descriptors.filter_map(|descriptor| {
        let target = fs::read_link(descriptor.path()).ok()?;
        let inode = target.to_str()?.strip_prefix("socket:[")?;
        inode.strip_suffix(']')?.parse().ok()
    })
}

/// Whether the error concerns this process or machine, not the observed process.
fn is_exhausted(error: &io::Error) -> bool {
    let number = Errno::from_io_error(error);
    matches!(number, Some(Errno::MFILE | Errno::NFILE | Errno::NOMEM))
}

/// The id and the shortened command line, for display.
pub(crate) fn describe(pid: Pid) -> String {
    const SHOWN_CHARS_MAX: usize = 80;
    let line = read(pid, "cmdline").unwrap_or_default();
    let text = String::from_utf8_lossy(&line).replace(['\0', '\n'], " ");
    let text: String = text.trim_end().chars().take(SHOWN_CHARS_MAX).collect();
    format!("process {pid} ({text})")
}

/// This process and its ancestors.
pub(crate) fn self_and_ancestors() -> Vec<Pid> {
    let mut line = vec![rustix::process::getpid()];
    let mut last = line[0];
    while let Some(parent) =
        stat(&format!("/proc/{last}/stat")).and_then(|s| Pid::from_raw(s.parent))
    {
        line.push(parent);
        last = parent;
    }
    line
}

/// The running processes of a group.
pub(crate) fn group(leader: Pid) -> Vec<Pid> {
    let processes = processes().into_iter().flatten();
    processes
        // Much cheaper than reading the file of each process of the machine.
        .filter(|pid| is_in_group(*pid, leader))
        .filter(|pid| {
            stat(&format!("/proc/{pid}/stat"))
                .is_some_and(|s| s.group == leader.as_raw_pid() && !is_dead(s.state))
        })
        .collect()
}

#[expect(
    unsafe_code,
    reason = "rustix cannot return the group 0 of a kernel thread"
)]
fn is_in_group(pid: Pid, leader: Pid) -> bool {
    // SAFETY: the call takes and returns a number.
    unsafe { libc::getpgid(pid.as_raw_pid()) == leader.as_raw_pid() }
}

/// Whether no thread of a stopped process is running. An ended process counts as frozen.
///
/// A thread in uninterruptible sleep counts as stopped: it stops before it runs again. It may stay in that state, for example while it waits for a stopped child between `vfork` and `exec`.
pub(crate) fn is_frozen(pid: Pid) -> bool {
    threads(pid).all(|state| matches!(state, 'T' | 't' | 'D') || is_dead(state))
}

/// Whether no thread of the process is stopped.
pub(crate) fn is_thawed(pid: Pid) -> bool {
    threads(pid).all(|state| state != 'T')
}

fn is_dead(state: char) -> bool {
    matches!(state, 'Z' | 'X')
}

fn threads(pid: Pid) -> impl Iterator<Item = char> {
    let tasks = format!("/proc/{pid}/task");
    let threads = fs::read_dir(&tasks).into_iter().flat_map(numbers);
    threads
        .filter_map(move |thread| stat(&format!("{tasks}/{thread}/stat")))
        .map(|s| s.state)
}

fn numbers(folder: fs::ReadDir) -> impl Iterator<Item = i32> {
    folder
        .flatten()
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

fn stat(path: &str) -> Option<Stat> {
    parse(&String::from_utf8_lossy(&fs::read(path).ok()?))
}

/// The name is in brackets and may itself contain brackets and spaces.
fn parse(stat: &str) -> Option<Stat> {
    let (_, rest) = stat.rsplit_once(')')?;
    let mut fields = rest.split_ascii_whitespace();
    Some(Stat {
        state: fields.next()?.chars().next()?,
        parent: fields.next()?.parse().ok()?,
        group: fields.next()?.parse().ok()?,
        flags: fields.nth(3)?.parse().ok()?,
        threads: fields.nth(10)?.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_with_brackets_and_spaces_is_parsed() {
        let parsed = parse("7 (a) R 1 (b) S 42 43 44 0 -1 64 0 0 0 0 0 0 0 0 20 0 3 0");
        let expected = Stat {
            state: 'S',
            parent: 42,
            group: 43,
            flags: 64,
            threads: 3,
        };
        assert_eq!(parsed, Some(expected));
        assert_eq!(parse("7 (a"), None);
    }

    #[test]
    fn the_ancestors_include_the_parent() {
        let line = self_and_ancestors();
        assert_eq!(line[0], rustix::process::getpid());
        assert!(line.contains(&rustix::process::getppid().unwrap()));
    }
}
