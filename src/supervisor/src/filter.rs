//! The seccomp filter, which selects the system calls that stop a thread.
//!
//! `seccompiler` does not serve: it has one action for all matches, and kills 32-bit programs.

use libc::{
    BPF_ABS, BPF_ALU, BPF_AND, BPF_JEQ, BPF_JGE, BPF_JMP, BPF_LD, BPF_RET, BPF_W,
    SECCOMP_RET_ALLOW, SECCOMP_RET_TRACE, SECCOMP_RET_USER_NOTIF, sock_filter,
};

use crate::{
    Scope,
    abi::{self, call},
};

/// Calls that would change files out of the supervisor's sight, with their names. It fails them with `ENOSYS`, unless a node that keeps its power may need them.
pub(crate) const REFUSED: [(u32, &str); 2] = [
    (call::IO_URING_SETUP, "io_uring_setup"),
    (call::IO_SETUP, "io_setup"),
];

/// These cause a [notification](crate::notification) in place of a stop, unless they have the mark.
pub(crate) const FREQUENT_CALLS: [u32; 6] = [
    call::WRITE,
    call::PWRITE,
    call::WRITEV,
    call::PWRITEV,
    call::FSYNC,
    call::FDATASYNC,
];
/// None of them reads this argument.
pub(crate) const MARKED_ARGUMENT: u32 = 5;
/// A call that has it by chance is only slower.
pub(crate) const MARK: u32 = 0x7e11_15a7;

const OTHER_DISK_CALLS: [u32; 23] = [
    call::OPENAT2,
    call::PWRITEV2,
    call::SYNC,
    call::SYNCFS,
    call::TRUNCATE,
    call::FTRUNCATE,
    call::FALLOCATE,
    call::COPY_FILE_RANGE,
    call::SPLICE,
    call::SENDFILE,
    call::CREAT,
    call::RENAME,
    call::RENAMEAT,
    call::RENAMEAT2,
    call::UNLINK,
    call::UNLINKAT,
    call::RMDIR,
    call::MKDIR,
    call::MKDIRAT,
    call::LINK,
    call::LINKAT,
    call::SYMLINK,
    call::SYMLINKAT,
];

// Offsets in `seccomp_data`.
const NUMBER: u32 = 0;
const ARCHITECTURE: u32 = 4;
const ARGUMENTS: u32 = 16;

/// Compiles the filter for `scope`. Unless it `notifies`, the frequent calls stop too.
pub(crate) fn compile(scope: &Scope, notifies: bool, has_boot_id: bool) -> Vec<sock_filter> {
    let mut rules = Vec::new();
    let mut foreign = SECCOMP_RET_ALLOW;
    if scope.data.is_some() {
        rules.extend(disk_rules(notifies));
        // Any call of a 32-bit interface may be a sync.
        foreign = SECCOMP_RET_TRACE;
    }
    if scope.command.is_some() {
        // Its private view may refuse to open a file for writing.
        rules.extend(open_rules([libc::O_WRONLY, libc::O_RDWR]));
    }
    if has_boot_id {
        rules.extend(boot_rules());
    }
    if scope.clock {
        rules.extend(clock_rules());
    }
    let mut program = vec![
        load(ARCHITECTURE),
        jump(BPF_JEQ, abi::ARCHITECTURE, 0, 2),
        load(NUMBER),
        jump(BPF_JGE, abi::FIRST_X32_CALL, 0, 1),
        statement(BPF_RET, foreign),
    ];
    program.extend(rules.into_iter().flatten());
    program.push(statement(BPF_RET, SECCOMP_RET_ALLOW));
    program
}

type Rule = Vec<sock_filter>;

fn disk_rules(notifies: bool) -> Vec<Rule> {
    let shared_file = masked(3, libc::MAP_SHARED | libc::MAP_ANONYMOUS, libc::MAP_SHARED);
    // The kernel refuses an address within a page, and other flags.
    let valid_sync = [
        masked(0, 0xfff, 0),
        masked(2, !libc::MS_INVALIDATE, libc::MS_SYNC),
    ];
    let mut rules = Vec::new();
    for number in FREQUENT_CALLS {
        if notifies {
            rules.push(trace(number, &[equals(MARKED_ARGUMENT, MARK)]));
            rules.push(rule(number, &[], SECCOMP_RET_USER_NOTIF));
        } else {
            rules.push(trace(number, &[]));
        }
    }
    rules.extend(OTHER_DISK_CALLS.map(|number| trace(number, &[])));
    rules.extend(REFUSED.map(|(number, _)| trace(number, &[])));
    rules.extend(abi::CLONE_REQUESTS.map(|request| trace(call::IOCTL, &[equals(1, request)])));
    rules.extend([
        trace(call::MSYNC, &valid_sync),
        trace(call::MMAP, &[shared_file]),
        trace(call::MPROTECT, &[has(2, libc::PROT_WRITE)]),
    ]);
    rules.extend(open_rules([libc::O_CREAT, libc::O_TRUNC]));
    rules
}

