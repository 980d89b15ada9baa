//! The effect of each file operation on the undo log.

use std::{io, ops::Range, time::Instant};

use super::{
    Disk, Inspected,
    changes::Kind,
    entry::Mapping,
    files::{FileId, Inode},
    folders::NameChange,
    inspect::{Action, Synced, is_folder},
    log::WHOLE,
    operation::{Effect, Resize},
};
use crate::tracee::Tracee;

/// What remains to do at the exit of a call.
#[derive(Debug)]
pub(crate) struct Pending(Exit);

#[derive(Debug)]
enum Exit {
    SynchronousWrite(FileId, Effect),
    /// To a mapped file, with the parts that are durable.
    DirectWrite(FileId, Vec<Range<u64>>),
    /// With the number of the call.
    Resize(FileId, Resize, u64),
    UnknownOpen(u64),
    Rename(NameChange, [Option<Inode>; 2], u64),
}

/// A sync that has begun.
#[derive(Debug, Clone)]
pub(crate) struct SyncCall {
    synced: Synced,
    /// It covers only the changes with lower numbers, however long it waits.
    number: u64,
}

impl Pending {
    /// Whether the call has changed its file by then, and only waits for the disk.
    pub(crate) fn is_sync(&self) -> bool {
        matches!(self.0, Exit::SynchronousWrite(..) | Exit::DirectWrite(..))
    }
}

impl SyncCall {
    pub(crate) fn can_fail(&self) -> bool {
        !matches!(self.synced, Synced::All { can_fail: false })
    }
}

impl Disk {
    /// Records a call before it runs. Returns what [`Disk::leave`] needs, if it must see the exit.
    pub(crate) fn enter(&mut self, tracee: Tracee, call: Inspected) -> Option<Pending> {
        if let Some(sync) = self.begin_sync(tracee, &call) {
            // The node may acknowledge a write as soon as the sync returns.
            self.commit(&sync);
            return None;
        }
        let is_inside = call.point.is_some();
        match &call.action {
            Action::Map(files) => self.mapped.extend(files),
            Action::MapReadOnly(file) => self.mapped.extend([file]),
            _ => {}
        }
        let exit = match call.action {
            Action::Write(..) | Action::Map(_) | Action::MapReadOnly(_) if self.keeps_power => {
                Ok(None)
            }
            Action::Write(inode, effect) => {
                self.writes += u64::from(is_inside);
                self.write(inode, effect)
            }
            Action::Resize(inode, resize) => {
                self.writes += u64::from(is_inside && matches!(resize, Resize::Extents));
                self.begin_resize(inode, resize)
            }
            Action::UnknownTruncation { opens: true } => {
                Ok(Some(Exit::UnknownOpen(self.log.counter.next())))
            }
            Action::UnknownTruncation { opens: false } => {
                self.log.give_up_until(Instant::now());
                Ok(None)
            }
            Action::Rename(change, inodes) => {
                let number = self.log.counter.next();
                if let Some(folders) = &mut self.folders {
                    folders.begin(number, &change);
                }
                Ok(Some(Exit::Rename(change, inodes, number)))
            }
            Action::Map(files) => {
                let map = |file| self.log.get_mut(file).map_or(Ok(()), |(it, _)| it.map());
                files.into_iter().try_for_each(map).map(|()| None)
            }
            Action::MapReadOnly(file) => {
                if let Some((entry, _)) = self.log.get_mut(file) {
                    entry.has_read_only_mapping = true;
                }
                Ok(None)
            }
            Action::Sync(_) => Ok(None),
        };
        self.log.limit_memory();
        self.unless_failed(tracee, exit).map(Pending)
    }

    /// Records the exit of a call. A negative `result` is an error.
    pub(crate) fn leave(&mut self, tracee: Tracee, pending: Pending, result: i64) {
        let left = match pending.0 {
            Exit::Resize(file, resize, number) => self.end_resize(file, &resize, number, result),
            Exit::Rename(change, inodes, number) => {
                let done = (result >= 0).then_some(change);
                let followed = done.iter().try_for_each(|it| self.follow_names(it, inodes));
                if let Some(folders) = &mut self.folders {
                    folders.end(number, done);
                }
                followed
            }
            _ if result < 0 => Ok(()),
            Exit::SynchronousWrite(file, effect) => self.end_write(tracee, file, &effect),
            Exit::DirectWrite(file, parts) => self.end_direct_write(file, &parts),
            Exit::UnknownOpen(number) => {
                let descriptor = i32::try_from(result).unwrap_or(-1);
                self.track_descriptor(tracee, descriptor)
                    .and_then(|inode| match inode {
                        Some(inode) => self.end_resize(inode.id, &Resize::Open, number, result),
                        None => Ok(()),
                    })
            }
        };
        self.unless_hidden(tracee, left.map(Some));
    }

    /// If `call` is a sync, fixes what it covers. Follow it by [`Disk::commit`] or [`Disk::fail`].
    pub(crate) fn begin_sync(&mut self, tracee: Tracee, call: &Inspected) -> Option<SyncCall> {
        let Action::Sync(synced) = &call.action else {
            return None;
        };
        let ranges = match synced {
            Synced::Inode(file) => &[(*file, WHOLE)],
            Synced::Ranges(ranges) => &ranges[..],
            Synced::All { .. } => {
                self.scan();
                &[]
            }
        };
        for (file, range) in ranges {
            if let Some((entry, counter)) = self.log.get_mut(*file) {
                let stores = entry.scan(range, counter).map(Some);
                let stores = self.unless_failed(tracee, stores).unwrap_or(0);
                self.writes += stores * u64::from(call.point.is_some());
            }
        }
        Some(SyncCall {
            synced: synced.clone(),
            number: self.log.counter.next(),
        })
    }

