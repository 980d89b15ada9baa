//! The source for a materializer of all nodes.

use std::sync::Arc;

use cfgsync_core::{
    ConfigResolution, NodeConfigSource, NodeRegistration, RegisterError, RegisterOutcome,
    RegistrationLimits, RegistrationOverview, RegistrationStore,
};
use tokio::sync::watch;
use trellis_macros::async_trait;

use crate::{CachedSnapshotMaterializer, DynCfgsyncError, cached::Materialized};

/// Serves the catalog that a materializer makes from all registrations.
///
/// Nodes are `NotReady` while the materializer returns `None`. A node is `Missing` if it has not registered or the catalog omits it.
/// An error or panic of the materializer fails the waiting requests; the next request tries again.
///
/// Waiting requests wake when there is a catalog or an error, not at each registration.
pub struct SnapshotConfigSource {
    store: Arc<RegistrationStore>,
    materializer: CachedSnapshotMaterializer,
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
            changes: watch::Sender::new(0),
        }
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
            return Ok(ConfigResolution::unregistered(identifier));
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
