//! The source for a materializer of single nodes.

use std::{collections::HashMap, sync::Arc};

use cfgsync_core::{
    ConfigResolution, NodeArtifactsPayload, NodeConfigSource, NodeRegistration, RegisterError,
    RegisterOutcome, RegistrationLimits, RegistrationOverview, RegistrationStore,
};
use parking_lot::Mutex;
use tokio::sync::watch;
use trellis_macros::async_trait;

use crate::{
    DynCfgsyncError, MaterializeError, NodeArtifactsMaterializer, RegistrationSnapshot,
    flight::{Job, SingleFlight, guarded},
};

/// Serves the artifacts that a [`NodeArtifactsMaterializer`] makes, and caches them until the registrations change.
///
/// It answers like a [`SnapshotConfigSource`](crate::SnapshotConfigSource), but each new registration wakes all waiting requests.
pub struct MaterializingConfigSource {
    store: Arc<RegistrationStore>,
    materializer: Arc<dyn NodeArtifactsMaterializer>,
    flights: Mutex<HashMap<String, Arc<NodeFlight>>>,
}

type NodeFlight = SingleFlight<ConfigResolution>;

impl MaterializingConfigSource {
    /// A source without registrations.
    pub fn new(materializer: impl NodeArtifactsMaterializer) -> Self {
        Self::with_limits(materializer, RegistrationLimits::default())
    }

    /// A source with other limits.
    pub fn with_limits(
        materializer: impl NodeArtifactsMaterializer,
        limits: RegistrationLimits,
    ) -> Self {
        Self {
            store: Arc::new(RegistrationStore::new(limits)),
            materializer: Arc::new(materializer),
            flights: Mutex::default(),
        }
    }

    /// Only registered nodes have one, so the store limits their number.
    fn flight(&self, identifier: &str) -> Arc<NodeFlight> {
        let mut flights = self.flights.lock();
        if let Some(flight) = flights.get(identifier) {
            return Arc::clone(flight);
        }
        let flight = Arc::new(SingleFlight::new());
        flights.insert(identifier.to_owned(), Arc::clone(&flight));
        flight
    }

    fn job(&self, identifier: &str) -> impl Job<ConfigResolution> {
        let materializer = Arc::clone(&self.materializer);
        let store = Arc::clone(&self.store);
        let identifier = identifier.to_owned();
        move || {
            let registrations = store.snapshot();
            let made = guarded(|| materialize(&*materializer, &identifier, &registrations));
            (registrations.version(), made)
        }
    }
}

fn materialize(
    materializer: &dyn NodeArtifactsMaterializer,
    identifier: &str,
    registrations: &RegistrationSnapshot,
) -> Result<ConfigResolution, MaterializeError> {
    let Some(registration) = registrations.get(identifier) else {
        return Ok(ConfigResolution::unregistered(identifier));
    };
    let files = materializer
        .materialize(registration, registrations)
        .map_err(MaterializeError::failed)?;
    Ok(match files {
        Some(files) => ConfigResolution::Ready(Arc::new(NodeArtifactsPayload::new(files))),
        None => ConfigResolution::NotReady(materializer.expected().awaited(registrations)),
    })
}

#[async_trait]
impl NodeConfigSource for MaterializingConfigSource {
    async fn register(
        &self,
        registration: NodeRegistration,
    ) -> Result<RegisterOutcome, RegisterError> {
        self.store.register(registration)
    }

    async fn resolve(
        &self,
        registration: &NodeRegistration,
    ) -> Result<ConfigResolution, DynCfgsyncError> {
        let identifier = &registration.identifier;
        if !self.store.contains(identifier) {
            return Ok(ConfigResolution::unregistered(identifier));
        }
        let flight = self.flight(identifier);
        let made = flight
            .ask(self.store.version(), self.job(identifier))
            .await?;
        Ok(ConfigResolution::clone(&made))
    }

    fn changes(&self) -> watch::Receiver<u64> {
        self.store.changes()
    }

    /// `ready` is whether the expected nodes have registered.
    fn overview(&self) -> RegistrationOverview {
        let expected = self.materializer.expected();
        let ready = expected.is_met_by(&self.store.snapshot());
        expected.overview(&self.store, ready)
    }
}
