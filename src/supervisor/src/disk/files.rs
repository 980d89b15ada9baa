//! Identifies files as the node sees them, which may be in another mount namespace.

use std::{
    ffi::OsString,
    fs::{self, File, Metadata, Permissions},
    io::{self, ErrorKind},
    os::{
        fd::{AsFd, AsRawFd as _, OwnedFd},
        unix::fs::{MetadataExt as _, PermissionsExt as _},
    },
    path::{Path, PathBuf},
    time::SystemTime,
};

use rustix::{
    fs::{
        AtFlags, CWD, FileType, Mode, OFlags, ResolveFlags, StatxFlags, major, minor, open, openat,
        openat2, statx,
    },
    io::Errno,
};

use crate::{
    CommandScope, Scope,
    tracee::{Tracee, if_found},
};

/// What `/proc` appends to the path of a file whose name is gone.
const DELETED: &str = " (deleted)";

/// The device and inode number, which all hard links share.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct FileId {
    device: (u32, u32),
    pub(super) inode: u64,
}

impl FileId {
    pub(crate) fn of(metadata: &Metadata) -> Self {
        Self {
            device: (major(metadata.dev()), minor(metadata.dev())),
            inode: metadata.ino(),
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Inode {
    pub(super) id: FileId,
    pub(super) size: u64,
    pub(super) kind: FileType,
    pub(super) links: u32,
}

impl Inode {
    /// The file behind a link in `/proc`, or nothing if the descriptor is not open.
    pub(super) fn at(link: &str) -> io::Result<Option<Self>> {
        if_found(Self::read(CWD, link))
    }

    pub(super) fn of(handle: impl AsFd) -> io::Result<Self> {
        Self::read(handle, "")
    }

    pub(super) fn is_file(&self) -> bool {
        self.kind == FileType::RegularFile
    }

    /// Whether it has been deleted, or is a file of `O_TMPFILE` that can still get a name.
    pub(super) fn is_deleted(&self, link: &str) -> bool {
        let unnamed = format!("#{}{DELETED}", self.id.inode);
        self.links == 0 && !fs::read_link(link).is_ok_and(|it| it.ends_with(unnamed))
    }

    fn read(folder: impl AsFd, path: &str) -> io::Result<Self> {
        // Asking for times would make the kernel update them at each write, and syncs slower.
        let wanted = StatxFlags::TYPE | StatxFlags::INO | StatxFlags::SIZE | StatxFlags::NLINK;
        let status = statx(folder, path, AtFlags::EMPTY_PATH, wanted)?;
        Ok(Self {
            id: FileId {
                device: (status.stx_dev_major, status.stx_dev_minor),
                inode: status.stx_ino,
            },
            size: status.stx_size,
            kind: FileType::from_raw_mode(status.stx_mode.into()),
            links: status.stx_nlink,
        })
    }
}

/// The size of a file and the time of its last change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Stamp(u64, i64, u32);

impl Stamp {
    pub(super) fn of(handle: &OwnedFd) -> Option<Self> {
        let wanted = StatxFlags::SIZE | StatxFlags::CTIME;
        let status = statx(handle, "", AtFlags::EMPTY_PATH, wanted).ok()?;
        let changed = status.stx_ctime;
        Some(Self(status.stx_size, changed.tv_sec, changed.tv_nsec))
    }
}

/// A path in the memory of a thread, relative to one of its descriptors.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PathArgument {
    pub(super) folder: i32,
    pub(crate) address: u64,
    /// Whether an absolute path also begins at that descriptor, as `openat2` can ask.
    pub(super) is_in_root: bool,
}

/// A name in a folder, which need not exist. It follows a rename of that folder.
#[derive(Debug)]
pub(crate) struct Place {
    pub(crate) folder: FileId,
    pub(super) handle: OwnedFd,
    /// The time of the folder before the call.
    pub(crate) modified: Option<SystemTime>,
    pub(crate) file_name: OsString,
    /// Its path from the data folder, if it is in the node's folder.
    pub(crate) name: Option<PathBuf>,
}

#[derive(Debug)]
pub(super) enum Found {
    Held(OwnedFd),
    Nothing,
    /// The path may lead to any file.
    Unknown,
}

impl Place {
    /// What has this name, even if that is a symbolic link.
    pub(super) fn find(&self) -> io::Result<Option<(OwnedFd, Inode)>> {
        let flags = OFlags::PATH | OFlags::NOFOLLOW;
        let Ok(handle) = openat(&self.handle, &self.file_name, flags, Mode::empty()) else {
            return Ok(None);
        };
        let inode = Inode::of(&handle)?;
        Ok(Some((handle, inode)))
    }
}

impl PathArgument {
    /// The file to which it leads.
    pub(super) fn follow(self, tracee: Tracee) -> io::Result<Found> {
        match self.absolute(tracee)? {
            Some(path) => resolve(tracee, &path),
            None => Ok(Found::Nothing),
        }
    }

    /// The name that it gives; nothing if its folder cannot be found.
    pub(super) fn place(self, tracee: Tracee, data: &mut Folder) -> io::Result<Option<Place>> {
        let path = self.absolute(tracee)?.unwrap_or_default();
        let Some((parent, file_name)) = path.parent().zip(path.file_name()) else {
            return Ok(None);
        };
        let Found::Held(handle) = resolve(tracee, parent)? else {
            return Ok(None);
        };
        let name = data.name_of(tracee, &link_to(&handle))?;
        let folder = fs::metadata(link_to(&handle))?;
        Ok(Some(Place {
            folder: FileId::of(&folder),
            modified: folder.modified().ok(),
            name: name.map(|it| it.join(&*file_name.to_string_lossy())),
            file_name: file_name.to_owned(),
            handle,
        }))
    }

    pub(crate) fn absolute(self, tracee: Tracee) -> io::Result<Option<PathBuf>> {
        let path = match tracee.read_path(self.address)? {
            Some(path) if path.is_relative() => path,
            Some(path) if self.is_in_root => path.components().skip(1).collect(),
            other => return Ok(other),
        };
        let link = match self.folder {
            libc::AT_FDCWD => tracee.entry("cwd"),
            descriptor => tracee.descriptor(descriptor),
        };
        let root = fs::read_link(tracee.entry("root"))?;
        let below_root =
            |folder: PathBuf| Path::new("/").join(folder.strip_prefix(root).unwrap_or(&folder));
        Ok(if_found(fs::read_link(link))?.map(|folder| below_root(folder).join(path)))
    }
}

pub(super) fn resolve(tracee: Tracee, path: &Path) -> io::Result<Found> {
    // These would lead to the supervisor's own descriptors.
    if path.starts_with("/proc") || path.starts_with("/dev/fd") {
        return Ok(Found::Unknown);
    }
    Ok(match open_in(&root(tracee)?, path, OFlags::empty()) {
        Ok(handle) => Found::Held(handle),
        Err(Errno::NOENT | Errno::NOTDIR) => Found::Nothing,
        Err(_) => Found::Unknown,
    })
}

/// The folder of a node, in which all paths count from its data folder.
#[derive(Debug)]
pub(super) struct Folder {
    path: PathBuf,
    /// Set if the node is a command, for which a copy is mounted there.
    pub(super) command: Option<CommandScope>,
    /// Once the folder exists, its path without symbolic links, as `/proc` shows it, and its id.
    location: Option<(PathBuf, FileId)>,
    /// Whether the parent of the data folder belongs to the node too, and the same for that.
    has_home: bool,
    home: Option<(PathBuf, FileId)>,
}

impl Folder {
    pub(super) fn new(path: PathBuf, scope: &Scope) -> Self {
        Self {
            path,
            command: scope.command.clone(),
            location: None,
            has_home: scope.has_home,
            home: None,
        }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn copy(&self) -> Option<&Path> {
        self.command.as_ref().map(|it| it.copy.as_path())
    }

    /// Whether the supervisor finds the node's folder where it expects it. That is taken for granted until it has been located.
    pub(super) fn is_shared(&self) -> bool {
        let own = fs::metadata(self.copy().unwrap_or(&self.path)).map(|it| FileId::of(&it));
        let location = self.location.as_ref();
        location.is_none_or(|(_, id)| own.is_ok_and(|own| own == *id))
    }

    pub(super) fn forget_location(&mut self) {
        self.location = None;
    }

    /// The relative path of the file behind a link in `/proc`, if it is in the folder.
    pub(super) fn name_of(&mut self, tracee: Tracee, link: &str) -> io::Result<Option<PathBuf>> {
        self.locate(tracee)?;
        Ok(if_found(fs::read_link(link))?.and_then(|path| self.relative(&path)))
    }

    /// The same for a held file; nothing if the name by which it was opened is gone.
    #[expect(clippy::option_option, reason = "unknown, outside or inside")]
    pub(super) fn current_name(&self, handle: &OwnedFd) -> Option<Option<PathBuf>> {
        let path = fs::read_link(link_to(handle)).ok()?;
        let is_known = self.location.is_some() && !path.to_string_lossy().ends_with(DELETED);
        is_known.then(|| self.relative(&path))
    }

    /// Whether `file` is on its file system.
    pub(super) fn is_beside(&self, file: FileId) -> bool {
        let mut folders = self.location.iter().chain(&self.home);
        folders.any(|(_, id)| id.device == file.device)
    }

    pub(super) fn locate(&mut self, tracee: Tracee) -> io::Result<()> {
        if self.location.is_none() {
            let root = root(tracee)?;
            let find = |path: &Path| -> io::Result<_> {
                let Ok(folder) = open_in(&root, path, OFlags::DIRECTORY) else {
                    return Ok(None);
                };
                let id = Inode::of(&folder)?.id;
                Ok(Some((fs::read_link(link_to(&folder))?, id)))
            };
            let home = self.path.parent().filter(|_| self.has_home);
            self.home = home.map_or(Ok(None), find)?;
            self.location = find(&self.path)?;
        }
        Ok(())
    }

    pub(super) fn relative(&self, path: &Path) -> Option<PathBuf> {
        let inside = path.strip_prefix(&self.location.as_ref()?.0).ok();
        // A file that was opened in the `TMPDIR` of a command and then moved has a path in the copy.
        let name = match inside.or_else(|| path.strip_prefix(self.copy()?).ok()) {
            Some(name) => name.to_owned(),
            None => Path::new("..").join(path.strip_prefix(&self.home.as_ref()?.0).ok()?),
        };
        // Names are only reported, in JSON.
        let name = name.to_string_lossy();
        Some(name.trim_end_matches(DELETED).into())
    }
}

/// Whether a name in the node's folder is one in its data folder.
pub(crate) fn in_data(name: &Path) -> bool {
    !name.starts_with("..")
}

/// Whether it is one in the node's `TMPDIR`, where names differ in each run.
pub(super) fn is_temporary(name: &Path) -> bool {
    name.starts_with("../tmp")
}

/// Keeps a file reachable without opening it: the node could not execute a file that is open for writing.
pub(crate) fn hold(link: impl AsRef<Path>) -> io::Result<OwnedFd> {
    Ok(open(link.as_ref(), OFlags::PATH, Mode::empty())?)
}

/// The path through which a held file can be opened.
pub(crate) fn link_to(handle: &OwnedFd) -> String {
    format!("/proc/self/fd/{}", handle.as_raw_fd())
}

/// Opens a held file. The node may have taken away its own permissions since it opened the file.
pub(crate) fn open_held(handle: &OwnedFd, write: bool) -> io::Result<File> {
    let link = link_to(handle);
    let open = || File::options().read(true).write(write).open(&link);
    match open() {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            let permissions = fs::metadata(&link)?.permissions();
            fs::set_permissions(&link, Permissions::from_mode(permissions.mode() | 0o600))?;
            let file = open();
            fs::set_permissions(&link, permissions)?;
            file
        }
        file => file,
    }
}

fn root(tracee: Tracee) -> io::Result<OwnedFd> {
    hold(tracee.entry("root"))
}

/// Resolves absolute symbolic links within `root` too, where a plain path would return to the supervisor's mounts.
fn open_in(root: &OwnedFd, path: &Path, flags: OFlags) -> Result<OwnedFd, Errno> {
    let flags = OFlags::PATH | flags;
    openat2(root, path, flags, Mode::empty(), ResolveFlags::IN_ROOT)
}
