//! The control of one copy of a Compose project: Compose creates its containers and starts them in the order of their dependencies; all later operations use the engine directly.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use bollard::{
    Docker,
    models::{ContainerStateStatusEnum as Status, HealthStatusEnum},
};
use futures::future::join_all;
use serde_json::Value;
use tokio::sync::{Mutex, MutexGuard, OnceCell};
use tracing::warn;
use trellis_bootstrap::{
    ArtifactFile, ClusterRequest, Doing, ExitReport, Instance, LogTail, NodeCommand, NodeControl,
    NodeOperations, NodePort, Placement, PortSpec, Probe, ProviderError, Resource, RunLedger,
    StopReport, log_file,
};
use trellis_domain::{NodeName, Operation, OwnedNode, Permit};

use super::{
    command,
    endpoints::{container_endpoint, ports},
    model::ServiceContainer,
    services::judge,
};
use crate::{
    container::Container,
    engine::{BACKEND, PROJECT, unusable},
    remains,
};

/// Controls the containers of one copy.
pub(super) struct ComposeControl {
    docker: Docker,
    project: String,
    /// The model of the copy, for the standard input of Compose.
    model: Vec<u8>,
    builds: bool,
    ledger: Arc<RunLedger>,
    entry: Resource,
    services: BTreeMap<NodeName, Service>,
    created: OnceCell<Result<(), String>>,
    started: OnceCell<Result<BTreeMap<NodeName, Instance>, Failure>>,
    /// Whether the teardown has begun; nothing can be started afterwards.
    is_closed: AtomicBool,
    /// Whether everything is removed; locked during the removal.
    removed: Mutex<bool>,
}

struct Service {
    container: Arc<Container>,
    is_node: bool,
    /// Held by the operation that changes it.
    turn: Mutex<()>,
}

/// Why the project did not start.
#[derive(Clone)]
struct Failure {
    node: NodeName,
    detail: String,
}

impl ComposeControl {
    /// Records the copy in the ledger. Nothing is created yet.
    pub(super) fn open(
        request: ClusterRequest,
        docker: Docker,
        project: String,
        model: &Value,
        containers: &[ServiceContainer],
    ) -> Result<Self, ProviderError> {
        let entry = Resource {
            backend: BACKEND.to_owned(),
            kind: "project".to_owned(),
            id: project.clone(),
        };
        let mut services = BTreeMap::new();
        for it in containers {
            let numbers = it
                .ports
                .iter()
                .filter(|port| port.is_tcp())
                .map(|port| port.target);
            let ports = ports(&numbers.collect(), &it.ports);
            let ports = ports.map_err(|error| unusable(format!("port of {}: {error}", it.name)))?;
            let name = format!("{project}-{}", it.suffix);
            let log = log_file(&request.logs, &it.name);
            let service = Service {
                container: Container::new(docker.clone(), it.name.clone(), name, ports, log),
                is_node: it.is_node,
                turn: Mutex::default(),
            };
            services.insert(it.name.clone(), service);
        }
        let owned = request.ledger.own(&entry);
        owned.map_err(|error| unusable(readable::in_one_line(&error)))?;
        let mut all = model["services"].as_object().into_iter().flatten();
        Ok(Self {
            docker,
            project,
            model: model.to_string().into_bytes(),
            builds: all.any(|(_, service)| service["build"].is_object()),
            ledger: request.ledger,
            entry,
            services,
            created: OnceCell::new(),
            started: OnceCell::new(),
            is_closed: AtomicBool::new(false),
            removed: Mutex::new(false),
        })
    }

    async fn compose(&self, what: &'static str) -> Result<(), String> {
        let done = command::run(&self.project, self.model.clone(), what).await;
        done.map_err(|error| readable::in_one_line(&error))
    }

    /// Builds and pulls images, and creates everything without starting it.
    async fn create(&self) -> Result<(), String> {
        if self.builds {
            // First, since other services may use the images, too.
            self.compose("build").await?;
        }
        self.compose("create").await
    }

