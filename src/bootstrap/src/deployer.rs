//! The port to backends. Adapters run nodes; readiness, peers and permissions are decided by the orchestrator.

use std::{
    collections::BTreeMap,
    fs::File,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use cfgsync_core::ArtifactFile;
use trellis_domain::{CapabilitySet, EndpointName, NodeName, Operation, OwnedNode, Permit};
use trellis_logs::{
    LogTail,
    node_log::{SEARCHED_MAX, explained},
};
use trellis_macros::async_trait;

use crate::{
    AbandonedRun, Damage, DiskChange, ExitReport, FaultSupport, ForeignListener, Instance,
    Interference, NetworkControl, NodeAction, NodeCommand, NodeOperations, NodePort, PortSpec,
    ProviderError, ReapError, ReapReport, RunLedger, Shutdown,
};

const CONFINED: &str = "this backend keeps a snapshot only for the cluster that took it";

/// The name of a file by which a node keeps its data folder out of the folder of a run.
///
/// A stub writes this file, because its data contains the credentials that it has received.
pub const PRIVATE_DATA_MARKER: &str = ".trellis-private";

/// Creates clusters of owned nodes on one kind of backend.
#[async_trait]
pub trait Deployer: Send + Sync + 'static {
    /// The name in features and reports, such as `local`.
    fn name(&self) -> &'static str;

    /// The operations that the backend supports.
    fn capabilities(&self) -> CapabilitySet;

    /// Whether the program of an application must be installed on this machine.
    fn needs_program(&self, _has_image: bool) -> bool {
        true
    }

    /// How the harness reaches the ports of its nodes.
    fn port_access(&self) -> PortAccess {
        PortAccess::Proxy
    }

    /// Whether its clusters implement [`NodeControl::export_data`] and [`NodeControl::import_data`].
    fn exports_data(&self) -> bool {
        false
    }

    /// Checks the settings of the backend and the files that they name, without contacting
    /// anything. A dry run does this too.
    ///
    /// # Errors
    /// An invalid setting, or a file that cannot be used.
    #[doc(hidden)]
    fn check_settings(&self) -> Result<(), ProviderError> {
        Ok(())
    }

    /// Checks that the backend can be used, before the first scenario starts.
    ///
    /// # Errors
    /// The missing part, such as an engine that does not run or a privilege, and how to get it.
    async fn check(&self) -> Result<(), ProviderError>;

    /// The same backend for one scenario whose faults need `support`. All its clusters share one network, and its [`Deployer::check`] also tries that support.
    ///
    /// # Errors
    /// A backend that cannot have such faults.
    fn with_faults(&self, _support: &FaultSupport) -> Result<Arc<dyn Deployer>, ProviderError> {
        Err(ProviderError::Backend {
            backend: self.name(),
            detail: "it supports neither network faults nor disk faults".to_owned(),
        })
    }

    /// Removes all resources of a killed run on this backend, found by its ledger and by the labels of the backend. May be called again. The caller removes the ledger.
    ///
    /// # Errors
    /// Resources that could not be removed.
    async fn reap(&self, run: &AbandonedRun) -> Result<ReapReport, ReapError>;

    /// Removes the resources of runs on any machine without a heartbeat for `age`, or only lists them. For backends that several machines share. Returns the resources.
    ///
    /// # Errors
    /// An unusable backend, or resources that could not be removed.
    async fn reap_stale(
        &self,
        age: Duration,
        list_only: bool,
    ) -> Result<Vec<String>, ProviderError> {
        let _ = (age, list_only);
        Err(ProviderError::Backend {
            backend: self.name(),
            detail: "its runs are on this machine; use `trellis clean` without an age".to_owned(),
        })
    }

    /// Removes the images that the backend built from programs, and returns their names. They do not belong to a run.
    ///
    /// # Errors
    /// An unusable backend.
    async fn remove_images(&self) -> Result<Vec<String>, ProviderError> {
        Ok(Vec::new())
    }

    /// Opens an empty cluster.
    ///
    /// # Errors
    /// The backend cannot be used.
    async fn open(&self, request: ClusterRequest) -> Result<Arc<dyn NodeControl>, ProviderError>;
}

