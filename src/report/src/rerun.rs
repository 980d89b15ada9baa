//! The scenarios of a run that are worth running again.

use std::path::Path;

use crate::{
    EventReadError, EventReader, SelectedScenario,
    results::{RunResults, ScenarioStatus},
};

/// The scenarios of the run in `folder` that failed, were interrupted or did not run, in the order of their features.
///
/// # Errors
/// Events that cannot be read.
pub fn unsuccessful(folder: &Path) -> Result<Vec<SelectedScenario>, EventReadError> {
    use ScenarioStatus::{Failed, Interrupted, NotRun};
    let (mut events, mut results) = (EventReader::open(folder)?, RunResults::default());
    while let Some(event) = events.next_event()? {
        results.apply(event);
    }
    let scenarios = results.features.into_iter().flat_map(|it| it.scenarios);
    let scenarios = scenarios.filter(|it| matches!(it.status(), Failed | Interrupted | NotRun));
    Ok(scenarios.map(|scenario| scenario.selected).collect())
}
