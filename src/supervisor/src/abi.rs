//! The system call interface of Linux on x86-64.
//!
//! It is spelt out here because `libc` has it only on x86-64, and this crate must compile everywhere.

use std::ops::{Index, IndexMut};

/// `AUDIT_ARCH_X86_64`.
pub(crate) const ARCHITECTURE: u32 = 0xc000_003e;
/// Calls from this number on belong to the x32 interface.
pub(crate) const FIRST_X32_CALL: u32 = 0x4000_0000;
/// The code segment of 64-bit programs.
pub(crate) const CODE_SEGMENT: u64 = 0x33;
/// The bytes below the stack pointer that a function may use.
pub(crate) const RED_ZONE: u64 = 128;
/// `CLOCK_REALTIME`, its coarse and alarm variants, and `CLOCK_TAI`.
pub(crate) const WALL_CLOCKS: [u32; 4] = [0, 5, 8, 11];
/// The `ioctl` requests `FICLONE` and `FICLONERANGE`.
pub(crate) const CLONE_REQUESTS: [u32; 2] = [0x4004_9409, 0x4020_940d];

/// The kernel turns this error into `EINTR` if a handler without `SA_RESTART` runs, and otherwise restarts the call.
pub(crate) const ERESTARTSYS: i32 = 512;
/// With this one, it always restarts the call.
pub(crate) const ERESTARTNOINTR: i32 = 513;
/// With this one, it does so unless any handler runs.
pub(crate) const ERESTARTNOHAND: i32 = 514;
/// With this one, it continues the call without reading its arguments again.
pub(crate) const ERESTART_RESTARTBLOCK: i32 = 516;

/// The numbers of system calls.
pub(crate) mod call {
    pub(crate) const WRITE: u32 = 1;
    pub(crate) const OPEN: u32 = 2;
    pub(crate) const CLOSE: u32 = 3;
    pub(crate) const STAT: u32 = 4;
    pub(crate) const FSTAT: u32 = 5;
    pub(crate) const LSTAT: u32 = 6;
    pub(crate) const MMAP: u32 = 9;
    pub(crate) const MPROTECT: u32 = 10;
    pub(crate) const IOCTL: u32 = 16;
    pub(crate) const PWRITE: u32 = 18;
    pub(crate) const WRITEV: u32 = 20;
    pub(crate) const MSYNC: u32 = 26;
    pub(crate) const SHMAT: u32 = 30;
    pub(crate) const SENDFILE: u32 = 40;
    pub(crate) const FSYNC: u32 = 74;
    pub(crate) const FDATASYNC: u32 = 75;
    pub(crate) const TRUNCATE: u32 = 76;
    pub(crate) const FTRUNCATE: u32 = 77;
    pub(crate) const RENAME: u32 = 82;
    pub(crate) const MKDIR: u32 = 83;
    pub(crate) const RMDIR: u32 = 84;
    pub(crate) const CREAT: u32 = 85;
    pub(crate) const LINK: u32 = 86;
    pub(crate) const UNLINK: u32 = 87;
    pub(crate) const SYMLINK: u32 = 88;
    pub(crate) const GETTIMEOFDAY: u32 = 96;
    pub(crate) const UTIME: u32 = 132;
    pub(crate) const FSTATFS: u32 = 138;
    pub(crate) const SYNC: u32 = 162;
    pub(crate) const TIME: u32 = 201;
    pub(crate) const FUTEX: u32 = 202;
    pub(crate) const IO_SETUP: u32 = 206;
    pub(crate) const TIMER_SETTIME: u32 = 223;
    pub(crate) const CLOCK_GETTIME: u32 = 228;
    pub(crate) const CLOCK_NANOSLEEP: u32 = 230;
    pub(crate) const EPOLL_WAIT: u32 = 232;
    pub(crate) const UTIMES: u32 = 235;
    pub(crate) const MQ_TIMEDSEND: u32 = 242;
    pub(crate) const MQ_TIMEDRECEIVE: u32 = 243;
    pub(crate) const OPENAT: u32 = 257;
    pub(crate) const MKDIRAT: u32 = 258;
    pub(crate) const FUTIMESAT: u32 = 261;
    pub(crate) const NEWFSTATAT: u32 = 262;
    pub(crate) const UNLINKAT: u32 = 263;
    pub(crate) const RENAMEAT: u32 = 264;
    pub(crate) const LINKAT: u32 = 265;
    pub(crate) const SYMLINKAT: u32 = 266;
    pub(crate) const SPLICE: u32 = 275;
    pub(crate) const UTIMENSAT: u32 = 280;
    pub(crate) const EPOLL_PWAIT: u32 = 281;
    pub(crate) const FALLOCATE: u32 = 285;
    pub(crate) const TIMERFD_SETTIME: u32 = 286;
    pub(crate) const PWRITEV: u32 = 296;
    pub(crate) const SYNCFS: u32 = 306;
    pub(crate) const RENAMEAT2: u32 = 316;
    pub(crate) const MEMFD_CREATE: u32 = 319;
    pub(crate) const COPY_FILE_RANGE: u32 = 326;
    pub(crate) const PWRITEV2: u32 = 328;
    pub(crate) const STATX: u32 = 332;
    pub(crate) const IO_URING_SETUP: u32 = 425;
    pub(crate) const OPENAT2: u32 = 437;
    pub(crate) const FUTEX_WAITV: u32 = 449;
    pub(crate) const FUTEX_WAIT: u32 = 455;

