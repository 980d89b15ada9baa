//! Answers in a plan: which response `the answer` means, and which of its values are secrets.

use cucumber::gherkin::Step;

use super::Planner;
use crate::{phrase::ValueText, world::PlannedSecret};

#[derive(Default)]
pub(super) struct Answers {
    /// The number of the last step that got an answer.
    step: u64,
    /// The line of a later wait on one node, which has not kept its response.
    skipped_in: Option<usize>,
}

impl Answers {
    pub(super) fn get(&mut self, step: u64) {
        self.step = step;
        self.skipped_in = None;
    }

    pub(super) fn skip(&mut self, wait: &Step) {
        self.skipped_in = Some(wait.position.line);
    }

    /// A step of the user may have sent a request.
    pub(super) fn forget_wait(&mut self) {
        self.skipped_in = None;
    }
}

impl Planner<'_> {
    /// Refuses a step that could be about the response of a wait, or about an older one.
    pub(super) fn read_answer(&mut self, step: &Step) {
        if let Some(line) = self.answers.skipped_in.take() {
            let message = format!("`the answer` is not the response of the wait in line {line}");
            let help = "to judge that response, give the wait a condition, such as `with status = 200` for a request or `with /` for a command; to judge an earlier response, move this step above the wait";
            self.problem(step, message, Some(help.to_owned()));
        }
    }

    pub(super) fn record_secret(&mut self, value: ValueText) {
        let steps = self.answers.step..self.step_number;
        self.plan.secrets.push(PlannedSecret { value, steps });
    }
}
