//! The run: lets cucumber run scenarios that were checked, each with a folder of its own and cleaned up after.

use std::{
    collections::HashMap,
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
    time::Instant,
};

use cucumber::gherkin::{Feature, Rule, Scenario};
use cucumber::{Runner, event::ScenarioFinished, runner};
use futures::{FutureExt, StreamExt, future::LocalBoxFuture, stream};
use tokio::time::timeout_at;
use trellis_report::{EventLog, FailedStep, FailureReport, LogLine, RunFolder};
use trellis_runtime::{Cluster, Journal};

use super::{
    options::HarnessOptions,
    recording::Recording,
    results::ResultWriter,
    screen::Screen,
    tracker::{Outcome, Tracker, panic_text, scenario_key},
};
use crate::{
    ScenarioKey, StepError, StepResult, Suite, TrellisWorld,
    check::{TagFilter, collection_of, full_name},
    running::noted,
    serial::SERIAL,
    world::shown_nodes,
};

/// One try of a scenario.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct AttemptKey {
    pub(crate) scenario: ScenarioKey,
    /// From 1.
    pub(crate) attempt: usize,
}

/// The shared state of the hooks and the tracker.
pub(crate) struct Context {
    pub(crate) suite: Arc<Suite>,
    pub(crate) folder: RunFolder,
    /// Where the events of the run are written.
    pub(crate) log: EventLog,
    /// Whether bundles of scenarios that passed are kept, too.
    pub(crate) keep: bool,
    /// The command that runs a scenario, without the scenario.
    pub(crate) command: String,
    begun: Mutex<HashMap<ScenarioKey, usize>>,
    evidence: Mutex<HashMap<AttemptKey, Evidence>>,
}

/// The state of a failed attempt's cluster before its release.
#[derive(Default)]
struct Evidence {
    nodes: Option<String>,
    journal: Vec<String>,
    log_lines: Vec<LogLine>,
    bundle: PathBuf,
}

impl Context {
    pub(crate) fn new(
        suite: Arc<Suite>,
        folder: RunFolder,
        log: EventLog,
        keep: bool,
        command: String,
    ) -> Self {
        Self {
            suite,
            folder,
            log,
            keep,
            command,
            begun: Mutex::default(),
            evidence: Mutex::default(),
        }
    }

    /// The report of a failed attempt, made of what its events said and what was kept of its cluster.
    pub(crate) fn report(
        &self,
        key: &AttemptKey,
        title: String,
        step: Option<FailedStep>,
        error: String,
    ) -> FailureReport {
        let mut evidence = self.evidence.lock().unwrap_or_else(PoisonError::into_inner);
        let evidence = evidence.remove(key).unwrap_or_else(|| Evidence {
            bundle: self.folder.path().to_owned(),
            ..Evidence::default()
        });
        FailureReport {
            title,
            attempt: key.attempt,
            step,
            error,
            nodes: evidence.nodes,
            journal: evidence.journal,
            log_lines: evidence.log_lines,
            bundle: evidence.bundle,
            again: self.again(&key.scenario),
        }
    }

    fn again(&self, scenario: &ScenarioKey) -> String {
        let place = format!("{}:{}", scenario.feature.display(), scenario.line);
        if place.contains(char::is_whitespace) {
            format!("{} '{place}'", self.command)
        } else {
            format!("{} {place}", self.command)
        }
    }

    /// Which try of the scenario begins now.
    fn next_attempt(&self, scenario: &ScenarioKey) -> usize {
        let mut begun = self.begun.lock().unwrap_or_else(PoisonError::into_inner);
        let attempt = begun.entry(scenario.clone()).or_default();
        *attempt += 1;
        *attempt
    }

    fn attempt(&self, scenario: &ScenarioKey) -> usize {
        let begun = self.begun.lock().unwrap_or_else(PoisonError::into_inner);
        begun.get(scenario).copied().unwrap_or(1)
    }

