//! The World: the state of one scenario, from its first step to its release.
//!
//! It has the draft of the cluster, and then the running cluster and its sessions. The `after` hook releases all of it, whatever the outcome; dropping it kills the nodes.

mod boot;
mod registration;
mod release;

use std::{
    fmt, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use tokio::{
    sync::{OwnedSemaphorePermit, watch},
    task::JoinHandle,
};
use trellis_bootstrap::{Progress, RunLedger, Silent};
use trellis_domain::NodeName;
use trellis_runtime::{Cluster, Journal, OwnedCluster};
use trellis_sessions::{
    Waiter,
    chain::{ChainSession, WalletRegistry},
    kv::KvSession,
};

use crate::{
    Draft, Extension, Needs, ScenarioPlan, StepError, StepResult, Suite, SuiteApp, chain,
    extension::Extensions, kv, serial::SerialGuard, snapshots::Snapshots, subject::unsupported,
};

pub(crate) use boot::describe_nodes;

/// One scenario's state.
pub struct TrellisWorld {
    pub(crate) suite: Arc<Suite>,
    /// The name of the scenario in paths, reports and messages.
    pub(crate) title: String,
    /// The number of this attempt, from 1.
    pub(crate) attempt: usize,
    /// The result of the check before the run.
    pub(crate) plan: ScenarioPlan,
    /// The folder for the files of this attempt.
    pub(crate) folder: PathBuf,
    pub(crate) draft: Draft,
    pub(crate) journal: Journal,
    /// Shows its notes and waits.
    pub(crate) progress: Arc<dyn Progress>,
    pub(crate) cluster: Option<Cluster>,
    /// The cluster with its dependencies, for their release.
    pub(crate) owned: Option<OwnedCluster>,
    /// The stand-in for a public chain. It outlives the clusters of the scenario.
    pub(crate) public_chain: Option<Box<Self>>,
    /// Starts that no step awaited so far.
    pub(crate) starting: Vec<(NodeName, JoinHandle<StepResult>)>,
    pub(crate) snapshots: Snapshots,
    /// How long the current step has waited for nodes to have their roles.
    pub(crate) role_wait: watch::Sender<Duration>,
    /// The number of steps of the feature that have begun.
    pub(crate) steps_begun: u64,
    /// State of steps for as long as the cluster runs.
    sessions: Extensions,
    /// State of steps for the whole scenario.
    extensions: Extensions,
    /// The ledger for the resources of the cluster.
    ledger: Arc<RunLedger>,
    /// How many clusters the scenario had before this one.
    earlier_clusters: usize,
    /// Whether it has its own ledger, and the node budget does not apply.
    is_foreign: bool,
    /// Its share of the node budget.
    budget: Option<OwnedSemaphorePermit>,
    serial: Option<SerialGuard>,
}

impl fmt::Debug for TrellisWorld {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TrellisWorld")
            .field("title", &self.title)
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
        let ledger = Arc::clone(suite.run.ledger());
        let folder = suite.run.folder().path().join("unnamed");
        Ok(Self::with(suite, ledger, folder))
    }

    fn with(suite: Arc<Suite>, ledger: Arc<RunLedger>, folder: PathBuf) -> Self {
        Self {
            suite,
            title: String::new(),
            attempt: 1,
            plan: ScenarioPlan::default(),
            folder,
            draft: Draft::default(),
            journal: Journal::default(),
            progress: Arc::new(Silent),
            cluster: None,
            owned: None,
            public_chain: None,
            starting: Vec::new(),
            snapshots: Snapshots::default(),
            role_wait: watch::Sender::default(),
            steps_begun: 0,
            sessions: Extensions::default(),
            extensions: Extensions::default(),
            ledger,
            earlier_clusters: 0,
            is_foreign: false,
            budget: None,
            serial: None,
        }
    }

    /// A World for a foreign cluster: nodes of the same applications on the same backend that do not belong to this scenario. They are written to the ledger of a run of their own, and do not count for the node budget. Its files are below `folder`.
    ///
    /// Call [`TrellisWorld::release`] on it.
    ///
    /// # Errors
    /// A state folder that cannot be written.
    pub fn foreign(&self, folder: PathBuf) -> StepResult<Self> {
        let run = format!("theirs-{}-{}", self.ledger.run(), self.next_number()).parse()?;
        let ledger = Arc::new(self.ledger.open_sibling(run)?);
        let mut world = Self::with(Arc::clone(&self.suite), ledger, folder);
        world.title = format!("foreign nodes of {}", self.title);
        world.draft.app.clone_from(&self.draft.app);
        world.progress = Arc::clone(&self.progress);
        world.is_foreign = true;
        Ok(world)
    }

    /// Waits until the scenario may run: alone if it is serial, concurrently otherwise.
    ///
    /// # Errors
    /// An interruption.
    pub(crate) async fn await_turn(&mut self, is_serial: bool) -> StepResult {
        let lock = self.suite.serial.clone();
        self.serial = Some(self.interruptible(lock.acquire(is_serial)).await?);
        Ok(())
    }

    /// The cluster that the scenario describes, before it runs.
    ///
    /// # Errors
    /// A cluster that is already running.
    pub fn draft(&mut self) -> StepResult<&mut Draft> {
        if self.cluster.is_some() {
            return Err(StepError::new(
                "the cluster is already running; move this step before its first node starts",
            ));
        }
        Ok(&mut self.draft)
    }

    /// The running cluster.
    ///
    /// # Errors
    /// No cluster yet.
    pub fn cluster(&self) -> StepResult<&Cluster> {
        self.cluster.as_ref().ok_or_else(|| {
            StepError::new(
                "there is no cluster yet; begin with a step such as `a cluster of 3 nodes`",
            )
        })
    }

    /// The folder for the logs and configurations of the cluster's nodes.
    pub(crate) fn nodes_folder(&self) -> PathBuf {
        self.cluster_path("nodes")
    }

    /// The path of `name` in the folder of the attempt, with the number of the cluster from the second one on.
    pub(crate) fn cluster_path(&self, name: &str) -> PathBuf {
        match self.earlier_clusters {
            0 => self.folder.join(name),
            earlier => self.folder.join(format!("{name}-{}", earlier + 1)),
        }
    }

    /// The application that the scenario uses.
    ///
    /// # Errors
    /// A name that is not registered.
    pub fn app(&self) -> StepResult<&SuiteApp> {
        let described = self
            .draft
            .described
            .as_ref()
            .map(|(_, cluster)| &cluster.app);
        self.suite.app(self.draft.app.as_ref().or(described))
    }

    /// The folder for the files of this attempt.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The events of the cluster.
    pub fn journal(&self) -> &Journal {
        &self.journal
    }

    /// Shows `text` on the screen and records it in the journal.
    pub(crate) fn report(&self, text: &str) {
        self.progress.note(text);
        self.journal.note(text);
    }

    /// Says on the screen and in the report that `part` of a step changes nothing.
    pub(crate) fn no_effect(&self, part: &str, why: &str) {
        self.report(&format!(
            "note: {}: {part} has no effect: {why}",
            self.title
        ));
    }

    /// A number that is unique in this run.
    pub fn next_number(&self) -> u64 {
        self.suite.next_number()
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
        session.ok_or_else(|| StepError::new(unsupported(cluster.app().name(), subject)))
    }

    /// The same, to change it.
    ///
    /// # Errors
    /// As for [`TrellisWorld::session`].
    pub(crate) fn session_mut<T: Extension>(&mut self, subject: &str) -> StepResult<&mut T> {
        let app = self.cluster()?.app().name().clone();
        let session = self.sessions.get_mut();
        session.ok_or_else(|| StepError::new(unsupported(&app, subject)))
    }

    /// The key-value side of the cluster.
    ///
    /// # Errors
    /// As for [`TrellisWorld::session`].
    pub fn kv(&self) -> StepResult<&KvSession> {
        self.session(kv::SUBJECT.name)
    }

    /// The chain side of the cluster.
    ///
    /// # Errors
    /// As for [`TrellisWorld::session`].
    pub fn chain(&self) -> StepResult<&ChainSession> {
        self.session(chain::SUBJECT.name)
    }

    /// Changes the wallets and groups of the scenario, before or after its cluster has come up.
    pub(crate) fn with_wallets<T>(&mut self, change: impl FnOnce(&mut WalletRegistry) -> T) -> T {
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
        let waiter = match &self.cluster {
            Some(cluster) => Waiter::of(cluster),
            None => Waiter::new(Arc::clone(&self.progress), self.suite.cancel.clone()),
        };
        waiter.watched(needs, goal, within, seen, work).await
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
