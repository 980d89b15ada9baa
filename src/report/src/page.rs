//! Writes `run.html`: the results of a run, and for each attempt its steps, its time axis and the logs of its nodes.
//!
//! The page is a single file, made from the events of the run and the excerpts of logs that they name. The scripts in `page/web` draw it; `data.js` there describes the data.

mod attempt;
mod budget;
mod clients;
mod observed;

use std::{
    collections::HashMap,
    path::{Path, PathBuf},
};

use serde::Serialize;

use self::{attempt::PageAttempt, budget::Budget};
use crate::{
    Attempt, Event, EventReadError, History, RecordedEvent, ReportError, WallTime,
    reports::replace,
    results::{FeatureResult, RunResults, ScenarioResult, ScenarioStatus},
};

/// The number of lines of an error that the table shows below the first.
const FURTHER_LINES_MAX: usize = 3;

/// The page up to its data.
const BEFORE_DATA: &str = concat!(
    include_str!("page/web/page.html"),
    "<style>\n",
    include_str!("page/web/page.css"),
    "</style>\n<script type=\"application/json\" id=\"run\">",
);
/// The page after its data. The scripts share one scope.
const AFTER_DATA: &str = concat!(
    "</script>\n<script>\n",
    include_str!("page/web/data.js"),
    include_str!("page/web/elements.js"),
    include_str!("page/web/overview.js"),
    include_str!("page/web/steps.js"),
    include_str!("page/web/charts.js"),
    include_str!("page/web/anomaly.js"),
    include_str!("page/web/timeline.js"),
    include_str!("page/web/logs.js"),
    include_str!("page/web/scenario.js"),
    include_str!("page/web/main.js"),
    "</script>\n",
);

