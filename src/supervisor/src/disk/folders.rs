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

/// With their numbers, oldest first.
#[derive(Debug, Default)]
pub(super) struct Folders(VecDeque<(u64, NameChange)>);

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
    pub(super) fn add(&mut self, number: u64, change: NameChange) {
        if self.0.len() == CHANGES_MAX {
            self.0.pop_front();
        }
        self.0.push_back((number, change));
    }

    /// A rename is atomic, so it takes the earlier changes of its other folder with it.
    pub(super) fn commit(&mut self, folder: FileId, before: u64) {
        let mut synced = vec![folder];
        for index in (0..self.0.len()).rev() {
            let (number, change) = &self.0[index];
            let folders = change.places().map(|it| it.folder);
            if *number < before && folders.iter().any(|it| synced.contains(it)) {
                synced.extend(folders);
                self.0.remove(index);
            }
        }
    }

    pub(super) fn commit_all(&mut self, before: u64) {
        self.0.retain(|(number, _)| *number >= before);
    }

    /// Returns the names that it has changed back.
    pub(super) fn undo(self) -> Result<Vec<PathBuf>, SupervisorError> {
        let (mut names, mut restorer) = (Vec::new(), Restorer::default());
        for (_, change) in self.0.iter().rev() {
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
