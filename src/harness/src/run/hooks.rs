//! The `before` and `after` hooks: each attempt gets a folder, and is judged and released at its end.

mod after;

use std::{
    collections::HashMap,
    io,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
    time::Duration,
};

use parking_lot::Mutex;
use readable::quoted;
use trellis_domain::VerdictKind;
use trellis_report::{Event, FailedStep, FailureReport, LogLine};
use trellis_runtime::Journal;

use super::{
    attempt::AttemptKey,
    board::Board,
    bundle::{Bundle, Bundler},
    pause::Pauser,
    situation::Situation,
    states,
    transcript::{Look, Transcript},
};
use crate::world::{SERIAL, ScenarioKey, ScenarioRef, Suite, TrellisWorld};

/// The shared state of the hooks and the tracker.
pub(crate) struct Context {
    pub(crate) suite: Arc<Suite>,
    /// Whether bundles of scenarios that passed are kept, too.
    pub(crate) keep: bool,
    /// Whether the data of the nodes is kept after a failure.
    pub(super) keeps_data: bool,
    pub(super) pauser: Option<Pauser>,
    /// The command that runs a scenario, without the scenario.
    pub(crate) command: String,
    pub(crate) board: Arc<Board>,
    pub(crate) look: Look,
    pub(super) bundler: Bundler,
    /// How often each scenario runs, in a repeated run.
    pub(crate) repeat: Option<usize>,
    /// With `--fail-fast` and known failures: set at the first other failure. Cucumber would stop at any.
    pub(super) gives_up: Option<OnceLock<()>>,
    begun: Mutex<HashMap<ScenarioKey, usize>>,
    evidence: Mutex<HashMap<AttemptKey, Evidence>>,
    /// Held while the folder of an attempt is created, or its parents are removed, which other attempts share.
    parents: tokio::sync::Mutex<()>,
}

/// The state of a failed attempt's cluster before its release.
#[derive(Default)]
pub(super) struct Evidence {
    pub(super) kind: Option<VerdictKind>,
    situation: Option<Situation>,
    nodes: Option<String>,
    journal: Vec<String>,
    log_lines: Vec<LogLine>,
    bundle: PathBuf,
    /// What Trellis has done that may explain the failure.
    doubt: Option<String>,
    /// Where the data of the nodes is kept.
    data: Option<String>,
    seed: Option<u64>,
    pub(super) reproduction: Option<io::Result<Bundle>>,
}

impl Context {
    pub(crate) fn new(suite: Arc<Suite>, keep: bool, command: String, board: Board) -> Self {
        Self {
            suite,
            keep,
            keeps_data: false,
            pauser: None,
            command,
            board: Arc::new(board),
            look: Look::default(),
            bundler: Bundler::default(),
            repeat: None,
            gives_up: None,
            begun: Mutex::default(),
            evidence: Mutex::default(),
            parents: tokio::sync::Mutex::default(),
        }
    }

    /// The report of a failed attempt, with the evidence that the `after` hook kept.
    pub(super) fn report(
        &self,
        key: &AttemptKey,
        title: String,
        step: Option<FailedStep>,
        error: String,
    ) -> (FailureReport, Evidence) {
        let mut evidence = self.evidence.lock();
        let evidence = evidence.remove(key).unwrap_or_else(|| Evidence {
            bundle: self.suite.run.folder().path().to_owned(),
            ..Evidence::default()
        });
        (self.report_of(&evidence, key, title, step, error), evidence)
    }

    fn report_of(
        &self,
        evidence: &Evidence,
        key: &AttemptKey,
        title: String,
        step: Option<FailedStep>,
        error: String,
    ) -> FailureReport {
        let mut report = FailureReport {
            title,
            attempt: key.attempt,
            step,
            error,
            nodes: evidence.nodes.clone(),
            journal: evidence.journal.clone(),
            log_lines: evidence.log_lines.clone(),
            bundle: evidence.bundle.clone(),
            again: Some(self.again(&key.scenario, evidence.seed)),
        };
        report.mask_quoted();
        if let Some(situation) = &evidence.situation {
            report.error = situation.appended_to(&report.error);
        }
        let doubt = evidence.doubt.iter().map(|it| format!("\n{it}"));
        let data = evidence.data.iter().map(|place| format!("\ndata: {place}"));
        report.error.extend(doubt.chain(data));
        report
    }

    pub(super) fn note_failure(&self) {
        if let Some(gives_up) = &self.gives_up {
            gives_up.get_or_init(|| ());
        }
    }

    /// Whether no more scenarios begin.
    pub(super) fn has_given_up(&self) -> bool {
        self.gives_up.as_ref().is_some_and(|it| it.get().is_some())
    }

    /// How long an attempt was paused after its failure, if it was.
    pub(super) fn paused(&self, key: &AttemptKey) -> Option<Duration> {
        self.pauser.as_ref()?.length(key)
    }

    /// Whether the run was stopped before an attempt had its result. Ctrl-C during a pause leaves it failed.
    pub(super) fn is_interrupted(&self, key: &AttemptKey) -> bool {
        self.suite.cancel.is_cancelled() && self.paused(key).is_none()
    }

    fn again(&self, scenario: &ScenarioKey, seed: Option<u64>) -> String {
        let seed = seed.map_or_default(|it| format!(" --seed {it}"));
        format!("{}{seed} {}", self.command, quoted(&scenario.to_string()))
    }

    /// Counts a new attempt of the scenario and returns its number.
    fn next_attempt(&self, scenario: &ScenarioKey) -> usize {
        let mut begun = self.begun.lock();
        let attempt = begun.entry(scenario.clone()).or_default();
        *attempt += 1;
        *attempt
    }

    /// Initialises a new World, waits for the serial lock and the node budget, and creates its folder.
    pub(super) async fn before(self: Arc<Self>, target: ScenarioRef<'_>, world: &mut TrellisWorld) {
        let (key, name) = (target.key(), &target.scenario.name);
        let attempt = self.next_attempt(&key);
        let run = &self.suite.run;
        let folder = run.folder().attempt(&key.feature, key.line, name, attempt);
        world.attempt.title = target.full_name();
        world.attempt.number = attempt;
        world.attempt.folder.clone_from(&folder);
        world.attempt.plan = self.suite.plans.get(&key).cloned().unwrap_or_default();
        let key = AttemptKey {
            scenario: key,
            attempt,
        };
        let turn = world.await_turn(target.tags().any(|tag| tag == SERIAL));
        if let Err(error) = self.board.queued(turn).await {
            panic!("{error}");
        }
        assert!(!self.has_given_up(), "not run, since a scenario has failed");
        // The times of the attempt count from here.
        run.record(Some(&key.recorded()), Event::AttemptStarted);
        world.attempt.journal = Journal::new(run.log().clone(), key.recorded());
        let suffix = match self.repeat {
            Some(times) => format!(", run {attempt} of {times}"),
            None if attempt > 1 => format!(", try {attempt}"),
            None => String::new(),
        };
        let transcript =
            Transcript::begin(Arc::clone(&self.board), key, target, &suffix, self.look);
        world.attempt.progress = Arc::new(transcript.clone());
        world.add_extension(transcript);
        states::prepare(world, target);
        if let Err(error) = self.create_folder(&folder).await {
            panic!("cannot create {}: {error}", folder.display());
        }
    }

    async fn create_folder(&self, folder: &Path) -> io::Result<()> {
        let _parents = self.parents.lock().await;
        tokio::fs::create_dir_all(folder).await
    }
}
