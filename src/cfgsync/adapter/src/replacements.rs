//! Replacements: files that a node gets instead of those of the materializer.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use cfgsync_artifacts::{ArtifactConflict, ArtifactFile, ArtifactSet};
use cfgsync_core::NodeArtifactsPayload;
use tokio::sync::watch;

/// Replacements by node. Only the application adds them, so their number needs no limit.
#[derive(Default)]
pub(crate) struct Replacements(Mutex<BTreeMap<String, Arc<NodeArtifactsPayload>>>);

impl Replacements {
    pub(crate) fn get(&self, identifier: &str) -> Option<Arc<NodeArtifactsPayload>> {
        self.all().get(identifier).cloned()
    }

    /// Returns the new value of `changes`.
    pub(crate) fn replace(
        &self,
        identifier: impl Into<String>,
        files: impl IntoIterator<Item = ArtifactFile>,
        changes: &watch::Sender<u64>,
    ) -> Result<u64, ArtifactConflict> {
        let payload = NodeArtifactsPayload::new(ArtifactSet::new(files)?);
        self.all().insert(identifier.into(), Arc::new(payload));
        Ok(notify(changes))
    }

    /// Returns whether the node had a replacement.
    pub(crate) fn withdraw(&self, identifier: &str, changes: &watch::Sender<u64>) -> bool {
        let withdrawn = self.all().remove(identifier).is_some();
        if withdrawn {
            notify(changes);
        }
        withdrawn
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<String, Arc<NodeArtifactsPayload>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Wakes waiting requests, and returns the new value of `changes`.
pub(crate) fn notify(changes: &watch::Sender<u64>) -> u64 {
    let mut now = 0;
    changes.send_modify(|version| {
        *version += 1;
        now = *version;
    });
    now
}
