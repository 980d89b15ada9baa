//! One copy of a Compose project: Compose creates its containers and starts them in the order of their dependencies; all later operations use the engine directly.

use std::{
    collections::{BTreeMap, HashMap},
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
};

use bollard::{
    Docker,
    models::{ContainerStateStatusEnum as Status, HealthStatusEnum},
};
use futures::future::join_all;
use serde_json::Value;
use tokio::sync::{Mutex, OnceCell};
use trellis_bootstrap::{
    ArtifactFile, ClusterRequest, DynError, Instance, NetworkControl, NodeAction, NodePort,
    Placement, PortSpec, Probe, ProviderError,
    backend::{ContainerCluster, ContainerNode, LedgerEntry, NodeLock, NodeProcess, StartRequest},
    log_file,
};
use trellis_domain::{NodeName, Operation};
use trellis_macros::async_trait;

use super::{
    command,
    endpoints::{container_endpoint, ports},
    health,
    helpers::helper_of,
    model::ServiceContainer,
    mounts,
    services::reported_readiness,
};
use crate::{
    container::Container,
    engine::{self, PROJECT, SERVICE, explain, unusable},
    helper::Helpers,
    removal::Removal,
};

/// For a node that ends with exit code 0.
const JOB_ADVICE: &str = r#"if the service is a job, give it the label trellis.node: "false""#;

/// The resources of one copy.
pub(super) struct ComposeCluster {
    copy: Arc<ProjectCopy>,
    entry: LedgerEntry,
}

struct ServiceNode {
    copy: Arc<ProjectCopy>,
    container: Arc<Container>,
}

struct ProjectCopy {
    docker: Docker,
    project: String,
    /// The model of the copy, for the standard input of Compose.
    model: Mutex<Value>,
    labels: HashMap<String, String>,
    builds: bool,
    helpers: Option<Helpers>,
    services: BTreeMap<NodeName, Service>,
    created: OnceCell<Result<(), String>>,
    started: OnceCell<Result<BTreeMap<NodeName, Instance>, Failure>>,
}

struct Service {
    container: Arc<Container>,
    is_node: bool,
    restart_obstacle: Option<String>,
}

/// Why the project did not start.
struct Failure {
    node: NodeName,
    detail: String,
}

impl ComposeCluster {
    /// Records the copy in the ledger. Nothing is created yet.
    pub(super) fn open(
        request: ClusterRequest,
        docker: Docker,
        project: String,
        model: &Value,
        containers: &[ServiceContainer],
        helpers: Option<Helpers>,
    ) -> Result<Self, ProviderError> {
        let mut services = BTreeMap::new();
        for it in containers {
            let tcp = it.ports.iter().filter(|port| port.is_tcp());
            let ports = ports(tcp.map(|port| port.target), &it.ports);
            let ports = ports.map_err(|error| unusable(format!("port of {}: {error}", it.name)))?;
            let name = format!("{project}-{}", it.suffix);
            let log = log_file(&request.logs, &it.name);
            let helper = helpers
                .as_ref()
                .map(|_| format!("{project}-{}-1", helper_of(it.name.as_str())));
            let container =
                Container::new(docker.clone(), it.name.clone(), name, ports, helper, log);
            container.advice_on_success.get_or_init(|| JOB_ADVICE);
            container.hooks.get_or_init(|| it.hooks.clone());
            let service = Service {
                container,
                is_node: it.is_node,
                restart_obstacle: it.restart_obstacle.clone(),
            };
            services.insert(it.name.clone(), service);
        }
        let entry = engine::record(&request.ledger, &project)?;
        let mut all = model["services"].as_object().into_iter().flatten();
        let copy = Arc::new(ProjectCopy {
            docker,
            labels: engine::labels(entry.run(), &project),
            project,
            model: Mutex::new(model.clone()),
            builds: all.any(|(_, service)| service["build"].is_object()),
            helpers,
            services,
            created: OnceCell::new(),
            started: OnceCell::new(),
        });
        Ok(Self { copy, entry })
    }
}

