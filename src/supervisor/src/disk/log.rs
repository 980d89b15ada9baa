//! The undo log: the files with unsynced changes, by inode.

use std::{
    collections::HashMap,
    io,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use super::{
    changes::Change,
    entry::{Counter, Entry, Mapping},
    files::{self, FileId, Folder, Inode, Stamp},
    outcome,
    rollback::Rollback,
};
use crate::{Loss, SupervisorError, Undone, UndoneFile, error::During as _, tracee::if_found};

/// With more memory in use, the oldest changes are given up.
const BYTES_MAX: usize = 256 << 20;
/// So many files without changes keep their entries, since finding a file again costs more than the rest of a write.
const CLEAN_MAX: usize = 64;
/// All of a file.
pub(super) const WHOLE: std::ops::Range<u64> = 0..u64::MAX;

#[derive(Debug, Default)]
pub(super) struct Log {
    files: HashMap<FileId, Entry>,
    pub(super) counter: Counter,
    /// The number of entries at which those without changes are released.
    release_at: usize,
}

impl Log {
    pub(super) fn is_empty(&self) -> bool {
        self.files.is_empty()
    }

    /// The unsynced changes of all files.
    pub(super) fn changes(&self) -> impl Iterator<Item = &Change> {
        self.files.values().flat_map(|it| it.changes.iter())
    }

    pub(super) fn has_read_only_mapping(&self) -> bool {
        self.files.values().any(|it| it.has_read_only_mapping)
    }

    pub(super) fn get(&self, file: FileId) -> Option<&Entry> {
        self.files.get(&file)
    }

    pub(super) fn get_mut(&mut self, file: FileId) -> Option<(&mut Entry, &mut Counter)> {
        Some((self.files.get_mut(&file)?, &mut self.counter))
    }

    /// The file with this inode number. The device in a list of mappings is not that of `stat` on all file systems.
    pub(super) fn find(&self, inode: u64) -> impl Iterator<Item = FileId> {
        let files = self.files.keys().copied();
        files.filter(move |it| it.inode == inode)
    }

    /// Returns false if another thread has closed or replaced the descriptor behind `link`.
    pub(super) fn add(
        &mut self,
        file: FileId,
        link: impl AsRef<Path>,
        name: Option<PathBuf>,
    ) -> io::Result<bool> {
        if self.files.len() >= self.release_at {
            self.release_clean();
        }
        match if_found(files::hold(link))? {
            Some(handle) if Inode::of(&handle)?.id == file => {
                self.files.insert(file, Entry::new(handle, name));
                Ok(true)
            }
            _ => Ok(false),
        }
    }

    pub(super) fn release_clean(&mut self) {
        self.files.retain(|_, entry| !entry.is_clean());
        self.release_at = self.files.len() + self.files.len().max(CLEAN_MAX);
    }

    pub(super) fn is_too_large(&mut self) -> bool {
        self.counter.bytes > BYTES_MAX && self.count_bytes() > BYTES_MAX / 2
    }

    /// Gives up its oldest changes.
    pub(super) fn shrink(&mut self) {
        let (now, mut age) = (Instant::now(), Duration::from_secs(32));
        while self.count_bytes() > BYTES_MAX / 2 && !age.is_zero() {
            age /= 2;
            self.give_up_until(now.checked_sub(age).unwrap_or(now));
        }
    }

    fn count_bytes(&mut self) -> usize {
        self.counter.bytes = self.changes().map(Change::bytes).sum();
        self.counter.bytes
    }

    pub(super) fn give_up_until(&mut self, limit: Instant) {
        for entry in self.files.values_mut() {
            entry.give_up(|it| it.at <= limit);
        }
    }

    /// `count` gets the name of each file, and the number of its pages that stores through mappings have changed.
    pub(super) fn scan_all(&mut self, mut count: impl FnMut(Option<&Path>, u64)) -> io::Result<()> {
        for entry in self.files.values_mut() {
            let stores = entry.scan(&WHOLE, &mut self.counter)?;
            count(entry.name.as_deref(), stores);
        }
        Ok(())
    }

    pub(super) fn commit_all(&mut self, before: u64) {
        for entry in self.files.values_mut() {
            entry.commit(|it| it.number < before);
        }
    }

    pub(super) fn commit_until(&mut self, limit: Instant) {
        for entry in self.files.values_mut() {
            entry.commit(|it| it.at <= limit);
        }
    }

    pub(super) fn drop_all(&mut self, before: u64) {
        for entry in self.files.values_mut() {
            entry.changes.drop_range(&WHOLE, before);
        }
    }

    /// Also forgets what was dropped.
    pub(super) fn forget(&mut self) {
        for entry in self.files.values_mut() {
            entry.forget();
        }
        self.release_clean();
    }

    /// Notes the state of all files, when no process of the node is left.
    pub(super) fn close(&mut self) {
        for entry in self.files.values_mut() {
            entry.changes.close(entry.size());
            entry.has_read_only_mapping = false;
            entry.stamp = Stamp::of(&entry.handle);
            if let Mapping::Followed(..) = entry.mapping {
                entry.mapping = Mapping::None;
            }
        }
    }

    /// Drops the files that have changed since [`Log::close`]. Returns whether there is one.
    pub(super) fn drop_changed(&mut self) -> bool {
        let before = self.files.len();
        self.files.retain(|_, entry| {
            let stamp = entry.stamp.take();
            stamp.is_none() || stamp == Stamp::of(&entry.handle)
        });
        self.files.len() < before
    }

    /// Follows a rename. Releases a deleted file, whose space the node expects back, unless it `may_return`.
    pub(super) fn update_name(&mut self, file: FileId, folder: &Folder, may_return: bool) {
        if let Some(entry) = self.files.get_mut(&file)
            && !entry.update_name(folder)
            && !may_return
        {
            self.files.remove(&file);
        }
    }

    /// Follows the rename of a folder.
    pub(super) fn update_names(&mut self, folder: &Folder) {
        for entry in self.files.values_mut() {
            entry.update_name(folder);
        }
    }

    /// The selected files in the node's folder.
    pub(super) fn names(&self, is_selected: fn(&Entry) -> bool) -> Vec<PathBuf> {
        let selected = self.files.values().filter(|it| is_selected(it));
        let mut names: Vec<PathBuf> = selected.filter_map(|it| it.name.clone()).collect();
        names.sort();
        names
    }

    /// What a `loss` at the time `cut` does to the files in the node's folder. If it undoes the changes of these `names`, deleted files return.
    ///
    /// It changes nothing itself. `apply` gets each file, and returns the number of its bytes that are undone.
    pub(super) fn undo(
        &self,
        cut: Instant,
        loss: Loss,
        folder: &Folder,
        names: Option<Vec<PathBuf>>,
        apply: &mut dyn FnMut(&Rollback<'_>) -> io::Result<u64>,
    ) -> Result<Undone, SupervisorError> {
        let may_return = names.is_some();
        let mut undone = Undone {
            names: names.unwrap_or_default(),
            mapped: self.names(Entry::has_large_mapping),
            incomplete: self.names(Entry::is_incomplete),
            ..Undone::default()
        };
        let unsynced = self.files.iter().filter(|(_, it)| !it.changes.is_empty());
        let files = unsynced.filter_map(|(file, entry)| {
            // The mount may have ended with the node, so a file that seems to be outside keeps its name.
            let name = folder.current_name(&entry.handle).flatten();
            let name = name.or_else(|| entry.name.clone())?;
            let is_deleted = Inode::of(&entry.handle).is_ok_and(|it| it.links == 0);
            let rollback = || Rollback::new(*file, entry, name, entry.changes.clone());
            (!is_deleted || may_return).then(rollback)
        });
        let mut files: Vec<Rollback<'_>> = files.collect();
        files.sort_by(|left, right| left.name.cmp(&right.name));
        let before: Vec<_> = files.iter().map(outcome::unsynced).collect();
        outcome::choose(loss, &mut files);
        for (file, before) in files.iter().zip(&before) {
            undone.ranges.push(outcome::ranges(file, before));
        }
        if undone.ranges.iter().all(|it| it.kept.is_empty()) {
            undone.ranges.clear();
        }
        for file in &files {
            let Some(oldest) = file.changes.iter().map(|it| it.at).min() else {
                continue;
            };
            let action = format!("undo the writes to {}", file.name.display());
            let bytes = apply(file).during(&action)?;
            if bytes > 0 {
                let is_restored = undone.names.contains(&file.name) || file.changes.has_resizes();
                undone.files.push(UndoneFile {
                    path: file.name.clone(),
                    bytes,
                    is_replacement: file.entry.is_replacement && !is_restored,
                });
                let age = cut.saturating_duration_since(oldest);
                undone.oldest = undone.oldest.max(Some(age));
            }
        }
        Ok(undone)
    }
}