    pub(crate) fn commit(&mut self, sync: &SyncCall) {
        let before = sync.number;
        match &sync.synced {
            Synced::Inode(inode) => {
                if let Some((entry, _)) = self.log.get_mut(*inode) {
                    entry.commit(|it| it.number < before);
                } else if let Some(folders) = &mut self.folders {
                    folders.commit(*inode, before);
                }
            }
            Synced::Ranges(ranges) => {
                for (file, range) in ranges {
                    if let Some((entry, _)) = self.log.get_mut(*file) {
                        entry.commit_pages(range, before);
                    }
                }
            }
            Synced::All { .. } => self.commit_all(before),
        }
    }

    /// Linux marks the pages of a failed sync as clean, so no later sync stores them.
    pub(crate) fn fail(&mut self, sync: &SyncCall) {
        let ranges = match &sync.synced {
            Synced::Inode(file) => &[(*file, WHOLE)],
            Synced::Ranges(ranges) => &ranges[..],
            Synced::All { .. } => return self.log.drop_all(sync.number),
        };
        for (file, range) in ranges {
            if let Some((entry, _)) = self.log.get_mut(*file) {
                entry.changes.drop_range(range, sync.number);
            }
        }
    }

    fn write(&mut self, inode: Inode, effect: Effect) -> io::Result<Option<Exit>> {
        let Some((entry, counter)) = self.log.get_mut(inode.id) else {
            return Ok(None);
        };
        let is_direct = effect.is_direct && self.folders.is_none() && !self.is_failing;
        let durable = if is_direct && !effect.is_synchronous {
            entry.durable_blocks(&effect.range, inode.size)?
        } else {
            Vec::new()
        };
        entry.add(Kind::Write, effect.range.clone(), inode.size, counter)?;
        if effect.is_synchronous {
            return Ok(Some(Exit::SynchronousWrite(inode.id, effect)));
        }
        if durable.is_empty() {
            return Ok(None);
        }
        // A later scan would take a direct write for a store.
        if !matches!(entry.mapping, Mapping::None) {
            return Ok(Some(Exit::DirectWrite(inode.id, durable)));
        }
        self.end_direct_write(inode.id, &durable).map(|()| None)
    }

    fn end_direct_write(&mut self, file: FileId, durable: &[Range<u64>]) -> io::Result<()> {
        if let Some((entry, counter)) = self.log.get_mut(file) {
            for part in durable {
                entry.scan(part, counter)?;
                entry.changes.commit_range(part, u64::MAX, 0);
            }
        }
        Ok(())
    }

    fn end_write(&mut self, tracee: Tracee, file: FileId, effect: &Effect) -> io::Result<()> {
        if let Some((entry, counter)) = self.log.get_mut(file) {
            let range = effect.range_after(tracee, entry.size())?;
            entry.scan(&range, counter)?;
            entry.commit_pages(&range, u64::MAX);
        }
        Ok(())
    }

    fn begin_resize(&mut self, inode: Inode, resize: Resize) -> io::Result<Option<Exit>> {
        let Some((entry, counter)) = self.log.get_mut(inode.id) else {
            return Ok(None);
        };
        let cut_off = resize.new_size().unwrap_or(inode.size).min(inode.size)..inode.size;
        let number = match &resize {
            Resize::Zero(range) if self.folders.is_some() => {
                entry.add(Kind::Write, range.clone(), inode.size, counter)?;
                return Ok(None);
            }
            Resize::To(_) | Resize::Open | Resize::Allocate if self.folders.is_some() => {
                entry.add(Kind::Resize(None), cut_off, inode.size, counter)?
            }
            _ => counter.next(),
        };
        Ok(Some(Exit::Resize(inode.id, resize, number)))
    }

    fn end_resize(
        &mut self,
        file: FileId,
        resize: &Resize,
        number: u64,
        result: i64,
    ) -> io::Result<()> {
        let Some((entry, counter)) = self.log.get_mut(file) else {
            return Ok(());
        };
        let size = resize.new_size().filter(|_| result >= 0);
        entry.resized(number, size.unwrap_or_else(|| entry.size()));
        match resize {
            _ if result < 0 => {}
            Resize::Open => entry.is_replacement = true,
            Resize::Zero(range) => entry.commit_pages(range, number),
            Resize::Extents => {
                entry.scan(&WHOLE, counter)?;
                entry.commit(|_| true);
            }
            Resize::To(_) | Resize::Allocate => {}
        }
        Ok(())
    }

    fn follow_names(&mut self, change: &NameChange, inodes: [Option<Inode>; 2]) -> io::Result<()> {
        let is_strict = self.folders.is_some();
        for inode in inodes.into_iter().flatten() {
            if is_folder(&inode) {
                self.log.update_names(&self.folder);
            }
            self.log.update_name(inode.id, &self.folder, is_strict);
        }
        let [from, to] = change.places();
        if let Some((_, inode)) = to.find()?
            && let Some((entry, _)) = self.log.get_mut(inode.id)
            && to.name.is_some()
        {
            // It may have been written outside, or under no name. If it has one, another thread has created it first.
            self.writes += u64::from(from.name.is_none() || entry.name.is_none());
            entry.name.clone_from(&to.name);
            entry.is_replacement |= inodes[1].is_some() && !entry.changes.is_empty();
        }
        Ok(())
    }
}