    /// Tells a new World which scenario it is for, and makes its folder.
    async fn begin(
        &self,
        feature: &Feature,
        rule: Option<&Rule>,
        scenario: &Scenario,
        world: &mut TrellisWorld,
    ) {
        let key = scenario_key(feature, scenario);
        let attempt = self.next_attempt(&key);
        let folder = self
            .folder
            .attempt(&key.feature, key.line, &scenario.name, attempt);
        let plan = self.suite.plans.get(&key).cloned().unwrap_or_default();
        world.begin(full_name(feature, scenario), folder.clone(), plan);
        let key = AttemptKey {
            scenario: key,
            attempt,
        };
        world.journal = Journal::new(self.log.clone(), key.recorded());
        if let Err(error) = tokio::fs::create_dir_all(&folder).await {
            panic!("cannot create {}: {error}", folder.display());
        }
        let rule_tags = rule.into_iter().flat_map(|rule| &rule.tags);
        let mut tags = scenario.tags.iter().chain(rule_tags).chain(&feature.tags);
        if let Err(error) = world.await_turn(tags.any(|tag| tag == SERIAL)).await {
            panic!("{error}");
        }
    }

    /// Ends the nodes of a scenario, keeps what is needed of it, and releases everything that it owns. Fails the scenario when something went wrong that no step expected, or when something is left.
    async fn end(
        &self,
        feature: &Feature,
        scenario: &Scenario,
        finished: &ScenarioFinished,
        world: &mut TrellisWorld,
    ) {
        let scenario = scenario_key(feature, scenario);
        let attempt = self.attempt(&scenario);
        let passed = matches!(finished, ScenarioFinished::StepPassed);
        // As the last step left them.
        let nodes = world.cluster.as_ref().map(shown_nodes);
        let incidents = world.halt().await;
        let passed = passed && incidents.is_empty();
        // A scenario that passes only now is as interesting as one that failed.
        let keep = self.keep || !passed || attempt > 1;
        if keep {
            collect(world).await;
        }
        self.note_missing(world);
        let evidence = gather(world, nodes);
        let released = world.release().await;
        if passed && !keep && released.is_ok() {
            remove(world.folder.clone(), self.folder.path().to_owned()).await;
            return;
        }
        let key = AttemptKey { scenario, attempt };
        self.evidence
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(key, evidence);
        let left = released.err().map(|error| error.to_string());
        let complaints = incidents.iter().map(ToString::to_string).chain(left);
        let complaints: Vec<String> = complaints.collect();
        assert!(complaints.is_empty(), "{}", complaints.join("\n"));
    }
}

impl Context {
    /// Has the run folder say what the scenario's attached cluster lacked, also when the scenario passed.
    fn note_missing(&self, world: &TrellisWorld) {
        let missing = world.cluster.as_ref().map(Cluster::missing);
        let missing = missing.unwrap_or_default();
        if missing.is_empty() {
            return;
        }
        if let Err(error) = self.folder.note_missing(&world.title, missing) {
            tracing::warn!(%error, "the report does not say which nodes were missing");
        }
    }
}

/// Copies the configurations of the nodes below the scenario's folder, beside their logs.
async fn collect(world: &TrellisWorld) {
    let Some(cluster) = world.cluster.clone() else {
        return;
    };
    let target = world.nodes_folder();
    let copy = tokio::spawn(async move { cluster.collect(&target).await });
    if let Err(error) = copy.await {
        tracing::warn!(%error, "configurations were not kept");
    }
}

fn gather(world: &TrellisWorld, nodes: Option<String>) -> Evidence {
    let journal = world
        .journal
        .entries()
        .iter()
        .map(ToString::to_string)
        .collect();
    Evidence {
        nodes,
        journal,
        log_lines: log_lines(world),
        bundle: world.folder.clone(),
    }
}

/// Of each node's log the first error, else the last line.
fn log_lines(world: &TrellisWorld) -> Vec<LogLine> {
    let logs = world.journal.logs().into_iter();
    let lines = logs.filter_map(|(node, log)| {
        let alarm = log.alarms.first().and_then(|lines| lines.first()).cloned();
        let error = alarm.or(log.first_error);
        Some(LogLine {
            node: node.to_string(),
            alarming: error.is_some(),
            text: error.or(log.last_line)?,
        })
    });
    lines.collect()
}

/// Removes the folder of a scenario that passed, and those above it that are empty then.
async fn remove(folder: PathBuf, root: PathBuf) {
    let work = tokio::task::spawn_blocking(move || {
        if let Err(error) = std::fs::remove_dir_all(&folder) {
            tracing::warn!(%error, folder = %folder.display(), "a folder was not removed");
        }
        let above = folder
            .ancestors()
            .skip(1)
            .take_while(|above| *above != root);
        // The first one that is not empty ends it.
        above.map(std::fs::remove_dir).find(Result::is_err);
    });
    if let Err(error) = work.await {
        tracing::warn!(%error, "a folder was not removed");
    }
}