    /// Starts everything, and follows the containers that were started.
    async fn start_all(&self) -> Result<BTreeMap<NodeName, Instance>, Failure> {
        let started = self.compose("start").await;
        let mut instances = BTreeMap::new();
        let mut failure = None;
        for (name, service) in &self.services {
            let failed = |detail| Failure {
                node: name.clone(),
                detail,
            };
            let found = service.container.inspect().await;
            let found = found.map_err(|error| failed(readable::in_one_line(&error)))?;
            let state = found.state.clone().unwrap_or_default();
            if state.status == Some(Status::CREATED) {
                continue;
            }
            let followed = service.container.follow(Doing::Launching).await;
            let instance = followed.map_err(|error| failed(readable::in_one_line(&error)))?;
            instances.insert(name.clone(), with_container(&service.container, instance));
            let health = state.health.and_then(|health| health.status);
            if state.status == Some(Status::EXITED) && state.exit_code != Some(0) {
                let report = service.container.run.exited().await;
                failure.get_or_insert(failed(report.to_string()));
            } else if health == Some(HealthStatusEnum::UNHEALTHY)
                && let Probe::NotYet(seen) = judge(&found)
            {
                failure.get_or_insert(failed(seen));
            }
        }
        let Err(error) = started else {
            return Ok(instances);
        };
        let (first, _) = self.services.first_key_value().expect("it has a node");
        let mut failure = failure.unwrap_or_else(|| Failure {
            node: first.clone(),
            detail: "no service has failed or is unhealthy".to_owned(),
        });
        failure.detail = format!("{error}\n{}", failure.detail);
        Err(failure)
    }

    fn service(&self, doing: Doing, name: &NodeName) -> Result<&Service, ProviderError> {
        let found = self.services.get(name).filter(|service| service.is_node);
        found.ok_or_else(|| misplaced(doing, name, "the Compose file has no such service"))
    }

    /// The container of a node, when all earlier operations on it are done.
    async fn in_turn(
        &self,
        doing: Doing,
        name: &NodeName,
    ) -> Result<(&Arc<Container>, MutexGuard<'_, ()>), ProviderError> {
        let service = self.service(doing, name)?;
        let turn = service.turn.lock().await;
        if self.is_closed.load(Ordering::Acquire) {
            return Err(misplaced(doing, name, "the cluster was torn down"));
        }
        Ok((&service.container, turn))
    }

    async fn operate(
        &self,
        permit: &Permit,
    ) -> Result<(&Arc<Container>, MutexGuard<'_, ()>), ProviderError> {
        let doing = Doing::Operating(permit.operation());
        self.in_turn(doing, permit.name()).await
    }

    /// Ends all containers. Returns the errors.
    async fn end_all(&self) -> Vec<String> {
        self.is_closed.store(true, Ordering::Release);
        let end = async |service: &Service| {
            // Before its turn, so that an operation that waits for the node ends at once.
            let _ = service.container.run.end(&*service.container).await;
            let _turn = service.turn.lock().await;
            service.container.run.end(&*service.container).await.err()
        };
        let left = join_all(self.services.values().map(end)).await;
        left.into_iter()
            .flatten()
            .map(|error| error.to_string())
            .collect()
    }
}

fn misplaced(doing: Doing, node: &NodeName, detail: &str) -> ProviderError {
    ProviderError::Misplaced {
        doing,
        node: node.clone(),
        detail: detail.to_owned(),
    }
}

/// Adds the endpoint of the container.
fn with_container(container: &Container, mut instance: Instance) -> Instance {
    instance
        .addresses
        .extend([container_endpoint(container.name())]);
    instance
}

#[async_trait]
impl NodeOperations for ComposeControl {
    async fn start(&self, permit: &Permit) -> Result<Instance, ProviderError> {
        let (container, _turn) = self.operate(permit).await?;
        let started = container.start(Doing::Operating(permit.operation())).await;
        started.map(|instance| with_container(container, instance))
    }

    async fn stop(&self, permit: &Permit, grace: Duration) -> Result<StopReport, ProviderError> {
        let (container, _turn) = self.operate(permit).await?;
        container.run.stop(&**container, grace).await
    }

    async fn kill(&self, permit: &Permit) -> Result<(), ProviderError> {
        let (container, _turn) = self.operate(permit).await?;
        container.run.kill(&**container).await
    }

    async fn pause(&self, permit: &Permit) -> Result<(), ProviderError> {
        let (container, _turn) = self.operate(permit).await?;
        container.pause().await
    }

