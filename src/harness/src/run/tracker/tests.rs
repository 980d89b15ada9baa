//! Results and failures, from events as cucumber sends them.

use std::sync::{Arc, atomic::AtomicU64};

use cucumber::{
    event::{Retries, Source},
    gherkin::{Feature, GherkinEnv, Rule, Scenario},
};
use futures::FutureExt as _;
use tempfile::TempDir;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{
    AbandonedRun, ClusterRequest, Deployer, NodeControl, ProviderError, ReapError, ReapReport,
};
use trellis_domain::CapabilitySet;
use trellis_macros::async_trait;
use trellis_runtime::RunRequest;
use trellis_sessions::Program;
use trellis_settings::Settings;

use super::*;
use crate::{
    run::{board::Board, screen::Screen},
    world::Suite,
};

struct NoDeployer;

#[async_trait]
impl Deployer for NoDeployer {
    fn name(&self) -> &'static str {
        "nowhere"
    }

    fn capabilities(&self) -> CapabilitySet {
        CapabilitySet::NONE
    }

    async fn check(&self) -> Result<(), ProviderError> {
        Ok(())
    }

    async fn reap(&self, _: &AbandonedRun) -> Result<ReapReport, ReapError> {
        unreachable!("no scenario of these tests has a cluster")
    }

    async fn open(&self, _: ClusterRequest) -> Result<Arc<dyn NodeControl>, ProviderError> {
        unreachable!("no scenario of these tests has a cluster")
    }
}

/// The tracker of a run of one feature with one scenario.
struct Run {
    tracker: Tracker,
    cancel: CancellationToken,
    feature: Source<Feature>,
    scenario: Source<Scenario>,
    _root: TempDir,
}

impl Run {
    fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        let request = RunRequest::new(
            Arc::new(NoDeployer),
            root.path().join("out"),
            root.path().to_owned(),
        );
        let run = trellis_runtime::Run::open(request)
            .now_or_never()
            .unwrap()
            .unwrap();
        let cancel = CancellationToken::new();
        let suite = Suite {
            apps: crate::world::SuiteApps::default(),
            run: Arc::clone(&run),
            providers: Vec::new(),
            budget: 1,
            permits: Arc::new(Semaphore::new(1)),
            serial: crate::world::SerialLock::default(),
            cancel: cancel.clone(),
            plans: HashMap::new(),
            settings: Arc::new(Settings::empty(|_| None)),
            snapshots: None,
            seed: 0,
            varies_seed: false,
            clusters: AtomicU64::new(0),
        };
        let text = "Feature: F\n  Scenario: S\n    Given a step\n";
        let mut feature = Feature::parse(text, GherkinEnv::default()).unwrap();
        feature.path = Some("a b.feature".into());
        let scenario = Source::new(feature.scenarios[0].clone());
        let recording = Recording::begin(
            run,
            std::slice::from_ref(&feature),
            &suite.plans,
            root.path(),
            Screen::of_process(),
        );
        let context = Context::new(
            Arc::new(suite),
            false,
            "run".into(),
            Board::new(Screen::of_process()),
        );
        let tracker = Tracker::new(Arc::new(context), recording);
        Self {
            tracker,
            cancel,
            feature: Source::new(feature),
            scenario,
            _root: root,
        }
    }

    fn send(&mut self, event: ScenarioEvent, retries: Option<Retries>) {
        let event = event.with_retries(retries);
        let none: Option<Source<Rule>> = None;
        self.tracker.handle(&Cucumber::scenario(
            self.feature.clone(),
            none,
            self.scenario.clone(),
            event,
        ));
    }

    /// Sends an attempt that fails with `error`, or passes.
    fn attempt(&mut self, error: Option<&str>, retries: Option<Retries>) {
        self.send(ScenarioEvent::Started, retries);
        if let Some(error) = error {
            let step = self.scenario.steps[0].clone();
            let error = StepError::Panic(Arc::new(error.to_owned()));
            let event = ScenarioEvent::step_failed(Source::new(step), None, None, None, error);
            self.send(event, retries);
        }
        self.send(ScenarioEvent::Finished, retries);
    }
}

const fn tries(current: usize, left: usize) -> Retries {
    Retries { current, left }
}

#[test]
fn a_failure_is_reported_with_its_step_and_a_command_that_runs_it_again() {
    let mut run = Run::new();
    run.attempt(Some("no leader"), None);
    let outcome = run.tracker.finish();
    let [(_, report)] = &outcome.failed[..] else {
        panic!("{outcome:?}")
    };
    assert_eq!(report.title, "a b.feature:2: S");
    assert_eq!(report.step.as_ref().unwrap().text, "Given a step");
    assert_eq!(report.step.as_ref().unwrap().place, "a b.feature:3");
    assert_eq!(report.error, "no leader");
    assert_eq!(report.again.as_ref().unwrap(), "run 'a b.feature:2'");
    assert_eq!((outcome.totals.failed, outcome.totals.all()), (1, 1));
}

