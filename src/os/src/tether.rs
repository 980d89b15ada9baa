//! Ties a process group to this process, however that ends.
//!
//! The parent-death signal would reach only a child, and not the children of a script.
//! But when one end of a pipe is closed, the kernel can signal a whole group on behalf of the other end.
//! So this process holds both ends, each set to kill the group.

use std::{
    io,
    os::fd::{AsRawFd as _, OwnedFd},
    sync::{Mutex, PoisonError},
};

use rustix::process::{Pid, test_kill_process_group};
use tokio::process::Child;

/// The command of `fcntl` that chooses the signal, on Linux.
const F_SETSIG: libc::c_int = 10;

/// The groups whose leaders have left processes in the background.
static DETACHED: Mutex<Vec<Tether>> = Mutex::new(Vec::new());

/// Kills a process group when it is dropped, or when this process ends.
pub struct Tether {
    group: Pid,
    _ends: [OwnedFd; 2],
}

impl Tether {
    /// `leader` has a group of its own, and was not waited for.
    pub fn new(leader: &Child) -> io::Result<Self> {
        let group = leader.id().and_then(|id| Pid::from_raw(id.cast_signed()));
        let group = group.ok_or(io::ErrorKind::NotFound)?;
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
        Ok(Self { group, _ends: ends })
    }

    /// Lets the rest of the group run until this process ends. Later steps may need it.
    pub fn detach(self) {
        if self.has_processes() {
            let mut detached = DETACHED.lock().unwrap_or_else(PoisonError::into_inner);
            detached.retain(Self::has_processes);
            detached.push(self);
        }
    }

    fn has_processes(&self) -> bool {
        test_kill_process_group(self.group).is_ok()
    }
}