/// The parameters of a new cluster.
#[derive(Clone)]
pub struct ClusterRequest {
    /// The name of the cluster's network, unique among all clusters of all runs.
    pub network: String,
    /// The networks of other clusters on this backend that its nodes must reach.
    pub reaches: Vec<String>,
    /// An empty folder on this machine for the files of the cluster.
    pub folder: PathBuf,
    /// The folder on this machine for logs: the output of each node is written to `<node>/node.log` while it runs. The deployer creates it if needed and never removes it, so that paths in reports stay valid.
    pub logs: PathBuf,
    /// Resources must be recorded here before they are created.
    pub ledger: Arc<RunLedger>,
}

/// The log file of `node` in [`ClusterRequest::logs`].
pub fn log_file(logs: &Path, node: &NodeName) -> PathBuf {
    logs.join(node.as_str()).join("node.log")
}

/// Whether the disk of `folder` is full. `false` if that is unknown.
pub fn is_disk_full(folder: &Path) -> bool {
    /// Programs fail with less free space than this.
    const FREE_BYTES_MIN: u64 = 64 << 10;
    // The folder may be missing because the disk is full.
    let mut existing = folder.ancestors();
    let Some(disk) = existing.find_map(|folder| rustix::fs::statvfs(folder).ok()) else {
        return false;
    };
    // Some blocks are reserved for root.
    let is_root = rustix::process::geteuid().is_root();
    let blocks = if is_root { disk.f_bfree } else { disk.f_bavail };
    blocks * disk.f_frsize < FREE_BYTES_MIN
}

/// The addresses and folders of a node, decided before it exists.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placement {
    /// Its ports, by endpoint name.
    pub ports: BTreeMap<EndpointName, NodePort>,
    /// Its configuration folder, as a path for the node.
    pub config_dir: PathBuf,
    /// Its data folder, as a path for the node.
    pub data_dir: PathBuf,
}

/// Controls the nodes of one owned cluster; steps use [`NodeOperations`].
///
/// It can only remove or collect nodes that were added with [`NodeControl::place`].
/// Methods may be called concurrently for different nodes. Calls for the same node must not overlap.
/// Dropping a future may leave an operation incomplete; [`NodeControl::teardown`] handles that.
#[async_trait]
pub trait NodeControl: NodeOperations {
    /// Reserves ports and folders for a new node, without starting it.
    ///
    /// # Errors
    /// No free port, no writable folder, or a name that is in use.
    async fn place(&self, node: &NodeName, ports: &[PortSpec]) -> Result<Placement, ProviderError>;

    /// Replaces the reserved ports of a stopped node and deletes its log. Only needed by backends that report [`ExitReport::taken_port`].
    ///
    /// # Errors
    /// See [`NodeControl::place`]; also a running node.
    async fn replace_ports(
        &self,
        node: &NodeName,
        _ports: &[PortSpec],
    ) -> Result<Placement, ProviderError> {
        Err(NodeAction::Place.failed(node, "its ports cannot be replaced"))
    }

    /// Writes all artifacts of a node, or none. They replace earlier ones.
    ///
    /// # Errors
    /// A path outside of the configuration folder, or a folder that cannot be written.
    async fn configure(
        &self,
        node: &NodeName,
        artifacts: &[ArtifactFile],
    ) -> Result<(), ProviderError>;

    /// Puts `files` into the data folder of a stopped node, at the latest with its next start. They replace files of the same path, and the node can change them.
    ///
    /// # Errors
    /// A path outside of the data folder, or a folder that cannot be written.
    async fn write_data(
        &self,
        node: &NodeName,
        _files: &[ArtifactFile],
    ) -> Result<(), ProviderError> {
        Err(NodeAction::Configure.failed(node, "its backend cannot write to its data folder"))
    }

    /// Sets the signal of [`NodeOperations::stop`], and makes [`NodeControl::halt`] stop the node instead of killing it.
    ///
    /// # Errors
    /// A backend that cannot choose the signal.
    fn set_shutdown(
        &self,
        node: &NodeName,
        shutdown: Option<Shutdown>,
    ) -> Result<(), ProviderError> {
        let unsupported = "its backend cannot choose how it is stopped";
        shutdown.map_or(Ok(()), |_| {
            Err(NodeAction::Configure.failed(node, unsupported))
        })
    }

