//! All `unsafe` code of this crate: the entry of its child processes, and system calls without a safe wrapper.

#![expect(unsafe_code, reason = "each block gives its own")]

use std::{
    ffi::{c_int, c_long, c_ulong},
    io, mem,
    os::{
        fd::{AsRawFd as _, BorrowedFd, FromRawFd as _, OwnedFd},
        unix::process::CommandExt as _,
    },
    process::Command,
    ptr,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering},
    },
};

use rustix::process::Pid;

use crate::attach::Hook;

/// The variable that makes this program a child process of this crate.
pub(crate) const ROLE: &str = "__TRELLIS_SUPERVISOR";
pub(crate) const SUPERVISE: &str = "supervise";
pub(crate) const PROBE: &str = "probe";

/// Set before `main`, if this program can take the roles.
pub(crate) static ENTERED: AtomicBool = AtomicBool::new(false);

/// Whether copies of this program take their role.
pub(crate) fn has_entry() -> bool {
    ENTERED.load(Ordering::Relaxed)
}

pub(crate) fn attach_before_exec(command: &mut Command, hook: Arc<Hook>) {
    // SAFETY: between fork and exec only async-signal-safe calls are allowed. `Hook::run` makes only system calls: it takes no lock and allocates nothing.
    unsafe {
        command.pre_exec(move || hook.run());
    }
}

/// Applies a seccomp filter to this thread and its future descendants.
pub(crate) fn install_filter(filter: &[libc::sock_filter]) -> io::Result<()> {
    seccomp(filter, 0).map(drop)
}

/// The same for a filter that notifies. Returns the descriptor that receives its notifications.
pub(crate) fn install_notifying_filter(filter: &[libc::sock_filter]) -> io::Result<OwnedFd> {
    let descriptor = seccomp(filter, libc::SECCOMP_FILTER_FLAG_NEW_LISTENER)?;
    let descriptor = descriptor.try_into().or(Err(io::ErrorKind::InvalidData))?;
    // SAFETY: the new descriptor has no other owner.
    Ok(unsafe { OwnedFd::from_raw_fd(descriptor) })
}

fn seccomp(filter: &[libc::sock_filter], flags: c_ulong) -> io::Result<c_long> {
    let program = libc::sock_fprog {
        len: u16::try_from(filter.len()).or(Err(io::ErrorKind::InvalidInput))?,
        filter: filter.as_ptr().cast_mut(),
    };
    let mode = c_long::from(libc::SECCOMP_SET_MODE_FILTER);
    // Without this flag, older kernels slow the node down with a mitigation for sandboxes.
    let flags = flags | libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;
    // SAFETY: the kernel only reads `program` and `filter`, which outlive the call.
    checked(unsafe { libc::syscall(libc::SYS_seccomp, mode, flags, &raw const program) })
}

pub(crate) fn wake_on_same_core(listener: BorrowedFd<'_>) -> io::Result<()> {
    const SYNC_WAKE_UP: c_ulong = 1;
    let request = libc::SECCOMP_IOCTL_NOTIF_SET_FLAGS;
    // SAFETY: the request takes a number.
    checked(unsafe { libc::ioctl(listener.as_raw_fd(), request, SYNC_WAKE_UP) }).map(drop)
}

pub(crate) fn receive_notification(listener: BorrowedFd<'_>) -> io::Result<libc::seccomp_notif> {
    let request = libc::SECCOMP_IOCTL_NOTIF_RECV;
    // SAFETY: zeroes are valid for this plain structure, which is the one that the request writes.
    unsafe {
        let mut received: libc::seccomp_notif = mem::zeroed();
        let result = libc::ioctl(listener.as_raw_fd(), request, &raw mut received);
        checked(result).map(|_| received)
    }
}

/// Answers the notification with this `id`.
pub(crate) fn allow_call(listener: BorrowedFd<'_>, id: u64) -> io::Result<()> {
    const CONTINUE: u32 = 1;
    let request = libc::SECCOMP_IOCTL_NOTIF_SEND;
    let answer = libc::seccomp_notif_resp {
        id,
        val: 0,
        error: 0,
        flags: CONTINUE,
    };
    // SAFETY: the kernel only reads the answer, which outlives the call.
    checked(unsafe { libc::ioctl(listener.as_raw_fd(), request, &raw const answer) }).map(drop)
}

/// Whether the block at `offset` of a file has been written. If it `flushes`, it first writes back the cached changes of the file.
pub(crate) fn is_in_written_extent(
    file: BorrowedFd<'_>,
    offset: u64,
    flushes: bool,
) -> io::Result<bool> {
    /// `struct fiemap`, followed by one `struct fiemap_extent`.
    #[derive(Default)]
    #[repr(C)]
    struct Map {
        start: u64,
        length: u64,
        flags: u32,
        found: u32,
        capacity: u32,
        reserved: u32,
        extent_place: [u64; 5],
        extent_flags: u32,
        extent_reserved: [u32; 3],
    }
    const FS_IOC_FIEMAP: c_ulong = 0xc020_660b;
    const FLAG_SYNC: u32 = 1;
    const EXTENT_UNWRITTEN: u32 = 0x800;
    let mut map = Map {
        start: offset,
        length: 1,
        flags: if flushes { FLAG_SYNC } else { 0 },
        capacity: 1,
        ..Map::default()
    };
    let file = c_long::from(file.as_raw_fd());
    // SAFETY: the kernel writes the header and at most `capacity` extents, which is the layout of `map`.
    checked(unsafe { libc::syscall(libc::SYS_ioctl, file, FS_IOC_FIEMAP, &raw mut map) })?;
    Ok(map.found > 0 && map.extent_flags & EXTENT_UNWRITTEN == 0)
}

