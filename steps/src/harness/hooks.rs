//! The `before` and `after` hooks: each attempt gets a folder, and is judged and released at its end.

use std::{
    collections::HashMap,
    io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
};

use cucumber::event::ScenarioFinished;
use trellis_domain::VerdictKind;
use trellis_report::{Attempt, ClusterEvent, FailedStep, FailureReport, LogLine};
use trellis_runtime::{Cluster, Journal};

use super::{
    board::Board,
    bundle::{Bundle, Bundler},
    situation::Situation,
    transcript::{Look, Transcript},
};
use crate::world::{SERIAL, ScenarioKey, ScenarioRef, Suite, TrellisWorld, describe_nodes};

/// The number of links in a failure report.
const LINKS_MAX: usize = 6;

/// One attempt of a scenario.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct AttemptKey {
    pub(crate) scenario: ScenarioKey,
    /// From 1.
    pub(crate) attempt: usize,
}

impl AttemptKey {
    /// The attempt as events name it.
    pub(crate) fn recorded(&self) -> Attempt {
        Attempt {
            scenario: self.scenario.to_string(),
            attempt: self.attempt,
        }
    }
}

/// The shared state of the hooks and the tracker.
pub(crate) struct Context {
    pub(crate) suite: Arc<Suite>,
    /// Whether bundles of scenarios that passed are kept, too.
    pub(crate) keep: bool,
    /// The command that runs a scenario, without the scenario.
    pub(crate) command: String,
    pub(crate) board: Arc<Board>,
    pub(crate) look: Look,
    pub(super) bundler: Bundler,
    /// How often each scenario runs, in a repeated run.
    pub(crate) repeat: Option<usize>,
    begun: Mutex<HashMap<ScenarioKey, usize>>,
    evidence: Mutex<HashMap<AttemptKey, Evidence>>,
    /// Held while the folder of an attempt is created, or its parents are removed, which other attempts share.
    parents: tokio::sync::Mutex<()>,
}

/// The state of a failed attempt's cluster before its release.
#[derive(Default)]
struct Evidence {
    kind: Option<VerdictKind>,
    situation: Option<Situation>,
    nodes: Option<String>,
    journal: Vec<String>,
    log_lines: Vec<LogLine>,
    bundle: PathBuf,
    seed: Option<u64>,
    reproduction: Option<io::Result<Bundle>>,
}

impl Context {
    pub(crate) fn new(suite: Arc<Suite>, keep: bool, command: String, board: Board) -> Self {
        Self {
            suite,
            keep,
            command,
            board: Arc::new(board),
            look: Look::default(),
            bundler: Bundler::default(),
            repeat: None,
            begun: Mutex::default(),
            evidence: Mutex::default(),
            parents: tokio::sync::Mutex::default(),
        }
    }

    /// The report, the kind and the bundle of a failed attempt, with the evidence that the `after` hook kept.
    pub(super) fn report(
        &self,
        key: &AttemptKey,
        title: String,
        step: Option<FailedStep>,
        error: String,
    ) -> (
        FailureReport,
        Option<VerdictKind>,
        Option<io::Result<Bundle>>,
    ) {
        let mut evidence = self.evidence.lock().unwrap_or_else(PoisonError::into_inner);
        let evidence = evidence.remove(key).unwrap_or_else(|| Evidence {
            bundle: self.suite.run.folder().path().to_owned(),
            ..Evidence::default()
        });
        let report = FailureReport {
            title,
            attempt: key.attempt,
            step,
            error: evidence
                .situation
                .map(|it| it.inserted_in(&error))
                .unwrap_or(error),
            nodes: evidence.nodes,
            journal: evidence.journal,
            log_lines: evidence.log_lines,
            bundle: evidence.bundle,
            again: self.again(&key.scenario, evidence.seed),
        };
        (report, evidence.kind, evidence.reproduction)
    }

    fn again(&self, scenario: &ScenarioKey, seed: Option<u64>) -> String {
        let seed = seed.map(|it| format!(" --seed {it}")).unwrap_or_default();
        format!("{}{seed} {}", self.command, quoted(&scenario.to_string()))
    }

    /// Counts a new attempt of the scenario and returns its number.
    fn next_attempt(&self, scenario: &ScenarioKey) -> usize {
        let mut begun = self.begun.lock().unwrap_or_else(PoisonError::into_inner);
        let attempt = begun.entry(scenario.clone()).or_default();
        *attempt += 1;
        *attempt
    }

