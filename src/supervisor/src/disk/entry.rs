//! One file of the undo log: it saves earlier contents, finds stores through mappings, and restores the file.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io,
    ops::Range,
    os::{fd::OwnedFd, unix::fs::FileExt as _},
    path::PathBuf,
    time::Instant,
};

use rustix::fs::{OFlags, fcntl_setfl};

use super::{
    changes::{Change, Changes, Kind, PAGE_BYTES, index, overlap, pages, whole_pages},
    files::{self, Folder, Inode, Stamp},
};

/// The size of a mapped file that is still compared with a copy at each of its syncs.
const MAPPED_BYTES_MAX: u64 = 32 << 20;
/// The earlier content that one call may save. A larger overwrite counts as written back.
const SAVED_BYTES_MAX: u64 = 128 << 20;

#[derive(Debug)]
pub(super) struct Entry {
    /// Outlives the node's processes and mounts, and keeps the inode number from being used again.
    pub(super) handle: OwnedFd,
    /// Opened at the first overwrite.
    reader: Option<File>,
    /// `None` outside the data folder, into which it may still be moved.
    pub(super) name: Option<PathBuf>,
    pub(super) changes: Changes,
    pub(super) mapping: Mapping,
    /// Whether it has a shared one that may still become writable.
    pub(super) has_read_only_mapping: bool,
    /// Whether it has taken the place of other content since its last sync, by a rename or `O_TRUNC`.
    pub(super) is_replacement: bool,
    /// As of the end of the node's last process.
    pub(super) stamp: Option<Stamp>,
}

/// What is known of the shared, writable mappings of a file.
#[derive(Debug)]
pub(super) enum Mapping {
    None,
    /// With its content when it was last looked at, and the time of the last look at all of it.
    Followed(Vec<u8>, Instant),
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
}

impl Entry {
    pub(super) fn new(handle: OwnedFd, name: Option<PathBuf>) -> Self {
        Self {
            handle,
            reader: None,
            name,
            changes: Changes::default(),
            mapping: Mapping::None,
            has_read_only_mapping: false,
            is_replacement: false,
            stamp: None,
        }
    }

    pub(super) fn size(&self) -> u64 {
        size_of_file(&self.handle)
    }

    pub(super) fn is_clean(&self) -> bool {
        self.changes.is_empty()
            && matches!(self.mapping, Mapping::None)
            && !self.has_read_only_mapping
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
        if saved.end.saturating_sub(saved.start) > SAVED_BYTES_MAX {
            self.commit(|_| true);
            return Ok(number);
        }
        let change = Change {
            earlier: self.read(&saved)?,
            at: Instant::now(),
            size_before: size,
            number,
            kind,
            range,
        };
        counter.bytes += change.bytes();
        self.changes.add(change);
        Ok(number)
    }

    pub(super) fn commit(&mut self, is_due: impl Fn(&Change) -> bool) {
        let was_empty = self.changes.is_empty();
        self.changes.commit(is_due, || size_of_file(&self.handle));
        self.is_replacement &= was_empty || !self.changes.is_empty();
    }

    /// Makes the pages of `range` durable, as they were before the call with the number `before`.
    pub(super) fn commit_pages(&mut self, range: &Range<u64>, before: u64) {
        let (pages, size) = (whole_pages(range), self.size());
        self.changes
            .commit_range(&pages, before, pages.end.min(size));
    }

    pub(super) fn map(&mut self) -> io::Result<()> {
        if matches!(self.mapping, Mapping::None) {
            self.mapping = match self.size() {
                size if size > MAPPED_BYTES_MAX => Mapping::TooLarge,
                size => Mapping::Followed(self.read(&(0..size))?, Instant::now()),
            };
        }
        Ok(())
    }

