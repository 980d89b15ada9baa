//! The process table without what only Linux has.
//!
//! A process is known by its id and the time of its start. This process keeps the marks, and each search passes them on to children and to the members of a group.
//! A process is not found if it has left its parent and its group between two searches, changed its environment, and closed its `token`.

mod token;

use std::{
    collections::HashMap,
    ffi::OsStr,
    io,
    process::Command,
    sync::LazyLock,
    thread,
    time::{Duration, Instant},
};

use parking_lot::{Mutex, MutexGuard};
use rustix::process::{Pid, Signal, kill_process};
use sysinfo::{Process, ProcessRefreshKind, ProcessStatus, ProcessesToUpdate, System, UpdateKind};
use tokio::process::Child;
use trellis_os::Tether;

use super::{Handle, Member, Table, group_of};
use crate::label::Label;

const POLL_EVERY: Duration = Duration::from_millis(2);

pub(super) struct Portable;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Identity {
    pid: Pid,
    /// In Unix seconds.
    started: u64,
}

impl Table for Portable {
    fn start(&self, mut command: Command, mark: Option<u64>) -> io::Result<(Child, Tether)> {
        if let Some(mark) = mark {
            token::give(&mut command, mark)?;
        }
        let (child, tether) = Tether::spawn(&mut command.into())?;
        let pid = child.id().and_then(|id| Pid::from_raw(id.cast_signed()));
        let leader = inspect(pid.expect("it was not waited for"), Identity::of)?;
        marks().extend(leader.zip(mark));
        Ok((child, tether))
    }

    fn all(&self) -> io::Result<Vec<Pid>> {
        let system = read(ProcessesToUpdate::All, ProcessRefreshKind::nothing())?;
        Ok(running(&system).map(|(it, _)| it.pid).collect())
    }

    fn labelled(&self, label: &Label) -> io::Result<Vec<Member>> {
        let holders = token::holders(label);
        // Locked first, so that a process that starts meanwhile keeps its mark.
        let mut marks = marks();
        let details = ProcessRefreshKind::nothing().with_environ(UpdateKind::Always);
        let system = read(ProcessesToUpdate::All, details)?;
        let inherited = inherit(&system, |it, _| {
            marks.get(&it).or(holders.get(&it.pid)).copied()
        });
        for it in inherited.keys() {
            if !marks.contains_key(it) && group_of(it.pid) == Some(it.pid) {
                // Its parent may end before the watchdog looks for it. The next start reports a watchdog that has ended.
                let _ = Tether::adopt(it.pid);
            }
        }
        *marks = inherited;
        let found = inherit(&system, |it, process| {
            let environment = process.environ().join(OsStr::new("\0"));
            let is_marked = marks.get(&it).is_some_and(|mark| label.has_mark(*mark));
            (is_marked || label.matches(environment.as_encoded_bytes())).then_some(())
        });
        let mut found: Vec<Member> = found.into_keys().map(Identity::into_member).collect();
        found.sort_by_key(|it| it.pid.as_raw_pid());
        Ok(found)
    }

    fn open(&self, pid: Pid) -> io::Result<Option<Member>> {
        Ok(inspect(pid, Identity::of)?.map(Identity::into_member))
    }

    fn parent(&self, pid: Pid) -> Option<Pid> {
        inspect(pid, |it| own_id(it.parent()?)).ok()?
    }

    fn command_line(&self, pid: Pid) -> String {
        let line = inspect(pid, |it| Some(it.cmd().join(OsStr::new(" "))));
        line.ok()
            .flatten()
            .unwrap_or_default()
            .display()
            .to_string()
    }

    fn is_alive(&self, pid: Pid) -> io::Result<bool> {
        Ok(status(pid)?.is_some())
    }

    fn is_exiting(&self, pid: Pid) -> bool {
        is_exiting(pid)
    }

    fn is_killed(&self, pid: Pid) -> bool {
        // A killed process must be scheduled to begin its exit. One that sleeps was not killed.
        let deadline = Instant::now() + Duration::from_millis(100);
        while !is_exiting(pid) {
            match status(pid) {
                Ok(Some(ProcessStatus::Run)) if Instant::now() < deadline => {
                    thread::sleep(POLL_EVERY);
                }
                status => return matches!(status, Ok(None)),
            }
        }
        true
    }

    fn is_frozen(&self, pid: Pid) -> bool {
        use ProcessStatus::{Stop, UninterruptibleDiskSleep};
        matches!(
            status(pid),
            Ok(None | Some(Stop | UninterruptibleDiskSleep))
        )
    }

