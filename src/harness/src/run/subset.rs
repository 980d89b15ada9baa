//! Narrows the selected scenarios to a shard, or to those that earlier runs did not pass.

use std::{
    collections::{HashMap, HashSet},
    path::Path,
    str::FromStr,
};

use readable::masked_own;
use trellis_report::EarlierRuns;

use super::{HarnessError, screen::Screen};
use crate::{
    check::SuiteCheck,
    world::{ScenarioKey, ScenarioRef},
};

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

/// The scenarios that failed or did not finish in the kept runs, and have not passed since.
pub(super) struct LastFailed(EarlierRuns);

impl LastFailed {
    /// Reads the runs in `out` that `command` started. A pass with another application or backend says nothing about a failure.
    pub(super) fn read(out: &Path, command: &str) -> Result<Self, HarnessError> {
        let earlier = EarlierRuns::read(out, &masked_own(command))?;
        if earlier.runs() == 0 {
            let text = format!("there is no run of `{command}` in {}", out.display());
            return Err(HarnessError::NoLastRun(text + &other_options(&earlier)));
        }
        Ok(Self(earlier))
    }

    /// Those of their feature files that still exist below `base`. They need not be in the folder of features.
    pub(super) fn files(&self, base: &Path) -> Vec<String> {
        let failed = self.0.unsuccessful();
        let mut files: Vec<String> = failed.iter().map(|it| it.file.clone()).collect();
        files.dedup();
        files.retain(|file| base.join(file).is_file());
        files
    }

    /// Why it selects nothing, if it has no scenario.
    pub(super) fn why_empty(&self) -> Option<String> {
        let advice = other_options(&self.0);
        let text = || format!("no failed scenario is left in the kept runs{advice}");
        self.0.unsuccessful().is_empty().then(text)
    }

    /// Keeps these scenarios, with all others of the same file and name. In place of one that may have been renamed, it keeps those of its file that have never passed.
    pub(super) fn narrow(&self, checked: &mut SuiteCheck, screen: &Screen) {
        let mut by_file: HashMap<String, HashMap<String, Vec<ScenarioKey>>> = HashMap::new();
        for target in checked.features.iter().flat_map(ScenarioRef::all) {
            // The events have the name without secrets.
            let name = masked_own(&target.scenario.name);
            let key = target.key();
            let file = by_file
                .entry(key.feature.display().to_string())
                .or_default();
            file.entry(name.into_owned()).or_default().push(key);
        }
        let mut kept = HashSet::new();
        for failed in self.0.unsuccessful() {
            let file = by_file.get(&failed.file);
            if let Some(named) = file.and_then(|it| it.get(&failed.name)) {
                kept.extend(named);
                continue;
            }
            let others = file.into_iter().flatten();
            let new = others.filter(|(name, _)| !self.0.has_passed(&failed.file, name));
            kept.extend(new.flat_map(|(_, keys)| keys));
            let (id, name) = (failed.id(), &failed.name);
            let note = format!("note: {id}: {name} has not passed, and is not selected now");
            screen.error_line(readable::line(&note));
        }
        checked.retain(|key| kept.contains(key));
    }
}

fn other_options(earlier: &EarlierRuns) -> String {
    let advice = |other| format!("; for the failures of `{other}`, repeat its options");
    earlier.other_command().map_or_default(advice)
}
