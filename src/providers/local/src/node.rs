//! One node: its ports, its folder, and its current process. `stop` requests the end of the process, and `exit` handles it.
//!
//! Each method that changes the node requires its lock in `PlacedNodes`, so operations on one node never overlap, even if a future is dropped.

mod exit;
mod stop;

use std::{
    collections::BTreeMap, net::SocketAddr, path::PathBuf, process::Command, sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use tokio::sync::watch;
use tracing::debug;
use trellis_bootstrap::{
    DynError, ExitReport, ForeignListener, Instance, LogTail, NodeCommand, NodePort, Placement,
    PortSpec, ProviderError, Shutdown,
    backend::{exit_status::describe, supervision::Supervision},
    in_one_line,
};
use trellis_domain::{EndpointName, NodeName};
use trellis_logs::{LogFiles, node_log};
use trellis_supervisor::Supervisor;

use crate::{
    environment,
    errors::BACKEND,
    files::At as _,
    folder::NodeFolder,
    label::Label,
    listeners::{self, TcpPort},
    log_files,
    members::Transition,
    ports::{HeldPort, PortPool, has_listener},
    process::{Process, Watched},
    sandbox::{NodeSandbox, Sandbox},
    segments::{self, Segment},
    spawner::Spawner,
};

/// The deadline for a killed process to end; only a hanging disk delays it.
pub(crate) const KILLED_WITHIN: Duration = Duration::from_secs(10);

/// The deadline for the processes of a node to pause or resume.
const PAUSED_WITHIN: Duration = Duration::from_secs(10);

/// A placed node.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) name: NodeName,
    pub(crate) folder: NodeFolder,
    pub(crate) label: Label,
    pub(crate) log_files: LogFiles,
    state: Mutex<State>,
    /// How the current process ended, if that was not requested.
    report: watch::Sender<Option<ExitReport>>,
}

#[derive(Debug, Default)]
struct State {
    ports: BTreeMap<EndpointName, HeldPort>,
    /// The TCP ports at the last start.
    tcp_ports: Vec<TcpPort>,
    sandbox: Option<Arc<NodeSandbox>>,
    /// Traces all its starts, if faults need that.
    supervisor: Option<Arc<Supervisor>>,
    command: Option<NodeCommand>,
    starts: u32,
    process: Option<Arc<Process>>,
    shutdown: Option<Shutdown>,
    /// The shared memory that its ended processes have left.
    segments: Vec<Segment>,
}

/// One start of a process in the place of a node.
struct Start {
    command: NodeCommand,
    log: PathBuf,
    number: u32,
    supervisor: Option<Arc<Supervisor>>,
}

impl State {
    fn hand_over_ports(&mut self) {
        self.ports.values_mut().for_each(HeldPort::release_for_node);
        let addresses = self.ports.values().filter_map(HeldPort::tcp_address);
        let port = |address| TcpPort {
            address,
            was_taken: has_listener(address),
        };
        self.tcp_ports = addresses.map(port).collect();
    }
}

impl Node {
    /// A node without ports and folders; `label` identifies its processes.
    pub(crate) fn new(name: NodeName, folder: NodeFolder, label: Label) -> Self {
        let log = folder.log_file().to_owned();
        Self {
            log_files: LogFiles::new(log, log_files::selection(&folder, &[])),
            name,
            folder,
            label,
            state: Mutex::default(),
            report: watch::Sender::new(None),
        }
    }

    /// Creates its folders, its namespaces in `sandbox`, and its supervisor. Blocks.
    pub(crate) fn create(
        &self,
        sandbox: Option<&Sandbox>,
        supervision: Option<Supervision>,
    ) -> Result<(), DynError> {
        self.folder.create()?;
        std::fs::create_dir_all(trellis_bootstrap::shared_folder(&self.folder.data()))?;
        let own = sandbox.map(|sandbox| sandbox.add(&self.name, &self.folder.data()));
        self.state.lock().sandbox = own.transpose()?.map(Arc::new);
        let supervisor = supervision.map(|it| {
            let mut scope = it.scope(self.folder.data());
            scope.has_home = true;
            Supervisor::start(scope)
        });
        self.state.lock().supervisor = supervisor.transpose()?.map(Arc::new);
        Ok(())
    }

    pub(crate) fn supervisor(&self) -> Option<Arc<Supervisor>> {
        self.state.lock().supervisor.clone()
    }

    /// Makes all its writes so far durable. Blocks.
    pub(crate) fn forget_writes(&self) -> Result<(), DynError> {
        Ok(self.supervisor().map_or(Ok(()), |it| it.forget())?)
    }

