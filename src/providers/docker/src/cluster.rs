//! A cluster, which is a Compose project.

use std::{net::IpAddr, path::Path, sync::Arc};

use bollard::{Docker, models::NetworkCreateRequest};
use tokio::sync::Mutex;
use trellis_bootstrap::{
    ClusterRequest, DynError, NetworkControl, PortSpec, ProviderError,
    backend::{ContainerCluster, ContainerNode, LedgerEntry, SavedCopies},
};
use trellis_domain::{NodeName, RunId};
use trellis_macros::async_trait;

use crate::{
    DockerDeployer,
    engine::{self, PROJECT, labels, unusable},
    export,
    node::{Cluster, Node, network_of},
    proxy::Proxies,
    removal::Removal,
};

/// The resources of one cluster.
pub(crate) struct DockerCluster {
    cluster: Arc<Cluster>,
    entry: LedgerEntry,
}

impl DockerCluster {
    /// Adds the project to the ledger, then creates its network.
    pub(crate) async fn open(
        request: ClusterRequest,
        docker: Docker,
        deployer: &DockerDeployer,
    ) -> Result<Self, ProviderError> {
        let project = engine::project(&request.network);
        let entry = engine::record(&request.ledger, &project)?;
        let cluster = Cluster {
            docker,
            images: deployer.images.clone(),
            config: deployer.config.clone(),
            labels: labels(entry.run(), &project),
            project,
            logs: request.logs,
            copies: SavedCopies::default(),
            created: Mutex::default(),
            reaches: request.reaches,
            helpers: deployer.helpers.clone(),
            supervisors: deployer.supervisors.clone(),
            filling: Mutex::default(),
            proxies: Proxies::read(),
            hosts: Mutex::default(),
        };
        let opened = Self {
            cluster: Arc::new(cluster),
            entry,
        };
        let cluster = &opened.cluster;
        if let Err(error) =
            create_network(&cluster.docker, opened.entry.run(), &cluster.project).await
        {
            // The first error is the relevant one.
            opened.remove().await;
            return Err(error);
        }
        Ok(opened)
    }
}

/// Creates the network of `project`.
pub(crate) async fn create_network(
    docker: &Docker,
    run: &RunId,
    project: &str,
) -> Result<(), ProviderError> {
    let mut labels = labels(run, project);
    labels.insert(
        "com.docker.compose.network".to_owned(),
        "default".to_owned(),
    );
    let network = NetworkCreateRequest {
        name: network_of(project),
        labels: Some(labels),
        ..NetworkCreateRequest::default()
    };
    docker.create_network(network).await.map(drop).map_err(|error| {
        unusable(format!(
            "cannot create a network ({}); remove unused networks with `trellis clean` and `docker network prune`, or run fewer scenarios in parallel",
            readable::in_one_line(&error)
        ))
    })
}

#[async_trait]
impl ContainerCluster for DockerCluster {
    fn name(&self) -> &str {
        &self.cluster.project
    }

    fn node(
        &self,
        name: &NodeName,
        ports: &[PortSpec],
    ) -> Result<Arc<dyn ContainerNode>, DynError> {
        Ok(Arc::new(Node::new(self.cluster.clone(), name, ports)))
    }

    fn network(&self) -> Option<Arc<dyn NetworkControl>> {
        Some(Arc::new(self.cluster.helpers.as_ref()?.network.clone()))
    }

    async fn gateway(&self) -> Option<IpAddr> {
        let name = self.cluster.network();
        let network = self.cluster.docker.inspect_network(&name, None).await;
        let ranges = network.ok()?.ipam?.config?.into_iter();
        let mut gateways = ranges.filter_map(|it| it.gateway?.parse().ok());
        gateways.find(IpAddr::is_ipv4)
    }

    /// Writes a Compose file.
    async fn collect(&self, folder: &Path) -> Result<(), DynError> {
        let created = self.cluster.created.lock().await;
        let containers: Vec<_> = created.values().cloned().collect();
        let target = folder.to_owned();
        let writing = tokio::task::spawn_blocking(move || export::write(&target, &containers));
        let written = writing.await?;
        written.map_err(|error| format!("{}: {error}", folder.display()).into())
    }

    async fn remove(&self) -> Vec<String> {
        if let Some(helpers) = &self.cluster.helpers {
            helpers.remove(self.name()).await;
        }
        let removal = Removal::run(&self.cluster.docker, PROJECT, self.name()).await;
        self.entry.release(removal.left)
    }
}
