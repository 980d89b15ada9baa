//! Holds all threads of the node while its recorder saves the states of one moment.

use std::{
    io,
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use rustix::process::{Pid, PidfdFlags, pidfd_open};

use super::{State, Tracer};
use crate::{
    FileCall, SupervisorError,
    abi::call,
    disk::{Cut, Disk, Inspected, Operation},
    error::During as _,
    recorder::{Recorder, Sample, Still},
    states::{Aftermath, FileChange, Recorded, Recording, Restored},
    sys::{self, Control},
    tracee::Tracee,
};

/// A thread first finishes its call, which may be a large sync.
const STILL_WITHIN: Duration = Duration::from_secs(10);

/// A call that a recording has seen begin.
#[derive(Debug)]
pub(super) struct Entered {
    call: FileCall,
    path: PathBuf,
    pub(super) was_chosen: bool,
}

impl Tracer {
    pub(crate) fn record(&mut self, recording: Recording) -> Result<(), SupervisorError> {
        self.recorder("record states")?.begin(recording);
        self.give_up_if_unsure();
        Ok(())
    }

    pub(crate) fn held_for(&self) -> Duration {
        let recorder = self.recorder.as_ref();
        recorder.map_or(Duration::ZERO, Recorder::held_for)
    }

    pub(crate) fn end_recording(&mut self) -> io::Result<Recorded> {
        self.give_up_if_unsure();
        let stall = self.recorder.as_ref().and_then(Recorder::stall);
        let recorded = self.recorder.as_mut().map(Recorder::end);
        if stall.is_some() {
            self.release_held(None)?;
        }
        Ok(Recorded {
            calls: self.points.counts(),
            mapped: self
                .disk
                .as_ref()
                .map_or_default(|it| it.writable_mappings.clone()),
            outside: self.disk.as_mut().map_or_default(Disk::take_outside),
            ..recorded.unwrap_or_default()
        })
    }

    pub(crate) fn restore(&mut self, number: usize) -> Result<Restored, SupervisorError> {
        const ACTION: &str = "restore a state";
        self.kill_all().during(ACTION)?;
        let parts = self.recorder.as_mut().zip(self.disk.as_mut());
        let (recorder, disk) = parts.ok_or(io::ErrorKind::NotFound).during(ACTION)?;
        let restored = recorder.restore(disk, number, &mut self.boot_id);
        restored.during(ACTION)
    }

    pub(crate) fn export(
        &self,
        number: usize,
        target: &Path,
    ) -> Result<Aftermath, SupervisorError> {
        const ACTION: &str = "copy a state";
        let parts = self.recorder.as_ref().zip(self.disk.as_ref());
        let (recorder, disk) = parts.ok_or(io::ErrorKind::NotFound).during(ACTION)?;
        recorder.export(number, disk.data(), target).during(ACTION)
    }

    pub(crate) fn save_folder(&mut self, folder: &Path) -> Result<usize, SupervisorError> {
        const ACTION: &str = "save a folder";
        let is_real = self.disk(ACTION)?.data() == folder;
        self.recorder(ACTION)?
            .save_folder(folder, is_real)
            .during(ACTION)
    }

    pub(crate) fn save_end(&mut self) -> Result<Vec<crate::State>, SupervisorError> {
        const ACTION: &str = "save the last states";
        self.kill_all().during(ACTION)?;
        let parts = self.recorder.as_mut().zip(self.disk.as_mut());
        let (recorder, disk) = parts.ok_or(io::ErrorKind::NotFound).during(ACTION)?;
        disk.on_end();
        let still = Still {
            processes: Vec::new(),
            boot_id: None,
            cut: None,
        };
        recorder.save_end(disk, still).during(ACTION)
    }

    pub(crate) fn place(
        &mut self,
        number: usize,
        target: &Path,
    ) -> Result<Aftermath, SupervisorError> {
        const ACTION: &str = "write a state";
        self.recorder(ACTION)?.place(number, target).during(ACTION)
    }

    pub(crate) fn compare(
        &mut self,
        base: Option<usize>,
        number: usize,
    ) -> Result<Vec<FileChange>, SupervisorError> {
        const ACTION: &str = "compare states";
        self.recorder(ACTION)?.compare(base, number).during(ACTION)
    }

    fn recorder(&mut self, action: &str) -> Result<&mut Recorder, SupervisorError> {
        let recorder = match self.recorder.take() {
            Some(recorder) => recorder,
            None => Recorder::new(self.disk(action)?).during(action)?,
        };
        Ok(self.recorder.insert(recorder))
    }

    /// The call that has begun the stall comes first, so that its state is the one of the stall.
    pub(crate) fn end_due_stall(&mut self) -> io::Result<()> {
        if let Some(recorder) = &mut self.recorder
            && let Some((first, end)) = recorder.stall()
            && end <= Instant::now()
        {
            recorder.end_stall();
            self.release_held(Some(first))?;
        }
        Ok(())
    }

    pub(super) fn active_recorder(&mut self) -> Option<&mut Recorder> {
        self.recorder.as_mut().filter(|it| it.is_recording())
    }

    /// A write of a server outside its folder also voids the moments of a recording that has reached a limit.
    pub(super) fn note_write(&mut self, tracee: Tracee, operation: &Operation) {
        let Some(disk) = &mut self.disk else {
            return;
        };
        if disk.copy().is_some() {
            disk.note_outside_write(tracee, operation);
        } else if let Some(recorder) = self.recorder.as_mut().filter(|it| it.follows_writes()) {
            recorder.note_write(disk, tracee, operation);
        }
    }

    /// The `caller` is stopped before `call`. Returns what [`Tracer::record_exit`] needs.
    pub(super) fn record_entry(&mut self, caller: Tracee, call: &Inspected) -> Option<Entered> {
        let (kind, path) = call.point.as_ref()?;
        let recorder = self.recorder.as_mut().filter(|it| it.is_recording())?;
        let pages = self.disk.as_ref()?.pages_at_stake(call);
        let sample = recorder.sampler()?.before(*kind, path, pages);
        if let Some(sample) = &sample {
            self.save_states(caller, sample, None);
        }
        Some(Entered {
            call: *kind,
            path: path.clone(),
            was_chosen: sample.is_some(),
        })
    }

    /// The `caller` is stopped after a call that has succeeded.
    pub(super) fn record_exit(&mut self, caller: Tracee, entered: &Entered, cut: Option<&Cut>) {
        let sampler = self.active_recorder().and_then(Recorder::sampler);
        let sample =
            sampler.and_then(|it| it.after(entered.call, &entered.path, entered.was_chosen));
        if let Some(sample) = &sample {
            self.save_states(caller, sample, cut);
        }
    }

    fn save_states(&mut self, caller: Tracee, sample: &Sample, cut: Option<&Cut>) {
        let since = Instant::now();
        let processes = self.stop_others(caller).map(|()| self.processes());
        let still = processes.map(|processes| Still {
            processes,
            boot_id: self.boot_id,
            cut,
        });
        if let Some((recorder, disk)) = self.recorder.as_mut().zip(self.disk.as_mut()) {
            recorder.save(disk, sample, since, still);
        }
    }

    /// Returns when no thread is within a file call, or can store through a mapping.
    ///
    /// The main loop later finds their stops, and lets them go on.
    fn stop_others(&mut self, caller: Tracee) -> io::Result<()> {
        let mut moving = Vec::new();
        for (tracee, thread) in &mut self.threads {
            let is_held = matches!(thread.state, State::Held | State::AtPoint(_));
            if *tracee != caller
                && !is_held
                && sys::control(tracee.0, Control::Interrupt, 0).is_ok()
            {
                thread.is_interrupted = true;
                moving.push(*tracee);
            }
        }
        let deadline = Instant::now() + STILL_WITHIN;
        for tracee in moving {
            while !is_still(tracee) {
                if Instant::now() > deadline {
                    let text = format!("one of its threads did not stop in {STILL_WITHIN:?}");
                    return Err(io::Error::other(text));
                }
                thread::sleep(Duration::from_micros(50));
            }
        }
        Ok(())
    }

    fn processes(&self) -> Vec<Pid> {
        // Only the first thread of a process has such a descriptor.
        let is_process = |id: &Pid| pidfd_open(*id, PidfdFlags::empty()).is_ok();
        let threads = self.threads.keys().map(|it| it.0);
        threads.filter(is_process).collect()
    }

    fn give_up_if_unsure(&mut self) {
        let of_disk = self.disk.as_ref().and_then(Disk::why_not_recorded);
        let of_syncs = (!self.syncs.is_normal()).then_some("its disk is slow or fails");
        let unseen = self.blind_spots.unseen.first();
        let of_calls = unseen.map(|call| format!("it has called {call}"));
        if let Some(reason) = of_disk.or(of_syncs).map(str::to_owned).or(of_calls)
            && let Some(recorder) = &mut self.recorder
        {
            recorder.give_up(reason);
        }
    }
}

/// Whether an interrupted thread has stopped or ended, or waits for a thread that has.
fn is_still(tracee: Tracee) -> bool {
    let stat = tracee.text("stat").unwrap_or_default();
    let state = stat.rsplit_once(") ").and_then(|it| it.1.chars().next());
    match state {
        Some('R' | 'S') => false,
        Some('D') => {
            let call = tracee.text("syscall").unwrap_or_default();
            let number = call.split(' ').next().and_then(|it| it.parse().ok());
            number.is_some_and(|it| call::FORKS_AND_EXECS.contains(&it))
        }
        _ => true,
    }
}