    pub(crate) fn sandbox(&self) -> Option<Arc<NodeSandbox>> {
        self.state.lock().sandbox.clone()
    }

    /// Releases its namespaces. Blocks.
    pub(crate) fn leave_sandbox(&self) {
        self.state.lock().sandbox = None;
    }

    /// Its data folder, as a path for the harness.
    pub(crate) fn data(&self) -> PathBuf {
        let on_disk = self.sandbox().and_then(|sandbox| sandbox.data());
        on_disk.unwrap_or_else(|| self.folder.data())
    }

    /// Reserves ports; replaces earlier ones. Blocks.
    pub(crate) fn place(&self, pool: &PortPool, ports: &[PortSpec]) -> Result<Placement, DynError> {
        let published = self.sandbox().and_then(|it| it.publish(pool, ports));
        Ok(Placement {
            ports: published.unwrap_or_else(|| self.reserve(pool, ports))?,
            config_dir: self.folder.config(),
            data_dir: self.folder.data(),
        })
    }

    fn reserve(
        &self,
        pool: &PortPool,
        ports: &[PortSpec],
    ) -> Result<BTreeMap<EndpointName, NodePort>, DynError> {
        let mut held = BTreeMap::new();
        let mut placed = BTreeMap::new();
        let no_port = |(spec, detail): (&PortSpec, _)| ProviderError::NoPort {
            node: self.name.clone(),
            endpoint: spec.endpoint.to_string(),
            detail,
        };
        for (spec, port) in pool.reserve_all(ports).map_err(no_port)? {
            let listen = SocketAddr::new(pool.host, port.number());
            placed.insert(spec.endpoint.clone(), NodePort::at(listen, spec.scheme));
            held.insert(spec.endpoint.clone(), port);
        }
        // The old ports are released after the new ones are reserved, so that none is reused.
        self.state.lock().ports = held;
        Ok(placed)
    }

    /// Releases the ports, the supervisor and the shared memory of a node that never starts again.
    pub(crate) fn release(&self) {
        let mut state = self.state.lock();
        state.ports.clear();
        state.supervisor = None;
        segments::remove(&std::mem::take(&mut state.segments));
    }

    /// The current or last process.
    pub(crate) fn process(&self) -> Option<Arc<Process>> {
        self.state.lock().process.clone()
    }

    fn running(&self) -> Option<Arc<Process>> {
        self.process().filter(|process| process.end().is_none())
    }

    /// Fails if the node is running.
    pub(crate) async fn check_stopped(&self) -> Result<(), DynError> {
        let Some(process) = self.running() else {
            return Ok(());
        };
        if self.report.borrow().is_none() {
            return Err(format!("it is running as {}", process.label()).into());
        }
        // The end was reported already, so this wait is short.
        process.wait_for_end().await;
        Ok(())
    }

    /// Starts the node with a new command.
    pub(crate) async fn launch(
        self: Arc<Self>,
        spawner: &Spawner,
        command: NodeCommand,
    ) -> Result<Instance, DynError> {
        check_program(&command)?;
        // A refused launch must not replace the command.
        self.check_stopped().await?;
        self.state.lock().command = Some(command);
        self.start(spawner).await
    }

    /// Starts the node with the command of its last launch.
    pub(crate) async fn start(self: Arc<Self>, spawner: &Spawner) -> Result<Instance, DynError> {
        self.check_stopped().await?;
        let (command, number) = {
            let mut state = self.state.lock();
            let command = state.command.clone();
            state.starts += 1;
            (command, state.starts)
        };
        let start = Start {
            command: command.ok_or("it was never launched")?,
            log: self.folder.log_file().to_owned(),
            number,
            supervisor: self.supervisor(),
        };
        self.begin(spawner, start).await
    }

    /// Starts `command` in the place of the node, with its output in `output`. It is not traced, so its writes are durable.
    pub(crate) async fn run(
        self: Arc<Self>,
        spawner: &Spawner,
        command: NodeCommand,
        output: PathBuf,
    ) -> Result<Instance, DynError> {
        check_program(&command)?;
        self.check_stopped().await?;
        self.blocking(Self::forget_writes).await?;
        let start = Start {
            command,
            log: output,
            number: 1,
            supervisor: None,
        };
        self.begin(spawner, start).await
    }

