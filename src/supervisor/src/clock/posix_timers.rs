//! Moves the armed timers of `timer_create` whose deadline is a wall-clock time.
//!
//! Only their own process can set them. So one of its threads is interrupted, makes that call, and gets its registers back.

use std::{collections::HashMap, io};

use super::{join, split, timeout};
use crate::{
    abi::{Call, Register, Registers, call},
    sys::{self, Control},
    tracee::Tracee,
};

const CALL_INSTRUCTION_BYTES: u64 = 2;

/// A process, and its id of a timer.
type Key = (Tracee, i32);

#[derive(Debug, Default)]
pub(super) struct PosixTimers(HashMap<Key, Timer>);

#[derive(Debug)]
struct Timer {
    interval: [u64; 2],
    /// On the clock of the node.
    deadline_ns: i128,
    /// The address of the instruction that has set it.
    instruction: u64,
    /// The thread that must set it again.
    mover: Option<Tracee>,
}

/// A thread on its way through that call.
#[derive(Debug)]
pub(crate) struct Move {
    key: Key,
    saved: Box<Registers>,
    has_entered: bool,
}

impl PosixTimers {
    /// Notes a call of `timer_settime`.
    pub(super) fn note(&mut self, tracee: Tracee, call: &Call, is_wall: bool) -> io::Result<()> {
        let key = (tracee.process()?, call.int(0));
        self.0.remove(&key);
        if is_wall && let Some(words) = tracee.read_words(call.arguments[2], 4)? {
            let deadline = [words[2], words[3]];
            let timer = Timer {
                interval: [words[0], words[1]],
                deadline_ns: join(words[2], words[3]),
                instruction: call.instruction - CALL_INSTRUCTION_BYTES,
                mover: None,
            };
            self.0
                .extend(timeout::is_time(deadline).then_some((key, timer)));
        }
        Ok(())
    }

    pub(super) fn forget(&mut self, process: Tracee) {
        self.0.retain(|(owner, _), _| *owner != process);
    }

    /// Chooses a thread for each timer that is still armed at `time_ns`, the time of the node before a jump.
    pub(super) fn on_jump(&mut self, time_ns: i128) {
        self.0.retain(|(process, _), timer| {
            let interval_ns = join(timer.interval[0], timer.interval[1]);
            if timer.mover.is_none() && timer.deadline_ns <= time_ns {
                let Some(periods) = (time_ns - timer.deadline_ns).checked_div(interval_ns) else {
                    return false;
                };
                timer.deadline_ns += (periods + 1) * interval_ns;
            }
            timer.mover = process.live_threads().first().copied();
            true
        });
    }

    pub(super) fn need(&self, tracee: Tracee) -> bool {
        self.0.values().any(|it| it.mover == Some(tracee))
    }

    /// Sends an interrupted thread into the call for one timer.
    pub(super) fn begin(&mut self, tracee: Tracee, offset_ns: i128) -> io::Result<Option<Move>> {
        let Some((key, timer)) = self.0.iter_mut().find(|it| it.1.mover == Some(tracee)) else {
            return Ok(None);
        };
        timer.mover = None;
        let mut saved = Box::new(tracee.registers()?);
        crate::restart::after_interruption(&mut saved);
        let setting = [timer.interval, split(timer.deadline_ns - offset_ns)];
        let copy = timeout::place_below(tracee, saved[Register::Stack], setting.as_flattened())?;
        tracee.set(&[
            (Register::Instruction, timer.instruction),
            (Register::Result, call::TIMER_SETTIME.into()),
            (Register::Argument(0), key.1.cast_unsigned().into()),
            (
                Register::Argument(1),
                libc::TIMER_ABSTIME.cast_unsigned().into(),
            ),
            (Register::Argument(2), copy),
            (Register::Argument(3), 0),
        ])?;
        Ok(Some(Move {
            key: *key,
            saved,
            has_entered: false,
        }))
    }

    /// A signal has come before the call, and its handler needs the true registers.
    pub(super) fn postpone(&mut self, tracee: Tracee, begun: &Move) -> io::Result<()> {
        if let Some(timer) = self.0.get_mut(&begun.key) {
            timer.mover = Some(tracee);
        }
        tracee.set_registers(*begun.saved)
    }
}

impl Move {
    /// Handles the entry or the exit of the call.
    pub(super) fn advance(mut self, tracee: Tracee) -> io::Result<Option<Self>> {
        if !std::mem::replace(&mut self.has_entered, true) {
            return Ok(Some(self));
        }
        tracee.set_registers(*self.saved)?;
        // Only after an interruption does the kernel restart the call that the thread was in.
        sys::control(tracee.0, Control::Interrupt, 0).map(|()| None)
    }
}
