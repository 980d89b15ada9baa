//! Restarts the calls that an ignored signal interrupts.
//!
//! The kernel discards an ignored signal when it is sent, unless the thread is traced.
//! Most calls restart by themselves after that, but `epoll_wait` and a few others would fail with `EINTR`.

use std::{
    io,
    time::{Duration, Instant},
};

use crate::{
    abi::{self, Register, Registers, call},
    tracee::Tracee,
};

const TIMEOUT_MS: Register = Register::Argument(3);

/// A restarted `epoll_wait` with a timeout. It is followed, since frequent signals would otherwise keep it from ever timing out.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Wait {
    identity: [u64; 3],
    timeout: u64,
    /// Counted from the first interruption, since the start was not seen.
    deadline: Instant,
    phase: Phase,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Restarting,
    Waiting,
    Interrupted,
}

/// Handles a signal that is about to be delivered, and returns the wait to follow.
pub(crate) fn on_signal(
    tracee: Tracee,
    signal: i32,
    wait: Option<Wait>,
) -> io::Result<Option<Wait>> {
    use libc::{SIGCONT, SIGSTOP, SIGTSTP, SIGTTIN, SIGTTOU};
    // A pause interrupts these calls without a tracer too.
    if matches!(signal, SIGSTOP | SIGTSTP | SIGTTIN | SIGTTOU | SIGCONT) {
        return Ok(wait);
    }
    let mut registers = tracee.registers()?;
    if !after_interruption(&mut registers) {
        return Ok(wait);
    }
    tracee.set_registers(registers)?;
    let phase = Phase::Restarting;
    Ok(wait
        .or_else(|| Wait::new(&registers))
        .map(|wait| Wait { phase, ..wait }))
}

/// Makes a call that has failed with `EINTR` restart unless a handler runs. Returns whether there is one.
pub(crate) fn after_interruption(registers: &mut Registers) -> bool {
    let is_interrupted = registers[Register::Result] == abi::failure(libc::EINTR)
        && u32::try_from(registers[Register::Number]).is_ok_and(|number| number != call::CLOSE);
    if is_interrupted {
        registers[Register::Result] = abi::failure(abi::ERESTARTNOHAND);
    }
    is_interrupted
}

impl Wait {
    fn new(registers: &Registers) -> Option<Self> {
        let number = abi::low_half(registers[Register::Number]);
        let timeout = registers[TIMEOUT_MS];
        let timeout_ms = u64::try_from(abi::low_half(timeout).cast_signed()).ok()?;
        matches!(number, call::EPOLL_WAIT | call::EPOLL_PWAIT).then(|| Self {
            identity: identity(registers),
            timeout,
            deadline: Instant::now() + Duration::from_millis(timeout_ms),
            phase: Phase::Restarting,
        })
    }

    /// Handles the entry or exit of a call, and returns the wait if it still needs following.
    pub(crate) fn advance(self, tracee: Tracee) -> io::Result<Option<Self>> {
        let registers = tracee.registers()?;
        match self.phase {
            Phase::Restarting if identity(&registers) == self.identity => {
                let left = self.deadline.saturating_duration_since(Instant::now());
                let left_ms = u64::try_from(left.as_nanos().div_ceil(1_000_000));
                tracee.set(&[(TIMEOUT_MS, left_ms.unwrap_or(self.timeout))])?;
                let phase = Phase::Waiting;
                Ok(Some(Self { phase, ..self }))
            }
            Phase::Waiting => {
                tracee.set(&[(TIMEOUT_MS, self.timeout)])?;
                let is_interrupted = registers[Register::Result] == abi::failure(libc::EINTR);
                let phase = Phase::Interrupted;
                Ok(is_interrupted.then_some(Self { phase, ..self }))
            }
            // The program has run meanwhile, so this is another call.
            Phase::Restarting | Phase::Interrupted => Ok(None),
        }
    }
}

fn identity(registers: &Registers) -> [u64; 3] {
    [Register::Number, Register::Instruction, Register::Stack].map(|register| registers[register])
}
