//! The files of a container or pod, which arrive as a tar archive. Nothing is unpacked.

use std::{
    fs::File,
    io::{self, Seek as _},
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};

use futures::FutureExt as _;
use quick_async_trait::async_trait;
use tokio::{io::AsyncWriteExt as _, task::spawn_blocking};
use trellis_clock::timeout;

use super::{FileSource, FoundFile, Search, Selection};
use crate::{DynError, backend::ContainerNode, in_one_line};

const DOWNLOADED_WITHIN: Duration = Duration::from_secs(30);

pub(super) struct ContainerFiles {
    pub(super) node: Arc<dyn ContainerNode>,
    pub(super) placed: SystemTime,
}

#[async_trait]
impl FileSource for ContainerFiles {
    async fn find(&self, search: Search, selection: Arc<Selection>) -> io::Result<Vec<FoundFile>> {
        let mut archive = tokio::fs::File::from_std(tempfile::tempfile()?);
        let download = self
            .node
            .download(&search.path, &search.names, &mut archive);
        let Ok(downloaded) = timeout(DOWNLOADED_WITHIN, download).await else {
            let path = search.path.display();
            return Err(io::Error::other(format!(
                "{path} was not downloaded within {DOWNLOADED_WITHIN:?}"
            )));
        };
        downloaded.map_err(|error| failed(&error))?;
        archive.flush().await?;
        let archive = archive.into_std().await;
        // An archive has times in whole seconds.
        let placed = self.placed - Duration::from_secs(1);
        spawn_blocking(move || {
            let mut found = entries(archive, &search.path, &selection)?;
            // A service may mount a folder with the logs of earlier runs.
            if selection.searched.is_none() {
                found.retain(|file| file.modified >= placed || selection.names(&file.path));
            }
            Ok(found)
        })
        .await?
    }

    async fn other_places(&self, selection: &Selection) -> io::Result<Vec<PathBuf>> {
        let process = self.node.process();
        let mut places = timeout(DOWNLOADED_WITHIN, process.changed_paths())
            .await
            .map_err(|_| {
                io::Error::other(format!(
                    "its files were not listed within {DOWNLOADED_WITHIN:?}"
                ))
            })?
            .map_err(|error| failed(&error))?;
        places.retain(|path| !selection.ignores(path));
        places.extend(process.volumes().await.map_err(|error| failed(&error))?);
        places.retain(|path| !selection.is_in_data(path));
        Ok(places)
    }

    fn has_ended(&self) -> bool {
        !self.node.process().run().is_running()
    }

    fn has_only_data(&self) -> bool {
        self.node.is_ephemeral() && self.has_ended()
    }

    fn has_crashed(&self) -> bool {
        self.node.process().run().exited().now_or_never().is_some()
    }
}

fn failed(error: &DynError) -> io::Error {
    io::Error::other(in_one_line(&**error))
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
            is_link: entry.header().entry_type().is_symlink(),
            modified: SystemTime::UNIX_EPOCH
                .checked_add(modified)
                .unwrap_or(SystemTime::UNIX_EPOCH),
        };
        let target = entry.link_name()?.filter(|_| file.is_link);
        if target.is_some_and(|target| selection.misses_target(&file.path, &target))
            || entry.header().entry_type().is_file() && selection.accepts(&file)
        {
            found.push(file);
        }
    }
    Ok(found)
}
