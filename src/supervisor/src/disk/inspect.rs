//! Finds the files of a call, and its name as a crash point. Nothing changes yet.

use std::{io, ops::Range, path::PathBuf};

use rustix::fs::RenameFlags;

use super::{
    Disk,
    files::{FileId, Found, Inode, PathArgument, is_temporary, link_to},
    folders::NameChange,
    operation::{Effect, Operation, Resize, SyncTarget, can_sync},
};
use crate::{
    FileCall,
    tracee::{Tracee, mapping_range},
};

/// A call that concerns the model.
#[derive(Debug)]
pub(crate) struct Inspected {
    pub(super) action: Action,
    /// What it does to which path, if it changes or syncs something in the data folder.
    pub(crate) point: Option<(FileCall, PathBuf)>,
}

#[derive(Debug)]
pub(super) enum Action {
    Write(Inode, Effect),
    Sync(Synced),
    Resize(Inode, Resize),
    /// With the flag whether it is that of `O_TRUNC`, of a file that cannot be found before.
    UnknownTruncation {
        opens: bool,
    },
    /// With the files and folders whose names it changes.
    Rename(NameChange, [Option<Inode>; 2]),
    Map(Vec<FileId>),
    MapReadOnly(FileId),
}

type FileRanges = Vec<(FileId, Range<u64>)>;

/// What a sync names.
#[derive(Debug, Clone)]
pub(super) enum Synced {
    /// A file or a folder.
    Inode(FileId),
    Ranges(FileRanges),
    /// `sync` itself has no result.
    All {
        can_fail: bool,
    },
}

impl Inspected {
    /// Whether [`Disk::enter`] may return work for its exit.
    pub(crate) fn may_need_exit(&self) -> bool {
        match &self.action {
            Action::Write(_, effect) => effect.is_synchronous || effect.is_direct,
            other => !matches!(other, Action::Sync(_)),
        }
    }

    /// Whether a slow or failing disk concerns it.
    pub(crate) fn waits_for_disk(&self) -> bool {
        match &self.action {
            Action::Write(_, effect) => effect.is_synchronous && self.point.is_some(),
            Action::Sync(_) => self.point.is_some(),
            _ => false,
        }
    }
}

impl Disk {
    pub(crate) fn inspect(&mut self, tracee: Tracee, operation: Operation) -> Option<Inspected> {
        let inspected = self.try_inspect(tracee, operation);
        self.unless_hidden(tracee, inspected)
    }

    /// The same, but an error leaves no doubt behind.
    pub(crate) fn try_inspect(
        &mut self,
        tracee: Tracee,
        operation: Operation,
    ) -> io::Result<Option<Inspected>> {
        let mut call = self.find_files(tracee, operation)?;
        if let Some(call) = &mut call {
            call.point.take_if(|(_, name)| is_temporary(name));
        }
        Ok(call)
    }

    fn find_files(
        &mut self,
        tracee: Tracee,
        operation: Operation,
    ) -> io::Result<Option<Inspected>> {
        match operation {
            Operation::Write(write) => {
                let Some(inode) = self.track_descriptor(tracee, write.descriptor)? else {
                    return Ok(None);
                };
                let effect = write.inspect(tracee, inode.size)?;
                Ok(effect.map(|it| self.named(FileCall::Writes, inode, Action::Write(inode, it))))
            }
            Operation::Sync(target) => self.inspect_sync(tracee, target),
            Operation::Resize(descriptor, resize) => {
                let inode = self.track_descriptor(tracee, descriptor)?;
                Ok(inode.and_then(|it| self.resize(it, resize)))
            }
            Operation::Truncate(path, size) => match path.follow(tracee)? {
                Found::Held(file) => {
                    let inode = self.track(tracee, &link_to(&file), true)?;
                    Ok(inode.and_then(|it| self.resize(it, Resize::To(size))))
                }
                Found::Nothing => Ok(None),
                Found::Unknown => Ok(Some(unnamed(Action::UnknownTruncation { opens: false }))),
            },
            Operation::Open { path, flags } => self.inspect_open(tracee, path, flags),
            Operation::Create(path) | Operation::Link { to: path, .. } => {
                self.inspect_creation(tracee, path)
            }
            Operation::Rename { from, to, flags } => {
                self.inspect_rename(tracee, from, to, flags.contains(RenameFlags::EXCHANGE))
            }
            Operation::Delete(path) => {
                let Some(place) = path.place(tracee, &mut self.folder)? else {
                    return Ok(None);
                };
                Ok(place.find()?.map(|(held, inode)| Inspected {
                    point: place.name.clone().map(|it| (FileCall::Deletes, it)),
                    action: Action::Rename(NameChange::Removed(place, held), [Some(inode), None]),
                }))
            }
            Operation::Map {
                descriptor,
                is_writable,
            } => {
                let inode = self.track(tracee, &tracee.descriptor(descriptor), is_writable)?;
                Ok(match inode {
                    Some(it) if is_writable => Some(unnamed(Action::Map(vec![it.id]))),
                    other => other.map(|it| unnamed(Action::MapReadOnly(it.id))),
                })
            }
            // Allocators make many such calls, and the list of mappings is long.
            Operation::Unprotect(_) if !self.log.has_read_only_mapping() => Ok(None),
            Operation::Unprotect(addresses) => {
                let (ranges, _) = self.mapped_ranges(tracee, &addresses)?;
                let files = ranges.iter().map(|it| it.0).collect();
                Ok(Some(unnamed(Action::Map(files))))
            }
            Operation::Foreign => Err(io::Error::other("it uses a 32-bit interface")),
        }
    }

