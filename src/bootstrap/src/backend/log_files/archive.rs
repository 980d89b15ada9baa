//! The files of a container or pod, which arrive as a tar archive. Nothing is unpacked.

use std::{
    fs::File,
    io::{self, Seek as _},
    path::Path,
    sync::Arc,
    time::{Duration, SystemTime},
};

use quick_async_trait::async_trait;
use tokio::{io::AsyncWriteExt as _, task::spawn_blocking};
use trellis_clock::timeout;

use super::{FileSource, FoundFile, Search, Selection};
use crate::{backend::ContainerNode, in_one_line};

const DOWNLOADED_WITHIN: Duration = Duration::from_secs(30);

pub(crate) struct ContainerFiles(pub(crate) Arc<dyn ContainerNode>);

#[async_trait]
impl FileSource for ContainerFiles {
    async fn find(&self, search: Search, selection: Arc<Selection>) -> io::Result<Vec<FoundFile>> {
        let mut archive = tokio::fs::File::from_std(tempfile::tempfile()?);
        let download = self
            .0
            .process()
            .download(&search.path, &search.names, &mut archive);
        let Ok(downloaded) = timeout(DOWNLOADED_WITHIN, download).await else {
            let path = search.path.display();
            return Err(io::Error::other(format!(
                "{path} was not downloaded within {DOWNLOADED_WITHIN:?}"
            )));
        };
        downloaded.map_err(|error| io::Error::other(in_one_line(&*error)))?;
        archive.flush().await?;
        let archive = archive.into_std().await;
        spawn_blocking(move || entries(archive, &search.path, &selection)).await?
    }

    fn has_ended(&self) -> bool {
        !self.0.process().run().is_running()
    }
}

/// The log files in the `archive` of the file or folder `root`. Blocks.
fn entries(mut archive: File, root: &Path, selection: &Selection) -> io::Result<Vec<FoundFile>> {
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
            Err(_) => root.parent().unwrap_or(root).join(&name),
        };
        let modified = Duration::from_secs(entry.header().mtime()?);
        let file = FoundFile {
            path: path.components().collect(),
            holder: Arc::clone(&holder),
            offset: entry.raw_file_position(),
            length: entry.size(),
            inode: None,
            modified: SystemTime::UNIX_EPOCH
                .checked_add(modified)
                .unwrap_or(SystemTime::UNIX_EPOCH),
        };
        if entry.header().entry_type().is_file() && selection.accepts(&file) {
            found.push(file);
        }
    }
    Ok(found)
}