/// A page that could not be written.
#[derive(Debug, thiserror::Error)]
pub enum PageError {
    /// The events cannot be read.
    #[error(transparent)]
    Read(#[from] EventReadError),
    /// The file cannot be written.
    #[error(transparent)]
    Write(#[from] ReportError),
}

/// Writes `run.html` in the run folder `folder` and returns its path. The run may still be running, or may have been killed.
///
/// # Errors
/// Events that cannot be read, or a folder that cannot be written.
pub fn write_page(folder: &Path) -> Result<PathBuf, PageError> {
    let mut record = Record::default();
    let history = History::read_each(folder, |recorded| record.apply(recorded))?;
    let page = record.into_page(history, folder);
    let data = serde_json::to_string(&page).expect("all keys are strings");
    // A tag or a comment in a text would change where the script element ends.
    let text = [BEFORE_DATA, &data.replace('<', "\\u003c"), AFTER_DATA].concat();
    let path = folder.join("run.html");
    replace(&path, &text)?;
    Ok(path)
}

/// The data of the page. Times are in microseconds since the run began.
#[derive(Default, Serialize)]
struct Page {
    run: String,
    started_at: WallTime,
    backend: String,
    duration_us: u64,
    /// None if the run has not ended.
    interrupted: Option<bool>,
    repetitions: Option<usize>,
    /// The worst first, and otherwise in the order of their features.
    scenarios: Vec<PageScenario>,
}

#[derive(Serialize)]
struct PageScenario {
    id: String,
    feature: String,
    name: String,
    tags: Vec<String>,
    status: Verdict,
    duration_us: u64,
    /// Why it did not pass, in a few lines.
    reason: String,
    /// The number of the attempt that decides its status.
    deciding: Option<usize>,
    /// The number of the attempt that has that reason.
    explaining: Option<usize>,
    attempts: Vec<PageAttempt>,
}

/// The status of a scenario, in the order of the table.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
enum Verdict {
    Failed,
    Interrupted,
    NotRun,
    Flaky,
    Known,
    Skipped,
    Passed,
}

impl From<ScenarioStatus> for Verdict {
    fn from(status: ScenarioStatus) -> Self {
        match status {
            ScenarioStatus::Failed => Self::Failed,
            ScenarioStatus::Interrupted => Self::Interrupted,
            ScenarioStatus::NotRun => Self::NotRun,
            ScenarioStatus::Flaky => Self::Flaky,
            ScenarioStatus::Skipped => Self::Skipped,
            ScenarioStatus::Passed => Self::Passed,
        }
    }
}

/// What the events have shown so far.
#[derive(Default)]
struct Record {
    page: Page,
    results: RunResults,
    attempts: HashMap<Attempt, PageAttempt>,
}

impl Record {
    fn apply(&mut self, recorded: &RecordedEvent) {
        self.page.duration_us = recorded.at_us;
        match (&recorded.event, &recorded.attempt) {
            (Event::RunStarted { backend, .. }, _) => self.page.backend.clone_from(backend),
            (Event::RunFinished { interrupted }, _) => self.page.interrupted = Some(*interrupted),
            (event, Some(attempt)) => {
                let shown = self.attempts.entry(attempt.clone()).or_default();
                shown.apply(recorded.at_us, event);
                // The results need none of these, and a copy of each would be slow.
                if matches!(
                    event,
                    Event::Observed(_) | Event::Cluster(_) | Event::StepFinished(_)
                ) {
                    return;
                }
            }
            _ => {}
        }
        self.results.apply(recorded.clone());
    }

    fn into_page(mut self, history: History, folder: &Path) -> Page {
        let mut attempts: HashMap<String, Vec<PageAttempt>> = HashMap::new();
        for observed in history.attempts {
            let shown = self.attempts.remove(&observed.attempt).unwrap_or_default();
            let of_scenario = attempts.entry(observed.attempt.scenario.clone());
            of_scenario.or_default().push(shown.with(observed));
        }
        let mut scenarios = Vec::new();
        for feature in &self.results.features {
            for result in &feature.scenarios {
                let id = result.selected.id();
                let attempts = attempts.remove(&id).unwrap_or_default();
                scenarios.push(PageScenario::new(feature, result, attempts));
            }
        }
        scenarios.sort_by_key(|scenario| scenario.status);
        // Failed attempts get their logs and answers first.
        let mut all: Vec<_> = scenarios
            .iter_mut()
            .flat_map(|it| &mut it.attempts)
            .collect();
        all.sort_by_key(|attempt| attempt.has_passed());
        let mut budget = Budget::default();
        for attempt in all {
            attempt.embed(folder, &mut budget);
        }
        Page {
            run: history.run,
            started_at: history.started_at,
            repetitions: self.results.repetitions,
            scenarios,
            ..self.page
        }
    }
}

impl PageScenario {
    fn new(
        feature: &FeatureResult,
        result: &ScenarioResult,
        mut attempts: Vec<PageAttempt>,
    ) -> Self {
        attempts.sort_by_key(|attempt| attempt.number);
        let status = match result.deciding() {
            Some(attempt) if attempt.is_known_failure() => Verdict::Known,
            _ => Verdict::from(result.status()),
        };
        let explaining = match status {
            Verdict::Flaky => result.earlier().last().map(|(_, attempt)| attempt),
            _ => result.deciding(),
        };
        let reason = match status {
            Verdict::NotRun | Verdict::Skipped => Some(result.skip_reason()),
            _ => explaining.map(|it| headline(&it.reason.message)),
        };
        Self {
            id: result.selected.id(),
            feature: feature.selected.name.clone(),
            name: result.name(),
            tags: result.selected.tags.clone(),
            status,
            duration_us: result.duration_us(),
            reason: reason.unwrap_or_default().to_owned(),
            deciding: result.deciding().map(|it| it.number),
            explaining: explaining.map(|it| it.number),
            attempts,
        }
    }
}

/// The first line of an error, with the indented lines that continue it, such as what was last seen.
fn headline(error: &str) -> &str {
    let mut lines = error.split_inclusive('\n');
    let first = lines.next().unwrap_or_default();
    let further = lines.take_while(|it| it.starts_with(' '));
    let length: usize = further.take(FURTHER_LINES_MAX).map(str::len).sum();
    error[..first.len() + length].trim_end()
}

#[cfg(test)]
mod tests;