    fn inspect_open(
        &mut self,
        tracee: Tracee,
        path: PathArgument,
        flags: i32,
    ) -> io::Result<Option<Inspected>> {
        let creates = flags & libc::O_CREAT != 0;
        let truncates = flags & libc::O_TRUNC != 0;
        if !creates && !truncates {
            return Ok(None);
        }
        match path.follow(tracee)? {
            Found::Held(file) if truncates => {
                let inode = self.track(tracee, &link_to(&file), false)?;
                Ok(inode.and_then(|it| self.resize(it, Resize::Open)))
            }
            Found::Nothing if creates => self.inspect_creation(tracee, path),
            Found::Unknown if truncates => {
                Ok(Some(unnamed(Action::UnknownTruncation { opens: true })))
            }
            _ => Ok(None),
        }
    }

    /// The output of a node is not moved into its data folder.
    pub(super) fn track_descriptor(
        &mut self,
        tracee: Tracee,
        descriptor: i32,
    ) -> io::Result<Option<Inode>> {
        let may_move = descriptor > libc::STDERR_FILENO;
        self.track(tracee, &tracee.descriptor(descriptor), may_move)
    }

    /// Adds the file behind `link` to the log, if it is in the node's folder, or on its file system and `may_move` there.
    fn track(&mut self, tracee: Tracee, link: &str, may_move: bool) -> io::Result<Option<Inode>> {
        // This one call dismisses sockets and pipes.
        let Some(inode) = Inode::at(link)?.filter(Inode::is_file) else {
            return Ok(None);
        };
        if self.log.get(inode.id).is_some() {
            return Ok(Some(inode));
        }
        // A script writes its temporary files through its standard output, and then moves them.
        let may_move = may_move || self.copy().is_some() && !self.outputs.contains(&inode.id);
        let name = self.folder.name_of(tracee, link)?;
        let is_near = name.is_some() || may_move && self.folder.is_beside(inode.id);
        if !is_near && may_move && inode.links > 0 {
            self.writes.count(None, 1);
        }
        let is_added = is_near && !inode.is_deleted(link) && self.log.add(inode.id, link, name)?;
        Ok(is_added.then_some(inode))
    }

    fn named(&self, call: FileCall, inode: Inode, action: Action) -> Inspected {
        // A deleted file stays in the log while it may return.
        let is_named = inode.links > 0 || !self.folders.has_deleted(inode.id);
        let entry = self.log.get(inode.id).filter(|_| is_named);
        let name = entry.and_then(|it| it.name.clone());
        Inspected {
            action,
            point: name.map(|it| (call, it)),
        }
    }

    fn resize(&self, inode: Inode, resize: Resize) -> Option<Inspected> {
        let call = match resize {
            Resize::To(size) if size == inode.size => return None,
            Resize::Open if inode.size == 0 => return None,
            Resize::Extents => FileCall::Writes,
            _ => FileCall::Resizes,
        };
        Some(self.named(call, inode, Action::Resize(inode, resize)))
    }

