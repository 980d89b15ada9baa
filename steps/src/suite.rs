//! The suite: the state that all scenarios of a run share.

use std::{
    any::Any,
    collections::{BTreeMap, BTreeSet, HashMap},
    env, fmt,
    path::PathBuf,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
};

use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use trellis_apps::{AppFile, FileApp};
use trellis_bootstrap::{
    Application, AttachProvider, Deployer, DescribedCluster, PlannedOperation, Progress, RunLedger,
};
use trellis_domain::{AppName, AttachSpec, Credential, NodeName};
use trellis_scenario::{ScenarioApp, chain::ChainApp, kv::ReplicatedKv};
use trellis_settings::Settings;

use crate::{
    Port, Program, ScenarioKey, StepError, chain::ChainPort, kv::KvPort, serial::SerialLock,
    values::FilePort,
};

/// An application that scenarios may use.
#[derive(Clone)]
pub struct SuiteApp {
    pub(crate) application: Arc<dyn Application>,
    pub(crate) ports: Vec<Arc<dyn Port>>,
    pub(crate) needs: Vec<Program>,
}

impl fmt::Debug for SuiteApp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SuiteApp")
            .field(self.application.name())
            .finish()
    }
}

impl From<ScenarioApp> for SuiteApp {
    fn from(app: ScenarioApp) -> Self {
        let plain = Self::shared(app.application().clone());
        let mut suite_app = app.file.map_or(plain, Self::described);
        if let Some(kv) = app.kv {
            suite_app = suite_app.with(KvPort(kv));
        }
        if let Some(chain) = app.chain {
            suite_app = suite_app.with(ChainPort(chain));
        }
        suite_app
    }
}

impl SuiteApp {
    /// An application that supports only steps about its nodes: starting, stopping, configuring them.
    pub fn new(application: impl Application) -> Self {
        Self::shared(Arc::new(application))
    }

    pub(crate) fn shared(application: Arc<dyn Application>) -> Self {
        Self {
            application,
            ports: Vec::new(),
            needs: Vec::new(),
        }
    }

    /// An application that a file describes.
    pub fn described(app: FileApp) -> Self {
        let file = Arc::clone(app.file());
        let suite_app = Self::new(app.clone()).with(FilePort(app));
        match &file.program {
            Some(program) => {
                let install = file.install.clone().unwrap_or_default();
                suite_app.needs(Program::named(program, install))
            }
            None => suite_app,
        }
    }

    /// Its application file; an empty one if it has none.
    pub(crate) fn file(&self) -> Arc<AppFile> {
        match self.port::<FilePort>() {
            Some(port) => Arc::clone(port.0.file()),
            None => Arc::new(AppFile::without_file(self.name().clone())),
        }
    }

    /// The application's name.
    pub fn name(&self) -> &AppName {
        self.application.name()
    }

    /// Adds support for the steps of a subject.
    #[must_use]
    pub fn with(mut self, port: impl Port) -> Self {
        self.ports.push(Arc::new(port));
        self
    }

    /// Adds support for key-value steps.
    #[must_use]
    pub fn with_kv(self, kv: impl ReplicatedKv) -> Self {
        self.with(KvPort(Arc::new(kv)))
    }

    /// Adds support for chain steps.
    #[must_use]
    pub fn with_chain(self, chain: impl ChainApp) -> Self {
        self.with(ChainPort(Arc::new(chain)))
    }

    /// Declares an external program that its nodes need. If it is missing, scenarios that start a node are skipped, or refused with `--missing fail`.
    #[must_use]
    pub fn needs(mut self, program: Program) -> Self {
        self.needs.push(program);
        self
    }

    /// The programs that it needs on `deployer` and that this machine lacks.
    pub(crate) fn missing(&self, deployer: &dyn Deployer) -> Vec<Program> {
        if !deployer.needs_program(self.file().image.is_some()) {
            return Vec::new();
        }
        let search_path = env::var_os("PATH");
        let missing = self
            .needs
            .iter()
            .filter(|needed| !needed.is_on(search_path.as_deref()));
        missing.cloned().collect()
    }

    /// Its port of this type.
    pub(crate) fn port<T: Port>(&self) -> Option<&T> {
        let mut ports = self.ports.iter();
        ports.find_map(|port| (&**port as &dyn Any).downcast_ref())
    }

    pub(crate) fn chain(&self) -> Option<&dyn ChainApp> {
        self.port::<ChainPort>().map(|port| &*port.0)
    }

    /// The subjects whose steps it supports.
    pub(crate) fn subjects(&self) -> Vec<&'static str> {
        self.ports.iter().flat_map(|port| port.subjects()).collect()
    }
}

