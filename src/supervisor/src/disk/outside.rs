//! Follows what a command does outside its folder.
//!
//! The command runs in a private view of the file system, while the supervisor sees the real one.
//! So the supervisor can tell which real files the command would have changed, and which calls
//! have failed only because of that view.
//!
//! The copy and the `TMPDIR` of the command are separate mounts in the view, so the kernel refuses
//! to move a file from one to the other. The supervisor then makes that call itself.

use std::{
    collections::BTreeSet,
    fs, mem,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use rustix::{
    fs::{Access, AtFlags, CWD, RenameFlags, access, linkat, renameat_with},
    io::Errno,
};

use super::{
    Disk, Operation,
    files::{Found, Inode, PathArgument, link_to, resolve},
};
use crate::{Crossing, OutsideChanges, tracee::Tracee};

/// The number of paths that each list keeps.
const PATHS_MAX: usize = 1_000;

/// A call with a path outside the folder. Its paths are those that the command sees.
#[derive(Debug)]
pub(crate) enum OutsideCall {
    /// It opens a file for writing, or creates a folder or a symbolic link.
    Open(PathBuf),
    Truncate(PathBuf),
    Delete(PathBuf),
    Link([PathBuf; 2]),
    Rename([PathBuf; 2], RenameFlags),
}

impl Disk {
    pub(crate) fn take_outside(&mut self) -> OutsideChanges {
        mem::take(&mut self.outside)
    }

    /// The file whose content `operation` changes through a descriptor, if it has a name on a disk
    /// and is not the output of the node.
    pub(crate) fn written_file(&self, tracee: Tracee, operation: &Operation) -> Option<PathBuf> {
        let descriptor = match operation {
            Operation::Write(write) => write.descriptor,
            Operation::Resize(descriptor, _)
            | Operation::Map {
                descriptor,
                is_writable: true,
            } => *descriptor,
            _ => return None,
        };
        let link = tracee.descriptor(descriptor);
        let inode = Inode::at(&link).ok()??;
        if !inode.is_file() || inode.links == 0 || self.outputs.contains(&inode.id) {
            return None;
        }
        fs::read_link(link).ok().filter(|it| is_stored(it))
    }

    pub(crate) fn note_outside_write(&mut self, tracee: Tracee, operation: &Operation) {
        if let Some(file) = self.written_file(tracee, operation) {
            self.note_written(&file);
        }
    }

    /// Returns the paths of a call that [`Disk::leave_outside`] must see end.
    pub(crate) fn inspect_outside(
        &self,
        tracee: Tracee,
        operation: &Operation,
    ) -> Option<OutsideCall> {
        self.copy()?;
        let name = |path: &PathArgument| name_in_view(tracee, *path);
        let file = |path: &PathArgument| match path.follow(tracee).ok()? {
            Found::Held(file) if Inode::of(&file).ok()?.is_file() => {
                fs::read_link(link_to(&file)).ok()
            }
            Found::Held(_) => None,
            Found::Nothing | Found::Unknown => name(path),
        };
        let call = match operation {
            Operation::Open { path, flags } if flags & libc::O_TRUNC != 0 => {
                OutsideCall::Truncate(file(path)?)
            }
            Operation::Open { path, .. } => OutsideCall::Open(file(path)?),
            Operation::Truncate(path, _) => OutsideCall::Truncate(file(path)?),
            Operation::Create(path) => OutsideCall::Open(name(path)?),
            Operation::Delete(path) => OutsideCall::Delete(name(path)?),
            // The source may be a file without a name.
            Operation::Link { from, to } => {
                OutsideCall::Link([name(from).unwrap_or_default(), name(to)?])
            }
            Operation::Rename { from, to, flags } => {
                OutsideCall::Rename([name(from)?, name(to)?], *flags)
            }
            _ => return None,
        };
        let is_inside = call.paths().iter().all(|it| it.starts_with(self.data()));
        (!is_inside).then_some(call)
    }

    /// Records the end of a call. Returns its new result if the supervisor has made it again.
    pub(crate) fn leave_outside(&mut self, call: &OutsideCall, result: i64) -> Option<i64> {
        if result >= 0 {
            self.note_success(call);
            return None;
        }
        match Errno::from_raw_os_error(i32::try_from(-result).ok()?) {
            Errno::XDEV => {
                if let Some(repeated) = self.repeat(call) {
                    return Some(repeated.map_or_else(|it| -i64::from(it.raw_os_error()), |()| 0));
                }
                self.note_crossing(call);
            }
            // An overlay returns the last two for a file of another user or group.
            Errno::ROFS | Errno::OVERFLOW | Errno::ACCESS => self.note_refusal(call),
            _ => {}
        }
        None
    }

    fn note_success(&mut self, call: &OutsideCall) {
        match call {
            OutsideCall::Open(_) => {}
            OutsideCall::Truncate(path) | OutsideCall::Link([_, path]) => self.note_written(path),
            OutsideCall::Delete(path) => self.note_removed(path),
            OutsideCall::Rename([from, to], _) => {
                self.note_removed(from);
                self.note_written(to);
            }
        }
    }

    fn note_written(&mut self, path: &Path) {
        if !self.is_reported(path) || self.outside.created.contains(path) {
            return;
        }
        if path.symlink_metadata().is_ok() {
            insert(&mut self.outside.changed, path);
        } else {
            insert(&mut self.outside.created, path);
        }
    }

    fn note_removed(&mut self, path: &Path) {
        self.outside.created.remove(path);
        if self.is_reported(path) && path.symlink_metadata().is_ok() {
            insert(&mut self.outside.changed, path);
        }
    }

    /// Records the paths of a refused call, if the real file system would have allowed it.
    fn note_refusal(&mut self, call: &OutsideCall) {
        let can_write = |path: &Path| access(path, Access::WRITE_OK).is_ok();
        let can_name = |path: &Path| path.parent().is_some_and(can_write);
        let is_allowed = match call {
            OutsideCall::Open(path) | OutsideCall::Truncate(path) if path.exists() => {
                can_write(path)
            }
            OutsideCall::Delete(path) => path.symlink_metadata().is_ok() && can_name(path),
            _ => call.paths().iter().all(|it| can_name(it)),
        };
        for path in call.paths() {
            if is_allowed && self.is_reported(path) {
                insert(&mut self.outside.refused, path);
            }
        }
    }

    /// Records a call that has failed with `EXDEV`, unless it would also fail on the real disks.
    fn note_crossing(&mut self, call: &OutsideCall) {
        let [from, to] = call.paths() else {
            return;
        };
        let data = self.data();
        let outer = match [from, to].map(|it| it.starts_with(data)) {
            [true, _] => to,
            [_, true] => from,
            // An overlay cannot rename a real folder.
            _ if from.is_dir() => return self.note_removed(from),
            _ => return,
        };
        let device = |path: &Path| {
            path.ancestors()
                .find_map(|it| Some(it.metadata().ok()?.dev()))
        };
        if device(outer).is_none_or(|it| Some(it) == device(data)) {
            self.outside.crossing.get_or_insert(Crossing {
                outer: outer.to_string_lossy().into_owned().into(),
                is_link: matches!(call, OutsideCall::Link(_)),
            });
        }
    }

    /// Makes a call between the copy and `TMPDIR` with the real paths, which are on one mount.
    fn repeat(&self, call: &OutsideCall) -> Option<Result<(), Errno>> {
        let command = self.folder.command.as_ref()?;
        let temporary = command.temporary.as_ref()?;
        let real = |path: &PathBuf| match path.strip_prefix(self.data()) {
            Ok(name) => Some(command.copy.join(name)),
            Err(_) => path.starts_with(temporary).then(|| path.clone()),
        };
        match call {
            OutsideCall::Link([from, to]) => {
                Some(linkat(CWD, real(from)?, CWD, real(to)?, AtFlags::empty()))
            }
            OutsideCall::Rename([from, to], flags) => {
                Some(renameat_with(CWD, real(from)?, CWD, real(to)?, *flags))
            }
            _ => None,
        }
    }

    fn is_reported(&self, path: &Path) -> bool {
        let mut ignored = self.folder.command.iter().flat_map(|it| &it.ignored);
        is_stored(path) && !path.starts_with(self.data()) && !ignored.any(|it| path.starts_with(it))
    }
}

impl OutsideCall {
    fn paths(&self) -> &[PathBuf] {
        match self {
            Self::Open(path) | Self::Truncate(path) | Self::Delete(path) => {
                std::slice::from_ref(path)
            }
            Self::Link(paths) | Self::Rename(paths, _) => paths,
        }
    }
}

/// The path that an argument names, without symbolic links in its folders.
fn name_in_view(tracee: Tracee, argument: PathArgument) -> Option<PathBuf> {
    let path = argument.absolute(tracee).ok()??;
    let Found::Held(folder) = resolve(tracee, path.parent()?).ok()? else {
        return None;
    };
    Some(
        fs::read_link(link_to(&folder))
            .ok()?
            .join(path.file_name()?),
    )
}

/// Whether `path` may be on a disk, and is not a device or an interface of the kernel.
fn is_stored(path: &Path) -> bool {
    let is_virtual = ["/proc", "/sys", "/dev"]
        .iter()
        .any(|it| path.starts_with(it));
    !is_virtual || path.starts_with("/dev/shm")
}

/// Paths are only reported, in JSON, which cannot hold all of them.
fn insert(paths: &mut BTreeSet<PathBuf>, path: &Path) {
    if paths.len() < PATHS_MAX {
        paths.insert(path.to_string_lossy().into_owned().into());
    }
}
