//! Scenarios: a cluster, its workloads and its expectations, validated before anything starts.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    panic::Location,
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use thiserror::Error;
use trellis_bootstrap::{AttachProvider, PlannedOperation};
use trellis_domain::{
    AttachSpec, Credential, ExternalNode, KindCounts, ManagedNode, NodeKinds, Operation,
    ScenarioSources, ScenarioSpec,
};
use trellis_runtime::Dependency;
use trellis_sessions::AppRegistry;
use trellis_settings::Limit;

use crate::{
    Expectation, Load, Plan, ScenarioApp, Topology, Workload,
    chain::{ChainOptions, WalletResource},
    kv::KvFeature,
    workload::HistoryUse,
};

/// The balance of a wallet that no workload funds.
const FUNDS: u64 = 1_000_000;

/// A scenario that can be deployed.
#[derive(Clone)]
pub struct Scenario {
    pub(crate) name: String,
    /// The file and line for reports: a scenario file, or the caller of [`Scenario::builder`].
    pub(crate) location: (String, u32),
    pub(crate) app: ScenarioApp,
    pub(crate) spec: ScenarioSpec,
    pub(crate) kinds: NodeKinds,
    pub(crate) providers: Vec<Arc<dyn AttachProvider>>,
    pub(crate) plan: Plan,
    pub(crate) load: Load,
    pub(crate) seed: u64,
    pub(crate) target_dir: PathBuf,
}

impl fmt::Debug for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scenario")
            .field("name", &self.name)
            .field("seed", &self.seed)
            .finish_non_exhaustive()
    }
}

/// A scenario with mistakes.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("the scenario {name:?} has mistakes:\n  {}", mistakes.join("\n  "))]
pub struct InvalidScenario {
    /// Its name.
    pub name: String,
    /// All mistakes.
    pub mistakes: Vec<String>,
}

/// Builds a [`Scenario`].
#[must_use]
pub struct ScenarioBuilder {
    name: String,
    pub(crate) location: (String, u32),
    app: Option<ScenarioApp>,
    topology: Option<Topology>,
    kinds: Option<KindCounts>,
    pub(crate) attach: Option<(AttachSpec, Option<Credential>)>,
    providers: Vec<Arc<dyn AttachProvider>>,
    /// Mistakes in its file.
    pub(crate) mistakes: Vec<String>,
    pub(crate) external: Vec<ExternalNode>,
    overrides: BTreeMap<String, String>,
    chain: ChainOptions,
    wallets: Option<u64>,
    required: Vec<Operation>,
    load: Load,
    pub(crate) seed: Option<u64>,
    target_dir: PathBuf,
}

impl Scenario {
    /// Begins a scenario of one node, without workloads and expectations.
    #[track_caller]
    pub fn builder(name: impl Into<String>) -> ScenarioBuilder {
        let caller = Location::caller();
        ScenarioBuilder {
            name: name.into(),
            location: (caller.file().to_owned(), caller.line()),
            app: None,
            topology: None,
            kinds: None,
            attach: None,
            mistakes: Vec::new(),
            providers: Vec::new(),
            external: Vec::new(),
            overrides: BTreeMap::new(),
            chain: ChainOptions::default(),
            wallets: None,
            required: Vec::new(),
            load: Load::default(),
            seed: None,
            target_dir: PathBuf::from("target/trellis"),
        }
    }
}

impl ScenarioBuilder {
    /// Sets the nodes and their connections.
    pub fn topology(mut self, topology: Topology) -> Self {
        self.topology = Some(topology);
        self
    }

    /// Sets the kinds of the nodes of the topology, in their order: `"2 data and 3 sentinel"`. Without a topology, that is a full mesh of these nodes.
    pub fn kinds(mut self, kinds: &str) -> Self {
        match kinds.parse::<KindCounts>() {
            Ok(kinds) => {
                let mesh = Topology::full_mesh(kinds.nodes());
                self.topology.get_or_insert(mesh);
                self.kinds = Some(kinds);
            }
            Err(error) => self.mistakes.push(error.to_string()),
        }
        self
    }

    /// Borrows the nodes of a running cluster instead of starting any. `credential` is for nodes that get none from their provider.
    pub fn attach(mut self, cluster: AttachSpec, credential: Option<Credential>) -> Self {
        self.attach = Some((cluster, credential));
        self
    }

    /// Adds providers that find the cluster of [`ScenarioBuilder::attach`].
    pub fn attach_providers(
        mut self,
        providers: impl IntoIterator<Item = Arc<dyn AttachProvider>>,
    ) -> Self {
        self.providers.extend(providers);
        self
    }

    /// Borrows a running node. Without a topology, no other node is started then.
    pub fn external(mut self, node: ExternalNode) -> Self {
        self.external.push(node);
        self
    }

