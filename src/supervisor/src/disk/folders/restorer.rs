//! Takes changes of names back on the disk, from the last to the first.

use std::{
    collections::HashMap,
    fs::{self, File, Permissions},
    io::{self, ErrorKind},
    os::{
        fd::OwnedFd,
        unix::fs::{MetadataExt as _, PermissionsExt as _, lchown},
    },
    path::{Path, PathBuf},
};

use rustix::fs::{AtFlags, CWD, RenameFlags, linkat, readlinkat, renameat_with, symlinkat};

use super::NameChange;
use crate::{
    attributes::{self, Attributes},
    disk::files::{self, FileId, Place, link_to},
};

/// Has the files and folders that were made again, by the ids of the deleted ones.
#[derive(Default)]
pub(super) struct Restorer(HashMap<FileId, OwnedFd>);

impl Restorer {
    pub(super) fn undo(&mut self, change: &NameChange) -> io::Result<()> {
        let places = change.places().into_iter().filter(|it| it.name.is_some());
        let mut folders = Vec::new();
        for place in places {
            let folder = self.folder(place);
            let permissions = fs::metadata(&folder)?.permissions();
            // The node may have made it read-only since. Only its owner may change that.
            let _ =
                fs::set_permissions(&folder, Permissions::from_mode(permissions.mode() | 0o700));
            folders.push((folder, permissions, place.modified));
        }
        let undone = self.change_back(change);
        for (folder, permissions, modified) in folders.into_iter().rev() {
            let _ = modified.map(|it| File::open(&folder)?.set_modified(it));
            let _ = fs::set_permissions(folder, permissions);
        }
        match undone {
            // Two threads have raced for one name.
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            undone => undone,
        }
    }

    fn change_back(&mut self, change: &NameChange) -> io::Result<()> {
        match change {
            NameChange::Added(place) => remove(&self.path(place))?,
            NameChange::Removed(..) => {}
            NameChange::Moved(from, to, _) if from.name.is_none() => remove(&self.path(to))?,
            NameChange::Moved(from, to, _) => fs::rename(self.path(to), self.path(from))?,
            NameChange::Exchanged(one, other) => {
                let [one, other] = [one, other].map(|it| self.path(it));
                renameat_with(CWD, one, CWD, other, RenameFlags::EXCHANGE)?;
            }
        }
        let path = self.path(change.places()[1]);
        change
            .deleted()
            .map_or(Ok(()), |it| self.put_back(&path, it))
    }

    /// Linux links no inode again that has lost its last name, so that one is copied.
    fn put_back(&mut self, path: &Path, held: &OwnedFd) -> io::Result<()> {
        let old = File::from(held.try_clone()?).metadata()?;
        let id = FileId::of(&old);
        let source = self.0.get(&id).unwrap_or(held);
        if fs::symlink_metadata(path).is_ok() {
            return Ok(());
        }
        if old.is_symlink() {
            return Ok(symlinkat(readlinkat(held, "", Vec::new())?, CWD, path)?);
        }
        if old.is_dir() {
            fs::create_dir(path)?;
        } else if !old.is_file()
            || linkat(CWD, link_to(source), CWD, path, AtFlags::SYMLINK_FOLLOW).is_ok()
        {
            return Ok(());
        } else {
            let mut content = files::open_held(source, false)?;
            io::copy(&mut content, &mut File::create_new(path)?)?;
        }
        let own = attributes::read(link_to(held).as_ref())?;
        attributes::change(path, &Attributes::new(), &own)?;
        File::open(path)?.set_modified(old.modified()?)?;
        self.0.insert(id, files::hold(path)?);
        // Only a supervisor in a container has another user, and may do this.
        let _ = lchown(path, Some(old.uid()), Some(old.gid()));
        fs::set_permissions(path, old.permissions())
    }

    fn folder(&self, place: &Place) -> PathBuf {
        link_to(self.0.get(&place.folder).unwrap_or(&place.handle)).into()
    }

    fn path(&self, place: &Place) -> PathBuf {
        self.folder(place).join(&place.file_name)
    }
}

fn remove(path: &Path) -> io::Result<()> {
    if fs::symlink_metadata(path)?.is_dir() {
        fs::remove_dir_all(path)
    } else {
        fs::remove_file(path)
    }
}
