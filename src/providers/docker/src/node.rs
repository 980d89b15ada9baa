//! A node: its ports, files and image, and the container that is created from them.
//!
//! Each start creates a new container with the current files. The data is on a volume.

use std::{
    collections::{BTreeMap, HashMap},
    net::Ipv4Addr,
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use bollard::{
    Docker,
    models::{
        ContainerCreateBody, EndpointSettings, HostConfig, Mount, MountType, MountVolumeOptions,
        NetworkConnectRequest, NetworkingConfig, PortBinding,
    },
    query_parameters::{CreateContainerOptions, RemoveContainerOptions, RemoveVolumeOptions},
};
use trellis_bootstrap::{
    Doing, Instance, NodeCommand, NodePort, Placement, PortSpec, ProviderError, SavedCopies,
    StoredFiles, container_ports, host_name, log_file,
};
use trellis_domain::{EndpointName, NodeName, Operation, RunId};

use crate::{
    DockerConfig,
    by_hand::Created,
    container::{Container, PublishedPort},
    copies::copy_data,
    engine::{Of as _, SERVICE, is_missing, labels, project},
    files::{CONFIG, DATA, HOME, Owner, upload},
    image::{ContainerProgram, Images, pull},
};

/// The shared state of all nodes of a cluster.
pub(crate) struct Cluster {
    pub(crate) docker: Docker,
    pub(crate) images: Arc<Images>,
    pub(crate) config: DockerConfig,
    pub(crate) run: RunId,
    /// The name of the Compose project, the prefix of all resource names.
    pub(crate) project: String,
    pub(crate) logs: PathBuf,
    /// The containers with saved data.
    pub(crate) copies: SavedCopies<String>,
    /// The other clusters whose networks the containers join.
    pub(crate) reaches: Vec<String>,
}

/// A placed node.
pub(crate) struct Node {
    name: NodeName,
    /// The host name for other nodes.
    host: String,
    cluster: Arc<Cluster>,
    pub(crate) container: Arc<Container>,
    ports: BTreeMap<EndpointName, NodePort>,
    published: Vec<PublishedPort>,
    pub(crate) files: StoredFiles,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    command: Option<NodeCommand>,
    created: Option<Created>,
}

impl Cluster {
    pub(crate) fn network(&self) -> String {
        network_of(&self.project)
    }
}

impl Node {
    pub(crate) fn new(cluster: Arc<Cluster>, name: &NodeName, specs: &[PortSpec]) -> Self {
        let host = host_name(name);
        let ports = container_ports(&host, specs);
        let publish =
            |spec: &PortSpec| PublishedPort::new(spec, ports[&spec.endpoint].listen.port());
        let published: Vec<PublishedPort> = specs.iter().map(publish).collect();
        let container = Container::new(
            cluster.docker.clone(),
            name.clone(),
            format!("{}-{host}-1", cluster.project),
            published.clone(),
            log_file(&cluster.logs, name),
        );
        Self {
            name: name.clone(),
            host,
            cluster,
            container,
            ports,
            published,
            files: StoredFiles::new(name.clone()),
            state: Mutex::default(),
        }
    }

    pub(crate) fn placement(&self) -> Placement {
        Placement {
            ports: self.ports.clone(),
            config_dir: CONFIG.into(),
            data_dir: DATA.into(),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Its last container.
    pub(crate) fn created(&self) -> Option<Created> {
        self.state().created.clone()
    }

    /// Sets the command for all starts.
    pub(crate) fn accept(&self, command: &NodeCommand) -> Result<(), ProviderError> {
        self.container.run.must_be_down(Doing::Launching)?;
        self.state().command = Some(command.clone());
        Ok(())
    }

    fn command(&self, doing: Doing) -> Result<NodeCommand, ProviderError> {
        let command = self.state().command.clone();
        command.ok_or_else(|| {
            self.container
                .run
                .misplaced(doing, "it was never launched".to_owned())
        })
    }

    /// Makes the image for the next start available.
    pub(crate) async fn program(&self, doing: Doing) -> Result<ContainerProgram, ProviderError> {
        self.container.run.must_be_down(doing)?;
        let found = self.find_program(&self.command(doing)?).await;
        found.map_err(|detail| self.container.run.misplaced(doing, detail))
    }

    /// Starts the node in a new container.
    pub(crate) async fn start(
        &self,
        doing: Doing,
        program: ContainerProgram,
    ) -> Result<Instance, ProviderError> {
        self.create(doing, program).await?;
        self.container.start(doing).await
    }

    /// Replaces the container by a new one.
    async fn create(&self, doing: Doing, program: ContainerProgram) -> Result<(), ProviderError> {
        let command = self.command(doing)?;
        self.remove_container(doing, self.container.name()).await?;
        let variables = command.env.keys().cloned().collect();
        let body = self.body(command, program);
        self.state().created = Some(Created {
            node: self.name.clone(),
            host: self.host.clone(),
            body: body.clone(),
            variables,
        });
        self.create_container(doing, self.container.name(), body)
            .await?;
        let (docker, container) = (&self.cluster.docker, self.container.name());
        for other in &self.cluster.reaches {
            let request = NetworkConnectRequest {
                container: container.to_owned(),
                endpoint_config: None,
            };
            let joined = docker
                .connect_network(&network_of(&project(other)), request)
                .await;
            joined.of(
                doing,
                &self.name,
                "cannot join the network of another cluster",
            )?;
        }
        let uploaded = async {
            let owner = Owner::of(docker, container).await?;
            upload(docker, container, &self.files.all(), owner).await
        };
        let detail = "cannot upload its files";
        uploaded.await.of(doing, &self.name, detail)
    }

    async fn find_program(&self, command: &NodeCommand) -> Result<ContainerProgram, String> {
        let program = self.cluster.images.of_command(command).await?;
        if !program.is_built {
            pull(&self.cluster.docker, &program.image).await?;
        }
        Ok(program)
    }

    fn body(&self, command: NodeCommand, program: ContainerProgram) -> ContainerCreateBody {
        let mut env = program.env();
        env.extend(command.env);
        let peers = EndpointSettings {
            aliases: Some(vec![self.host.clone()]),
            ..EndpointSettings::default()
        };
        ContainerCreateBody {
            hostname: Some(self.host.clone()),
            image: Some(program.image),
            entrypoint: program.entrypoint.map(|program| vec![program]),
            cmd: Some(command.args),
            env: Some(
                env.iter()
                    .map(|(name, value)| format!("{name}={value}"))
                    .collect(),
            ),
            working_dir: program.is_built.then(|| HOME.to_owned()),
            labels: Some(self.labels()),
            exposed_ports: Some(
                self.published
                    .iter()
                    .map(|port| port.inside.clone())
                    .collect(),
            ),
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
        let config = &self.cluster.config;
        HostConfig {
            network_mode: Some(self.cluster.network()),
            port_bindings: Some(
                ports
                    .map(|port| (port.inside.clone(), Some(vec![binding()])))
                    .collect(),
            ),
            mounts: Some(vec![self.data()]),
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
        let mut labels = labels(&self.cluster.run, &self.cluster.project);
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

    /// The data volume, which is created with the first container.
    fn data(&self) -> Mount {
        Mount {
            typ: Some(MountType::VOLUME),
            source: Some(self.volume()),
            target: Some(DATA.to_owned()),
            volume_options: Some(MountVolumeOptions {
                labels: Some(labels(&self.cluster.run, &self.cluster.project)),
                ..MountVolumeOptions::default()
            }),
            ..Mount::default()
        }
    }

    fn volume(&self) -> String {
        format!("{}_{}", self.cluster.project, self.host)
    }

    async fn create_container(
        &self,
        doing: Doing,
        name: &str,
        body: ContainerCreateBody,
    ) -> Result<(), ProviderError> {
        let options = CreateContainerOptions {
            name: Some(name.to_owned()),
            ..CreateContainerOptions::default()
        };
        let created = self.cluster.docker.create_container(Some(options), body);
        let detail = format!("cannot create container {name}");
        created.await.map(drop).of(doing, &self.name, &detail)
    }

    async fn remove_container(&self, doing: Doing, name: &str) -> Result<(), ProviderError> {
        let options = RemoveContainerOptions {
            force: true,
// Anonymous volumes of the image have no label, so the teardown would not find them.
v: true,
            ..RemoveContainerOptions::default()
        };
        let removed = self.cluster.docker.remove_container(name, Some(options));
        match removed.await {
            Err(error) if is_missing(&error) => Ok(()),
            other => other.of(
                doing,
                &self.name,
                &format!("cannot remove container {name}"),
            ),
        }
    }

    /// Copies the data to a container that is never started.
    pub(crate) async fn save_data(&self, label: &str) -> Result<(), ProviderError> {
        let doing = Doing::Operating(Operation::SaveData);
        self.container.run.must_be_down(doing)?;
        let (docker, container) = (&self.cluster.docker, self.container.name());
        let copy = format!("{container}-copy-{:08x}", fastrand::u32(..));
        self.create_idle(doing, &copy, container, None).await?;
        let copied = copy_data(docker, container, &copy).await;
        copied.of(doing, &self.name, "cannot copy its data")?;
        match self.cluster.copies.insert(label, &self.name, copy) {
            Some(replaced) => self.remove_container(doing, &replaced).await,
            None => Ok(()),
        }
    }

    /// Replaces the data by the copy of `source`.
    pub(crate) async fn restore_data(
        &self,
        label: &str,
        source: &NodeName,
    ) -> Result<(), ProviderError> {
        let doing = Doing::Operating(Operation::RestoreData);
        self.container.run.must_be_down(doing)?;
        let copy = self.cluster.copies.find(label, source)?;
        let (docker, container) = (&self.cluster.docker, self.container.name());
        self.remove_container(doing, container).await?;
        let volume = self.volume();
        let removed = docker.remove_volume(&volume, None::<RemoveVolumeOptions>);
        match removed.await {
            Err(error) if is_missing(&error) => {}
            other => other.of(doing, &self.name, "cannot remove its data")?,
        }
        let data = Some(vec![self.data()]);
        self.create_idle(doing, container, &copy, data).await?;
        let copied = copy_data(docker, &copy, container).await;
        copied.of(doing, &self.name, "cannot restore the copy")
    }

    /// Creates a container with the image of the container `like`, which is never started.
    async fn create_idle(
        &self,
        doing: Doing,
        name: &str,
        like: &str,
        mounts: Option<Vec<Mount>>,
    ) -> Result<(), ProviderError> {
        let seen = self.cluster.docker.inspect_container(like, None);
        let detail = format!("cannot inspect container {like}");
        let seen = seen.await.of(doing, &self.name, &detail)?;
        let body = ContainerCreateBody {
            image: seen.image,
            entrypoint: Some(vec!["never-run".to_owned()]),
            labels: Some(labels(&self.cluster.run, &self.cluster.project)),
            host_config: Some(HostConfig {
                mounts,
                ..HostConfig::default()
            }),
            ..ContainerCreateBody::default()
        };
        self.create_container(doing, name, body).await
    }
}

fn network_of(project: &str) -> String {
    format!("{project}_default")
}
