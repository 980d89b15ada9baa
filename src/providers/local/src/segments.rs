//! System V shared memory, which outlives a killed process until the machine restarts.

use std::{fs, process::Command, time::SystemTime};

use rustix::process::Pid;

/// A segment, identified by more than its id, which the kernel reuses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Segment {
    id: i32,
    creator: i32,
    /// The time of its creation or last change, in Unix seconds.
    changed: u64,
}

/// The segments of a process that ran from `since` until now.
pub(crate) fn created_by(process: Pid, since: SystemTime) -> Vec<Segment> {
    let since = since.duration_since(SystemTime::UNIX_EPOCH);
    // The kernel's coarse clock may lag behind.
    let since = since.unwrap_or_default().as_secs().saturating_sub(1);
    let segments = all().into_iter().map(|(segment, _)| segment);
    segments
        .filter(|it| it.creator == process.as_raw_pid() && it.changed >= since)
        .collect()
}

/// Removes those of `segments` that no process uses.
pub(crate) fn remove(segments: &[Segment]) {
    if segments.is_empty() {
        return;
    }
    let is_unused = |(it, is_attached): &(Segment, bool)| !is_attached && segments.contains(it);
    for (segment, _) in all().into_iter().filter(is_unused) {
        #[expect(unsafe_code, reason = "rustix has no System V calls")]
        // SAFETY: `IPC_RMID` ignores the buffer.
        unsafe {
            libc::shmctl(segment.id, libc::IPC_RMID, std::ptr::null_mut());
        }
    }
}

/// Each with whether a process has attached it.
fn all() -> Vec<(Segment, bool)> {
    let table = if trellis_os::is_portable() {
        Command::new("ipcs").arg("-m").output().map(|it| it.stdout)
    } else {
        fs::read("/proc/sysvipc/shm")
    };
    let table = table.unwrap_or_default();
    let table = String::from_utf8_lossy(&table);
    // All forms of the table have the id in their second column.
    let ids = table
        .lines()
        .filter_map(|line| line.split_whitespace().nth(1)?.parse().ok());
    ids.filter_map(inspect).collect()
}

fn inspect(id: i32) -> Option<(Segment, bool)> {
    #[expect(unsafe_code, reason = "rustix has no System V calls")]
    // SAFETY: zeros are a valid status, and the call writes only to it.
    let status = unsafe {
        let mut status: libc::shmid_ds = std::mem::zeroed();
        (libc::shmctl(id, libc::IPC_STAT, &raw mut status) == 0).then_some(status)?
    };
    let segment = Segment {
        id,
        creator: status.shm_cpid,
        changed: status.shm_ctime.try_into().ok()?,
    };
    Some((segment, status.shm_nattch != 0))
}
