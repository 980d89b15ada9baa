//! The messages of one scenario: its test case, and the results and attachments of its attempts.
//!
//! The format has no status for a scenario that was interrupted or not reached. Tools accept `SKIPPED` in a green run, so such a scenario is `PENDING`.

use std::time::Duration;

use serde_json::{Value, json};

use super::{
    CLEANUP, Envelopes, RUN, RecordedRun, SET_UP, definition_id, duration, feature::PickleRef,
};
use crate::{
    Attempt, Hook, Status,
    results::{AttemptResult, ScenarioResult, ScenarioStatus},
};

const PASSED: &str = "PASSED";
const FAILED: &str = "FAILED";
const SKIPPED: &str = "SKIPPED";
const PENDING: &str = "PENDING";
/// The maximum number of other repetitions whose failure reports are attached.
const REPETITION_REPORTS_MAX: usize = 10;

/// An assertion that passed.
pub(super) struct Passed {
    pub(super) assertion: String,
    pub(super) evidence: String,
    /// The steps that had finished before it. The log may be some steps behind.
    pub(super) steps_before: usize,
}

/// A scenario with its pickle.
pub(super) struct TestCase<'a> {
    pub(super) run: &'a RecordedRun,
    pub(super) scenario: &'a ScenarioResult,
    pub(super) pickle: PickleRef,
}

/// The result of a step or a hook.
struct TestStep {
    status: &'static str,
    message: Option<String>,
    ended_us: u64,
    duration_us: u64,
    /// Texts, each with its name.
    attachments: Vec<(&'static str, String)>,
}

impl TestCase<'_> {
    /// Its `testCase` message.
    pub(super) fn message(&self) -> Value {
        let hook = |index, hook| json!({ "id": self.step_id(index), "hookId": hook });
        let steps = self.pickle.steps.iter().enumerate();
        let steps = steps.map(|(index, (id, text))| {
            let found = self.scenario.step_match(index);
            let arguments = found.iter().map(|found| {
                let arguments = found.arguments_in(text);
                let group = |(start, value)| json!({ "group": { "start": start, "value": value } });
                json!({ "stepMatchArguments": arguments.map(group).collect::<Value>() })
            });
            let definitions = found.iter().map(|it| definition_id(it.definition));
            json!({
                "id": self.step_id(index + 1),
                "pickleStepId": id,
                "stepDefinitionIds": definitions.collect::<Value>(),
                "stepMatchArgumentsLists": arguments.collect::<Value>(),
            })
        });
        let cleanup = hook(self.pickle.steps.len() + 1, CLEANUP);
        let steps = [hook(0, SET_UP)].into_iter().chain(steps).chain([cleanup]);
        let mut message =
            json!({ "id": self.id(), "pickleId": self.pickle.id, "testRunStartedId": RUN });
        // The macro would copy these.
        message["testSteps"] = steps.collect();
        message
    }

    /// Adds its attempts. Tools show the last one as its result, so of repetitions only the deciding one is added.
    pub(super) fn execute(&self, out: &mut Envelopes) {
        let not_run = AttemptResult {
            ended_us: self.run.until_us,
            ..AttemptResult::default()
        };
        let last = self.scenario.deciding().unwrap_or(&not_run);
        let is_retried = self.scenario.repetitions.is_none();
        let mut number = 0;
        for (_, attempt) in self.scenario.earlier().filter(|_| is_retried) {
            self.add_attempt(number, attempt, self.steps(attempt), true, out);
            number += 1;
        }
        let mut steps = self.steps(last);
        let cleanup = steps.last_mut().expect("each attempt has its hooks");
        if matches!(
            self.scenario.status(),
            ScenarioStatus::NotRun | ScenarioStatus::Interrupted
        ) {
            cleanup.status = PENDING;
            cleanup
                .message
                .get_or_insert_with(|| self.scenario.skip_reason().to_owned());
        }
        decisive(&mut steps).attachments.extend(self.repetitions());
        self.add_attempt(number, last, steps, false, out);
    }

    /// The results of the set-up, of each step and of the cleanup.
    fn steps(&self, attempt: &AttemptResult) -> Vec<TestStep> {
        let mut steps = vec![hook(attempt, Hook::Before, attempt.began_us(), 0)];
        let mut at_us = attempt.began_us();
        for index in 0..self.pickle.steps.len() {
            let step = attempt.steps.get(index);
            at_us = attempt.steps_ended_us.get(index).copied().unwrap_or(at_us);
            steps.push(TestStep {
                status: step.map_or(SKIPPED, |it| status(it.status)),
                message: step.and_then(|it| it.error.clone()),
                ended_us: at_us,
                duration_us: step.map_or(0, |it| it.duration_us),
                attachments: Vec::new(),
            });
        }
        let took_us = attempt.ended_us.saturating_sub(at_us);
        steps.push(hook(attempt, Hook::After, attempt.ended_us, took_us));
        self.attach_evidence(attempt, &mut steps);
        if !attempt.reason.details.is_empty() {
            let report = ("Failure report", attempt.reason.details.clone());
            decisive(&mut steps).attachments.push(report);
        }
        steps
    }

