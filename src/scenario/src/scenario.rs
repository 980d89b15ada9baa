//! Scenarios: a cluster, its workloads and its expectations, validated before anything starts.

use std::{
    any::Any, collections::BTreeMap, fmt, panic::Location, path::PathBuf, sync::Arc, time::Duration,
};

use thiserror::Error;
use trellis_apps::FileApp;
use trellis_bootstrap::Application;
use trellis_domain::ManagedNode;

use crate::{
    Expectation, Load, Plan, Topology, Workload,
    chain::{ChainApp, ChainOptions},
    kv::ReplicatedKv,
};

/// The application of a scenario, with the ports that its workloads and expectations need.
#[derive(Clone)]
pub struct ScenarioApp {
    pub(crate) application: Arc<dyn Application>,
    /// The file that describes it, if there is one.
    pub file: Option<FileApp>,
    /// Its key-value operations.
    pub kv: Option<Arc<dyn ReplicatedKv>>,
    /// Its chain operations.
    pub chain: Option<Arc<dyn ChainApp>>,
}

impl ScenarioApp {
    /// The application.
    pub fn application(&self) -> &Arc<dyn Application> {
        &self.application
    }

    /// Adds key-value operations.
    #[must_use]
    pub fn with_kv(mut self, port: impl ReplicatedKv) -> Self {
        self.kv = Some(Arc::new(port));
        self
    }

    /// Adds chain operations.
    #[must_use]
    pub fn with_chain(mut self, port: impl ChainApp) -> Self {
        self.chain = Some(Arc::new(port));
        self
    }
}

impl<A: Application> From<A> for ScenarioApp {
    fn from(application: A) -> Self {
        let any: &dyn Any = &application;
        Self {
            file: any.downcast_ref::<FileApp>().cloned(),
            application: Arc::new(application),
            kv: None,
            chain: None,
        }
    }
}

/// A scenario that can be deployed.
#[derive(Clone)]
pub struct Scenario {
    pub(crate) name: String,
    /// The file and line that describe it.
    pub(crate) location: (String, u32),
    pub(crate) app: ScenarioApp,
    pub(crate) nodes: Vec<ManagedNode>,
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
    location: (String, u32),
    app: Option<ScenarioApp>,
    topology: Topology,
    overrides: BTreeMap<String, String>,
    chain: ChainOptions,
    load: Load,
    seed: Option<u64>,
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
            topology: Topology::full_mesh(1),
            overrides: BTreeMap::new(),
            chain: ChainOptions::default(),
            load: Load::default(),
            seed: None,
            target_dir: PathBuf::from("target/trellis"),
        }
    }
}

impl ScenarioBuilder {
    /// Sets the file that describes the scenario, for reports; without it, that is the caller of [`Scenario::builder`].
    pub(crate) fn described_in(mut self, file: String) -> Self {
        self.location = (file, 1);
        self
    }

    /// Sets the nodes and their connections.
    pub fn topology(mut self, topology: Topology) -> Self {
        self.topology = topology;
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
    /// All mistakes at once.
    pub fn build(self) -> Result<Scenario, InvalidScenario> {
        let seed = self.seed.unwrap_or_else(|| fastrand::u64(..));
        let mut nodes = self.topology.managed_nodes(seed);
        for node in &mut nodes {
            node.overrides.clone_from(&self.overrides);
        }
        let app = self.app.as_ref();
        let names = nodes.iter().map(|node| node.name.clone()).collect();
        let has_kv = app.is_some_and(|app| app.kv.is_some());
        let has_chain = app.is_some_and(|app| app.chain.is_some());
        let mut plan = Plan::new(names, self.chain, has_kv, has_chain);
        plan.chain.nodes.extend(plan.nodes.iter().cloned());
        if let Some(file) = app.and_then(|app| app.file.as_ref()) {
            plan.file = Arc::clone(file.file());
            if let Some(needed) = file.file().needs.keys().next() {
                plan.refuse(format!(
                    "the application needs {needed}, which only features can start"
                ));
            }
        }
        if nodes.is_empty() {
            plan.refuse("the topology has no node");
        }
        self.load.plan(&mut plan);
        let Some(app) = self.app else {
            plan.refuse("there is no application; set it with `application`");
            return Err(invalid(self.name, plan));
        };
        check_app(&app, &mut plan);
        if !plan.mistakes.is_empty() {
            return Err(invalid(self.name, plan));
        }
        Ok(Scenario {
            name: self.name,
            location: self.location,
            app,
            nodes,
            plan,
            load: self.load,
            seed,
            target_dir: self.target_dir,
        })
    }
}

/// Checks that the application supports the options of the chain and the planned operations.
fn check_app(app: &ScenarioApp, plan: &mut Plan) {
    if let Some(Err(error)) = app.chain.as_ref().map(|chain| chain.deploy(&plan.chain)) {
        plan.refuse(error.to_string());
    }
    let capabilities = app.application.capabilities();
    let refused = plan.operations.iter().filter(|planned| {
        let needed = planned.operation.capability();
        !capabilities.contains(needed)
    });
    let refused = refused.map(|planned| {
        let name = app.application.name();
        format!(
            "{}: {name} does not support the operation `{}`",
            planned.step, planned.operation
        )
    });
    let mut refused: Vec<String> = refused.collect();
    refused.dedup();
    plan.mistakes.extend(refused);
}

fn invalid(name: String, plan: Plan) -> InvalidScenario {
    let mistakes = plan.mistakes;
    InvalidScenario { name, mistakes }
}
