//! The results of a run, computed from its events. The summary, `junit.xml`, `cucumber.json` and `messages.ndjson` use them.

use std::{
    collections::{BTreeMap, HashMap},
    time::SystemTime,
};

use trellis_domain::VerdictKind;

use crate::{
    Attempt, Event, FinishedStep, Hook, Reason, RecordedEvent, SelectedFeature, SelectedScenario,
    Status, StepDefinition, StepMatch, WallTime,
};

/// The result of a scenario over all its attempts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum ScenarioStatus {
    /// No attempt has ended.
    NotRun,
    /// It passed at the first attempt.
    Passed,
    /// It passed at a later attempt.
    Flaky,
    /// Its last attempt failed, or one of its repetitions.
    Failed,
    /// This machine cannot run it, or it has failed as expected.
    Skipped,
    /// The run was stopped during it.
    Interrupted,
}

/// The number of scenarios by status.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Totals {
    /// Passed at the first attempt.
    pub passed: usize,
    /// Passed at a later attempt.
    pub flaky: usize,
    /// Failed at the last attempt.
    pub failed: usize,
    /// Not possible on this machine, or failed as expected.
    pub skipped: usize,
    /// Stopped during the scenario.
    pub interrupted: usize,
    /// Not run or not ended.
    pub not_run: usize,
}

impl Totals {
    /// Counts statuses.
    pub(crate) fn of(statuses: impl IntoIterator<Item = ScenarioStatus>) -> Self {
        let mut totals = Self::default();
        for status in statuses {
            *match status {
                ScenarioStatus::NotRun => &mut totals.not_run,
                ScenarioStatus::Passed => &mut totals.passed,
                ScenarioStatus::Flaky => &mut totals.flaky,
                ScenarioStatus::Failed => &mut totals.failed,
                ScenarioStatus::Skipped => &mut totals.skipped,
                ScenarioStatus::Interrupted => &mut totals.interrupted,
            } += 1;
        }
        totals
    }

    /// Whether all selected scenarios that this machine can run have passed.
    pub fn is_green(&self) -> bool {
        self.failed + self.interrupted + self.not_run == 0
    }

    /// The number of selected scenarios.
    pub fn all(&self) -> usize {
        self.passed + self.flaky + self.failed + self.without_result()
    }

    /// The number of scenarios that neither passed nor failed.
    pub fn without_result(&self) -> usize {
        self.skipped + self.interrupted + self.not_run
    }
}

/// The results of all selected scenarios, in the order of their features.
#[derive(Debug, Default)]
pub(crate) struct RunResults {
    pub(crate) run: String,
    pub(crate) started_at: WallTime,
    pub(crate) features: Vec<FeatureResult>,
    /// The number of times that each scenario runs, in a repeated run.
    pub(crate) repetitions: Option<usize>,
    pub(crate) definitions: BTreeMap<usize, StepDefinition>,
    /// The position of each scenario: its index in `features`, and in the scenarios of that feature.
    positions: HashMap<String, (usize, usize)>,
    running: HashMap<Attempt, AttemptResult>,
}

#[derive(Debug)]
pub(crate) struct FeatureResult {
    pub(crate) selected: SelectedFeature,
    pub(crate) scenarios: Vec<ScenarioResult>,
}

#[derive(Debug)]
pub(crate) struct ScenarioResult {
    pub(crate) selected: SelectedScenario,
    /// The attempts that have ended.
    pub(crate) attempts: Vec<AttemptResult>,
    /// By the index of the step.
    matches: Vec<Option<StepMatch>>,
    pub(crate) repetitions: Option<usize>,
}

#[derive(Debug, Default)]
pub(crate) struct AttemptResult {
    pub(crate) status: Option<Status>,
    pub(crate) number: usize,
    pub(crate) ended_us: u64,
    pub(crate) duration_us: u64,
    pub(crate) reason: Reason,
    pub(crate) kind: Option<VerdictKind>,
    pub(crate) steps: Vec<FinishedStep>,
    /// When each step ended.
    pub(crate) steps_ended_us: Vec<u64>,
    pub(crate) hooks: Vec<(Hook, String)>,
}

impl RunResults {
    /// Applies the next event. Returns whether a result has changed.
    pub(crate) fn apply(&mut self, recorded: RecordedEvent) -> bool {
        match recorded.event {
            Event::RunStarted {
                run, started_at, ..
            } => (self.run, self.started_at) = (run, started_at),
            Event::Repeated { times } => self.repetitions = Some(times),
            Event::FeatureSelected(selected) => self.features.push(FeatureResult {
                selected,
                scenarios: Vec::new(),
            }),
            Event::ScenarioSelected(scenario) => return self.select(scenario),
            Event::StepDefined(definition) => {
                self.definitions.insert(definition.id, definition);
            }
            Event::StepsMatched { file, line, steps } => {
                if let Some(scenario) = self.scenario(&format!("{file}:{line}")) {
                    scenario.matches = steps;
                }
            }
            Event::StepFinished(step) if let Some(attempt) = recorded.attempt => {
                let running = self.running(attempt);
                running.steps.push(step);
                running.steps_ended_us.push(recorded.at_us);
            }
            Event::AttemptFailed { kind } if let Some(attempt) = recorded.attempt => {
                self.running(attempt).kind = Some(kind);
            }
            Event::HookFailed { hook, error } if let Some(attempt) = recorded.attempt => {
                self.running(attempt).hooks.push((hook, error));
            }
            Event::AttemptFinished {
                status,
                duration_us,
                reason,
                ..
            } if let Some(attempt) = recorded.attempt => {
                let mut result = AttemptResult {
                    status: Some(status),
                    number: attempt.attempt,
                    ended_us: recorded.at_us,
                    duration_us,
                    reason: reason.unwrap_or_default(),
                    ..self.running.remove(&attempt).unwrap_or_default()
                };
                result.excuse_known_failure();
                if let Some(scenario) = self.scenario(&attempt.scenario) {
                    scenario.attempts.push(result);
                    return true;
                }
            }
            _ => {}
        }
        false
    }

