//! The deployer for processes on this machine.

use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;
use trellis_bootstrap::{
    AbandonedRun, ClusterRequest, Deployer, NodeControl, PortAccess, ProviderError, ReapError,
    ReapReport,
};
use trellis_domain::{Capability, CapabilitySet};

use crate::{LocalConfig, control::LocalControl, ports::PortPool, reap::reap, spawner::Spawner};

/// The name of this backend.
pub(crate) const BACKEND: &str = "local";

/// Runs owned nodes as processes on this machine.
///
/// The kernel kills its processes when the harness ends. Remaining resources (child processes of nodes, folders) are in the run ledger, for [`Deployer::reap`].
#[derive(Debug)]
pub struct LocalDeployer {
    pool: Arc<PortPool>,
    /// Created with the first cluster.
    spawner: Mutex<Option<Spawner>>,
}

impl LocalDeployer {
    /// A deployer without clusters.
    pub fn new(config: LocalConfig) -> Self {
        Self {
            pool: Arc::new(PortPool::new(config.host, config.ports)),
            spawner: Mutex::new(None),
        }
    }

    fn spawner(&self) -> Result<Spawner, ProviderError> {
        let mut spawner = self.spawner.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(spawner) = &*spawner {
            return Ok(spawner.clone());
        }
        let started =
            Spawner::new().map_err(|error| unusable(format!("cannot create a thread: {error}")))?;
        Ok(spawner.insert(started).clone())
    }
}

/// The error of an unusable backend.
pub(crate) fn unusable(detail: String) -> ProviderError {
    ProviderError::Backend {
        backend: BACKEND,
        detail,
    }
}

#[async_trait]
impl Deployer for LocalDeployer {
    fn name(&self) -> &'static str {
        BACKEND
    }

    fn port_access(&self) -> PortAccess {
        PortAccess::Local
    }

    fn capabilities(&self) -> CapabilitySet {
        Capability::ALL
            .into_iter()
            .filter(|capability| *capability != Capability::NetworkFault)
            .collect()
    }

    async fn check(&self) -> Result<(), ProviderError> {
        Ok(())
    }

    async fn reap(&self, run: &AbandonedRun) -> Result<ReapReport, ReapError> {
        let (id, resources) = (run.run().clone(), run.left().to_vec());
        let reaping = tokio::task::spawn_blocking(move || reap(&id, &resources));
        reaping.await.unwrap_or_else(|error| {
            ReapReport::default().into_result(run.run(), vec![error.to_string()])
        })
    }

    async fn open(&self, request: ClusterRequest) -> Result<Arc<dyn NodeControl>, ProviderError> {
        let (pool, spawner) = (self.pool.clone(), self.spawner()?);
        let opening =
            tokio::task::spawn_blocking(move || LocalControl::open(request, pool, spawner));
        let control = opening
            .await
            .map_err(|error| unusable(format!("cannot open a cluster: {error}")))??;
        Ok(Arc::new(control))
    }
}
