//! Replaces a file, so that its readers never find half of it.

use std::{
    fs::Permissions,
    io::{self, Write as _},
    os::unix::fs::PermissionsExt as _,
    path::Path,
};

/// Writes the file at `path` as a whole or not at all. It gets the permissions of any new file.
pub fn replace_file(path: &Path, content: impl AsRef<[u8]>) -> io::Result<()> {
    let mut file = tempfile::Builder::new()
        .permissions(Permissions::from_mode(0o666))
        .tempfile_in(path.with_file_name(""))?;
    file.write_all(content.as_ref())?;
    file.persist(path)?;
    Ok(())
}
