//! Controls the nodes of one cluster on this machine, and removes the cluster. `reap` does the latter for killed runs.

use std::{fs::File, path::Path, sync::Arc, time::Duration};

use tokio::{sync::Mutex, task::spawn_blocking};
use tracing::warn;
use trellis_bootstrap::{
    ArtifactFile, ClusterRequest, Damage, DiskChange, DynError, ExitReport, ForeignListener,
    Instance, Interference, LogTail, Loss, NetworkControl, NodeAction, NodeCommand, NodeControl,
    NodeOperations, PRIVATE_DATA_MARKER, Placement, PortSpec, ProviderError, Shutdown, StopReport,
    backend::{
        LedgerEntry, NodeLock, PlacedNodes,
        supervision::{self, Supervision},
    },
    in_one_line,
};
use trellis_domain::{NodeName, Operation, OwnedNode, Permit};
use trellis_logs::node_log;
use trellis_macros::async_trait;
use trellis_supervisor::Supervisor;

use crate::{
    artifacts,
    copies::Copies,
    damage,
    errors::{BACKEND, unusable},
    files::{At as _, FileError, copy_folder, copy_public, replace_folder},
    folder::{self, ClusterFolder},
    label::Label,
    log_files,
    members::Transition,
    node::{KILLED_WITHIN, Node},
    ports::PortPool,
    reap::{FOLDER, PROCESSES},
    sandbox::Sandbox,
    spawner::Spawner,
    survivors,
};

/// Controls the nodes of one cluster.
#[derive(Debug)]
pub(crate) struct LocalControl {
    label: Label,
    folder: ClusterFolder,
    folder_entry: LedgerEntry,
    processes_entry: LedgerEntry,
    copies: Arc<Copies>,
    pool: Arc<PortPool>,
    spawner: Spawner,
    /// The namespaces, if faults need them. Released by the teardown.
    sandbox: parking_lot::Mutex<Option<Arc<Sandbox>>>,
    supervision: Option<Supervision>,
    nodes: PlacedNodes<Node>,
    /// Whether the cluster is removed; locked during the removal, and while an archive is read or written.
    removed: Arc<Mutex<bool>>,
}

impl LocalControl {
    /// Records the resources of the cluster, then creates its folder. Blocks.
    pub(crate) fn open(
        request: ClusterRequest,
        pool: Arc<PortPool>,
        spawner: Spawner,
        sandbox: Option<Arc<Sandbox>>,
        supervision: Option<Supervision>,
    ) -> Result<Self, ProviderError> {
        let (ledger, run) = (&request.ledger, request.ledger.run());
        let root = std::path::absolute(&request.folder).unwrap_or(request.folder);
        let logs = std::path::absolute(&request.logs).unwrap_or(request.logs);
        let folder_entry = LedgerEntry::record(ledger, BACKEND, FOLDER, &root.to_string_lossy())?;
        let folder = ClusterFolder::create(root.clone(), logs, run).map_err(|error| {
            if folder::disown(&root, run) {
                // A failure is ignored, so that the first error is reported.
                folder_entry.release(Vec::new());
            }
            unusable(format!(
                "its folder cannot be used: {}; choose a folder that is empty and can be written",
                in_one_line(&error)
            ))
        })?;
        Ok(Self {
            label: Label::run(run.clone()).cluster(&request.network),
            copies: Arc::new(Copies::new(folder.copies())),
            folder,
            folder_entry,
            processes_entry: LedgerEntry::record(ledger, BACKEND, PROCESSES, &request.network)?,
            pool,
            spawner,
            sandbox: sandbox.into(),
            supervision,
            nodes: PlacedNodes::default(),
            removed: Arc::default(),
        })
    }

