//! The deployer for processes on this machine.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::OnceCell;
use trellis_bootstrap::{
    AbandonedRun, ClusterRequest, Deployer, FaultSupport, NodeControl, PortAccess, ProviderError,
    ReapError, ReapReport, backend::supervision::Supervision,
};
use trellis_domain::{Capability, CapabilitySet};
use trellis_macros::async_trait;

use crate::{
    LocalConfig,
    control::LocalControl,
    errors::{BACKEND, unusable},
    ports::PortPool,
    reap::reap,
    sandbox::Sandbox,
    spawner::Spawner,
};

/// Runs owned nodes as processes on this machine.
///
/// Its processes are killed when the harness ends. Remaining resources (daemons of nodes, folders) are in the run ledger, for [`Deployer::reap`].
#[derive(Debug)]
pub struct LocalDeployer {
    pool: Arc<PortPool>,
    /// Created with the first cluster.
    spawner: Arc<Mutex<Option<Spawner>>>,
    faults: FaultSupport,
    /// Created with the first cluster, if faults need it.
    sandbox: OnceCell<Arc<Sandbox>>,
}

impl LocalDeployer {
    /// A deployer without clusters.
    pub fn new(config: LocalConfig) -> Self {
        Self {
            pool: Arc::new(PortPool::new(config.host, config.ports)),
            spawner: Arc::default(),
            faults: FaultSupport::default(),
            sandbox: OnceCell::new(),
        }
    }

    fn needs_sandbox(&self) -> bool {
        self.faults.network || self.faults.disks
    }

    async fn sandbox(&self) -> Result<Option<Arc<Sandbox>>, ProviderError> {
        if !self.needs_sandbox() {
            return Ok(None);
        }
        let create = async || {
            let faults = self.faults.clone();
            let sandbox = blocking(move || Sandbox::create(faults)).await?;
            if let Some(network) = sandbox.network() {
                for (host, port) in &self.faults.outside {
                    network.reach(host, *port).await?;
                }
            }
            Ok::<_, ProviderError>(Arc::new(sandbox))
        };
        Ok(Some(self.sandbox.get_or_try_init(create).await?.clone()))
    }

    fn spawner(&self) -> Result<Spawner, ProviderError> {
        let mut spawner = self.spawner.lock();
        if let Some(spawner) = &*spawner {
            return Ok(spawner.clone());
        }
        let started =
            Spawner::new().map_err(|error| unusable(format!("cannot create a thread: {error}")))?;
        Ok(spawner.insert(started).clone())
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ProviderError> + Send + 'static,
) -> Result<T, ProviderError> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| unusable(format!("cannot open a cluster: {error}")))?
}

#[async_trait]
impl Deployer for LocalDeployer {
    fn name(&self) -> &'static str {
        BACKEND
    }

    fn exports_data(&self) -> bool {
        true
    }

    fn port_access(&self) -> PortAccess {
        if self.faults.network {
            PortAccess::Proxy
        } else {
            PortAccess::Local
        }
    }

    fn capabilities(&self) -> CapabilitySet {
        Capability::ALL.into_iter().collect()
    }

    async fn check(&self) -> Result<(), ProviderError> {
        if Supervision::of(&self.faults).is_some() {
            blocking(|| trellis_supervisor::check().map_err(|error| unusable(error.to_string())))
                .await?;
        }
        if !self.needs_sandbox() {
            return Ok(());
        }
        let faults = self.faults.clone();
        blocking(move || Sandbox::check(faults)).await
    }

    fn with_faults(&self, support: &FaultSupport) -> Result<Arc<dyn Deployer>, ProviderError> {
        Ok(Arc::new(Self {
            pool: self.pool.clone(),
            spawner: self.spawner.clone(),
            faults: support.clone(),
            sandbox: OnceCell::new(),
        }))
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
        let sandbox = self.sandbox().await?;
        let supervision = Supervision::of(&self.faults);
        let open = move || LocalControl::open(request, pool, spawner, sandbox, supervision);
        let control = blocking(open).await?;
        Ok(Arc::new(control))
    }
}
