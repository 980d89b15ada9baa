//! Narrows the selected scenarios to a shard, or to those that the last run did not pass.

use std::{
    collections::{HashMap, HashSet},
    path::{Path, PathBuf},
    str::FromStr,
};

use trellis_report::{SelectedScenario, unsuccessful};

use super::{HarnessError, screen::Screen};
use crate::{ScenarioKey, ScenarioRef, check::SuiteCheck};

/// One of several parts of a suite.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Shard {
    /// From 1.
    index: usize,
    count: usize,
}

impl FromStr for Shard {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let numbers = text.split_once('/');
        match numbers.map(|(index, count)| (index.parse(), count.parse())) {
            Some((Ok(index), Ok(count))) if (1..=count).contains(&index) => {
                Ok(Self { index, count })
            }
            _ => Err("expected a shard from 1/N to N/N, such as 1/3"),
        }
    }
}

impl Shard {
    /// Deals the scenarios to the shards in turn, so that those of one slow feature are spread. Only files and lines decide.
    pub(super) fn narrow(self, checked: &mut SuiteCheck) {
        let mut keys: Vec<ScenarioKey> = checked.plans.keys().cloned().collect();
        keys.sort();
        let own = keys.into_iter().skip(self.index - 1).step_by(self.count);
        let own: HashSet<ScenarioKey> = own.collect();
        checked.retain(|key| own.contains(key));
    }
}

/// The scenarios that failed in the last run, or that it did not finish.
pub(super) struct LastFailed {
    folder: PathBuf,
    scenarios: Vec<SelectedScenario>,
}

impl LastFailed {
    /// Reads the latest run in `out`.
    pub(super) fn read(out: &Path) -> Result<Self, HarnessError> {
        let folder = out.join("latest");
        let scenarios = unsuccessful(&folder).map_err(HarnessError::NoLastRun)?;
        Ok(Self { folder, scenarios })
    }

    /// Their feature files, which need not be in the folder of features.
    pub(super) fn files(&self) -> Vec<String> {
        let mut files: Vec<String> = self.scenarios.iter().map(|it| it.file.clone()).collect();
        files.dedup();
        files
    }

    /// Why it selects nothing, if it has no scenario.
    pub(super) fn why_empty(&self) -> Option<String> {
        let folder = self.folder.display();
        let text = format!("no scenario failed in the last run ({folder})");
        self.scenarios.is_empty().then_some(text)
    }

    /// Keeps these scenarios, and names those that are not among the selected ones.
    ///
    /// An edit moves lines, so a scenario is found by its file and name. All rows of an outline that share the name run again.
    pub(super) fn narrow(&self, checked: &mut SuiteCheck, screen: &Screen) {
        let mut by_name: HashMap<(PathBuf, String), Vec<ScenarioKey>> = HashMap::new();
        for target in checked.features.iter().flat_map(ScenarioRef::all) {
            // The events have the name without secrets.
            let (key, name) = (target.key(), readable::masked(&target.scenario.name));
            let named = by_name.entry((key.feature.clone(), name.into_owned()));
            named.or_default().push(key);
        }
        let mut kept = HashSet::new();
        for failed in &self.scenarios {
            match by_name.get(&(failed.file.clone().into(), failed.name.clone())) {
                Some(named) => kept.extend(named),
                None => screen.error_line(readable::line(&format!(
                    "note: {}: {} did not pass in the last run, and is not selected now",
                    failed.id(),
                    failed.name
                ))),
            }
        }
        checked.retain(|key| kept.contains(key));
    }
}
