//! System V shared memory, which outlives a killed process until the machine restarts.

use std::{fs, time::SystemTime};

use rustix::process::Pid;

const TABLE: &str = "/proc/sysvipc/shm";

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
    let table = fs::read_to_string(TABLE).unwrap_or_default();
    table.lines().skip(1).filter_map(parse).collect()
}

/// The columns are key, id, mode, size, creator, last user, attachments, four owners, and three times.
fn parse(line: &str) -> Option<(Segment, bool)> {
    let columns: Vec<&str> = line.split_whitespace().collect();
    let segment = Segment {
        id: columns.get(1)?.parse().ok()?,
        creator: columns.get(4)?.parse().ok()?,
        changed: columns.get(13)?.parse().ok()?,
    };
    Some((segment, columns[6] != "0"))
}