#[test]
fn a_scenario_that_passes_on_a_later_attempt_is_flaky_and_not_failed() {
    let mut run = Run::new();
    run.attempt(Some("first"), Some(tries(0, 2)));
    run.attempt(Some("second"), Some(tries(1, 1)));
    run.attempt(None, Some(tries(2, 0)));
    let outcome = run.tracker.finish();
    assert_eq!((outcome.totals.flaky, outcome.totals.all()), (1, 1));
    assert!(outcome.failed.is_empty());
    assert_eq!(outcome.flaky.len(), 1);
    assert_eq!(outcome.flaky[0].error, "second");
}

#[test]
fn a_scenario_that_fails_every_attempt_is_one_failure() {
    let mut run = Run::new();
    run.attempt(Some("first"), Some(tries(0, 1)));
    run.attempt(Some("second"), Some(tries(1, 0)));
    let outcome = run.tracker.finish();
    assert_eq!((outcome.failed.len(), outcome.flaky.len()), (1, 0));
    assert_eq!(
        (
            outcome.failed[0].1.attempt,
            outcome.failed[0].1.error.as_str()
        ),
        (2, "second")
    );
}

#[test]
fn a_scenario_whose_next_attempt_never_comes_has_failed() {
    let mut run = Run::new();
    run.attempt(Some("first"), Some(tries(0, 1)));
    let outcome = run.tracker.finish();
    assert_eq!((outcome.failed.len(), outcome.totals.failed), (1, 1));
}

#[test]
fn a_leaked_resource_fails_a_scenario_that_passed() {
    let mut run = Run::new();
    run.send(ScenarioEvent::Started, None);
    let why: event::Info = Arc::new("a node is still there".to_owned());
    run.send(ScenarioEvent::hook_failed(HookType::After, None, why), None);
    run.send(ScenarioEvent::Finished, None);
    let outcome = run.tracker.finish();
    assert_eq!(outcome.failed[0].1.error, "a node is still there");
}

#[test]
fn ctrl_c_interrupts_running_scenarios_and_leaves_out_later_ones() {
    let mut late = Run::new();
    late.cancel.cancel();
    late.attempt(Some("interrupted"), None);
    let outcome = late.tracker.finish();
    assert_eq!(
        (
            outcome.failed.len(),
            outcome.totals.interrupted,
            outcome.totals.not_run
        ),
        (0, 0, 1)
    );
    let mut stopped = Run::new();
    stopped.send(ScenarioEvent::Started, None);
    stopped.cancel.cancel();
    let error = StepError::Panic(Arc::new("interrupted".to_owned()));
    let step = Source::new(stopped.scenario.steps[0].clone());
    stopped.send(
        ScenarioEvent::step_failed(step, None, None, None, error),
        None,
    );
    stopped.send(ScenarioEvent::Finished, None);
    let outcome = stopped.tracker.finish();
    assert_eq!(
        (
            outcome.failed.len(),
            outcome.totals.interrupted,
            outcome.totals.not_run
        ),
        (0, 1, 0)
    );
}

#[test]
fn an_undefined_step_fails_and_a_missing_program_skips() {
    let mut run = Run::new();
    run.send(ScenarioEvent::Started, None);
    let step = Source::new(run.scenario.steps[0].clone());
    run.send(ScenarioEvent::Step(step, event::Step::Skipped), None);
    run.send(ScenarioEvent::Finished, None);
    let totals = run.tracker.finish().totals;
    assert_eq!((totals.skipped, totals.failed), (0, 1));

    let mut run = Run::new();
    let scenario = ScenarioRef::new(&run.feature, None, &run.scenario).key();
    let missing = [Program::named("etcd", "")];
    run.tracker.recording().skip(&scenario, &missing);
    let totals = run.tracker.finish().totals;
    assert_eq!((totals.skipped, totals.is_green()), (1, true));
}

#[test]
fn a_failure_before_ctrl_c_is_not_taken_for_an_interruption() {
    let mut run = Run::new();
    run.send(ScenarioEvent::Started, None);
    let error = StepError::Panic(Arc::new("no leader".to_owned()));
    let step = Source::new(run.scenario.steps[0].clone());
    run.send(
        ScenarioEvent::step_failed(step, None, None, None, error),
        None,
    );
    run.cancel.cancel();
    run.send(ScenarioEvent::Finished, None);
    assert_eq!(run.tracker.finish().totals.failed, 1);
}