impl ProjectCopy {
    async fn compose(&self, subcommand: &'static str) -> Result<(), String> {
        let model = self.model.lock().await.to_string().into_bytes();
        let done = command::run(&self.project, model, subcommand).await;
        done.map_err(|error| readable::in_one_line(&error))
    }

    /// Builds and pulls images, and creates everything without starting it.
    async fn create(&self) -> Result<(), String> {
        if self.builds {
            // First, since other services may use the images, too.
            self.compose("build").await?;
        }
        let mut model = self.model.lock().await;
        let replaced = mounts::replace(&self.docker, &self.project, &self.labels, &mut model).await;
        replaced.map_err(|error| format!("cannot copy mounted folders: {}", explain(&error)))?;
        drop(model);
        self.compose("create").await?;
        if self.shorten_health_checks().await? {
            // Replaces only the changed containers.
            self.compose("create").await?;
        }
        Ok(())
    }

    /// Returns whether the model changed.
    async fn shorten_health_checks(&self) -> Result<bool, String> {
        let (mut model, mut has_changed) = (self.model.lock().await, false);
        for Service { container, .. } in self.services.values() {
            let seen = container.inspect().await.map_err(|error| explain(&error))?;
            let config = seen.config.unwrap_or_default();
            let name = config.labels.and_then(|mut labels| labels.remove(SERVICE));
            if let Some((name, check)) = name.zip(config.healthcheck) {
                has_changed |= health::shorten(&mut model["services"][name], &check);
            }
        }
        Ok(has_changed)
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
            if let (Some(helpers), Some(helper)) = (&self.helpers, &service.container.helper) {
                let connected = helpers.connect(&self.docker, &self.project, helper, name);
                connected
                    .await
                    .map_err(|error| failed(readable::in_one_line(&*error)))?;
            }
            let followed = service.container.follow().await;
            let instance = followed.map_err(|error| failed(readable::in_one_line(&*error)))?;
            instances.insert(name.clone(), with_container(&service.container, instance));
            let health = state.health.and_then(|health| health.status);
            if state.status == Some(Status::EXITED) && state.exit_code != Some(0) {
                let report = service.container.run.exited().await;
                failure.get_or_insert(failed(report.to_string()));
            } else if health == Some(HealthStatusEnum::UNHEALTHY)
                && let Some(Probe::NotYet(seen)) = reported_readiness(&found)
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
}

/// Adds the endpoint of the container.
fn with_container(container: &Container, mut instance: Instance) -> Instance {
    instance
        .addresses
        .extend([container_endpoint(&container.name)]);
    instance
}

#[async_trait]
impl ContainerCluster for ComposeCluster {
    fn name(&self) -> &str {
        &self.copy.project
    }

    fn node(&self, name: &NodeName, _: &[PortSpec]) -> Result<Arc<dyn ContainerNode>, DynError> {
        let service = self.copy.services.get(name).filter(|it| it.is_node);
        let service = service.ok_or("the Compose file has no such service")?;
        Ok(Arc::new(ServiceNode {
            copy: self.copy.clone(),
            container: service.container.clone(),
        }))
    }

    fn network(&self) -> Option<Arc<dyn NetworkControl>> {
        Some(Arc::new(self.copy.helpers.as_ref()?.network.clone()))
    }

    async fn halt(&self) -> Vec<String> {
        let mut ends = Vec::new();
        for Service { container, .. } in self.copy.services.values().filter(|it| !it.is_node) {
            ends.push(async move {
                let error = container.run.end(&**container).await.err()?;
                Some(format!("{container}: {error}"))
            });
        }
        join_all(ends).await.into_iter().flatten().collect()
    }

