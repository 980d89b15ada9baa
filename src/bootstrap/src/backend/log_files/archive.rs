//! The files of a container or pod, which arrive as a tar archive. Nothing is unpacked.

use std::{
    fs::File,
    io::{self, Seek as _},
    sync::Arc,
    time::{Duration, SystemTime},
};

use tokio::{io::AsyncWriteExt as _, task::spawn_blocking};
use trellis_clock::timeout;
use trellis_macros::async_trait;

use super::{FileSource, FoundFile, Search, Selection};
use crate::{backend::ContainerNode, in_one_line};

const DOWNLOADED_WITHIN: Duration = Duration::from_secs(30);

pub(super) struct ContainerFiles {
    pub(super) node: Arc<dyn ContainerNode>,
}

#[async_trait]
impl FileSource for ContainerFiles {
    async fn find(&self, search: Search, selection: Arc<Selection>) -> io::Result<Vec<FoundFile>> {
        let mut archive = tokio::fs::File::from_std(tempfile::tempfile()?);
        let root = search.root();
        let names = [search.name()];
        let download = self.node.download(&root, &names, &mut archive);
        let Ok(downloaded) = timeout(DOWNLOADED_WITHIN, download).await else {
            let path = root.display();
            return Err(io::Error::other(format!(
                "{path} was not downloaded within {DOWNLOADED_WITHIN:?}"
            )));
        };
        downloaded.map_err(|error| io::Error::other(in_one_line(&*error)))?;
        archive.flush().await?;
        let archive = archive.into_std().await;
        spawn_blocking(move || entries(archive, &search, &selection)).await?
    }

    fn has_ended(&self) -> bool {
        !self.node.process().run().is_running()
    }

    fn has_only_data(&self) -> bool {
        self.node.is_ephemeral() && self.has_ended()
    }
}

/// The log files in the `archive` of the root of `search`. Blocks.
fn entries(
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
