//! When the named log files of a container or pod are read. Each read is a download.

use std::{io, sync::Arc, time::Duration};

use tokio::{io::AsyncWriteExt as _, task::spawn_blocking};
use trellis_clock::timeout;
use trellis_logs::{FileSource, FoundFile, LogFiles, Search, Selection, files_in_archive};
use trellis_macros::async_trait;

use super::{ContainerNode, Signal};
use crate::in_one_line;

const DOWNLOADED_WITHIN: Duration = Duration::from_secs(30);

pub(crate) struct ContainerLogs {
    pub(crate) files: LogFiles,
    node: Arc<dyn ContainerNode>,
}

impl ContainerLogs {
    pub(crate) fn new(node: Arc<dyn ContainerNode>) -> Self {
        let log = node.process().run().log().path().to_owned();
        Self {
            files: LogFiles::new(log, Selection::default()),
            node,
        }
    }

    pub(crate) async fn follow(&self) {
        self.files.follow(self).await;
    }

    pub(crate) async fn read(&self) {
        self.files.read(self).await;
    }

    /// Completes the files of an ended node, before its container or its data is replaced.
    pub(crate) async fn finish(&self) {
        self.files.finish(self).await;
    }

    pub(crate) async fn before_start(&self) {
        self.files.skip_existing(self).await;
    }

    pub(crate) async fn before_stop(&self) {
        if self.node.is_ephemeral() {
            self.read().await;
        }
    }

    /// Freezes a pod while it is read, so that it neither logs more nor gains time to save its data.
    pub(crate) async fn before_kill(&self) {
        let node = &self.node;
        if node.is_ephemeral() && self.files.has_names().await && node.pending(0).await.is_none() {
            let paused = self.files.between_reads(node.process().send(Signal::Pause));
            if matches!(paused.await, Ok(true)) {
                self.files.finish(self).await;
            }
        }
    }

    /// Call before the cluster ends. The lines that a pod loses with that end are not part of the scenario.
    pub(crate) async fn before_teardown(&self) {
        if self.node.is_ephemeral() {
            self.files.close().await;
        }
    }
}

/// The files of a container or pod arrive as a tar archive.
#[async_trait]
impl FileSource for ContainerLogs {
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
        spawn_blocking(move || files_in_archive(archive, &search, &selection)).await?
    }

    fn has_ended(&self) -> bool {
        !self.node.process().run().is_running()
    }

    fn has_only_data(&self) -> bool {
        self.node.is_ephemeral() && self.has_ended()
    }
}
