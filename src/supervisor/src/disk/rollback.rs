//! What a power loss does to one file. It works on a copy of the changes, so the node can go on afterwards.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    os::unix::fs::FileExt as _,
    path::PathBuf,
};

use super::{
    blocks,
    changes::{Change, Changes, Kind, PAGE_BYTES, index, pages},
    entry::Entry,
    files::{self, FileId},
};

pub(crate) struct Rollback<'a> {
    pub(crate) file: FileId,
    pub(super) entry: &'a Entry,
    pub(super) name: PathBuf,
    /// The size that the file has now.
    pub(super) present: u64,
    /// Those that are taken back.
    pub(super) changes: Changes,
    /// The pages whose writes survive all the same.
    pub(super) kept: BTreeSet<u64>,
}

impl<'a> Rollback<'a> {
    pub(super) fn new(file: FileId, entry: &'a Entry, name: PathBuf, mut changes: Changes) -> Self {
        let present = entry.size();
        changes.close(present);
        Self {
            file,
            entry,
            name,
            present,
            changes,
            kept: BTreeSet::new(),
        }
    }

    /// The size of the file after the loss.
    pub(crate) fn size(&self) -> u64 {
        let last_kept = self.kept.last();
        let of_kept = last_kept.map_or(0, |it| self.present.min(it + PAGE_BYTES));
        self.changes.durable_size.max(of_kept)
    }

    /// Calls `put` with the offset and the content of each page that the loss changes.
    /// Returns the number of bytes that are cut off or changed back.
    pub(crate) fn each_page(
        &self,
        mut put: impl FnMut(u64, Vec<u8>) -> io::Result<()>,
    ) -> io::Result<u64> {
        let file = files::open_held(&self.entry.handle, false)?;
        let size = self.size();
        let mut by_page = BTreeMap::<u64, Vec<&Change>>::new();
        for change in self.changes.iter().rev() {
            for offset in pages(&change.range, size) {
                if change.kind == Kind::Dropped || !self.kept.contains(&offset) {
                    by_page.entry(offset).or_default().push(change);
                }
            }
        }
        let mut bytes = self.present.saturating_sub(size);
        for (offset, changes) in by_page {
            let end = size.min(offset + PAGE_BYTES);
            let mut now = blocks::read(&file, &(offset..end))?;
            now.resize(index(end - offset), 0);
            let mut earlier = now.clone();
            for change in changes {
                change.undo_in(&mut earlier, offset);
            }
            // An unchanged page may be a hole, and the disk may be full.
            if earlier != now {
                let changed = earlier.iter().zip(&now).filter(|(old, new)| old != new);
                bytes += changed.count() as u64;
                put(offset, earlier)?;
            }
        }
        Ok(bytes)
    }

    /// Changes the file itself.
    pub(super) fn apply(&self) -> io::Result<u64> {
        let file = files::open_held(&self.entry.handle, true)?;
        if self.size() != self.present {
            file.set_len(self.size())?;
        }
        self.each_page(|offset, page| file.write_all_at(&page, offset))
    }
}
