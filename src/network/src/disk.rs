//! A disk that can be limited and filled without root: a tmpfs in the mount namespace of the nodes.

use std::{
    fs::File,
    io::{self, Write as _},
    os::fd::{AsFd, AsRawFd as _, OwnedFd},
    path::{Path, PathBuf},
    sync::Arc,
};

use rustix::{
    fs::{Mode, OFlags, fcntl_setfl, fstatvfs, ftruncate, openat},
    io::Errno,
};

use crate::{Namespaces, NetworkError, control::During as _, keeper::Request};

/// The size of a disk without a limit, as for any tmpfs.
const UNLIMITED: &str = "50%";
/// A disk without a limit is shrunk to its content and this much before it is filled.
const MARGIN_BYTES: u64 = 16 << 20;

/// The disk of one folder. Its content is in memory, outlives processes, and is only visible in the namespaces and through [`Disk::path`].
#[derive(Debug)]
pub struct Disk {
    namespaces: Arc<Namespaces>,
    folder: PathBuf,
    root: OwnedFd,
    size_bytes: Option<u64>,
    /// A file without a name that takes the free space.
    ballast: Option<File>,
    refuses_direct_io: bool,
}

impl Disk {
    /// Mounts an empty disk without a limit on `folder`. Blocks.
    ///
    /// # Errors
    /// A system that refuses the mount.
    pub fn mount(namespaces: &Arc<Namespaces>, folder: &Path) -> Result<Self, NetworkError> {
        let root = namespaces.open(&Request::Mount(folder.to_owned()), None);
        let root = root.during(format!("mount a disk on {}", folder.display()))?;
        Ok(Self {
            namespaces: Arc::clone(namespaces),
            folder: folder.to_owned(),
            refuses_direct_io: unnamed_file(&root).is_ok_and(refuses_direct_io),
            root,
            size_bytes: None,
            ballast: None,
        })
    }

    /// Its root, as a path for this process.
    pub fn path(&self) -> PathBuf {
        format!("/proc/self/fd/{}/.", self.root.as_raw_fd()).into()
    }

    /// Whether files cannot be opened with `O_DIRECT`, as before Linux 6.6.
    pub fn refuses_direct_io(&self) -> bool {
        self.refuses_direct_io
    }

    /// Sets its size. A disk that was filled stays full. Blocks.
    ///
    /// # Errors
    /// A size below its content.
    pub fn limit(&mut self, bytes: u64) -> Result<(), NetworkError> {
        let was_filled = self.remove_ballast().during("free the disk")?;
        let resized = self.set_size(bytes);
        if was_filled {
            self.fill()?;
        }
        resized
    }

    fn set_size(&mut self, bytes: u64) -> Result<(), NetworkError> {
        let used = self.used_bytes().during("read the size of the disk")?;
        let action = format!(
            "limit a disk that holds {} MiB to {} MiB",
            used.div_ceil(1 << 20),
            bytes >> 20
        );
        if used > bytes {
            let advice = "choose a larger size, or set it before the node starts";
            return Err(io::Error::other(advice)).during(action);
        }
        self.resize(Some(bytes)).during(action)?;
        self.size_bytes = Some(bytes);
        Ok(())
    }

    /// Takes all free space, and confirms that none is left. Blocks.
    ///
    /// # Errors
    /// Too little memory.
    pub fn fill(&mut self) -> Result<(), NetworkError> {
        self.take_free_space().during("fill the disk")
    }

    /// Gives back the space that [`Disk::fill`] took. Blocks.
    ///
    /// # Errors
    /// A disk that was not filled.
    pub fn free(&mut self) -> Result<(), NetworkError> {
        let freed = match self.remove_ballast() {
            Ok(true) => self.resize(self.size_bytes),
            Ok(false) => Err(io::Error::other("it was not filled")),
            Err(error) => Err(error),
        };
        freed.during("free the disk")
    }

    /// Returns whether there was one.
    fn remove_ballast(&mut self) -> io::Result<bool> {
        let Some(ballast) = self.ballast.take() else {
            return Ok(false);
        };
        // Closing the file is not enough: a process that another thread is starting has a copy of its descriptor.
        ftruncate(ballast, 0)?;
        Ok(true)
    }

    fn take_free_space(&mut self) -> io::Result<()> {
        if self.ballast.is_none() && self.size_bytes.is_none() {
            self.resize(Some(self.used_bytes()? + MARGIN_BYTES))?;
        }
        let mut ballast: &File = if let Some(ballast) = &self.ballast {
            ballast
        } else {
            self.ballast.insert(unnamed_file(&self.root)?.into())
        };
        // `fallocate` would give all space back for a moment if the node has taken some of it meanwhile.
        let zeros = vec![0; 1 << 20];
        loop {
            match ballast.write_all(&zeros) {
                Err(error) if error.kind() == io::ErrorKind::StorageFull => return Ok(()),
                written => written?,
            }
        }
    }

    fn used_bytes(&self) -> io::Result<u64> {
        let disk = fstatvfs(&self.root)?;
        Ok((disk.f_blocks - disk.f_bfree) * disk.f_frsize)
    }

    fn resize(&self, bytes: Option<u64>) -> io::Result<()> {
        let size = bytes.map_or_else(|| UNLIMITED.to_owned(), |bytes| bytes.to_string());
        let request = Request::Resize(self.folder.clone(), size);
        self.namespaces.execute(&request, None)
    }
}

fn unnamed_file(root: &OwnedFd) -> Result<OwnedFd, Errno> {
    let flags = OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC;
    openat(root, ".", flags, Mode::WUSR)
}

fn refuses_direct_io(file: impl AsFd) -> bool {
    fcntl_setfl(file, OFlags::DIRECT) == Err(Errno::INVAL)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_system_without_direct_io_is_recognised() {
        assert!(refuses_direct_io(File::open("/proc/self/status").unwrap()));
        let (_, pipe) = io::pipe().unwrap();
        assert!(!refuses_direct_io(pipe));
    }
}
