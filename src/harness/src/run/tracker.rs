//! Tracks the scenarios of a run by the events that cucumber sends: records steps and results, and collects failures.
//!
//! A scenario that begins after the run was interrupted is left out, since it did not fail.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::Arc,
    time::{Duration, Instant},
};

use cucumber::{
    event::{self, Cucumber, Hook, HookType, RetryableScenario, StepError},
    gherkin::Step,
};
use readable::panic_text;
use trellis_domain::VerdictKind;
use trellis_report::{
    Event, Fact, FailedStep, FailureReport, FinishedStep, Reason, Status, Totals,
};
use trellis_sessions::Trial;

use super::{
    attempt::AttemptKey, hooks::Context, known::Known, recording::Recording,
    transcript::TRIAL_REPORT,
};
use crate::world::{ScenarioKey, ScenarioRef, TrellisWorld, with_keyword};

type ScenarioEvent = event::Scenario<TrellisWorld>;

/// The results of a run.
#[derive(Debug, Default)]
pub(crate) struct Outcome {
    /// The number of scenarios with each result.
    pub(crate) totals: Totals,
    /// The scenarios that failed, each with the report of its last attempt.
    pub(crate) failed: Vec<(ScenarioKey, FailureReport)>,
    /// The scenarios that passed at a later attempt, each with the report of the attempt before.
    pub(crate) flaky: Vec<FailureReport>,
    /// A line for each scenario with a tag of `[known_failures]` that has failed as expected, or has passed.
    pub(crate) expected: BTreeMap<ScenarioKey, Expected>,
    /// In a repeated run, the attempts of each scenario.
    pub(crate) rates: BTreeMap<ScenarioKey, FailureRate>,
}

impl Outcome {
    pub(crate) fn known_failures(&self) -> usize {
        self.expected.values().filter(|it| it.has_failed).count()
    }
}

/// The result of a scenario that is expected to fail.
#[derive(Debug)]
pub(crate) struct Expected {
    pub(crate) has_failed: bool,
    pub(crate) line: String,
}

/// The attempts of a scenario that passed or failed.
#[derive(Debug, Default)]
pub(crate) struct FailureRate {
    pub(crate) title: String,
    pub(crate) failed: usize,
    pub(crate) all: usize,
}

/// Tracks the scenarios of a run.
pub(crate) struct Tracker {
    context: Arc<Context>,
    recording: Recording,
    running: HashMap<AttemptKey, Running>,
    /// The last failure of each scenario that has not passed since.
    failed: BTreeMap<ScenarioKey, FailureReport>,
    /// Without its totals and failures, which `finish` adds.
    outcome: Outcome,
    /// Attempts that began after an interrupt.
    late: HashSet<AttemptKey>,
    /// In a repeated run, how often all scenarios have run.
    repetitions: usize,
}

/// An attempt that has not ended.
struct Running {
    began: Instant,
    step_began: Instant,
    /// How many of its steps have ended.
    steps: usize,
    failed_step: Option<FailedStep>,
    errors: Vec<String>,
    /// Whether the run was being stopped when the first error came.
    interrupted: bool,
}

impl Running {
    fn new() -> Self {
        let now = Instant::now();
        Self {
            began: now,
            step_began: now,
            steps: 0,
            failed_step: None,
            errors: Vec::new(),
            interrupted: false,
        }
    }
}

impl Tracker {
    pub(crate) fn new(context: Arc<Context>, recording: Recording) -> Self {
        Self {
            context,
            recording,
            running: HashMap::new(),
            failed: BTreeMap::new(),
            outcome: Outcome::default(),
            late: HashSet::new(),
            repetitions: 0,
        }
    }

    pub(crate) fn recording(&mut self) -> &mut Recording {
        &mut self.recording
    }

    pub(crate) fn handle(&mut self, event: &Cucumber<TrellisWorld>) {
        match event {
            Cucumber::Feature(feature, event::Feature::Scenario(scenario, event)) => {
                self.scenario(ScenarioRef::new(feature, None, scenario), event);
            }
            Cucumber::Feature(
                feature,
                event::Feature::Rule(rule, event::Rule::Scenario(scenario, event)),
            ) => self.scenario(ScenarioRef::new(feature, Some(rule), scenario), event),
            Cucumber::Finished => self.repetitions += 1,
            _ => {}
        }
    }

    /// The results, after the last event.
    pub(crate) fn finish(&mut self) -> Outcome {
        Outcome {
            totals: self.recording.totals(),
            failed: std::mem::take(&mut self.failed).into_iter().collect(),
            ..std::mem::take(&mut self.outcome)
        }
    }

