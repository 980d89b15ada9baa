//! The recording of a run: its events, and the reports that are made from them.

use std::{collections::HashSet, fs, path::Path, sync::Arc, time::Instant};

use cucumber::gherkin::Feature;
use trellis_report::{Event, Reason, SelectedFeature, SelectedScenario, Status, Totals};
use trellis_runtime::Run;
use trellis_sessions::{Program, StepError};

use super::{attempt::AttemptKey, glue::StepMatcher, screen::Screen};
use crate::world::{Plans, ScenarioKey, ScenarioRef};

/// The maximum size of a feature whose text is recorded. Its event must fit into a NATS message.
const SOURCE_BYTES_MAX: usize = 256 * 1024;

/// Writes `events.ndjson` of a run, and the reports that are made from it.
pub(crate) struct Recording {
    run: Arc<Run>,
    screen: Screen,
    /// The texts of the features. They are recorded last, because a run learns secrets as it goes.
    sources: Vec<Event>,
    /// Whether a write error was printed.
    has_reported_error: bool,
}

impl Recording {
    /// Begins the recording of `run`, with the scenarios that are selected. The paths of their files begin at `base`.
    pub(crate) fn begin(
        run: Arc<Run>,
        features: &[Feature],
        plans: &Plans,
        base: &Path,
        screen: Screen,
    ) -> Self {
        let mut recording = Self {
            run,
            screen,
            sources: features.iter().filter_map(|it| source(it, base)).collect(),
            has_reported_error: false,
        };
        for event in selected(features, plans) {
            recording.add(None, event);
        }
        recording
    }

    /// Records a scenario that is skipped because programs are missing.
    pub(crate) fn skip(&mut self, scenario: &ScenarioKey, missing: &[Program]) {
        let key = AttemptKey {
            scenario: scenario.clone(),
            attempt: 1,
        };
        let reasons: Vec<String> = missing.iter().map(Program::missing_message).collect();
        let skipped = Event::AttemptFinished {
            status: Status::Skipped,
            duration_us: 0,
            kind: None,
            reason: Some(Reason {
                message: reasons.join("; "),
                details: String::new(),
            }),
        };
        self.add(Some(&key), skipped);
    }

    /// Records an event of `attempt`, or of the whole run.
    pub(crate) fn add(&mut self, attempt: Option<&AttemptKey>, event: Event) {
        let attempt = attempt.map(AttemptKey::recorded);
        self.run.record(attempt.as_ref(), event);
        if let Err(error) = self.run.log().check() {
            self.report_error(error);
        }
    }

    /// When the reports are to be saved again, if they are not up to date.
    pub(crate) fn due(&self) -> Option<Instant> {
        self.run.reports().due()
    }

    pub(crate) fn save(&mut self) {
        let saved = self.run.reports().save();
        if let Err(error) = saved {
            self.report_error(error);
        }
    }

    /// The results so far.
    pub(crate) fn totals(&self) -> Totals {
        self.run.reports().totals()
    }

    /// Ends the recording.
    ///
    /// # Errors
    /// Events or reports that are missing in the folder of the run.
    pub(crate) fn end(&mut self, interrupted: bool) -> Result<(), StepError> {
        for source in std::mem::take(&mut self.sources) {
            self.add(None, source);
        }
        Ok(self.run.finish(interrupted)?)
    }

    /// Prints a write error, but only the first: on a full disk every write fails.
    pub(crate) fn report_error(&mut self, error: impl Into<StepError>) {
        if !std::mem::replace(&mut self.has_reported_error, true) {
            self.screen
                .error_line(format_args!("error: {}", error.into()));
        }
    }
}

/// The event with the text of `feature`. Without it, reports describe the feature by its results.
fn source(feature: &Feature, base: &Path) -> Option<Event> {
    let file = feature.path.as_ref()?;
    // A pipe can be read only once.
    let text = fs::read_to_string(Some(base.join(file)).filter(|it| it.is_file())?).ok()?;
    let fits = text.len() <= SOURCE_BYTES_MAX;
    fits.then(|| Event::FeatureSource {
        file: file.display().to_string(),
        text,
    })
}

/// The events that list the selected scenarios, and the definitions of their steps.
fn selected(features: &[Feature], plans: &Plans) -> Vec<Event> {
    let mut events = Vec::new();
    let mut matcher = StepMatcher::default();
    for feature in features {
        let file = feature.path.clone().unwrap_or_default();
        let file = file.display().to_string();

        events.push(Event::FeatureSelected(SelectedFeature {
            file: file.clone(),
            line: feature.position.line,
            keyword: feature.keyword.clone(),
            name: feature.name.clone(),
            description: feature.description.clone().unwrap_or_default(),
            tags: feature.tags.clone(),
        }));
        for target in ScenarioRef::all(feature) {
            let ScenarioRef { rule, scenario, .. } = target;
            let mut seen = HashSet::new();
            let tags = target.tags().filter(|tag| seen.insert(*tag));
            events.push(Event::ScenarioSelected(SelectedScenario {
                file: file.clone(),
                line: scenario.position.line,
                keyword: scenario.keyword.clone(),
                name: scenario.name.clone(),
                rule: rule.map(|rule| rule.name.clone()),
                tags: tags.map(str::to_owned).collect(),
            }));
            matcher.describe(target, plans.get(&target.key()), &mut events);
        }
    }
    events
}
