//! A view of the file system in which a process cannot change any real file.
//!
//! The process gets a mount namespace in which everything is read-only. The directories that its
//! user can write are then covered with overlays, whose changes are kept in memory and vanish with
//! the namespace. For example, a program can rewrite `~/.config/tool/settings` and read its new
//! content back, while the real file stays as it was.
//!
//! Linux does not let an ordinary user put an overlay on a directory with mounts below it. Such a
//! directory stays read-only, so a failure to cover it can never expose a real file.

use std::{
    collections::BTreeSet,
    ffi::{CStr, CString, OsString},
    fs, io,
    os::{
        fd::{AsRawFd as _, OwnedFd},
        unix::{
            ffi::{OsStrExt as _, OsStringExt as _},
            fs::MetadataExt as _,
            process::CommandExt as _,
        },
    },
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
};

use rustix::{
    fs::{Access, CWD, Mode, access, chmod, mkdir},
    mount::{MountFlags, MoveMountFlags, OpenTreeFlags, mount, move_mount, open_tree},
    net::{AddressFamily, SocketType, socket},
    process::{chdir, getegid, geteuid},
    thread::UnshareFlags,
};

use crate::mounts::{OwnMounts, unshare};

/// Directories with devices, sockets and kernel interfaces, which do not work in an overlay.
const NEVER_COVERED: [&str; 4] = ["/dev", "/proc", "/run", "/sys"];

/// The plan of a private view. It is made once, and can be applied to many commands.
#[derive(Debug)]
pub struct PrivateView {
    overlays: Arc<[Overlay]>,
    /// An empty directory, on which each process mounts the memory for its overlays.
    memory: CString,
}

/// What one command sees beside the overlays.
#[derive(Debug)]
pub struct ViewOptions<'a> {
    /// Real paths that the command may change, each with the path at which it sees them.
    pub writable: &'a [(&'a Path, &'a Path)],
    /// The working directory.
    pub directory: &'a Path,
    /// Whether the command gets a network of its own, which has only a loopback interface.
    pub has_own_network: bool,
}

/// One covered directory. A forked child must not allocate, so all strings are prepared here.
#[derive(Debug)]
struct Overlay {
    target: CString,
    mode: Mode,
    upper: CString,
    work: CString,
    options: CString,
}

impl PrivateView {
    /// Plans overlays for the top-level directories, and for the `wanted` ones, as far as this
    /// user can write them. `memory` must be an empty directory.
    pub fn new(wanted: impl IntoIterator<Item = PathBuf>, memory: &Path) -> io::Result<Self> {
        let mounts = mount_points()?;
        let can_cover = |directory: &Path| {
            let is_below = |mount: &PathBuf| mount != directory && mount.starts_with(directory);
            directory.is_dir()
                && !NEVER_COVERED.iter().any(|it| directory == Path::new(it))
                && access(directory, Access::WRITE_OK).is_ok()
                && !mounts.iter().any(is_below)
        };
        let top_level = fs::read_dir("/")?.flatten().map(|entry| entry.path());
        // Sorted, so that a directory is covered before the directories inside it.
        let mut covered = BTreeSet::new();
        for path in top_level.chain(wanted) {
            let Some(mut directory) = path.canonicalize().ok().filter(|it| can_cover(it)) else {
                continue;
            };
            // An overlay copies the parents of a changed file, and can only copy those of its user.
            while is_own(&directory) && directory.parent().is_some_and(can_cover) && directory.pop()
            {
            }
            covered.insert(directory);
        }
        let overlays = covered.iter().enumerate();
        Ok(Self {
            overlays: overlays
                .map(|(number, directory)| Overlay::new(number, directory))
                .collect::<io::Result<_>>()?,
            memory: c_string(memory)?,
        })
    }

    /// Makes the process of `command`, and all its descendants, run in a new view.
    pub fn apply(&self, command: &mut Command, options: &ViewOptions<'_>) -> io::Result<()> {
        let writable = options.writable.iter();
        let writable = writable
            .map(|(real, seen)| Ok((c_string(real)?, c_string(seen)?)))
            .collect::<io::Result<Vec<_>>>()?;
        let mut detached: Vec<OwnedFd> = Vec::with_capacity(writable.len());
        let directory = c_string(options.directory)?;
        let has_own_network = options.has_own_network;
        let overlays = Arc::clone(&self.overlays);
        let memory = self.memory.clone();
        let namespace = OwnMounts::default();
        let enter = move || {
            namespace.enter()?;
            if has_own_network {
                enter_own_network()?;
            }
            // These mounts are cloned first, so that they stay writable.
            for (real, _) in &writable {
                let flags = OpenTreeFlags::OPEN_TREE_CLONE | OpenTreeFlags::OPEN_TREE_CLOEXEC;
                detached.push(open_tree(CWD, real.as_c_str(), flags)?);
            }
            set_read_only(c"/", true)?;
            // Programs set up namespaces and limits by writing to /proc, which stores no files.
            // The call fails if it was read-only to begin with.
            let _ = set_read_only(c"/proc", false);
            mount(c"tmpfs", &*memory, c"tmpfs", MountFlags::empty(), None)?;
            chdir(&*memory)?;
            for overlay in &*overlays {
                // Some file systems cannot be covered. They stay read-only.
                let _ = overlay.mount();
            }
            for (tree, (_, seen)) in detached.iter().zip(&writable) {
                let flags = MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH;
                move_mount(tree, c"", CWD, seen.as_c_str(), flags)?;
            }
            Ok(chdir(&*directory)?)
        };
        #[expect(unsafe_code, reason = "only the child may enter the namespace")]
        // SAFETY: the closure makes only system calls. It takes no lock and allocates nothing,
        // because `detached` already has its capacity.
        unsafe {
            command.pre_exec(enter);
        }
        Ok(())
    }
}

