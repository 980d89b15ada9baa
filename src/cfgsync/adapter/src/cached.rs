//! The cache: all requests for one version of the registrations share one catalog.

use std::sync::Arc;

use cfgsync_core::{NotReady, RegisterError, RegistrationStore};
use tokio::sync::watch;

use crate::{
    Expected, MaterializeError, RegistrationSnapshot, RegistrationSnapshotMaterializer,
    catalog::ServableCatalog,
    flight::{Job, Outcome, SingleFlight, guarded},
};

/// Calls a [`RegistrationSnapshotMaterializer`] once for a version of the registrations, however many requests wait.
///
/// If registrations change during a call, one further call is made for the newest version.
/// A result is kept until the registrations change. An error is not kept: the next request tries again.
pub struct CachedSnapshotMaterializer {
    materializer: Arc<dyn RegistrationSnapshotMaterializer>,
    flight: SingleFlight<Materialized>,
}

/// The result for one version.
pub(crate) enum Materialized {
    Ready(ServableCatalog),
    NotReady(NotReady),
}

impl CachedSnapshotMaterializer {
    /// An empty cache; the first request calls `materializer`.
    pub fn new(materializer: impl RegistrationSnapshotMaterializer) -> Self {
        Self {
            materializer: Arc::new(materializer),
            flight: SingleFlight::new(),
        }
    }

    pub(crate) fn expected(&self) -> Expected {
        self.materializer.expected()
    }

    pub(crate) fn admit(&self, identifier: &str) -> Result<(), RegisterError> {
        self.materializer.admit(identifier)
    }

    /// The result for the current registrations. Increases `changes` when waiting requests can be answered.
    ///
    /// # Cancel safety
    /// The materializer continues if a call is dropped.
    pub(crate) async fn materialize(
        &self,
        store: &Arc<RegistrationStore>,
        changes: &watch::Sender<u64>,
    ) -> Outcome<Materialized> {
        let version = store.version();
        match self.flight.cached(version) {
            Some(cached) => Ok(cached),
            None => self.flight.ask(version, self.job(store, changes)).await,
        }
    }

    /// Starts the materializer for the current registrations, without waiting.
    pub(crate) fn start(&self, store: &Arc<RegistrationStore>, changes: &watch::Sender<u64>) {
        self.flight.start(store.version(), self.job(store, changes));
    }

    /// Whether the last result was a catalog.
    pub(crate) fn is_ready(&self) -> bool {
        let last = self.flight.cached(0);
        last.is_some_and(|last| matches!(*last, Materialized::Ready(_)))
    }

    fn job(
        &self,
        store: &Arc<RegistrationStore>,
        changes: &watch::Sender<u64>,
    ) -> impl Job<Materialized> {
        let materializer = Arc::clone(&self.materializer);
        let store = Arc::clone(store);
        let changes = changes.clone();
        move || {
            let registrations = store.snapshot();
            let made = guarded(|| materialize(&*materializer, &registrations));
            if !matches!(made, Ok(Materialized::NotReady(_))) {
                // A request that wakes before the result is stored waits for it.
                changes.send_modify(|version| *version += 1);
            }
            (registrations.version(), made)
        }
    }
}

fn materialize(
    materializer: &dyn RegistrationSnapshotMaterializer,
    registrations: &RegistrationSnapshot,
) -> Result<Materialized, MaterializeError> {
    let catalog = materializer
        .materialize_snapshot(registrations)
        .map_err(MaterializeError::failed)?;
    let Some(catalog) = catalog else {
        let expected = materializer.expected();
        return Ok(Materialized::NotReady(expected.awaited(registrations)));
    };
    Ok(Materialized::Ready(ServableCatalog::new(catalog)?))
}