    /// Initialises a new World, creates its folder, and waits for the serial lock.
    pub(super) async fn before(self: Arc<Self>, target: ScenarioRef<'_>, world: &mut TrellisWorld) {
        let (key, name) = (target.key(), &target.scenario.name);
        let attempt = self.next_attempt(&key);
        let folder = self
            .suite
            .run
            .folder()
            .attempt(&key.feature, key.line, name, attempt);
        world.attempt.title = target.full_name();
        world.attempt.number = attempt;
        world.attempt.folder.clone_from(&folder);
        world.attempt.plan = self.suite.plans.get(&key).cloned().unwrap_or_default();
        let key = AttemptKey {
            scenario: key,
            attempt,
        };
        world.attempt.journal = Journal::new(self.suite.run.log().clone(), key.recorded());
        let suffix = match self.repeat {
            Some(times) => format!(", run {attempt} of {times}"),
            None if attempt > 1 => format!(", try {attempt}"),
            None => String::new(),
        };
        let transcript =
            Transcript::begin(Arc::clone(&self.board), key, target, &suffix, self.look);
        world.attempt.progress = Arc::new(transcript.clone());
        world.add_extension(transcript);
        if let Err(error) = self.create_folder(&folder).await {
            panic!("cannot create {}: {error}", folder.display());
        }
        if let Err(error) = world
            .await_turn(target.tags().any(|tag| tag == SERIAL))
            .await
        {
            panic!("{error}");
        }
    }

    /// Stops the nodes, keeps evidence, and releases all resources. Fails the scenario on an unexpected incident or a leaked resource.
    pub(super) async fn after(
        self: Arc<Self>,
        scenario: ScenarioKey,
        finished: &ScenarioFinished,
        world: Option<&mut TrellisWorld>,
    ) {
        // There is none if the run was stopped before the scenario began.
        let Some(world) = world else { return };
        let attempt = world.attempt.number;
        let passed = matches!(finished, ScenarioFinished::StepPassed);
        let transcript = world.extension::<Transcript>().cloned();
        let transcript = transcript.expect("the hook ran before any step");
        transcript.set_step("stopping its nodes");
        let has_passed_steps = passed;
        let started = if passed {
            world.finish_starts().await
        } else {
            Ok(())
        };
        // The node states after the last step, before they are stopped.
        let nodes = world.cluster().ok().map(describe_nodes);
        let situation = Situation::of(world);
        if let Some(situation) = situation
            .as_ref()
            .filter(|it| !passed && it.finding.headline.is_empty())
        {
            world.attempt.journal.found(situation.finding.clone());
        }
        let (kinds, mut incidents): (Vec<_>, Vec<_>) = world.halt(passed).await.into_iter().unzip();
        if !incidents.is_empty() {
            // The event log also has the ends and alarms that a fault or a step allows.
            let fact = trellis_report::Fact::new(trellis_report::Fact::INCIDENTS, None, &incidents);
            world.attempt.journal.observe(|| vec![fact]);
        }
        // After the halt, which reads the counters once more.
        let network = world
            .cluster()
            .ok()
            .and_then(|it| it.describe_network(LINKS_MAX));
        let nodes = nodes
            .into_iter()
            .chain(network)
            .reduce(|a, b| format!("{a}\n{b}"));
        let passed = passed && started.is_ok() && incidents.is_empty();
        // A flaky scenario needs its evidence, too.
        let keep = self.keep || !passed || (attempt > 1 && self.repeat.is_none());
        if keep {
            collect(world).await;
        }
        self.note_missing(world);
        transcript.evidence(world, false);
        // A failure report has room for few events, and passed assertions do not explain a failure.
        let mut entries = world.attempt.journal.entries();
        entries.retain(|entry| !matches!(entry.event, ClusterEvent::Passed { .. }));
        let mut evidence = Evidence {
            kind: None,
            situation: situation.map(|it| it.with_incidents(&incidents)),
            nodes,
            journal: entries.iter().map(ToString::to_string).collect(),
            log_lines: log_lines(world),
            bundle: world.attempt.folder.clone(),
            seed: world.used_seed(),
            reproduction: None,
        };
        // A cluster may report an eviction only after a step has failed because of it.
        let failed_as = world
            .attempt
            .failed_as
            .map(|kind| world.attempt.journal.blame(kind));
        let released = world.release().await;
        if passed && !keep && released.is_ok() {
            self.remove_folder(&world.attempt.folder).await;
            return;
        }
        let others: Vec<_> = [started.err(), released.err()]
            .into_iter()
            .flatten()
            .collect();
        let of_others = others
            .iter()
            .map(|it| it.kind().unwrap_or(VerdictKind::Environment));
        let of_step = match finished {
            ScenarioFinished::StepPassed => None,
            ScenarioFinished::StepFailed(..) => Some(failed_as),
            ScenarioFinished::StepSkipped => Some(Some(VerdictKind::Mistake)),
            ScenarioFinished::BeforeHookFailed(_) => Some(Some(VerdictKind::Environment)),
        };
        evidence.kind =
            VerdictKind::of_all(kinds.into_iter().chain(of_others).map(Some).chain(of_step));
        if !passed {
            evidence.reproduction = self.bundler.pack(world, &scenario).await;
        }
        let key = AttemptKey { scenario, attempt };
        self.evidence
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(key, evidence);
        let others = others.iter().map(ToString::to_string);
        incidents.retain(|it| !is_explained(it, finished));
        // An end has the cause of a stack trace, of which an alarm has only the top.
        incidents.sort_by_key(|it| !matches!(it, ClusterEvent::NodeEnded { .. }));
        let errors = incidents.iter().map(ToString::to_string).chain(others);
        let errors: Vec<String> = errors.collect();
        if has_passed_steps && !errors.is_empty() {
            transcript.result(false, "the checks at the end of the scenario");
        }
        assert!(errors.is_empty(), "{}", errors.join("\n"));
    }

