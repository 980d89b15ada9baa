//! The suite: the state that all scenarios of a run share.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    ops::Range,
    path::PathBuf,
    sync::{Arc, OnceLock, atomic::AtomicU64},
};

use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{DescribedCluster, FaultSupport, PlannedOperation};
use trellis_domain::{AppName, AttachSpec, Credential, NodeName};
use trellis_runtime::Run;
use trellis_scenario::Upcoming;
use trellis_sessions::{Program, StepError};
use trellis_settings::Settings;

use super::{app::SuiteApp, apps::SuiteApps, scenario::ScenarioKey, serial::SerialLock};
use crate::phrase::{Absence, PlannedStep, Rise, ValueText};

/// The requirements of a scenario, found by the check before the run.
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct ScenarioPlan {
    /// The number of the last step that may allow alarms, as any step in Rust can.
    pub(crate) last_allowance: u64,
    /// The number of its steps that come from a background.
    #[doc(hidden)]
    pub background_steps: u64,
    /// The application that it names.
    pub(crate) app: Option<AppName>,
    /// The cluster that it borrows in place of the nodes that it would start.
    pub(crate) against: Option<String>,
    /// Whether it may change the nodes of that cluster.
    pub(crate) may_change: bool,
    /// Whether a step may need the key-value side of its cluster.
    pub(crate) uses_keys: bool,
    /// The maximum number of concurrent nodes.
    pub nodes_max: usize,
    /// The managed nodes that its steps name.
    pub nodes: BTreeSet<NodeName>,
    /// The dependencies in which its steps run.
    pub(crate) needed: BTreeMap<NodeName, PlannedDependency>,
    /// Whether a step starts a cluster by the kinds of its nodes.
    pub has_kinds: bool,
    /// The operations of its steps on named nodes.
    pub operations: Vec<PlannedOperation>,
    /// What the backend must prepare for its faults.
    pub(crate) faults: FaultSupport,
    /// Whether a step may cut the power, or disturb syncs.
    pub(crate) loses_writes: bool,
    /// The clusters that files describe, by the text that names the files.
    pub described: BTreeMap<String, DescribedCluster>,
    /// The paths of those files.
    pub(crate) cluster_files: BTreeSet<PathBuf>,
    /// Its commands and uploads, which may name files.
    pub(crate) file_texts: BTreeSet<String>,
    /// The programs that it would run and this machine does not have.
    pub missing: Vec<Program>,
    /// The secrets that its steps record, in their order.
    pub secrets: Vec<PlannedSecret>,
    /// The steps with a phrase of its application file, by their numbers from 1.
    pub expansions: BTreeMap<u64, Arc<super::Expansion>>,
    /// For each of its steps, the steps that it stands for.
    pub(crate) steps: Vec<Vec<PlannedStep>>,
    /// The steps with a fault that no later one heals.
    pub(crate) lasting_faults: BTreeMap<StepKey, Upcoming>,
    /// The steps with a fault that is open during a claim about the missing keys of a cluster.
    pub(crate) probes: BTreeMap<(StepKey, super::ClusterKey), Absence>,
    /// The actions in the windows of these claims, and whether each is the first of its window.
    pub(crate) rising: BTreeMap<StepKey, BTreeMap<Rise, bool>>,
    /// The first action in the window of each claim about logs.
    pub(crate) log_windows: Vec<StepKey>,
    /// The numbers of the steps whose answer a later step may read.
    pub read_answers: BTreeSet<u64>,
    /// The numbers of the steps whose status a later step may assert.
    pub asserted_statuses: BTreeSet<u64>,
}

/// The requirements of the steps that run in one dependency.
#[derive(Debug, Clone, Default)]
pub(crate) struct PlannedDependency {
    /// Its nodes, with those that join later.
    pub(crate) nodes: BTreeSet<NodeName>,
    /// What the backend must prepare for their faults.
    pub(crate) faults: FaultSupport,
    /// Whether a step may need its keys or its chain.
    pub(crate) is_observed: bool,
}

/// The number of a step of the feature, and its text or that of a step within it.
pub(crate) type StepKey = (u64, String);

pub(crate) type Plans = HashMap<ScenarioKey, ScenarioPlan>;

/// A value of an answer that a step records as a secret.
#[derive(Debug, Clone)]
pub struct PlannedSecret {
    pub value: ValueText,
    /// From the number of the step that gets the answer to that of the step that records the value.
    pub steps: Range<u64>,
}

/// The shared state of all scenarios. There is one in each process.
pub struct Suite {
    pub(crate) apps: SuiteApps,
    /// Starts the clusters, and keeps the record.
    pub run: Arc<Run>,
    /// The names of the attach providers.
    pub(crate) providers: Vec<&'static str>,
    /// How many nodes may run at one time.
    pub(crate) budget: usize,
    /// One permit for each node of the budget.
    pub(crate) permits: Arc<Semaphore>,
    /// Lets serial scenarios run alone.
    pub(crate) serial: SerialLock,
    /// Ends the run.
    pub(crate) cancel: CancellationToken,
    /// The plan of each scenario.
    pub(crate) plans: Plans,
    /// The settings of the run, with named clusters and external nodes.
    pub settings: Arc<Settings>,
    /// The folder for snapshots that outlive the run.
    pub(crate) snapshots: Option<PathBuf>,
    /// The seed of random faults.
    pub(crate) seed: u64,
    /// Whether each attempt has the next seed, so that repetitions differ.
    pub(crate) varies_seed: bool,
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
    pub fn current() -> Option<Arc<Self>> {
        SUITE.get().cloned()
    }

    /// The application called `name`, or the default one.
    pub fn app(&self, name: Option<&AppName>) -> Result<&SuiteApp, StepError> {
        Ok(self.apps.get(name.map(AppName::as_str))?)
    }

    /// The cluster that a phrase calls `name`, with the credential that the settings have for its nodes.
    pub fn attach_spec(&self, name: &str) -> Result<(AttachSpec, Option<Credential>), StepError> {
        let attach =
            attach_spec(name, &self.settings, &self.providers).map_err(StepError::mistake)?;
        Ok((attach, self.settings.cluster_credential(name)?))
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
