//! Translates absolute timeouts from the node's wall clock to the true one.
//!
//! Otherwise a short wait would last an hour on a clock that is an hour ahead, and end at once on one that is behind.

use std::io;

use libc::{
    FUTEX_CMD_MASK, FUTEX_LOCK_PI, FUTEX_LOCK_PI2, FUTEX_WAIT_BITSET, FUTEX_WAIT_REQUEUE_PI,
};

use super::{Pending, SECOND_NS, join, split};
use crate::{
    abi::{self, Call, Register, call},
    tracee::{Tracee, field},
};

/// The argument that points to a wall-clock deadline.
#[derive(Debug, Clone, Copy)]
pub(super) enum Timeout {
    /// A `timespec`.
    Wait(usize),
    /// An `itimerspec`: an interval, and then the deadline.
    Timer(usize),
}

impl Timeout {
    /// Relies on the filter for most conditions that the arguments show.
    pub(super) fn of(tracee: Tracee, call: &Call) -> io::Result<Option<Self>> {
        let timer = |clock: Option<u32>| {
            let is_wall = clock.is_some_and(|clock| abi::WALL_CLOCKS.contains(&clock));
            is_wall.then_some(Self::Timer(2))
        };
        Ok(match call.number {
            call::FUTEX => match call.int(1) & FUTEX_CMD_MASK {
                FUTEX_WAIT_BITSET | FUTEX_WAIT_REQUEUE_PI | FUTEX_LOCK_PI | FUTEX_LOCK_PI2 => {
                    Some(Self::Wait(3))
                }
                _ => None,
            },
            call::CLOCK_NANOSLEEP => Some(Self::Wait(2)),
            call::FUTEX_WAITV => Some(Self::Wait(3)),
            call::FUTEX_WAIT | call::MQ_TIMEDSEND | call::MQ_TIMEDRECEIVE => Some(Self::Wait(4)),
            call::TIMERFD_SETTIME => timer(clock_of_descriptor(tracee, call.int(0))?),
            call::TIMER_SETTIME if call.int(1) & libc::TIMER_ABSTIME != 0 => {
                timer(clock_of_timer(tracee, call.int(0))?)
            }
            _ => None,
        })
    }

    /// Passes a corrected copy, since the program may use the original again, also in another thread.
    pub(super) fn translate(
        self,
        tracee: Tracee,
        call: &Call,
        offset_ns: i128,
    ) -> io::Result<Option<Pending>> {
        let (argument, count) = match self {
            Self::Wait(argument) => (argument, 2),
            Self::Timer(argument) => (argument, 4),
        };
        let original = call.arguments[argument];
        let mut words = tracee.read_words(original, count)?.unwrap_or_default();
        let Some(deadline) = words.last_chunk_mut().filter(|it| is_time(**it)) else {
            return Ok(None);
        };
        *deadline = split(join(deadline[0], deadline[1]) - offset_ns);
        let copy = place_below(tracee, call.stack, &words)?;
        let register = Register::Argument(argument);
        tracee.set(&[(register, copy)])?;
        Ok(Some(Pending::Restore(register, original)))
    }
}

/// Gives a thread its argument back. An interrupted wait begins again with that, so that it is translated anew.
pub(super) fn leave(tracee: Tracee, argument: Register, original: u64) -> io::Result<()> {
    let mut registers = tracee.registers()?;
    registers[argument] = original;
    if registers[Register::Result] == abi::failure(abi::ERESTART_RESTARTBLOCK) {
        registers[Register::Result] = abi::failure(abi::ERESTARTNOHAND);
    }
    tracee.set_registers(registers)
}

/// Writes `words` to the unused part of a `stack`, and returns their address.
pub(super) fn place_below(tracee: Tracee, stack: u64, words: &[u64]) -> io::Result<u64> {
    let address = stack.wrapping_sub(abi::RED_ZONE + 8 * words.len() as u64) & !7;
    tracee.write_words(address, words).map(|()| address)
}

/// False for zero, which disarms a timer, and for values that the kernel must refuse.
pub(super) fn is_time([seconds, nanoseconds]: [u64; 2]) -> bool {
    seconds.cast_signed() >= 0
        && i128::from(nanoseconds) < SECOND_NS
        && join(seconds, nanoseconds) > 0
}

fn clock_of_descriptor(tracee: Tracee, descriptor: i32) -> io::Result<Option<u32>> {
    let info = tracee.descriptor_info(descriptor)?.unwrap_or_default();
    Ok(field(&info, "clockid").and_then(|clock| clock.parse().ok()))
}

fn clock_of_timer(tracee: Tracee, timer: i32) -> io::Result<Option<u32>> {
    let timers = format!("\n{}", tracee.text("timers")?);
    let entry = timers.split_once(&format!("\nID: {timer}\n"));
    Ok(entry.and_then(|(_, entry)| field(entry, "ClockID")?.parse().ok()))
}
