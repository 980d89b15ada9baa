//! The cluster of a service: one container of `testcontainers` in a network of the run.

use std::{
    collections::HashMap,
    io::Write as _,
    path::PathBuf,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use bollard::Docker;
use tokio::{
    sync::mpsc,
    time::{Instant, timeout_at},
};
use trellis_bootstrap::{
    AbandonedRun, ClusterRequest, Deployer, DynError, FaultSupport, Instance, NodeControl,
    Placement, PortSpec, ProviderError, ReapError, ReapReport,
    backend::{
        ContainerCluster, ContainerControl, ContainerNode, LedgerEntry, NodeLock, NodeProcess,
        StartRequest, container_ports, host_name,
    },
    log_file,
};
use trellis_domain::{CapabilitySet, NodeName};
use trellis_logs::node_log;
use trellis_macros::async_trait;

use super::TestcontainersService;
use crate::{
    cluster::create_network,
    container::{Container, PublishedPort},
    engine::{self, BACKEND, Endpoint, PROJECT, SERVICE, labels, unusable},
    node::network_of,
    removal::Removal,
};

/// The output of a failed start ends with its container, unless `TESTCONTAINERS_COMMAND` keeps that.
const OUTPUT_ENDS_WITHIN: Duration = Duration::from_secs(5);

/// Where the container of a service belongs.
#[derive(Clone)]
pub(super) struct Site {
    pub(super) container: String,
    pub(super) network: String,
    pub(super) labels: HashMap<String, String>,
    pub(super) ports: Vec<u16>,
}

/// Runs a service for nodes on `backend`.
#[derive(Clone)]
pub(super) struct ServiceDeployer {
    pub(super) service: TestcontainersService,
    pub(super) backend: String,
}

impl ServiceDeployer {
    /// Connects to the engine of the run, which `testcontainers` must use too. That crate does not read contexts.
    async fn connect(&self) -> Result<Docker, ProviderError> {
        let Self { service, backend } = self;
        if !["local", BACKEND].contains(&backend.as_str()) {
            return Err(unusable(format!(
                "nodes on {backend} cannot reach {}, which testcontainers starts; use `--on local` or `--on docker`",
                service.name
            )));
        }
        let ours = engine::connect_for_nodes().await?;
        let id = async |docker: &Docker| {
            let info = docker.info().await.ok()?;
            Some((info.name, info.docker_root_dir))
        };
        let theirs = match testcontainers::core::client::docker_client_instance().await {
            Ok(theirs) => id(&theirs).await,
            Err(_) => None,
        };
        if theirs.is_none() || theirs != id(&ours).await {
            let host = &Endpoint::current().map_err(unusable)?.host;
            return Err(unusable(format!(
                "testcontainers does not use the engine of the `docker` command, because it reads no contexts; set DOCKER_HOST={host}"
            )));
        }
        Ok(ours)
    }
}

#[async_trait]
impl Deployer for ServiceDeployer {
    fn name(&self) -> &'static str {
        BACKEND
    }

    fn capabilities(&self) -> CapabilitySet {
        trellis_bootstrap::Application::capabilities(&self.service)
    }

    async fn check(&self) -> Result<(), ProviderError> {
        self.connect().await.map(drop)
    }

    fn with_faults(&self, _support: &FaultSupport) -> Result<Arc<dyn Deployer>, ProviderError> {
        Err(unusable(format!(
            "{} is started by testcontainers, outside of the network for faults; use its application file in scenarios with network faults",
            self.service.name
        )))
    }

    /// Nothing: its ledger entries belong to the Docker backend, which removes them.
    async fn reap(&self, _run: &AbandonedRun) -> Result<ReapReport, ReapError> {
        Ok(ReapReport::default())
    }

    async fn open(&self, request: ClusterRequest) -> Result<Arc<dyn NodeControl>, ProviderError> {
        let docker = self.connect().await?;
        let project = engine::project(&request.network);
        let entry = engine::record(&request.ledger, &project)?;
        let created = create_network(&docker, entry.run(), &project).await;
        let cluster = ServiceCluster {
            docker,
            deployer: self.clone(),
            project,
            logs: request.logs,
            entry,
            starting: Arc::default(),
        };
        if let Err(error) = created {
            cluster.remove().await;
            return Err(error);
        }
        Ok(Arc::new(ContainerControl::new(cluster)))
    }
}

