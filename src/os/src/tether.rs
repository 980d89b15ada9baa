//! Ties a process group to this process, however that ends.
//!
//! The parent-death signal would reach only a child, and not the children of a script.
//! But when one end of a pipe is closed, Linux can signal a whole group on behalf of the other end.
//! So this process holds both ends, each set to kill the group.
//! The portable path uses a `watchdog` instead.

use std::{
    io,
    os::fd::{AsRawFd as _, OwnedFd},
    sync::Once,
    thread,
    time::Duration,
};

use parking_lot::Mutex;
use rustix::process::{Pid, Signal, kill_process_group, test_kill_process_group};
use tokio::process::{Child, Command};

use crate::{is_portable, watchdog};

/// The command of `fcntl` that chooses the signal, on Linux.
const F_SETSIG: libc::c_int = 10;

/// The groups whose leaders have left processes in the background.
static DETACHED: Mutex<Vec<Tether>> = Mutex::new(Vec::new());

/// Kills a process group when it is dropped, or when this process ends.
#[derive(Debug)]
pub struct Tether {
    group: Pid,
    _pipe: Option<[OwnedFd; 2]>,
    watched: Option<watchdog::Entry>,
}

impl Tether {
    /// Starts `command` as the leader of a new group.
    pub fn spawn(command: &mut Command) -> io::Result<(Child, Self)> {
        let watched = is_portable().then(|| watchdog::watch(command.as_std_mut()));
        let watched = watched.transpose()?;
        let leader = command.process_group(0).kill_on_drop(true).spawn()?;
        let group = leader.id().and_then(|id| Pid::from_raw(id.cast_signed()));
        let group = group.expect("it was not waited for");
        let pipe = watched.is_none().then(|| pipe_that_kills(group));
        Ok((
            leader,
            Self {
                group,
                _pipe: pipe.transpose()?,
                watched,
            },
        ))
    }

    /// Makes a running group end with this process, through the watchdog.
    pub fn adopt(group: Pid) -> io::Result<()> {
        let watched = Some(watchdog::watch_group(group)?);
        Self {
            group,
            _pipe: None,
            watched,
        }
        .detach();
        Ok(())
    }

    /// Lets the rest of the group run until this process ends. Later steps may need it.
    pub fn detach(self) {
        static PRUNING: Once = Once::new();
        if !self.has_processes() {
            return;
        }
        let detached = || DETACHED.lock();
        detached().push(self);
        // An ended group must be forgotten before the system reuses its id.
        PRUNING.call_once(|| {
            thread::spawn(move || {
                loop {
                    thread::sleep(Duration::from_millis(200));
                    detached().retain(Self::has_processes);
                }
            });
        });
    }

    fn has_processes(&self) -> bool {
        test_kill_process_group(self.group).is_ok()
    }
}

impl Drop for Tether {
    fn drop(&mut self) {
        if self.watched.is_some() {
            // It may have ended.
            let _ = kill_process_group(self.group, Signal::KILL);
        }
    }
}

fn pipe_that_kills(group: Pid) -> io::Result<[OwnedFd; 2]> {
    let (reader, writer) = io::pipe()?;
    let ends: [OwnedFd; 2] = [reader.into(), writer.into()];
    for end in &ends {
        for (command, value) in [
            (libc::F_SETOWN, -group.as_raw_pid()),
            (F_SETSIG, libc::SIGKILL),
            (libc::F_SETFL, libc::O_ASYNC),
        ] {
            #[expect(unsafe_code, reason = "rustix has neither F_SETOWN nor F_SETSIG")]
            // SAFETY: the descriptor is open, and these commands take and return a number.
            let result = unsafe { libc::fcntl(end.as_raw_fd(), command, value) };
            if result == -1 {
                return Err(io::Error::last_os_error());
            }
        }
    }
    Ok(ends)
}