    /// Names the files whose lines are a part of the log of a stopped node, from its next start.
    ///
    /// Each pattern is a path as the node sees it, or one relative to the parent of its data folder, and may have `*`. After a `!`, it names files that are not logs.
    /// No pattern means that the application does not say where it logs.
    ///
    /// # Errors
    /// A backend that cannot read the files of a node.
    async fn set_log_files(
        &self,
        node: &NodeName,
        patterns: &[String],
    ) -> Result<(), ProviderError> {
        if patterns.iter().all(|it| it.starts_with('!')) {
            return Ok(());
        }
        Err(NodeAction::Configure.failed(node, "its backend cannot read its log files"))
    }

    /// Waits until the log of the node has all that it has written to its own log files so far.
    async fn read_log_files(&self, _node: &NodeName) {}

    /// Runs `command` to its end in the place of a stopped node, with its folders. The output goes to the existing file `output`, not to the log of the node.
    ///
    /// # Errors
    /// The program cannot be run.
    async fn run(
        &self,
        node: &NodeName,
        _command: &NodeCommand,
        _output: &Path,
    ) -> Result<ExitReport, ProviderError> {
        Err(NodeAction::Launch.failed(node, "its backend cannot run initialisation commands"))
    }

    /// Starts the node's process for the first time, or a stopped node with another command, which later starts use too.
    ///
    /// # Errors
    /// The program cannot be run. If it starts and ends at once, use [`NodeControl::exited`].
    async fn launch(
        &self,
        node: &NodeName,
        command: &NodeCommand,
    ) -> Result<Instance, ProviderError>;

    /// Waits until the current process of the node has ended, and returns its status.
    /// Never returns for an end that was requested with [`NodeOperations::stop`], [`NodeOperations::kill`], [`NodeControl::halt`] or [`NodeControl::teardown`].
    ///
    /// Cancel-safe.
    async fn exited(&self, node: &NodeName) -> ExitReport;

    /// Whether the environment has caused the end that [`NodeControl::exited`] reports, as in an eviction. Such an end is no fault of the system.
    fn is_disrupted(&self, _node: &NodeName) -> bool {
        false
    }

    /// Whether the process of the node has ended or got a fatal signal. That is known before [`NodeControl::exited`] has its report.
    #[doc(hidden)]
    fn is_ending(&self, _node: &NodeName) -> bool {
        false
    }

    /// Another process that listens on a port of the started node, and so answers in its place. Only backends whose nodes share an address with other processes have this problem.
    async fn foreign_listener(&self, _node: &NodeName) -> Option<ForeignListener> {
        None
    }

    /// The addresses on which the node listens instead of its own, if the backend can tell.
    #[doc(hidden)]
    async fn stray_listeners(&self, _node: &NodeName) -> Vec<std::net::SocketAddr> {
        Vec::new()
    }

    /// The name of the node's image, if that name has since been given to another image.
    #[doc(hidden)]
    async fn rebuilt_image(&self, _node: &NodeName) -> Option<String> {
        None
    }

    /// The links between its nodes, if it was opened by a deployer [for network faults](Deployer::with_faults).
    fn network(&self) -> Option<Arc<dyn NetworkControl>> {
        None
    }

    /// The address at which its containers reach the machine of their engine, which may be another than this one.
    async fn gateway(&self) -> Option<std::net::IpAddr> {
        None
    }

    /// Changes the disk of a node, in any state, and confirms the change.
    ///
    /// # Errors
    /// A cluster that was not opened by a deployer [for disk faults](Deployer::with_faults), or a size below the data of the node.
    async fn change_disk(&self, permit: &Permit, _change: DiskChange) -> Result<(), ProviderError> {
        Err(self.unsupported(permit))
    }

    /// Damages the data of a stopped node, and returns what it changed. `seed` decides among files and bytes.
    ///
    /// # Errors
    /// Nothing to damage, or a backend that cannot reach the data.
    async fn damage(
        &self,
        permit: &Permit,
        _damage: &Damage,
        _seed: u64,
    ) -> Result<String, ProviderError> {
        Err(self.unsupported(permit))
    }

    /// Begins a power loss: from now on, no write or sync of the node completes. Kill it next.
    ///
    /// # Errors
    /// A cluster that was not opened by a deployer [for such faults](Deployer::with_faults).
    async fn freeze_writes(&self, permit: &Permit) -> Result<(), ProviderError> {
        Err(self.unsupported(permit))
    }

