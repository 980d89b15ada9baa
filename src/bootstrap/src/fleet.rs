//! The managed nodes of a cluster, from their placement to their starts.
//!
//! Every node registers with the cluster's cfgsync registry. Its files are made from all registrations, and the backend writes them, unless the node fetches them itself.

mod placing;
mod provision;
mod restart;
mod saved_data;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
    time::Duration,
};

use cfgsync_core::RegistrationStore;
use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use tracing::warn;
use trellis_domain::{
    Capability, CapabilitySet, ManagedNode, NodeHandle, NodeInventory, NodeName, NodeSighting,
    Origin, OwnedNode, UnknownNode,
};

use crate::{
    Application, ArtifactFile, BootstrapError, ClusterRequest, Deployer, InitOutputs, Instance,
    NodeAction, NodeCommand, NodeControl, NodePlan, Placement, ProviderError, SERVERLESS,
    backend::write_public,
    config_server::ConfigServer,
    node_files::{NodeFiles, NodeRecord},
    program_files::{ProgramFiles, find_program},
    shared_inventory::endpoints,
};

pub use saved_data::SavedData;

/// The number of nodes that are placed concurrently.
const PLACEMENTS_MAX: usize = 16;

/// The managed nodes of one cluster on one backend.
pub struct Fleet {
    control: Arc<dyn NodeControl>,
    origin: Origin,
    capabilities: CapabilitySet,
    network: String,
    index_offset: u64,
    /// Whether nodes get their configuration and command from the harness; otherwise the backend has its own.
    pub(crate) configures: bool,
    /// Whether the backend prefers the image of an application to its program.
    uses_images: bool,
    /// The time limit of a command of the initialisation or the setup.
    init_within: Duration,
    registry: RegistrationStore<NodeRecord>,
    pub(crate) node_files: NodeFiles,
    /// Set if its application uses cfgsync.
    config_server: OnceLock<ConfigServer>,
    /// The folder with the logs of all nodes.
    logs: PathBuf,
    /// The commands of the launches of each node.
    commands: Mutex<BTreeMap<NodeName, Vec<String>>>,
    /// What each node runs.
    program_files: Mutex<BTreeMap<NodeName, ProgramFiles>>,
    /// Whether it stays up while the user edits the project.
    /// The state folder of a cluster that is kept.
    kept_in: OnceLock<PathBuf>,
    /// Held from reading a registration to replacing it.
    changes: Mutex<()>,
    /// The placements of nodes that have not joined yet.
    reserved: Mutex<BTreeMap<NodeName, Placement>>,
    /// The outputs that belong to the saved data of other clusters, by label and node.
    imported: Mutex<BTreeMap<(String, NodeName), InitOutputs>>,
}

impl Fleet {
    /// Opens an empty cluster on `deployer`.
    ///
    /// # Errors
    /// The backend cannot be used.
    pub(crate) async fn open(
        app: Arc<dyn Application>,
        deployer: &dyn Deployer,
        request: ClusterRequest,
        init_within: Duration,
    ) -> Result<Self, BootstrapError> {
        Ok(Self {
            capabilities: app.capabilities().intersection(deployer.capabilities()),
            network: request.network.clone(),
            logs: request.logs.clone(),
            commands: Mutex::default(),
            program_files: Mutex::default(),
            kept_in: OnceLock::new(),
            control: deployer.open(request).await?,
            origin: Origin::Managed {
                deployer: deployer.name().to_owned(),
            },
            index_offset: 0,
            configures: deployer.capabilities().contains(Capability::ConfigPatch),
            uses_images: !deployer.needs_program(true),
            init_within,
            registry: RegistrationStore::default(),
            node_files: NodeFiles::new(app),
            config_server: OnceLock::new(),
            changes: Mutex::default(),
            reserved: Mutex::default(),
            imported: Mutex::default(),
        })
    }

    /// Starts the cfgsync server, if its application uses one. It answers only while [`Fleet::serve_config`] runs.
    pub(crate) async fn start_config_server(&self) -> Result<(), ProviderError> {
        if self.provisioning().is_some_and(|it| it.uses_cfgsync()) {
            let server = ConfigServer::start(&self.control, self.is_local(), self.init_within);
            let server = Box::pin(server).await?;
            self.config_server.get_or_init(|| server);
        }
        Ok(())
    }