    fn is_thawed(&self, pid: Pid) -> bool {
        status(pid).is_ok_and(|it| it != Some(ProcessStatus::Stop))
    }
}

impl Identity {
    fn of(process: &Process) -> Option<Self> {
        Some(Self {
            pid: own_id(process.pid())?,
            started: process.start_time(),
        })
    }

    fn into_member(self) -> Member {
        Member {
            pid: self.pid,
            handle: Box::new(self),
        }
    }

    fn is_running(self) -> bool {
        inspect(self.pid, Self::of).is_ok_and(|it| it == Some(self))
    }
}

impl Handle for Identity {
    fn signal(&self, signal: Signal) -> rustix::io::Result<()> {
        if self.is_running() {
            kill_process(self.pid, signal)?;
        }
        Ok(())
    }

    fn ends_within(&self, within: Duration) -> bool {
        let deadline = Instant::now() + within;
        while self.is_running() {
            if Instant::now() >= deadline {
                return false;
            }
            thread::sleep(POLL_EVERY);
        }
        true
    }
}

fn marks() -> MutexGuard<'static, HashMap<Identity, u64>> {
    static MARKS: LazyLock<Mutex<HashMap<Identity, u64>>> = LazyLock::new(Mutex::default);
    MARKS.lock()
}

/// The value of each process that has its `own`, or else inherits one from its parent or the leader of its group.
fn inherit<T: Copy>(
    system: &System,
    own: impl Fn(Identity, &Process) -> Option<T>,
) -> HashMap<Identity, T> {
    let owners =
        running(system).filter_map(|(it, process)| Some((it.pid, (it, own(it, process)?))));
    let mut found: HashMap<Pid, (Identity, T)> = owners.collect();
    let mut count = 0;
    while count < found.len() {
        count = found.len();
        for (it, process) in running(system) {
            let elders = [process.parent().and_then(own_id), group_of(it.pid)];
            if let Some(&(_, value)) = elders.iter().flatten().find_map(|elder| found.get(elder)) {
                found.entry(it.pid).or_insert((it, value));
            }
        }
    }
    found.into_values().collect()
}

/// `sysinfo` does not tell, and a large process takes seconds to free its memory.
#[cfg(target_os = "linux")]
fn is_exiting(pid: Pid) -> bool {
    super::procfs::Procfs.is_exiting(pid)
}

#[cfg(target_os = "macos")]
#[expect(unsafe_code, reason = "rustix has no `proc_pidinfo`")]
fn is_exiting(pid: Pid) -> bool {
    /// From `sys/proc_info.h`.
    const PROC_FLAG_INEXIT: u32 = 4;
    let size = i32::try_from(size_of::<libc::proc_bsdinfo>()).expect("it is small");
    // SAFETY: the structure has only numbers, and the call writes at most `size` bytes. After an error, no flag is set.
    unsafe {
        let mut info: libc::proc_bsdinfo = std::mem::zeroed();
        libc::proc_pidinfo(
            pid.as_raw_pid(),
            libc::PROC_PIDTBSDINFO,
            0,
            (&raw mut info).cast(),
            size,
        );
        info.pbi_flags & PROC_FLAG_INEXIT != 0
    }
}

fn status(pid: Pid) -> io::Result<Option<ProcessStatus>> {
    inspect(pid, |it| Some(it.status()))
}

/// `None` for a process that has ended.
fn inspect<T>(pid: Pid, field: impl Fn(&Process) -> Option<T>) -> io::Result<Option<T>> {
    let id = sysinfo::Pid::from_u32(pid.as_raw_pid().unsigned_abs());
    let details = ProcessRefreshKind::nothing().with_cmd(UpdateKind::Always);
    let system = read(ProcessesToUpdate::Some(&[id]), details)?;
    Ok(running(&system).find_map(|(_, process)| field(process)))
}

fn read(which: ProcessesToUpdate<'_>, details: ProcessRefreshKind) -> io::Result<System> {
    let mut system = System::new().map_err(|error| io::Error::other(error.to_string()))?;
    let count = system.refresh_processes_specifics(which, true, details.without_tasks());
    if count == 0 && which == ProcessesToUpdate::All {
        return Err(io::Error::other("it lists no process"));
    }
    Ok(system)
}

fn running(system: &System) -> impl Iterator<Item = (Identity, &Process)> {
    let processes = system.processes().values();
    processes
        .filter(|it| !matches!(it.status(), ProcessStatus::Zombie | ProcessStatus::Dead))
        .filter_map(|it| Some((Identity::of(it)?, it)))
}

fn own_id(id: sysinfo::Pid) -> Option<Pid> {
    Pid::from_raw(id.as_u32().cast_signed())
}