    async fn create_folder(&self, folder: &Path) -> io::Result<()> {
        let _parents = self.parents.lock().await;
        tokio::fs::create_dir_all(folder).await
    }

    /// Removes the folder of a scenario that passed, and its empty parents.
    async fn remove_folder(&self, folder: &Path) {
        if let Err(error) = tokio::fs::remove_dir_all(folder).await {
            tracing::warn!(%error, folder = %folder.display(), "cannot remove a folder");
        }
        let root = self.suite.run.folder().path();
        let _parents = self.parents.lock().await;
        for parent in folder.ancestors().skip(1).take_while(|it| *it != root) {
            if tokio::fs::remove_dir(parent).await.is_err() {
                break;
            }
        }
    }

    /// Records the missing nodes of an attached cluster, even if the scenario passed.
    fn note_missing(&self, world: &TrellisWorld) {
        let missing = world.cluster().ok().map(Cluster::missing);
        let missing = missing.unwrap_or_default();
        if missing.is_empty() {
            return;
        }
        if let Err(error) = self
            .suite
            .run
            .folder()
            .note_missing(&world.attempt.title, missing)
        {
            tracing::warn!(%error, "cannot record the missing nodes");
        }
    }
}

/// Whether `incident` is a stack trace that the failed step shows too, as a failed start does, with its cause first.
fn is_explained(incident: &ClusterEvent, finished: &ScenarioFinished) -> bool {
    match (incident, finished) {
        (ClusterEvent::Alarm { lines, .. }, ScenarioFinished::StepFailed(.., error)) => {
            lines.len() > 2 && error.to_string().contains(&lines[0])
        }
        _ => false,
    }
}

/// `word` as a shell reads it back.
pub(super) fn quoted(word: &str) -> String {
    // Only a NUL cannot be quoted, and neither paths nor arguments have one.
    shlex::try_quote(word).map_or_else(|_| format!("{word:?}"), Into::into)
}

/// Copies the configurations of the nodes below the scenario's folder, next to their logs.
async fn collect(world: &TrellisWorld) {
    let Ok(owned) = world.running().map(|it| it.owned.clone()) else {
        return;
    };
    let copy = tokio::spawn(async move { owned.collect().await });
    if let Err(error) = copy.await {
        tracing::warn!(%error, "cannot collect the node configurations");
    }
}

/// The first error in each node's log, or else its last line.
fn log_lines(world: &TrellisWorld) -> Vec<LogLine> {
    let logs = world.attempt.journal.logs().into_iter();
    let lines = logs.filter_map(|(node, log)| {
        // The message of a traceback is in its last line.
        let alarm = log.alarms.first().and_then(|lines| match lines.first()? {
            first if first.starts_with("Traceback") => lines.last().cloned(),
            first => Some(first.clone()),
        });
        let error = alarm.or(log.first_error);
        Some(LogLine {
            node: node.to_string(),
            alarming: error.is_some(),
            text: error.or(log.last_line)?,
        })
    });
    lines.collect()
}