    fn scenario(&mut self, target: ScenarioRef, event: &RetryableScenario<TrellisWorld>) {
        let key = AttemptKey {
            scenario: target.key(),
            attempt: self.repetitions + event.retries.map_or(1, |retries| retries.current + 1),
        };
        match &event.event {
            ScenarioEvent::Started if self.context.suite.cancel.is_cancelled() => {
                self.late.insert(key);
            }
            _ if self.late.contains(&key) => {}
            // It was still queued.
            ScenarioEvent::Hook(HookType::Before, Hook::Failed(..))
                if self.context.suite.cancel.is_cancelled() || self.context.has_given_up() =>
            {
                self.late.insert(key);
            }
            ScenarioEvent::Hook(HookType::Before, Hook::Passed) => _ = self.running(&key),
            ScenarioEvent::Finished => {
                self.end_attempt(&key, target);
                let is_last = event.retries.is_none_or(|it| it.left == 0);
                if is_last && self.failed.contains_key(&key.scenario) {
                    self.context.note_failure();
                }
            }
            ScenarioEvent::Background(step, event) => self.step(&key, true, step, event),
            ScenarioEvent::Step(step, event) => self.step(&key, false, step, event),
            ScenarioEvent::Hook(hook, Hook::Failed(_, info)) => {
                let error = panic_text(&**info).to_owned();
                let (hook, shown) = match hook {
                    HookType::Before => (
                        trellis_report::Hook::Before,
                        format!("before its first step: {error}"),
                    ),
                    HookType::After => (trellis_report::Hook::After, error.clone()),
                };
                self.failed(&key, shown);
                // A node that crashed is more likely the cause of a failed step than the other way round.
                self.running(&key).errors.rotate_right(1);
                self.recording
                    .add(Some(&key), Event::HookFailed { hook, error });
            }
            ScenarioEvent::Started | ScenarioEvent::Hook(..) | ScenarioEvent::Log(_) => {}
        }
    }

    fn step(
        &mut self,
        key: &AttemptKey,
        background: bool,
        step: &Step,
        event: &event::Step<TrellisWorld>,
    ) {
        let (status, error) = match event {
            event::Step::Started => {
                self.running(key).step_began = Instant::now();
                return;
            }
            event::Step::Passed(..) => (Status::Passed, None),
            event::Step::Skipped => (Status::Failed, Some("the step is not defined".to_owned())),
            event::Step::Failed(_, _, _, error) => (Status::Failed, Some(error_text(error))),
        };
        if let Some(error) = &error {
            self.failed(key, error.clone());
            self.running(key).failed_step = Some(failed_step(&key.scenario, step));
        }
        // Cucumber reports a failed step only after the hook that pauses.
        let paused = self.context.paused(key).filter(|_| error.is_some());
        let paused = paused.unwrap_or_default();
        let running = self.running(key);
        running.steps += 1;
        let took = running.step_began.elapsed().saturating_sub(paused);
        let status = match status {
            Status::Failed if running.interrupted => Status::Interrupted,
            status => status,
        };
        let finished = FinishedStep {
            status,
            duration_us: micros(took),
            error,
            ..not_run(background, step)
        };
        self.recording.add(Some(key), Event::StepFinished(finished));
    }

    /// Begins the attempt at the first call. Its time in the queue is over then.
    fn running(&mut self, key: &AttemptKey) -> &mut Running {
        self.running.entry(key.clone()).or_insert_with(Running::new)
    }

    fn failed(&mut self, key: &AttemptKey, error: String) {
        let interrupted = self.context.is_interrupted(key);
        let running = self.running(key);
        if running.errors.is_empty() {
            running.interrupted = interrupted;
        }
        running.errors.push(error);
    }

    fn end_attempt(&mut self, key: &AttemptKey, target: ScenarioRef) {
        let running = self.running.remove(key).unwrap_or_else(Running::new);
        let paused = self.context.paused(key).unwrap_or_default();
        let duration_us = micros(running.began.elapsed().saturating_sub(paused));
        let known = Known::of(&self.context.suite.settings, target);
        let (status, reason, kind) = if running.errors.is_empty() {
            if let Some(known) = known.first().map(Known::words) {
                let title = target.full_name();
                let line = format!(
                    "passed, although it is a {known}: {title}; if the bug is fixed, remove the tag"
                );
                let passed = Expected {
                    has_failed: false,
                    line,
                };
                let expected = self.outcome.expected.entry(key.scenario.clone());
                expected.or_insert(passed);
            }
            if self.context.repeat.is_none() {
                self.outcome.flaky.extend(self.failed.remove(&key.scenario));
            }
            (Status::Passed, None, None)
        } else {
            // The steps after a failed one are not run.
            for (background, step) in target.steps().skip(running.steps) {
                let step = Event::StepFinished(not_run(background, step));
                self.recording.add(Some(key), step);
            }
            let (status, reason, kind) = self.fail(key, target, running, &known);
            (status, Some(reason), kind)
        };
        self.context.board.end(key, status == Status::Failed);
        if self.context.repeat.is_some() && status != Status::Interrupted {
            let rate = self.outcome.rates.entry(key.scenario.clone()).or_default();
            rate.title = target.full_name();
            rate.all += 1;
            rate.failed += usize::from(status != Status::Passed);
        }
        let finished = Event::AttemptFinished {
            status,
            duration_us,
            reason,
            kind,
        };
        self.recording.add(Some(key), finished);
    }

