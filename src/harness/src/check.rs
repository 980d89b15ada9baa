//! The check before boot: finds mistakes in a suite without starting a process.
//!
//! It reads features, looks up their steps, and simulates the effects of each scenario (see `effect`).
//! Preflight (`trellis-bootstrap`) checks the same operations again against the actual nodes.

mod examples;
pub(crate) mod load;
mod own_phrases;
mod plan;
mod problem;
mod undefined;
mod usable;

use std::{
    collections::HashMap,
    path::{Path, PathBuf},
    sync::Arc,
};

use cucumber::gherkin::Feature;
use trellis_bootstrap::ClusterFiles;
use trellis_domain::{AppName, CapabilitySet};
use trellis_sessions::Program;
use trellis_settings::Settings;

use self::{
    load::load,
    plan::{Lookup, plan},
    problem::Problems,
};
use crate::world::{ScenarioKey, ScenarioPlan, ScenarioRef, SuiteApp, retain_scenarios};

pub use load::selection::{Selection, SelectionError, TagFilter};
pub(crate) use own_phrases::OwnPhrases;
pub use plan::against::Against;
pub use problem::Problem;

/// The properties of the suite that the check needs.
#[derive(Debug, Clone)]
pub struct SuiteFacts {
    /// The applications; the first is the default.
    pub apps: Vec<AppFacts>,
    /// The names by which features call the backend.
    pub backend_names: Vec<&'static str>,
    /// The capabilities of the backend.
    pub backend: CapabilitySet,
    /// The attach providers, with their capabilities for nodes that are opted in.
    pub attach: Vec<(&'static str, CapabilitySet)>,
    /// Reads files that describe whole clusters.
    pub cluster_files: Option<Arc<dyn ClusterFiles>>,
    /// The settings, with named clusters and external nodes.
    pub settings: Arc<Settings>,
    /// How many nodes may run at one time.
    pub budget: usize,
    /// Whether a scenario that needs a missing program is an error instead of being skipped.
    pub missing_is_error: bool,
    /// The folder of `--snapshots`.
    pub snapshots: Option<PathBuf>,
    /// The name of the backend, if it keeps snapshots only inside their cluster.
    pub confined_by: Option<&'static str>,
    /// The cluster of `--against`.
    pub against: Option<Against>,
}

/// The properties of an application that the check needs.
#[derive(Debug, Clone)]
pub struct AppFacts {
    /// Its name.
    pub name: AppName,
    /// Its capabilities.
    pub capabilities: CapabilitySet,
    /// The subjects whose steps it supports.
    pub subjects: Vec<&'static str>,
    /// The programs that it needs and this machine does not have.
    pub missing: Vec<Program>,
    /// The registered application, which generates sample configurations.
    pub registered: Option<SuiteApp>,
}

/// The result of the check.
#[derive(Debug, Default)]
pub struct SuiteCheck {
    /// The features that can be read, with the selected scenarios, outlines expanded.
    pub features: Vec<Feature>,
    /// The plan of each scenario.
    pub plans: HashMap<ScenarioKey, ScenarioPlan>,
    /// The selected files that have no scenario.
    pub(crate) empty_files: Vec<PathBuf>,
    /// The number of scenarios in the selected files whose names or tags do not match.
    pub(crate) left_out: usize,
    /// The problems, by file and line.
    pub problems: Vec<Problem>,
    /// How many steps the scenarios have, backgrounds not counted.
    pub steps: usize,
}

impl SuiteFacts {
    /// Whether `app` is the application of clusters that a file describes.
    fn needs_file(&self, app: &AppFacts) -> bool {
        let files = self.cluster_files.as_ref();
        files.is_some_and(|files| *files.application().name() == app.name)
    }
}

impl SuiteCheck {
    /// Keeps only the scenarios for which `keep` is true.
    pub fn retain(&mut self, keep: impl Fn(&ScenarioKey) -> bool) {
        self.plans.retain(|key, _| keep(key));
        retain_scenarios(&mut self.features, keep);
        let scenarios = self.features.iter().flat_map(ScenarioRef::all);
        self.steps = scenarios.map(|it| it.scenario.steps.len()).sum();
    }

    /// The number of selected scenarios.
    pub fn scenarios(&self) -> usize {
        self.plans.len()
    }

    /// The full names of the scenarios, in the order of the features.
    pub fn names(&self) -> impl Iterator<Item = String> {
        let scenarios = self.features.iter().flat_map(ScenarioRef::all);
        scenarios.map(ScenarioRef::full_name)
    }
}

/// Checks the selected scenarios below `root`.
///
/// # Errors
/// A missing path or an invalid glob. A mistake inside a feature is a [`Problem`].
pub fn check(
    root: &Path,
    selection: &Selection,
    facts: &SuiteFacts,
) -> Result<SuiteCheck, SelectionError> {
    let mut problems = Problems::default();
    let mut lookup = Lookup::new(facts);
    for app in &facts.apps {
        let file = app
            .registered
            .as_ref()
            .and_then(|it| it.inner.file.as_ref());
        let (phrases, mistakes) = file.map_or_default(|it| OwnPhrases::of(it.file()));
        lookup.own.insert(app.name.clone(), Arc::new(phrases));
        problems.extend(mistakes);
    }
    let mut result = SuiteCheck::default();
    let (files, unreadable) = selection.files(root)?;
    problems.extend(unreadable);
    for file in files {
        let is_step = |text: &str| lookup.is_step(text);
        let Some(loaded) = load(&file, selection, &is_step, &mut problems, &mut result) else {
            continue;
        };
        for target in ScenarioRef::all(&loaded.feature) {
            let plan = plan(&loaded, target, facts, &mut lookup, &mut problems);
            result.plans.insert(target.key(), plan);
            result.steps += target.scenario.steps.len();
        }
        result.features.push(loaded.feature);
    }
    result.problems = problems.into_sorted();
    Ok(result)
}
