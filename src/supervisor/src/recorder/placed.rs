//! Writes one state after the other to the same folders, in which other programs work meanwhile.
//!
//! Unlike a restore, it reads no file: one that has changed is replaced, however large it has become.

use std::{
    collections::{BTreeMap, HashMap},
    ffi::OsString,
    fs::{self, File, Metadata},
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::SystemTime,
};

use super::{
    archive::{Archive, Id, Node, Properties},
    restore::{Restore, WRITABLE, set_mode, set_properties},
};

/// What it has written to each path.
#[derive(Debug, Default)]
pub(super) struct Placed(HashMap<PathBuf, (Id, Stamp), foldhash::fast::RandomState>);

/// A write changes the first time, which was that of an earlier recording, and any other change the second.
#[derive(Debug, PartialEq, Eq)]
struct Stamp(Option<SystemTime>, (i64, i64), u64, u32);

impl Stamp {
    fn of(file: &Metadata) -> Self {
        let changed = (file.ctime(), file.ctime_nsec());
        Self(file.modified().ok(), changed, file.ino(), file.mode())
    }
}

impl Placed {
    pub(super) fn place(&mut self, archive: &Archive, root: &Path, wanted: Id) -> io::Result<()> {
        let mut restore = Restore {
            archive,
            root,
            on_write: &mut |_, _| Ok(()),
        };
        self.change(&mut restore, root, wanted)
    }

    fn change(&mut self, restore: &mut Restore<'_>, path: &Path, wanted: Id) -> io::Result<()> {
        let found = fs::symlink_metadata(path).ok();
        if let Node::Folder(properties, entries) = restore.archive.get(wanted) {
            if !found.as_ref().is_some_and(Metadata::is_dir) {
                trellis_os::remove_all(path)?;
                fs::create_dir(path)?;
            }
            self.fill(restore, path, entries)?;
            return set_properties(path, &File::open(path)?, &Properties::default(), properties);
        }
        // Another name of the file must not be written through this one.
        let stamp = found.filter(|it| it.nlink() == 1).map(|it| Stamp::of(&it));
        let known = self.0.get(path).filter(|it| Some(&it.1) == stamp.as_ref());
        let present = known.map(|(id, _)| *id);
        if present == Some(wanted) {
            return Ok(());
        }
        if present.is_none() {
            trellis_os::remove_all(path)?;
        }
        restore.change(path, present, wanted)?;
        let stamp = Stamp::of(&fs::symlink_metadata(path)?);
        self.0.insert(path.to_owned(), (wanted, stamp));
        Ok(())
    }

    fn fill(
        &mut self,
        restore: &mut Restore<'_>,
        folder: &Path,
        entries: &BTreeMap<OsString, Id>,
    ) -> io::Result<()> {
        set_mode(folder, WRITABLE)?;
        for found in fs::read_dir(folder)? {
            let found = found?;
            if !entries.contains_key(&found.file_name()) {
                trellis_os::remove_all(&found.path())?;
            }
        }
        for (name, id) in entries {
            self.change(restore, &folder.join(name), *id)?;
        }
        Ok(())
    }
}
