//! One file of the undo log: it saves earlier contents, and finds stores through mappings.

use std::{
    collections::BTreeMap, fs::File, io, ops::Range, os::fd::OwnedFd, path::PathBuf, rc::Rc,
    time::Instant,
};

use rustix::fs::{Advice, OFlags, fadvise, fcntl_setfl};

use super::{
    blocks::{self, is_zero, read},
    changes::{Change, Changes, Kind, PAGE_BYTES, index, overlap, pages, whole_pages},
    files::{self, Folder, Inode, Stamp},
    mapped::SparseCopy,
};

/// The earlier content that one call may save. A larger overwrite cannot be undone.
const SAVED_BYTES_MAX: u64 = 128 << 20;

#[derive(Debug)]
pub(super) struct Entry {
    /// Outlives the node's processes and mounts, and keeps the inode number from being used again.
    pub(super) handle: OwnedFd,
    /// Opened at the first overwrite.
    reader: Option<File>,
    /// `None` outside the node's folder, into which it may still be moved.
    pub(super) name: Option<PathBuf>,
    pub(super) changes: Changes,
    /// Stands for the unsynced changes whose earlier content is not kept, until they are durable.
    unsaved: Option<Change>,
    pub(super) mapping: Mapping,
    /// Whether it has a shared one that may still become writable.
    pub(super) has_read_only_mapping: bool,
    /// Whether it has taken the place of other content since its last sync, by a rename or `O_TRUNC`.
    pub(super) is_replacement: bool,
    /// As of the end of the node's last process.
    pub(super) stamp: Option<Stamp>,
    /// The number of the calls that have changed it.
    pub(super) calls: u64,
}

/// What is known of the shared, writable mappings of a file.
#[derive(Debug)]
pub(super) enum Mapping {
    None,
    /// With its content when it was last looked at, and the time of the last look at all of it.
    Followed(SparseCopy, Instant),
    TooLarge,
}

/// Numbers the changes and syncs of all files, and adds up the memory of the changes.
#[derive(Debug, Default)]
pub(super) struct Counter {
    last: u64,
    pub(super) bytes: usize,
}

impl Counter {
    pub(super) fn next(&mut self) -> u64 {
        self.last += 1;
        self.last
    }

    /// What [`Counter::next`] will give.
    pub(super) fn peek(&self) -> u64 {
        self.last + 1
    }
}

impl Entry {
    pub(super) fn new(handle: OwnedFd, name: Option<PathBuf>) -> Self {
        Self {
            handle,
            reader: None,
            name,
            changes: Changes::default(),
            unsaved: None,
            mapping: Mapping::None,
            has_read_only_mapping: false,
            is_replacement: false,
            stamp: None,
            calls: 0,
        }
    }

    pub(super) fn size(&self) -> u64 {
        size_of_file(&self.handle)
    }

    pub(super) fn is_clean(&self) -> bool {
        self.changes.is_empty()
            && matches!(self.mapping, Mapping::None)
            && !self.has_read_only_mapping
            && self.unsaved.is_none()
    }

    pub(super) fn has_large_mapping(&self) -> bool {
        matches!(self.mapping, Mapping::TooLarge)
    }

    /// Whether it may have unsynced writes that an undo would leave.
    pub(super) fn is_incomplete(&self) -> bool {
        self.has_large_mapping() || self.unsaved.is_some()
    }

    /// Adds a call that is about to change `range` of the file, which has this `size`. Returns its number.
    pub(super) fn add(
        &mut self,
        kind: Kind,
        range: Range<u64>,
        size: u64,
        counter: &mut Counter,
    ) -> io::Result<u64> {
        self.scan(&range, counter)?;
        let (saved, number) = (overlap(&range, &(0..size)), counter.next());
        let is_saved = can_save(&saved);
        let mut change = Change {
            written_zeros: Vec::new(),
            earlier: if is_saved {
                self.read(&saved)?.into()
            } else {
                Rc::default()
            },
            at: Instant::now(),
            size_before: size,
            number,
            kind,
            range,
        };
        // Afterwards, the file system no longer tells whether these blocks had been written before.
        if kind == Kind::Write && !change.earlier.is_empty() {
            let file = opened(&mut self.reader, &self.handle)?;
            change.written_zeros = blocks::written_among(file, &saved, change.zero_pages());
        }
        counter.bytes += change.bytes();
        self.changes.add(change);
        if !is_saved {
            self.give_up(|_| true);
        }
        Ok(number)
    }

    /// The parts of `range` whose blocks are durable, in a file of this `size`. A direct write anywhere else needs a sync,
    /// because the file system must first record that the block has data.
    pub(super) fn durable_blocks(
        &mut self,
        range: &Range<u64>,
        size: u64,
    ) -> io::Result<Vec<Range<u64>>> {
        let range = overlap(range, &(0..size));
        let mut parts: Vec<Range<u64>> = Vec::new();
        if range.is_empty() || !can_save(&range) {
            return Ok(parts);
        }
        let whole = whole_pages(&range);
        let file = opened(&mut self.reader, &self.handle)?;
        let mut durable = read(file, &whole)?;
        let mut first_changes = BTreeMap::new();
        for change in self.changes.iter().rev() {
            change.undo_in(&mut durable, whole.start);
            let changed = pages(&overlap(&change.range, &whole), size);
            first_changes.extend(changed.map(|page| (page, change)));
        }
        for (offset, page) in pages(&range, size).zip(durable.chunks(index(PAGE_BYTES))) {
            // The file system also reports a block as written if an unsynced write has filled it.
            let was_written = || match first_changes.get(&offset) {
                Some(change) => change.had_written_zeros(offset),
                None => blocks::is_written(file, offset),
            };
            if is_zero(page) && !was_written() {
                continue;
            }
            let part = overlap(&range, &(offset..offset + PAGE_BYTES));
            match parts.last_mut() {
                Some(last) if last.end == part.start => last.end = part.end,
                _ => parts.push(part),
            }
        }
        Ok(parts)
    }