/// Selects the calls that open a file with one of these `flags`.
fn open_rules(flags: [i32; 2]) -> impl Iterator<Item = Rule> {
    flags.into_iter().flat_map(|flag| {
        [
            trace(call::OPEN, &[has(1, flag)]),
            trace(call::OPENAT, &[has(2, flag)]),
        ]
    })
}

fn boot_rules() -> [Rule; 3] {
    let other_uses = libc::O_ACCMODE | libc::O_DIRECTORY | libc::O_PATH;
    let reads_file = |argument| masked(argument, other_uses, 0);
    [
        trace(call::OPEN, &[reads_file(1)]),
        trace(call::OPENAT, &[reads_file(2)]),
        trace(call::FSTATFS, &[]),
    ]
}

fn clock_rules() -> Vec<Rule> {
    let absolute = has(1, libc::TIMER_ABSTIME);
    let wall_futex = has(1, libc::FUTEX_CLOCK_REALTIME);
    let lock_pi = masked(1, libc::FUTEX_CMD_MASK, libc::FUTEX_LOCK_PI);
    let mut rules = vec![
        trace(call::FUTEX, &[wall_futex, Condition::NotNull(3)]),
        trace(call::FUTEX, &[lock_pi, Condition::NotNull(3)]),
        trace(call::FUTEX_WAITV, &[equals(4, 0), Condition::NotNull(3)]),
        trace(call::FUTEX_WAIT, &[equals(5, 0), Condition::NotNull(4)]),
        trace(call::MQ_TIMEDSEND, &[Condition::NotNull(4)]),
        trace(call::MQ_TIMEDRECEIVE, &[Condition::NotNull(4)]),
        trace(call::TIMERFD_SETTIME, &[absolute]),
        trace(call::TIMER_SETTIME, &[]),
        trace(call::GETTIMEOFDAY, &[Condition::NotNull(0)]),
        trace(call::TIME, &[]),
    ];
    rules.extend(call::STATS.map(|number| trace(number, &[])));
    rules.extend(call::TOUCHES.map(|number| trace(number, &[])));
    for clock in abi::WALL_CLOCKS {
        rules.push(trace(call::CLOCK_GETTIME, &[equals(0, clock)]));
        rules.push(trace(call::CLOCK_NANOSLEEP, &[equals(0, clock), absolute]));
    }
    rules
}

#[derive(Debug, Clone, Copy)]
enum Condition {
    /// The low half of an argument has `value` in the bits of `mask`.
    Masked {
        argument: u32,
        mask: u32,
        value: u32,
    },
    NotNull(u32),
}

fn masked(argument: u32, mask: i32, value: i32) -> Condition {
    Condition::Masked {
        argument,
        mask: mask.cast_unsigned(),
        value: value.cast_unsigned(),
    }
}

fn has(argument: u32, flag: i32) -> Condition {
    masked(argument, flag, flag)
}

fn equals(argument: u32, value: u32) -> Condition {
    masked(argument, !0, value.cast_signed())
}

fn trace(number: u32, conditions: &[Condition]) -> Rule {
    rule(number, conditions, SECCOMP_RET_TRACE)
}

/// Returns `action` for a call that meets all conditions, and otherwise continues after the rule.
fn rule(number: u32, conditions: &[Condition], action: u32) -> Rule {
    // Built from the end, so that each jump knows its distance.
    let mut rest = vec![statement(BPF_RET, action)];
    let length = |rest: &Rule| u8::try_from(rest.len()).expect("a rule has few conditions");
    for condition in conditions.iter().rev() {
        let test = match *condition {
            Condition::Masked {
                argument,
                mask,
                value,
            } => vec![
                load(ARGUMENTS + 8 * argument),
                statement(BPF_ALU | BPF_AND, mask),
                jump(BPF_JEQ, value, 0, length(&rest)),
            ],
            Condition::NotNull(argument) => vec![
                load(ARGUMENTS + 8 * argument),
                jump(BPF_JEQ, 0, 0, 2),
                load(ARGUMENTS + 8 * argument + 4),
                jump(BPF_JEQ, 0, length(&rest), 0),
            ],
        };
        rest.splice(..0, test);
    }
    let test = [load(NUMBER), jump(BPF_JEQ, number, 0, length(&rest))];
    rest.splice(..0, test);
    rest
}

fn load(offset: u32) -> sock_filter {
    statement(BPF_LD | BPF_W | BPF_ABS, offset)
}

fn jump(comparison: u32, value: u32, skip_if_true: u8, skip_if_false: u8) -> sock_filter {
    sock_filter {
        jt: skip_if_true,
        jf: skip_if_false,
        ..statement(BPF_JMP | comparison, value)
    }
}

fn statement(code: u32, k: u32) -> sock_filter {
    let code = code.try_into().expect("an opcode has 16 bits");
    sock_filter {
        code,
        jt: 0,
        jf: 0,
        k,
    }
}