    /// Adds a change for each page of `range` that differs from the copy of a mapped file. Returns their number.
    ///
    /// It also finds the pages of write calls once more, which does no harm.
    pub(super) fn scan(&mut self, range: &Range<u64>, counter: &mut Counter) -> io::Result<u64> {
        if !matches!(self.mapping, Mapping::Followed(..)) {
            return Ok(0);
        }
        let (size, now) = (self.size(), Instant::now());
        if size > MAPPED_BYTES_MAX {
            self.mapping = Mapping::TooLarge;
            self.commit(|_| true);
            return Ok(0);
        }
        let range = overlap(&whole_pages(range), &(0..size));
        let content = self.read(&range)?;
        let Mapping::Followed(copy, seen) = &mut self.mapping else {
            return Ok(0);
        };
        copy.resize(index(size), 0);
        let mut found = 0;
        for (offset, page) in pages(&range, size).zip(content.chunks(index(PAGE_BYTES))) {
            let known = &mut copy[index(offset)..][..page.len()];
            if known != page {
                let change = Change {
                    number: counter.next(),
                    // The earliest time, so that no store is lost that is old enough.
                    at: *seen,
                    kind: Kind::Write,
                    range: offset..offset + page.len() as u64,
                    earlier: known.to_vec(),
                    size_before: size,
                };
                counter.bytes += change.bytes();
                self.changes.add(change);
                known.copy_from_slice(page);
                found += 1;
            }
        }
        if range == (0..size) {
            *seen = now;
        }
        Ok(found)
    }

    pub(super) fn resized(&mut self, number: u64, size: u64) {
        if let Mapping::Followed(copy, _) = &mut self.mapping {
            copy.truncate(index(size));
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

    /// Takes back all changes, except the writes to the `kept` pages. Returns the number of bytes that were cut off or changed back.
    pub(super) fn restore(&self, kept: &BTreeSet<u64>) -> io::Result<u64> {
        let file = files::open_held(&self.handle, true)?;
        let present = file.metadata()?.len();
        let of_kept = kept.last().map_or(0, |it| present.min(it + PAGE_BYTES));
        let size = self.changes.durable_size.max(of_kept);
        if size != present {
            file.set_len(size)?;
        }
        let mut by_page = BTreeMap::<u64, Vec<&Change>>::new();
        for change in self.changes.iter().rev() {
            for offset in pages(&change.range, size) {
                if change.kind == Kind::Dropped || !kept.contains(&offset) {
                    by_page.entry(offset).or_default().push(change);
                }
            }
        }
        let mut bytes = present.saturating_sub(size);
        for (offset, changes) in by_page {
            let now = read(&file, &(offset..size.min(offset + PAGE_BYTES)))?;
            let mut earlier = now.clone();
            for change in changes {
                change.undo_in(&mut earlier, offset);
            }
            let changed = earlier.iter().zip(&now).filter(|(old, new)| old != new);
            let changed = changed.count() as u64;
            // An unchanged page may be a hole, and the disk may be full.
            if changed > 0 {
                file.write_all_at(&earlier, offset)?;
                bytes += changed;
            }
        }
        Ok(bytes)
    }

    fn read(&mut self, range: &Range<u64>) -> io::Result<Vec<u8>> {
        match &mut self.reader {
            _ if range.is_empty() => Ok(Vec::new()),
            Some(file) => read(file, range),
            none => {
                let file = none.insert(files::open_held(&self.handle, false)?);
                // Otherwise each read after a write changes the inode. Only the file's owner may ask for it.
                let _ = fcntl_setfl(&*file, OFlags::NOATIME);
                read(file, range)
            }
        }
    }
}

fn size_of_file(handle: &OwnedFd) -> u64 {
    Inode::of(handle).map_or(0, |it| it.size)
}

/// Shorter than `range` if another thread is truncating the file.
fn read(file: &File, range: &Range<u64>) -> io::Result<Vec<u8>> {
    let mut content = vec![0; index(range.end - range.start)];
    let mut length = 0;
    while length < content.len() {
        match file.read_at(&mut content[length..], range.start + length as u64)? {
            0 => break,
            bytes => length += bytes,
        }
    }
    content.truncate(length);
    Ok(content)
}