    /// Runs blocking `work` on a stopped node. The work continues and keeps the lock if the future is dropped.
    async fn while_stopped<T: Send + 'static>(
        &self,
        action: NodeAction,
        name: &NodeName,
        work: impl FnOnce(&Node) -> Result<T, DynError> + Send + 'static,
    ) -> Result<T, ProviderError> {
        let work = |node: Arc<Node>, lock: NodeLock| async move {
            node.check_stopped().await?;
            node.blocking(move |node| {
                let _lock = lock;
                work(node)
            })
            .await
        };
        self.nodes.locked(action, name, work).await
    }

    /// Like [`LocalControl::while_stopped`], for `work` that changes the data folder. A power loss never undoes that.
    async fn change_data<T: Send + 'static>(
        &self,
        action: NodeAction,
        name: &NodeName,
        work: impl FnOnce(&Node) -> Result<T, DynError> + Send + 'static,
    ) -> Result<T, ProviderError> {
        let work = |node: &Node| node.forget_writes().and_then(|()| work(node));
        self.while_stopped(action, name, work).await
    }

    /// Runs blocking `work` on the supervisor of a node.
    async fn supervised<T: Send + 'static>(
        &self,
        permit: &Permit,
        work: impl FnOnce(&Supervisor) -> Result<T, DynError> + Send + 'static,
    ) -> Result<T, ProviderError> {
        let (operation, kind) = (permit.operation(), self.supervision);
        let work = move |node: &Node| {
            let supervisor = supervision::require(kind.zip(node.supervisor()), operation)?;
            work(&supervisor)
        };
        let work = |node: Arc<Node>, _| async move { node.blocking(work).await };
        self.nodes.operate(permit, work).await
    }

    /// Runs blocking `work` on the copies of `source`. The work continues if the future is dropped, and the teardown waits for it.
    async fn with_copies(
        &self,
        operation: Operation,
        source: &NodeName,
        work: impl FnOnce(&Copies, &NodeName) -> Result<(), DynError> + Send + 'static,
    ) -> Result<(), ProviderError> {
        let (copies, node) = (Arc::clone(&self.copies), source.clone());
        let in_use = Arc::clone(&self.removed).lock_owned().await;
        let done = spawn_blocking(move || {
            let _in_use = in_use;
            work(&copies, &node)
        });
        let done = done.await.unwrap_or_else(|error| Err(error.into()));
        done.map_err(|error| NodeAction::Operate(operation).failed(source, error))
    }

    /// Closes the cluster and ends all its processes. Returns the remaining ones.
    async fn end_processes(&self) -> Vec<String> {
        // Nodes that are asked to stop may end first because their peers are gone.
        for process in self.nodes.all().iter().filter_map(|node| node.process()) {
            process.expect_end();
        }
        self.kill_all(|node| node.shutdown().is_none());
        let mut left = self.nodes.end_all(Node::end).await;
        let nodes = self.nodes.all();
        let labels = nodes.iter().map(|node| &node.label);
        let label = self.label.clone().including(labels);
        match spawn_blocking(move || survivors::end_all(&label, KILLED_WITHIN)).await {
            Ok(sweep) => left.extend(sweep.left),
            Err(error) => left.push(format!("cannot search for remaining processes: {error}")),
        }
        for node in &nodes {
            node.release();
        }
        left
    }

    /// Ends the relays and frees the disks, also if a report keeps the cluster.
    async fn release_namespaces(&self) {
        let Some(sandbox) = self.sandbox.lock().take() else {
            return;
        };
        let nodes = self.nodes.all();
        let release = move || {
            for node in nodes {
                node.leave_sandbox();
            }
            drop(sandbox);
        };
        // The kernel takes a moment for each, and releases them anyway when the harness ends.
        let _ = spawn_blocking(release).await;
    }

    async fn remove_folder(&self) -> Vec<String> {
        let root = self.folder.root.clone();
        let run = self.folder_entry.run().clone();
        match spawn_blocking(move || folder::remove_marked(&root, &run)).await {
            Ok(Ok(_)) => Vec::new(),
            Ok(Err(error)) => vec![in_one_line(&error)],
            Err(error) => vec![format!("{}: {error}", self.folder.root.display())],
        }
    }

    fn kill_all(&self, is_wanted: fn(&Node) -> bool) {
        let nodes = self.nodes.all();
        let wanted = nodes.iter().filter(|node| is_wanted(node));
        for process in wanted.filter_map(|node| node.process()) {
            process.kill();
        }
    }
}

