//! Answers in a plan: which response `the answer` means, and which of its values are secrets.

use std::collections::HashMap;

use cucumber::gherkin::Step;
use trellis_requests::{Form, Text, conceal_credential};

use super::Planner;
use crate::{
    phrase::ValueText,
    world::{PlannedSecret, arguments::split_at_env},
};

#[derive(Default)]
pub(super) struct Answers {
    /// The number of the last step that got an answer.
    step: u64,
    /// The line of a later wait on one node, which has not kept its response.
    skipped_in: Option<usize>,
    /// The recorded values that a later step may turn into secrets, by name.
    parts: HashMap<String, PlannedSecret>,
}

impl Answers {
    pub(super) fn get(&mut self, step: u64) {
        self.step = step;
        self.skipped_in = None;
    }

    pub(super) fn skip(&mut self, wait: &Step) {
        self.skipped_in = Some(wait.position.line);
    }
}

impl Planner<'_> {
    /// Refuses a step that could be about the response of a wait, or about an older one.
    pub(super) fn read_answer(&mut self, step: &Step) {
        self.plan.read_answers.insert(self.answers.step);
        if let Some(line) = self.answers.skipped_in.take() {
            let message = format!("`the answer` is not the response of the wait in line {line}");
            let help = "to judge that response, give the wait a condition, such as `with status = 200` for a request or `with /` for a command; to judge an earlier response, move this step above the wait";
            self.advise(step, message, help);
        }
    }

    pub(super) fn assert_status(&mut self) {
        self.plan.asserted_statuses.insert(self.answers.step);
    }

    /// A step in Rust can run other steps, so it may read the last answer, or get one and read
    /// that.
    pub(super) fn follow_custom_step(&mut self) {
        let steps = [self.answers.step, self.step_number];
        self.plan.read_answers.extend(steps);
        self.plan.asserted_statuses.extend(steps);
        self.answers.skipped_in = None;
    }

    pub(super) fn record_part(&mut self, name: String, value: ValueText) {
        let steps = self.answers.step..self.step_number;
        self.answers
            .parts
            .insert(name, PlannedSecret { value, steps });
    }

    pub(super) fn conceal(&mut self, name: &str) {
        self.plan.secrets.extend(self.answers.parts.remove(name));
        self.plan.secrets.sort_by_key(|it| it.steps.end);
    }

    /// Makes a secret of each recorded value in a `credential`, or of the credential itself if it is written out.
    pub(super) fn authorize(&mut self, credential: &str) {
        let text = Text::from(credential);
        if text.tags().is_empty() && split_at_env(credential).is_none() {
            conceal_credential(credential);
        }
        for tag in text.tags().iter().filter(|it| it.form == Form::Name) {
            self.conceal(&tag.content);
        }
    }
}
