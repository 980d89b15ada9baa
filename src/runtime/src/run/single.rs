//! The record of a run with one scenario: a scenario file, a Rust test, or a cluster of `trellis up`.

use std::{sync::Arc, time::Instant};

use trellis_domain::VerdictKind;
use trellis_report::{
    Attempt, Event, Reason, RunFolderError, SelectedFeature, SelectedScenario, Status, mask_below,
};

use super::{Run, RunError};
use crate::Journal;

/// The only scenario of a run.
pub struct SingleScenario {
    run: Arc<Run>,
    attempt: Attempt,
    begun: Instant,
}

impl SingleScenario {
    /// Records the start of the scenario `name`, which `line` of `file` describes.
    pub fn begin(run: &Arc<Run>, name: &str, file: &str, line: usize) -> Self {
        let scenario = SelectedScenario {
            file: file.to_owned(),
            line,
            keyword: "Scenario".to_owned(),
            name: name.to_owned(),
            ..SelectedScenario::default()
        };
        // Reports group scenarios by feature.
        let feature = SelectedFeature {
            file: file.to_owned(),
            line,
            keyword: "Feature".to_owned(),
            name: name.to_owned(),
            ..SelectedFeature::default()
        };
        let attempt = Attempt {
            scenario: scenario.id(),
            attempt: 1,
        };
        run.record(None, Event::FeatureSelected(feature));
        run.record(None, Event::ScenarioSelected(scenario));
        run.record(Some(&attempt), Event::AttemptStarted);
        Self {
            run: Arc::clone(run),
            attempt,
            begun: Instant::now(),
        }
    }

    /// A new journal that writes to its record.
    pub fn journal(&self) -> Journal {
        Journal::new(self.run.log.clone(), self.attempt.clone())
    }

    /// Records its result, and finishes the run.
    ///
    /// # Errors
    /// As for [`Run::finish`].
    pub fn finish(
        &self,
        failures: &[String],
        kind: Option<VerdictKind>,
        interrupted: bool,
    ) -> Result<(), RunError> {
        if let Some(kind) = kind {
            self.run
                .record(Some(&self.attempt), Event::AttemptFailed { kind });
        }
        let finished = Event::AttemptFinished {
            status: match failures {
                _ if interrupted => Status::Interrupted,
                [] => Status::Passed,
                _ => Status::Failed,
            },
            duration_us: u64::try_from(self.begun.elapsed().as_micros()).unwrap_or(u64::MAX),
            reason: failures.first().map(|first| Reason {
                message: first.clone(),
                details: failures.join("\n"),
            }),
            kind,
        };
        self.run.record(Some(&self.attempt), finished);
        let finished = self.run.finish(interrupted);
        let path = self.run.folder().path();
        mask_below(path).map_err(|source| RunFolderError {
            operation: "mask the secrets in",
            path: path.to_owned(),
            source,
        })?;
        finished
    }
}