    /// Completes it: undoes the writes that were not synced, and returns what that changed. `None` if the node has never written to its data folder.
    ///
    /// # Errors
    /// It is unknown what a power loss would have done; nothing is undone then.
    async fn undo_writes(&self, permit: &Permit) -> Result<Option<String>, ProviderError> {
        Err(self.unsupported(permit))
    }

    /// The supervisor of a node in any state, if it intercepts what the operation of `permit` needs.
    ///
    /// # Errors
    /// A cluster that was not opened by a deployer [for such faults](Deployer::with_faults).
    async fn supervisor(&self, permit: &Permit) -> Result<Arc<crate::Supervisor>, ProviderError> {
        Err(self.unsupported(permit))
    }

    /// Changes the syncs or the clock of a node in any state.
    ///
    /// # Errors
    /// A cluster that was not opened by a deployer [for such faults](Deployer::with_faults).
    async fn interfere(&self, permit: &Permit, _how: Interference) -> Result<(), ProviderError> {
        Err(self.unsupported(permit))
    }

    /// The number of calls that the last [`NodeControl::interfere`] for the operation of `permit` has changed.
    ///
    /// # Errors
    /// A process of the node that it could not reach.
    async fn changed_calls(&self, permit: &Permit) -> Result<u64, ProviderError> {
        Err(self.unsupported(permit))
    }

    /// Appends the data that `source` saved as `label` to `archive`, in the tar format.
    ///
    /// # Errors
    /// An unknown copy, a failed write, or a backend whose copies cannot leave their cluster.
    async fn export_data(
        &self,
        _label: &str,
        source: &NodeName,
        _archive: File,
    ) -> Result<(), ProviderError> {
        Err(NodeAction::Operate(Operation::SaveData).failed(source, CONFINED))
    }

    /// Reads such an archive from its current position, as the data that `source` saved as `label`.
    ///
    /// # Errors
    /// An invalid archive, a failed write, or a backend whose copies cannot leave their cluster.
    async fn import_data(
        &self,
        _label: &str,
        source: &NodeName,
        _archive: File,
    ) -> Result<(), ProviderError> {
        Err(NodeAction::Operate(Operation::RestoreData).failed(source, CONFINED))
    }

    /// Stops all nodes and keeps their files; nothing can be started afterwards. When it returns, the logs are complete, and [`NodeControl::exited`] returns at once for nodes that had ended by themselves.
    ///
    /// # Errors
    /// Processes that could not be ended.
    async fn halt(&self) -> Result<(), ProviderError>;

    /// Why the log file of an ended node is incomplete. Only backends that copy logs have such errors.
    fn log_error(&self, _node: &NodeName) -> Option<String> {
        None
    }

    /// Copies the configuration of a node to `target`, except files with secrets.
    ///
    /// # Errors
    /// A failed copy.
    async fn collect(&self, node: &OwnedNode, target: &Path) -> Result<(), ProviderError>;

    /// The bytes that [`NodeControl::collect_data`] would copy. `None` if it cannot.
    async fn data_size(&self, _node: &OwnedNode) -> Option<u64> {
        None
    }

    /// Copies the data folder of a node that has ended to `target`, unless the folder contains
    /// [`PRIVATE_DATA_MARKER`].
    ///
    /// # Errors
    /// A failed copy, or a backend whose data cannot leave its cluster.
    async fn collect_data(&self, node: &OwnedNode, _target: &Path) -> Result<(), ProviderError> {
        Err(NodeAction::Operate(Operation::SaveData).failed(node.name(), CONFINED))
    }

    /// The lines that may tell why a node is not ready.
    async fn telling_lines(&self, node: &NodeName) -> Option<LogTail> {
        let tail = self.log_tail(node, SEARCHED_MAX).await.ok()?;
        Some(explained(tail, &[]))
    }

    /// Stops all nodes, removes all files of the cluster, and removes it from the ledger. May be called again.
    ///
    /// # Errors
    /// Resources that could not be removed.
    async fn teardown(&self) -> Result<(), ProviderError>;
}

/// How the harness reaches the ports of a node. Readiness probes of a port depend on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PortAccess {
    /// The node binds its ports on this machine.
    Local,
    /// A proxy may accept a connection before the node listens, and then closes it at once.
    Proxy,
    /// Like a proxy, but it closes the connection only after a round trip to a remote cluster.
    PortForward,
}
