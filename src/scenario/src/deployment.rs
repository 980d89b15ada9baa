//! Deployment: the cluster of a scenario, the record of its run, and the release of both.

use std::{
    sync::Arc,
    time::{Instant, SystemTime},
};

use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{
    BootstrapRequest, ClusterRequest, Deployer, Progress, RunLedger, Silent, raise_open_files,
};
use trellis_domain::{ScenarioSources, ScenarioSpec};
use trellis_report::{
    Attempt, EVENTS_VERSION, Event, EventLog, Reason, RunFolder, SelectedScenario, Status,
    write_page,
};
use trellis_runtime::{Cluster, Journal};
use trellis_settings::RunSettings;

use crate::{
    Context, Failure, Monitoring, Publishing, Query, Runner, Scenario, StepError, StepResult,
    chain::{ChainDeployment, ChainSession, WalletRegistry},
    kv::KvSession,
};

/// The folder for the logs and configurations of nodes, in that of the run.
const NODES: &str = "nodes";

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

/// A deployed scenario.
pub(crate) struct Deployment {
    pub(crate) scenario: Scenario,
    pub(crate) context: Arc<Context>,
    pub(crate) folder: RunFolder,
    record: Record,
    ledger: Arc<RunLedger>,
    pub(crate) publishing: Option<Publishing>,
    is_released: bool,
}

/// The record of the run.
struct Record {
    log: EventLog,
    attempt: Attempt,
    begun: Instant,
}

impl Deployment {
    async fn new(
        scenario: Scenario,
        deployer: Arc<dyn Deployer>,
        settings: &RunSettings,
        progress: Arc<dyn Progress>,
        stop: CancellationToken,
    ) -> StepResult<Self> {
        raise_open_files();
        deployer.check().await?;
        if scenario.plan.queries_metrics && settings.metrics_query_url.is_none() {
            return Err(StepError::new(Query::NO_SERVER));
        }
        let folder = RunFolder::create(settings.out.as_ref().unwrap_or(&scenario.target_dir))?;
        let ledger = RunLedger::open(&settings.state_folder(), folder.id().parse()?)?;
        let ledger = Arc::new(ledger);
        let record = Record::begin(&folder, deployer.name(), &scenario)?;
        let chain = scenario.app.chain.as_ref();
        let chain = chain
            .map(|chain| chain.deploy(&scenario.plan.chain))
            .transpose()?;
        let app = match &chain {
            Some(chain) => chain.application(),
            None => Arc::clone(&scenario.app.application),
        };
        let sources = ScenarioSources::Managed {
            nodes: scenario.nodes.clone(),
            external: Vec::new(),
        };
        let request = BootstrapRequest {
            spec: ScenarioSpec::new(app.name().clone(), sources),
            app,
            deployer,
            attach: Vec::new(),
            cluster: ClusterRequest {
                network: folder.id().to_owned(),
                reaches: Vec::new(),
                folder: folder.path().join("cluster"),
                logs: folder.path().join(NODES),
                ledger: Arc::clone(&ledger),
            },
            planned: scenario.plan.operations.clone(),
            keep_on_failure: Some(folder.path().join(NODES)),
            progress,
            cancel: stop.clone(),
        };
        let journal = Journal::new(record.log.clone(), record.attempt.clone());
        let cluster = match Cluster::boot(request, journal).await {
            Ok(cluster) => cluster,
            Err(error) => {
                let failure = Failure::new("the start of the cluster", error);
                record.end(std::slice::from_ref(&failure));
                ledger.close()?;
                return Err(failure.error);
            }
        };
        let mut context = context(&scenario, chain, cluster).interrupted_by(stop);
        context.monitoring = Monitoring::start(&context.cluster, settings);
        Ok(Self {
            scenario,
            context: Arc::new(context),
            folder,
            record,
            ledger,
            publishing: None,
            is_released: false,
        })
    }

