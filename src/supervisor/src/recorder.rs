//! Saves the crash states of a running node, and restores them.
//!
//! The folder as it is gives the state of a kill. The model of the disk gives those of power losses.

mod archive;
use crate::attributes;
mod restore;
mod sampling;
mod scan;

use std::{
    fs, io,
    ops::Range,
    path::{Path, PathBuf},
    rc::Rc,
    time::{Duration, Instant},
};

use rustix::{
    io::Errno,
    process::{Pid, test_kill_process},
};

pub(crate) use self::sampling::Sample;
use self::{
    archive::{Archive, Id},
    restore::Restore,
    sampling::{STALL, Sampler},
    scan::Scanned,
};
use crate::{
    FileCall, Loss, Undone,
    disk::Disk,
    states::{Moment, Recorded, Recording, Restored, State, monotonic_time},
    tracee::Tracee,
};

/// A recording ends when saving its states has held the node for so long, since its requests and its start have deadlines.
const SAVING_MAX: Duration = Duration::from_secs(10);
/// The number of torn losses at one moment, and that of reordered ones.
const PARTIAL_LOSSES: u64 = 4;

/// The states of one node.
#[derive(Debug)]
pub(crate) struct Recorder {
    /// The folder of the node, without symbolic links.
    root: PathBuf,
    archive: Archive,
    scanned: Scanned,
    states: Vec<Saved>,
    /// The processes that the last restored state may name.
    earlier_processes: Rc<[Pid]>,
    current: Option<Current>,
}

#[derive(Debug)]
struct Saved {
    root: Id,
    /// For a kill, what a power loss would have left instead.
    durable: Option<Id>,
    undone: Option<Undone>,
    processes: Rc<[Pid]>,
}

/// A recording that has not been ended.
#[derive(Debug)]
struct Current {
    recording: Recording,
    sampler: Sampler,
    saving: Duration,
    stalled: Duration,
    result: Recorded,
}

impl Recorder {
    pub(crate) fn new(data: &Path) -> io::Result<Self> {
        let root = fs::canonicalize(data.parent().unwrap_or(data))?;
        Ok(Self {
            archive: Archive::new(&root)?,
            scanned: Scanned::default(),
            states: Vec::new(),
            earlier_processes: Rc::default(),
            current: None,
            root,
        })
    }

    pub(crate) fn begin(&mut self, recording: Recording) {
        self.current = Some(Current {
            recording,
            sampler: Sampler::new(recording.stalls),
            saving: Duration::ZERO,
            stalled: Duration::ZERO,
            result: Recorded::default(),
        });
    }

    pub(crate) fn end(&mut self) -> Recorded {
        self.current.take().map(|it| it.result).unwrap_or_default()
    }

    pub(crate) fn is_recording(&self) -> bool {
        let current = self.current.as_ref();
        current.is_some_and(|it| it.result.obstacle.is_none())
    }

    pub(crate) fn held_for(&self) -> Duration {
        let current = self.current.as_ref();
        current.map_or(Duration::ZERO, |it| it.saving + it.stalled)
    }

    /// The thread that has begun the current stall, and its end.
    pub(crate) fn stall(&self) -> Option<(Tracee, Instant)> {
        self.current.as_ref()?.sampler.stall
    }

    pub(crate) fn end_stall(&mut self) {
        if let Some(current) = &mut self.current {
            current.sampler.stall = None;
            current.stalled += STALL;
        }
    }

    /// Whether this call must wait for the end of a stall.
    pub(crate) fn stalls(&mut self, tracee: Tracee, call: FileCall, path: &Path) -> bool {
        self.sampler()
            .is_some_and(|it| it.stall.is_some() || it.begin_stall(tracee, call, path))
    }

    pub(crate) fn sampler(&mut self) -> Option<&mut Sampler> {
        self.current.as_mut().map(|it| &mut it.sampler)
    }

    /// A start may write anywhere, as it does the same each time.
    pub(crate) fn follows_writes(&self) -> bool {
        let current = self.current.as_ref();
        current.is_some_and(|it| !it.recording.is_recovery)
    }

    /// Gives up if the node keeps state that its folder does not have.
    pub(crate) fn note_write(&mut self, file: &Path) {
        let is_stored = !file.starts_with("/proc") && !file.starts_with("/sys");
        if is_stored && !file.starts_with(&self.root) {
            self.give_up(format!("it writes {}, outside its folder", file.display()));
        }
    }

    /// Ends the recording, and drops its moments.
    pub(crate) fn give_up(&mut self, reason: String) {
        if let Some(current) = &mut self.current {
            current.result.moments.clear();
            current.result.obstacle = Some(reason);
        }
    }

