//! A node's wall clock: the true time plus an offset, in a page that all its processes share.
//!
//! Programs read it through their patched vDSO, without a stop. Raw clock calls and absolute timeouts are corrected at a stop.
//! So are the times of files. A jump interrupts the waits in progress, which then begin again. Monotonic clocks stay true.

mod file_times;
mod posix_timers;
mod timeout;
mod timers;
mod vdso;

use std::{
    collections::BTreeSet,
    fs, io,
    os::unix::fs::MetadataExt as _,
    sync::atomic::Ordering,
    thread,
    time::{Duration, UNIX_EPOCH},
};

use rustix::time::{ClockId, clock_gettime};

use self::{
    file_times::FileTimes,
    posix_timers::{Move, PosixTimers},
    timeout::Timeout,
    vdso::Vdso,
};
use crate::{
    ClockReport, SupervisorError,
    abi::{self, Call, Register, Registers, call},
    error::During as _,
    sys::{self, ClockPage},
    tracee::Tracee,
};

const SECOND_NS: i128 = 1_000_000_000;
const UNPATCHED_MAX: usize = 32;

#[derive(Debug)]
pub(crate) struct Clock {
    /// System V memory, because a process in another user namespace could not open a descriptor of the supervisor.
    segment: i32,
    page: &'static ClockPage,
    vdso: Vdso,
    unpatched: BTreeSet<String>,
    file_times: FileTimes,
    timers: PosixTimers,
}

/// The work at a thread's next entry or exit of a call.
#[derive(Debug)]
pub(crate) enum Pending {
    /// It leaves `execve`, and must attach the page before its first instruction.
    Exec,
    EnterAttach(Box<Registers>),
    LeaveAttach(Box<Registers>),
    /// It leaves a raw clock call.
    Read(Call),
    /// It leaves a call that has read the times of a file.
    Stat(Call),
    /// It leaves a call with a translated timeout, and expects its registers unchanged.
    Restore(Register, u64),
    MoveTimer(Move),
}

impl Clock {
    pub(crate) fn new() -> io::Result<Self> {
        let vdso = Vdso::new()?;
        let (segment, page) = sys::share_clock_page()?;
        Ok(Self {
            segment,
            page,
            vdso,
            unpatched: BTreeSet::new(),
            file_times: FileTimes::default(),
            timers: PosixTimers::default(),
        })
    }

    /// Also moves the timers of these `threads`.
    pub(crate) fn set(
        &mut self,
        offset_ns: i64,
        threads: impl Iterator<Item = Tracee>,
    ) -> Result<(), SupervisorError> {
        let time_ns = true_time_ns() + i128::from(offset_ns);
        if !(0..=i64::MAX.into()).contains(&time_ns) {
            let reason = "the time would be before 1970 or after 2262; choose a smaller offset";
            return Err(io::Error::other(reason)).during("set the clock");
        }
        let jump_ns = i128::from(offset_ns) - self.offset_ns();
        self.file_times.add_jump(next_tick_ns(), offset_ns.into());
        self.timers.on_jump(true_time_ns() + self.offset_ns());
        // In this order, no read of the previous offset is counted.
        self.page.offset_ns.store(offset_ns, Ordering::SeqCst);
        self.page.reads.store(0, Ordering::SeqCst);
        timers::shift(threads, jump_ns);
        Ok(())
    }

    pub(crate) fn report(&self) -> ClockReport {
        ClockReport {
            reads: self.page.reads.load(Ordering::SeqCst),
            unpatched: self.unpatched.iter().cloned().collect(),
        }
    }

    /// Whether this thread must be interrupted, to move a timer.
    pub(crate) fn needs(&self, tracee: Tracee) -> bool {
        self.timers.need(tracee)
    }

    pub(crate) fn on_interrupt(&mut self, tracee: Tracee) -> Option<Pending> {
        let begun = self.timers.begin(tracee, self.offset_ns());
        self.unless_failed(tracee, begun.map(|it| it.map(Pending::MoveTimer)))
    }

    /// Returns the work that remains after a signal.
    pub(crate) fn on_signal(&mut self, tracee: Tracee, pending: Pending) -> Option<Pending> {
        let Pending::MoveTimer(begun) = pending else {
            return Some(pending);
        };
        let postponed = self.timers.postpone(tracee, &begun);
        self.unless_failed(tracee, postponed.map(|()| None))
    }

    /// A thread has ended, or runs another program.
    pub(crate) fn forget(&mut self, tracee: Tracee) {
        self.timers.forget(tracee);
    }

    /// Handles an intercepted call.
    pub(crate) fn enter(&mut self, tracee: Tracee, call: &Call) -> Option<Pending> {
        let pending = match call.number {
            call::CLOCK_GETTIME | call::GETTIMEOFDAY | call::TIME => {
                // The vDSO falls back to a call for some clock sources, and the stub corrects that result.
                let is_in_vdso = self.vdso.contains(tracee, call.instruction);
                is_in_vdso.map(|inside| (!inside).then_some(Pending::Read(*call)))
            }
            number if call::STATS.contains(&number) => {
                Ok(self.file_times.has_jumps().then_some(Pending::Stat(*call)))
            }
            number if call::TOUCHES.contains(&number) => {
                self.file_times.note_given(tracee, call).map(|()| None)
            }
            _ => self.translate(tracee, call),
        };
        self.unless_failed(tracee, pending)
    }