    fn inspect_sync(
        &mut self,
        tracee: Tracee,
        target: SyncTarget,
    ) -> io::Result<Option<Inspected>> {
        let (synced, name) = match target {
            SyncTarget::File(it) | SyncTarget::FileSystem(it) if !can_sync(tracee, it)? => {
                return Ok(None);
            }
            SyncTarget::File(descriptor) => {
                let link = tracee.descriptor(descriptor);
                let Some(inode) = Inode::at(&link)? else {
                    return Ok(None);
                };
                let name = match self.log.get(inode.id) {
                    Some(entry) => entry.name.clone(),
                    None => self.folder.name_of(tracee, &link)?,
                };
                self.folder.locate(tracee)?;
                (Synced::Inode(inode.id), name)
            }
            SyncTarget::FileSystem(descriptor) => {
                let link = tracee.descriptor(descriptor);
                let is_inside = self.folder.name_of(tracee, &link)?.is_some();
                if !Inode::at(&link)?.is_some_and(|it| is_inside || self.folder.is_beside(it.id)) {
                    return Ok(None);
                }
                (Synced::All { can_fail: true }, Some(PathBuf::new()))
            }
            SyncTarget::All => (Synced::All { can_fail: false }, Some(PathBuf::new())),
            SyncTarget::Mapping(addresses) => {
                let (ranges, name) = self.mapped_ranges(tracee, &addresses)?;
                (Synced::Ranges(ranges), name)
            }
        };
        Ok(Some(Inspected {
            action: Action::Sync(synced),
            point: name.map(|it| (FileCall::Syncs, it)),
        }))
    }

    /// The parts of files that are shared at these `addresses`, and the name of the first that is in the data folder.
    fn mapped_ranges(
        &mut self,
        tracee: Tracee,
        addresses: &Range<u64>,
    ) -> io::Result<(FileRanges, Option<PathBuf>)> {
        self.folder.locate(tracee)?;
        let (mut ranges, mut name) = (Vec::new(), None);
        for line in tracee.text("maps")?.lines() {
            let mapped = mapping_range(line).unwrap_or_default();
            let part = super::changes::overlap(&mapped, addresses);
            let fields: Vec<&str> = line.splitn(6, ' ').collect();
            if let [_, access, offset, _, inode, path] = fields[..]
                && !part.is_empty()
                && access.ends_with('s')
                && let (Ok(offset), Ok(inode)) = (u64::from_str_radix(offset, 16), inode.parse())
            {
                let [start, end] = [part.start, part.end].map(|it| it - mapped.start + offset);
                ranges.extend(self.log.find(inode).map(|file| (file, start..end)));
                name = name.or_else(|| self.folder.relative(path.trim_start().as_ref()));
            }
        }
        Ok((ranges, name))
    }

    fn inspect_creation(
        &mut self,
        tracee: Tracee,
        path: PathArgument,
    ) -> io::Result<Option<Inspected>> {
        let place = path.place(tracee, &mut self.folder)?;
        let Some((name, place)) = place.and_then(|it| Some((it.name.clone()?, it))) else {
            return Ok(None);
        };
        Ok(place.find()?.is_none().then(|| Inspected {
            action: Action::Rename(NameChange::Added(place), [None; 2]),
            point: Some((FileCall::Creates, name)),
        }))
    }

    fn inspect_rename(
        &mut self,
        tracee: Tracee,
        from: PathArgument,
        to: PathArgument,
        exchange: bool,
    ) -> io::Result<Option<Inspected>> {
        let from = from.place(tracee, &mut self.folder)?;
        let Some((from, to)) = from.zip(to.place(tracee, &mut self.folder)?) else {
            return Ok(None);
        };
        let Some((_, source)) = from.find()? else {
            return Ok(None);
        };
        let (replaced, target) = to.find()?.unzip();
        // A rename between two links of one file does nothing.
        if target.is_some_and(|it| it.id == source.id) {
            return Ok(None);
        }
        let name = from.name.clone().filter(|it| !is_temporary(it));
        let name = name.or_else(|| to.name.clone());
        let change = if exchange {
            NameChange::Exchanged(from, to)
        } else {
            NameChange::Moved(from, to, replaced)
        };
        Ok(Some(Inspected {
            action: Action::Rename(change, [Some(source), target]),
            point: name.map(|it| (FileCall::Renames, it)),
        }))
    }
}

fn unnamed(action: Action) -> Inspected {
    Inspected {
        action,
        point: None,
    }
}
