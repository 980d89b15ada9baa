//! Deploys a scenario, runs its load, and releases its cluster.

use std::{
    fmt,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use thiserror::Error;
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{Deployer, Progress, Silent};
use trellis_clock::Instant;
use trellis_domain::VerdictKind;
use trellis_settings::RunSettings;

use crate::{
    Context, Failure, Publishing, RequestSummary, Scenario, StepResult, deployment::Deployment,
};

/// Deploys scenarios. Every [`Deployer`] does.
pub trait DeployScenario {
    /// Brings up the cluster of `scenario` and waits until it is ready.
    ///
    /// # Errors
    /// An unsupported operation, or a cluster that did not start. Nothing is left then.
    fn deploy(self, scenario: &Scenario) -> impl Future<Output = StepResult<Runner>> + Send;
}

impl<D: Deployer> DeployScenario for D {
    async fn deploy(self, scenario: &Scenario) -> StepResult<Runner> {
        let stop = CancellationToken::new();
        let settings = RunSettings::from_environment()?;
        let deployed = scenario.deploy_on(Arc::new(self), &settings, Arc::new(Silent), stop);
        deployed.await
    }
}

impl Scenario {
    /// Like [`DeployScenario::deploy`], with `settings` instead of the environment, and with reports to `progress`. Cancelling `stop` ends the start or the run early, as a failure.
    ///
    /// # Errors
    /// See [`DeployScenario::deploy`].
    pub async fn deploy_on(
        &self,
        deployer: Arc<dyn Deployer>,
        settings: &RunSettings,
        progress: Arc<dyn Progress>,
        stop: CancellationToken,
    ) -> StepResult<Runner> {
        let deployment = Deployment::new(self.clone(), deployer, settings, progress, stop);
        Ok(Runner(deployment.await?))
    }
}

/// A scenario whose cluster is ready.
///
/// Dropping it, also in the middle of [`Runner::run`], stops the workloads and releases the cluster in the background.
#[must_use]
pub struct Runner(Deployment);

/// The summary of a scenario.
#[derive(Debug, Clone)]
pub struct Report {
    /// The name of the scenario.
    pub scenario: String,
    /// The seed of its random decisions.
    pub seed: u64,
    /// How long its workloads and expectations took.
    pub took: Duration,
    /// All requests of [`Requests`](crate::Requests).
    pub requests: RequestSummary,
    /// The folder of the run, with `events.ndjson` and the logs of all nodes.
    pub folder: PathBuf,
    /// The link to its Grafana dashboard, if the settings name a server.
    pub dashboard: Option<String>,
}

/// A scenario that failed.
#[derive(Debug, Clone, Error)]
pub struct ScenarioFailed {
    /// The summary.
    pub report: Report,
    /// All failures, in the order in which they were found.
    pub failures: Vec<Failure>,
}

impl ScenarioFailed {
    /// The kind of its failures together.
    pub fn kind(&self) -> Option<VerdictKind> {
        VerdictKind::of_all(self.failures.iter().map(|it| it.error.kind()))
    }
}

impl fmt::Display for ScenarioFailed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Report { scenario, seed, .. } = &self.report;
        write!(f, "the scenario {scenario:?} failed (seed {seed}):")?;
        for failure in &self.failures {
            let failure = failure.to_string().replace('\n', "\n    ");
            write!(f, "\n  {failure}")?;
        }
        if let Some(kind) = self.kind() {
            write!(f, "\n  kind: {kind} ({})", kind.meaning())?;
        }
        if let Some(link) = &self.report.dashboard {
            write!(f, "\n  dashboard: {link}")?;
        }
        write!(f, "\n  logs and events: {}", self.report.folder.display())
    }
}

impl Runner {
    /// The cluster and its sessions, for actions in addition to those of the scenario.
    pub fn context(&self) -> &Arc<Context> {
        &self.0.context
    }

    /// The folder of the run.
    pub fn folder(&self) -> &Path {
        self.0.run.folder().path()
    }

    /// Sends the events in the folder of the run to a server. `publish` must return after the last one; its error fails the run.
    pub fn publishing<F>(mut self, publish: impl FnOnce(PathBuf) -> F) -> Self
    where
        F: Future<Output = StepResult> + Send + 'static,
    {
        self.0.publishing = Some(Publishing::begin(publish(self.folder().to_owned()), |_| {}));
        self
    }

    /// Runs the scenario to its end and releases the cluster.
    ///
    /// # Errors
    /// All failures: those of workloads and expectations, nodes that ended by themselves, panics and alarms in the logs of nodes, and resources that are left.
    #[expect(clippy::result_large_err, reason = "a success has the same report")]
    pub async fn run(self) -> Result<Report, ScenarioFailed> {
        let Self(mut deployment) = self;
        if let Some(chain) = &deployment.context.chain {
            // A workload may replace final blocks, which shows only if they were observed.
            let _ = chain.now().await;
        }
        let begun = Instant::now();
        let load = &deployment.scenario.load;
        let mut failures = load.run(&deployment.context).await;
        let took = begun.elapsed();
        let dashboard = deployment.release(&mut failures).await;
        let report = Report {
            scenario: deployment.scenario.name.clone(),
            seed: deployment.scenario.seed,
            took,
            requests: deployment.context.latencies().summary(),
            folder: deployment.run.folder().path().to_owned(),
            dashboard,
        };
        if failures.is_empty() {
            return Ok(report);
        }
        Err(ScenarioFailed { report, failures })
    }
}
