//! What happens at each stop of a traced thread.

use std::{io, mem};

use libc::{PTRACE_EVENT_EXEC, PTRACE_EVENT_SECCOMP, SIGTRAP};
use rustix::{
    io::{Errno, retry_on_intr},
    process::{WaitOptions, WaitStatus, wait},
};

use super::{State, Tracer};
use crate::{
    boot, clock,
    disk::Operation,
    filter::REFUSED,
    notification, restart,
    sys::{self, Control},
    tracee::Tracee,
};

const PTRACE_EVENT_STOP: i32 = 128;
/// The signal of a stop at the entry or exit of a call.
const CALL_TRAP: i32 = SIGTRAP | 0x80;

impl Tracer {
    /// Usually only one thread is stopped, and it need not wait for the search for others.
    pub(crate) fn handle_first_stop(&mut self) -> io::Result<()> {
        match next_event(WaitOptions::NOHANG)? {
            Some((tracee, status)) => unless_killed(self.on_event(tracee, status)),
            None => Ok(()),
        }
    }

    pub(crate) fn handle_stops(&mut self) -> io::Result<()> {
        // Collected first, or a busy thread would stop again and again ahead of the others.
        let mut events = Vec::new();
        while let Some(event) = next_event(WaitOptions::NOHANG)? {
            events.push(event);
        }
        for (tracee, status) in events {
            unless_killed(self.on_event(tracee, status))?;
        }
        Ok(())
    }

    fn on_event(&mut self, tracee: Tracee, status: WaitStatus) -> io::Result<()> {
        // Any event ends a hold, since the thread was killed or replaced by an exec.
        self.syncs.remove(tracee);
        let Some(signal) = status.stopping_signal() else {
            self.threads.remove(&tracee);
            if let Some(clock) = &mut self.clock {
                clock.forget(tracee);
            }
            if let Some(disk) = self.disk.as_mut().filter(|_| self.threads.is_empty()) {
                disk.on_end();
            }
            return Ok(());
        };
        let thread = self.threads.entry(tracee).or_default();
        let event = status.as_raw() >> 16;
        if event == PTRACE_EVENT_STOP && signal != SIGTRAP {
            thread.is_paused = true;
            return sys::control(tracee.0, Control::Listen, 0);
        }
        thread.is_paused = false;
        let state = mem::take(&mut thread.state);
        if let Some(mark) = thread.mark.take_if(|_| event != PTRACE_EVENT_SECCOMP) {
            mark.remove(tracee)?;
        } else if signal == CALL_TRAP && matches!(state, State::Diverted) {
            thread.mark = notification::mark(tracee)?;
        }
        let (state, signal) = match (event, signal) {
            // This call is the supervisor's own.
            (PTRACE_EVENT_SECCOMP, _) if matches!(state, State::Clock(_)) => (state, 0),
            (PTRACE_EVENT_SECCOMP, _) => (self.on_intercepted(tracee)?, 0),
            (PTRACE_EVENT_EXEC, _) => (self.on_exec(tracee), 0),
            (PTRACE_EVENT_STOP, _) => (self.on_interrupt(tracee, state)?, 0),
            (0, CALL_TRAP) => (self.advance(tracee, state)?, 0),
            (0, signal) => (self.on_signal(tracee, signal, state)?, signal),
            _ => (state, 0),
        };
        self.resume(tracee, state, signal)
    }

    pub(super) fn on_intercepted(&mut self, tracee: Tracee) -> io::Result<State> {
        let call = tracee.call()?;
        let operation = Operation::read(tracee, &call);
        if boot::intercepts(&call, operation.as_ref()) {
            let pending = self.boot_id.and_then(|it| it.enter(tracee, &call));
            return Ok(pending.map_or(State::Running, State::Boot));
        }
        if self.disk.is_some()
            && let Some(operation) = operation
        {
            return Ok(self.on_file_call(tracee, operation));
        }
        if let Some((_, name)) = REFUSED.iter().find(|(number, _)| *number == call.number) {
            // A kill undoes nothing, and some stores have no other way to write.
            if self.disk.as_ref().is_some_and(|it| it.keeps_power) {
                self.blind_spots.unseen.insert((*name).to_owned());
                return Ok(State::Running);
            }
            self.blind_spots.refused.insert((*name).to_owned());
            return tracee.fail_call(libc::ENOSYS).map(|()| State::Running);
        }
        let pending = self.clock.as_mut().and_then(|it| it.enter(tracee, &call));
        Ok(pending.map_or(State::Running, State::Clock))
    }

