//! Controls a cluster of containers or pods on any backend.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures::{StreamExt as _, stream};
use parking_lot::Mutex;
use tokio::fs;
use tracing::warn;
use trellis_domain::{NodeName, Operation, OwnedNode, Permit};
use trellis_logs::Selection;
use trellis_macros::async_trait;
use trellis_supervisor::Supervisor;

use super::{
    ContainerCluster, ContainerNode, NodeLock, NodeRun, PlacedNodes, Signal, StartRequest,
    container_logs::ContainerLogs, placed_nodes::CONCURRENT_ENDS_MAX, supervision,
};
use crate::{
    ArtifactFile, DynError, ExitReport, Instance, Interference, LogTail, Loss, NetworkControl,
    NodeAction, NodeCommand, NodeControl, NodeOperations, Placement, PortSpec, ProviderError,
    Shutdown, StopReport,
};

/// The [`NodeControl`] of a [`ContainerCluster`].
pub struct ContainerControl {
    cluster: Box<dyn ContainerCluster>,
    nodes: PlacedNodes<Node>,
    /// Whether everything was removed. Locked during the removal.
    removed: tokio::sync::Mutex<bool>,
}

struct Node {
    backend: Arc<dyn ContainerNode>,
    config: Mutex<NodeConfig>,
    /// Its data folder, unless it is a service that has none.
    data: OnceLock<PathBuf>,
    logs: ContainerLogs,
}

/// The command and files for the next start.
#[derive(Clone, Default)]
struct NodeConfig {
    command: Option<NodeCommand>,
    files: Vec<ArtifactFile>,
}

impl ContainerControl {
    /// Controls `cluster`, which has no nodes yet.
    pub fn new(cluster: impl ContainerCluster) -> Self {
        Self {
            cluster: Box::new(cluster),
            nodes: PlacedNodes::default(),
            removed: tokio::sync::Mutex::new(false),
        }
    }

    async fn for_each_node<F: Future<Output = ()>>(&self, work: impl Fn(Arc<Node>) -> F) {
        stream::iter(self.nodes.all())
            .for_each_concurrent(CONCURRENT_ENDS_MAX, work)
            .await;
    }

    /// Ends all containers together, so that none fails for the lack of another. Returns the errors.
    async fn end_all(&self) -> Vec<String> {
        self.for_each_node(|node| async move { node.logs.before_teardown().await })
            .await;
        // They are ended in several rounds, and those of a later one may end without their peers.
        if self.nodes.all().len() > CONCURRENT_ENDS_MAX {
            let expect = |node: Arc<Node>| async move {
                node.run().expect_end(node.backend.process()).await;
            };
            self.for_each_node(expect).await;
        }
        let (nodes, others) = tokio::join!(self.nodes.end_all(Node::end), self.cluster.halt());
        [nodes, others].concat()
    }

    /// Runs blocking `work` on the supervisor of a node.
    async fn supervised<T: Send + 'static>(
        &self,
        permit: &Permit,
        work: impl FnOnce(&Supervisor) -> Result<T, DynError> + Send + 'static,
    ) -> Result<T, ProviderError> {
        let work = |node: Arc<Node>, _| async move {
            let supervisor = node.backend.supervisor().await?;
            let supervisor = supervision::require(supervisor, permit.operation())?;
            tokio::task::spawn_blocking(move || work(&supervisor)).await?
        };
        self.nodes.operate(permit, work).await
    }

    async fn signal(&self, permit: &Permit, signal: Signal) -> Result<(), ProviderError> {
        let send = |node: Arc<Node>, _| async move {
            node.run().check_launched()?;
            // A pause would also stop the program that reads files in the container.
            let sending = node.backend.process().send(signal);
            let is_sent = node.logs.files.between_reads(sending).await?;
            is_sent.ok_or_else(|| "it is not running".into())
        };
        self.nodes.operate(permit, send).await
    }

    fn new_node(&self, name: &NodeName, ports: &[PortSpec]) -> Result<Node, DynError> {
        let backend = self.cluster.node(name, ports)?;
        for node in self.nodes.all() {
            let (other, host) = (node.run().node(), node.backend.host());
            if other != name && host == backend.host() {
                return Err(
                    format!("{other} has the same host name, {host}; choose another name").into(),
                );
            }
        }
        Ok(Node {
            logs: ContainerLogs::new(Arc::clone(&backend)),
            backend,
            config: Mutex::default(),
            data: OnceLock::new(),
        })
    }
}

impl Node {
    fn run(&self) -> &NodeRun {
        self.backend.process().run()
    }

    async fn start(self: Arc<Self>, is_launch: bool, lock: NodeLock) -> Result<Instance, DynError> {
        let NodeConfig { command, files } = self.config.lock().clone();
        let request = StartRequest {
            is_launch,
            command: command.ok_or("it was never launched")?,
            files,
        };
        // The first launch of one service starts all of them, so its files may already have new lines.
        let may_run = self.run().is_running() || is_launch && self.data.get().is_none();
        if !may_run {
            self.logs.finish().await;
        }
        if self.run().log().is_diverted() {
            return self.backend.clone().start(request, lock).await;
        }
        if !may_run {
            self.logs.before_start().await;
        }
        let instance = self.backend.clone().start(request, lock).await?;
        self.logs.files.open().await;
        // Ends with the container, which the teardown ends.
        tokio::spawn(async move { self.logs.follow().await });
        Ok(instance)
    }