struct ServiceCluster {
    docker: Docker,
    deployer: ServiceDeployer,
    project: String,
    logs: PathBuf,
    entry: LedgerEntry,
    /// The number of starts that have not ended, or were cancelled.
    starting: Arc<AtomicUsize>,
}

#[async_trait]
impl ContainerCluster for ServiceCluster {
    fn name(&self) -> &str {
        &self.project
    }

    fn node(
        &self,
        name: &NodeName,
        specs: &[PortSpec],
    ) -> Result<Arc<dyn ContainerNode>, DynError> {
        let mut labels = labels(self.entry.run(), &self.project);
        labels.insert(SERVICE.to_owned(), host_name(name));
        let site = Site {
            container: format!("{}-{}-1", self.project, host_name(name)),
            network: network_of(&self.project),
            labels,
            ports: specs.iter().filter_map(|it| it.container_port).collect(),
        };
        let published = specs.iter().zip(&site.ports);
        let published = published.map(|(spec, number)| PublishedPort::new(spec, *number));
        let container = Container::new(
            self.docker.clone(),
            name.clone(),
            site.container.clone(),
            published.collect(),
            None,
            log_file(&self.logs, name),
        );
        Ok(Arc::new(ServiceNode {
            deployer: self.deployer.clone(),
            site,
            container,
            starting: self.starting.clone(),
            instance: OnceLock::new(),
        }))
    }

    async fn remove(&self) -> Vec<String> {
        let mut removal = Removal::run(&self.docker, PROJECT, &self.project).await;
        if self.starting.load(Ordering::SeqCst) > 0 {
            removal.repeat().await;
        }
        self.entry.release(removal.left)
    }
}

struct ServiceNode {
    deployer: ServiceDeployer,
    site: Site,
    container: Arc<Container>,
    starting: Arc<AtomicUsize>,
    instance: OnceLock<Instance>,
}

impl ServiceNode {
    /// Starts the container, and follows it.
    async fn run(&self) -> Result<Instance, DynError> {
        let (output, mut printed) = mpsc::unbounded_channel();
        self.starting.fetch_add(1, Ordering::SeqCst);
        let started = (self.deployer.service.start)(self.site.clone(), output).await;
        self.starting.fetch_sub(1, Ordering::SeqCst);
        let Err(error) = started else {
            return self.container.follow().await;
        };
        // `testcontainers` has removed the container, so the engine no longer has its log.
        let log = self.container.run.log().path();
        std::fs::create_dir_all(log.with_file_name(""))?;
        let mut file = node_log::open(log, 1)?;
        let deadline = Instant::now() + OUTPUT_ENDS_WITHIN;
        while let Ok(Some(bytes)) = timeout_at(deadline, printed.recv()).await {
            file.write_all(&bytes)?;
        }
        Err(format!("testcontainers: {error}\n{}", node_log::tail(log, 20)?).into())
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

    /// Starts it already, because local nodes use its published ports, which the engine chooses.
    async fn place(&self) -> Result<Placement, DynError> {
        let instance = self.run().await?;
        let mut ports = container_ports(self.host(), &self.deployer.service.ports);
        if self.deployer.backend != BACKEND {
            for (endpoint, port) in &mut ports {
                let published = instance.addresses.get(endpoint);
                let missing = || format!("its port {endpoint} is not published; it may have ended");
                port.address = published.ok_or_else(missing)?.clone();
            }
        }
        self.instance.get_or_init(|| instance);
        Ok(Placement {
            ports,
            config_dir: "/".into(),
            data_dir: "/".into(),
        })
    }

    async fn start(self: Arc<Self>, _: StartRequest, _: NodeLock) -> Result<Instance, DynError> {
        Ok(self.instance.get().ok_or("it was never placed")?.clone())
    }
}
