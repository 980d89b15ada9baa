//! A node: its ports, files and image, and the container that is created from them.
//!
//! Each start creates a new container with the current files. The data is on a volume.

mod data;
mod network;
mod supervision;

use std::{
    collections::{BTreeMap, HashMap},
    net::Ipv4Addr,
    panic::resume_unwind,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use bollard::{
    Docker,
    models::{ContainerCreateBody, EndpointSettings, HostConfig, NetworkingConfig, PortBinding},
    query_parameters::CreateContainerOptions,
};
use tokio::sync::{Mutex, OnceCell};
use trellis_bootstrap::{
    ArtifactFile, DynError, Instance, NodeCommand, NodePort, Placement, PortSpec,
    backend::{
        ContainerNode, NodeLock, NodeProcess, SavedCopies, StartRequest, container_ports,
        host_name, supervision::Supervision,
    },
    log_file,
};
use trellis_domain::{EndpointName, NodeName};
use trellis_macros::async_trait;
use trellis_supervisor::Supervisor;

use self::data::DataState;
use crate::{
    DockerConfig,
    container::{Container, PublishedPort},
    engine::{SERVICE, failed, is_missing, remove_container},
    export::Created,
    files::{CONFIG, DATA, HOME},
    helper::Helpers,
    image::{ContainerProgram, Images},
    proxy::Proxies,
    registry::pull,
    supervisors::Supervisors,
};

/// The shared state of all nodes of a cluster.
pub(crate) struct Cluster {
    pub(crate) docker: Docker,
    pub(crate) images: Arc<Images>,
    pub(crate) config: DockerConfig,
    pub(crate) labels: HashMap<String, String>,
    /// The name of the Compose project, the prefix of all resource names.
    pub(crate) project: String,
    pub(crate) logs: PathBuf,
    /// The containers with saved data.
    pub(crate) copies: SavedCopies<String>,
    /// The last container of each node.
    pub(crate) created: Mutex<BTreeMap<NodeName, Created>>,
    /// The other clusters whose networks the containers join.
    pub(crate) reaches: Vec<String>,
    /// Set for a scenario with network faults.
    pub(crate) helpers: Option<Helpers>,
    /// Set for a scenario with power loss, sync faults or wrong clocks.
    pub(crate) supervisors: Option<Supervisors>,
    /// Held while the container of a supervisor is created.
    pub(crate) filling: Mutex<()>,
    pub(crate) proxies: Option<Proxies>,
    /// The host names of the placed nodes.
    pub(crate) hosts: Mutex<Vec<String>>,
}

/// A placed node.
pub(crate) struct Node {
    name: NodeName,
    /// The host name for other nodes.
    host: String,
    cluster: Arc<Cluster>,
    container: Arc<Container>,
    ports: BTreeMap<EndpointName, NodePort>,
    published: Vec<PublishedPort>,
    /// Set when its network helper runs.
    helper: OnceCell<()>,
    supervisor: OnceCell<Arc<Supervisor>>,
    is_preparing: AtomicBool,
    data: parking_lot::Mutex<DataState>,
}

impl Cluster {
    pub(crate) fn network(&self) -> String {
        network_of(&self.project)
    }
}

#[async_trait]
impl ContainerNode for Node {
    fn host(&self) -> &str {
        &self.host
    }

    fn process(&self) -> &dyn NodeProcess {
        &*self.container
    }

    async fn place(&self) -> Result<Placement, DynError> {
        self.cluster.hosts.lock().await.push(self.host.clone());
        Ok(Placement {
            ports: self.ports.clone(),
            config_dir: CONFIG.into(),
            data_dir: DATA.into(),
        })
    }

    fn write_data(&self, files: &[ArtifactFile]) -> Result<(), DynError> {
        self.data.lock().pending.extend_from_slice(files);
        Ok(())
    }

    async fn start(
        self: Arc<Self>,
        request: StartRequest,
        lock: NodeLock,
    ) -> Result<Instance, DynError> {
        self.container.run.check_stopped()?;
        // This may be cancelled: an image can take long, and is not part of the cluster.
        let program = self.cluster.images.of_command(&request.command).await?;
        if !program.is_built {
            pull(&self.cluster.docker, &program.image).await?;
        }
        complete(lock, async move {
            self.create(request, program).await?;
            self.container.start().await
        })
        .await
    }

    fn set_preparing(&self, is_preparing: bool) {
        self.is_preparing.store(is_preparing, Ordering::Relaxed);
    }

    async fn supervisor(&self) -> Result<Option<(Supervision, Arc<Supervisor>)>, DynError> {
        let Some(supervisors) = &self.cluster.supervisors else {
            return Ok(None);
        };
        let supervisor = self.running_supervisor(supervisors).await?;
        Ok(Some((supervisors.supervision, supervisor)))
    }

    async fn save_data(self: Arc<Self>, label: String, lock: NodeLock) -> Result<(), DynError> {
        complete(lock, async move { self.save(&label).await }).await
    }

    async fn restore_data(
        self: Arc<Self>,
        label: String,
        source: NodeName,
        lock: NodeLock,
    ) -> Result<(), DynError> {
        complete(lock, async move { self.restore(&label, &source).await }).await
    }
}

impl Node {
    pub(crate) fn new(cluster: Arc<Cluster>, name: &NodeName, specs: &[PortSpec]) -> Self {
        let host = host_name(name);
        let ports = container_ports(&host, specs);
        let publish =
            |spec: &PortSpec| PublishedPort::new(spec, ports[&spec.endpoint].listen.port());
        let published: Vec<PublishedPort> = specs.iter().map(publish).collect();
        let helpers = cluster.helpers.as_ref();
        let container = Container::new(
            cluster.docker.clone(),
            name.clone(),
            format!("{}-{host}-1", cluster.project),
            published.clone(),
            helpers.map(|_| format!("{}-{host}_network", cluster.project)),
            log_file(&cluster.logs, name),
        );
        Self {
            name: name.clone(),
            host,
            cluster,
            container,
            ports,
            published,
            helper: OnceCell::new(),
            supervisor: OnceCell::new(),
            is_preparing: AtomicBool::new(false),
            data: parking_lot::Mutex::default(),
        }
    }

    /// Replaces the container by a new one.
    async fn create(
        &self,
        request: StartRequest,
        program: ContainerProgram,
    ) -> Result<(), DynError> {
        let StartRequest { command, files, .. } = request;
        self.remove_container(&self.container.name).await?;
        self.create_volume().await?;
        let variables = command.env.keys().cloned().collect();
        let mut body = self.body(command, program);
        let created = Created {
            node: self.name.clone(),
            host: self.host.clone(),
            body: body.clone(),
            variables,
        };
        self.cluster
            .created
            .lock()
            .await
            .insert(self.name.clone(), created);
        // Not in the exported file: they may have passwords, and Compose adds them by itself.
        if let Some(proxies) = &self.cluster.proxies {
            proxies.add_to(body.env.get_or_insert_default(), self.peer_hosts().await?);
        }
        Box::pin(self.supervise(&mut body)).await?;
        Box::pin(self.create_in_network(body)).await?;
        let detail = "cannot upload its files";
        self.upload(&files).await.map_err(failed(detail))
    }

    fn body(&self, command: NodeCommand, program: ContainerProgram) -> ContainerCreateBody {
        let mut env = program.env();
        env.extend(command.env);
        let env = env.iter().map(|(name, value)| format!("{name}={value}"));
        let ports = self.published.iter().map(|port| port.inside.clone());
        let peers = EndpointSettings {
            aliases: Some(vec![self.host.clone()]),
            ..EndpointSettings::default()
        };
        ContainerCreateBody {
            hostname: Some(self.host.clone()),
            image: Some(program.image),
            entrypoint: program.entrypoint.map(|program| vec![program]),
            cmd: Some(command.args),
            env: Some(env.collect()),
            working_dir: program.is_built.then(|| HOME.to_owned()),
            labels: Some(self.labels()),
            exposed_ports: Some(ports.collect()),
            host_config: Some(self.host_config(program.is_built)),
            networking_config: Some(NetworkingConfig {
                endpoints_config: Some([(self.cluster.network(), peers)].into()),
            }),
            ..ContainerCreateBody::default()
        }
    }

    fn host_config(&self, init: bool) -> HostConfig {
        let binding = || PortBinding {
            host_ip: Some(Ipv4Addr::LOCALHOST.to_string()),
            host_port: None,
        };
        let ports = self.published.iter();
        let bindings = ports.map(|port| (port.inside.clone(), Some(vec![binding()])));
        let config = &self.cluster.config;
        HostConfig {
            network_mode: Some(self.cluster.network()),
            port_bindings: Some(bindings.collect()),
            mounts: Some(vec![self.data_mount()]),
            // Without an init process, a program without a handler ignores SIGTERM. Existing images may have their own.
            init: Some(init),
            memory: config.memory_bytes.and_then(|bytes| bytes.try_into().ok()),
            // No swap.
            memory_swap: config.memory_bytes.and_then(|bytes| bytes.try_into().ok()),
            #[expect(
                clippy::cast_possible_truncation,
                reason = "a machine has few processors"
            )]
            nano_cpus: config.cpus.map(|cpus| (cpus * 1e9) as i64),
            ..HostConfig::default()
        }
    }

    /// The labels that `docker compose` expects.
    fn labels(&self) -> HashMap<String, String> {
        let mut labels = self.cluster.labels.clone();
        let compose = [
            (SERVICE, self.host.as_str()),
            ("com.docker.compose.container-number", "1"),
            ("com.docker.compose.oneoff", "False"),
            ("com.docker.compose.config-hash", "trellis"),
            ("trellis.node", self.name.as_str()),
        ];
        labels.extend(compose.map(|(name, value)| (name.to_owned(), value.to_owned())));
        labels
    }

    async fn create_container(
        &self,
        name: &str,
        body: ContainerCreateBody,
    ) -> Result<(), DynError> {
        let options = CreateContainerOptions {
            name: Some(name.to_owned()),
            ..CreateContainerOptions::default()
        };
        let created = self.cluster.docker.create_container(Some(options), body);
        let detail = format!("cannot create container {name}");
        created.await.map(drop).map_err(failed(detail))
    }

    async fn remove_container(&self, name: &str) -> Result<(), DynError> {
        match remove_container(&self.cluster.docker, name).await {
            Err(error) if is_missing(&error) => Ok(()),
            other => other.map_err(failed(format!("cannot remove container {name}"))),
        }
    }
}

pub(crate) fn network_of(project: &str) -> String {
    format!("{project}_default")
}

/// Completes `work` even if the caller is cancelled. The teardown waits for `lock`, so it finds everything that the engine created for `work`.
fn complete<T: Send + 'static>(
    lock: NodeLock,
    work: impl Future<Output = T> + Send + 'static,
) -> impl Future<Output = T> + Send {
    let task = tokio::spawn(async move {
        let _lock = lock;
        work.await
    });
    async {
        task.await
            .unwrap_or_else(|error| resume_unwind(error.into_panic()))
    }
}