/// Blocks `SIGCHLD`, and returns a non-blocking descriptor that receives it.
pub(crate) fn child_signals() -> io::Result<OwnedFd> {
    // SAFETY: zeroes are a valid signal set, and it outlives the calls. No handler is installed. The new descriptor has no other owner.
    unsafe {
        let mut signals = mem::zeroed();
        libc::sigaddset(&raw mut signals, libc::SIGCHLD);
        // An inherited `SIG_IGN` would suppress the notice of each stop.
        libc::signal(libc::SIGCHLD, libc::SIG_DFL);
        libc::sigprocmask(libc::SIG_BLOCK, &raw const signals, ptr::null_mut());
        let descriptor = libc::signalfd(-1, &raw const signals, libc::SFD_NONBLOCK);
        Ok(OwnedFd::from_raw_fd(checked(descriptor)?))
    }
}

/// The `ptrace` requests whose argument is a number.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Control {
    Continue = 7,
    ContinueToCall = 24,
    Seize = 0x4206,
    Interrupt = 0x4207,
    Listen = 0x4208,
}

pub(crate) fn control(thread: Pid, request: Control, argument: c_int) -> io::Result<()> {
    let argument = ptr::without_provenance_mut(argument.cast_unsigned() as usize);
    // SAFETY: these requests access no memory of this process.
    unsafe { ptrace(request as c_long, thread, 0, argument) }
}

/// The words of x86-64's `user_regs_struct`.
pub(crate) fn registers(thread: Pid) -> io::Result<[u64; 27]> {
    const GETREGS: c_long = 12;
    let mut words = [0; 27];
    // SAFETY: the kernel writes 27 words. Only x86-64 gets here, since `Supervisor::start` refuses the others.
    unsafe { ptrace(GETREGS, thread, 0, words.as_mut_ptr()) }.map(|()| words)
}

pub(crate) fn set_registers(thread: Pid, mut words: [u64; 27]) -> io::Result<()> {
    const SETREGS: c_long = 13;
    // SAFETY: the kernel reads 27 words, as above.
    unsafe { ptrace(SETREGS, thread, 0, words.as_mut_ptr()) }
}

/// The words of `ptrace_syscall_info`.
pub(crate) fn call_info(thread: Pid) -> io::Result<[u64; 10]> {
    const GET_SYSCALL_INFO: c_long = 0x420e;
    let mut words = [0; 10];
    let bytes = size_of_val(&words);
    // SAFETY: the kernel writes at most `bytes` bytes.
    unsafe { ptrace(GET_SYSCALL_INFO, thread, bytes, words.as_mut_ptr()) }.map(|()| words)
}

/// # Safety
/// `data` must be valid for all that `request` reads and writes.
unsafe fn ptrace(request: c_long, thread: Pid, address: usize, data: *mut u64) -> io::Result<()> {
    let thread = c_long::from(thread.as_raw_pid());
    // SAFETY: the caller guarantees it.
    checked(unsafe { libc::syscall(libc::SYS_ptrace, request, thread, address, data) }).map(drop)
}

/// The memory that a supervisor shares with its node. `stub.s` depends on this layout.
#[derive(Debug)]
#[repr(C)]
pub(crate) struct ClockPage {
    pub(crate) offset_ns: AtomicI64,
    pub(crate) reads: AtomicU64,
}

/// Creates a System V segment that disappears with its last user, and returns its id and contents.
pub(crate) fn share_clock_page() -> io::Result<(c_int, &'static ClockPage)> {
    // SAFETY: the segment is large enough, aligned to a page, zeroed and never detached. It holds only atomics, for which any bytes are valid.
    unsafe {
        let bytes = size_of::<ClockPage>();
        let id = checked(libc::shmget(libc::IPC_PRIVATE, bytes, 0o600))?;
        let address = libc::shmat(id, ptr::null(), 0);
        let attached = checked(address.addr().cast_signed() as i64);
        // Linux still lets processes attach a removed segment.
        libc::shmctl(id, libc::IPC_RMID, ptr::null_mut());
        attached.map(|_| (id, &*address.cast::<ClockPage>()))
    }
}

/// Lets `user` attach a segment, besides its creator.
pub(crate) fn lend_segment(id: c_int, user: u32) -> io::Result<()> {
    // SAFETY: zeroes are valid for this plain structure, and it outlives the call.
    unsafe {
        let mut settings: libc::shmid_ds = mem::zeroed();
        settings.shm_perm.uid = user;
        settings.shm_perm.gid = libc::getegid();
        settings.shm_perm.mode = 0o600;
        checked(libc::shmctl(id, libc::IPC_SET, &raw mut settings)).map(drop)
    }
}

/// The size of `stub.s`.
pub(crate) const STUB_BYTES: usize = 256;

/// The machine code of `stub.s`.
pub(crate) fn clock_stub() -> [u8; STUB_BYTES] {
    cfg_select! {
        target_arch = "x86_64" => { stub::trellis_clock_stub }
        _ => { [0; STUB_BYTES] }
    }
}

#[cfg(target_arch = "x86_64")]
mod stub {
    std::arch::global_asm!(include_str!("clock/stub.s"), bytes = const super::STUB_BYTES);

    // SAFETY: the assembly above defines this symbol as that many constant bytes.
    unsafe extern "C" {
        pub(super) safe static trellis_clock_stub: [u8; super::STUB_BYTES];
    }
}

fn checked<T: PartialEq + From<i8>>(result: T) -> io::Result<T> {
    if result == T::from(-1) {
        return Err(io::Error::last_os_error());
    }
    Ok(result)
}