#[async_trait]
impl NodeOperations for LocalControl {
    async fn start(&self, permit: &Permit) -> Result<Instance, ProviderError> {
        self.nodes
            .operate(permit, |node, _| node.start(&self.spawner))
            .await
    }

    async fn stop(&self, permit: &Permit, grace: Duration) -> Result<StopReport, ProviderError> {
        self.nodes.operate(permit, |node, _| node.stop(grace)).await
    }

    async fn kill(&self, permit: &Permit) -> Result<(), ProviderError> {
        self.nodes.operate(permit, |node, _| node.kill()).await
    }

    async fn pause(&self, permit: &Permit) -> Result<(), ProviderError> {
        self.nodes
            .operate(permit, |node, _| node.pause_or_resume(Transition::PAUSE))
            .await
    }

    async fn resume(&self, permit: &Permit) -> Result<(), ProviderError> {
        self.nodes
            .operate(permit, |node, _| node.pause_or_resume(Transition::RESUME))
            .await
    }

    async fn save_data(&self, permit: &Permit, label: &str) -> Result<(), ProviderError> {
        let (copies, label) = (self.copies.clone(), label.to_owned());
        let save = move |node: &Node| copies.save(&node.name, &label, &node.data());
        let action = NodeAction::Operate(permit.operation());
        self.while_stopped(action, permit.name(), save).await
    }

    async fn restore_data(
        &self,
        permit: &Permit,
        label: &str,
        source: &NodeName,
    ) -> Result<(), ProviderError> {
        let (copies, label, source) = (self.copies.clone(), label.to_owned(), source.clone());
        let restore = move |node: &Node| copies.restore(&label, &source, &node.data());
        let action = NodeAction::Operate(permit.operation());
        self.change_data(action, permit.name(), restore).await
    }

    async fn log_tail(&self, name: &NodeName, lines: usize) -> Result<LogTail, ProviderError> {
        let action = NodeAction::Operate(Operation::ReadLogs);
        let tail = self.nodes.find(action, name)?.log_tail(lines).await;
        tail.map_err(|error| action.failed(name, error))
    }
}

#[async_trait]
impl NodeControl for LocalControl {
    async fn place(&self, name: &NodeName, ports: &[PortSpec]) -> Result<Placement, ProviderError> {
        let label = self.label.clone().node(name);
        let node = Node::new(name.clone(), self.folder.node(name), label);
        self.nodes.insert(name, node)?;
        let pool = self.pool.clone();
        let ports = ports.to_vec();
        let sandbox = self.sandbox.lock().clone();
        let supervision = self.supervision;
        let placed = self.while_stopped(NodeAction::Place, name, move |node| {
            node.create(sandbox.as_deref(), supervision)?;
            node.place(&pool, &ports)
        });
        placed.await.inspect_err(|_| self.nodes.remove(name))
    }

    async fn replace_ports(
        &self,
        name: &NodeName,
        ports: &[PortSpec],
    ) -> Result<Placement, ProviderError> {
        let (pool, ports) = (self.pool.clone(), ports.to_vec());
        self.while_stopped(NodeAction::Place, name, move |node| {
            let log = node.folder.log_file();
            node_log::remove(log).at(log)?;
            node.place(&pool, &ports)
        })
        .await
    }

    async fn configure(
        &self,
        name: &NodeName,
        files: &[ArtifactFile],
    ) -> Result<(), ProviderError> {
        let files = files.to_vec();
        let write = |node: Arc<Node>, lock: NodeLock| async move {
            node.blocking(move |node| {
                let _lock = lock;
                artifacts::write(&node.name, &node.folder.config(), &files)
            })
            .await
        };
        self.nodes.locked(NodeAction::Configure, name, write).await
    }

    async fn write_data(
        &self,
        name: &NodeName,
        files: &[ArtifactFile],
    ) -> Result<(), ProviderError> {
        let files = files.to_vec();
        let write = move |node: &Node| artifacts::add(&node.name, &node.data(), &files);
        self.change_data(NodeAction::Configure, name, write).await
    }

