//! A cluster for tests, with permits for all operations.

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::{Duration, Instant},
};

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};
use trellis_bootstrap::{
    Address, ArtifactFile, ClusterRequest, Deployer, Instance, NodeCommand, NodeControl, Placement,
    PortSpec, RunLedger, StopReport, log_file,
};
use trellis_domain::{
    Capability, Endpoint, NodeInventory, NodeName, NodeSighting, NodeState, Operation, OptIns,
    Origin, OwnedNode, Permit,
};

/// Longer than any wait on a busy machine.
pub const SOON: Duration = Duration::from_mins(1);

/// The file of a node with its run id.
pub(crate) const RUN: &str = "run";

/// A deployer, and the path of [`program`](crate::program).
#[derive(Clone)]
pub struct Backend {
    /// The deployer.
    pub deployer: Arc<dyn Deployer>,
    /// The path of the program.
    pub program: PathBuf,
}

impl Backend {
    /// Whether the backend is installed, and the calling test [is selected](is_selected). Otherwise it is skipped.
    ///
    /// # Panics
    /// In CI, where all backends are required.
    pub async fn is_available(&self) -> bool {
        let checked = self.deployer.check().await;
        if let Err(error) = &checked {
            skip(&error.to_string());
        }
        checked.is_ok() && is_selected()
    }
}

/// Whether the calling test is to run, rather than left to a part of `.ci/full`.
pub fn is_selected() -> bool {
    crate::skip::is_selected()
}

/// Reports that a test cannot run on this machine.
///
/// # Panics
/// In CI, where all tests must run.
pub fn skip(reason: &str) {
    crate::skip::skip(reason);
}

/// A cluster.
pub struct TestCluster {
    /// Its backend.
    pub backend: Backend,
    /// The folder of all its files.
    pub home: tempfile::TempDir,
    /// The folder of the cluster.
    pub folder: PathBuf,
    /// Its ledger.
    pub ledger: Arc<RunLedger>,
    /// The control of its nodes.
    pub control: Arc<dyn NodeControl>,
}

/// A node that runs [`program`](crate::program).
#[derive(Debug, Clone)]
pub struct TestNode {
    /// The address for the harness.
    pub address: Address,
    /// The address for other nodes.
    pub peer_address: Address,
    run: String,
}

impl TestCluster {
    /// Opens an empty cluster in a new run.
    ///
    /// # Panics
    /// When the backend cannot be used.
    pub async fn new(backend: Backend) -> Self {
        let home = tempfile::tempdir().unwrap();
        let run = unique("test").parse().unwrap();
        let ledger = Arc::new(RunLedger::open(home.path(), run).unwrap());
        let folder = home.path().join("cluster");
        let request = request(&ledger, &folder, &home.path().join("logs"));
        let control = backend.deployer.open(request).await.unwrap();
        Self {
            backend,
            home,
            folder,
            ledger,
            control,
        }
    }

    /// Places and launches a node, and waits until it answers.
    ///
    /// # Panics
    /// When any of it fails.
    pub async fn launch(&self, name: &str, files: &[ArtifactFile], mode: &str) -> TestNode {
        let name = node(name);
        let placement = self.control.place(&name, &[http()]).await.unwrap();
        let run = self.ledger.run().as_str();
        let files = [files, &[ArtifactFile::new(RUN, run)]].concat();
        self.control.configure(&name, &files).await.unwrap();
        let command = serve(&self.backend.program, &placement, mode);
        let instance = self.control.launch(&name, &command).await.unwrap();
        let running = TestNode::new(run, &placement, &instance);
        running.ask("ping").await;
        running
    }

    /// Starts a stopped node.
    ///
    /// # Panics
    /// When it does not start.
    pub async fn start(&self, name: &str, before: &TestNode) -> TestNode {
        let permit = permit(name, Operation::Start);
        let instance = self.control.start(&permit).await.unwrap();
        let address = instance.addresses.into_values().next();
        let running = TestNode {
            address: address.unwrap_or_else(|| before.address.clone()),
            ..before.clone()
        };
        running.ask("ping").await;
        running
    }

    /// Stops a node.
    ///
    /// # Panics
    /// When it is not stopped.
    pub async fn stop(&self, name: &str, grace: Duration) -> StopReport {
        let permit = permit(name, Operation::Stop);
        self.control.stop(&permit, grace).await.unwrap()
    }

    /// The last lines of a node's log.
    ///
    /// # Panics
    /// When it cannot be read.
    pub async fn log(&self, name: &str) -> Vec<String> {
        self.control.log_tail(&node(name), 50).await.unwrap().lines
    }

    /// The log file of a node.
    pub fn log_file(&self, name: &str) -> PathBuf {
        log_file(&self.home.path().join("logs"), &node(name))
    }
}

impl TestNode {
    /// A launched node of `run`.
    pub(crate) fn new(run: &str, placement: &Placement, instance: &Instance) -> Self {
        let peer_address = placement.ports[&http().endpoint].address.clone();
        let address = instance.addresses.get(&http().endpoint);
        Self {
            address: address.unwrap_or(&peer_address).clone(),
            peer_address,
            run: run.to_owned(),
        }
    }