/// The requirements of a scenario, found by the check before the run.
#[derive(Debug, Clone, Default)]
pub(crate) struct ScenarioPlan {
    /// The maximum number of concurrent nodes.
    pub(crate) nodes_max: usize,
    /// The managed nodes that its steps name.
    pub(crate) nodes: BTreeSet<NodeName>,
    /// The operations of its steps on named nodes.
    pub(crate) operations: Vec<PlannedOperation>,
    /// The clusters that files describe, by the text that names the files.
    pub(crate) described: BTreeMap<String, DescribedCluster>,
    /// The programs that it would run and this machine does not have.
    pub(crate) missing: Vec<Program>,
}

/// The shared state of all scenarios. There is one in each process.
pub(crate) struct Suite {
    /// The applications; the first is the default.
    pub(crate) apps: Vec<SuiteApp>,
    /// The backend for managed nodes.
    pub(crate) deployer: Arc<dyn Deployer>,
    /// The attach providers.
    pub(crate) attach: Vec<Arc<dyn AttachProvider>>,
    /// The ledger of owned resources.
    pub(crate) ledger: Arc<RunLedger>,
    /// The run folder.
    pub(crate) folder: PathBuf,
    /// How many nodes may run at one time.
    pub(crate) budget: usize,
    /// One permit for each node of the budget.
    pub(crate) permits: Arc<Semaphore>,
    /// Lets serial scenarios run alone.
    pub(crate) serial: SerialLock,
    /// Ends the run.
    pub(crate) cancel: CancellationToken,
    /// Shows the progress of waits.
    pub(crate) progress: Arc<dyn Progress>,
    /// The plan of each scenario.
    pub(crate) plans: HashMap<ScenarioKey, ScenarioPlan>,
    /// The settings of the run, with named clusters and external nodes.
    pub(crate) settings: Arc<Settings>,
    /// Counts clusters, so that each has its own network.
    pub(crate) clusters: AtomicU64,
}

static SUITE: OnceLock<Arc<Suite>> = OnceLock::new();

impl Suite {
    /// Makes this the suite of the process; scenarios that begin from now on belong to it.
    ///
    /// # Panics
    /// If a suite is already installed.
    pub(crate) fn install(self) -> Arc<Self> {
        let suite = Arc::new(self);
        assert!(
            SUITE.set(Arc::clone(&suite)).is_ok(),
            "a process runs one suite"
        );
        suite
    }

    /// The suite of this process.
    pub(crate) fn current() -> Option<Arc<Self>> {
        SUITE.get().cloned()
    }

    /// The application called `name`, or the default one.
    pub(crate) fn app(&self, name: Option<&AppName>) -> Result<&SuiteApp, StepError> {
        let found = match name {
            Some(name) => self.apps.iter().find(|app| app.application.name() == name),
            None => self.apps.first(),
        };
        found.ok_or_else(|| unknown_app(name.map_or("", AppName::as_str), &self.apps))
    }

    /// The cluster that a phrase calls `name`, with the credential that the settings have for its nodes.
    pub(crate) fn attach_spec(
        &self,
        name: &str,
    ) -> Result<(AttachSpec, Option<Credential>), StepError> {
        let providers: Vec<&str> = self.attach.iter().map(|provider| provider.name()).collect();
        let attach = attach_spec(name, &self.settings, &providers).map_err(StepError::new)?;
        Ok((attach, self.settings.cluster_credential(name)?))
    }

    /// A number that is unique in this run.
    pub(crate) fn next_number(&self) -> u64 {
        self.clusters.fetch_add(1, Ordering::Relaxed) + 1
    }
}

/// The cluster that a phrase calls `name`: one of the settings, else `provider:cluster`.
///
/// # Errors
/// An unknown cluster or provider, with the known ones.
pub(crate) fn attach_spec(
    name: &str,
    settings: &Settings,
    providers: &[&str],
) -> Result<AttachSpec, String> {
    let attach = match (settings.cluster(name), name.split_once(':')) {
        (Ok(attach), _) => attach,
        (Err(_), Some((provider, cluster))) => AttachSpec {
            provider: provider.to_owned(),
            cluster: cluster.to_owned(),
        },
        (Err(error), None) => {
            return Err(format!(
                "{error}; write any other cluster as provider:cluster"
            ));
        }
    };
    if providers.contains(&attach.provider.as_str()) {
        return Ok(attach);
    }
    let known = match providers {
        [] => "none is registered".to_owned(),
        known => format!("known attach providers: {}", known.join(", ")),
    };
    Err(format!(
        "unknown attach provider {:?}; {known}",
        attach.provider
    ))
}

/// The error for an application that is not one of `apps`.
pub(crate) fn unknown_app(name: &str, apps: &[SuiteApp]) -> StepError {
    let known: Vec<&str> = apps.iter().map(|app| app.name().as_str()).collect();
    let known = known.join(", ");
    StepError::new(format!(
        "unknown application {name:?}; known applications: {known}"
    ))
}
