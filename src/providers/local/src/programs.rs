//! Writes executable files so that they can run at once.
//!
//! Linux refuses to run a file that is open for writing: "Text file busy". A child that another thread starts has a copy of each descriptor until it runs its own program, so closing the file is not enough. These functions write on a thread whose descriptors no child gets.

use std::{
    fs::{self, File},
    io, panic,
    path::Path,
    thread,
};

use trellis_bootstrap::ArtifactFile;

/// Whether a file with these permission bits can be run.
pub(crate) fn is_executable(mode: u32) -> bool {
    mode & 0o111 != 0
}

/// Writes `program` to the new file `path`.
pub(crate) fn create(path: &Path, program: &ArtifactFile) -> io::Result<()> {
    with_own_descriptors(|| program.write_to(&mut File::create_new(path)?))
}

/// Copies a program with its permissions.
pub(crate) fn copy(from: &Path, to: &Path) -> io::Result<()> {
    with_own_descriptors(|| fs::copy(from, to).map(drop))
}

/// `write` must use only the descriptors that it opens, and close them.
fn with_own_descriptors(write: impl FnOnce() -> io::Result<()> + Send) -> io::Result<()> {
    thread::scope(|scope| {
        let writer = thread::Builder::new().spawn_scoped(scope, || {
            #[cfg(target_os = "linux")]
            #[expect(unsafe_code, reason = "rustix has no close_range")]
            // SAFETY: the call gives this thread a table of its own with only the standard streams; other threads keep theirs. This thread runs only `write`, which uses no earlier descriptor. If the call fails, as before Linux 5.9, the table stays shared and unchanged.
            unsafe {
                const AFTER_STDERR: u32 = 3;
                let flags = libc::CLOSE_RANGE_UNSHARE;
                libc::syscall(libc::SYS_close_range, AFTER_STDERR, u32::MAX, flags);
            }
            write()
        })?;
        writer.join().unwrap_or_else(|it| panic::resume_unwind(it))
    })
}
