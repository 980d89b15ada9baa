//! Verdicts: an asserting step passes only by handing in its evidence.

use trellis_domain::Evidence;

use crate::{StepResult, TrellisWorld};

/// The result of an asserting step. [`TrellisWorld::passed`] makes the only successful one.
pub type Verdict = StepResult<Passed>;

/// Proof that the evidence of a step was recorded.
#[derive(Debug)]
pub struct Passed(());

impl TrellisWorld {
    /// Passes the current step: writes `evidence` to the event log, and shows it with `-v`.
    pub fn passed(&self, evidence: Evidence) -> Verdict {
        if self.suite.shows_evidence {
            self.suite.progress.note(&format!("evidence: {evidence}"));
        }
        self.journal.passed(self.journal.step(), evidence);
        Ok(Passed(()))
    }
}
