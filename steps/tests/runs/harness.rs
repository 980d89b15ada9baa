//! The harness under test, with steps that need no cluster.

use std::{
    env,
    ffi::OsString,
    fs,
    io::Write as _,
    path::PathBuf,
    process::ExitCode,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use cucumber::{gherkin::Step, given, then};
use trellis_bootstrap::{
    AbandonedRun, Application, ArtifactFile, ClusterRequest, Deployer, DynError, NodeCommand,
    NodeControl, NodePlan, PeerPlan, PortSpec, Probe, ProviderError, ReapError, ReapReport,
    SelfDescription,
};
use trellis_domain::{AppName, CapabilitySet, Evidence, NodeHandle};
use trellis_harness::{
    Harness,
    world::{SuiteApp, TrellisWorld, Verdict},
};
use trellis_macros::async_trait;
use trellis_report::{Event, EventReader};
use trellis_sessions::{StepError, StepResult};
use trellis_settings::RunSettings;

use crate::{CLOCK_IS_LATE, FEATURES};

pub(crate) fn run(features: OsString) -> ExitCode {
    let no_nodes = || NoNodes("none".parse().expect("a valid name"));
    Harness::new(features)
        .app(SuiteApp::new(no_nodes()))
        .deployer("none", move |_| Arc::new(no_nodes()))
        .publisher(publish)
        .main()
}

/// Copies the number of each event of a run to a file, which stands for a server.
async fn publish(settings: RunSettings, folder: PathBuf) -> StepResult {
    let mut file = fs::File::create(settings.publish.unwrap())?;
    let mut events = EventReader::open(&folder)?;
    loop {
        match events.next_event()? {
            Some(event) => {
                writeln!(file, "{}", event.seq)?;
                if matches!(event.event, Event::RunFinished { .. }) {
                    return Ok(());
                }
            }
            None => tokio::time::sleep(Duration::from_millis(5)).await,
        }
    }
}

struct NoNodes(AppName);

#[async_trait]
impl Application for NoNodes {
    fn name(&self) -> &AppName {
        &self.0
    }

    fn capabilities(&self) -> CapabilitySet {
        CapabilitySet::NONE
    }

    fn ports(&self) -> Vec<PortSpec> {
        Vec::new()
    }

    fn command(&self, _: &NodePlan) -> NodeCommand {
        unreachable!("no scenario has a cluster")
    }

    fn artifacts(&self, _: &NodePlan, _: &[PeerPlan]) -> Result<Vec<ArtifactFile>, DynError> {
        unreachable!("no scenario has a cluster")
    }

    fn config_artifact(&self) -> Option<&str> {
        None
    }

    async fn probe(&self, _: &NodeHandle) -> Result<Probe, DynError> {
        unreachable!("no scenario has a cluster")
    }

    async fn identify(&self, _: &NodeHandle) -> Result<SelfDescription, DynError> {
        unreachable!("no scenario has a cluster")
    }
}

#[async_trait]
impl Deployer for NoNodes {
    fn name(&self) -> &'static str {
        "none"
    }

    fn capabilities(&self) -> CapabilitySet {
        CapabilitySet::NONE
    }

    async fn check(&self) -> Result<(), ProviderError> {
        Ok(())
    }

    async fn reap(&self, _: &AbandonedRun) -> Result<ReapReport, ReapError> {
        unreachable!("no scenario has a cluster")
    }

    async fn open(&self, _: ClusterRequest) -> Result<Arc<dyn NodeControl>, ProviderError> {
        unreachable!("no scenario has a cluster")
    }
}

#[given("it passes")]
fn passes(_: &mut TrellisWorld) {}

#[then(expr = "it has seen {string}")]
fn has_seen(world: &mut TrellisWorld, source: String) -> Verdict {
    world.passed(Evidence::of(source))
}

#[given(expr = "it notes {string}")]
fn notes(world: &mut TrellisWorld, text: String) {
    world.journal().note(text);
}

#[given("it logs a secret")]
fn logs_secret(_: &mut TrellisWorld) {
    let token = "open \"sesame\" now";
    readable::conceal(token);
    tracing::info!(?token);
}

#[given("it fails at its first attempt")]
fn fails_once(_: &mut TrellisWorld) -> StepResult {
    static FAILED: AtomicBool = AtomicBool::new(false);
    if FAILED.swap(true, Ordering::Relaxed) {
        return Ok(());
    }
    Err(StepError::new("bad luck"))
}

#[given("it fails with:")]
fn fails_with(_: &mut TrellisWorld, step: &Step) -> StepResult {
    Err(StepError::new(step.docstring.clone().unwrap_or_default()))
}

#[given("the wall clock is set back")]
fn clock_is_late(_: &mut TrellisWorld) -> StepResult {
    let file = env::var_os(CLOCK_IS_LATE).expect("the test sets it");
    Ok(fs::write(file, "")?)
}

/// Creates `NAME.awaited` to signal that it is waiting.
#[given(expr = "it waits for the file {string}")]
async fn waits(_: &mut TrellisWorld, name: String) -> StepResult {
    let folder = PathBuf::from(env::var_os(FEATURES).expect("the test sets it"));
    fs::write(folder.join(format!("{name}.awaited")), "")?;
    while !folder.join(&name).exists() {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    Ok(())
}
