//! The control of a cluster, which is a Compose project.

use std::{panic::resume_unwind, path::Path, sync::Arc, time::Duration};

use async_trait::async_trait;
use bollard::{Docker, models::NetworkCreateRequest};
use tracing::warn;
use trellis_bootstrap::{
    ArtifactFile, ClusterRequest, Doing, ExitReport, Instance, LogTail, NodeCommand, NodeControl,
    NodeOperations, PlacedNodes, Placement, PortSpec, ProviderError, Resource, RunLedger,
    SavedCopies, StopReport, Turn,
};
use trellis_domain::{NodeName, Operation, OwnedNode, Permit};

use crate::{
    DockerConfig,
    by_hand::{self, Created},
    engine::{self, BACKEND, PROJECT, labels, unusable},
    image::Images,
    node::{Cluster, Node},
    remains,
};

/// Controls the nodes of one cluster.
pub(crate) struct DockerControl {
    cluster: Arc<Cluster>,
    ledger: Arc<RunLedger>,
    entry: Resource,
    nodes: PlacedNodes<Node>,
    /// Whether everything was removed. Locked during the removal.
    removed: tokio::sync::Mutex<bool>,
}

impl DockerControl {
    /// Adds the project to the ledger, then creates its network.
    pub(crate) async fn open(
        request: ClusterRequest,
        docker: Docker,
        images: Arc<Images>,
        config: DockerConfig,
    ) -> Result<Self, ProviderError> {
        let project = engine::project(&request.network);
        let entry = Resource {
            backend: BACKEND.to_owned(),
            kind: "project".to_owned(),
            id: project.clone(),
        };
        let owned = request.ledger.own(&entry);
        owned.map_err(|error| unusable(readable::in_one_line(&error)))?;
        let cluster = Cluster {
            docker,
            images,
            config,
            run: request.ledger.run().clone(),
            project,
            logs: request.logs,
            copies: SavedCopies::default(),
            reaches: request.reaches,
        };
        let control = Self {
            cluster: Arc::new(cluster),
            ledger: request.ledger,
            entry,
            nodes: PlacedNodes::default(),
            removed: tokio::sync::Mutex::new(false),
        };
        if let Err(error) = control.create_network().await {
            // The first error is the relevant one.
            let _ = control.teardown().await;
            return Err(error);
        }
        Ok(control)
    }

    async fn create_network(&self) -> Result<(), ProviderError> {
        let mut labels = labels(&self.cluster.run, &self.cluster.project);
        labels.insert(
            "com.docker.compose.network".to_owned(),
            "default".to_owned(),
        );
        let network = NetworkCreateRequest {
            name: self.cluster.network(),
            labels: Some(labels),
            ..NetworkCreateRequest::default()
        };
        let created = self.cluster.docker.create_network(network).await;
        created.map(drop).map_err(|error| {
            unusable(format!(
                "cannot create a network ({}); remove unused networks with `trellis clean` and `docker network prune`, or run fewer scenarios in parallel",
                readable::in_one_line(&error)
            ))
        })
    }

    /// Starts a node with the command of its launch.
    async fn start_node(
        &self,
        node: Arc<Node>,
        turn: Turn,
        doing: Doing,
    ) -> Result<Instance, ProviderError> {
        // The image can take long, and is not part of the cluster.
        let program = node.program(doing).await?;
        complete(turn, async move { node.start(doing, program).await }).await
    }

    /// Ends all nodes. Returns the errors.
    async fn end_all(&self) -> Vec<String> {
        self.nodes
            .end_all(|node| Box::pin(node.container.run.end(&*node.container)))
            .await
    }

    async fn remove(&self) -> Vec<String> {
        let mut left = self.end_all().await;
        let removed = remains::remove(&self.cluster.docker, PROJECT, &self.cluster.project).await;
        // The removal also ends containers.
        if removed.left.is_empty() {
            left.clear();
            let struck = self.ledger.removed(&self.entry);
            left.extend(
                struck
                    .err()
                    .map(|error| format!("{} is removed, but {error}", self.entry.id)),
            );
        }
        left.extend(removed.left);
        left
    }
}

/// Completes `work` even if the caller is cancelled. The teardown waits for the turn of the node, so it finds everything that the engine created for `work`.
async fn complete<T: Send + 'static>(
    turn: Turn,
    work: impl Future<Output = Result<T, ProviderError>> + Send + 'static,
) -> Result<T, ProviderError> {
    let work = tokio::spawn(async move {
        let _turn = turn;
        work.await
    });
    let done = work.await;
    done.unwrap_or_else(|error| resume_unwind(error.into_panic()))
}

#[async_trait]
impl NodeOperations for DockerControl {
    async fn start(&self, permit: &Permit) -> Result<Instance, ProviderError> {
        let doing = Doing::Operating(permit.operation());
        let (node, turn) = self.nodes.operate(permit).await?;
        self.start_node(node, turn, doing).await
    }

