//! Stands in for the private view of the file system on macOS, which has no mount namespaces.

use std::{
    io,
    path::{Path, PathBuf},
    process::Command,
};

/// A view that cannot be created.
#[derive(Debug)]
pub struct PrivateView(());

/// What one command would see.
#[derive(Debug)]
pub struct ViewOptions<'a> {
    /// Real paths that the command may change, each with the path at which it sees them.
    pub writable: &'a [(&'a Path, &'a Path)],
    /// The working directory.
    pub directory: &'a Path,
    /// Whether the command gets a network of its own.
    pub has_own_network: bool,
}

impl PrivateView {
    /// Always fails.
    pub fn new(_: impl IntoIterator<Item = PathBuf>, _: &Path) -> io::Result<Self> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Always fails.
    pub fn apply(&self, _: &mut Command, _: &ViewOptions<'_>) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}
