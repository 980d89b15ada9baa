//! The undo log: the files with unsynced writes, by inode.

use std::{
    collections::{HashMap, VecDeque},
    fs::File,
    io,
    ops::Range,
    os::fd::OwnedFd,
    path::PathBuf,
    time::Instant,
};

use super::{
    files::{self, FileId, Folder, Inode, Stamp},
    snapshot::Snapshot,
};
use crate::{SupervisorError, Undone, UndoneFile, error::During as _, tracee::if_found};

/// The limit on the saved pages of all files.
const LIMIT_MIB: usize = 256;
const RECENT_MAX: usize = 16;

#[derive(Debug, Default)]
pub(super) struct Log {
    files: HashMap<FileId, Entry>,
    saved_bytes: usize,
    /// The files that were synced last. They keep their entries, since finding a file again costs more than the rest of a write.
    recent: VecDeque<FileId>,
}

#[derive(Debug)]
struct Entry {
    /// Outlives the node's processes and mounts, and keeps the inode number from being used again.
    handle: OwnedFd,
    /// Opened at the first overwrite.
    reader: Option<File>,
    name: PathBuf,
    state: State,
    /// As of the end of the node's last process.
    stamp: Option<Stamp>,
}

#[derive(Debug)]
enum State {
    Unchanged,
    Unsynced(Snapshot),
    /// Its snapshot did not fit into the log.
    Overflowed,
    KeptUntilSync,
    /// Lasts beyond syncs, since a synchronous write may be in progress when a plain one begins.
    Exempt,
}

impl Log {
    pub(super) fn is_empty(&self) -> bool {
        self.files.is_empty()
    }

    pub(super) fn contains(&self, file: FileId) -> bool {
        self.files.contains_key(&file)
    }

    pub(super) fn is_exempt(&self, file: FileId) -> bool {
        self.files.get(&file).is_some_and(Entry::is_exempt)
    }

    /// Returns false if another thread has closed or replaced the descriptor behind `link`.
    pub(super) fn add(&mut self, file: FileId, link: &str, name: PathBuf) -> io::Result<bool> {
        match if_found(files::hold(link))? {
            Some(handle) if Inode::of(&handle)?.id == file => {
                let state = State::Unchanged;
                self.files.insert(
                    file,
                    Entry {
                        handle,
                        reader: None,
                        name,
                        state,
                        stamp: None,
                    },
                );
                Ok(true)
            }
            _ => Ok(false),
        }
    }

    pub(super) fn before_write(&mut self, inode: Inode, overwritten: Range<u64>) -> io::Result<()> {
        let Some(entry) = self.files.get_mut(&inode.id) else {
            return Ok(());
        };
        if entry.is_unchanged() {
            entry.state = State::Unsynced(Snapshot::new(inode.size));
        }
        let State::Unsynced(snapshot) = &mut entry.state else {
            return Ok(());
        };
        let others = self.saved_bytes - snapshot.saved_bytes();
        let fits = snapshot.save(
            &entry.handle,
            &mut entry.reader,
            overwritten,
            (LIMIT_MIB << 20) - others,
        );
        self.saved_bytes = others + snapshot.saved_bytes();
        if !fits? {
            self.set(inode.id, State::Overflowed);
        }
        Ok(())
    }

    pub(super) fn exempt(&mut self, file: FileId) {
        self.set(file, State::Exempt);
    }

    pub(super) fn keep_until_sync(&mut self, file: FileId) {
        if !self.is_exempt(file) {
            self.set(file, State::KeptUntilSync);
        }
    }

    pub(super) fn sync(&mut self, file: FileId) {
        if !self.contains(file) || self.is_exempt(file) {
            return;
        }
        self.set(file, State::Unchanged);
        self.recent.retain(|&other| other != file);
        self.recent.push_back(file);
        if self.recent.len() > RECENT_MAX
            && let Some(oldest) = self.recent.pop_front()
            && self.files.get(&oldest).is_some_and(Entry::is_unchanged)
        {
            self.remove(oldest);
        }
    }

    pub(super) fn sync_all(&mut self) {
        self.files.retain(|_, entry| entry.is_exempt());
        self.saved_bytes = 0;
    }

    /// Notes the state of all files, when no process of the node is left.
    pub(super) fn stamp(&mut self) {
        for entry in self.files.values_mut() {
            entry.stamp = Stamp::of(&entry.handle);
        }
    }

    /// Drops the files that have changed since [`Log::stamp`]. Another program has written them, and may have synced them.
    pub(super) fn drop_changed(&mut self) {
        let is_changed = |entry: &mut Entry| {
            let stamp = entry.stamp.take();
            stamp.is_some() && stamp != Stamp::of(&entry.handle)
        };
        let changed = self.files.extract_if(|_, entry| is_changed(entry));
        self.saved_bytes -= changed.map(|(_, it)| it.saved_bytes()).sum::<usize>();
    }

    /// Follows a rename, and releases a deleted file, whose space the node expects back.
    pub(super) fn update_name(&mut self, file: FileId, folder: &Folder) {
        if self
            .files
            .get_mut(&file)
            .is_some_and(|entry| entry.is_unchanged() || !entry.update_name(folder))
        {
            self.remove(file);
        }
    }

    /// Restores all files, and reports those that changed or are exempt.
    pub(super) fn undo(self, cut: Instant, folder: &Folder) -> Result<Undone, SupervisorError> {
        let mut entries: Vec<Entry> = self.files.into_values().collect();
        entries.retain_mut(|entry| entry.update_name(folder));
        entries.sort_by(|left, right| left.name.cmp(&right.name));
        if entries
            .iter()
            .any(|entry| matches!(entry.state, State::Overflowed))
        {
            return Err(SupervisorError::LogFull {
                limit_mib: LIMIT_MIB,
            });
        }
        let mut undone = Undone::default();
        for Entry {
            handle,
            name: path,
            state,
            ..
        } in entries
        {
            match state {
                State::Exempt => undone.exempt.push(path),
                State::Unsynced(snapshot) => {
                    let action = format!("undo the writes to {}", path.display());
                    let bytes = snapshot.restore(&handle).during(&action)?;
                    if bytes > 0 {
                        undone.files.push(UndoneFile { path, bytes });
                        undone.oldest = undone.oldest.max(Some(snapshot.age_at(cut)));
                    }
                }
                _ => {}
            }
        }
        Ok(undone)
    }

    fn set(&mut self, file: FileId, state: State) {
        if let Some(entry) = self.files.get_mut(&file) {
            self.saved_bytes -= entry.saved_bytes();
            entry.state = state;
        }
    }

    fn remove(&mut self, file: FileId) {
        if let Some(entry) = self.files.remove(&file) {
            self.saved_bytes -= entry.saved_bytes();
        }
    }
}

impl Entry {
    fn is_unchanged(&self) -> bool {
        matches!(self.state, State::Unchanged)
    }

    fn is_exempt(&self) -> bool {
        matches!(self.state, State::Exempt)
    }

    fn saved_bytes(&self) -> usize {
        match &self.state {
            State::Unsynced(snapshot) => snapshot.saved_bytes(),
            _ => 0,
        }
    }

    /// Returns whether the file still has a name.
    fn update_name(&mut self, folder: &Folder) -> bool {
        if let Some(name) = folder.current_name(&self.handle) {
            self.name = name;
        }
        Inode::of(&self.handle).is_ok_and(|inode| inode.is_named_file())
    }
}
