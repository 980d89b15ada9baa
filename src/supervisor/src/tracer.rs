//! The state of a node under its supervisor, and the harness's requests about it.

mod file_calls;
mod recording;
mod stops;

use std::{
    collections::HashMap,
    io,
    time::{Duration, Instant},
};

use libc::{
    PTRACE_O_EXITKILL, PTRACE_O_TRACECLONE, PTRACE_O_TRACEEXEC, PTRACE_O_TRACEFORK,
    PTRACE_O_TRACESECCOMP, PTRACE_O_TRACESYSGOOD, PTRACE_O_TRACEVFORK,
};
use rustix::{
    io::Errno,
    process::{Pid, Signal, WaitOptions, kill_process},
};

use crate::{
    CrashPoint, Loss, Scope, SupervisorError, Syncs, Undone,
    boot::{self, BootId},
    clock::{self, Clock},
    disk::Disk,
    error::During as _,
    model::BlindSpots,
    notification::Mark,
    points::Points,
    recorder::Recorder,
    restart,
    syncs::SyncQueue,
    sys::{self, Control},
    tracee::Tracee,
};

const OPTIONS: i32 = PTRACE_O_EXITKILL
    | PTRACE_O_TRACECLONE
    | PTRACE_O_TRACEFORK
    | PTRACE_O_TRACEVFORK
    | PTRACE_O_TRACEEXEC
    | PTRACE_O_TRACESECCOMP
    | PTRACE_O_TRACESYSGOOD;

/// Traces all processes of one node.
#[derive(Debug)]
pub(crate) struct Tracer {
    threads: HashMap<Tracee, Thread>,
    disk: Option<Disk>,
    clock: Option<Clock>,
    pub(crate) syncs: SyncQueue,
    pub(crate) points: Points,
    /// From its first recording on.
    recorder: Option<Recorder>,
    pub(crate) blind_spots: BlindSpots,
    /// `None` while the node has that of the machine.
    boot_id: Option<BootId>,
    /// When the power was cut, until the undo.
    frozen: Option<Instant>,
}

#[derive(Debug, Default)]
struct Thread {
    /// Stopped by a signal.
    is_paused: bool,
    /// Interrupted for a recording, which it must not notice.
    is_interrupted: bool,
    state: State,
    /// From the entry of a marked call to its exit.
    mark: Option<Mark>,
}

#[derive(Debug, Default)]
enum State {
    #[default]
    Running,
    /// Kept at the entry of a call, by a slow sync or a power cut.
    Held,
    AtPoint(file_calls::AtPoint),
    // The others also stop at the next entry or exit of any call.
    /// Its notification was interrupted, so that the call can be marked.
    Diverted,
    Disk(Box<file_calls::Exit>),
    Clock(clock::Pending),
    Boot(boot::Pending),
    Restart(restart::Wait),
}

impl Tracer {
    pub(crate) fn new(scope: &Scope) -> Result<Self, SupervisorError> {
        let clock = scope.clock.then(Clock::new).transpose();
        Ok(Self {
            threads: HashMap::new(),
            disk: scope.data.clone().map(|data| Disk::new(data, scope)),
            clock: clock.during("prepare a clock")?,
            syncs: SyncQueue::default(),
            points: Points::default(),
            recorder: None,
            blind_spots: BlindSpots::default(),
            boot_id: None,
            frozen: None,
        })
    }

    /// Returns whether the node has a boot id of its own.
    pub(crate) fn seize(&mut self, process: Pid) -> io::Result<bool> {
        if self.frozen.is_some() {
            return Err(Errno::BUSY.into());
        }
        sys::control(process, Control::Seize, OPTIONS)?;
        self.threads.insert(Tracee(process), Thread::default());
        if let Some(disk) = &mut self.disk {
            disk.on_start(Tracee(process));
        }
        Ok(self.boot_id.is_some())
    }

    pub(crate) fn freeze(&mut self) -> Result<(), SupervisorError> {
        self.disk("cut the power")?;
        self.frozen.get_or_insert_with(Instant::now);
        Ok(())
    }

    pub(crate) fn undo(&mut self, loss: Loss) -> Result<Undone, SupervisorError> {
        self.disk("undo unsynced writes")?;
        let cut = self.frozen.take().unwrap_or_else(Instant::now);
        let has_run = !self.threads.is_empty();
        self.kill_all().during("end the node's processes")?;
        self.boot_id = Some(BootId::new());
        let disk = self.disk("undo unsynced writes")?;
        if has_run {
            disk.on_end();
        }
        let undone = disk.undo(cut, loss)?;
        self.blind_spots.incomplete.clone_from(&undone.incomplete);
        Ok(undone)
    }