    /// Sets the application of the nodes.
    pub fn application(mut self, app: impl Into<ScenarioApp>) -> Self {
        self.app = Some(app.into());
        self
    }

    /// Sets a YAML value at a dotted path of the generated configuration of all nodes.
    pub fn override_config(mut self, path: impl Into<String>, value: impl Into<String>) -> Self {
        self.overrides.insert(path.into(), value.into());
        self
    }

    /// Sets the options of the chain, for applications that have one.
    pub fn chain(mut self, options: ChainOptions) -> Self {
        self.chain = options;
        self
    }

    /// Funds the accounts 1 to `count` in the genesis block, each with 1,000,000 unless it has other funds. Transfers may not use more wallets.
    pub fn fund_wallets(mut self, count: u64) -> Self {
        self.wallets = Some(count);
        self
    }

    /// Requires that application and backend support `operation` on all nodes.
    pub fn require(mut self, operation: Operation) -> Self {
        self.required.push(operation);
        self
    }

    /// Adds a mistake that [`ScenarioBuilder::build`] reports, for extensions of the builder.
    pub fn refuse(mut self, mistake: impl Into<String>) -> Self {
        self.mistakes.push(mistake.into());
        self
    }

    /// Adds a workload. All workloads run at the same time.
    pub fn workload(mut self, workload: impl Workload) -> Self {
        self.load.workloads.push(Arc::new(workload));
        self
    }

    /// Adds an expectation.
    pub fn expect(mut self, expectation: impl Expectation) -> Self {
        self.load.expectations.push(Arc::new(expectation));
        self
    }

    /// Sets how long the workloads run.
    pub fn run_for(mut self, duration: Duration) -> Self {
        self.load.run_for = duration;
        self
    }

    /// Sets the seed of all random decisions; without it each scenario has another one. Times and the behaviour of the nodes still vary.
    pub fn seed(mut self, seed: u64) -> Self {
        self.seed = Some(seed);
        self
    }

    /// Sets the folder that gets a folder for each run, unless `TRELLIS_OUT` does; `target/trellis` without it.
    pub fn target_dir(mut self, path: impl Into<PathBuf>) -> Self {
        self.target_dir = path.into();
        self
    }

    /// Checks the scenario.
    ///
    /// # Errors
    /// All mistakes at once; for too many nodes, only that one.
    pub fn build(self) -> Result<Scenario, InvalidScenario> {
        if let Some(Err(error)) = self.topology.as_ref().map(Topology::check_size) {
            let (name, mistakes) = (self.name, vec![error.to_string()]);
            return Err(InvalidScenario { name, mistakes });
        }
        let seed = self.seed.unwrap_or_else(|| fastrand::u64(..));
        let nodes = self.managed_nodes(seed);
        let app = self.app.as_ref();
        let names = nodes.iter().map(|node| node.name.clone()).collect();
        let has_kv = app
            .and_then(|app| app.kv.as_ref())
            .is_some_and(|kv| kv.lacks(KvFeature::Keys).is_none());
        let has_chain = app.is_some_and(|app| app.chain.is_some());
        let mut plan = Plan::new(names, self.chain.clone(), has_kv, has_chain);
        plan.mistakes.clone_from(&self.mistakes);
        if let Some(kv) = app.and_then(|app| app.kv.as_deref()) {
            plan.history = HistoryUse::of(kv);
        }
        plan.chain.nodes.extend(plan.nodes.iter().cloned());
        if let Some(chain) = app.and_then(|app| app.chain.as_ref()) {
            plan.genesis_outputs_max = chain.genesis_outputs_max(plan.chain.nodes.len());
        }
        if let Some(file) = app.and_then(|app| app.file.as_ref()) {
            plan.file = Arc::clone(file.file());
        }
        // An error is reported by the deployment.
        let dependencies = app
            .and_then(|app| app.dependencies().ok())
            .unwrap_or_default();
        plan.dependencies = dependencies.iter().flat_map(Dependency::nodes).collect();
        for needed in app.iter().flat_map(|app| app.all_needed()) {
            if let Some(app) = &needed.app.file
                && let Err(error) = app.file().check_kinds(&needed.nodes.kinds)
            {
                plan.refuse(error);
            }
        }
        let needed = app.iter().flat_map(|app| app.all_needed());
        plan.needed = needed
            .map(|it| (it.nodes.cluster, it.nodes.names))
            .collect();
        let kinds = self.node_kinds(&nodes, &mut plan);
        let sources = self.sources(nodes, &mut plan);
        (plan.kinds, plan.wallets) = (kinds.clone(), self.wallets);
        self.load.plan(&mut plan);
        fund_wallets(&mut plan);
        for operation in &self.required {
            plan.require_operation(&"the scenario", *operation, &plan.nodes.clone());
        }
        let Some(app) = self.app else {
            plan.refuse("there is no application; set it with `application`");
            return Err(invalid(self.name, plan));
        };
        let app = AppRegistry::default()
            .resolve(app.clone())
            .unwrap_or_else(|error| {
                plan.refuse(format!(
                    "{error}; load application files with `trellis::applications()`"
                ));
                app
            });
        check_app(&app, &mut plan);
        if !plan.mistakes.is_empty() {
            return Err(invalid(self.name, plan));
        }
        let mut spec = ScenarioSpec::new(app.name().clone(), sources);
        spec.attached_credential = self.attach.and_then(|(_, credential)| credential);
        Ok(Scenario {
            name: self.name,
            location: self.location,
            app,
            spec,
            kinds,
            providers: self.providers,
            plan,
            load: self.load,
            seed,
            target_dir: self.target_dir,
        })
    }