    /// Stops all nodes, removes the resources of the run, and completes its record. Adds incidents and cleanup errors to `failures`.
    pub(crate) async fn release(&mut self, failures: &mut Vec<Failure>) {
        let cluster = &self.context.cluster;
        cluster.halt().await;
        let incidents = cluster.journal().incidents().into_iter();
        let incidents = incidents.map(|event| StepError::new(event.to_string()));
        failures.extend(incidents.map(|error| Failure::new("nodes", error)));
        if !failures.is_empty() {
            cluster.collect(&self.folder.path().join(NODES)).await;
        }
        let left = cluster.release().await.err();
        failures.extend(left.map(|error| Failure::new("cleanup", error)));
        let unclosed = self.ledger.close().err();
        failures.extend(unclosed.map(|error| Failure::new("cleanup", error)));
        let panics = cluster.tasks().panics().into_iter();
        failures.extend(panics.map(|panic| Failure::new("background tasks", panic)));
        self.is_released = true;
        self.record.end(failures);
        let lost = self.record.log.check().err();
        failures.extend(lost.map(|error| Failure::new("record of the run", error)));
        let page = write_page(self.folder.path()).err();
        failures.extend(page.map(|error| Failure::new("page of the run", error)));
        if let Some(publishing) = self.publishing.take() {
            let error = publishing.end().await.err();
            failures.extend(error.map(|error| Failure::new("record of the run", error)));
        }
    }
}

impl Drop for Deployment {
    fn drop(&mut self) {
        if self.is_released {
            return;
        }
        self.context.stop.cancel();
        // Without a runtime the backend kills the nodes, and `trellis clean` removes their files.
        if let Ok(runtime) = Handle::try_current() {
            let (cluster, ledger) = (self.context.cluster.clone(), Arc::clone(&self.ledger));
            runtime.spawn(async move {
                cluster.halt().await;
                if let Err(error) = cluster.release().await {
                    tracing::warn!(%error, "not everything could be released");
                }
                // A ledger that stays is removed by `trellis clean`.
                let _ = ledger.close();
            });
        }
    }
}

fn context(
    scenario: &Scenario,
    chain: Option<Arc<dyn ChainDeployment>>,
    cluster: Cluster,
) -> Context {
    let kv = scenario.app.kv.clone();
    let kv = kv.map(|port| KvSession::new(port, cluster.clone()));
    let chain = chain.map(|deployment| {
        let options = scenario.plan.chain.clone();
        ChainSession::new(
            deployment,
            cluster.clone(),
            options,
            WalletRegistry::default(),
        )
    });
    let mut context = Context::new(cluster, kv, chain, scenario.seed);
    if let Some(file) = &scenario.app.file {
        context.file = file.clone();
    }
    context
}

impl Record {
    fn begin(folder: &RunFolder, backend: &str, scenario: &Scenario) -> StepResult<Self> {
        let log = EventLog::create(folder.path())?;
        let selected = SelectedScenario {
            file: scenario.location.0.clone(),
            line: scenario.location.1 as usize,
            keyword: "Scenario".to_owned(),
            name: scenario.name.clone(),
            ..SelectedScenario::default()
        };
        let attempt = Attempt {
            scenario: selected.id(),
            attempt: 1,
        };
        let started = Event::RunStarted {
            version: EVENTS_VERSION,
            run: folder.id().to_owned(),
            started_at: humantime::format_rfc3339_millis(SystemTime::now()).to_string(),
            backend: backend.to_owned(),
        };
        log.record(None, started);
        log.record(None, Event::ScenarioSelected(selected));
        log.record(Some(&attempt), Event::AttemptStarted);
        Ok(Self {
            log,
            attempt,
            begun: Instant::now(),
        })
    }

    fn end(&self, failures: &[Failure]) {
        let all: Vec<String> = failures.iter().map(ToString::to_string).collect();
        let reason = all.first().map(|first| Reason {
            message: first.clone(),
            details: all.join("\n"),
        });
        let status = match failures {
            [] => Status::Passed,
            _ => Status::Failed,
        };
        let duration_us = u64::try_from(self.begun.elapsed().as_micros()).unwrap_or(u64::MAX);
        let finished = Event::AttemptFinished {
            status,
            duration_us,
            reason,
        };
        self.log.record(Some(&self.attempt), finished);
        let interrupted = false;
        self.log.record(None, Event::RunFinished { interrupted });
    }
}