    pub(crate) fn arm(&mut self, point: CrashPoint) -> Result<(), SupervisorError> {
        self.disk("arm a crash point")?;
        self.points.arm(point)
    }

    /// The time until [`release_syncs`](Self::release_syncs), [`end_due_stall`](Self::end_due_stall) or [`tick`](Self::tick) has work.
    pub(crate) fn next_work(&self) -> Option<Duration> {
        let release = self.syncs.next_due().filter(|_| !self.holds_syncs());
        let disk = self.disk.as_ref().filter(|_| self.frozen.is_none());
        let stall = self.recorder.as_ref().and_then(Recorder::stall);
        release
            .into_iter()
            .chain(stall.map(|(_, end)| end.saturating_duration_since(Instant::now())))
            .chain(disk.and_then(Disk::next_tick))
            .min()
    }

    pub(crate) fn tick(&mut self) {
        if let Some(disk) = self.disk.as_mut().filter(|_| self.frozen.is_none()) {
            disk.tick();
        }
    }

    pub(crate) fn forget(&mut self) {
        if let Some(disk) = &mut self.disk {
            disk.forget();
        }
    }

    pub(crate) fn set_syncs(&mut self, syncs: Syncs) -> Result<u64, SupervisorError> {
        if syncs != Syncs::Normal {
            self.disk("change syncs")?;
        }
        Ok(self.change_syncs(syncs))
    }

    fn change_syncs(&mut self, syncs: Syncs) -> u64 {
        if let Some(disk) = &mut self.disk {
            disk.set_failing(syncs == Syncs::Failing);
        }
        self.syncs.set(syncs)
    }

    pub(crate) fn clock(&mut self) -> Result<&mut Clock, SupervisorError> {
        let missing = || io::Error::other("it was started without a clock");
        let clock = self.clock.as_mut().ok_or_else(missing);
        clock.during("control the clock")
    }

    pub(crate) fn set_clock(&mut self, offset_ns: i64) -> Result<(), SupervisorError> {
        let threads: Vec<Tracee> = self.threads.keys().copied().collect();
        self.clock()?.set(offset_ns, threads.into_iter())?;
        for (tracee, thread) in &self.threads {
            let waits = matches!(thread.state, State::Clock(clock::Pending::Restore(..)));
            if waits || self.must_move_timer(*tracee) {
                // It may have been killed.
                let _ = sys::control(tracee.0, Control::Interrupt, 0);
            }
        }
        Ok(())
    }

    fn must_move_timer(&self, tracee: Tracee) -> bool {
        self.clock.as_ref().is_some_and(|it| it.needs(tracee))
    }

    /// A held thread counts as paused once the signal is there: it will stop before it runs any code of its own.
    pub(crate) fn is_paused(&self, process: u32) -> bool {
        let threads = self.threads_of(process);
        let is_signalled = threads.iter().any(|(tracee, thread)| {
            thread.is_some_and(|thread| thread.is_paused) || tracee.has_pending_stop()
        });
        let is_still = |thread: &Thread| {
            thread.is_paused
                || is_signalled && matches!(thread.state, State::Held | State::AtPoint(_))
        };
        threads
            .iter()
            .all(|(_, thread)| thread.is_some_and(is_still))
    }

    pub(crate) fn is_resumed(&self, process: u32) -> bool {
        let mut threads = self.threads_of(process).into_iter();
        !threads.any(|(_, thread)| thread.is_some_and(|thread| thread.is_paused))
    }

    /// A new thread has no state before its first stop.
    fn threads_of(&self, process: u32) -> Vec<(Tracee, Option<&Thread>)> {
        let process = i32::try_from(process).ok().and_then(Pid::from_raw);
        let threads = process.map_or_default(|process| Tracee(process).live_threads());
        let with_state = |tracee| (tracee, self.threads.get(&tracee));
        threads.into_iter().map(with_state).collect()
    }

    pub(crate) fn disk(&mut self, action: &str) -> Result<&mut Disk, SupervisorError> {
        let missing = || io::Error::other("it was started without a data folder");
        self.disk.as_mut().ok_or_else(missing).during(action)
    }

    /// Returns when no traced thread is left, so no write is still in progress.
    fn kill_all(&mut self) -> io::Result<()> {
        for (tracee, _) in self.threads.drain() {
            self.syncs.remove(tracee);
            // The id of a thread that called exec vanishes without notice, and may be in use again.
            if tracee.is_traced() {
                let _ = kill_process(tracee.0, Signal::KILL);
            }
        }
        while let Some((tracee, status)) = stops::next_event(WaitOptions::empty())? {
            // A process that was forked just before.
            if status.stopped() {
                let _ = kill_process(tracee.0, Signal::KILL);
            }
        }
        Ok(())
    }
}