    /// The work of its cfgsync server, which ends only with a failure; `None` without such a server.
    pub fn serve_config(&self) -> Option<impl Future<Output = ProviderError> + Send + use<>> {
        self.config_server.get().map(ConfigServer::run)
    }

    /// The backend's control of the nodes.
    pub fn control(&self) -> &Arc<dyn NodeControl> {
        &self.control
    }

    /// The time after which a stopped node is killed, if its application sets one.
    pub fn stop_grace(&self, node: &NodeName) -> Option<Duration> {
        self.profile(node).shutdown.map(|shutdown| shutdown.grace)
    }

    /// The application of the nodes.
    pub fn app(&self) -> &Arc<dyn Application> {
        &self.node_files.app
    }

    /// Makes later nodes join `network`. Their numbers begin after `index_offset`, to avoid conflicts with other nodes there.
    pub(crate) fn join_network(&mut self, network: Option<String>, index_offset: u64) {
        self.network = network.unwrap_or_else(|| self.network.clone());
        self.index_offset = index_offset;
    }

    /// Lets nodes with a network of their own reach the borrowed ones among `nodes`.
    pub(crate) async fn reach_borrowed(&self, nodes: &[NodeHandle]) -> Result<(), ProviderError> {
        let Some(network) = self.control.network() else {
            return Ok(());
        };
        let borrowed = nodes.iter().filter(|node| !node.is_managed());
        for endpoint in borrowed.flat_map(|node| &node.endpoints) {
            // The host of the URL, which is what peers are told.
            if let Some(host) = endpoint.url().expose().host_str() {
                network.reach(host, endpoint.address().port()).await?;
            }
        }
        Ok(())
    }

    /// Reserves ports and folders for `nodes` and registers them, without starting them. `founding` nodes form the cluster.
    ///
    /// # Errors
    /// The backend cannot reserve them. Reserved resources are removed with the cluster.
    pub(crate) async fn place(
        &self,
        nodes: &[ManagedNode],
        founding: bool,
    ) -> Result<Vec<NodeSighting>, BootstrapError> {
        let placements: Vec<Placement> = stream::iter(nodes.to_vec())
            .map(|spec| async move { self.placement(&spec.name).await })
            // In order, so that a node has the same index in every run.
            .buffered(PLACEMENTS_MAX)
            .try_collect()
            .await?;
        let placed = nodes.iter().zip(placements);
        placed
            .map(|(spec, placement)| self.register_new(spec.clone(), placement, founding))
            .collect()
    }

    /// Registers a placed node with the next index.
    fn register_new(
        &self,
        spec: ManagedNode,
        placement: Placement,
        founding: bool,
    ) -> Result<NodeSighting, BootstrapError> {
        let _change = self.changes.lock();
        let indices = self.registry.nodes();
        let last = indices.values().map(|node| node.plan.index).max();
        drop(indices);
        let plan = NodePlan {
            name: spec.name.clone(),
            index: last.unwrap_or(self.index_offset) + 1,
            network: self.network.clone(),
            founding,
            ports: placement.ports,
            config_dir: placement.config_dir,
            data_dir: placement.data_dir,
        };
        if let Some((server, app)) = self.config_server.get().zip(self.provisioning()) {
            app.set_cfgsync(&plan.name, &server.url, &server.admit(&plan.name)?);
        }
        let sighting = self.sighting(&plan)?;
        self.register(NodeRecord {
            plan,
            spec,
            is_removed: false,
            is_wiped: false,
            migrated: Vec::new(),
        });
        Ok(sighting)
    }

    /// Replaces the ports of a stopped node.
    ///
    /// # Errors
    /// The backend cannot reserve ports.
    pub(crate) async fn replace_ports(
        &self,
        node: &NodeName,
    ) -> Result<NodeSighting, BootstrapError> {
        let ports = self.profile(node).ports;
        let placement = self.control.replace_ports(node, &ports).await?;
        let _change = self.changes.lock();
        let mut record = self.record(node)?;
        record.plan.ports = placement.ports;
        let sighting = self.sighting(&record.plan)?;
        self.register(record);
        Ok(sighting)
    }

