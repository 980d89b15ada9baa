//! A cluster: its scope, and the state that its nodes share.

use std::{
    collections::BTreeMap,
    fmt::Debug,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, Ordering},
    },
    time::Duration,
};

use futures::future;
use k8s_openapi::{
    NamespaceResourceScope,
    api::core::v1::{PersistentVolumeClaim, Pod, ResourceQuota},
};
use kube::{Api, Client, Resource, ResourceExt as _, runtime::wait::await_condition};
use serde::{Serialize, de::DeserializeOwned};
use tokio::{sync::Semaphore, time::timeout};
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{
    ClusterRequest, DynError, NetworkControl, PortSpec, ProviderError,
    backend::{ContainerCluster, ContainerNode, SavedCopies},
};
use trellis_domain::NodeName;
use trellis_macros::async_trait;
use trellis_network::HelperNetwork;

use crate::{
    KubernetesDeployer,
    additions::Additions,
    api::{self, failed, unusable},
    connection::Connection,
    data::SavedData,
    images::PodImages,
    manifest::{self, Container},
    node::Node,
    pods::Pods,
    restricted,
    scope::{OwnedScope, Scope},
};

/// The maximum number of concurrent requests that create objects.
const REQUESTS_MAX: usize = 16;
/// The deadline for the cluster to enforce a new quota.
const QUOTA_ACTIVE_WITHIN: Duration = Duration::from_secs(30);
/// How long a pod is held back for its claim. Some storage classes only bind a claim after its pod exists.
const BINDING_WAIT_MAX: Duration = Duration::from_secs(1);

/// The resources of one cluster.
pub(crate) struct KubernetesCluster {
    cluster: Arc<Cluster>,
    scope: OwnedScope,
}

/// The shared state of all nodes of a cluster.
pub(crate) struct Cluster {
    client: Client,
    pub(crate) scope: Scope,
    pub(crate) images: PodImages,
    additions: Additions,
    /// Whether pods must pass the Pod Security level `restricted`.
    is_restricted: AtomicBool,
    /// Set for a scenario with network faults.
    pub(crate) network: Option<HelperNetwork>,
    /// The size of volume claims, if nodes have them.
    pub(crate) claim_size: Option<String>,
    /// Limits concurrent requests that create objects.
    requests: Semaphore,
    pub(crate) logs: PathBuf,
    pub(crate) pods: Pods,
    pub(crate) copies: SavedCopies<SavedData>,
    /// The number of names that were given to copies and trials.
    names: AtomicU32,
    /// Ends the watch and all forwarded connections.
    pub(crate) end: CancellationToken,
}

impl KubernetesCluster {
    /// Adds the scope to the ledger, then creates it.
    pub(crate) async fn open(
        request: ClusterRequest,
        connection: Connection,
        deployer: &KubernetesDeployer,
    ) -> Result<Self, ProviderError> {
        let config = &deployer.config;
        let (additions, limits) = (config.additions()?, config.limits()?);
        let mut scope = Scope::new(&request.network, request.ledger.run(), &additions);
        let owned = OwnedScope::new(&connection, &request.ledger, &scope)?;
        let created = owned.create(&mut scope, &additions).await;
        let cluster = Arc::new(Cluster {
            client: connection.client,
            scope,
            images: PodImages {
                known: deployer.images.clone(),
                location: connection.location,
            },
            is_restricted: AtomicBool::new(additions.level() == Some(restricted::LEVEL)),
            additions,
            network: deployer.network.clone(),
            claim_size: config.claim_size().map(str::to_owned),
            requests: Semaphore::new(REQUESTS_MAX),
            logs: request.logs,
            pods: Pods::default(),
            copies: SavedCopies::default(),
            names: AtomicU32::new(0),
            end: CancellationToken::new(),
        });
        let prepared = async { cluster.create_quota(&created.map(|()| limits)?).await };
        if let Err(error) = prepared.await {
            // The first error is the relevant one.
            owned.remove().await;
            return Err(unusable(error));
        }
        let watching = cluster.pods.clone();
        let watching = watching.watch(cluster.api(), cluster.scope.selector());
        let both = future::join(watching, owned.keep_alive());
        tokio::spawn(cluster.end.clone().run_until_cancelled_owned(both));
        Ok(Self {
            cluster,
            scope: owned,
        })
    }
}