    async fn begin(self: Arc<Self>, spawner: &Spawner, start: Start) -> Result<Instance, DynError> {
        let is_init = start.log != self.folder.log_file();
        let child = self.spawn(spawner, start).await;
        let watched = child.inspect_err(|_| {
            // A port conflict does not matter, because the node did not start.
            self.reclaim_ports();
        })?;
        let process = watched.process();
        let instance = Instance {
            label: process.label(),
            addresses: BTreeMap::new(),
        };
        debug!(node = %self.name, instance = %instance.label, "node process started");
        self.report.send_replace(None);
        self.state.lock().process = Some(process);
        // Ends with the process, which the teardown ends.
        tokio::spawn(self.clone().watch(watched, is_init));
        if !is_init {
            tokio::spawn(async move { self.log_files.follow(&*self).await });
        }
        Ok(instance)
    }

    async fn spawn(self: &Arc<Self>, spawner: &Spawner, start: Start) -> Result<Watched, DynError> {
        self.log_files.skip_existing(&**self).await;
        self.log_files.open().await;
        self.state.lock().hand_over_ports();
        let (node, command) = (self.clone(), start.command.clone());
        let watched = spawner.spawn(self.label.mark(), move || node.assemble(&start));
        watched.await?.map_err(|error| {
            let program = environment::program(&command);
            let hint = environment::hint(&command, &error);
            let error = in_one_line(&error);
            format!("{} did not run; {hint}: {error}", program.display()).into()
        })
    }

    /// Opens the log and builds the command. Blocks.
    fn assemble(&self, start: &Start) -> Result<Command, DynError> {
        let (command, path) = (&start.command, &start.log);
        let log = node_log::open(path, start.number).at(path)?;
        let mut command =
            environment::assemble(command, &self.folder, &self.label, &log).at(path)?;
        if let Some(sandbox) = self.sandbox() {
            sandbox.enter(&mut command)?;
        }
        if let Some(supervisor) = &start.supervisor {
            supervisor.prepare(&mut command);
        }
        Ok(command)
    }

    /// Pauses or resumes all processes of the node, and confirms their state.
    pub(crate) async fn pause_or_resume(
        self: Arc<Self>,
        transition: Transition,
    ) -> Result<(), DynError> {
        let process = self.launched()?;
        self.blocking(move |node| {
            let supervisor = node.supervisor();
            let applied =
                transition.apply(&process, &node.label, supervisor.as_deref(), PAUSED_WITHIN);
            if !process.has_ended() {
                return applied;
            }
            let status = process.end().map(|it| format!(" ({})", describe(it)));
            let status = status.unwrap_or_default();
            Err(format!("{} has ended{status}", process.label()).into())
        })
        .await
    }

    /// Another process that listens on one of its ports.
    pub(crate) async fn foreign_listener(self: Arc<Self>) -> Option<ForeignListener> {
        let leader = self.running()?.pid;
        let ports = self.state.lock().tcp_ports.clone();
        let found = self.blocking(move |node| Ok(listeners::foreign(&ports, leader, &node.label)));
        found.await.ok()?
    }

    /// Where it listens instead of on its ports.
    pub(crate) async fn stray_listeners(self: Arc<Self>) -> Option<Vec<SocketAddr>> {
        let leader = self.running()?.pid;
        let ports = self.state.lock().tcp_ports.clone();
        let found =
            self.blocking(move |node| Ok(listeners::elsewhere(&ports, leader, &node.label)));
        found.await.ok()
    }

    /// The last `lines` lines of its log.
    pub(crate) async fn log_tail(self: &Arc<Self>, lines: usize) -> Result<LogTail, DynError> {
        self.blocking(move |node| {
            let log = node.folder.log_file();
            Ok(node_log::tail(log, lines).at(log)?)
        })
        .await
    }

    /// Runs blocking work on a separate thread.
    pub(crate) async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> Result<T, DynError> + Send + 'static,
    ) -> Result<T, DynError> {
        let node = self.clone();
        let result = tokio::task::spawn_blocking(move || work(&node)).await;
        result.unwrap_or_else(|error| match error.try_into_panic() {
            Ok(panic) => std::panic::resume_unwind(panic),
            Err(_) => Err("the runtime is shutting down".into()),
        })
    }
}

fn check_program(command: &NodeCommand) -> Result<(), DynError> {
    if command.program.is_some() {
        return Ok(());
    }
    let Some(image) = &command.image else {
        return Err("its application has neither `program` nor `image`; set one of them".into());
    };
    let detail = format!(
        "its application has only the image {image:?}, and the backend {BACKEND:?} runs programs"
    );
    Err(detail.into())
}
