//! The deployer for Docker.

use std::{collections::BTreeSet, sync::Arc};

use bollard::Docker;
use tokio::sync::OnceCell;
use trellis_bootstrap::{
    AbandonedRun, ClusterRequest, Deployer, FaultSupport, NodeControl, ProviderError, ReapError,
    ReapReport,
    backend::{ContainerControl, supervision::Supervision},
};
use trellis_domain::{Capability, CapabilitySet};
use trellis_macros::async_trait;

use crate::{
    DockerConfig,
    cluster::DockerCluster,
    engine::{self, BACKEND, Endpoint, RUN, unusable},
    helper::Helpers,
    image::{self, Images},
    removal::Removal,
    supervisors::Supervisors,
};

/// Runs nodes as containers on the engine of the `docker` command.
///
/// Containers keep running after the harness was killed. [`Deployer::reap`] finds them by the label of the run.
#[derive(Debug, Default)]
pub struct DockerDeployer {
    pub(crate) config: DockerConfig,
    pub(crate) images: Arc<Images>,
    docker: OnceCell<Docker>,
    /// Set for a scenario with network faults.
    pub(crate) helpers: Option<Helpers>,
    /// Set for one with power loss, sync faults or wrong clocks.
    pub(crate) supervisors: Option<Supervisors>,
}

impl DockerDeployer {
    /// A deployer that connects on first use.
    pub fn new(config: DockerConfig) -> Self {
        Self {
            images: Arc::new(Images::new(config.build_images, None)),
            config,
            ..Self::default()
        }
    }

    async fn docker(&self) -> Result<&Docker, ProviderError> {
        self.docker.get_or_try_init(engine::connect_for_nodes).await
    }
}

#[async_trait]
impl Deployer for DockerDeployer {
    fn name(&self) -> &'static str {
        BACKEND
    }

    fn capabilities(&self) -> CapabilitySet {
        Capability::ALL.into_iter().collect()
    }

    fn needs_program(&self, has_image: bool) -> bool {
        self.images.builds(has_image)
    }

    async fn check(&self) -> Result<(), ProviderError> {
        let docker = self.docker().await?;
        if let Some(helpers) = &self.helpers {
            helpers.check(docker).await?;
        }
        match &self.supervisors {
            Some(supervisors) => supervisors.check(docker).await,
            None => Ok(()),
        }
    }

    fn with_faults(&self, support: &FaultSupport) -> Result<Arc<dyn Deployer>, ProviderError> {
        let (supervision, mut others) = (Supervision::of(support), support.clone());
        (others.syncs, others.clocks) = (false, false);
        let needs_helpers = others.is_needed() || supervision.is_none();
        let helpers = needs_helpers.then(|| Helpers::new(&others, self.images.clone()));
        Ok(Arc::new(Self {
            config: self.config.clone(),
            images: self.images.clone(),
            docker: self.docker.clone(),
            helpers: helpers.transpose()?,
            supervisors: supervision.map(|supervision| Supervisors {
                supervision,
                images: self.images.clone(),
            }),
        }))
    }

    async fn reap(&self, run: &AbandonedRun) -> Result<ReapReport, ReapError> {
        let entries = run.left().iter().filter(|it| it.backend == BACKEND);
        let mut engines: BTreeSet<_> = entries.map(|it| Endpoint::of_ledger_id(&it.id)).collect();
        if engines.is_empty() {
            engines.insert(None);
        }
        let (mut done, mut left) = (ReapReport::default(), Vec::new());
        for endpoint in engines {
            let docker = match endpoint {
                Some(endpoint) => engine::connect_to(&endpoint).await,
                None => engine::connect().await,
            };
            match docker {
                Ok(docker) => {
                    let mut removal = Removal::run(&docker, RUN, run.run().as_str()).await;
                    removal.repeat().await;
                    done.ended.extend(removal.done.ended);
                    done.removed.extend(removal.done.removed);
                    left.extend(removal.left);
                }
                Err(error) => left.push(error.to_string()),
            }
        }
        done.into_result(run.run(), left)
    }

    async fn remove_images(&self) -> Result<Vec<String>, ProviderError> {
        let removed = image::remove_all(&engine::connect().await?).await;
        removed.map_err(|error| unusable(readable::in_one_line(&error)))
    }

    async fn open(&self, request: ClusterRequest) -> Result<Arc<dyn NodeControl>, ProviderError> {
        let docker = self.docker().await?.clone();
        let cluster = DockerCluster::open(request, docker, self).await?;
        Ok(Arc::new(ContainerControl::new(cluster)))
    }
}
