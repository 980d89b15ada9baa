//! The attempt: what a World keeps for one run of a scenario, whichever clusters it has.

use std::{
    path::PathBuf,
    sync::{Arc, OnceLock},
    time::Duration,
};

use tokio::sync::{OwnedSemaphorePermit, watch};
use trellis_bootstrap::{Progress, RunLedger, Silent};
use trellis_clock::Instant;
use trellis_domain::{NodeName, VerdictKind};
use trellis_runtime::Journal;
use trellis_scenario::UndeclaredFaults;

use super::{Marks, ScenarioPlan, Windows, serial::SerialGuard, snapshots::Snapshots};

/// One run of a scenario.
pub struct Attempt {
    /// The name of the scenario in paths, reports and messages.
    pub title: String,
    /// From 1.
    pub(crate) number: usize,
    /// The result of the check before the run.
    pub plan: ScenarioPlan,
    /// The folder for its files.
    pub folder: PathBuf,
    pub journal: Journal,
    /// Shows its notes and waits.
    pub progress: Arc<dyn Progress>,
    pub steps: StepsSoFar,
    /// The kind of the error of the step that has failed.
    pub(crate) failed_as: Option<VerdictKind>,
    /// Outlasts the step that needed it, as the tasks of that step may.
    pub(super) undeclared_faults: Option<Arc<UndeclaredFaults>>,
    pub(super) snapshots: Snapshots,
    /// The ledger for the resources of its clusters.
    pub(super) ledger: Arc<RunLedger>,
    /// How many clusters it had before the present one.
    pub(super) earlier_clusters: usize,
    /// Whether it has its own ledger, and the node budget does not apply.
    pub(super) is_foreign: bool,
    /// Whether code of the user may send transactions that Trellis does not know of.
    pub has_other_senders: bool,
    /// Its share of the node budget.
    pub(super) budget: Option<OwnedSemaphorePermit>,
    pub(super) serial: Option<SerialGuard>,
}

/// What steps of all subjects need to know about earlier ones.
#[derive(Default)]
pub struct StepsSoFar {
    /// The number of steps of the feature that have begun.
    pub begun: u64,
    /// When the last of them began.
    pub(crate) begun_us: u64,
    /// The number of those with random faults.
    pub random: usize,
    /// How long the current step has waited for nodes to have their roles.
    pub(crate) role_wait: watch::Sender<Duration>,
    /// The node of the last `I isolate`.
    pub isolated: Option<NodeName>,
    pub victim: Option<super::Victim>,
    /// The state of the nodes before each step, for claims about its effects.
    pub(crate) windows: Windows<Marks>,
    /// When the first assertion passed after a command began in the background.
    pub first_pass: Arc<OnceLock<Instant>>,
    /// The time of the last `nodes may be silent for`.
    pub silence_max: Option<Duration>,
}

impl Attempt {
    pub(super) fn new(ledger: Arc<RunLedger>, folder: PathBuf) -> Self {
        Self {
            title: String::new(),
            number: 1,
            plan: ScenarioPlan::default(),
            folder,
            journal: Journal::default(),
            progress: Arc::new(Silent),
            steps: StepsSoFar::default(),
            failed_as: None,
            undeclared_faults: None,
            snapshots: Snapshots::default(),
            ledger,
            earlier_clusters: 0,
            is_foreign: false,
            has_other_senders: false,
            budget: None,
            serial: None,
        }
    }
}
