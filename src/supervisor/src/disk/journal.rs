//! The journal of ext4 and XFS, which stores the changes of names and sizes in their order, when a sync commits it.
//!
//! It may also commit by itself at any time. So whatever the model cannot keep is committed, and the state remains a possible one.

use std::{io, rc::Rc, time::Instant};

use rustix::fs::{FileType, fstatvfs};

use super::{
    Disk,
    changes::Kind,
    entry::{Entry, can_save},
    files::{FileId, Inode, in_data},
    folders::NameChange,
    operation::Resize,
};
use crate::Loss;

/// What a file system may need beside the data of a call.
const SPARE_BYTES: u64 = 1 << 20;

impl Disk {
    /// Makes all changes of names and sizes durable, which frees the space of deleted files.
    pub(crate) fn commit_journal(&mut self) {
        self.commit_journal_before(u64::MAX);
    }

    /// The same for those with a lower number.
    pub(super) fn commit_journal_before(&mut self, before: u64) {
        self.resized.retain(|file, last| {
            if let Some((entry, _)) = self.log.get_mut(*file) {
                entry.changes.commit_resizes(|it| it.number < before);
            }
            *last >= before
        });
        let deleted = self.folders.remove(|it| it.number < before);
        self.release(deleted);
    }

    /// What the sync of `file` with this `number` does beyond the content of that file.
    pub(super) fn commit_with(&mut self, file: FileId, number: u64) {
        if self.is_strict {
            let deleted = self.folders.remove_in(file, number);
            self.release(deleted);
        } else if self.folder.is_beside(file) {
            self.commit_journal_before(number);
        }
    }

    /// The changes of sizes age with their files.
    pub(super) fn commit_names_until(&mut self, limit: Instant) {
        let deleted = self.folders.remove(|it| it.at <= limit);
        self.release(deleted);
    }

    /// Whether that `loss` takes the changes of names back.
    pub(super) fn undoes_names(&self, loss: Loss) -> bool {
        loss == Loss::All || self.is_strict && loss != Loss::KeptNames
    }

    /// A file system commits its journal before it refuses so many further `bytes` in `file`.
    pub(super) fn make_room(&mut self, file: FileId, bytes: u64) {
        let entry = self.log.get(file).filter(|_| self.folders.holds_space());
        let disk = entry.and_then(|it| fstatvfs(&it.handle).ok());
        if disk.is_some_and(|it| it.f_bavail * it.f_frsize < bytes.saturating_add(SPARE_BYTES)) {
            self.commit_journal();
        }
    }

    /// Returns the number of the call.
    pub(super) fn begin_resize(&mut self, inode: Inode, resize: &Resize) -> io::Result<u64> {
        if self.log.get(inode.id).is_none_or(|it| it.name.is_none()) {
            return Ok(self.log.counter.next());
        }
        let cut_off = resize.new_size().unwrap_or(inode.size).min(inode.size)..inode.size;
        let change = match resize {
            _ if self.keeps_power => None,
            Resize::Zero(range) if self.is_strict => Some((Kind::Write, range.clone())),
            Resize::To(_) | Resize::Open | Resize::Allocate { .. }
                if self.is_strict || can_save(&cut_off) =>
            {
                Some((Kind::Resize(None), cut_off))
            }
            _ => None,
        };
        let entry = self.log.get_mut(inode.id);
        let Some(((kind, range), (entry, counter))) = change.zip(entry) else {
            self.commit_journal();
            return Ok(self.log.counter.next());
        };
        let number = entry.add(kind, range, inode.size, counter)?;
        self.resized.insert(inode.id, number);
        Ok(number)
    }

    /// Returns the number of the call.
    pub(super) fn begin_names(&mut self, change: &Rc<NameChange>, source: Option<Inode>) -> u64 {
        let number = self.log.counter.next();
        let is_outside = change.places().iter().all(|it| it.name.is_none());
        if is_outside || self.keeps_power {
            return number;
        }
        let deleted = change.deleted().and_then(|it| Inode::of(it).ok());
        let deleted = deleted.and_then(|it| self.log.get(it.id));
        if change.stays_inside() && !deleted.is_some_and(Entry::is_incomplete) {
            let source = source.map(|it| it.id);
            self.folders.begin(number, Rc::clone(change), source);
        } else {
            self.commit_journal();
        }
        while let Some(oldest) = self.folders.surplus() {
            self.commit_journal_before(oldest + 1);
        }
        number
    }

    /// After a `change` that has succeeded. The `inodes` had its two names before.
    pub(super) fn follow_names(
        &mut self,
        change: &NameChange,
        inodes: [Option<Inode>; 2],
    ) -> io::Result<()> {
        for inode in inodes.into_iter().flatten() {
            if inode.kind == FileType::Directory {
                self.log.update_names(&self.folder);
            }
            self.release([inode.id]);
        }
        let [from, to] = change.places();
        self.writes.beside += u64::from(to.name.as_deref().is_some_and(in_data));
        if let Some((_, inode)) = to.find()?
            && let Some((entry, _)) = self.log.get_mut(inode.id)
            && let Some(name) = &to.name
        {
            // It may have been written outside, or under no name. If it has one, another thread has created it first.
            if from.name.is_none() || entry.name.is_none() {
                self.writes.count(Some(name), 1);
            }
            entry.name = Some(name.clone());
            entry.is_replacement |= inodes[1].is_some() && !entry.changes.is_empty();
        }
        Ok(())
    }

    /// Follows the names of these `files`, and forgets each that is deleted for good. The node expects its space back.
    fn release(&mut self, files: impl IntoIterator<Item = FileId>) {
        for file in files {
            let may_return = self.folders.has_deleted(file);
            self.log.update_name(file, &self.folder, may_return);
        }
    }
}