    fn managed_nodes(&self, seed: u64) -> Vec<ManagedNode> {
        let borrows = self.attach.is_some() || !self.external.is_empty();
        let default = Topology::full_mesh(usize::from(!borrows));
        let topology = self.topology.as_ref().unwrap_or(&default);
        let mut nodes = topology.managed_nodes(seed);
        for node in &mut nodes {
            node.overrides.clone_from(&self.overrides);
        }
        nodes
    }

    fn node_kinds(&self, nodes: &[ManagedNode], plan: &mut Plan) -> NodeKinds {
        let Some(counts) = &self.kinds else {
            return NodeKinds::new();
        };
        if counts.nodes() != nodes.len() {
            let (kinds, nodes) = (counts.nodes(), nodes.len());
            plan.refuse(format!(
                "the kinds are for {kinds} nodes, but there are {nodes}"
            ));
        }
        // An application in Rust is asked when it starts.
        let file = self.app.as_ref().and_then(|app| app.file.as_ref());
        for kind in counts.kinds() {
            if let Some(Err(error)) = file.map(|app| app.file().kind(kind)) {
                plan.refuse(error);
            }
        }
        counts.assign(nodes.iter().map(|node| node.name.clone()))
    }

    fn sources(&self, nodes: Vec<ManagedNode>, plan: &mut Plan) -> ScenarioSources {
        let external = self.external.clone();
        if nodes.is_empty() && !self.overrides.is_empty() {
            plan.refuse("overrides need nodes that the scenario starts");
        }
        match self.attach.clone() {
            Some((attach, _)) => {
                if !nodes.is_empty() {
                    plan.refuse("managed nodes cannot be combined with an attached cluster; list its nodes as external nodes instead");
                }
                ScenarioSources::Attached { attach, external }
            }
            None if nodes.is_empty() => {
                if external.is_empty() {
                    plan.refuse("the topology has no node");
                }
                ScenarioSources::ExternalOnly { external }
            }
            None => ScenarioSources::Managed { nodes, external },
        }
    }
}

/// Funds the wallets of the scenario that have no funds yet.
fn fund_wallets(plan: &mut Plan) {
    let Some(count) = plan.wallets else { return };
    plan.require_chain(&"wallets");
    if !plan.require_limit(&"wallets", Limit::WALLETS, count) {
        return;
    }
    let resources = &mut plan.chain.resources;
    let funded: BTreeSet<u64> = resources.iter().map(|it| it.account_index).collect();
    let others = (1..=count).filter(|account| !funded.contains(account));
    resources.extend(others.map(|account_index| WalletResource {
        account_index,
        token_count: 1,
        token_amount: FUNDS,
    }));
}

/// Checks that the application supports the options of the chain and the planned operations.
fn check_app(app: &ScenarioApp, plan: &mut Plan) {
    if let Some(Err(error)) = app.chain.as_ref().map(|chain| chain.deploy(&plan.chain)) {
        plan.refuse(error.to_string());
    }
    for (name, feature) in std::mem::take(&mut plan.features) {
        if let Some(reason) = app.chain.as_ref().and_then(|chain| chain.lacks(feature)) {
            plan.refuse(format!("{name}: {reason}"));
        }
    }
    let capabilities = app.application().capabilities();
    let name = app.name();
    let mut refused = Vec::new();
    for PlannedOperation {
        step, operation, ..
    } in &plan.operations
    {
        if !capabilities.contains(operation.capability()) {
            refused.push(format!(
                "{step}: {name} does not support the operation `{operation}`"
            ));
        }
    }
    refused.dedup();
    plan.mistakes.extend(refused);
}

fn invalid(name: String, plan: Plan) -> InvalidScenario {
    let mistakes = plan.mistakes;
    InvalidScenario { name, mistakes }
}