impl Cluster {
    pub(crate) fn api<K>(&self) -> Api<K>
    where
        K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    {
        Api::namespaced(self.client.clone(), self.scope.namespace())
    }

    /// Creates `object` in the scope.
    pub(crate) async fn create<K>(&self, mut object: K) -> Result<K, DynError>
    where
        K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
        K: Clone + Debug + Serialize + DeserializeOwned,
    {
        self.scope.mark(object.meta_mut());
        let _permit = self.requests.acquire().await;
        let created = api::create(&self.api(), &object).await;
        let kind = K::kind(&()).to_ascii_lowercase();
        created.map_err(failed(format!("cannot create its {kind}")))
    }

    /// Creates `pod`, with the fields for `restricted` if the namespace demands them.
    pub(crate) async fn create_pod(&self, mut pod: Pod) -> Result<(), DynError> {
        // Most users may not read the level of a namespace, and none that of the whole cluster.
        if !self.is_restricted.load(Ordering::Relaxed) {
            match self.create(pod.clone()).await {
                Err(error) if restricted::is_demanded(&error.to_string()) => {}
                other => return other.map(drop),
            }
            self.is_restricted.store(true, Ordering::Relaxed);
        }
        restricted::apply(pod.spec.get_or_insert_default());
        self.create(pod).await.map(drop)
    }

    pub(crate) async fn create_claim(&self, name: &str) -> Result<(), DynError> {
        let Some(size) = &self.claim_size else {
            return Ok(());
        };
        let claim = manifest::claim(name, size, &self.additions.claim)?;
        self.create(claim).await?;
        // The scheduler delays a pod by seconds if it finds its claim unbound.
        let is_bound = |claim: Option<&PersistentVolumeClaim>| {
            claim.and_then(|claim| claim.status.as_ref()?.phase.as_deref()) == Some("Bound")
        };
        let bound = async {
            let _permit = self.requests.acquire().await;
            await_condition(self.api(), name, is_bound).await
        };
        let _ = timeout(BINDING_WAIT_MAX, bound).await;
        Ok(())
    }

    /// The manifest of a pod. That of a node has its `host` name.
    pub(crate) fn pod(
        &self,
        name: &str,
        host: Option<&str>,
        container: Container,
    ) -> Result<Pod, DynError> {
        let account = self.scope.account();
        let pod = manifest::pod(name, host, account, container, &self.additions.pod);
        Ok(pod?)
    }

    /// The container whose `sh` sends signals: one called `shell`, if the additions have it.
    pub(crate) fn shell(&self) -> &'static str {
        const SHELL: &str = "shell";
        let added = self.additions.pod["spec"]["containers"].as_array();
        if added.into_iter().flatten().any(|it| it["name"] == SHELL) {
            SHELL
        } else {
            api::CONTAINER
        }
    }

    /// A name that no pod of a node has.
    pub(crate) fn next_name(&self, prefix: &str) -> String {
        let number = self.names.fetch_add(1, Ordering::Relaxed) + 1;
        self.scope.name(&format!("{prefix}.n{number}"))
    }

    async fn create_quota(&self, limits: &BTreeMap<&str, &str>) -> Result<(), String> {
        if limits.is_empty() {
            return Ok(());
        }
        let quota = self.create(manifest::quota(limits)).await;
        let name = quota.map_err(|error| error.to_string())?.name_any();
        // A quota is not enforced until its controller has set its status.
        let is_active = |quota: Option<&ResourceQuota>| {
            quota.is_some_and(|it| it.status.as_ref().is_some_and(|it| it.used.is_some()))
        };
        let active = await_condition(self.api(), &name, is_active);
        match timeout(QUOTA_ACTIVE_WITHIN, active).await {
            Ok(Ok(_)) => Ok(()),
            _ => Err("the quota of a new namespace did not become active".to_owned()),
        }
    }
}

#[async_trait]
impl ContainerCluster for KubernetesCluster {
    fn name(&self) -> &str {
        &self.cluster.scope.anchor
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
        self.scope.remove().await
    }
}

impl Drop for KubernetesCluster {
    fn drop(&mut self) {
        self.cluster.end.cancel();
    }
}
