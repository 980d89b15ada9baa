//! What the steps of a feature do, as the check of `trellis test` has planned them.

use std::path::Path;

use trellis_harness::phrase::{PlannedScenario, PlannedStep};
use trellis_sessions::Trial;

use crate::{
    Arguments, SearchError, Surroundings,
    call::{Call, Options},
};

/// The plans of the scenarios of one file.
#[derive(Default)]
pub(crate) struct Plans {
    pub(crate) scenarios: Vec<PlannedScenario>,
    /// The output of the check, if it has refused the file. That may be for a scenario that nobody asks for.
    pub(crate) problems: Option<String>,
}

impl Plans {
    pub(crate) async fn of(
        feature: &Path,
        arguments: &Arguments,
        surroundings: &Surroundings,
    ) -> Result<Self, SearchError> {
        let call = Call {
            options: &Options::resolve(surroundings, arguments)?,
            feature,
            seed: 0,
        };
        let mut command = call.command(surroundings.state.as_deref(), Trial::Planning)?;
        let output = command.arg("--dry-run").output().await?;
        let printed = String::from_utf8_lossy(&output.stdout);
        let problems = String::from_utf8_lossy(&output.stderr).into_owned();
        Ok(Self {
            scenarios: printed.lines().flat_map(serde_json::from_str).collect(),
            problems: (!output.status.success()).then_some(problems),
        })
    }

    /// For each step of the scenario at `line`, the steps that it stands for.
    pub(crate) fn steps_at(&self, line: usize) -> &[Vec<PlannedStep>] {
        let scenario = self.scenarios.iter().rfind(|it| it.line == line);
        scenario.map_or_default(|it| it.steps.as_slice())
    }
}
