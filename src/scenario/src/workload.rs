//! The traits of workloads and expectations, their plan and their context.

mod history_use;

use std::{
    fmt,
    ops::Range,
    sync::{Arc, OnceLock},
    time::Duration,
};

use tokio_util::sync::CancellationToken;
use trellis_apps::{AppFile, FileApp};
use trellis_bootstrap::PlannedOperation;
use trellis_clock::sleep;
use trellis_domain::{Evidence, NodeKinds, NodeName, Operation};
use trellis_macros::async_trait;
use trellis_runtime::Cluster;
use trellis_settings::{Limit, RunSettings};

pub(crate) use self::history_use::HistoryUse;
use crate::{
    Latencies, Monitoring, NodeClients, NodeValues, StepError, StepResult,
    arbiter::Arbiter,
    chain::{ChainFeature, ChainOptions, ChainSession},
    checkpoint::Checkpoints,
    kv::KvSession,
    values::parse_claim,
};

/// Activity during a scenario. Its [`Display`](fmt::Display) is its name in reports.
#[async_trait]
pub trait Workload: fmt::Display + Send + Sync + 'static {
    /// Adds its requirements to the plan of the scenario.
    fn plan(&self, plan: &mut Plan) {
        let _ = plan;
    }

    /// Runs until the context is stopped, and completes its current operation then. It may return earlier.
    ///
    /// # Errors
    /// An error ends the scenario early and fails it.
    async fn run(&self, context: &Context) -> StepResult;
}

/// A check of a scenario. Its [`Display`](fmt::Display) is its name in reports.
#[async_trait]
pub trait Expectation: fmt::Display + Send + Sync + 'static {
    /// Adds its requirements to the plan of the scenario.
    fn plan(&self, plan: &mut Plan) {
        let _ = plan;
    }

    /// Observes the cluster while the workloads run; it begins before them and is dropped when they stop.
    ///
    /// # Errors
    /// An error ends the scenario early and fails it.
    async fn watch(&self, context: &Context) -> StepResult {
        let _ = context;
        Ok(())
    }

    /// Whether it is evaluated after the others, because it must also hold while they wait.
    fn is_evaluated_last(&self) -> bool {
        false
    }

    /// Checks the cluster after the workloads have stopped and all nodes are ready.
    ///
    /// # Errors
    /// The expectation is not met.
    async fn evaluate(&self, context: &Context) -> StepResult {
        let _ = context;
        Ok(())
    }
}

/// The plan of a scenario while it is built.
#[derive(Debug, Clone)]
pub struct Plan {
    /// The nodes that the cluster begins with.
    pub nodes: Vec<NodeName>,
    pub(crate) kinds: NodeKinds,
    /// The number of wallets that the scenario funds, if it says so.
    pub(crate) wallets: Option<u64>,
    /// What the chain must have, each with the workload that needs it.
    pub(crate) features: Vec<(String, ChainFeature)>,
    /// The nodes of the dependencies of the application.
    pub(crate) dependencies: Vec<NodeName>,
    /// The same by the names of their clusters.
    pub(crate) needed: Vec<(NodeName, Vec<NodeName>)>,
    /// The options of the chain, for applications that have one.
    pub chain: ChainOptions,
    /// How many outputs of wallets and the sponsor fit into its genesis block.
    #[doc(hidden)]
    pub genesis_outputs_max: u64,
    /// The application file.
    pub(crate) file: Arc<AppFile>,
    /// How long the workloads run.
    pub run_for: Duration,
    pub(crate) queries_metrics: bool,
    pub(crate) history: HistoryUse,
    pub(crate) has_kv: bool,
    has_chain: bool,
    pub(crate) operations: Vec<PlannedOperation>,
    /// The reasons why the scenario cannot run.
    pub mistakes: Vec<String>,
}

impl Plan {
    /// A plan without requirements, for an application with these ports.
    pub fn new(nodes: Vec<NodeName>, chain: ChainOptions, has_kv: bool, has_chain: bool) -> Self {
        Self {
            nodes,
            kinds: NodeKinds::new(),
            wallets: None,
            features: Vec::new(),
            dependencies: Vec::new(),
            needed: Vec::new(),
            chain,
            genesis_outputs_max: u64::MAX,
            file: Arc::clone(without_file().file()),
            run_for: Duration::ZERO,
            queries_metrics: false,
            history: HistoryUse::default(),
            has_kv,
            has_chain,
            operations: Vec::new(),
            mistakes: Vec::new(),
        }
    }

    /// Adds a mistake, which keeps the scenario from being built.
    pub fn refuse(&mut self, mistake: impl Into<String>) {
        self.mistakes.push(mistake.into());
    }

    /// Requires an application with key-value operations.
    pub fn require_kv(&mut self, name: &dyn fmt::Display) {
        if !self.has_kv {
            self.refuse(format!("{name}: the application has no key-value port; an application file needs a [client] table"));
        }
    }

    /// Requires an application that keeps a chain.
    pub fn require_chain(&mut self, name: &dyn fmt::Display) {
        if !self.has_chain {
            self.refuse(format!("{name}: the application has no chain port"));
        }
    }

    pub(crate) fn require_feature(&mut self, name: &dyn fmt::Display, feature: ChainFeature) {
        self.features.push((name.to_string(), feature));
    }

    /// Requires a share that can fail and can pass.
    pub(crate) fn require_percent(&mut self, name: &dyn fmt::Display, percent: f64) {
        if !(percent > 0.0 && percent <= 100.0) {
            self.refuse(format!("{name}: expected more than 0 and at most 100 %"));
        }
    }