impl Overlay {
    fn new(number: usize, directory: &Path) -> io::Result<Self> {
        let mut options =
            format!("userxattr,upperdir=upper{number},workdir=work{number},lowerdir=").into_bytes();
        for byte in directory.as_os_str().as_bytes() {
            options.extend(b",:\\".contains(byte).then_some(b'\\'));
            options.push(*byte);
        }
        Ok(Self {
            target: c_string(directory)?,
            mode: Mode::from_raw_mode(directory.metadata()?.mode()),
            upper: CString::new(format!("upper{number}"))?,
            work: CString::new(format!("work{number}"))?,
            options: CString::new(options)?,
        })
    }

    /// The working directory must be the memory for the changes.
    fn mount(&self) -> rustix::io::Result<()> {
        mkdir(&*self.work, Mode::RWXU)?;
        mkdir(&*self.upper, Mode::RWXU)?;
        // The covered directory appears with the mode of the upper one.
        chmod(&*self.upper, self.mode)?;
        let flags = MountFlags::empty();
        mount(c"overlay", &*self.target, c"overlay", flags, &*self.options)
    }
}

fn is_own(directory: &Path) -> bool {
    let own = (geteuid().as_raw(), getegid().as_raw());
    geteuid().is_root()
        || directory
            .metadata()
            .is_ok_and(|it| (it.uid(), it.gid()) == own)
}

fn mount_points() -> io::Result<Vec<PathBuf>> {
    let table = fs::read("/proc/self/mountinfo")?;
    let lines = table.split(|byte| *byte == b'\n');
    let points = lines.filter_map(|line| line.split(|byte| *byte == b' ').nth(4));
    Ok(points.map(unescape).collect())
}

/// The mount table writes a space as `\040`, and likewise tabs, line breaks and backslashes.
fn unescape(field: &[u8]) -> PathBuf {
    let mut parts = field.split(|byte| *byte == b'\\');
    let mut path = parts.next().unwrap_or_default().to_vec();
    for (digits, rest) in parts.filter_map(|part| part.split_at_checked(3)) {
        path.push(digits.iter().fold(0, |byte, digit| byte << 3 | digit & 7));
        path.extend(rest);
    }
    OsString::from_vec(path).into()
}

fn c_string(path: &Path) -> io::Result<CString> {
    Ok(CString::new(path.as_os_str().as_bytes())?)
}

/// Changes the mount at `path`. The mounts below it become read-only too, but never writable.
#[expect(unsafe_code, reason = "rustix has no mount_setattr")]
fn set_read_only(path: &CStr, is_read_only: bool) -> io::Result<()> {
    const READ_ONLY: u64 = 1;
    // The fields of `mount_attr`: what to set, what to clear, the propagation and a namespace.
    let (attributes, flags): ([u64; 4], libc::c_int) = if is_read_only {
        ([READ_ONLY, 0, 0, 0], libc::AT_RECURSIVE)
    } else {
        ([0, READ_ONLY, 0, 0], 0)
    };
    // SAFETY: the kernel only reads the path and the attributes, which outlive the call.
    let result = unsafe {
        libc::syscall(
            libc::SYS_mount_setattr,
            libc::AT_FDCWD,
            path.as_ptr(),
            flags,
            attributes.as_ptr(),
            size_of_val(&attributes),
        )
    };
    if result == -1 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}

/// Moves this process into a new network namespace, and brings its loopback interface up.
#[expect(unsafe_code, reason = "rustix cannot set the flags of an interface")]
fn enter_own_network() -> io::Result<()> {
    /// An `ifreq` with the flags of an interface.
    #[repr(C)]
    struct Request {
        name: [u8; 16],
        flags: i16,
        rest: [u8; 22],
    }
    const SET_FLAGS: libc::c_ulong = 0x8914;
    const UP: i16 = 1;

    unshare(UnshareFlags::NEWNET)?;
    let socket = socket(AddressFamily::INET, SocketType::DGRAM, None)?;
    let request = Request {
        name: *b"lo\0\0\0\0\0\0\0\0\0\0\0\0\0\0",
        flags: UP,
        rest: [0; 22],
    };
    let descriptor = socket.as_raw_fd();
    // SAFETY: the descriptor is open, and the kernel only reads `request`, which outlives the call.
    if unsafe { libc::syscall(libc::SYS_ioctl, descriptor, SET_FLAGS, &raw const request) } == -1 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_in_the_mount_table_are_decoded() {
        let path = unescape(br"/media/my\040disk\134a");
        assert_eq!(path, Path::new(r"/media/my disk\a"));
    }
}