    async fn end(self: Arc<Self>) -> Result<(), DynError> {
        self.run().end(self.backend.process()).await
    }
}

#[async_trait]
impl NodeOperations for ContainerControl {
    async fn start(&self, permit: &Permit) -> Result<Instance, ProviderError> {
        let start = |node: Arc<Node>, lock| node.start(false, lock);
        self.nodes.operate(permit, start).await
    }

    async fn stop(&self, permit: &Permit, grace: Duration) -> Result<StopReport, ProviderError> {
        self.nodes
            .operate(permit, |node, _| async move {
                node.logs.before_stop().await;
                let stopped = node.run().stop(node.backend.process(), grace).await;
                node.logs.read().await;
                stopped
            })
            .await
    }

    async fn own_stop_grace(&self, node: &NodeName) -> Option<Duration> {
        let node = self.nodes.find(NodeAction::Operate(Operation::Stop), node);
        node.ok()?.backend.process().own_stop_grace().await
    }

    async fn kill(&self, permit: &Permit) -> Result<(), ProviderError> {
        self.nodes
            .operate(permit, |node, _| async move {
                node.logs.before_kill().await;
                let killed = node.run().kill(node.backend.process()).await;
                node.logs.read().await;
                killed
            })
            .await
    }

    async fn pause(&self, permit: &Permit) -> Result<(), ProviderError> {
        self.signal(permit, Signal::Pause).await
    }

    async fn resume(&self, permit: &Permit) -> Result<(), ProviderError> {
        self.signal(permit, Signal::Resume).await
    }

    async fn save_data(&self, permit: &Permit, label: &str) -> Result<(), ProviderError> {
        self.nodes
            .operate(permit, |node, lock| async move {
                node.run().check_stopped()?;
                let saved = node.backend.clone().save_data(label.to_owned(), lock);
                // A read of an ended pod needs its volume too.
                node.logs.files.between_reads(saved).await
            })
            .await
    }

    async fn restore_data(
        &self,
        permit: &Permit,
        label: &str,
        source: &NodeName,
    ) -> Result<(), ProviderError> {
        let (label, source) = (label.to_owned(), source.clone());
        self.nodes
            .operate(permit, |node, lock| async move {
                node.run().check_stopped()?;
                node.logs.finish().await;
                node.backend.clone().restore_data(label, source, lock).await
            })
            .await
    }

    async fn log_tail(&self, name: &NodeName, lines: usize) -> Result<LogTail, ProviderError> {
        let action = NodeAction::Operate(Operation::ReadLogs);
        let node = self.nodes.find(action, name)?;
        if let Some(pending) = node.backend.pending(lines).await {
            return Ok(pending);
        }
        let tail = node.run().log_tail(lines).await;
        tail.map_err(|error| action.failed(name, error))
    }
}

#[async_trait]
impl NodeControl for ContainerControl {
    async fn place(&self, name: &NodeName, ports: &[PortSpec]) -> Result<Placement, ProviderError> {
        let node = self.new_node(name, ports);
        let node = node.map_err(|error| NodeAction::Place.failed(name, error))?;
        self.nodes.insert(name, node)?;
        let place = |node: Arc<Node>, _| async move {
            let placement = node.backend.place().await?;
            if placement.data_dir.parent().is_some() {
                node.data.get_or_init(|| placement.data_dir.clone());
            }
            Ok(placement)
        };
        self.nodes.locked(NodeAction::Place, name, place).await
    }

    async fn configure(
        &self,
        name: &NodeName,
        files: &[ArtifactFile],
    ) -> Result<(), ProviderError> {
        check_paths(name, files)?;
        let store = |node: Arc<Node>, _| async move {
            node.backend.check_files(files)?;
            node.config.lock().files = files.to_vec();
            Ok(())
        };
        self.nodes.locked(NodeAction::Configure, name, store).await
    }

    async fn write_data(
        &self,
        name: &NodeName,
        files: &[ArtifactFile],
    ) -> Result<(), ProviderError> {
        check_paths(name, files)?;
        let store = |node: Arc<Node>, _| async move { node.backend.write_data(files) };
        self.nodes.locked(NodeAction::Configure, name, store).await
    }

    fn set_shutdown(
        &self,
        name: &NodeName,
        shutdown: Option<Shutdown>,
    ) -> Result<(), ProviderError> {
        let node = self.nodes.find(NodeAction::Configure, name)?;
        node.run().set_shutdown(shutdown);
        Ok(())
    }

