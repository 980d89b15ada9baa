//! The model of a power loss: which changes are still unsynced.
//!
//! It leaves only states that Linux may leave. Only a sync makes content durable, only what it names, and only what was written before it began.
//! Names and sizes go through the `journal`.
//! The manual has the effect of each call.
//!
//! A call is first [inspected](Disk::inspect), which changes nothing, so that a crash point can stop it. Then it is [entered](Disk::enter), and some are [left](Disk::leave).

pub(crate) mod blocks;
mod changes;
mod cut;
mod entry;
mod files;
mod folders;
mod inspect;
mod journal;
mod log;
mod mapped;
mod operation;
mod outcome;
mod outside;
mod rollback;
mod rules;
mod states;
mod trail;

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    io, mem,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

pub(crate) use self::{
    changes::index,
    cut::Cut,
    files::{FileId, Place, hold, in_data, link_to, open_held},
    folders::NameChange,
    inspect::Inspected,
    operation::Operation,
    outside::OutsideCall,
    rollback::Rollback,
    rules::{Pending, SyncCall},
};
use self::{
    entry::Entry,
    files::{Folder, Inode},
    folders::Folders,
    log::Log,
    trail::Trail,
};
use crate::{
    Loss, OutsideChanges, Scope, SupervisorError, Undone, error::During as _, tracee::Tracee,
};

/// Linux writes back what has been dirty for so long, with its default settings.
const WRITTEN_BACK_AFTER: Duration = Duration::from_secs(30);
/// How often it looks for that.
const WRITEBACK_EVERY: Duration = Duration::from_secs(5);

/// The folder of one node.
#[derive(Debug)]
pub(crate) struct Disk {
    folder: Folder,
    log: Log,
    folders: Folders,
    trail: Trail,
    /// The files whose sizes are in the journal, each with the number of its last change.
    resized: HashMap<FileId, u64>,
    is_strict: bool,
    is_failing: bool,
    /// If set, the log has only the names of files.
    pub(crate) keeps_power: bool,
    next_writeback: Instant,
    writes: Writes,
    /// The files that have had a shared mapping.
    pub(crate) mapped: HashSet<FileId>,
    /// The names of those that could be written through it.
    pub(crate) writable_mappings: BTreeSet<PathBuf>,
    /// The files with the output of the node.
    outputs: HashSet<FileId>,
    /// What a command has done outside its folder.
    outside: OutsideChanges,
    /// Why the log may lack a sync.
    doubt: Option<SupervisorError>,
}

/// How often the node has written, and where.
#[derive(Debug, Default)]
struct Writes {
    in_data: u64,
    /// In the rest of its folder, and changes of names in the data folder.
    beside: u64,
    elsewhere: u64,
}

impl Disk {
    pub(crate) fn new(data: PathBuf, scope: &Scope) -> Self {
        Self {
            folder: Folder::new(data, scope),
            log: Log::default(),
            folders: Folders::default(),
            trail: Trail::default(),
            resized: HashMap::new(),
            is_strict: false,
            is_failing: false,
            keeps_power: scope.keeps_power,
            next_writeback: Instant::now(),
            writes: Writes::default(),
            mapped: HashSet::new(),
            writable_mappings: BTreeSet::new(),
            outputs: HashSet::new(),
            outside: OutsideChanges::default(),
            doubt: None,
        }
    }

    /// A new process may see other mounts and links.
    pub(crate) fn on_start(&mut self, process: Tracee) {
        for descriptor in [libc::STDOUT_FILENO, libc::STDERR_FILENO] {
            let output = Inode::at(&process.descriptor(descriptor)).ok().flatten();
            self.outputs
                .extend(output.filter(Inode::is_file).map(|it| it.id));
        }
        self.folder.forget_location();
        self.trail = Trail::default();
        self.reopen();
    }

    /// The last process of the node has ended, so later changes are those of other programs.
    pub(crate) fn on_end(&mut self) {
        self.scan();
        self.log.close();
        self.folders.close();
    }

    /// From now on, a name needs a sync of its folder and a size one of its file, and nothing is written back by its age.
    pub(crate) fn make_strict(&mut self) {
        self.commit_journal();
        self.is_strict = true;
    }

    pub(crate) fn set_failing(&mut self, is_failing: bool) {
        self.age(Instant::now());
        self.is_failing = is_failing;
    }

