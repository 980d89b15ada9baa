//! The World: the state of one scenario, from its first step to its release.

mod aim;
mod app;
mod apps;
pub mod arguments;
mod attempt;
mod boot;
mod chain;
mod clusters;
mod declared;
mod definitions;
mod dependencies;
mod dispatch;
mod draft;
mod expansion;
mod extension;
mod load;
mod marks;
pub mod names;
mod nodes;
mod ports;
pub mod records;
mod registration;
mod release;
mod roles;
mod running;
mod scenario;
mod serial;
mod shipped;
pub mod snapshots;
mod stated_time;
mod suite;
mod verdict;
mod window;

use std::{
    collections::BTreeMap,
    fmt, io,
    path::{Path, PathBuf},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use serde::Serialize;
use trellis_bootstrap::RunLedger;
use trellis_report::Fact;
use trellis_runtime::Journal;
use trellis_sessions::{
    Needs, StepError, StepResult, Waiter,
    chain::{ChainSession, WalletRegistry},
};

use self::{attempt::Attempt, extension::Extensions, running::RunningCluster};
use crate::phrase::unsupported;

pub(crate) use aim::{ClusterKey, aimed_text, split_step, split_text};
pub use app::SuiteApp;
pub(crate) use apps::SuiteApps;
pub(crate) use boot::{ALREADY_RUNNING, started_by_needs};
pub use declared::Declared;
pub use definitions::{Definition, Definitions, Found};
pub(crate) use dispatch::{begin_step, only_starts, with_keyword};
pub use draft::Draft;
pub(crate) use draft::{MANAGED_AND_ATTACHED, TWO_CLUSTERS};
pub(crate) use expansion::{Expansion, InnerStep};
pub use extension::{Ending, Extension};
pub(crate) use load::Senders;
pub use load::{RunningSender, current_load, run_in_background};
pub use marks::Marks;
pub use nodes::{describe_nodes, managed_nodes, member_nodes};
pub use ports::Port;
pub(crate) use roles::NONE_ISOLATED;
pub use roles::{FOUND_WITHIN, LEADER, Victim};
pub use scenario::ScenarioRef;
pub(crate) use scenario::{ScenarioKey, retain_scenarios};
pub(crate) use serial::{SERIAL, SerialLock};
pub use shipped::Shipped;
pub(crate) use suite::{
    PlannedDependency, PlannedSecret, Plans, ScenarioPlan, StepKey, Suite, attach_spec,
};
pub use verdict::{Passed, Verdict};
pub(crate) use window::Windows;

/// One scenario's state: the node inventory and the observation handles of its cluster.
///
/// Steps read both with one call, and never poll a node themselves:
///
/// ```no_run
/// use std::time::Duration;
///
/// use trellis_harness::world::TrellisWorld;
/// use trellis_sessions::StepResult;
///
/// async fn describe(world: &mut TrellisWorld) -> StepResult {
///     for node in world.inventory()?.nodes() {
///         println!("{} is {}", node.name(), node.state);
///     }
///     if let Some(replicas) = world.observations()?.kv() {
///         println!("{} leads", replicas.leader(Duration::from_secs(10)).await?);
///     }
///     Ok(())
/// }
/// ```
///
/// The first steps fill in a [`Draft`], from which [`TrellisWorld::boot`] starts the [cluster](TrellisWorld::cluster).
/// The World owns that cluster, and with it its cfgsync registry and its background tasks, every poller among them.
/// The `after` hook releases all of it, whatever the outcome; dropping it kills the nodes.
pub struct TrellisWorld {
    #[doc(hidden)]
    pub suite: Arc<Suite>,
    #[doc(hidden)]
    pub attempt: Attempt,
    #[doc(hidden)]
    pub draft: Draft,
    running: Option<RunningCluster>,
    /// The stand-in for a public chain. It outlives the clusters of the scenario.
    #[doc(hidden)]
    pub public_chain: Option<Box<Self>>,
    /// State of steps for one cluster. A [`Port`] may add some before that runs.
    sessions: Extensions,
    /// State of steps for the whole scenario.
    pub(crate) extensions: Extensions,
    /// The cluster that the fields above describe: that of the current step.
    current: ClusterKey,
    /// Its application, if it is a dependency.
    needed_app: Option<SuiteApp>,
    /// The cluster that keeps the load of the current step.
    of_load: ClusterKey,
    /// The state of the other clusters.
    parked: BTreeMap<ClusterKey, clusters::Parked>,
}

impl fmt::Debug for TrellisWorld {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TrellisWorld")
            .field("title", &self.attempt.title)
            .finish_non_exhaustive()
    }
}

