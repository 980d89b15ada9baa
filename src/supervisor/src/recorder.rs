//! Saves the crash states of a running node, and restores them.
//!
//! The folder as it is gives the state of a kill. The model of the disk gives those of power losses.

mod archive;
mod compare;
mod placed;
mod restore;
mod sampling;
mod scan;
mod tree;

use std::{
    borrow::Cow,
    collections::HashSet,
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
    placed::Placed,
    restore::Restore,
    sampling::{STALL, Sampler},
    scan::Scanned,
    tree::Tree,
};
use crate::{
    FileCall, Loss, Undone,
    boot::BootId,
    disk::{Cut, Disk, NameChange, Operation},
    states::{Aftermath, FileChange, Moment, Recorded, Recording, Restored, State, monotonic_time},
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
    /// Whether the node is a single command, which has no deadline, and may write anywhere.
    is_of_command: bool,
    archive: Archive,
    scanned: Scanned,
    states: Vec<Saved>,
    /// The processes that the last restored state may name.
    earlier_processes: Rc<[Pid]>,
    current: Option<Current>,
    placed: Placed,
}

#[derive(Debug)]
struct Saved {
    root: Id,
    /// For a kill, the same names with only the synced contents.
    durable: Option<Id>,
    aftermath: Aftermath,
    processes: Rc<[Pid]>,
    boot_id: Option<BootId>,
}

