//! A locked file that keeps a port from all other nodes of this user. Otherwise one of them could answer for a stopped node.

use std::{
    env,
    fs::{self, File},
    io,
    net::SocketAddr,
    path::PathBuf,
};

/// It ends when it is dropped, or with this process.
#[derive(Debug)]
pub(super) struct Claim {
    path: PathBuf,
    _lock: File,
}

impl Claim {
    pub(super) fn take(address: SocketAddr) -> io::Result<Self> {
        let path = env::temp_dir().join(format!("trellis-port-{address}"));
        let lock = File::options().create(true).append(true).open(&path);
        let lock =
            lock.map_err(|error| io::Error::other(format!("{}: {error}", path.display())))?;
        lock.try_lock().map_err(|_| io::ErrorKind::AddrInUse)?;
        Ok(Self { path, _lock: lock })
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        // A file that stays is not locked, and so claims nothing.
        let _ = fs::remove_file(&self.path);
    }
}