impl TrellisWorld {
    fn open() -> io::Result<Self> {
        let suite = Suite::current();
        let suite = suite.ok_or_else(|| io::Error::other("features must be run by a `Harness`"))?;
        if suite.cancel.is_cancelled() {
            return Err(io::ErrorKind::Interrupted.into());
        }
        Ok(Self::of(suite))
    }

    /// A World for a scenario of `suite`.
    pub(crate) fn of(suite: Arc<Suite>) -> Self {
        let ledger = Arc::clone(suite.run.ledger());
        let folder = suite.run.folder().path().join("unnamed");
        Self::with(suite, ledger, folder)
    }

    fn with(suite: Arc<Suite>, ledger: Arc<RunLedger>, folder: PathBuf) -> Self {
        Self {
            suite,
            attempt: Attempt::new(ledger, folder),
            draft: Draft::default(),
            running: None,
            public_chain: None,
            sessions: Extensions::default(),
            extensions: Extensions::default(),
            current: None,
            needed_app: None,
            of_load: None,
            parked: BTreeMap::new(),
        }
    }

    /// A World for a foreign cluster: nodes of the same applications on the same backend that do not belong to this scenario. They are written to the ledger of a run of their own, and do not count for the node budget. Its files are below `folder`.
    ///
    /// Call [`TrellisWorld::release`] on it.
    ///
    /// # Errors
    /// A state folder that cannot be written.
    pub fn foreign(&self, folder: PathBuf) -> StepResult<Self> {
        let own = self.attempt.ledger.run();
        let run = format!("theirs-{own}-{}", self.next_number()).parse()?;
        let ledger = Arc::new(self.attempt.ledger.open_sibling(run)?);
        let mut world = Self::with(Arc::clone(&self.suite), ledger, folder);
        world.attempt.title = format!("foreign nodes of {}", self.attempt.title);
        world.draft.app.clone_from(&self.draft.app);
        world.attempt.progress = Arc::clone(&self.attempt.progress);
        world.attempt.is_foreign = true;
        Ok(world)
    }

    /// Waits until the scenario may run, alone if it is serial, and until the node budget has room for it.
    ///
    /// # Errors
    /// An interruption.
    pub(crate) async fn await_turn(&mut self, is_serial: bool) -> StepResult {
        let turn = self.suite.serial.acquire(is_serial);
        self.attempt.serial = Some(self.interruptible(turn).await?);
        self.take_budget(0).await
    }

    /// The cluster that the scenario describes, before it runs.
    ///
    /// # Errors
    /// A cluster that is already running.
    pub fn draft(&mut self) -> StepResult<&mut Draft> {
        if self.running.is_some() {
            return Err(StepError::mistake(
                "the cluster is already running; move this step before its first node starts",
            ));
        }
        Ok(&mut self.draft)
    }

    /// The folder for the logs and configurations of the cluster's nodes.
    #[doc(hidden)]
    pub fn nodes_folder(&self) -> PathBuf {
        match self.cluster() {
            Ok(cluster) => cluster.logs_folder().to_owned(),
            Err(_) => self.cluster_path("nodes"),
        }
    }

    /// The path of `name` in the folder of the attempt, with the number of the cluster from the second one on.
    pub(crate) fn cluster_path(&self, name: &str) -> PathBuf {
        match self.attempt.earlier_clusters {
            0 => self.attempt.folder.join(name),
            earlier => self.attempt.folder.join(format!("{name}-{}", earlier + 1)),
        }
    }

    /// The application that the scenario uses, or that of the dependency in which the current step runs.
    ///
    /// # Errors
    /// A name that is not registered.
    pub fn app(&self) -> StepResult<&SuiteApp> {
        if let Some(app) = &self.needed_app {
            return Ok(app);
        }
        let described = self
            .draft
            .described
            .as_ref()
            .map(|(_, cluster)| &cluster.app);
        self.suite.app(self.draft.app.as_ref().or(described))
    }

    /// The folder for the files of this attempt.
    pub fn folder(&self) -> &Path {
        &self.attempt.folder
    }

    /// The events of the cluster.
    pub fn journal(&self) -> &Journal {
        &self.attempt.journal
    }

    /// Shows `text` on the screen and records it in the journal.
    #[doc(hidden)]
    pub fn report(&self, text: &str) {
        self.attempt.progress.note(text);
        self.note(text);
    }