    /// The time until [`Disk::tick`] has work.
    pub(crate) fn next_tick(&self) -> Option<Duration> {
        let left = || self.next_writeback.duration_since(Instant::now());
        (!self.log.is_empty() || !self.folders.is_empty()).then(left)
    }

    /// Does what the kernel does in the background.
    pub(crate) fn tick(&mut self) {
        if self.next_tick() == Some(Duration::ZERO) {
            let now = Instant::now();
            self.next_writeback = now + WRITEBACK_EVERY;
            self.scan();
            self.age(now);
            self.log.release_clean();
        }
    }

    /// Makes all changes so far durable, as if the node had been idle for long.
    pub(crate) fn write_back(&mut self) -> Result<(), SupervisorError> {
        if self.is_failing {
            return Err(io::Error::other("its disk fails; repair it first")).during("write back");
        }
        self.scan();
        self.commit_all(u64::MAX);
        Ok(())
    }

    pub(crate) fn forget(&mut self) {
        self.scan();
        self.commit_journal();
        self.log.forget();
        self.doubt = None;
    }

    /// Restores the files. All processes of the node must have ended.
    pub(crate) fn undo(&mut self, cut: Instant, loss: Loss) -> Result<Undone, SupervisorError> {
        if self.keeps_power {
            let error = io::Error::other("it was started for a node that keeps its power");
            return Err(error).during("undo unsynced writes");
        }
        self.reopen();
        self.age(cut);
        self.trail.at_loss = Some(self.past_calls(Some(loss)));
        let log = mem::take(&mut self.log);
        let folders = mem::take(&mut self.folders);
        self.resized.clear();
        if let Some(doubt) = self.doubt.take() {
            return Err(doubt);
        }
        if self.writes.followed() == 0 {
            let data = self.folder.path().to_owned();
            let example = log.names(Entry::has_large_mapping).into_iter().next();
            return Err(match example {
                Some(example) => SupervisorError::OnlyMapped { example },
                None => SupervisorError::NoWrites { data },
            });
        }
        let names = self.undoes_names(loss).then(|| folders.names());
        let undone = log.undo(cut, loss, &self.folder, names, &mut |it| it.apply())?;
        if self.undoes_names(loss) {
            folders.undo()?;
        }
        Ok(Undone {
            writes: self.writes.in_data,
            ..undone
        })
    }

    /// Another program may have changed files while the node was down, and may have synced them.
    fn reopen(&mut self) {
        if self.log.drop_changed() | self.folders.reopen() {
            self.commit_journal();
        }
    }

    /// Finds the stores through all mappings.
    fn scan(&mut self) {
        let scanned = self.log.scan_all(|name, it| self.writes.count(name, it));
        let failed = scanned.during("read a mapped file").err();
        self.doubt = self.doubt.take().or(failed);
    }

    fn age(&mut self, now: Instant) {
        if !self.is_failing
            && !self.is_strict
            && let Some(limit) = now.checked_sub(WRITTEN_BACK_AFTER)
        {
            self.log.commit_until(limit);
            self.commit_names_until(limit);
        }
    }

    fn commit_all(&mut self, before: u64) {
        self.log.commit_all(before);
        self.commit_journal_before(before);
    }

    /// The value of `result`, or else a reason to undo nothing.
    fn unless_failed<T>(&mut self, tracee: Tracee, result: io::Result<Option<T>>) -> Option<T> {
        result.unwrap_or_else(|error| {
            self.doubt
                .get_or_insert_with(|| SupervisorError::Unreadable {
                    program: format!("{} ({})", tracee.name(), tracee.0),
                    reason: error.to_string(),
                });
            None
        })
    }

    /// The same for what was read from a stopped thread.
    fn unless_hidden<T>(&mut self, tracee: Tracee, result: io::Result<Option<T>>) -> Option<T> {
        // A killed thread hides its descriptors too, but nothing it did from here on is acknowledged.
        if result.is_err() && tracee.is_killed() {
            return None;
        }
        self.unless_failed(tracee, result)
    }
}

impl Writes {
    /// Counts so many `writes` to the file with this `name`.
    fn count(&mut self, name: Option<&Path>, writes: u64) {
        *match name {
            Some(name) if in_data(name) => &mut self.in_data,
            Some(_) => &mut self.beside,
            None => &mut self.elsewhere,
        } += writes;
    }

    /// Those that show that a power loss reaches the node's data. If it writes outside its folder, the others may be only its log or its lock.
    fn followed(&self) -> u64 {
        self.in_data + if self.elsewhere == 0 { self.beside } else { 0 }
    }
}