    fn set_shutdown(
        &self,
        name: &NodeName,
        shutdown: Option<Shutdown>,
    ) -> Result<(), ProviderError> {
        let node = self.nodes.find(NodeAction::Configure, name)?;
        node.set_shutdown(shutdown);
        Ok(())
    }

    async fn set_log_files(
        &self,
        name: &NodeName,
        patterns: &[String],
    ) -> Result<(), ProviderError> {
        let node = self.nodes.find(NodeAction::Configure, name)?;
        let selection = log_files::selection(&node.folder, patterns);
        node.log_files.select(selection).await;
        Ok(())
    }

    async fn read_log_files(&self, name: &NodeName) {
        if let Ok(node) = self.nodes.find(NodeAction::Collect, name) {
            node.log_files.read(&*node).await;
        }
    }

    async fn run(
        &self,
        name: &NodeName,
        command: &NodeCommand,
        output: &Path,
    ) -> Result<ExitReport, ProviderError> {
        let run = |node: Arc<Node>, _| node.run(&self.spawner, command.clone(), output.to_owned());
        self.nodes.locked(NodeAction::Launch, name, run).await?;
        Ok(self.exited(name).await)
    }

    async fn launch(
        &self,
        name: &NodeName,
        command: &NodeCommand,
    ) -> Result<Instance, ProviderError> {
        let launch = |node: Arc<Node>, _| node.launch(&self.spawner, command.clone());
        self.nodes.locked(NodeAction::Launch, name, launch).await
    }

    async fn exited(&self, name: &NodeName) -> ExitReport {
        match self.nodes.find(NodeAction::Launch, name) {
            Ok(node) => node.exited().await,
            // An unknown node never ends.
            Err(_) => std::future::pending().await,
        }
    }

    fn is_ending(&self, name: &NodeName) -> bool {
        let node = self.nodes.find(NodeAction::Launch, name).ok();
        let process = node.and_then(|node| node.process());
        process.is_some_and(|process| process.is_ending())
    }

    async fn foreign_listener(&self, name: &NodeName) -> Option<ForeignListener> {
        let node = self.nodes.find(NodeAction::Launch, name).ok()?;
        node.foreign_listener().await
    }

    async fn stray_listeners(&self, name: &NodeName) -> Vec<std::net::SocketAddr> {
        match self.nodes.find(NodeAction::Launch, name) {
            Ok(node) => node.stray_listeners().await.unwrap_or_default(),
            Err(_) => Vec::new(),
        }
    }

    fn network(&self) -> Option<Arc<dyn NetworkControl>> {
        self.sandbox.lock().as_ref()?.network()
    }

    async fn change_disk(&self, permit: &Permit, change: DiskChange) -> Result<(), ProviderError> {
        let change = move |node: &Node| {
            node.supervisor().map_or(Ok(()), |it| it.free_space())?;
            let changed = node
                .sandbox()
                .and_then(|sandbox| sandbox.change_disk(change));
            let unprepared = "it was started without support for disk faults; a step in Rust must declare Operation::LimitDisk";
            Ok(changed.ok_or(unprepared)??)
        };
        let change = |node: Arc<Node>, _| async move { node.blocking(change).await };
        self.nodes.operate(permit, change).await
    }

    async fn damage(
        &self,
        permit: &Permit,
        damage: &Damage,
        seed: u64,
    ) -> Result<String, ProviderError> {
        let damage = damage.clone();
        let name = permit.name().clone();
        let apply = move |node: &Node| {
            damage::apply(&node.data(), &damage, seed).map_err(|error| {
                if error.is::<FileError>() {
                    return error;
                }
                ProviderError::no_effect(Operation::DamageData, name, error.to_string()).into()
            })
        };
        let action = NodeAction::Operate(permit.operation());
        self.change_data(action, permit.name(), apply).await
    }

    async fn freeze_writes(&self, permit: &Permit) -> Result<(), ProviderError> {
        self.supervised(permit, |it| Ok(it.freeze()?)).await
    }