    fn fail(
        &mut self,
        key: &AttemptKey,
        target: ScenarioRef,
        running: Running,
        known: &[Known],
    ) -> (Status, Reason, Option<VerdictKind>) {
        let error = running.errors.join("\n");
        let is_of_last_step = running.failed_step.is_some()
            && running.errors.len() == 1
            && running.steps == target.steps().count();
        let (mut report, evidence) =
            self.context
                .report(key, target.full_name(), running.failed_step, error);
        let bundle = evidence.reproduction;
        let message = report.error.clone();
        let kind = evidence.kind.filter(|_| !running.interrupted);
        if let Some(kind) = kind {
            report.error = format!("{message}\nkind: {kind} ({})", kind.meaning());
            self.recording.add(Some(key), Event::AttemptFailed { kind });
        }
        if let Some(Ok(bundle)) = &bundle {
            report.error = format!("{}\napplication: {}", report.error, bundle.application);
        }
        // A crash comes before the error of a step, so that error cannot hide it.
        let first_error = readable::masked(&running.errors[0]);
        let is_expected = is_of_last_step && kind == Some(VerdictKind::Violation);
        let excuse = known
            .iter()
            .find(|it| kind.is_some() && it.excuses(&first_error, is_expected));
        if let (Some(known), Some(_), None) = (known.first(), kind, excuse) {
            report.error = format!("{}\n{}", report.error, known.advice(&first_error));
        }
        let written = report
            .write()
            .and_then(|()| bundle.map_or(Ok(()), |it| it?.write_report(&report)));
        if let Err(error) = written {
            let folder = report.bundle.display();
            let context = format!("cannot write the failure report in {folder}");
            self.recording
                .report_error(trellis_sessions::StepError::from(error).within(context));
        }
        let mut reason = Reason {
            message,
            details: format!("{report:#}"),
        };
        if Trial::current().is_some() {
            let mut of_trial = report.clone();
            of_trial.again = None;
            let fact = Fact::new(TRIAL_REPORT, None, format!("{of_trial:#}"));
            self.recording.add(Some(key), Event::Observed(fact));
        }
        if running.interrupted {
            if self.context.repeat.is_none() {
                self.failed.remove(&key.scenario);
            }
            return (Status::Interrupted, reason, kind);
        }
        if let Some(known) = excuse.map(Known::words) {
            // A line that ends in a colon only introduces the next one.
            let message = reason.message.replacen(":\n", ": ", 1);
            let cause = message.lines().next().unwrap_or_default();
            let line = format!("{known}: {}: {cause}", report.title);
            let failed = Expected {
                has_failed: true,
                line,
            };
            self.outcome.expected.insert(key.scenario.clone(), failed);
            if self.context.repeat.is_none() {
                self.failed.remove(&key.scenario);
            }
            reason.message = format!("{known}: {}", reason.message);
            return (Status::Skipped, reason, kind);
        }
        self.outcome.expected.remove(&key.scenario);
        self.failed.insert(key.scenario.clone(), report);
        (Status::Failed, reason, kind)
    }
}

/// A step of `scenario` as a failure report names it.
pub(super) fn failed_step(scenario: &ScenarioKey, step: &Step) -> FailedStep {
    FailedStep {
        text: with_keyword(step),
        place: format!("{}:{}", scenario.feature.display(), step.position.line),
    }
}

pub(super) fn error_text(error: &StepError) -> String {
    match error {
        StepError::Panic(info) => panic_text(&**info).to_owned(),
        other => other.to_string(),
    }
}

/// The event of a step that was not run.
fn not_run(background: bool, step: &Step) -> FinishedStep {
    let table = step.table.as_ref();
    FinishedStep {
        keyword: step.keyword.trim().to_owned(),
        text: step.value.clone(),
        line: step.position.line,
        background,
        doc_string: step.docstring.clone(),
        table: table.map_or_default(|table| table.rows.clone()),
        status: Status::Skipped,
        duration_us: 0,
        error: None,
    }
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests;
