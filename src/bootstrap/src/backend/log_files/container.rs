//! When the log files of a container or pod are read.
//!
//! Each read is a download. So unnamed files are read only on request and at the end.
//! A scenario that judges logs also reads them at the last moment before they may be lost.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::SystemTime,
};

use super::{FileSource as _, LogFiles, Selection, archive::ContainerFiles};
use crate::backend::{ContainerNode, Signal};

pub(crate) struct ContainerLogs {
    pub(crate) files: LogFiles,
    source: ContainerFiles,
    /// Whether its data was replaced since its last start.
    is_restored: AtomicBool,
    /// Whether the scenario judges logs.
    is_judged: Arc<AtomicBool>,
}

impl ContainerLogs {
    pub(crate) fn new(node: Arc<dyn ContainerNode>, is_judged: Arc<AtomicBool>) -> Self {
        let log = node.process().run().log().path().to_owned();
        Self {
            files: LogFiles::new(log, Selection::default()),
            source: ContainerFiles {
                node,
                placed: SystemTime::now(),
            },
            is_restored: AtomicBool::new(false),
            is_judged,
        }
    }

    /// Whether its files are worth the delay of a stop, a kill or a start.
    async fn is_needed(&self) -> bool {
        self.is_judged.load(Ordering::Relaxed) || self.files.has_names().await
    }

    pub(crate) async fn follow(&self) {
        self.files.follow(&self.source).await;
    }

    pub(crate) async fn read(&self) {
        self.files.read(&self.source).await;
    }

    /// Completes the files of an ended node, before its container or its data is replaced.
    pub(crate) async fn finish(&self) {
        let source = &self.source;
        // It takes another pod to read an ended one, which would delay each restart of a node that has no log files.
        let is_wanted =
            self.is_needed().await && (!source.node.is_ephemeral() || source.has_crashed());
        if is_wanted || self.files.has_any().await {
            self.files.finish(&self.source).await;
        }
        self.files.close().await;
    }

    pub(crate) async fn before_restore(&self) {
        self.finish().await;
        self.is_restored.store(true, Ordering::Relaxed);
    }

    pub(crate) async fn before_start(&self) {
        if self.is_restored.swap(false, Ordering::Relaxed) || self.files.has_any().await {
            self.files.skip_existing(&self.source).await;
        }
    }

    pub(crate) async fn before_stop(&self) {
        if self.source.node.is_ephemeral() && self.is_needed().await {
            self.read().await;
        }
    }

    /// Freezes a pod while it is read, so that it neither logs more nor gains time to save its data.
    pub(crate) async fn before_kill(&self) {
        let node = &self.source.node;
        if node.is_ephemeral() && self.is_needed().await && node.pending(0).await.is_none() {
            let paused = self.files.between_reads(node.process().send(Signal::Pause));
            if matches!(paused.await, Ok(true)) {
                self.files.finish(&self.source).await;
            }
        }
    }

    /// Call after a stop or a kill.
    pub(crate) async fn after_end(&self) {
        // A power loss may be about to undo the last lines.
        let is_supervised = matches!(self.source.node.supervisor().await, Ok(Some(_)));
        if is_supervised && self.is_needed().await || self.files.has_names().await {
            self.read().await;
        }
    }

    /// Call before the cluster ends. The lines that a pod loses with that end are not part of the scenario.
    pub(crate) async fn before_teardown(&self) {
        if self.source.node.is_ephemeral() {
            self.files.close().await;
        }
    }
}
