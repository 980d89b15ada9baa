//! The effect of each file operation on the undo log.

use std::{io, ops::Range, rc::Rc, time::Instant};

use super::{
    Disk, Inspected,
    changes::Kind,
    files::{FileId, Inode},
    folders::NameChange,
    inspect::{Action, Synced},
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
    /// With the parts that are durable then.
    DirectWrite(FileId, Vec<Range<u64>>),
    /// With the number of the call.
    Resize(FileId, Resize, u64),
    UnknownOpen(u64),
    Rename(Rc<NameChange>, [Option<Inode>; 2], u64),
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
        let past = call.as_past();
        let first = self.log.counter.peek();
        let pending = self.enter_in_log(tracee, call);
        if let Some(past) = past {
            self.trail.add(past, first..self.log.counter.peek());
        }
        pending
    }

    fn enter_in_log(&mut self, tracee: Tracee, call: Inspected) -> Option<Pending> {
        if let Some(sync) = self.begin_sync(tracee, &call) {
            // The node may acknowledge a write as soon as the sync returns.
            self.commit(&sync);
            return None;
        }
        match &call.action {
            Action::Write(inode, effect) => {
                self.note_call(inode.id, effect.range.end - effect.range.start, 1);
            }
            Action::Resize(inode, resize) => {
                let writes = u64::from(matches!(resize, Resize::Extents));
                self.note_call(inode.id, resize.growth(inode.size), writes);
            }
            Action::Map(files) => {
                let names = files
                    .iter()
                    .filter_map(|it| self.log.get(*it)?.name.clone());
                self.writable_mappings.extend(names);
                self.mapped.extend(files);
            }
            Action::MapReadOnly(file) => self.mapped.extend([file]),
            _ => {}
        }
        let exit = match call.action {
            Action::Write(..) | Action::Map(_) | Action::MapReadOnly(_) if self.keeps_power => {
                Ok(None)
            }
            Action::Write(inode, effect) => self.write(inode, effect),
            // It does not store the size that unsynced writes have given the file.
            Action::Resize(inode, Resize::Allocate { size, .. }) if size <= inode.size => Ok(None),
            Action::Resize(inode, resize) => self.begin_resize(inode, &resize).map(|number| {
                let is_write = self.is_strict && matches!(resize, Resize::Zero(_));
                (!is_write).then_some(Exit::Resize(inode.id, resize, number))
            }),
            Action::UnknownTruncation { opens: true } => {
                Ok(Some(Exit::UnknownOpen(self.log.counter.next())))
            }
            Action::UnknownTruncation { opens: false } => {
                self.commit_journal();
                self.log.give_up_until(Instant::now());
                Ok(None)
            }
            Action::Rename(change, inodes) => {
                let change = Rc::new(change);
                let number = self.begin_names(&change, inodes[0]);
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
        if self.log.is_too_large() {
            self.commit_journal();
            self.log.shrink();
        }
        self.unless_failed(tracee, exit).map(Pending)
    }

    /// Records the exit of a call. A negative `result` is an error.
    pub(crate) fn leave(&mut self, tracee: Tracee, pending: Pending, result: i64) {
        let left = match pending.0 {
            Exit::Resize(file, resize, number) => self.end_resize(file, &resize, number, result),
            Exit::Rename(change, inodes, number) => {
                self.folders.end(number, result >= 0);
                if result < 0 {
                    self.trail.retract(number);
                }
                let done = (result >= 0).then_some(change);
                done.map_or(Ok(()), |it| self.follow_names(&it, inodes))
            }
            _ if result < 0 => Ok(()),
            Exit::SynchronousWrite(file, effect) => self.end_write(tracee, file, &effect),
            Exit::DirectWrite(file, parts) => self.end_direct_write(file, &parts),
            Exit::UnknownOpen(number) => {
                let descriptor = i32::try_from(result).unwrap_or(-1);
                match self.track_descriptor(tracee, descriptor) {
                    Ok(Some(inode)) => {
                        self.commit_journal();
                        self.end_resize(inode.id, &Resize::Open, number, result)
                    }
                    other => other.map(drop),
                }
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
                let name = entry.name.clone();
                let stores = self.unless_failed(tracee, stores).unwrap_or(0);
                self.writes.count(name.as_deref(), stores);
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
                }
                self.commit_with(*inode, before);
            }
            Synced::Ranges(ranges) => {
                for (file, range) in ranges {
                    if let Some((entry, _)) = self.log.get_mut(*file) {
                        entry.commit_pages(range, before);
                    }
                    self.commit_with(*file, before);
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

    /// A call is about to change `file`, and may need so many `bytes` on the disk.
    fn note_call(&mut self, file: FileId, bytes: u64, writes: u64) {
        self.make_room(file, bytes);
        if let Some((entry, _)) = self.log.get_mut(file) {
            entry.calls += 1;
            self.writes.count(entry.name.as_deref(), writes);
        }
    }

    fn write(&mut self, inode: Inode, effect: Effect) -> io::Result<Option<Exit>> {
        let is_direct = effect.is_direct && !self.is_strict && !self.is_failing;
        // Otherwise it could be durable in a block that the file no longer has after a power loss.
        if is_direct && self.resized.contains_key(&inode.id) {
            self.commit_journal();
        }
        let Some((entry, counter)) = self.log.get_mut(inode.id) else {
            return Ok(None);
        };
        let durable = if is_direct && !effect.is_synchronous {
            entry.durable_blocks(&effect.range, inode.size)?
        } else {
            Vec::new()
        };
        entry.add(Kind::Write, effect.range.clone(), inode.size, counter)?;
        if effect.is_synchronous {
            return Ok(Some(Exit::SynchronousWrite(inode.id, effect)));
        }
        Ok((!durable.is_empty()).then_some(Exit::DirectWrite(inode.id, durable)))
    }

    fn end_direct_write(&mut self, file: FileId, durable: &[Range<u64>]) -> io::Result<()> {
        if let Some((entry, counter)) = self.log.get_mut(file) {
            for part in durable {
                // A later scan would take the write for a store.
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
        self.commit_with(file, u64::MAX);
        Ok(())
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
            Resize::To(_) | Resize::Allocate { .. } => {}
        }
        Ok(())
    }
}