    async fn stop(&self, permit: &Permit, grace: Duration) -> Result<StopReport, ProviderError> {
        let (node, _turn) = self.nodes.operate(permit).await?;
        node.container.run.stop(&*node.container, grace).await
    }

    async fn kill(&self, permit: &Permit) -> Result<(), ProviderError> {
        let (node, _turn) = self.nodes.operate(permit).await?;
        node.container.run.kill(&*node.container).await
    }

    async fn pause(&self, permit: &Permit) -> Result<(), ProviderError> {
        let (node, _turn) = self.nodes.operate(permit).await?;
        node.container.pause().await
    }

    async fn resume(&self, permit: &Permit) -> Result<(), ProviderError> {
        let (node, _turn) = self.nodes.operate(permit).await?;
        node.container.resume().await
    }

    async fn save_data(&self, permit: &Permit, label: &str) -> Result<(), ProviderError> {
        let (node, turn) = self.nodes.operate(permit).await?;
        let label = label.to_owned();
        complete(turn, async move { node.save_data(&label).await }).await
    }

    async fn restore_data(
        &self,
        permit: &Permit,
        label: &str,
        source: &NodeName,
    ) -> Result<(), ProviderError> {
        let (node, turn) = self.nodes.operate(permit).await?;
        let (label, source) = (label.to_owned(), source.clone());
        complete(
            turn,
            async move { node.restore_data(&label, &source).await },
        )
        .await
    }

    async fn log_tail(&self, name: &NodeName, lines: usize) -> Result<LogTail, ProviderError> {
        let node = self
            .nodes
            .find(Doing::Operating(Operation::ReadLogs), name)?;
        node.container.run.log_tail(lines).await
    }
}

#[async_trait]
impl NodeControl for DockerControl {
    async fn place(&self, name: &NodeName, ports: &[PortSpec]) -> Result<Placement, ProviderError> {
        let node = Node::new(self.cluster.clone(), name, ports);
        let placement = node.placement();
        self.nodes.insert(name, node)?;
        Ok(placement)
    }

    /// Ports inside a container cannot conflict, so they stay the same.
    async fn replace_ports(
        &self,
        name: &NodeName,
        _: &[PortSpec],
    ) -> Result<Placement, ProviderError> {
        let (node, _turn) = self.nodes.in_turn(Doing::Placing, name).await?;
        node.container.run.begin_anew().await?;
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
        let (node, turn) = self.nodes.in_turn(Doing::Launching, name).await?;
        node.accept(command)?;
        self.start_node(node, turn, Doing::Launching).await
    }

    async fn exited(&self, name: &NodeName) -> ExitReport {
        match self.nodes.find(Doing::Launching, name) {
            Ok(node) => node.container.run.exited().await,
            // An unknown node never ends.
            Err(_) => std::future::pending().await,
        }
    }

    fn log_error(&self, name: &NodeName) -> Option<String> {
        let node = self.nodes.find(Doing::Collecting, name).ok()?;
        node.container.run.log_error()
    }

    async fn halt(&self) -> Result<(), ProviderError> {
        let left = self.end_all().await;
        if left.is_empty() {
            return Ok(());
        }
        Err(ProviderError::LeftBehind { left })
    }

    /// Also writes a Compose file next to the folders of the nodes.
    async fn collect(&self, node: &OwnedNode, target: &Path) -> Result<(), ProviderError> {
        let name = node.name();
        let node = self.nodes.find(Doing::Collecting, name)?;
        node.files.collect(target).await?;
        let nodes = self.nodes.all();
        let containers: Vec<Created> = nodes.iter().filter_map(|node| node.created()).collect();
        let folder = target.parent().unwrap_or(target).to_owned();
        let target = folder.clone();
        let writing = tokio::task::spawn_blocking(move || by_hand::write(&target, &containers));
        let written = writing.await.map_err(std::io::Error::other);
        written
            .and_then(|result| result)
            .map_err(|source| ProviderError::File {
                doing: Doing::Collecting,
                node: name.clone(),
                path: folder,
                source,
            })
    }

    async fn teardown(&self) -> Result<(), ProviderError> {
        let mut removed = self.removed.lock().await;
        if *removed {
            return Ok(());
        }
        let left = self.remove().await;
        *removed = left.is_empty();
        if *removed {
            return Ok(());
        }
        Err(ProviderError::LeftBehind { left })
    }
}

/// Only warns; `trellis clean` removes the containers.
impl Drop for DockerControl {
    fn drop(&mut self) {
        if !*self.removed.get_mut() {
            let project = &self.cluster.project;
            warn!(%project, "a cluster was dropped without a teardown; remove its containers with `trellis clean`");
        }
    }
}