    /// Writes the files of a placed node and starts it for the first time.
    ///
    /// # Errors
    /// The application or the backend failed.
    pub(crate) async fn launch(&self, node: &NodeName) -> Result<Instance, BootstrapError> {
        if !self.configures {
            self.name_log_files(node).await?;
            return Ok(self.control.launch(node, &NodeCommand::default()).await?);
        }
        self.configure(node).await?;
        self.write_data(node, &[]).await?;
        self.launch_configured(node).await
    }

    async fn name_log_files(&self, node: &NodeName) -> Result<(), BootstrapError> {
        let plan = self.record(node)?.plan;
        let patterns = self
            .provisioning()
            .map_or(Ok(Vec::new()), |it| it.log_files(&plan));
        let patterns = patterns.map_err(|error| NodeAction::Configure.failed(node, error))?;
        Ok(self.control.set_log_files(node, &patterns).await?)
    }

    async fn launch_configured(&self, node: &NodeName) -> Result<Instance, BootstrapError> {
        self.name_log_files(node).await?;
        self.control
            .set_shutdown(node, self.profile(node).shutdown)?;
        let mut command = self.app().command(&self.record(node)?.plan);
        let image = command.image.clone().filter(|_| self.uses_images);
        let program = image.or_else(|| Some(command.program.as_ref()?.display().to_string()));
        let is_serverless = command.env.contains_key(SERVERLESS);
        if is_serverless && !self.is_local() {
            let problem = "its application has neither `program` nor `image`, so it runs only with `--on local`";
            return Err(NodeAction::Configure.failed(node, problem).into());
        }
        let words = program
            .iter()
            .filter(|_| !is_serverless)
            .chain(&command.args);
        let line = shlex::try_join(words.map(String::as_str));
        let line = line.into_iter().filter(|it| !it.is_empty());
        self.commands
            .lock()
            .entry(node.clone())
            .or_default()
            .extend(line);
        self.note_program_files(node, &command);
        // Python buffers output that does not go to a terminal, so its lines would be missing in the log.
        let unbuffered = command.env.entry("PYTHONUNBUFFERED".to_owned());
        unbuffered.or_insert_with(|| "1".to_owned());
        Ok(self.control.launch(node, &command).await?)
    }

    fn note_program_files(&self, node: &NodeName, command: &NodeCommand) {
        let runs_image = self.uses_images && command.image.is_some();
        let program = command.program.as_deref().filter(|_| !runs_image);
        let mut files = Vec::from_iter(program.and_then(find_program));
        let mut known = self.program_files.lock();
        if self.is_local() {
            files.extend(
                self.provisioning()
                    .map_or_default(|it| it.program_files(node)),
            );
            known.remove(node);
        }
        // A container keeps the copy of its first start.
        known
            .entry(node.clone())
            .or_insert_with(|| ProgramFiles::of(files));
    }

    /// Notes that `node` is ready. A file that has changed during its start is its own output, such as a log.
    #[doc(hidden)]
    pub fn note_ready(&self, node: &NodeName) {
        if self.is_local()
            && let Some(files) = self.program_files.lock().get_mut(node)
        {
            files.note_outputs();
        }
        self.note_project(node);
    }

    /// From now on, [`changed_source`](Self::changed_source) also covers the files that nodes could have loaded, except those in the folder `state`.
    #[doc(hidden)]
    pub fn keep(&self, state: &Path) {
        let state = state.canonicalize().unwrap_or_else(|_| state.to_owned());
        self.kept_in.get_or_init(|| state);
        let nodes: Vec<NodeName> = self.program_files.lock().keys().cloned().collect();
        for node in &nodes {
            self.note_project(node);
        }
    }

    fn note_project(&self, node: &NodeName) {
        let state = self.kept_in.get().filter(|_| self.is_local());
        let Some((provisioning, state)) = self.provisioning().zip(state) else {
            return;
        };
        let mut project = provisioning.project_files(node);
        project.retain(|it| !it.starts_with(state));
        if let Some(files) = self.program_files.lock().get_mut(node) {
            files.add(project);
        }
    }

    /// A file or an image that has changed since `node` has started from it.
    #[doc(hidden)]
    pub async fn changed_source(&self, node: &NodeName) -> Option<String> {
        let file = (self.program_files.lock().get(node)).and_then(|it| it.changed().next());
        match file {
            Some(file) => Some(file.display().to_string()),
            None => self.control.rebuilt_image(node).await,
        }
    }