    async fn resume(&self, permit: &Permit) -> Result<(), ProviderError> {
        let (container, _turn) = self.operate(permit).await?;
        container.resume().await
    }

    async fn log_tail(&self, name: &NodeName, lines: usize) -> Result<LogTail, ProviderError> {
        let service = self.service(Doing::Operating(Operation::ReadLogs), name)?;
        service.container.run.log_tail(lines).await
    }
}

#[async_trait]
impl NodeControl for ComposeControl {
    async fn place(&self, name: &NodeName, _: &[PortSpec]) -> Result<Placement, ProviderError> {
        let (container, _turn) = self.in_turn(Doing::Placing, name).await?;
        let created = self.created.get_or_init(|| self.create()).await;
        created
            .as_ref()
            .map_err(|error| misplaced(Doing::Placing, name, error))?;
        // Its ports are published when it starts; until then, the container is its identity.
        let (endpoint, address) = container_endpoint(container.name());
        let listen = SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), address.port);
        Ok(Placement {
            ports: BTreeMap::from([(endpoint, NodePort { listen, address })]),
            config_dir: "/".into(),
            data_dir: "/".into(),
        })
    }

    async fn replace_ports(
        &self,
        name: &NodeName,
        _: &[PortSpec],
    ) -> Result<Placement, ProviderError> {
        Err(misplaced(
            Doing::Placing,
            name,
            "the Compose file defines its ports",
        ))
    }

    async fn configure(&self, name: &NodeName, _: &[ArtifactFile]) -> Result<(), ProviderError> {
        Err(misplaced(
            Doing::Configuring,
            name,
            "the Compose file configures it",
        ))
    }

    async fn launch(&self, name: &NodeName, _: &NodeCommand) -> Result<Instance, ProviderError> {
        let (_, _turn) = self.in_turn(Doing::Launching, name).await?;
        let started = self.started.get_or_init(|| self.start_all()).await;
        let instances = started
            .as_ref()
            .map_err(|failure| ProviderError::Unfinished {
                node: failure.node.clone(),
                operation: Operation::Start,
                detail: failure.detail.clone(),
            })?;
        let instance = instances.get(name).cloned();
        instance.ok_or_else(|| misplaced(Doing::Launching, name, "Compose did not start it"))
    }

    async fn exited(&self, name: &NodeName) -> ExitReport {
        match self.services.get(name) {
            Some(service) => service.container.run.exited().await,
            None => std::future::pending().await,
        }
    }

    fn log_error(&self, name: &NodeName) -> Option<String> {
        self.services.get(name)?.container.run.log_error()
    }

    async fn halt(&self) -> Result<(), ProviderError> {
        let left = self.end_all().await;
        if left.is_empty() {
            return Ok(());
        }
        Err(ProviderError::LeftBehind { left })
    }

    /// Nothing: the configuration is the Compose file, and may have secrets in it.
    async fn collect(&self, _: &OwnedNode, _: &Path) -> Result<(), ProviderError> {
        Ok(())
    }

    async fn teardown(&self) -> Result<(), ProviderError> {
        let mut removed = self.removed.lock().await;
        if *removed {
            return Ok(());
        }
        self.end_all().await;
        // The engine may still create what a cancelled command asked for.
        let is_complete = self.created.initialized() && self.started.initialized();
        let remains = if is_complete {
            remains::remove(&self.docker, PROJECT, &self.project).await
        } else {
            remains::reap(&self.docker, PROJECT, &self.project).await
        };
        let mut left = remains.left;
        if left.is_empty() {
            let struck = self.ledger.removed(&self.entry);
            left.extend(
                struck
                    .err()
                    .map(|error| format!("{} is removed, but {error}", self.project)),
            );
        }
        *removed = left.is_empty();
        if *removed {
            return Ok(());
        }
        Err(ProviderError::LeftBehind { left })
    }
}

/// Only warns; `trellis clean` removes the containers.
impl Drop for ComposeControl {
    fn drop(&mut self) {
        if !*self.removed.get_mut() {
            let project = &self.project;
            warn!(%project, "a Compose project was dropped without a teardown; remove its containers with `trellis clean`");
        }
    }
}
