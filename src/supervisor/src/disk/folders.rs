//! Under the strict rules, the changes of names that no sync of their folder has made durable.

use std::{
    collections::{HashMap, VecDeque},
    fs::{self, File},
    io::{self, ErrorKind},
    os::{
        fd::OwnedFd,
        unix::fs::{MetadataExt as _, lchown, symlink},
    },
    path::PathBuf,
};

use rustix::fs::{AtFlags, CWD, RenameFlags, linkat, readlinkat, renameat_with};

use super::files::{self, FileId, Inode, Place, link_to};
use crate::{SupervisorError, error::During as _};

/// Each holds descriptors. Beyond that, the oldest count as written back.
const CHANGES_MAX: usize = 1_000;

/// In the order in which their calls began.
#[derive(Debug, Default)]
pub(super) struct Folders(VecDeque<Unsynced>);

#[derive(Debug)]
struct Unsynced {
    number: u64,
    folders: [FileId; 2],
    /// Set once its call has succeeded.
    change: Option<NameChange>,
}

#[derive(Debug)]
pub(super) enum NameChange {
    Added(Place),
    /// With the file, folder or link that was there.
    Removed(Place, OwnedFd),
    /// With what it has replaced.
    Moved(Place, Place, Option<OwnedFd>),
    Exchanged(Place, Place),
}

impl Folders {
    /// Another thread can see the new name and sync its folder before the call has ended, so the change takes its place now.
    pub(super) fn begin(&mut self, number: u64, change: &NameChange) {
        let places = change.places();
        if places.iter().all(|it| it.name.is_none()) {
            return;
        }
        if self.0.len() == CHANGES_MAX {
            self.0.pop_front();
        }
        self.0.push_back(Unsynced {
            number,
            folders: places.map(|it| it.folder),
            change: None,
        });
    }

    /// Without a `change`, the call has failed.
    pub(super) fn end(&mut self, number: u64, change: Option<NameChange>) {
        let Some(index) = self.0.iter().rposition(|it| it.number == number) else {
            return;
        };
        match change {
            Some(_) => self.0[index].change = change,
            None => drop(self.0.remove(index)),
        }
    }

    /// A rename is atomic, so it takes the earlier changes of its other folder with it.
    pub(super) fn commit(&mut self, folder: FileId, before: u64) {
        let mut synced = vec![folder];
        for index in (0..self.0.len()).rev() {
            let unsynced = &self.0[index];
            if unsynced.number < before && unsynced.folders.iter().any(|it| synced.contains(it)) {
                synced.extend(unsynced.folders);
                self.0.remove(index);
            }
        }
    }

    pub(super) fn commit_all(&mut self, before: u64) {
        self.0.retain(|it| it.number >= before);
    }

    /// Returns the names that it has changed back.
    pub(super) fn undo(self) -> Result<Vec<PathBuf>, SupervisorError> {
        let (mut names, mut restorer) = (Vec::new(), Restorer::default());
        for change in self.0.iter().rev().filter_map(|it| it.change.as_ref()) {
            let name = change.places().into_iter().find_map(|it| it.name.clone());
            let name = name.unwrap_or_default();
            match restorer.undo(change) {
                // The node was killed within a later call, which therefore counts as durable.
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                undone => undone.during(&format!("undo a change of {}", name.display()))?,
            }
            names.push(name);
        }
        names.sort();
        names.dedup();
        Ok(names)
    }
}

impl NameChange {
    pub(super) fn places(&self) -> [&Place; 2] {
        match self {
            Self::Added(place) | Self::Removed(place, _) => [place, place],
            Self::Moved(from, to, _) | Self::Exchanged(from, to) => [from, to],
        }
    }
}

/// Has the folders that were made again, by the ids of the deleted ones.
#[derive(Default)]
struct Restorer(HashMap<FileId, OwnedFd>);

impl Restorer {
    fn undo(&mut self, change: &NameChange) -> io::Result<()> {
        match change {
            NameChange::Added(place) => {
                let path = self.path(place);
                if fs::symlink_metadata(&path)?.is_dir() {
                    fs::remove_dir_all(path)
                } else {
                    fs::remove_file(path)
                }
            }
            NameChange::Removed(place, held) => self.put_back(place, held),
            NameChange::Moved(from, to, replaced) => {
                fs::rename(self.path(to), self.path(from))?;
                replaced.as_ref().map_or(Ok(()), |it| self.put_back(to, it))
            }
            NameChange::Exchanged(one, other) => {
                let (one, other) = (self.path(one), self.path(other));
                Ok(renameat_with(CWD, one, CWD, other, RenameFlags::EXCHANGE)?)
            }
        }
    }

    /// Linux links no inode again that has lost its last name, so that one is copied.
    fn put_back(&mut self, place: &Place, held: &OwnedFd) -> io::Result<()> {
        let path = self.path(place);
        let old = File::from(held.try_clone()?).metadata()?;
        if fs::symlink_metadata(&path).is_ok() {
            return Ok(());
        }
        if old.is_symlink() {
            let target = readlinkat(held, "", Vec::new())?;
            return symlink(&*target.to_string_lossy(), path);
        }
        if old.is_dir() {
            fs::create_dir(&path)?;
            self.0.insert(Inode::of(held)?.id, files::hold(&path)?);
        } else if !old.is_file()
            || linkat(CWD, link_to(held), CWD, &path, AtFlags::SYMLINK_FOLLOW).is_ok()
        {
            return Ok(());
        } else {
            io::copy(
                &mut files::open_held(held, false)?,
                &mut File::create_new(&path)?,
            )?;
        }
        // Only a supervisor in a container has another user, and may do this.
        let _ = lchown(&path, Some(old.uid()), Some(old.gid()));
        fs::set_permissions(path, old.permissions())
    }

    fn path(&self, place: &Place) -> PathBuf {
        let folder = self.0.get(&place.folder).unwrap_or(&place.handle);
        PathBuf::from(link_to(folder)).join(&place.file_name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sync_covers_a_name_whose_call_has_not_ended_yet() {
        for is_synced in [false, true] {
            let data = tempfile::tempdir().unwrap();
            let handle = files::hold(data.path()).unwrap();
            let folder = Inode::of(&handle).unwrap().id;
            let change = NameChange::Added(Place {
                folder,
                handle,
                file_name: "log".into(),
                name: Some("log".into()),
            });
            let mut folders = Folders::default();

            folders.begin(1, &change);
            fs::write(data.path().join("log"), "").unwrap();
            if is_synced {
                folders.commit(folder, 2);
            }
            folders.end(1, Some(change));
            folders.undo().unwrap();

            assert_eq!(data.path().join("log").exists(), is_synced);
        }
    }
}
