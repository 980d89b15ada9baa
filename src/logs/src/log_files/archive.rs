//! The files of a container or pod, which arrive as a tar archive. Nothing is unpacked.

use std::{
    fs::File,
    io::{self, Seek as _},
    sync::Arc,
    time::{Duration, SystemTime},
};

use super::{FoundFile, Search, Selection};

/// The log files in the `archive` of the root of `search`. Blocks.
///
/// # Errors
/// An archive that cannot be read.
pub fn files_in_archive(
    mut archive: File,
    search: &Search,
    selection: &Selection,
) -> io::Result<Vec<FoundFile>> {
    let root = search.root();
    archive.rewind()?;
    let holder = Arc::new(archive);
    let mut reader = tar::Archive::new(&*holder);
    let mut found = Vec::new();
    for entry in reader.entries_with_seek()? {
        let entry = entry?;
        let name = entry.path()?;
        // Podman leaves out the name of a mount point.
        let path = match name.strip_prefix("/") {
            Ok(inside) => root.join(inside),
            Err(_) => root.parent().unwrap_or(&root).join(&name),
        };
        let modified = Duration::from_secs(entry.header().mtime()?);
        let file = FoundFile {
            path: path.components().collect(),
            holder: Arc::clone(&holder),
            offset: entry.raw_file_position(),
            length: entry.size(),
            inode: None,
            is_link: entry.header().entry_type().is_symlink(),
            modified: SystemTime::UNIX_EPOCH
                .checked_add(modified)
                .unwrap_or(SystemTime::UNIX_EPOCH),
        };
        let target = entry.link_name()?.filter(|_| file.is_link);
        if target.is_some_and(|target| selection.misses_target(&file.path, &target))
            || entry.header().entry_type().is_file()
                && search.matches(&file.path)
                && selection.accepts(&file)
        {
            found.push(file);
        }
    }
    Ok(found)
}