    /// `clone`, `vfork`, `execve`, `execveat` and `clone3`, which may wait for other threads and cannot be interrupted.
    pub(crate) const FORKS_AND_EXECS: [u32; 5] = [56, 58, 59, 322, 435];
    /// The calls that read the times of a file.
    pub(crate) const STATS: [u32; 5] = [STAT, FSTAT, LSTAT, NEWFSTATAT, STATX];
    /// Those that set them.
    pub(crate) const TOUCHES: [u32; 4] = [UTIME, UTIMES, FUTIMESAT, UTIMENSAT];
}

/// A system call at its entry.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Call {
    pub(crate) number: u32,
    pub(crate) arguments: [u64; 6],
    pub(crate) instruction: u64,
    pub(crate) stack: u64,
    /// False for the 32-bit interfaces, whose numbers mean other calls.
    pub(crate) is_native: bool,
}

impl Call {
    /// Reads a `ptrace_syscall_info`.
    pub(crate) fn new(info: [u64; 10]) -> Self {
        let [header, instruction, stack, number, arguments @ ..] = info;
        let number = low_half(number);
        Self {
            number,
            arguments,
            instruction,
            stack,
            is_native: low_half(header >> 32) == ARCHITECTURE && number < FIRST_X32_CALL,
        }
    }

    /// An argument of the C type `int`.
    pub(crate) fn int(&self, index: usize) -> i32 {
        low_half(self.arguments[index]).cast_signed()
    }
}

/// The registers of a stopped thread.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Registers(pub(crate) [u64; 27]);

/// A register, named by its use in a system call.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Register {
    /// `rax`, which also holds the number before the `syscall` instruction.
    Result,
    /// `orig_rax`: the call in progress, or -1.
    Number,
    Argument(usize),
    Instruction,
    CodeSegment,
    Stack,
}

impl Register {
    fn position(self) -> usize {
        match self {
            Self::Result => 10,
            Self::Number => 15,
            // rdi, rsi, rdx, r10, r8, r9
            Self::Argument(index) => [14, 13, 12, 7, 9, 8][index],
            Self::Instruction => 16,
            Self::CodeSegment => 17,
            Self::Stack => 19,
        }
    }
}

impl Index<Register> for Registers {
    type Output = u64;

    fn index(&self, register: Register) -> &u64 {
        &self.0[register.position()]
    }
}

impl IndexMut<Register> for Registers {
    fn index_mut(&mut self, register: Register) -> &mut u64 {
        &mut self.0[register.position()]
    }
}

/// The result of a call that failed with the error number `code`.
pub(crate) fn failure(code: i32) -> u64 {
    (-i64::from(code)).cast_unsigned()
}

/// The part of a register that holds a 32-bit value; the rest may be anything.
pub(crate) fn low_half(word: u64) -> u32 {
    (word & 0xffff_ffff) as u32
}
