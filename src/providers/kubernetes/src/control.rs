//! The control of a cluster, which is a namespace.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{Arc, atomic::AtomicU32},
    time::Duration,
};

use async_trait::async_trait;
use futures::future;
use k8s_openapi::api::core::v1::ResourceQuota;
use kube::{Client, ResourceExt as _, api::PostParams, runtime::wait::await_condition};
use tokio::{
    sync::{Mutex, Semaphore},
    time::timeout,
};
use tokio_util::sync::CancellationToken;
use tracing::warn;
use trellis_bootstrap::{
    ArtifactFile, ClusterRequest, Doing, ExitReport, Instance, LogTail, NodeCommand, NodeControl,
    NodeOperations, PlacedNodes, Placement, PortSpec, ProviderError, SavedCopies, StopReport,
};
use trellis_docker::Images;
use trellis_domain::{NodeName, Operation, OwnedNode, Permit};

use crate::{
    KubernetesConfig,
    api::{self, in_words, unusable},
    manifest,
    namespace::{OwnedNamespace, keep_alive},
    node::{Cluster, Node},
    pods::Pods,
};

/// The maximum number of concurrent requests that create objects.
const REQUESTS_MAX: usize = 16;
/// The deadline for the cluster to enforce a new quota.
const QUOTA_ACTIVE_WITHIN: Duration = Duration::from_secs(30);

/// Controls the nodes of one cluster.
pub(crate) struct KubernetesControl {
    cluster: Arc<Cluster>,
    namespace: OwnedNamespace,
    nodes: PlacedNodes<Node>,
    /// Whether the namespace was deleted. Locked during the deletion.
    removed: Mutex<bool>,
}

impl KubernetesControl {
    /// Adds the namespace to the ledger, then creates it.
    pub(crate) async fn open(
        request: ClusterRequest,
        client: Client,
        images: Arc<Images>,
        config: &KubernetesConfig,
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
        let control = Self {
            namespace: OwnedNamespace::new(client.clone(), request.ledger, &namespace)?,
            cluster: Arc::new(Cluster {
                client,
                images,
                additions,
                namespace,
                claim_size: config.claim_size().map(str::to_owned),
                requests: Semaphore::new(REQUESTS_MAX),
                logs: request.logs,
                pods: Pods::default(),
                copies: SavedCopies::default(),
                claims: AtomicU32::new(0),
                end: CancellationToken::new(),
            }),

            nodes: PlacedNodes::default(),
            removed: Mutex::new(false),
        };
        if let Err(error) = control.create_namespace(&limits).await {
            // The first error is the relevant one.
            let _ = control.teardown().await;
            return Err(unusable(format!(
                "cannot create a namespace ({})",
                in_words(&error)
            )));
        }
        control.watch();
        Ok(control)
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

    /// Ends all nodes. Returns the errors.
    async fn end_all(&self) -> Vec<String> {
        self.nodes
            .end_all(|node| Box::pin(node.pod.run.end(&*node.pod)))
            .await
    }
}

#[async_trait]
impl NodeOperations for KubernetesControl {
    async fn start(&self, permit: &Permit) -> Result<Instance, ProviderError> {
        let doing = Doing::Operating(permit.operation());
        let (node, _turn) = self.nodes.operate(permit).await?;
        node.start(doing).await
    }

    async fn stop(&self, permit: &Permit, grace: Duration) -> Result<StopReport, ProviderError> {
        let (node, _turn) = self.nodes.operate(permit).await?;
        node.pod.run.stop(&*node.pod, grace).await
    }

    async fn kill(&self, permit: &Permit) -> Result<(), ProviderError> {
        let (node, _turn) = self.nodes.operate(permit).await?;
        node.pod.run.kill(&*node.pod).await
    }

    async fn pause(&self, permit: &Permit) -> Result<(), ProviderError> {
        let (node, _turn) = self.nodes.operate(permit).await?;
        node.pod.pause().await
    }