    pub(crate) fn advance(&mut self, tracee: Tracee, pending: Pending) -> Option<Pending> {
        let next = match pending {
            Pending::Exec => self.begin_attach(tracee).map(Some),
            Pending::EnterAttach(saved) => Ok(Some(Pending::LeaveAttach(saved))),
            Pending::LeaveAttach(saved) => self.finish_attach(tracee, &saved).map(|()| None),
            Pending::MoveTimer(begun) => begun.advance(tracee).map(|it| it.map(Pending::MoveTimer)),
            Pending::Read(call) => self.correct(tracee, &call).map(|()| None),
            Pending::Stat(call) => self.correct_file(tracee, &call).map(|()| None),
            Pending::Restore(register, value) => {
                timeout::leave(tracee, register, value).map(|()| None)
            }
        };
        self.unless_failed(tracee, next)
    }

    /// Makes the thread call `shmat`. It has no signal handlers yet, so nothing else runs in between.
    fn begin_attach(&self, tracee: Tracee) -> io::Result<Pending> {
        let saved = tracee.registers()?;
        if saved[Register::CodeSegment] != abi::CODE_SEGMENT {
            return Err(io::Error::other("it is a 32-bit program"));
        }
        // There the same id could name another segment.
        if fs::read_link(tracee.entry("ns/ipc")).ok() != fs::read_link("/proc/self/ns/ipc").ok() {
            return Err(io::Error::other(
                "it is not dumpable, or in another IPC namespace",
            ));
        }
        sys::lend_segment(self.segment, fs::metadata(tracee.entry(""))?.uid())?;
        tracee.set(&[
            (Register::Instruction, self.vdso.place_call(tracee)?),
            (Register::Result, call::SHMAT.into()),
            (Register::Argument(0), self.segment.cast_unsigned().into()),
            (Register::Argument(1), 0),
            (Register::Argument(2), 0),
        ])?;
        Ok(Pending::EnterAttach(Box::new(saved)))
    }

    fn finish_attach(&self, tracee: Tracee, saved: &Registers) -> io::Result<()> {
        let page = tracee.registers()?[Register::Result];
        tracee.set_registers(*saved)?;
        if page.cast_signed() < 0 {
            let error = io::Error::from_raw_os_error(-abi::low_half(page).cast_signed());
            return Err(io::Error::other(format!(
                "it cannot attach shared memory: {error}"
            )));
        }
        self.vdso.patch(tracee, page)
    }

    /// Replaces the result of a raw clock call.
    fn correct(&self, tracee: Tracee, call: &Call) -> io::Result<()> {
        if tracee.registers()?[Register::Result].cast_signed() < 0 {
            return Ok(());
        }
        self.page.reads.fetch_add(1, Ordering::SeqCst);
        let (address, unit_ns) = match call.number {
            call::CLOCK_GETTIME => (call.arguments[1], 1),
            call::GETTIMEOFDAY => (call.arguments[0], 1000),
            _ => return self.correct_seconds(tracee, call.arguments[0]),
        };
        if let Some(&[seconds, fraction]) = tracee.read_words(address, 2)?.as_deref() {
            let [seconds, nanoseconds] =
                split(join(seconds, fraction * unit_ns) + self.offset_ns());
            tracee.write_words(address, &[seconds, nanoseconds / unit_ns])?;
        }
        Ok(())
    }

    fn correct_file(&self, tracee: Tracee, call: &Call) -> io::Result<()> {
        match tracee.registers()?[Register::Result] {
            0 => self.file_times.correct(tracee, call),
            _ => Ok(()),
        }
    }

    fn correct_seconds(&self, tracee: Tracee, address: u64) -> io::Result<()> {
        // The call's own result lacks the fraction that may carry over.
        let [seconds, _] = split(true_time_ns() + self.offset_ns());
        if address != 0 {
            tracee.write_words(address, &[seconds])?;
        }
        tracee.set(&[(Register::Result, seconds)])
    }

    fn translate(&mut self, tracee: Tracee, call: &Call) -> io::Result<Option<Pending>> {
        let timeout = Timeout::of(tracee, call)?;
        if call.number == call::TIMER_SETTIME {
            self.timers.note(tracee, call, timeout.is_some())?;
        }
        // Also without an offset, since a jump must find the wait.
        match timeout {
            Some(timeout) => timeout.translate(tracee, call, self.offset_ns()),
            None => Ok(None),
        }
    }

    fn offset_ns(&self) -> i128 {
        self.page.offset_ns.load(Ordering::SeqCst).into()
    }

    fn unless_failed(
        &mut self,
        tracee: Tracee,
        next: io::Result<Option<Pending>>,
    ) -> Option<Pending> {
        next.unwrap_or_else(|error| {
            if !tracee.is_killed() && self.unpatched.len() < UNPATCHED_MAX {
                self.unpatched.insert(format!("{}: {error}", tracee.name()));
            }
            None
        })
    }
}

/// Waits for the next tick of the clock that gives files their times, which then tells earlier files from later ones.
fn next_tick_ns() -> i128 {
    let begun_ns = true_time_ns();
    loop {
        let time = clock_gettime(ClockId::RealtimeCoarse);
        let time_ns = join(time.tv_sec.cast_unsigned(), time.tv_nsec.cast_unsigned());
        // The true clock may be set back meanwhile.
        if time_ns > begun_ns || true_time_ns() < begun_ns {
            return time_ns;
        }
        thread::sleep(Duration::from_micros(500));
    }
}

fn true_time_ns() -> i128 {
    let time = UNIX_EPOCH.elapsed().unwrap_or_default();
    time.as_nanos().cast_signed()
}

fn join(seconds: u64, nanoseconds: u64) -> i128 {
    i128::from(seconds) * SECOND_NS + i128::from(nanoseconds)
}

/// The words of a `timespec`. It is valid, and never zero, which would disarm a timer.
fn split(time_ns: i128) -> [u64; 2] {
    let time_ns = time_ns.max(1);
    [time_ns / SECOND_NS, time_ns % SECOND_NS]
        .map(|part| i64::try_from(part).unwrap_or(i64::MAX).cast_unsigned())
}