    /// Releases the changes that are `due`, which must be the oldest ones, although they are not durable.
    pub(super) fn give_up(&mut self, is_due: impl Fn(&Change) -> bool) {
        let changes = self.changes.iter();
        let due = changes.filter(|it| it.kind != Kind::Dropped && is_due(it));
        let unsaved = due.fold(self.unsaved.take(), |all, change| {
            let all = all.as_ref().unwrap_or(change);
            Some(Change {
                number: all.number.max(change.number),
                at: all.at.max(change.at),
                range: all.range.start.min(change.range.start)..all.range.end.max(change.range.end),
                earlier: Rc::default(),
                written_zeros: Vec::new(),
                ..*change
            })
        });
        self.commit(is_due);
        self.unsaved = unsaved;
    }

    /// Treats all changes as durable, also the dropped ones.
    pub(super) fn forget(&mut self) {
        self.changes = Changes::default();
        self.unsaved = None;
    }

    pub(super) fn commit(&mut self, is_due: impl Fn(&Change) -> bool) {
        self.unsaved.take_if(|it| is_due(it));
        let was_empty = self.changes.is_empty();
        self.changes.commit(is_due, || size_of_file(&self.handle));
        self.is_replacement &= was_empty || !self.changes.is_empty();
    }

    /// Makes the pages of `range` durable, as they were before the call with the number `before`.
    pub(super) fn commit_pages(&mut self, range: &Range<u64>, before: u64) {
        let (pages, size) = (whole_pages(range), self.size());
        self.unsaved
            .take_if(|it| it.number < before && overlap(&it.range, &pages) == it.range);
        self.changes
            .commit_range(&pages, before, pages.end.min(size));
    }

    pub(super) fn map(&mut self) -> io::Result<()> {
        if matches!(self.mapping, Mapping::None) {
            let all = 0..self.size();
            let file = opened(&mut self.reader, &self.handle)?;
            // Allocated space counts as data once it is cached, so reading ahead would make each scan longer.
            let _ = fadvise(file, 0, None, Advice::Random);
            let mut copy = SparseCopy::default();
            self.mapping = match copy.update(file, &all)? {
                Some(_) => Mapping::Followed(copy, Instant::now()),
                None => Mapping::TooLarge,
            };
        }
        Ok(())
    }

    /// Adds a change for each page of `range` that differs from the copy of a mapped file. Returns their number.
    ///
    /// It also finds the pages of write calls once more, which does no harm.
    pub(super) fn scan(&mut self, range: &Range<u64>, counter: &mut Counter) -> io::Result<u64> {
        let Mapping::Followed(copy, seen) = &mut self.mapping else {
            return Ok(0);
        };
        let size = size_of_file(&self.handle);
        let now = Instant::now();
        let range = overlap(&whole_pages(range), &(0..size));
        copy.truncate(size);
        let Some(stores) = copy.update(opened(&mut self.reader, &self.handle)?, &range)? else {
            self.mapping = Mapping::TooLarge;
            self.commit(|_| true);
            return Ok(0);
        };
        let found = stores.len() as u64;
        for store in stores {
            let change = Change {
                number: counter.next(),
                // The earliest time, so that no store is lost that is old enough.
                at: *seen,
                kind: Kind::Write,
                range: store.range,
                earlier: store.earlier.into(),
                written_zeros: Vec::new(),
                size_before: size,
            };
            counter.bytes += change.bytes();
            self.changes.add(change);
        }
        if range == (0..size) {
            *seen = now;
        }
        Ok(found)
    }

    pub(super) fn resized(&mut self, number: u64, size: u64) {
        if let Mapping::Followed(copy, _) = &mut self.mapping {
            copy.truncate(size);
        }
        self.changes.resized(number, size);
    }

    /// Follows a rename. Returns whether the file still has a name.
    pub(super) fn update_name(&mut self, folder: &Folder) -> bool {
        let links = Inode::of(&self.handle).map_or(0, |it| it.links);
        match folder.current_name(&self.handle) {
            Some(Some(name)) => self.name = Some(name),
            // Another link may be in the folder.
            Some(None) if links == 1 => self.name = None,
            _ => {}
        }
        links > 0
    }

    pub(super) fn read(&mut self, range: &Range<u64>) -> io::Result<Vec<u8>> {
        if range.is_empty() {
            return Ok(Vec::new());
        }
        read(opened(&mut self.reader, &self.handle)?, range)
    }
}

fn opened<'a>(reader: &'a mut Option<File>, handle: &OwnedFd) -> io::Result<&'a File> {
    match reader {
        Some(file) => Ok(file),
        none => {
            let file = none.insert(files::open_held(handle, false)?);
            // Otherwise each read after a write changes the inode. Only the file's owner may ask for it.
            let _ = fcntl_setfl(&*file, OFlags::NOATIME);
            Ok(file)
        }
    }
}

pub(super) fn can_save(range: &Range<u64>) -> bool {
    range.end.saturating_sub(range.start) <= SAVED_BYTES_MAX
}

fn size_of_file(handle: &OwnedFd) -> u64 {
    Inode::of(handle).map_or(0, |it| it.size)
}