    async fn undo_writes(&self, permit: &Permit) -> Result<Option<String>, ProviderError> {
        self.supervised(permit, |it| supervision::undo(it, Loss::All))
            .await
    }

    async fn supervisor(&self, permit: &Permit) -> Result<Arc<Supervisor>, ProviderError> {
        let found = |node: Arc<Node>, _| async move {
            supervision::require(self.supervision.zip(node.supervisor()), permit.operation())
        };
        self.nodes.operate(permit, found).await
    }

    async fn interfere(&self, permit: &Permit, how: Interference) -> Result<(), ProviderError> {
        self.supervised(permit, move |it| supervision::interfere(it, how))
            .await
    }

    async fn changed_calls(&self, permit: &Permit) -> Result<u64, ProviderError> {
        let operation = permit.operation();
        self.supervised(permit, move |it| supervision::changed_calls(it, operation))
            .await
    }

    async fn export_data(
        &self,
        label: &str,
        source: &NodeName,
        archive: File,
    ) -> Result<(), ProviderError> {
        let label = label.to_owned();
        let export = move |copies: &Copies, node: &NodeName| copies.export(&label, node, archive);
        self.with_copies(Operation::SaveData, source, export).await
    }

    async fn import_data(
        &self,
        label: &str,
        source: &NodeName,
        archive: File,
    ) -> Result<(), ProviderError> {
        let label = label.to_owned();
        let import = move |copies: &Copies, node: &NodeName| copies.import(&label, node, archive);
        self.with_copies(Operation::RestoreData, source, import)
            .await
    }

    async fn halt(&self) -> Result<(), ProviderError> {
        ProviderError::check_nothing_left(self.end_processes().await)
    }

    async fn telling_lines(&self, name: &NodeName) -> Option<LogTail> {
        let node = self.nodes.find(NodeAction::Collect, name).ok()?;
        node.telling_lines().await.ok()
    }

    async fn collect(&self, node: &OwnedNode, target: &Path) -> Result<(), ProviderError> {
        let (name, target) = (node.name(), target.join("config"));
        let node = self.nodes.find(NodeAction::Collect, name)?;
        // Without data, which may be large, and without secrets.
        let copy = node.blocking(move |node| Ok(copy_public(&node.folder.config(), &target)?));
        copy.await
            .map_err(|error| NodeAction::Collect.failed(name, error))
    }

    async fn data_size(&self, node: &OwnedNode) -> Option<u64> {
        let action = NodeAction::Operate(Operation::SaveData);
        let node = self.nodes.find(action, node.name()).ok()?;
        let size = node.blocking(|node| Ok(crate::files::data_size(&node.data())?));
        size.await.ok()
    }

    async fn collect_data(&self, node: &OwnedNode, target: &Path) -> Result<(), ProviderError> {
        let name = node.name();
        let target = target.to_owned();
        let action = NodeAction::Operate(Operation::SaveData);
        let node = self.nodes.find(action, name)?;
        if node.data().join(PRIVATE_DATA_MARKER).exists() {
            return Ok(());
        }
        // A partial copy would look like lost data, and would leave no room for the reports on a full disk.
        let copy = node
            .blocking(move |node| Ok(replace_folder(&target, |to| copy_folder(&node.data(), to))?));
        copy.await.map_err(|error| action.failed(name, error))
    }

    async fn teardown(&self) -> Result<(), ProviderError> {
        let mut removed = self.removed.lock().await;
        if !*removed {
            let mut left = self.processes_entry.release(self.end_processes().await);
            self.release_namespaces().await;
            left.extend(self.folder_entry.release(self.remove_folder().await));
            ProviderError::check_nothing_left(left)?;
            *removed = true;
        }
        Ok(())
    }
}

/// Kills the processes and keeps the files, which `trellis clean` removes.
impl Drop for LocalControl {
    fn drop(&mut self) {
        if self.removed.try_lock().is_ok_and(|removed| *removed) {
            return;
        }
        self.kill_all(|_| true);
        warn!(
            folder = %self.folder.root.display(),
            "a cluster was dropped without a teardown: its processes are killed, its files are kept for `trellis clean`"
        );
    }
}