    async fn resume(&self, permit: &Permit) -> Result<(), ProviderError> {
        let (node, _turn) = self.nodes.operate(permit).await?;
        node.pod.resume().await
    }

    async fn save_data(&self, permit: &Permit, label: &str) -> Result<(), ProviderError> {
        let (node, _turn) = self.nodes.operate(permit).await?;
        node.save_data(label).await
    }

    async fn restore_data(
        &self,
        permit: &Permit,
        label: &str,
        source: &NodeName,
    ) -> Result<(), ProviderError> {
        let (node, _turn) = self.nodes.operate(permit).await?;
        node.restore_data(label, source).await
    }

    async fn log_tail(&self, name: &NodeName, lines: usize) -> Result<LogTail, ProviderError> {
        let doing = Doing::Operating(Operation::ReadLogs);
        let node = self.nodes.find(doing, name)?;
        node.pod.run.log_tail(lines).await
    }
}

#[async_trait]
impl NodeControl for KubernetesControl {
    async fn place(&self, name: &NodeName, ports: &[PortSpec]) -> Result<Placement, ProviderError> {
        let node = Node::new(self.cluster.clone(), name, ports);
        self.nodes.insert(name, node)?;
        let (node, _turn) = self.nodes.in_turn(Doing::Placing, name).await?;
        node.settle().await?;
        Ok(node.placement())
    }

    /// Ports inside a pod cannot conflict, so they stay the same.
    async fn replace_ports(
        &self,
        name: &NodeName,
        _: &[PortSpec],
    ) -> Result<Placement, ProviderError> {
        let (node, _turn) = self.nodes.in_turn(Doing::Placing, name).await?;
        node.pod.run.begin_anew().await?;
        Ok(node.placement())
    }

    async fn configure(
        &self,
        name: &NodeName,
        artifacts: &[ArtifactFile],
    ) -> Result<(), ProviderError> {
        let (node, _turn) = self.nodes.in_turn(Doing::Configuring, name).await?;
        node.files.replace(artifacts)
    }

    async fn launch(
        &self,
        name: &NodeName,
        command: &NodeCommand,
    ) -> Result<Instance, ProviderError> {
        let (node, _turn) = self.nodes.in_turn(Doing::Launching, name).await?;
        node.launch(command).await
    }

    async fn exited(&self, name: &NodeName) -> ExitReport {
        match self.nodes.find(Doing::Launching, name) {
            Ok(node) => node.pod.run.exited().await,
            // An unknown node never ends.
            Err(_) => std::future::pending().await,
        }
    }

    fn log_error(&self, name: &NodeName) -> Option<String> {
        let node = self.nodes.find(Doing::Collecting, name).ok()?;
        node.pod.run.log_error()
    }

    async fn halt(&self) -> Result<(), ProviderError> {
        let left = self.end_all().await;
        if left.is_empty() {
            return Ok(());
        }
        Err(ProviderError::LeftBehind { left })
    }

    async fn collect(&self, node: &OwnedNode, target: &Path) -> Result<(), ProviderError> {
        let node = self.nodes.find(Doing::Collecting, node.name())?;
        node.files.collect(target).await
    }

    async fn teardown(&self) -> Result<(), ProviderError> {
        let mut removed = self.removed.lock().await;
        if *removed {
            return Ok(());
        }
        // The deletion also ends pods that are left.
        self.end_all().await;
        self.cluster.end.cancel();
        self.namespace.remove().await?;
        *removed = true;
        Ok(())
    }
}

/// Only warns; `trellis clean` deletes the namespace.
impl Drop for KubernetesControl {
    fn drop(&mut self) {
        self.cluster.end.cancel();
        if !*self.removed.get_mut() {
            let namespace = &self.cluster.namespace;
            warn!(%namespace, "a cluster was dropped without a teardown; delete its namespace with `trellis clean`");
        }
    }
}