    /// Requires a number within its limit, and returns whether it is.
    pub(crate) fn require_limit(
        &mut self,
        name: &dyn fmt::Display,
        limit: Limit,
        count: impl Copy + TryInto<u64>,
    ) -> bool {
        let checked = limit.check(count);
        checked
            .map_err(|error| self.refuse(format!("{name}: {error}")))
            .is_ok()
    }

    /// Requires a valid statement about watched values.
    pub(crate) fn require_statement(&mut self, name: &dyn fmt::Display, statement: &str) {
        if let Err(problem) = parse_claim(statement, &self.file, self.nodes.len()) {
            self.refuse(format!("{name}: {problem}"));
        }
    }

    /// Requires that application and backend support `operation` on `nodes`.
    pub fn require_operation(
        &mut self,
        name: &dyn fmt::Display,
        operation: Operation,
        nodes: &[NodeName],
    ) {
        let planned = nodes.iter().map(|node| PlannedOperation {
            node: node.clone(),
            operation,
            step: name.to_string(),
        });
        self.operations.extend(planned);
    }
}

/// A running scenario, as its workloads and expectations see it.
pub struct Context {
    /// The cluster.
    pub cluster: Cluster,
    /// Cancelled when the workloads are to stop.
    pub stop: CancellationToken,
    pub(crate) kv: Option<KvSession>,
    pub(crate) chain: Option<ChainSession>,
    pub(crate) seed: u64,
    /// Cancelled when the whole run is to end early.
    pub(crate) interrupt: CancellationToken,
    pub(crate) monitoring: Monitoring,
    pub(crate) arbiter: Arbiter,
    pub(crate) checkpoints: Checkpoints,
    values: OnceLock<NodeValues>,
    clients: OnceLock<NodeClients>,
    latencies: Latencies,
}

impl Context {
    /// The context of workloads on `cluster`, with sessions of the caller. [`Observations::context`](crate::Observations::context) gives one with all observers.
    pub fn new(
        cluster: Cluster,
        kv: Option<KvSession>,
        chain: Option<ChainSession>,
        seed: u64,
    ) -> Self {
        Self {
            monitoring: Monitoring::start(&cluster, &RunSettings::default()),
            cluster,
            stop: CancellationToken::new(),
            interrupt: CancellationToken::new(),
            kv,
            chain,
            seed,
            arbiter: Arbiter::default(),
            checkpoints: Checkpoints::default(),
            values: OnceLock::new(),
            clients: OnceLock::new(),
            latencies: Latencies::default(),
        }
    }

    pub(crate) fn interrupted_by(self, interrupt: CancellationToken) -> Self {
        Self {
            stop: interrupt.child_token(),
            interrupt,
            ..self
        }
    }

    /// The same with the observer of `values`, instead of one of its own.
    #[must_use]
    pub fn with_values(mut self, values: NodeValues) -> Self {
        self.values = OnceLock::from(values);
        self
    }

    /// The watched values of the nodes.
    pub fn values(&self) -> &NodeValues {
        self.values
            .get_or_init(|| NodeValues::new(without_file(), &self.cluster))
    }

    /// The clients of the nodes that the cluster has at the first call.
    pub fn node_clients(&self) -> &NodeClients {
        self.clients
            .get_or_init(|| NodeClients::of(&self.cluster, self.chain.as_ref()))
    }

    /// The monitoring of the cluster.
    pub fn telemetry(&self) -> &Monitoring {
        &self.monitoring
    }

    /// Records the evidence on which `expectation` is met.
    pub fn record_evidence(&self, expectation: &dyn Expectation, evidence: Evidence) {
        let journal = self.cluster.journal();
        journal.passed(expectation.to_string(), evidence);
    }

    pub(crate) fn note(&self, text: String) {
        self.cluster.journal().note(text);
    }

    /// The measurements of all requests.
    pub fn latencies(&self) -> &Latencies {
        &self.latencies
    }

    /// The key-value side of the cluster.
    ///
    /// # Errors
    /// An application without a key-value port.
    pub fn kv(&self) -> StepResult<&KvSession> {
        let kv = self.kv.as_ref();
        kv.ok_or_else(|| StepError::mistake("the application has no key-value port"))
    }

    /// The chain side of the cluster.
    ///
    /// # Errors
    /// An application without a chain port.
    pub fn chain(&self) -> StepResult<&ChainSession> {
        let chain = self.chain.as_ref();
        chain.ok_or_else(|| StepError::mistake("the application has no chain port"))
    }

    /// Random numbers that depend on the seed of the scenario and on `name` only.
    pub fn random(&self, name: &dyn fmt::Display) -> fastrand::Rng {
        random_of(self.seed, &name.to_string())
    }

    /// Pauses a workload; returns `false` if it must stop.
    pub async fn pause(&self, duration: Duration) -> bool {
        let paused = self.stop.run_until_cancelled(sleep(duration));
        paused.await.is_some()
    }
}

/// Without a file, requests use the port `http`.
fn without_file() -> FileApp {
    let name = "application".parse();
    FileApp::without_file(name.expect("it is a valid name"))
}

/// See [`Context::random`].
pub(crate) fn random_of(seed: u64, name: &str) -> fastrand::Rng {
    let mix = |hash: u64, byte| hash.wrapping_mul(0x0100_0000_01b3) ^ u64::from(byte);
    fastrand::Rng::with_seed(name.bytes().fold(seed, mix))
}

/// A random duration of `range`.
pub(crate) fn random_duration(random: &mut fastrand::Rng, range: &Range<Duration>) -> Duration {
    let spread = range.end.saturating_sub(range.start);
    range.start + spread.mul_f64(random.f64())
}