    /// Whether its nodes are processes of this machine, which read their files anew at each start.
    #[doc(hidden)]
    pub fn is_local(&self) -> bool {
        matches!(&self.origin, Origin::Managed { deployer } if deployer == "local")
    }

    /// Makes the files of a node again, and writes or serves them for its next start.
    ///
    /// # Errors
    /// The application or the backend failed, or the backend has its own configuration.
    pub async fn configure(&self, node: &NodeName) -> Result<(), BootstrapError> {
        let mut files = self.files_of(node)?;
        if let Some(server) = self.config_server.get() {
            let is_fetched = self.profile(node).fetches_files;
            server.set_files(node, files.extract_if(.., |_| is_fetched).collect());
        }
        Ok(self.control.configure(node, &files).await?)
    }

    fn files_of(&self, node: &NodeName) -> Result<Vec<ArtifactFile>, BootstrapError> {
        self.check_configures(node)?;
        self.registry.files(&self.node_files, &self.record(node)?)
    }

    /// Adds configuration overrides to a node; [`Fleet::configure`] writes them. Returns the data files that it had before.
    ///
    /// # Errors
    /// An invalid override. Then none of them is kept.
    pub fn override_config(
        &self,
        node: &NodeName,
        overrides: &BTreeMap<String, String>,
    ) -> Result<Vec<ArtifactFile>, BootstrapError> {
        let _change = self.changes.lock();
        let mut record = self.record(node)?;
        record.spec.overrides.extend(overrides.clone());
        let written = self.data_files(node)?;
        self.registry.files(&self.node_files, &record)?;
        self.register(record);
        Ok(written)
    }

    /// Sets the peers of a stopped node, for its next start.
    ///
    /// # Errors
    /// The application or the backend failed.
    pub async fn reconnect(&self, node: &ManagedNode) -> Result<(), BootstrapError> {
        {
            let _change = self.changes.lock();
            let mut record = self.record(&node.name)?;
            if record.spec.connected_to == node.connected_to {
                return Ok(());
            }
            self.check_configures(&node.name)?;
            record.spec.connected_to.clone_from(&node.connected_to);
            self.register(record);
        }
        self.configure(&node.name).await
    }

    /// Copies the configuration of each owned node to a folder in `target`. Logs a warning for files that cannot be copied.
    pub async fn collect(&self, inventory: &NodeInventory, target: &Path) {
        let owned: Vec<OwnedNode> = inventory.nodes().flat_map(OwnedNode::try_from).collect();
        for node in owned {
            let target = target.join(node.name().as_str());
            let commands = self.commands.lock().get(node.name()).cloned();
            let commands = commands.map(|it| it.join("\n\n") + "\n");
            if let Some(commands) = commands
                && let Err(error) =
                    std::fs::write(target.join("command.txt"), &*readable::masked(&commands))
            {
                warn!(node = %node.name(), %error, "cannot keep the command line");
            }
            self.control.read_log_files(node.name()).await;
            if let Err(error) = self.control.collect(&node, &target).await {
                warn!(node = %node.name(), %error, "cannot collect the configuration");
            }
            if let Some(server) = self.config_server.get()
                && let Err(error) =
                    write_public(&target.join("config"), &server.files(node.name())).await
            {
                warn!(node = %node.name(), %error, "cannot keep the served files");
            }
        }
    }

    fn check_configures(&self, node: &NodeName) -> Result<(), BootstrapError> {
        if self.configures {
            return Ok(());
        }
        let own = "its backend has its own configuration, such as a Compose file; change its files and peers there";
        Err(NodeAction::Configure.failed(node, own).into())
    }

    fn sighting(&self, plan: &NodePlan) -> Result<NodeSighting, BootstrapError> {
        let mut sighting = NodeSighting::new(plan.name.clone(), self.origin.clone());
        sighting.capabilities = self.capabilities;
        sighting.endpoints = endpoints(&plan.name, &plan.as_peer().addresses)?;
        Ok(sighting)
    }

    fn register(&self, record: NodeRecord) {
        self.registry.insert(record.plan.name.to_string(), record);
    }

    fn record(&self, node: &NodeName) -> Result<NodeRecord, UnknownNode> {
        let nodes = self.registry.nodes();
        let found = nodes.get(node.as_str()).cloned();
        found.ok_or_else(|| UnknownNode {
            name: node.to_string(),
            known: nodes.values().map(|node| node.plan.name.clone()).collect(),
        })
    }
}