    async fn remove(&self) -> Vec<String> {
        if let Some(helpers) = &self.copy.helpers {
            helpers.remove(self.name()).await;
        }
        let mut removal = Removal::run(&self.copy.docker, PROJECT, self.name()).await;
        // The engine may still execute requests of a cancelled command.
        if !self.copy.created.initialized() || !self.copy.started.initialized() {
            removal.repeat().await;
        }
        self.entry.release(removal.left)
    }
}

#[async_trait]
impl ContainerNode for ServiceNode {
    fn host(&self) -> &str {
        &self.container.name
    }

    fn process(&self) -> &dyn NodeProcess {
        &*self.container
    }

    async fn place(&self) -> Result<Placement, DynError> {
        let created = self.copy.created.get_or_init(|| self.copy.create()).await;
        created.clone()?;
        // Its ports are published when it starts; until then, the container is its identity.
        let (endpoint, address) = container_endpoint(&self.container.name);
        let listen = SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), address.port);
        Ok(Placement {
            ports: BTreeMap::from([(endpoint, NodePort { listen, address })]),
            config_dir: "/".into(),
            data_dir: "/".into(),
        })
    }

    fn check_files(&self, files: &[ArtifactFile]) -> Result<(), DynError> {
        let Some(ArtifactFile { path, .. }) = files.first() else {
            return Ok(());
        };
        let own = format!(
            "a service gets its files from its Compose file only; add {path:?} there, under `configs` or `volumes`"
        );
        Err(own.into())
    }

    /// The first launch starts the whole project. The Compose file defines commands and files.
    async fn start(
        self: Arc<Self>,
        request: StartRequest,
        _: NodeLock,
    ) -> Result<Instance, DynError> {
        let Self { copy, container } = &*self;
        if !request.is_launch {
            if let Some(obstacle) = &copy.services[container.run.node()].restart_obstacle {
                return Err(obstacle.clone().into());
            }
            return Ok(with_container(container, container.start().await?));
        }
        let started = copy.started.get_or_init(|| copy.start_all()).await;
        let instances = started.as_ref().map_err(|failure| ProviderError::Failed {
            action: NodeAction::Operate(Operation::Start),
            node: failure.node.clone(),
            detail: failure.detail.clone(),
        })?;
        let instance = instances.get(container.run.node());
        Ok(instance.ok_or("Compose did not start it")?.clone())
    }
}

#[cfg(test)]
mod tests {
    use trellis_bootstrap::{NodeControl as _, RunLedger, backend::ContainerControl};

    use super::*;
    use crate::hooks::Hooks;

    #[tokio::test]
    async fn files_for_a_service_are_refused() {
        let home = tempfile::tempdir().unwrap();
        let ledger = RunLedger::open(home.path(), "compose-files".parse().unwrap()).unwrap();
        let request = ClusterRequest {
            network: "shop".to_owned(),
            reaches: Vec::new(),
            folder: home.path().join("cluster"),
            logs: home.path().join("logs"),
            ledger: Arc::new(ledger),
        };
        // The client needs an address, and sends no request in this test.
        let unused = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", unused.local_addr().unwrap());
        let docker = Docker::connect_with_http(&url, 1, bollard::API_DEFAULT_VERSION).unwrap();
        let name: NodeName = "web".parse().unwrap();
        let web = ServiceContainer {
            name: name.clone(),
            is_node: true,
            suffix: "web-1".to_owned(),
            ports: Vec::new(),
            hooks: Hooks::default(),
            restart_obstacle: None,
        };
        let cluster =
            ComposeCluster::open(request, docker, "shop".into(), &Value::Null, &[web], None);
        let cluster = cluster.unwrap();
        cluster.copy.created.set(Ok(())).unwrap();
        let control = ContainerControl::new(cluster);
        control.place(&name, &[]).await.unwrap();

        let files = [ArtifactFile::new("web.toml", "workers = 2")];
        let error = control.configure(&name, &files).await.unwrap_err();
        let error = error.to_string();
        assert!(error.starts_with("cannot configure web: "), "{error}");
        assert!(error.contains(r#"add "web.toml" there"#), "{error}");
        control.configure(&name, &[]).await.unwrap();
    }
}
