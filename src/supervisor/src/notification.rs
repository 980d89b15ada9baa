//! The notifications of seccomp, which report the frequent calls.
//!
//! A stop wakes the supervisor and then the thread, each on another core. A notification switches between them on one, which is several times faster.
//! But it can neither hold a thread nor show the result of its call. A call that needs either is interrupted, and [marked](mark) when it begins again; the filter then stops it.

use std::{
    io,
    os::fd::{AsFd, BorrowedFd, OwnedFd},
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    fs::{OFlags, fcntl_getfl},
    process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open},
};

use crate::{
    abi::{self, Call, Register},
    filter::{FREQUENT_CALLS, MARK, MARKED_ARGUMENT},
    sys,
    tracee::{Tracee, if_found},
};

const MARKED: Register = Register::Argument(MARKED_ARGUMENT as usize);

/// Receives the notifications of one process and its descendants.
#[derive(Debug)]
pub(crate) struct Listener(OwnedFd);

/// A call that waits for the supervisor.
pub(crate) struct Notification {
    id: u64,
    pub(crate) tracee: Tracee,
    /// Without its stack.
    pub(crate) call: Call,
}

/// The value that a mark has replaced.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Mark(u64);

impl Listener {
    pub(crate) fn new(descriptor: OwnedFd) -> Self {
        // Before Linux 6.6, it is only slower.
        let _ = sys::wake_on_same_core(descriptor.as_fd());
        Self(descriptor)
    }

    /// Blocks unless it is readable. `None` if a signal has interrupted the call since.
    pub(crate) fn receive(&self) -> io::Result<Option<Notification>> {
        let received = if_found(sys::receive_notification(self.as_fd()))?;
        Ok(received.and_then(|it| {
            Some(Notification {
                id: it.id,
                tracee: Tracee(Pid::from_raw(it.pid.cast_signed())?),
                call: Call {
                    number: it.data.nr.cast_unsigned(),
                    arguments: it.data.args,
                    instruction: it.data.instruction_pointer,
                    stack: 0,
                    is_native: true,
                },
            })
        }))
    }

    /// Lets the call run. If a signal has interrupted it, it is reported once more.
    pub(crate) fn allow(&self, notification: &Notification) -> io::Result<()> {
        if_found(sys::allow_call(self.as_fd(), notification.id)).map(drop)
    }
}

impl AsFd for Listener {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

impl Mark {
    /// At the exit of the call, since programs rely on their registers.
    pub(crate) fn remove(self, tracee: Tracee) -> io::Result<()> {
        tracee.set(&[(MARKED, self.0)])
    }
}

/// Marks the call that a thread is entering, if it is a frequent one.
pub(crate) fn mark(tracee: Tracee) -> io::Result<Option<Mark>> {
    let call = tracee.call()?;
    if !call.is_native || !FREQUENT_CALLS.contains(&call.number) {
        return Ok(None);
    }
    tracee.set(&[(MARKED, MARK.into())])?;
    Ok(Some(Mark(call.arguments[MARKED_ARGUMENT as usize])))
}

/// Restarts a call that a signal has interrupted while it waited for the supervisor. A write to a file must never fail with `EINTR`.
pub(crate) fn on_signal(tracee: Tracee) -> io::Result<()> {
    let registers = tracee.registers()?;
    let descriptor = abi::low_half(registers[Register::Argument(0)]).cast_signed();
    if registers[Register::Result] == abi::failure(abi::ERESTARTSYS)
        && FREQUENT_CALLS.contains(&abi::low_half(registers[Register::Number]))
        && !blocks_writes(tracee, descriptor).unwrap_or(false)
    {
        tracee.set(&[(Register::Result, abi::failure(abi::ERESTARTNOINTR))])?;
    }
    Ok(())
}

/// Whether it is a full pipe or socket, on which a signal interrupts any program.
fn blocks_writes(tracee: Tracee, descriptor: i32) -> io::Result<bool> {
    let process = pidfd_open(tracee.process()?.0, PidfdFlags::empty())?;
    let file = pidfd_getfd(process, descriptor, PidfdGetfdFlags::empty())?;
    let at_once = Timespec::default();
    let ready = poll(&mut [PollFd::new(&file, PollFlags::OUT)], Some(&at_once))?;
    Ok(ready == 0 && !fcntl_getfl(&file)?.contains(OFlags::NONBLOCK))
}
