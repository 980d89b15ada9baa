//! When the named log files of a container or pod are read. Each read is a download.

use std::sync::Arc;

use super::{LogFiles, Selection, archive::ContainerFiles};
use crate::backend::{ContainerNode, Signal};

pub(crate) struct ContainerLogs {
    pub(crate) files: LogFiles,
    source: ContainerFiles,
}

impl ContainerLogs {
    pub(crate) fn new(node: Arc<dyn ContainerNode>) -> Self {
        let log = node.process().run().log().path().to_owned();
        Self {
            files: LogFiles::new(log, Selection::default()),
            source: ContainerFiles { node },
        }
    }

    pub(crate) async fn follow(&self) {
        self.files.follow(&self.source).await;
    }

    pub(crate) async fn read(&self) {
        self.files.read(&self.source).await;
    }

    /// Completes the files of an ended node, before its container or its data is replaced.
    pub(crate) async fn finish(&self) {
        self.files.finish(&self.source).await;
    }

    pub(crate) async fn before_start(&self) {
        self.files.skip_existing(&self.source).await;
    }

    pub(crate) async fn before_stop(&self) {
        if self.source.node.is_ephemeral() {
            self.read().await;
        }
    }

    /// Freezes a pod while it is read, so that it neither logs more nor gains time to save its data.
    pub(crate) async fn before_kill(&self) {
        let node = &self.source.node;
        if node.is_ephemeral() && self.files.has_names().await && node.pending(0).await.is_none() {
            let paused = self.files.between_reads(node.process().send(Signal::Pause));
            if matches!(paused.await, Ok(true)) {
                self.files.finish(&self.source).await;
            }
        }
    }

    /// Call before the cluster ends. The lines that a pod loses with that end are not part of the scenario.
    pub(crate) async fn before_teardown(&self) {
        if self.source.node.is_ephemeral() {
            self.files.close().await;
        }
    }
}
