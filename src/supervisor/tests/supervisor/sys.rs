//! The system calls of the tests that have no safe wrapper.

#![expect(unsafe_code, reason = "each block gives its own")]

use std::{
    ffi::CString,
    fs::File,
    io,
    os::{
        fd::AsRawFd as _,
        unix::{ffi::OsStrExt as _, process::CommandExt as _},
    },
    path::Path,
    process::Command,
    ptr,
};

use rustix::{
    fs::{Mode, OFlags, open},
    io::Errno,
    mount::{MountFlags, mount},
    process::{Pid, getegid, geteuid, getpid},
    thread::{UnshareFlags, gettid, unshare_unsafe},
    time::Timespec,
};

/// The seconds of `gettimeofday` and `time` in the C library, and of all three raw calls.
pub(crate) fn other_wall_clocks() -> [i64; 6] {
    let [mut library, mut raw] = [libc::timeval {
        tv_sec: 0,
        tv_usec: 0,
    }; 2];
    let mut precise = libc::timespec {
        tv_sec: 0,
        tv_nsec: 0,
    };
    let mut stored = 0;
    // SAFETY: each pointer is null where that is allowed, or points to a local of the right type.
    let (seconds, raw_seconds) = unsafe {
        libc::gettimeofday(&raw mut library, ptr::null_mut());
        libc::syscall(libc::SYS_gettimeofday, &raw mut raw, 0_usize);
        libc::syscall(
            libc::SYS_clock_gettime,
            libc::CLOCK_REALTIME,
            &raw mut precise,
        );
        (
            libc::time(&raw mut stored),
            libc::syscall(libc::SYS_time, 0_usize),
        )
    };
    assert!(library.tv_usec < 1_000_000 && raw.tv_usec < 1_000_000);
    [
        library.tv_sec,
        raw.tv_sec,
        precise.tv_sec,
        seconds,
        stored,
        raw_seconds,
    ]
}

/// Sets the first byte of a file through a mapping, and then calls `msync` if asked to.
pub(crate) fn store(file: &File, byte: u8, sync: bool) -> io::Result<()> {
    let access = libc::PROT_READ | libc::PROT_WRITE;
    // SAFETY: the mapping is new and never removed, and the caller's file is not empty.
    unsafe {
        let page = libc::mmap(
            ptr::null_mut(),
            1,
            access,
            libc::MAP_SHARED,
            file.as_raw_fd(),
            0,
        );
        assert_ne!(page, libc::MAP_FAILED);
        page.cast::<u8>().write_volatile(byte);
        if sync && libc::msync(page, 1, libc::MS_SYNC) != 0 {
            return Err(io::Error::last_os_error());
        }
    }
    Ok(())
}

pub(crate) fn store_in_vain(file: &File, byte: u8) -> io::Result<()> {
    let descriptor = file.as_raw_fd();
    let path = open(
        format!("/proc/self/fd/{descriptor}"),
        OFlags::PATH,
        Mode::empty(),
    )?;
    // SAFETY: as in `store`.
    let results = unsafe {
        let page = libc::mmap(
            ptr::null_mut(),
            1,
            libc::PROT_NONE,
            libc::MAP_SHARED,
            descriptor,
            0,
        );
        assert_eq!(libc::mprotect(page, 1, libc::PROT_WRITE), 0);
        page.cast::<u8>().write_volatile(byte);
        [
            libc::msync(page.byte_add(1), 1, libc::MS_SYNC),
            libc::msync(page, 1, libc::MS_SYNC | libc::MS_ASYNC),
            libc::fsync(path.as_raw_fd()),
            libc::syncfs(path.as_raw_fd()),
        ]
    };
    assert_eq!(results, [-1; 4]);
    Ok(())
}

