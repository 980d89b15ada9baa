//! The source for a materializer of all nodes.

use std::sync::Arc;

use cfgsync_artifacts::{ArtifactConflict, ArtifactFile};
use cfgsync_core::{
    ConfigResolution, NodeConfigSource, NodeRegistration, RegisterError, RegisterOutcome,
    RegistrationLimits, RegistrationOverview, RegistrationStore,
};
use quick_async_trait::async_trait;
use tokio::sync::watch;

use crate::{
    CachedSnapshotMaterializer, DynCfgsyncError, cached::Materialized, replacements::Replacements,
};

/// Serves the catalog that a materializer makes from all registrations.
///
/// Nodes are `NotReady` while the materializer returns `None`. A node is `Missing` if it has not registered or the catalog omits it.
/// An error or panic of the materializer fails the waiting requests; the next request tries again.
///
/// Waiting requests wake when there is a catalog or an error, not at each registration.
pub struct SnapshotConfigSource {
    store: Arc<RegistrationStore>,
    materializer: CachedSnapshotMaterializer,
    replacements: Replacements,
    changes: watch::Sender<u64>,
}

impl SnapshotConfigSource {
    /// A source without registrations.
    pub fn new(materializer: CachedSnapshotMaterializer) -> Self {
        Self::with_limits(materializer, RegistrationLimits::default())
    }

    /// A source with other limits.
    pub fn with_limits(
        materializer: CachedSnapshotMaterializer,
        limits: RegistrationLimits,
    ) -> Self {
        Self {
            store: Arc::new(RegistrationStore::new(limits)),
            materializer,
            replacements: Replacements::default(),
            changes: watch::Sender::new(0),
        }
    }

    /// Gives a node these files instead of those of the materializer, and wakes waiting requests. Returns the new value of `changes`.
    ///
    /// The node must still register. A node that has fetched its files gets the new ones with its next request.
    ///
    /// # Errors
    /// Two files have the same path.
    pub fn replace_artifacts(
        &self,
        identifier: impl Into<String>,
        files: impl IntoIterator<Item = ArtifactFile>,
    ) -> Result<u64, ArtifactConflict> {
        self.replacements.replace(identifier, files, &self.changes)
    }

    /// Removes the replacement of a node. Returns whether it had one.
    pub fn withdraw_replacement(&self, identifier: &str) -> bool {
        self.replacements.withdraw(identifier, &self.changes)
    }

    /// How often the materializer was called.
    pub fn materializations(&self) -> u64 {
        self.materializer.materializations()
    }
}

#[async_trait]
impl NodeConfigSource for SnapshotConfigSource {
    async fn register(
        &self,
        registration: NodeRegistration,
    ) -> Result<RegisterOutcome, RegisterError> {
        self.materializer.admit(&registration.identifier)?;
        let outcome = self.store.register(registration)?;
        // A request that subscribes later finds the new version by itself.
        let is_awaited = self.changes.receiver_count() > 0;
        if outcome != RegisterOutcome::Unchanged && is_awaited {
            self.materializer.start(&self.store, &self.changes);
        }
        Ok(outcome)
    }

    async fn resolve(
        &self,
        registration: &NodeRegistration,
    ) -> Result<ConfigResolution, DynCfgsyncError> {
        let identifier = &registration.identifier;
        if !self.store.contains(identifier) {
            return Ok(unregistered(identifier));
        }
        if let Some(payload) = self.replacements.get(identifier) {
            return Ok(ConfigResolution::Ready(payload));
        }
        let materialized = self
            .materializer
            .materialize(&self.store, &self.changes)
            .await?;
        Ok(match &*materialized {
            Materialized::NotReady(awaited) => ConfigResolution::NotReady(awaited.clone()),
            Materialized::Ready(catalog) => match catalog.payload(identifier) {
                Some(payload) => ConfigResolution::Ready(payload),
                None => ConfigResolution::Missing(format!(
                    "{identifier:?} has registered, but the application made no artifacts for it"
                )),
            },
        })
    }

    fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    /// `ready` is the last result of the materializer.
    fn overview(&self) -> RegistrationOverview {
        let expected = self.materializer.expected();
        expected.overview(&self.store, self.materializer.is_ready())
    }
}

pub(crate) fn unregistered(identifier: &str) -> ConfigResolution {
    ConfigResolution::Missing(format!(
        "{identifier:?} has not registered; register the node before requesting its files"
    ))
}