    /// The number of scenarios by status.
    pub(crate) fn totals(&self) -> Totals {
        let scenarios = self.features.iter().flat_map(|feature| &feature.scenarios);
        Totals::of(scenarios.map(ScenarioResult::status))
    }

    /// The wall-clock time of a time of the run.
    pub(crate) fn time(&self, at_us: u64) -> SystemTime {
        self.started_at.after(at_us)
    }

    /// The number of steps that a running attempt has finished.
    pub(crate) fn steps_finished(&self, attempt: &Attempt) -> usize {
        self.running.get(attempt).map_or(0, |it| it.steps.len())
    }

    fn select(&mut self, selected: SelectedScenario) -> bool {
        let mut features = self.features.iter();
        // Usually the last one.
        let feature = features.rposition(|feature| feature.selected.file == selected.file);
        let Some(feature) = feature else {
            return false;
        };
        let scenarios = &mut self.features[feature].scenarios;
        self.positions
            .insert(selected.id(), (feature, scenarios.len()));
        scenarios.push(ScenarioResult {
            selected,
            attempts: Vec::new(),
            matches: Vec::new(),
            repetitions: self.repetitions,
        });
        true
    }

    fn scenario(&mut self, id: &str) -> Option<&mut ScenarioResult> {
        let (feature, scenario) = *self.positions.get(id)?;
        Some(&mut self.features[feature].scenarios[scenario])
    }

    fn running(&mut self, attempt: Attempt) -> &mut AttemptResult {
        self.running.entry(attempt).or_default()
    }
}

impl ScenarioResult {
    pub(crate) fn status(&self) -> ScenarioStatus {
        let is_complete = self.attempts.len() >= self.repetitions.unwrap_or(1);
        let is_retried = self.repetitions.is_none() && self.attempts.len() > 1;
        match self.deciding().and_then(|attempt| attempt.status) {
            None => ScenarioStatus::NotRun,
            Some(Status::Passed) if !is_complete => ScenarioStatus::NotRun,
            Some(Status::Passed) if is_retried => ScenarioStatus::Flaky,
            Some(Status::Passed) => ScenarioStatus::Passed,
            Some(Status::Failed) => ScenarioStatus::Failed,
            Some(Status::Skipped) => ScenarioStatus::Skipped,
            Some(Status::Interrupted) => ScenarioStatus::Interrupted,
        }
    }

    /// The attempt that decides its status: the last one, or the last repetition that failed.
    pub(crate) fn deciding(&self) -> Option<&AttemptResult> {
        self.deciding_index().map(|index| &self.attempts[index])
    }

    fn deciding_index(&self) -> Option<usize> {
        let last_with = |test: fn(&AttemptResult) -> bool| self.attempts.iter().rposition(test);
        let failed = last_with(AttemptResult::has_failed);
        let failed = failed.or(last_with(AttemptResult::is_known_failure));
        let last = self.attempts.len().checked_sub(1);
        failed.filter(|_| self.repetitions.is_some()).or(last)
    }

    /// The failed attempts before the deciding one, with their indexes.
    pub(crate) fn earlier(&self) -> impl Iterator<Item = (usize, &AttemptResult)> {
        let earlier = &self.attempts[..self.deciding_index().unwrap_or_default()];
        earlier.iter().enumerate().filter(|(_, it)| it.has_failed())
    }

    /// How its step at `index` matches a definition.
    pub(crate) fn step_match(&self, index: usize) -> Option<&StepMatch> {
        self.matches.get(index)?.as_ref()
    }

    /// Its name, after the name of its rule.
    pub(crate) fn name(&self) -> String {
        match &self.selected.rule {
            Some(rule) => format!("{rule}: {}", self.selected.name),
            None => self.selected.name.clone(),
        }
    }

    pub(crate) fn duration_us(&self) -> u64 {
        self.attempts
            .iter()
            .map(|attempt| attempt.duration_us)
            .sum()
    }

    /// Why it has no result, in one line.
    pub(crate) fn skip_reason(&self) -> &str {
        let reason = self
            .deciding()
            .and_then(|it| it.reason.message.lines().next());
        reason.unwrap_or("the run ended before this scenario did")
    }
}

impl AttemptResult {
    pub(crate) fn began_us(&self) -> u64 {
        self.ended_us.saturating_sub(self.duration_us)
    }

    /// Whether it failed although no step or hook did, as a scenario file does. Formats that know only those need a failed hook for it.
    pub(crate) fn has_failed_as_a_whole(&self) -> bool {
        let mut steps = self.steps.iter();
        self.has_failed() && self.hooks.is_empty() && !steps.any(|it| it.status == Status::Failed)
    }

    /// Whether it has failed as the settings expect. Such an attempt is recorded as skipped, with the kind of its failure.
    pub(crate) fn is_known_failure(&self) -> bool {
        self.status == Some(Status::Skipped) && self.kind.is_some()
    }

    /// Other tools take a scenario for failed if one of its steps or hooks has failed.
    fn excuse_known_failure(&mut self) {
        if self.is_known_failure() {
            self.hooks.clear();
            for step in &mut self.steps {
                if step.status == Status::Failed {
                    step.status = Status::Skipped;
                }
            }
        }
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.status == Some(Status::Failed)
    }
}
