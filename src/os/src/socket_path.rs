//! A short path to a Unix socket, whose address holds only about 100 bytes.

use std::{
    fs::{File, Permissions},
    io,
    os::{
        fd::AsRawFd as _,
        unix::fs::{PermissionsExt as _, symlink},
    },
    path::{Path, PathBuf},
};

use tempfile::TempDir;

/// A path that is valid for as long as this lives.
#[derive(Debug)]
pub struct SocketPath {
    path: PathBuf,
    _folder: File,
    _links: Option<TempDir>,
}

impl SocketPath {
    /// The socket `name` in `folder`, however long the path of that is.
    pub fn new(folder: &Path, name: &str) -> io::Result<Self> {
        let open = File::open(folder)?;
        let (short, links) = if crate::is_portable() {
            // `TMPDIR` may be too long itself.
            let links = tempfile::Builder::new()
                .prefix("trellis-")
                .permissions(Permissions::from_mode(0o700))
                .tempdir_in("/tmp")?;
            let link = links.path().join("folder");
            symlink(folder.canonicalize()?, &link)?;
            (link, Some(links))
        } else {
            (format!("/proc/self/fd/{}", open.as_raw_fd()).into(), None)
        };
        Ok(Self {
            path: short.join(name),
            _folder: open,
            _links: links,
        })
    }
}

impl AsRef<Path> for SocketPath {
    fn as_ref(&self) -> &Path {
        &self.path
    }
}
