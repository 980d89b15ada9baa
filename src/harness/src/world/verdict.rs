//! Verdicts: an asserting step passes only by handing in its evidence.

use trellis_clock::Instant;
use trellis_domain::Evidence;
use trellis_sessions::StepResult;

use super::TrellisWorld;

/// The result of an asserting step. [`TrellisWorld::passed`] makes the only successful one.
pub type Verdict = StepResult<Passed>;

/// Proof that the evidence of a step was recorded.
#[derive(Debug)]
pub struct Passed(());

impl Passed {
    /// For an invariant, whose evidence is recorded when the scenario ends. Without any, the scenario fails.
    #[doc(hidden)]
    pub fn pending() -> Self {
        Self(())
    }
}

impl TrellisWorld {
    /// Passes the current step: writes `evidence` to the event log, and shows it with `-v`.
    pub fn passed(&self, evidence: Evidence) -> Verdict {
        self.attempt.steps.first_pass.get_or_init(Instant::now);
        self.journal().passed(self.journal().step(), evidence);
        Ok(Passed(()))
    }
}
