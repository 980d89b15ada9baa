//! A folder as the file system has it: names that lead to inodes. A power loss changes either.

use std::{
    collections::{BTreeMap, HashMap},
    ffi::OsString,
    fs::File,
    io,
    path::{Path, PathBuf},
    rc::Rc,
};

use foldhash::fast::RandomState;

use super::archive::{Archive, Id, Node, Properties};
use crate::disk::{FileId, NameChange, Place, Rollback};

#[derive(Debug, Clone, Default)]
pub(super) struct Tree {
    pub(super) root: Option<FileId>,
    /// Also the deleted ones that may return.
    pub(super) inodes: HashMap<FileId, Inode, RandomState>,
}

#[derive(Debug, Clone)]
pub(super) enum Inode {
    File(Id),
    Folder(Rc<Folder>),
    /// Each of its names gets a copy.
    Other(Id),
}

#[derive(Debug, Clone)]
pub(super) struct Folder {
    pub(super) properties: Properties,
    pub(super) entries: BTreeMap<OsString, FileId>,
}

impl Tree {
    /// Returns the number of bytes that the `rollback` undoes.
    pub(super) fn roll_back(
        &mut self,
        rollback: &Rollback<'_>,
        archive: &mut Archive,
    ) -> io::Result<u64> {
        // It may have been moved out of the folder.
        let Some(Inode::File(id)) = self.inodes.get_mut(&rollback.file) else {
            return Ok(0);
        };
        let (undone, bytes) = archive.add_undone(*id, rollback)?;
        *id = undone;
        Ok(bytes)
    }

    /// All later changes must have been undone.
    pub(super) fn undo(&mut self, change: &NameChange) -> io::Result<()> {
        let deleted = change
            .deleted()
            .map(|it| File::from(it.try_clone()?).metadata());
        let deleted = deleted.transpose()?.map(|it| FileId::of(&it));
        match change {
            NameChange::Added(place) | NameChange::Removed(place, _) => self.set(place, deleted),
            NameChange::Moved(from, to, _) => {
                let moved = self.set(to, deleted);
                self.set(from, moved)
            }
            NameChange::Exchanged(one, other) => {
                let first = self.set(one, None);
                let second = self.set(other, first);
                self.set(one, second)
            }
        };
        Ok(())
    }

    /// Adds it to the `archive`.
    pub(super) fn save(&self, archive: &mut Archive) -> Id {
        let root = self.root.expect("it has been scanned");
        self.save_inode(root, Path::new(""), archive, &mut HashMap::default())
    }

    /// Returns what had that name.
    fn set(&mut self, place: &Place, inode: Option<FileId>) -> Option<FileId> {
        let folder = self.inodes.get_mut(&place.folder);
        let Some(Inode::Folder(folder)) = folder.filter(|_| place.name.is_some()) else {
            return None;
        };
        let folder = Rc::make_mut(folder);
        folder.properties.modified = place.modified;
        match inode {
            Some(inode) => folder.entries.insert(place.file_name.clone(), inode),
            None => folder.entries.remove(&place.file_name),
        }
    }

    /// `paths` has the first name of each file so far.
    fn save_inode(
        &self,
        inode: FileId,
        path: &Path,
        archive: &mut Archive,
        paths: &mut HashMap<FileId, PathBuf, RandomState>,
    ) -> Id {
        match &self.inodes[&inode] {
            Inode::File(_) if paths.contains_key(&inode) => {
                archive.add(Node::HardLink(paths[&inode].clone()))
            }
            Inode::File(id) => {
                paths.insert(inode, path.to_owned());
                *id
            }
            Inode::Other(id) => *id,
            Inode::Folder(folder) => {
                let entries = folder.entries.iter().map(|(name, inode)| {
                    let id = self.save_inode(*inode, &path.join(name), archive, paths);
                    (name.clone(), id)
                });
                let entries = entries.collect();
                archive.add(Node::Folder(folder.properties.clone(), entries))
            }
        }
    }
}