    fn on_exec(&mut self, tracee: Tracee) -> State {
        let Some(clock) = &mut self.clock else {
            return State::Running;
        };
        clock.forget(tracee);
        State::Clock(clock::Pending::Exec)
    }

    fn on_interrupt(&mut self, tracee: Tracee, state: State) -> io::Result<State> {
        let thread = self.threads.entry(tracee).or_default();
        let is_of_recording = mem::take(&mut thread.is_interrupted);
        if !matches!(state, State::Clock(_))
            && let Some(pending) = self.clock.as_mut().and_then(|it| it.on_interrupt(tracee))
        {
            return Ok(State::Clock(pending));
        }
        let wait = match state {
            State::Running if is_of_recording => None,
            State::Restart(wait) if is_of_recording => Some(wait),
            other => return Ok(other),
        };
        Ok(restart::on_signal(tracee, 0, wait)?.map_or(State::Running, State::Restart))
    }

    fn on_signal(&mut self, tracee: Tracee, signal: i32, state: State) -> io::Result<State> {
        let next = match (state, &mut self.clock) {
            (State::Running, _) => restart::on_signal(tracee, signal, None)?.map(State::Restart),
            (State::Restart(wait), _) => {
                restart::on_signal(tracee, signal, Some(wait))?.map(State::Restart)
            }
            (State::Clock(pending), Some(clock)) => {
                clock.on_signal(tracee, pending).map(State::Clock)
            }
            (other, _) => Some(other),
        };
        notification::on_signal(tracee)?;
        Ok(next.unwrap_or_default())
    }

    fn advance(&mut self, tracee: Tracee, state: State) -> io::Result<State> {
        let next = match (state, &mut self.clock) {
            (State::Disk(exit), _) => Some(self.on_file_exit(tracee, *exit)?),
            (State::Clock(pending), Some(clock)) => {
                clock.advance(tracee, pending).map(State::Clock)
            }
            (State::Boot(pending), _) => pending.leave(tracee).map(|()| None)?,
            (State::Restart(wait), ..) => wait.advance(tracee)?.map(State::Restart),
            _ => None,
        };
        Ok(next.unwrap_or_default())
    }

    pub(super) fn resume(&mut self, tracee: Tracee, state: State, signal: i32) -> io::Result<()> {
        let is_moving = matches!(state, State::Clock(clock::Pending::MoveTimer(_)));
        let is_interrupted = || {
            self.threads
                .get(&tracee)
                .is_some_and(|it| it.is_interrupted)
        };
        let must_restart = matches!(state, State::Restart(_)) && is_interrupted();
        if must_restart || !is_moving && self.must_move_timer(tracee) {
            // Any other stop ends an earlier interruption.
            sys::control(tracee.0, Control::Interrupt, 0)?;
        }
        let thread = self.threads.entry(tracee).or_default();
        let request = match state {
            State::Held | State::AtPoint(_) => None,
            State::Running if thread.mark.is_none() => Some(Control::Continue),
            _ => Some(Control::ContinueToCall),
        };
        thread.state = state;
        request.map_or(Ok(()), |request| sys::control(tracee.0, request, signal))
    }
}

pub(super) fn next_event(options: WaitOptions) -> io::Result<Option<(Tracee, WaitStatus)>> {
    match retry_on_intr(|| wait(options)) {
        Err(Errno::CHILD) => Ok(None),
        event => Ok(event?.map(|(thread, status)| (Tracee(thread), status))),
    }
}

/// A stopped thread can be killed at any moment; its end is then reported as an event.
pub(super) fn unless_killed(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.raw_os_error() == Some(libc::ESRCH) => Ok(()),
        result => result,
    }
}
