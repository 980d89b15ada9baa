//! What a recording of crash states asks of the model.

use std::{collections::HashSet, fs, io, ops::Range, path::Path, time::Instant};

use super::{
    Disk, Inspected, NameChange, Rollback,
    changes::{Kind, pages},
    files::{Inode, hold},
    folders::Folders,
    inspect::{Action, Synced},
    log::Log,
};
use crate::{Loss, Undone};

/// More unsynced pages are not counted.
const PAGES_MAX: usize = 64;

impl Disk {
    pub(crate) fn data(&self) -> &Path {
        self.folder.path()
    }

    pub(crate) fn copy(&self) -> Option<&Path> {
        self.folder.copy()
    }

    pub(crate) fn writes(&self) -> u64 {
        self.writes.in_data
    }

    /// Why a copy of the folder cannot stand for a crash.
    pub(crate) fn why_not_recorded(&self) -> Option<&'static str> {
        (!self.folder.is_shared()).then_some("it has a disk of its own")
    }

    /// The number of pages that `call` writes or makes durable.
    pub(crate) fn pages_at_stake(&self, call: &Inspected) -> u64 {
        let ranges: Vec<&Range<u64>> = match &call.action {
            Action::Write(_, effect) => vec![&effect.range],
            Action::Sync(Synced::Inode(file)) => {
                let changes = self.log.get(*file).into_iter();
                let changes = changes.flat_map(|it| it.changes.iter());
                changes.map(|it| &it.range).take(PAGES_MAX).collect()
            }
            _ => Vec::new(),
        };
        let all = ranges.into_iter();
        let all = all.flat_map(|it| pages(it, u64::MAX).take(PAGES_MAX));
        all.collect::<HashSet<u64>>().len() as u64
    }

    /// Brings the log up to date for [`Disk::foresee`].
    pub(crate) fn catch_up(&mut self) {
        self.scan();
        self.age(Instant::now());
    }

    /// The changes of names that a `loss` would take back now, from the last to the first.
    pub(crate) fn names_at_stake(&self, loss: Loss) -> impl Iterator<Item = &NameChange> {
        let is_undone = self.undoes_names(loss);
        self.folders.backwards().filter(move |_| is_undone)
    }

    /// What a `loss` would do to the contents now. `apply` is as for [`Log::undo`].
    pub(crate) fn foresee(
        &self,
        loss: Loss,
        apply: &mut dyn FnMut(&Rollback<'_>) -> io::Result<u64>,
    ) -> io::Result<Undone> {
        if let Some(doubt) = &self.doubt {
            return Err(io::Error::other(doubt.clone()));
        }
        let names = self.undoes_names(loss).then(|| self.folders.names());
        let now = Instant::now();
        let undone = self.log.undo(now, loss, &self.folder, names, apply);
        let undone = undone.map_err(io::Error::other)?;
        match undone.incomplete.first() {
            None => Ok(undone),
            Some(file) => Err(io::Error::other(format!(
                "not all unsynced writes to {} can be undone",
                file.display()
            ))),
        }
    }

    /// Forgets all files of an ended node, before they are replaced.
    pub(crate) fn reset(&mut self) {
        self.log = Log::default();
        self.folders = Folders::default();
        self.resized.clear();
        self.mapped.clear();
        self.doubt = None;
    }

    /// Enters an unsynced write that the supervisor is about to make to a file in the node's folder.
    pub(crate) fn enter_own_write(&mut self, path: &Path, range: Range<u64>) -> io::Result<()> {
        let inode = Inode::of(hold(path)?)?;
        if self.log.get(inode.id).is_none() {
            let data = fs::canonicalize(self.data())?;
            let home = data.parent().and_then(|it| path.strip_prefix(it).ok());
            let name = path.strip_prefix(&data).ok().map(Path::to_owned);
            let name = name.or_else(|| Some(Path::new("..").join(home?)));
            self.log.add(inode.id, path, name)?;
        }
        if let Some((entry, counter)) = self.log.get_mut(inode.id) {
            entry.add(Kind::Write, range, inode.size, counter)?;
        }
        Ok(())
    }
}