    /// Sends a request until the node answers.
    ///
    /// # Panics
    /// When it does not.
    pub async fn ask(&self, request: &str) -> String {
        ask_until_answered(&self.address.to_string(), request).await
    }

    /// Sends a request once.
    ///
    /// # Errors
    /// No answer.
    pub async fn try_ask(&self, request: &str) -> std::io::Result<String> {
        ask(&self.address.to_string(), request).await
    }

    /// Whether the node answers in time. An answer of another node on the same port does not count.
    pub(crate) async fn answers_within(&self, within: Duration) -> bool {
        answers_within(&self.address.to_string(), &self.run, within).await
    }
}

/// Whether a node of `run` answers at `address`.
pub(crate) async fn answers_within(address: &str, run: &str, within: Duration) -> bool {
    let request = format!("config {RUN}");
    let answer = tokio::time::timeout(within, ask(address, &request)).await;
    answer.is_ok_and(|answer| answer.is_ok_and(|answer| answer == run))
}

/// Sends a line to `address` until it is answered.
///
/// # Panics
/// When it is not.
pub async fn ask_until_answered(address: &str, request: &str) -> String {
    let deadline = Instant::now() + SOON;
    loop {
        match ask(address, request).await {
            Ok(answer) if !answer.is_empty() => return answer,
            other => assert!(
                Instant::now() < deadline,
                "no answer to {request:?}: {other:?}"
            ),
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Sends a line to `address` and returns the answer. It is empty if only a proxy listens.
///
/// # Errors
/// Nothing listens there.
pub async fn ask(address: &str, request: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(format!("{request}\n").as_bytes()).await?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await?;
    Ok(answer)
}

pub(crate) fn request(ledger: &Arc<RunLedger>, folder: &Path, logs: &Path) -> ClusterRequest {
    ClusterRequest {
        network: format!("{}-net", ledger.run()),
        reaches: Vec::new(),
        folder: folder.to_owned(),
        logs: logs.to_owned(),
        ledger: ledger.clone(),
    }
}

/// The command of a node that runs `program`.
///
/// # Panics
/// When the node has no port for it.
pub fn serve(program: &Path, placement: &Placement, mode: &str) -> NodeCommand {
    let listen = placement.ports[&http().endpoint].listen.to_string();
    let config = placement.config_dir.display().to_string();
    let data = placement.data_dir.display().to_string();
    command(
        &program.display().to_string(),
        &["node", &listen, &config, &data, mode],
    )
}

/// A unique name.
///
/// # Panics
/// When the clock is before 1970.
pub fn unique(prefix: &str) -> String {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let count = COUNT.fetch_add(1, Ordering::Relaxed);
    let begun = std::time::SystemTime::UNIX_EPOCH
        .elapsed()
        .unwrap()
        .as_micros();
    format!("{prefix}-{}-{count}-{begun}", std::process::id())
}

/// The name of a node.
///
/// # Panics
/// When it is not valid.
pub fn node(name: &str) -> NodeName {
    name.parse().unwrap()
}

/// The port of each node.
pub fn http() -> PortSpec {
    PortSpec::tcp("http", "http")
}

/// The image that nodes run instead of `program`: a test names it in the file `PROGRAM.image`.
pub(crate) fn image_of(program: &Path) -> Option<String> {
    std::fs::read_to_string(program.with_extension("image")).ok()
}

/// A command without variables.
pub fn command(program: &str, args: &[&str]) -> NodeCommand {
    NodeCommand {
        args: args.iter().map(|arg| (*arg).to_owned()).collect(),
        image: image_of(program.as_ref()),
        ..NodeCommand::program(program)
    }
}

/// The proof that a node is owned.
///
/// # Panics
/// When the name is not valid.
pub fn owned(name: &str) -> OwnedNode {
    let inventory = inventory(name);
    let handle = inventory.node(&node(name)).unwrap();
    OwnedNode::try_from(handle).expect("a managed node is owned")
}

/// A permit for a node in a state that the operation allows.
///
/// # Panics
/// When no state permits it.
pub fn permit(name: &str, operation: Operation) -> Permit {
    let mut inventory = inventory(name);
    let states = [NodeState::Running, NodeState::Stopped, NodeState::Paused];
    for state in states {
        inventory.set_state(&node(name), state).unwrap();
        let handle = inventory.node(&node(name)).unwrap();
        if let Ok(permit) = Permit::check(handle, operation, &OptIns::default()) {
            return permit;
        }
    }
    panic!("no state permits to {operation}");
}

/// An inventory of one managed node.
fn inventory(name: &str) -> NodeInventory {
    let origin = Origin::Managed {
        deployer: "contract".to_owned(),
    };
    let mut sighting = NodeSighting::new(node(name), origin);
    sighting.capabilities = Capability::ALL.into_iter().collect();
    let endpoint = Endpoint::new("http".parse().unwrap(), "http://127.0.0.1:1").unwrap();
    sighting.endpoints.insert(endpoint);
    let mut inventory = NodeInventory::default();
    inventory.merge([sighting]).unwrap();
    inventory
}

/// Waits until `poll` returns a value.
///
/// # Panics
/// When it does not.
pub async fn until<T>(what: &str, mut poll: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + SOON;
    loop {
        if let Some(found) = poll() {
            return found;
        }
        assert!(Instant::now() < deadline, "waited {SOON:?} for {what}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}
