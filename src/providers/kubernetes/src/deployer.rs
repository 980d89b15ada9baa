//! The deployer for Kubernetes.

use std::{collections::BTreeSet, env, sync::Arc, time::Duration};

use trellis_bootstrap::{
    AbandonedRun, ClusterRequest, Deployer, FaultSupport, NodeControl, PortAccess, ProviderError,
    ReapError, ReapReport, backend::ContainerControl,
};
use trellis_domain::{Capability, CapabilitySet};
use trellis_macros::async_trait;
use trellis_network::HelperNetwork;

use crate::{
    KubernetesConfig,
    anchor::Anchors,
    api::{BACKEND, HEARTBEAT_EVERY, JOB_IMAGES, is_inside, unusable},
    cluster::KubernetesCluster,
    connection::connect,
    helper,
    images::{KnownImages, PodImages},
    scope::OwnedScope,
};

/// Runs nodes as pods of the cluster in the kubeconfig.
///
/// Pods keep running after the harness was killed. [`Deployer::reap`] finds them by the label of the run.
#[derive(Debug, Default)]
pub struct KubernetesDeployer {
    pub(crate) config: KubernetesConfig,
    pub(crate) images: Arc<KnownImages>,
    /// Set for a scenario with network faults.
    pub(crate) network: Option<HelperNetwork>,
}

impl KubernetesDeployer {
    /// A deployer that connects for each cluster.
    pub fn new(config: KubernetesConfig) -> Self {
        let prebuilt = env::var(JOB_IMAGES).unwrap_or_default();
        let prebuilt = serde_json::from_str(&prebuilt).unwrap_or_default();
        Self {
            images: KnownImages::new(&config, prebuilt),
            config,
            network: None,
        }
    }
}

#[async_trait]
impl Deployer for KubernetesDeployer {
    fn name(&self) -> &'static str {
        BACKEND
    }

    fn port_access(&self) -> PortAccess {
        PortAccess::PortForward
    }

    fn capabilities(&self) -> CapabilitySet {
        let all: CapabilitySet = Capability::ALL.into_iter().collect();
        if self.config.claim_size().is_some() {
            return all;
        }
        // A new pod would start without the data of the node.
        all.without(Capability::Lifecycle)
            .without(Capability::Snapshot)
    }

    fn needs_program(&self, has_image: bool) -> bool {
        !is_inside() && self.images.images.builds(has_image)
    }

    fn check_settings(&self) -> Result<(), ProviderError> {
        self.config.additions()?;
        self.config.limits().map(drop)
    }

    async fn check(&self) -> Result<(), ProviderError> {
        let additions = self.config.additions()?;
        self.config.limits()?;
        let connection = connect(self.config.context.as_deref()).await?;
        if self.network.is_some() {
            helper::check(connection.client, &additions).await?;
            let images = PodImages {
                known: self.images.clone(),
                location: connection.location,
            };
            // Otherwise the large image of the helper would use up the first readiness deadline. The launch reports errors.
            if let Ok(program) = env::current_exe() {
                let _ = images.build(&program).await;
            }
        }
        Ok(())
    }

    fn with_faults(&self, support: &FaultSupport) -> Result<Arc<dyn Deployer>, ProviderError> {
        support.check_network_only().map_err(unusable)?;
        Ok(Arc::new(Self {
            config: self.config.clone(),
            images: self.images.clone(),
            network: Some(HelperNetwork::default()),
        }))
    }

    async fn reap(&self, run: &AbandonedRun) -> Result<ReapReport, ReapError> {
        let (mut done, mut left) = (ReapReport::default(), Vec::new());
        let ours = run.left().iter().filter(|it| it.backend == BACKEND);
        let places: BTreeSet<_> = ours.map(OwnedScope::place_of).collect();
        for (context, namespace) in places {
            match connect(context.or(self.config.context.as_deref())).await {
                Ok(connection) => {
                    let anchors = Anchors::new(connection.client, namespace);
                    left.extend(anchors.reap(run.run().as_str(), &mut done).await);
                }
                Err(error) => left.push(error.to_string()),
            }
        }
        done.into_result(run.run(), left)
    }

    async fn reap_stale(
        &self,
        age: Duration,
        list_only: bool,
    ) -> Result<Vec<String>, ProviderError> {
        /// A live run may be late, for example on a machine that was suspended.
        const AGE_MIN: Duration = Duration::from_mins(10);
        if age < AGE_MIN {
            let every = HEARTBEAT_EVERY.as_secs();
            return Err(unusable(format!(
                "runs renew their heartbeat every {every} seconds and may be late; the age must be at least 10 minutes"
            )));
        }
        let client = connect(self.config.context.as_deref()).await?.client;
        let anchors = Anchors::new(client, self.config.additions()?.existing_namespace());
        let stale = anchors.stale(age).await.map_err(unusable)?;
        for name in stale.iter().filter(|_| !list_only) {
            let deleted = anchors.delete(name).await;
            deleted.map_err(|left| ProviderError::LeftBehind { left: vec![left] })?;
        }
        Ok(stale.iter().map(|name| anchors.describe(name)).collect())
    }

    async fn open(&self, request: ClusterRequest) -> Result<Arc<dyn NodeControl>, ProviderError> {
        let connection = connect(self.config.context.as_deref()).await?;
        let cluster = KubernetesCluster::open(request, connection, self).await?;
        Ok(Arc::new(ContainerControl::new(cluster)))
    }
}
