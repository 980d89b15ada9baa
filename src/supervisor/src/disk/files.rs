//! Identifies files as the node sees them, which may be in another mount namespace.

use std::{
    fs, io,
    os::fd::{AsFd, AsRawFd as _, OwnedFd},
    path::{Path, PathBuf},
};

use rustix::{
    fs::{AtFlags, CWD, FileType, Mode, OFlags, ResolveFlags, StatxFlags, open, openat2, statx},
    io::Errno,
};

use crate::tracee::{Tracee, if_found, mapping_range};

/// The device and inode number, which all hard links share.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct FileId(u32, u32, u64);

#[derive(Debug, Clone, Copy)]
pub(super) struct Inode {
    pub(super) id: FileId,
    pub(super) size: u64,
    kind: FileType,
    links: u32,
}

impl Inode {
    /// The file behind a link in `/proc`, or nothing if the descriptor is not open.
    pub(super) fn at(link: &str) -> io::Result<Option<Self>> {
        if_found(Self::read(CWD, link))
    }

    pub(super) fn of(handle: impl AsFd) -> io::Result<Self> {
        Self::read(handle, "")
    }

    /// Whether it is a regular file that has not been deleted.
    pub(super) fn is_named_file(&self) -> bool {
        self.kind == FileType::RegularFile && self.links > 0
    }

    fn read(folder: impl AsFd, path: &str) -> io::Result<Self> {
        // Asking for times would make the kernel update them at each write, and syncs slower.
        let wanted = StatxFlags::TYPE | StatxFlags::INO | StatxFlags::SIZE | StatxFlags::NLINK;
        let status = statx(folder, path, AtFlags::EMPTY_PATH, wanted)?;
        Ok(Self {
            id: FileId(status.stx_dev_major, status.stx_dev_minor, status.stx_ino),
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
        Some(Self(
            status.stx_size,
            status.stx_ctime.tv_sec,
            status.stx_ctime.tv_nsec,
        ))
    }
}

/// A path in the memory of a thread, relative to one of its descriptors.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PathArgument {
    pub(super) folder: i32,
    pub(super) address: u64,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Found {
    Inode(Inode),
    Nothing,
    /// The path may lead to any file.
    Unknown,
}

impl Found {
    pub(super) fn id(self) -> Option<FileId> {
        match self {
            Self::Inode(inode) => Some(inode.id),
            Self::Nothing | Self::Unknown => None,
        }
    }
}

impl PathArgument {
    /// The entry that the path names, even if that is a symbolic link.
    pub(super) fn find(self, tracee: Tracee) -> io::Result<Found> {
        self.resolve(tracee, OFlags::NOFOLLOW)
    }

    pub(super) fn follow(self, tracee: Tracee) -> io::Result<Found> {
        self.resolve(tracee, OFlags::empty())
    }

    fn resolve(self, tracee: Tracee, flags: OFlags) -> io::Result<Found> {
        let Some(path) = self.absolute(tracee)? else {
            return Ok(Found::Nothing);
        };
        // These would lead to the supervisor's own descriptors.
        if path.starts_with("/proc") || path.starts_with("/dev/fd") {
            return Ok(Found::Unknown);
        }
        Ok(match open_in(&root(tracee)?, &path, flags) {
            Ok(handle) => Found::Inode(Inode::of(handle)?),
            Err(Errno::NOENT | Errno::NOTDIR) => Found::Nothing,
            Err(_) => Found::Unknown,
        })
    }

    fn absolute(self, tracee: Tracee) -> io::Result<Option<PathBuf>> {
        let path = match tracee.read_path(self.address)? {
            Some(path) if path.is_relative() => path,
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

/// The data folder.
#[derive(Debug)]
pub(super) struct Folder {
    path: PathBuf,
    /// The path without symbolic links, as `/proc` shows it, once the folder exists.
    location: Option<PathBuf>,
}

impl Folder {
    pub(super) fn new(path: PathBuf) -> Self {
        Self {
            path,
            location: None,
        }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn forget_location(&mut self) {
        self.location = None;
    }

    /// The relative path of the file behind a link in `/proc`, if it is in the folder.
    pub(super) fn name_of(&mut self, tracee: Tracee, link: &str) -> io::Result<Option<PathBuf>> {
        self.locate(tracee)?;
        Ok(if_found(fs::read_link(link))?.and_then(|path| self.relative(&path)))
    }

    /// The relative path that a file has now, if that can still be told.
    pub(super) fn current_name(&self, handle: &OwnedFd) -> Option<PathBuf> {
        let path = fs::read_link(link_to(handle)).ok()?;
        self.relative(&path)
            .filter(|name| !name.to_string_lossy().ends_with(" (deleted)"))
    }

    /// Whether a file in the folder is mapped at `address`.
    pub(super) fn is_mapped_at(&mut self, tracee: Tracee, address: u64) -> io::Result<bool> {
        self.locate(tracee)?;
        let maps = tracee.text("maps")?;
        let has_address =
            |line: &&str| mapping_range(line).is_some_and(|range| range.contains(&address));
        let path = maps
            .lines()
            .find(has_address)
            .and_then(|line| line.get(line.find('/')?..));
        Ok(path.is_some_and(|path| self.relative(Path::new(path)).is_some()))
    }

    fn locate(&mut self, tracee: Tracee) -> io::Result<()> {
        if self.location.is_none()
            && let Ok(folder) = open_in(&root(tracee)?, &self.path, OFlags::DIRECTORY)
        {
            self.location = Some(fs::read_link(link_to(&folder))?);
        }
        Ok(())
    }

    fn relative(&self, path: &Path) -> Option<PathBuf> {
        let name = path.strip_prefix(self.location.as_ref()?).ok()?;
        // Names are only reported, in JSON.
        Some(name.to_string_lossy().into_owned().into())
    }
}

/// Keeps a file reachable without opening it: the node could not execute a file that is open for writing.
pub(super) fn hold(link: &str) -> io::Result<OwnedFd> {
    Ok(open(link, OFlags::PATH, Mode::empty())?)
}

/// The path through which a held file can be opened.
pub(super) fn link_to(handle: &OwnedFd) -> String {
    format!("/proc/self/fd/{}", handle.as_raw_fd())
}

fn root(tracee: Tracee) -> io::Result<OwnedFd> {
    hold(&tracee.entry("root"))
}

/// Resolves absolute symbolic links within `root` too, where a plain path would return to the supervisor's mounts.
fn open_in(root: &OwnedFd, path: &Path, flags: OFlags) -> Result<OwnedFd, Errno> {
    openat2(
        root,
        path,
        OFlags::PATH | flags,
        Mode::empty(),
        ResolveFlags::IN_ROOT,
    )
}