    /// Writes `text` to the journal, without showing it.
    #[doc(hidden)]
    pub fn note(&self, text: impl Into<String>) {
        self.attempt.journal.note(text);
    }

    /// Records a fact about the whole attempt in the event log.
    #[doc(hidden)]
    pub fn observe(&self, kind: &str, value: impl Serialize) {
        let fact = Fact::new(kind, None, value);
        self.attempt.journal.observe(|| vec![fact]);
    }

    /// Says on the screen and in the report that `part` of a step changes nothing.
    #[doc(hidden)]
    pub fn no_effect(&self, part: &str, why: &str) {
        self.report(&format!(
            "note: {}: {part} has no effect: {why}",
            self.attempt.title
        ));
    }

    /// The seed of this attempt, if the scenario has used it.
    pub(crate) fn used_seed(&self) -> Option<u64> {
        (self.attempt.steps.random > 0).then(|| self.seed())
    }

    /// The seed of this attempt.
    #[doc(hidden)]
    pub fn seed(&self) -> u64 {
        let earlier = if self.suite.varies_seed {
            self.attempt.number - 1
        } else {
            0
        };
        self.suite.seed.wrapping_add(earlier as u64)
    }

    /// A number that is unique in this run.
    pub fn next_number(&self) -> u64 {
        self.suite.clusters.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Adds state of steps for the whole scenario.
    pub fn add_extension<T: Extension>(&mut self, extension: T) {
        self.extensions.insert(extension);
    }

    /// State of steps for the whole scenario, if it was added.
    pub fn extension<T: Extension>(&self) -> Option<&T> {
        self.extensions.get()
    }

    /// State of steps for the whole scenario; the default the first time.
    pub fn extension_mut<T: Extension + Default>(&mut self) -> &mut T {
        if self.extensions.get::<T>().is_none() {
            self.extensions.insert(T::default());
        }
        self.extensions.get_mut().expect("it was just added")
    }

    /// Adds state of steps for as long as the cluster runs.
    pub fn add_session<T: Extension>(&mut self, session: T) {
        self.sessions.insert(session);
    }

    /// State of the steps of `subject` for as long as the cluster runs.
    ///
    /// # Errors
    /// No cluster yet, or an application that does not support these steps.
    pub fn session<T: Extension>(&self, subject: &str) -> StepResult<&T> {
        let cluster = self.cluster()?;
        let session = self.sessions.get();
        session.ok_or_else(|| StepError::mistake(unsupported(cluster.app().name(), subject)))
    }

    /// The same, to change it.
    ///
    /// # Errors
    /// As for [`TrellisWorld::session`].
    pub(crate) fn session_mut<T: Extension>(&mut self, subject: &str) -> StepResult<&mut T> {
        let app = self.cluster()?.app().name().clone();
        let session = self.sessions.get_mut();
        session.ok_or_else(|| StepError::mistake(unsupported(&app, subject)))
    }

    /// Changes the wallets and groups of the scenario, before or after its cluster has come up.
    #[doc(hidden)]
    pub fn with_wallets<T>(&mut self, change: impl FnOnce(&mut WalletRegistry) -> T) -> T {
        match self.sessions.get::<ChainSession>() {
            Some(chain) => chain.with_registry(change),
            None => change(&mut self.draft.wallets),
        }
    }

    /// Awaits `work`, and shows the goal, the state last `seen`, and the remaining time. The deadline is that of `work`.
    ///
    /// # Errors
    /// An interruption, or a node that it `needs` and that is down; the result of `work` is the caller's.
    pub async fn watched<T>(
        &self,
        needs: Needs,
        goal: &str,
        within: Duration,
        seen: impl Fn() -> String + Sync,
        work: impl Future<Output = T>,
    ) -> StepResult<T> {
        self.waiter().watched(needs, goal, within, seen, work).await
    }

    #[doc(hidden)]
    pub fn waiter(&self) -> Waiter {
        let progress = &self.attempt.progress;
        match self.cluster() {
            Ok(cluster) => Waiter::of(cluster),
            Err(_) => Waiter::new(Arc::clone(progress), self.suite.cancel.clone()),
        }
    }

    /// Awaits `work` unless the run is being stopped.
    ///
    /// # Errors
    /// An interruption; the result of `work` is the caller's.
    pub async fn interruptible<T>(&self, work: impl Future<Output = T>) -> StepResult<T> {
        let done = self.suite.cancel.run_until_cancelled(work).await;
        done.ok_or_else(StepError::interrupted)
    }
}
