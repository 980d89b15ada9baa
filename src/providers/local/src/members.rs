//! Finds the processes with a label, whatever their group and parent are, and signals, pauses and resumes them.

use std::{
    cell::LazyCell,
    collections::HashSet,
    io,
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal};
use trellis_bootstrap::DynError;
use trellis_supervisor::{Supervisor, SupervisorError};

use crate::{
    label::Label,
    process::Process,
    processes::{self, Member, table},
};

/// The running processes with `label`, except this process and its ancestors. Blocks.
///
/// # Errors
/// No free file descriptors.
pub(crate) fn find(label: &Label) -> io::Result<Vec<Member>> {
    let spared = LazyCell::new(processes::self_and_ancestors);
    let mut found = table().labelled(label)?;
    found.retain(|it| !spared.contains(&it.pid));
    Ok(found)
}

/// Sends `signal` to all `members`. The caller must check the effect.
pub(crate) fn signal_all(members: &[Member], signal: Signal) {
    for member in members {
        let _ = member.signal(signal);
    }
}

/// A state into which a signal puts a process.
#[derive(Clone, Copy)]
pub(crate) struct Transition {
    signal: Signal,
    is_done: fn(Pid) -> bool,
    /// The same for a traced process, whose state in `/proc` does not tell.
    is_done_if_traced: fn(&Supervisor, u32) -> Result<bool, SupervisorError>,
    /// The state of a process that has not reacted.
    before: &'static str,
}

impl Transition {
    pub(crate) const PAUSE: Self = Self {
        signal: Signal::STOP,
        is_done: |pid| table().is_frozen(pid),
        is_done_if_traced: Supervisor::is_paused,
        before: "running",
    };
    pub(crate) const RESUME: Self = Self {
        signal: Signal::CONT,
        is_done: |pid| table().is_thawed(pid),
        is_done_if_traced: Supervisor::is_resumed,
        before: "paused",
    };

    /// Signals the group of `leader` and all processes with `label`, until all are in the new state. Blocks.
    ///
    /// Polls, because the kernel reports stops only to the parent.
    ///
    /// # Errors
    /// A process that cannot be signalled, or has not reacted `within` that time.
    pub(crate) fn apply(
        self,
        leader: &Process,
        label: &Label,
        supervisor: Option<&Supervisor>,
        within: Duration,
    ) -> Result<(), DynError> {
        const INTERVAL: Duration = Duration::from_millis(1);
        let deadline = Instant::now() + within;
        let is_done = |pid: Pid| match supervisor {
            Some(it) => (self.is_done_if_traced)(it, pid.as_raw_pid().unsigned_abs()) == Ok(true),
            None => (self.is_done)(pid),
        };
        let mut done = HashSet::new();
        loop {
            let mut pids = leader.signal_group(self.signal);
            let members = find(label).map_err(|error| format!("cannot list processes: {error}"))?;
            for member in members {
                member.signal(self.signal).map_err(|error| {
                    format!("cannot signal {}: {error}", processes::describe(member.pid))
                })?;
                pids.push(member.pid);
            }
            // A process may start a child before it stops, so a search after the last stop must find nothing new.
            let is_pending = |pid: &&Pid| {
                !is_done(**pid) || (self.signal == Signal::STOP && !done.contains(*pid))
            };
            let Some(&pending) = pids.iter().find(is_pending) else {
                return Ok(());
            };
            if Instant::now() >= deadline {
                let (process, before) = (processes::describe(pending), self.before);
                return Err(format!("{process} is still {before} after {within:?}").into());
            }
            std::thread::sleep(INTERVAL);
            done = pids.into_iter().filter(|pid| is_done(*pid)).collect();
        }
    }
}