pub(crate) fn truncate(path: &Path, size: i64) -> io::Result<()> {
    let path = CString::new(path.as_os_str().as_bytes())?;
    // SAFETY: the string outlives the call.
    match unsafe { libc::truncate(path.as_ptr(), size) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Sends `SIGCHLD` to one thread of this process.
pub(crate) fn send_child_signal(thread: Pid) {
    // SAFETY: the call takes only numbers.
    unsafe {
        libc::syscall(
            libc::SYS_tgkill,
            getpid().as_raw_pid(),
            thread.as_raw_pid(),
            libc::SIGCHLD,
        );
    }
}

/// Gives the process of `command` a user and a mount namespace, with a tmpfs of 1 MiB on `folder`.
pub(crate) fn mount_privately(command: &mut Command, folder: &Path) {
    let folder = CString::new(folder.as_os_str().as_bytes()).unwrap();
    let settings = [
        (c"/proc/self/setgroups", "deny".to_owned()),
        (
            c"/proc/self/uid_map",
            format!("{0} {0} 1", geteuid().as_raw()),
        ),
        (
            c"/proc/self/gid_map",
            format!("{0} {0} 1", getegid().as_raw()),
        ),
    ];
    // SAFETY: the closure makes only system calls, and does not unshare the table of descriptors.
    unsafe {
        command.pre_exec(move || {
            unshare_unsafe(UnshareFlags::NEWUSER | UnshareFlags::NEWNS)?;
            for (path, value) in &settings {
                rustix::io::write(
                    open(*path, OFlags::WRONLY | OFlags::CLOEXEC, Mode::empty())?,
                    value.as_bytes(),
                )?;
            }
            Ok(mount(
                c"test",
                &*folder,
                c"tmpfs",
                MountFlags::empty(),
                c"size=1m",
            )?)
        });
    }
}

/// Installs a handler that does nothing, without `SA_RESTART`.
pub(crate) fn handle_without_restart(signal: i32) {
    extern "C" fn handle(_: i32) {}
    // SAFETY: zeroes are valid for this plain structure, and the handler has the right type.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        action.sa_sigaction = (handle as *const ()).addr();
        libc::sigaction(signal, &raw const action, ptr::null_mut());
    }
}

/// Waits for the signal of a timer of `timer_create` on the wall clock.
pub(crate) fn wait_for_posix_timer(deadline: Timespec) -> Result<(), Errno> {
    // SAFETY: zeroes are valid for these plain structures, and they outlive the calls.
    let signal = unsafe {
        let mut signals = std::mem::zeroed();
        libc::sigaddset(&raw mut signals, libc::SIGUSR1);
        libc::pthread_sigmask(libc::SIG_BLOCK, &raw const signals, ptr::null_mut());
        let mut event: libc::sigevent = std::mem::zeroed();
        event.sigev_notify = libc::SIGEV_THREAD_ID;
        event.sigev_signo = libc::SIGUSR1;
        event.sigev_notify_thread_id = gettid().as_raw_pid();
        let mut timer = ptr::null_mut();
        libc::timer_create(libc::CLOCK_REALTIME, &raw mut event, &raw mut timer);
        let mut setting: libc::itimerspec = std::mem::zeroed();
        setting.it_value.tv_sec = deadline.tv_sec;
        setting.it_value.tv_nsec = deadline.tv_nsec;
        libc::timer_settime(
            timer,
            libc::TIMER_ABSTIME,
            &raw const setting,
            ptr::null_mut(),
        );
        libc::sigwaitinfo(&raw const signals, ptr::null_mut())
    };
    (signal == libc::SIGUSR1).ok_or(Errno::INTR)
}

/// Never returns, unless `file` cannot be resized. The two ends of the file are far apart, so reading it takes a while.
pub(crate) fn count_in_mapping(file: &File, on_start: impl FnOnce()) -> io::Result<()> {
    const WORDS: usize = 1 << 17;
    file.set_len(8 * WORDS as u64)?;
    let access = libc::PROT_READ | libc::PROT_WRITE;
    let descriptor = file.as_raw_fd();
    // SAFETY: the mapping is new and never removed, and the file has its size.
    unsafe {
        let words = libc::mmap(
            ptr::null_mut(),
            8 * WORDS,
            access,
            libc::MAP_SHARED,
            descriptor,
            0,
        );
        assert_ne!(words, libc::MAP_FAILED);
        on_start();
        for count in 1..=u64::MAX {
            words.cast::<u64>().write_volatile(count);
            words.cast::<u64>().add(WORDS - 1).write_volatile(count);
        }
    }
    Ok(())
}

/// Fails if the wait is interrupted.
pub(crate) fn poll_for_an_hour(on_start: impl FnOnce()) -> io::Result<()> {
    let mut event = libc::epoll_event { events: 0, u64: 0 };
    on_start();
    // SAFETY: the buffer has room for the one event that is asked for.
    let result = unsafe { libc::epoll_wait(libc::epoll_create1(0), &raw mut event, 1, 3_600_000) };
    if result < 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}
