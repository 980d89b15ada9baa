//! Deployment: the cluster of a scenario, the record of its run, and the release of both.

use std::sync::Arc;

use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{Deployer, FaultSupport, Progress};
use trellis_domain::VerdictKind;
use trellis_runtime::{ClusterPlan, OwnedCluster, Run, RunRequest, SingleScenario};
use trellis_settings::RunSettings;

use crate::{
    Context, Failure, Observable, Observations, Publishing, Query, Scenario, StepError, StepResult,
};

/// A deployed scenario.
pub(crate) struct Deployment {
    pub(crate) scenario: Scenario,
    pub(crate) context: Arc<Context>,
    pub(crate) run: Arc<Run>,
    observations: Observations,
    owned: OwnedCluster,
    record: SingleScenario,
    pub(crate) publishing: Option<Publishing>,
    is_released: bool,
}

impl Deployment {
    pub(crate) async fn new(
        scenario: Scenario,
        deployer: Arc<dyn Deployer>,
        settings: &RunSettings,
        progress: Arc<dyn Progress>,
        stop: CancellationToken,
    ) -> StepResult<Self> {
        if scenario.plan.queries_metrics && settings.metrics_query_url.is_none() {
            return Err(StepError::mistake(Query::NO_SERVER));
        }
        let chain = scenario.app.chain.as_ref();
        let chain = chain
            .map(|chain| chain.deploy(&scenario.plan.chain))
            .transpose()?;
        let app = match &chain {
            Some(chain) => chain.application(),
            None => Arc::clone(scenario.app.application()),
        };
        let dependencies = scenario.app.dependencies()?;
        let out = settings.out.as_ref().unwrap_or(&scenario.target_dir);
        let mut faults = FaultSupport::default();
        for planned in &scenario.plan.operations {
            faults.add(planned.operation);
        }
        if faults.is_needed() {
            deployer.with_faults(&faults)?.check().await?;
        }
        let missing = scenario.app.missing(&*deployer).pop_first();
        let mut request = RunRequest::new(deployer, out.clone(), settings.state_folder());
        request.starts_nodes = !scenario.spec.sources.managed().is_empty();
        let missing = missing.filter(|_| request.starts_nodes);
        request.attach.clone_from(&scenario.providers);
        (request.progress, request.cancel) = (progress, stop.clone());
        let run = Run::open(request).await?;
        let (file, line) = &scenario.location;
        let record = SingleScenario::begin(&run, &scenario.name, file, *line as usize);
        let folder = run.folder();
        let id = folder.id().to_owned();
        let mut plan = ClusterPlan::new(id, scenario.spec.clone(), app, folder.path());
        let stated = scenario.app.ready_within();
        plan.spec.ready_within = stated.unwrap_or(plan.spec.ready_within);
        plan.dependencies = dependencies;
        plan.kinds.clone_from(&scenario.kinds);
        plan.operations.clone_from(&scenario.plan.operations);
        let owned = match Arc::clone(&run).boot(plan, record.journal()).await {
            Ok(owned) => owned,
            Err(error) => {
                let mut error = StepError::from(error);
                if let Some(program) = missing {
                    let (problem, advice) = (program.missing_message(), program.advice());
                    error = error.with_text(format!("{error}\n{problem}; {advice}"));
                }
                let mut failures = vec![Failure::new("the start of the cluster", error)];
                finish(&run, &record, &mut failures);
                return Err(failures.remove(0).error);
            }
        };
        let mut parts = Observable::of(&scenario.app);
        parts.chain = chain.map(|chain| (chain, scenario.plan.chain.clone()));
        let observations = Observations::start(owned.cluster(), parts, settings);
        let context = observations.context(scenario.seed).interrupted_by(stop);
        let mut deployment = Self {
            scenario,
            context: Arc::new(context),
            observations,
            run,
            owned,
            record,
            publishing: None,
            is_released: false,
        };
        if let Some(chain) = deployment.context.chain.clone()
            && let Err(error) = chain.deployment().complete_genesis(&chain).await
        {
            let mut failures = vec![Failure::new("the start of the cluster", error)];
            deployment.release(&mut failures).await;
            return Err(failures.remove(0).error);
        }
        Ok(deployment)
    }

    /// Stops all nodes, removes the resources of the run, and completes its record. Adds incidents and cleanup errors to `failures`.
    ///
    /// Returns the link to the dashboard.
    pub(crate) async fn release(&mut self, failures: &mut Vec<Failure>) -> Option<String> {
        let history = self.run.folder().path().join("history.ndjson");
        let dashboard = self.observations.finish(history, failures.is_empty()).await;
        self.owned.halt().await;
        let journal = self.context.cluster.journal();
        for Failure { error, .. } in &mut *failures {
            if let Some(kind) = error.kind() {
                *error = error.clone().with_kind(journal.blame(kind));
            }
            if let Some(doubt) = journal.doubt() {
                *error = error.with_text(format!("{error}\n{doubt}"));
            }
        }
        let incidents = journal.failures().into_iter();
        let incidents = incidents.map(|(kind, event)| StepError::of(kind, event.to_string()));
        failures.extend(incidents.map(|error| Failure::new("nodes", error)));
        if !failures.is_empty() {
            self.owned.collect().await;
        }
        let problems = self.owned.release().await;
        let problems = problems.into_iter().map(StepError::environment);
        failures.extend(problems.map(|error| Failure::new("cleanup", error)));
        self.is_released = true;
        finish(&self.run, &self.record, failures);
        if let Some(publishing) = self.publishing.take() {
            let error = publishing.end().await.err();
            failures.extend(error.map(|error| Failure::new("record of the run", error)));
        }
        dashboard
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
            let (owned, ledger) = (self.owned.clone(), Arc::clone(self.run.ledger()));
            runtime.spawn(async move {
                owned.halt().await;
                for problem in owned.release().await {
                    tracing::warn!(%problem, "the release of a dropped scenario failed");
                }
                // A ledger that stays is removed by `trellis clean`.
                let _ = ledger.close();
            });
        }
    }
}

/// Closes the ledger and completes the record. Adds the errors of both to `failures`.
fn finish(run: &Run, record: &SingleScenario, failures: &mut Vec<Failure>) {
    let unclosed = run.ledger().close().err();
    failures.extend(unclosed.map(|error| Failure::new("cleanup", error)));
    let texts: Vec<String> = failures.iter().map(ToString::to_string).collect();
    // An interruption after the last expectation changes nothing.
    let is_interrupted = run.is_interrupted() && !texts.is_empty();
    let kind = VerdictKind::of_all(failures.iter().map(|it| it.error.kind()));
    let kind = kind.filter(|_| !is_interrupted);
    let lost = record.finish(&texts, kind, is_interrupted).err();
    failures.extend(lost.map(|error| Failure::new("record of the run", error)));
}