    /// Attaches evidence to the step that asserted, or else to the cleanup.
    fn attach_evidence(&self, attempt: &AttemptResult, steps: &mut [TestStep]) {
        let key = Attempt {
            scenario: self.scenario.selected.id(),
            attempt: attempt.number,
        };
        let ran = attempt.steps.iter().take(self.pickle.steps.len());
        let texts: Vec<String> = ran
            .map(|it| format!("{} {}", it.keyword, it.text))
            .collect();
        for passed in self.run.evidence.get(&key).into_iter().flatten() {
            let is_same = |index: &usize| texts[*index] == passed.assertion;
            let later = (passed.steps_before..texts.len()).filter(is_same);
            let mut unused = later
                .clone()
                .filter(|it| steps[it + 1].attachments.is_empty());
            let earlier = (0..passed.steps_before.min(texts.len()))
                .rev()
                .filter(is_same);
            let own = unused.next().or_else(|| later.chain(earlier).next());
            let (index, text) = match own {
                Some(index) => (index + 1, passed.evidence.clone()),
                None => (
                    steps.len() - 1,
                    format!("{}: {}", passed.assertion, passed.evidence),
                ),
            };
            steps[index].attachments.push(("Evidence", text));
        }
    }

    /// The failure rate of a repeated scenario, and the reports of its other failures.
    fn repetitions(&self) -> Vec<(&'static str, String)> {
        let Some(times) = self.scenario.repetitions else {
            return Vec::new();
        };
        let attempts = &self.scenario.attempts;
        let statuses = || attempts.iter().filter_map(|it| it.status);
        let count = |status| statuses().filter(|it| *it == status).count();
        let (passed, failed) = (count(Status::Passed), count(Status::Failed));
        let rate = format!("{passed} passed and {failed} failed of {times} repetitions");
        let others = self.scenario.earlier().take(REPETITION_REPORTS_MAX);
        let others = others.map(|(_, it)| ("Earlier failure", it.reason.text().to_owned()));
        [("Repetitions", rate)].into_iter().chain(others).collect()
    }

    fn add_attempt(
        &self,
        number: usize,
        attempt: &AttemptResult,
        steps: Vec<TestStep>,
        will_be_retried: bool,
        out: &mut Envelopes,
    ) {
        let id = format!("{}/attempt/{number}", self.pickle.id);
        let at = |at_us| self.run.timestamp(at_us);
        let began = at(attempt.began_us());
        let started =
            json!({ "id": id, "testCaseId": self.id(), "attempt": number, "timestamp": began });
        out.add("testCaseStarted", started);
        for (index, step) in steps.into_iter().enumerate() {
            let step_id = self.step_id(index);
            let of_step = |at_us| json!({ "testCaseStartedId": id, "testStepId": step_id, "timestamp": at(at_us) });
            out.add(
                "testStepStarted",
                of_step(step.ended_us.saturating_sub(step.duration_us)),
            );
            let mut finished = of_step(step.ended_us);
            finished["testStepResult"] = step.result();
            for (name, text) in step.attachments {
                let mut attachment = of_step(step.ended_us);
                attachment["fileName"] = name.into();
                attachment["mediaType"] = "text/plain".into();
                attachment["contentEncoding"] = "IDENTITY".into();
                attachment["body"] = text.into();
                out.add("attachment", attachment);
            }
            out.add("testStepFinished", finished);
        }
        let ended = at(attempt.ended_us);
        let finished = json!({ "testCaseStartedId": id, "timestamp": ended, "willBeRetried": will_be_retried });
        out.add("testCaseFinished", finished);
    }

    fn id(&self) -> String {
        format!("{}/case", self.pickle.id)
    }

    /// The set-up has the index 0.
    fn step_id(&self, index: usize) -> String {
        format!("{}/case/{index}", self.pickle.id)
    }
}

impl TestStep {
    fn result(&self) -> Value {
        let took = duration(Duration::from_micros(self.duration_us));
        let mut result = json!({ "status": self.status, "duration": took });
        if let Some(message) = &self.message {
            result["message"] = message.as_str().into();
            if self.status == FAILED {
                result["exception"] = json!({ "type": "Error", "message": message });
            }
        }
        result
    }
}

/// The first step or hook that failed or was interrupted, else the cleanup. Tools hide a hook that passed, with its attachments.
fn decisive(steps: &mut [TestStep]) -> &mut TestStep {
    let first = steps
        .iter()
        .position(|it| matches!(it.status, FAILED | PENDING));
    &mut steps[first.unwrap_or(steps.len() - 1)]
}

fn hook(attempt: &AttemptResult, which: Hook, ended_us: u64, duration_us: u64) -> TestStep {
    let is_cleanup = which == Hook::After;
    let error = attempt.hooks.iter().find(|(hook, _)| *hook == which);
    let reason = || Some(attempt.reason.message.clone());
    let (status, message) = match (attempt.status, error) {
        (Some(Status::Interrupted), Some((_, error))) => (PENDING, Some(error.clone())),
        (_, Some((_, error))) => (FAILED, Some(error.clone())),
        _ if is_cleanup && attempt.has_failed_as_a_whole() => (FAILED, reason()),
        (Some(Status::Skipped), _) if !is_cleanup => (SKIPPED, reason()),
        (Some(Status::Skipped) | None, _) => (SKIPPED, None),
        _ => (PASSED, None),
    };
    TestStep {
        status,
        message,
        ended_us,
        duration_us,
        attachments: Vec::new(),
    }
}

fn status(status: Status) -> &'static str {
    match status {
        Status::Passed => PASSED,
        Status::Failed => FAILED,
        Status::Skipped => SKIPPED,
        Status::Interrupted => PENDING,
    }
}