/// Runs `features`, and prints and saves everything but the last lines.
///
/// The second value is an error where a part of the harness panicked, or where events or reports could not be saved; the outcome has what was run in any case. What the scenarios owned is released by then, or dies with the process.
pub(crate) async fn run(
    context: &Arc<Context>,
    recording: Recording,
    features: Vec<Feature>,
    options: &HarnessOptions,
    screen: &Screen,
) -> (Outcome, StepResult) {
    let mut tracker = Tracker::new(Arc::clone(context), recording);
    let mut results = ResultWriter::new(options, screen.clone());
    let events = events(context, features, options);
    let listen = listen(events, &mut tracker, &mut results);
    // Cucumber takes the panic hook away for the time of the run, so a panic of ours would be silent.
    let listened = std::panic::AssertUnwindSafe(listen).catch_unwind().await;
    let outcome = tracker.finish();
    print_failures(&outcome, screen);
    let interrupted = context.suite.cancel.is_cancelled();
    let recorded = tracker.recording().end(interrupted);
    let ended = listened.map_err(|panic| {
        let text = panic_text(&panic.into());
        StepError::new(format!("the harness itself failed: {text}"))
    });
    (outcome, ended.and(recorded))
}

/// Follows a run to its end. The reports are saved after each scenario, or a moment later where scenarios end faster than reports can be saved.
async fn listen(
    mut events: <runner::Basic<TrellisWorld> as Runner<TrellisWorld>>::EventStream,
    tracker: &mut Tracker,
    results: &mut ResultWriter,
) {
    loop {
        let due = tracker.recording().due();
        if due.is_some_and(|due| due <= Instant::now()) {
            tracker.recording().save();
            continue;
        }
        let next = match due {
            Some(due) => timeout_at(due.into(), events.next()).await,
            None => Ok(events.next().await),
        };
        match next {
            Ok(Some(event)) => {
                if event.as_ref().is_ok_and(|event| !tracker.handle(event)) {
                    continue;
                }
                results.handle(event).await;
            }
            Ok(None) => return,
            // The reports are due.
            Err(_) => {}
        }
    }
}

fn events(
    context: &Arc<Context>,
    features: Vec<Feature>,
    options: &HarnessOptions,
) -> <runner::Basic<TrellisWorld> as Runner<TrellisWorld>>::EventStream {
    let cli = runner::basic::Cli {
        concurrency: Some(options.concurrency()),
        fail_fast: options.run.fail_fast.unwrap_or_default(),
        retry: options.run.retry,
        // Alone it would cause retries.
        retry_after: options.run.retry.and(options.run.retry_after),
        retry_tag_filter: options
            .retry_tag_filter
            .clone()
            .and_then(TagFilter::expression),
    };
    runner::Basic::<TrellisWorld>::default()
        .steps(collection_of(|_| noted))
        .before(before(Arc::clone(context)))
        .after(after(Arc::clone(context)))
        .run(stream::iter(features.into_iter().map(Ok)), cli)
}

fn before(
    context: Arc<Context>,
) -> impl for<'a> Fn(
    &'a Feature,
    Option<&'a Rule>,
    &'a Scenario,
    &'a mut TrellisWorld,
) -> LocalBoxFuture<'a, ()> {
    move |feature, rule, scenario, world| {
        let context = Arc::clone(&context);
        async move { context.begin(feature, rule, scenario, world).await }.boxed_local()
    }
}

fn after(
    context: Arc<Context>,
) -> impl for<'a> Fn(
    &'a Feature,
    Option<&'a Rule>,
    &'a Scenario,
    &'a ScenarioFinished,
    Option<&'a mut TrellisWorld>,
) -> LocalBoxFuture<'a, ()> {
    move |feature, _, scenario, finished, world| {
        let context = Arc::clone(&context);
        async move {
            // There is none when the run was stopped before the scenario began.
            if let Some(world) = world {
                context.end(feature, scenario, finished, world).await;
            }
        }
        .boxed_local()
    }
}

fn print_failures(outcome: &Outcome, screen: &Screen) {
    for report in &outcome.failed {
        screen.line(format_args!("\n{report}"));
    }
    if !outcome.failed.is_empty() {
        screen.line("");
    }
}