/// A node whose threads all stand still.
pub(crate) struct Still<'a> {
    pub(crate) processes: Vec<Pid>,
    pub(crate) boot_id: Option<BootId>,
    /// Of the write that has just ended.
    pub(crate) cut: Option<&'a Cut>,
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
    pub(crate) fn new(disk: &Disk) -> io::Result<Self> {
        let home = disk.data().parent().unwrap_or(disk.data());
        let root = fs::canonicalize(disk.copy().unwrap_or(home))?;
        Ok(Self {
            is_of_command: disk.copy().is_some(),
            placed: Placed::default(),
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
            sampler: Sampler::new(recording, self.is_of_command),
            saving: Duration::ZERO,
            stalled: Duration::ZERO,
            result: Recorded::default(),
        });
    }

    pub(crate) fn end(&mut self) -> Recorded {
        self.current.take().map_or_default(|it| Recorded {
            total_calls: it.sampler.total_calls,
            sampled_calls: it.sampler.total_calls - it.sampler.skipped,
            ..it.result
        })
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

    /// A server may keep state outside its folder, so its recording gives up at a write there.
    pub(crate) fn note_write(&mut self, disk: &Disk, tracee: Tracee, operation: &Operation) {
        if let Operation::Write(_) = operation
            && let Some(file) = disk.written_file(tracee, operation)
            && !file.starts_with(&self.root)
        {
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

    /// Saves the states of a `sample`. The node stands `still` `since` then, unless that is an error.
    pub(crate) fn save(
        &mut self,
        disk: &mut Disk,
        sample: &Sample,
        since: Instant,
        still: io::Result<Still<'_>>,
    ) {
        let Some(recording) = self.current.as_ref().map(|it| it.recording) else {
            return;
        };
        // The files before a call are those after the last one. They differ for clients, which a command lacks, or by stores to a mapping.
        if self.is_of_command && !sample.is_after && sample.call.call != FileCall::Syncs {
            return;
        }
        // A file has the most unsynced writes before its sync. One without a sync may have synchronous writes.
        let may_tear = !recording.is_recovery
            && matches!(
                (sample.call.call, sample.is_after),
                (FileCall::Syncs, false) | (FileCall::Writes, true)
            );
        let losses = losses_of(recording, disk, may_tear);
        let states = still.and_then(|it| self.save_states(disk, &losses, it));

        let current = self.current.as_mut().expect("it was there above");
        current.saving += since.elapsed();
        current.sampler.is_complete &= current.saving < recording.complete_for;
        match states {
            Ok(states) => current.result.moments.push(Moment {
                call: sample.call.clone(),
                target: sample
                    .is_after
                    .then(|| disk.last_target(&sample.call))
                    .flatten(),
                is_after: sample.is_after,
                has_stalled: sample.has_stalled,
                at: monotonic_time(),
                states,
            }),
            Err(error) => current.result.obstacle = Some(error.to_string()),
        }
        if current.saving > SAVING_MAX && !self.is_of_command {
            let reason = format!("saving its states has held it for {SAVING_MAX:?}");
            current.result.obstacle.get_or_insert(reason);
        }
    }

    /// Also sets the `boot_id` of the node.
    pub(crate) fn restore(
        &mut self,
        disk: &mut Disk,
        number: usize,
        boot_id: &mut Option<BootId>,
    ) -> io::Result<Restored> {
        let saved = self.states.get(number).ok_or(io::ErrorKind::NotFound)?;
        let is_in_use = |id: &Pid| test_kill_process(*id) != Err(Errno::SRCH);
        if saved.processes.iter().any(is_in_use) {
            return Ok(Restored::IdInUse);
        }
        self.scanned
            .renew(&self.root, &[], &disk.mapped, &mut self.archive)?;
        let present = self.scanned.save_for_restore(&mut self.archive);
        disk.reset();
        let durable = saved.durable.unwrap_or(saved.root);
        let root = &self.root;
        self.change(root, Some(present), durable, &mut |_, _| Ok(()))?;
        let mut unsynced = |path: &Path, range| disk.enter_own_write(path, range);
        self.change(root, Some(durable), saved.root, &mut unsynced)?;
        self.earlier_processes = Rc::clone(&saved.processes);
        *boot_id = saved.boot_id;
        Ok(Restored::Done(saved.aftermath.undone.clone()))
    }

    /// Writes the folder `data` of a state to `target`.
    pub(crate) fn export(
        &self,
        number: usize,
        data: &Path,
        target: &Path,
    ) -> io::Result<Aftermath> {
        let saved = self.states.get(number).ok_or(io::ErrorKind::NotFound)?;
        // A hard link may lead to another part of the state.
        let scratch = tempfile::tempdir_in(target.parent().unwrap_or(target))?;
        let root = scratch.path().join("state");
        self.change(&root, None, saved.root, &mut |_, _| Ok(()))?;
        fs::rename(root.join(data.file_name().unwrap_or_default()), target)?;
        Ok(saved.aftermath.clone())
    }

    /// Saves the states of a crash now, at no call.
    pub(crate) fn save_end(&mut self, disk: &mut Disk, still: Still<'_>) -> io::Result<Vec<State>> {
        let recording = self.current.as_ref().map_or_default(|it| it.recording);
        self.save_states(disk, &losses_of(recording, disk, true), still)
    }

    /// Saves another `folder` as a state, and returns its number. A folder that `is_real` belongs
    /// to the user, and is not changed in any way.
    pub(crate) fn save_folder(&mut self, folder: &Path, is_real: bool) -> io::Result<usize> {
        let mut scanned = Scanned::default();
        scanned.is_real = is_real;
        scanned.renew(folder, &[], &HashSet::new(), &mut self.archive)?;
        self.states.push(Saved {
            root: scanned.tree.save(&mut self.archive),
            durable: None,
            aftermath: Aftermath::default(),
            processes: Rc::default(),
            boot_id: None,
        });
        Ok(self.states.len() - 1)
    }

    /// Gives the folder `target` a state.
    pub(crate) fn place(&mut self, number: usize, target: &Path) -> io::Result<Aftermath> {
        let saved = self.states.get(number).ok_or(io::ErrorKind::NotFound)?;
        self.placed.place(&self.archive, target, saved.root)?;
        Ok(saved.aftermath.clone())
    }

    /// The files of the state `number` that may differ from those of the state `base`.
    pub(crate) fn compare(
        &self,
        base: Option<usize>,
        number: usize,
    ) -> io::Result<Vec<FileChange>> {
        let root = |number: usize| {
            let saved = self.states.get(number);
            saved.map(|it| it.root).ok_or(io::ErrorKind::NotFound)
        };
        let base = base.map(root).transpose()?;
        Ok(compare::changes(&self.archive, base, root(number)?))
    }

    fn change(
        &self,
        root: &Path,
        present: Option<Id>,
        wanted: Id,
        on_write: &mut dyn FnMut(&Path, Range<u64>) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut restore = Restore {
            archive: &self.archive,
            root,
            on_write,
        };
        restore.change(root, present, wanted)
    }

    /// The states of a kill, and those of the `losses`. Beside the first of each, a state is left out if it equals an earlier one.
    fn save_states(
        &mut self,
        disk: &mut Disk,
        losses: &[Loss],
        mut still: Still<'_>,
    ) -> io::Result<Vec<State>> {
        let mut deleted = Vec::new();
        if !losses.is_empty() {
            disk.catch_up();
            let names = disk.names_at_stake(Loss::All);
            deleted.extend(names.filter_map(NameChange::deleted));
        }
        self.scanned
            .renew(&self.root, &deleted, &disk.mapped, &mut self.archive)?;
        still.processes.extend(self.earlier_processes.iter());
        let processes: Rc<[Pid]> = still.processes.into();
        let whole = self.scanned.tree.save(&mut self.archive);
        let mut states: Vec<State> = Vec::new();
        let disk = &*disk;
        let mut add = |this: &mut Self, root, loss: Option<(Loss, Undone)>| {
            let (loss, undone) = loss.unzip();
            let content = this.archive.digest(root);
            if loss != Some(Loss::All) && states.iter().any(|it| it.content == content) {
                return;
            }
            states.push(State {
                number: this.states.len(),
                is_cut: loss.is_none() && root != whole,
                loss,
                content,
            });
            this.states.push(Saved {
                root,
                durable: None,
                aftermath: Aftermath {
                    calls: disk.past_calls(loss),
                    undone,
                },
                processes: Rc::clone(&processes),
                boot_id: loss.map(|_| BootId::new()).or(still.boot_id),
            });
        };
        let of_kill = self.states.len();
        add(self, whole, None);
        for loss in losses {
            let (tree, undone) = save_loss(&self.scanned.tree, &mut self.archive, disk, *loss)?;
            let root = match tree {
                Cow::Borrowed(_) => whole,
                Cow::Owned(tree) => tree.save(&mut self.archive),
            };
            if *loss == Loss::KeptNames {
                self.states[of_kill].durable = Some(root);
            }
            add(self, root, Some((*loss, undone)));
        }
        if let Some(rollback) = still.cut.and_then(|it| disk.rollback_of(it)) {
            let mut tree = self.scanned.tree.clone();
            tree.roll_back(&rollback, &mut self.archive)?;
            let root = tree.save(&mut self.archive);
            add(self, root, None);
        }
        Ok(states)
    }
}

/// The power losses that a `recording` saves now. Only a moment that `may_tear` has torn and reordered ones.
fn losses_of(recording: Recording, disk: &Disk, may_tear: bool) -> Vec<Loss> {
    // With the same seeds, the state after a write equals that before its sync.
    let seed = recording
        .has_losses
        .then(|| recording.seed ^ disk.writes() << 8);
    let seeds = seed.filter(|_| may_tear).into_iter();
    let seeds = seeds.flat_map(|seed| (0..PARTIAL_LOSSES).map(move |it| seed ^ it));
    let partial = seeds.flat_map(|it| [Loss::Torn(it), Loss::Reordered(it)]);
    let plain = seed.iter().flat_map(|_| [Loss::All, Loss::KeptNames]);
    plain.chain(partial).collect()
}

/// What a `loss` makes of the `tree`.
fn save_loss<'a>(
    tree: &'a Tree,
    archive: &mut Archive,
    disk: &Disk,
    loss: Loss,
) -> io::Result<(Cow<'a, Tree>, Undone)> {
    let mut tree = Cow::Borrowed(tree);
    let undone = disk.foresee(loss, &mut |it| tree.to_mut().roll_back(it, archive))?;
    for change in disk.names_at_stake(loss) {
        tree.to_mut().undo(change)?;
    }
    Ok((tree, undone))
}
