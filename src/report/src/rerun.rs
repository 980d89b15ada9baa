//! The scenarios that earlier runs left without a pass.

use std::{
    collections::{HashMap, HashSet},
    fs,
    path::Path,
};

use crate::{
    Event, EventReadError, EventReader, SelectedScenario,
    folder::MARKER,
    results::{RunResults, ScenarioStatus},
};

/// The file and the name of a scenario. An edit moves lines, so they only tell rows of an outline apart.
type Name = (String, String);

/// The results of the kept runs that had the same options.
#[derive(Debug, Default)]
pub struct EarlierRuns {
    /// By name, each with the number of scenarios of that name in its run.
    unsuccessful: HashMap<Name, Vec<(SelectedScenario, usize)>>,
    passed: HashSet<Name>,
    runs: usize,
    other_command: Option<String>,
}

impl EarlierRuns {
    /// Reads the runs in `out` that were started by `command`, as in [`Event::Invoked`].
    ///
    /// # Errors
    /// Events that cannot be read.
    pub fn read(out: &Path, command: &str) -> Result<Self, EventReadError> {
        let folders = fs::read_dir(out).into_iter().flatten().flatten();
        let folders = folders.map(|it| it.path()).filter(|it| !it.is_symlink());
        // Names have the time only to the second.
        let began = |folder: &Path| folder.join(MARKER).metadata().ok()?.modified().ok();
        let mut folders: Vec<_> = folders.filter_map(|it| Some((began(&it)?, it))).collect();
        folders.sort();
        let mut earlier = Self::default();
        for (_, folder) in folders {
            let (mut events, mut results) = (EventReader::open(&folder)?, RunResults::default());
            let mut invoked = None;
            while let Some(recorded) = events.next_event()? {
                match recorded.event {
                    Event::Invoked { command } => invoked = Some(command),
                    _ => _ = results.apply(recorded),
                }
            }
            match invoked {
                Some(invoked) if invoked == command => earlier.add(results),
                Some(other) if !results.totals().is_green() => earlier.other_command = Some(other),
                // A run of `trellis run` or `up` has no command.
                _ => {}
            }
        }
        Ok(earlier)
    }

    /// The scenarios that failed, were interrupted or did not run, and have not passed since; by file and line.
    pub fn unsuccessful(&self) -> Vec<&SelectedScenario> {
        let all = self.unsuccessful.values().flatten();
        let mut all: Vec<_> = all.map(|(scenario, _)| scenario).collect();
        all.sort_by_key(|it| (&it.file, it.line));
        all
    }

    /// Whether a scenario of this file and name has passed.
    pub fn has_passed(&self, file: &str, name: &str) -> bool {
        self.passed.contains(&(file.to_owned(), name.to_owned()))
    }

    /// The number of runs.
    pub fn runs(&self) -> usize {
        self.runs
    }

    /// The command of the newest run that had other options and was not green.
    pub fn other_command(&self) -> Option<&str> {
        self.other_command.as_deref()
    }

    fn add(&mut self, results: RunResults) {
        self.runs += 1;
        let mut by_name: HashMap<Name, Vec<_>> = HashMap::new();
        for it in results.features.into_iter().flat_map(|it| it.scenarios) {
            let name = (it.selected.file.clone(), it.selected.name.clone());
            if it.status() != ScenarioStatus::Skipped {
                by_name
                    .entry(name)
                    .or_default()
                    .push((it.status(), it.selected));
            }
        }
        for (name, scenarios) in by_name {
            let count = scenarios.len();
            let lines: HashSet<usize> = scenarios.iter().map(|(_, it)| it.line).collect();
            let open = self.unsuccessful.entry(name.clone()).or_default();
            // One row that passed says nothing about another one, unless that may have moved here.
            open.retain(|(it, rows)| count < *rows && !lines.contains(&it.line));
            for (status, scenario) in scenarios {
                if matches!(status, ScenarioStatus::Passed | ScenarioStatus::Flaky) {
                    self.passed.insert(name.clone());
                } else {
                    open.push((scenario, count));
                }
            }
        }
    }
}
