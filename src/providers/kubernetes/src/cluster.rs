//! A cluster, which is a namespace.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::AtomicU32},
    time::Duration,
};

use async_trait::async_trait;
use futures::future;
use k8s_openapi::api::core::v1::ResourceQuota;
use kube::{Client, ResourceExt as _, api::PostParams, runtime::wait::await_condition};
use tokio::{sync::Semaphore, time::timeout};
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{
    ClusterRequest, DynError, NetworkControl, PortSpec, ProviderError,
    backend::{ContainerCluster, ContainerNode, SavedCopies},
};
use trellis_docker::Images;
use trellis_domain::NodeName;
use trellis_network::HelperNetwork;

use crate::{
    KubernetesConfig,
    api::{self, explain, unusable},
    manifest,
    namespace::{OwnedNamespace, keep_alive},
    node::{Cluster, Node},
    pods::Pods,
    tools::KnownTools,
};

/// The maximum number of concurrent requests that create objects.
const REQUESTS_MAX: usize = 16;
/// The deadline for the cluster to enforce a new quota.
const QUOTA_ACTIVE_WITHIN: Duration = Duration::from_secs(30);

/// The resources of one cluster.
pub(crate) struct KubernetesCluster {
    cluster: Arc<Cluster>,
    namespace: OwnedNamespace,
}

impl KubernetesCluster {
    /// Adds the namespace to the ledger, then creates it.
    pub(crate) async fn open(
        request: ClusterRequest,
        client: Client,
        images: Arc<Images>,
        known_tools: Arc<KnownTools>,
        config: &KubernetesConfig,
        network: Option<HelperNetwork>,
    ) -> Result<Self, ProviderError> {
        let namespace = if api::is_inside() {
            // Runs that start in the same second have the same name there, because each is process 1.
            api::namespace(&format!(
                "{}-{}",
                request.network,
                client.default_namespace()
            ))
        } else {
            api::namespace(&request.network)
        };
        let (additions, limits) = (config.additions()?, config.limits()?);
        let opened = Self {
            namespace: OwnedNamespace::new(client.clone(), request.ledger, &namespace)?,
            cluster: Arc::new(Cluster {
                client,
                images,
                known_tools,
                additions,
                network,
                namespace,
                claim_size: config.claim_size().map(str::to_owned),
                requests: Semaphore::new(REQUESTS_MAX),
                logs: request.logs,
                pods: Pods::default(),
                copies: SavedCopies::default(),
                names: AtomicU32::new(0),
                end: CancellationToken::new(),
            }),
        };
        if let Err(error) = opened.create_namespace(&limits).await {
            // The first error is the relevant one.
            opened.remove().await;
            return Err(unusable(format!(
                "cannot create a namespace ({})",
                explain(&error)
            )));
        }
        opened.watch();
        Ok(opened)
    }

    async fn create_namespace(&self, limits: &BTreeMap<&str, &str>) -> kube::Result<()> {
        self.namespace.create().await?;
        if limits.is_empty() {
            return Ok(());
        }
        let (quotas, mut quota) = (self.cluster.api(), manifest::quota(limits));
        quota = quotas.create(&PostParams::default(), &quota).await?;
        // A quota is not enforced until its controller has set its status.
        let is_active = |quota: Option<&ResourceQuota>| {
            quota
                .and_then(|it| it.status.as_ref()?.used.as_ref())
                .is_some()
        };
        let name = quota.name_any();
        let active = timeout(
            QUOTA_ACTIVE_WITHIN,
            await_condition(quotas, &name, is_active),
        )
        .await;
        match active {
            Ok(Ok(_)) => Ok(()),
            _ => Err(kube::Error::Service(
                "its quota did not become active".into(),
            )),
        }
    }

    /// Watches all pods and renews the heartbeat until the teardown.
    fn watch(&self) {
        let Cluster { pods, end, .. } = &*self.cluster;
        let (end, watching) = (end.clone(), pods.clone().watch(self.cluster.api()));
        let living = keep_alive(self.cluster.client.clone(), self.cluster.namespace.clone());
        let both = future::join(watching, living);
        tokio::spawn(async move { end.run_until_cancelled(both).await });
    }
}

#[async_trait]
impl ContainerCluster for KubernetesCluster {
    fn name(&self) -> &str {
        &self.cluster.namespace
    }

    fn node(
        &self,
        name: &NodeName,
        ports: &[PortSpec],
    ) -> Result<Arc<dyn ContainerNode>, DynError> {
        Ok(Arc::new(Node::new(self.cluster.clone(), name, ports)))
    }

    fn network(&self) -> Option<Arc<dyn NetworkControl>> {
        Some(Arc::new(self.cluster.network.clone()?))
    }

    async fn remove(&self) -> Vec<String> {
        if let Some(network) = &self.cluster.network {
            network.remove(&format!("{}/", self.name())).await;
        }
        self.cluster.end.cancel();
        self.namespace.remove().await
    }
}

impl Drop for KubernetesCluster {
    fn drop(&mut self) {
        self.cluster.end.cancel();
    }
}