    /// Saves the states of a `sample`. The `processes` of the node stand still `since` then, unless that is an error.
    pub(crate) fn save(
        &mut self,
        disk: &mut Disk,
        sample: &Sample,
        since: Instant,
        processes: io::Result<Vec<Pid>>,
    ) {
        let Some(recording) = self.current.as_ref().map(|it| it.recording) else {
            return;
        };
        // A file has the most unsynced writes before its sync. One without a sync may have synchronous writes.
        let may_tear = !recording.is_recovery
            && matches!(
                (sample.call.call, sample.is_after),
                (FileCall::Syncs, false) | (FileCall::Writes, true)
            );
        // With the same seeds, the state after a write equals that before its sync.
        let seed = recording.losses.map(|it| it ^ disk.writes() << 8);
        let seeds = seed.filter(|_| may_tear).into_iter();
        let seeds = seeds.flat_map(|seed| (0..PARTIAL_LOSSES).map(move |it| seed ^ it));
        let partial = seeds.flat_map(|it| [Loss::Torn(it), Loss::Reordered(it)]);
        let losses: Vec<Loss> = seed.map(|_| Loss::All).into_iter().chain(partial).collect();
        let states = processes.and_then(|it| self.save_states(disk, &losses, it));

        let current = self.current.as_mut().expect("it was there above");
        current.saving += since.elapsed();
        match states {
            Ok(states) => current.result.moments.push(Moment {
                call: sample.call.clone(),
                is_after: sample.is_after,
                has_stalled: sample.has_stalled,
                at: monotonic_time(),
                states,
            }),
            Err(error) => current.result.obstacle = Some(error.to_string()),
        }
        if current.saving > SAVING_MAX {
            let reason = format!("saving its states has held it for {SAVING_MAX:?}");
            current.result.obstacle.get_or_insert(reason);
        }
    }

    pub(crate) fn restore(&mut self, disk: &mut Disk, number: usize) -> io::Result<Restored> {
        let saved = self.states.get(number).ok_or(io::ErrorKind::NotFound)?;
        let is_in_use = |id: &Pid| test_kill_process(*id) != Err(Errno::SRCH);
        if saved.processes.iter().any(is_in_use) {
            return Ok(Restored::IdInUse);
        }
        self.scanned
            .renew(&self.root, disk.mapped(), &mut self.archive)?;
        disk.reset();
        let durable = saved.durable.unwrap_or(saved.root);
        let root = &self.root;
        self.change(root, Some(self.scanned.root), durable, &mut |_, _| Ok(()))?;
        let mut unsynced = |path: &Path, range| disk.enter_own_write(path, range);
        self.change(root, Some(durable), saved.root, &mut unsynced)?;
        self.earlier_processes = Rc::clone(&saved.processes);
        Ok(Restored::Done(saved.undone.clone()))
    }

    /// Writes the folder `data` of a state to `target`.
    pub(crate) fn export(&self, number: usize, data: &Path, target: &Path) -> io::Result<()> {
        let saved = self.states.get(number).ok_or(io::ErrorKind::NotFound)?;
        // A hard link may lead to another part of the state.
        let scratch = tempfile::tempdir_in(target.parent().unwrap_or(target))?;
        let root = scratch.path().join("state");
        self.change(&root, None, saved.root, &mut |_, _| Ok(()))?;
        fs::rename(root.join(data.file_name().unwrap_or_default()), target)
    }

    fn change(
        &self,
        root: &Path,
        present: Option<Id>,
        wanted: Id,
        on_write: &mut dyn FnMut(&Path, Range<u64>) -> io::Result<()>,
    ) -> io::Result<()> {
        let archive = &self.archive;
        let mut restore = Restore {
            archive,
            root,
            on_write,
        };
        restore.change(root, present, wanted)
    }

    /// The state of a kill, and those of the `losses`. A partial loss is left out if it equals an earlier state.
    fn save_states(
        &mut self,
        disk: &mut Disk,
        losses: &[Loss],
        mut processes: Vec<Pid>,
    ) -> io::Result<Vec<State>> {
        self.scanned
            .renew(&self.root, disk.mapped(), &mut self.archive)?;
        let mut all = vec![(None, self.scanned.root, None)];
        if !losses.is_empty() {
            disk.catch_up();
        }
        for loss in losses {
            let (root, undone) = self.save_loss(disk, *loss)?;
            if *loss == Loss::All
                || all
                    .iter()
                    .all(|(_, other, _)| self.archive.digest(*other) != self.archive.digest(root))
            {
                all.push((Some(*loss), root, Some(undone)));
            }
        }
        processes.extend(self.earlier_processes.iter());
        let processes: Rc<[Pid]> = processes.into();
        let durable = all.get(1).map(|(_, root, _)| *root);
        let states = all.into_iter().map(|(loss, root, undone)| {
            self.states.push(Saved {
                root,
                durable: durable.filter(|_| loss.is_none()),
                undone,
                processes: Rc::clone(&processes),
            });
            State {
                number: self.states.len() - 1,
                loss,
                content: self.archive.digest(root),
            }
        });
        Ok(states.collect())
    }

    fn save_loss(&mut self, disk: &Disk, loss: Loss) -> io::Result<(Id, Undone)> {
        let mut root = self.scanned.root;
        let undone = disk.foresee(loss, &mut |rollback| {
            // It has been moved out of the folder.
            let Some((path, id)) = self.scanned.find(rollback.file) else {
                return Ok(0);
            };
            let (id, bytes) = self.archive.add_undone(id, rollback)?;
            root = self.archive.add_replaced(root, path, id);
            Ok(bytes)
        })?;
        Ok((root, undone))
    }
}
