//! Moves the armed timer descriptors of a node whose deadline is a wall-clock time.

use std::{fs, os::fd::OwnedFd};

use rustix::{
    process::{PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open},
    time::{Itimerspec, TimerfdTimerFlags, Timespec, timerfd_gettime, timerfd_settime},
};

use super::{join, split, true_time_ns};
use crate::{
    abi,
    tracee::{Tracee, field},
};

/// Lets them expire as on a clock that has jumped by `jump_ns`. A timer that cannot be reached stays as it is.
pub(super) fn shift(threads: impl Iterator<Item = Tracee>, jump_ns: i128) {
    // All are read first, since processes may share one.
    let timers: Vec<_> = threads.flat_map(|it| timers(it, jump_ns)).collect();
    for (timer, flags, setting) in timers {
        let _ = timerfd_settime(timer, flags, &setting);
    }
}

/// Those of a process with their new settings; none for any other thread than its first.
fn timers(tracee: Tracee, jump_ns: i128) -> Vec<(OwnedFd, TimerfdTimerFlags, Itimerspec)> {
    let Ok(process) = pidfd_open(tracee.0, PidfdFlags::empty()) else {
        return Vec::new();
    };
    let moved = |entry: fs::DirEntry| {
        let descriptor = entry.file_name().to_str()?.parse().ok()?;
        let info = tracee.descriptor_info(descriptor).ok()??;
        let clock = field(&info, "clockid")?.parse().ok()?;
        let flags = u32::from_str_radix(field(&info, "settime flags")?, 8).ok()?;
        let flags = TimerfdTimerFlags::from_bits_retain(flags);
        if !abi::WALL_CLOCKS.contains(&clock) || !flags.contains(TimerfdTimerFlags::ABSTIME) {
            return None;
        }
        let timer = pidfd_getfd(&process, descriptor, PidfdGetfdFlags::empty()).ok()?;
        let mut setting = timerfd_gettime(&timer).ok()?;
        let Timespec { tv_sec, tv_nsec } = setting.it_value;
        let left_ns = join(tv_sec.cast_unsigned(), tv_nsec.cast_unsigned());
        let [tv_sec, tv_nsec] = split(true_time_ns() + left_ns - jump_ns).map(u64::cast_signed);
        setting.it_value = Timespec { tv_sec, tv_nsec };
        // An expiry that was not read yet would be lost.
        let is_waiting = left_ns > 0 && field(&info, "ticks") == Some("0");
        is_waiting.then_some((timer, flags, setting))
    };
    let entries = fs::read_dir(tracee.entry("fd")).into_iter().flatten();
    entries.flatten().filter_map(moved).collect()
}
