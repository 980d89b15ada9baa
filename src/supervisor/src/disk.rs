//! The model of a power loss: which writes are still unsynced.
//!
//! A file is only ever restored to contents that it had after its last sync began, and every doubt counts as a sync.
//!
//! | call | effect |
//! | --- | --- |
//! | a write | is undone, unless the file is synced later |
//! | `fsync`, `fdatasync` | sync the file, through any descriptor, process or link |
//! | `sync`, `syncfs`, `msync` | sync all files |
//! | truncation, `fallocate`, copies within the kernel | sync their target |
//! | a rename over an existing file | syncs its source, like ext4's `auto_da_alloc` |
//! | `O_TRUNC` on a file with contents | keeps all writes until the next sync, likewise |
//! | a write with `O_SYNC`, `O_DSYNC`, `O_DIRECT` or `RWF_DSYNC` | keeps the file whole |
//! | a change by another program, while the node is down | syncs that file |
//! | creations, renames, links, deletions | are always kept |
//! | a store through a mapping | is kept, unless a write touched the same page |

mod files;
mod log;
mod operation;
mod rules;
mod snapshot;

use std::{collections::BTreeSet, io, mem, path::PathBuf, time::Instant};

pub(crate) use self::operation::Operation;
use self::{
    files::{FileId, Folder},
    log::Log,
};
use crate::{SupervisorError, Undone, tracee::Tracee};

/// The data folder of one node.
#[derive(Debug)]
pub(crate) struct Disk {
    folder: Folder,
    log: Log,
    mapped: BTreeSet<PathBuf>,
    writes: u64,
    /// Why the log may lack a sync.
    doubt: Option<SupervisorError>,
}

/// What remains to do after the entry of a call.
#[derive(Debug)]
pub(crate) enum Entered {
    Done,
    /// [`Disk::leave`] must see its exit.
    Pending(Pending),
    /// The caller decides when it runs, and then calls [`Disk::commit`].
    Sync(SyncCall),
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Pending {
    /// A write of another thread may have started a new snapshot during the call.
    Sync(FileId),
    Truncation {
        had_contents: bool,
    },
    /// These files may have lost or changed their name.
    Names([Option<FileId>; 2]),
}

/// A sync that has not run yet.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SyncCall {
    /// Nothing stands for all files.
    file: Option<FileId>,
    /// False for `sync`, which has no result.
    pub(crate) can_fail: bool,
}

impl Disk {
    pub(crate) fn new(data: PathBuf) -> Self {
        Self {
            folder: Folder::new(data),
            log: Log::default(),
            mapped: BTreeSet::new(),
            writes: 0,
            doubt: None,
        }
    }

    /// A new process may see other mounts and links.
    pub(crate) fn on_start(&mut self) {
        self.folder.forget_location();
        self.log.drop_changed();
    }

    /// The last process of the node has ended, so later changes are those of other programs.
    pub(crate) fn on_end(&mut self) {
        self.log.stamp();
    }

    /// Records a call before it runs. With `hold_syncs`, syncs in the data folder are returned instead.
    pub(crate) fn enter(
        &mut self,
        tracee: Tracee,
        operation: Operation,
        hold_syncs: bool,
    ) -> Entered {
        let pending = |pending: Option<Pending>| pending.map_or(Entered::Done, Entered::Pending);
        let entered = match operation {
            Operation::Write(write) => self.write(tracee, &write).map(|()| Entered::Done),
            Operation::Sync(target) => self.sync(tracee, target, hold_syncs),
            Operation::Resize(descriptor) => self.change(tracee, descriptor, false).map(pending),
            Operation::CopyInto(descriptor) => self.change(tracee, descriptor, true).map(pending),
            Operation::Truncate(path) => self.truncate(tracee, path).map(pending),
            Operation::OpenTruncating(path) => {
                self.open_truncating(tracee, path).map(Entered::Pending)
            }
            Operation::Rename { from, to, exchange } => {
                self.rename(tracee, from, to, exchange).map(pending)
            }
            Operation::Unlink(path) => self.unlink(tracee, path).map(pending),
            Operation::Map(descriptor) => self.map(tracee, descriptor).map(|()| Entered::Done),
            Operation::Foreign => Err(io::Error::other("it uses a 32-bit interface")),
        };
        entered.unwrap_or_else(|error| {
            self.doubt(tracee, &error);
            Entered::Done
        })
    }

    pub(crate) fn leave(&mut self, tracee: Tracee, pending: Pending) {
        match pending {
            Pending::Sync(file) => self.log.sync(file),
            Pending::Truncation { had_contents } => {
                if let Err(error) = self.truncated(tracee, had_contents) {
                    self.doubt(tracee, &error);
                }
            }
            Pending::Names(files) => {
                for file in files.into_iter().flatten() {
                    self.log.update_name(file, &self.folder);
                }
            }
        }
    }

    /// Call it before the sync runs: the node may acknowledge a write as soon as the sync returns.
    pub(crate) fn commit(&mut self, sync: SyncCall) {
        match sync.file {
            Some(file) => self.log.sync(file),
            None => self.log.sync_all(),
        }
    }

    pub(crate) fn forget(&mut self) {
        self.log = Log::default();
        self.doubt = None;
    }

    /// Restores the files. All processes of the node must have ended.
    pub(crate) fn undo(&mut self, cut: Instant) -> Result<Undone, SupervisorError> {
        self.log.drop_changed();
        let log = mem::take(&mut self.log);
        let mapped = Vec::from_iter(mem::take(&mut self.mapped));
        if let Some(doubt) = self.doubt.take() {
            return Err(doubt);
        }
        if self.writes == 0 {
            let data = self.folder.path().to_owned();
            return Err(match mapped.into_iter().next() {
                Some(example) => SupervisorError::OnlyMapped { example },
                None => SupervisorError::NoWrites { data },
            });
        }
        let writes = self.writes;
        Ok(Undone {
            mapped,
            writes,
            ..log.undo(cut, &self.folder)?
        })
    }

    fn doubt(&mut self, tracee: Tracee, error: &io::Error) {
        // A killed thread hides its descriptors too, but nothing it did from here on is acknowledged.
        if self.doubt.is_none() && !tracee.is_killed() {
            let program = format!("{} ({})", tracee.name(), tracee.0);
            let reason = error.to_string();
            self.doubt = Some(SupervisorError::Unreadable { program, reason });
        }
    }
}