    async fn set_log_files(
        &self,
        name: &NodeName,
        patterns: &[String],
    ) -> Result<(), ProviderError> {
        let node = self.nodes.find(NodeAction::Configure, name)?;
        let data = node.data.get();
        let home = data.and_then(|it| it.parent()).unwrap_or(Path::new("/"));
        let selection = Selection::new(home.to_owned(), data.cloned(), patterns);
        node.logs.files.select(selection).await;
        Ok(())
    }

    async fn read_log_files(&self, name: &NodeName) {
        if let Ok(node) = self.nodes.find(NodeAction::Collect, name) {
            node.logs.read().await;
        }
    }

    async fn run(
        &self,
        name: &NodeName,
        command: &NodeCommand,
        output: &Path,
    ) -> Result<ExitReport, ProviderError> {
        let node = self.nodes.find(NodeAction::Launch, name)?;
        node.run().log().divert(Some(output.to_owned()));
        node.backend.set_preparing(true);
        let launched = self.launch(name, command).await;
        node.backend.set_preparing(false);
        let report = match launched {
            Ok(_) => Ok(node.run().exited().await),
            Err(error) => Err(error),
        };
        node.run().log().divert(None);
        report
    }

    async fn launch(
        &self,
        name: &NodeName,
        command: &NodeCommand,
    ) -> Result<Instance, ProviderError> {
        let launch = |node: Arc<Node>, lock| async move {
            // A refused second launch must not replace the command.
            if node.config.lock().command.is_some() {
                node.run().check_stopped()?;
            }
            node.config.lock().command = Some(command.clone());
            node.start(true, lock).await
        };
        self.nodes.locked(NodeAction::Launch, name, launch).await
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
            supervision::require(node.backend.supervisor().await?, permit.operation())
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

    fn is_disrupted(&self, name: &NodeName) -> bool {
        let node = self.nodes.find(NodeAction::Launch, name);
        node.is_ok_and(|node| node.run().is_disrupted())
    }

    async fn exited(&self, name: &NodeName) -> ExitReport {
        match self.nodes.find(NodeAction::Launch, name) {
            Ok(node) => node.run().exited().await,
            // An unknown node never ends.
            Err(_) => std::future::pending().await,
        }
    }

    async fn rebuilt_image(&self, name: &NodeName) -> Option<String> {
        let node = self.nodes.find(NodeAction::Collect, name).ok()?;
        node.backend.rebuilt_image().await
    }

    fn network(&self) -> Option<Arc<dyn NetworkControl>> {
        self.cluster.network()
    }

    async fn gateway(&self) -> Option<std::net::IpAddr> {
        self.cluster.gateway().await
    }

    fn log_error(&self, name: &NodeName) -> Option<String> {
        let node = self.nodes.find(NodeAction::Collect, name).ok()?;
        node.run().log_error()
    }

    async fn halt(&self) -> Result<(), ProviderError> {
        self.for_each_node(|node| async move { node.logs.before_stop().await })
            .await;
        let errors = self.end_all().await;
        self.for_each_node(|node| async move { node.logs.read().await })
            .await;
        ProviderError::check_nothing_left(errors)
    }

    async fn collect(&self, node: &OwnedNode, target: &Path) -> Result<(), ProviderError> {
        let (action, name) = (NodeAction::Collect, node.name());
        let files = self.nodes.find(action, name)?.config.lock().files.clone();
        let folder = target.join("config");
        let written = write_public(&folder, &files).await;
        written.map_err(|error| action.failed(name, format!("{}: {error}", folder.display())))?;
        let collected = self.cluster.collect(target.parent().unwrap_or(target));
        collected.await.map_err(|error| action.failed(name, error))
    }

    async fn teardown(&self) -> Result<(), ProviderError> {
        let mut removed = self.removed.lock().await;
        if !*removed {
            // The removal also ends the containers that are left.
            let errors = self.end_all().await;
            let left = self.cluster.remove().await;
            if !left.is_empty() {
                return ProviderError::check_nothing_left([left, errors].concat());
            }
            *removed = true;
        }
        Ok(())
    }
}

/// Only warns, because the removal is asynchronous.
impl Drop for ContainerControl {
    fn drop(&mut self) {
        if !*self.removed.get_mut() {
            let cluster = self.cluster.name();
            warn!(%cluster, "a cluster was dropped without a teardown; remove it with `trellis clean`");
        }
    }
}

fn check_paths(node: &NodeName, files: &[ArtifactFile]) -> Result<(), ProviderError> {
    let outside = files.iter().find(|file| file.relative_path().is_none());
    outside.map_or(Ok(()), |outside| {
        let (node, path) = (node.clone(), outside.path.clone());
        Err(ProviderError::PathEscape { node, path })
    })
}

/// Writes the files without secrets to `folder`.
pub(crate) async fn write_public(folder: &Path, files: &[ArtifactFile]) -> io::Result<()> {
    const READ_BY_OTHERS: u32 = 0o044;
    for file in files {
        if file.mode.bits() & READ_BY_OTHERS != 0 {
            let path = folder.join(file.relative_path().unwrap_or_default());
            fs::create_dir_all(path.parent().unwrap_or(folder)).await?;
            fs::write(path, &file.content).await?;
        }
    }
    Ok(())
}
