//! The scenarios that earlier runs left without a pass.

use std::{
    collections::{HashMap, HashSet},
    fs,
    path::{Path, PathBuf},
};

use trellis_gherkin::Document;

use crate::{
    Event, EventReadError, EventReader, SelectedScenario,
    folder::MARKER,
    results::{RunResults, ScenarioStatus},
};

/// The file and the name of a scenario. An edit moves lines, so they do not identify it.
type Name = (String, String);

/// The cells of an example row and the texts of its steps, which tell scenarios of the same name apart; its id, if the run lacks the text of its file.
type Content = Vec<String>;

/// A scenario without a pass.
#[derive(Debug)]
struct Unsuccessful {
    scenario: SelectedScenario,
    content: Content,
    /// The folder of its last run.
    run: PathBuf,
    /// Whether a later run had its file without its name.
    is_gone: bool,
}

/// A run of features.
struct ReadRun {
    folder: PathBuf,
    command: String,
    results: RunResults,
    /// The text of each feature file.
    sources: HashMap<String, String>,
}

/// The results of the kept runs that had the same options.
#[derive(Debug, Default)]
pub struct EarlierRuns {
    unsuccessful: HashMap<Name, Vec<Unsuccessful>>,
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
        let mut earlier = Self::default();
        for folder in folders_by_age(out) {
            match ReadRun::of(folder)? {
                Some(run) if run.command == command => earlier.add(run),
                Some(run) if !run.results.totals().is_green() => {
                    earlier.other_command = Some(run.command);
                }
                _ => {}
            }
        }
        Ok(earlier)
    }

    /// The scenarios that failed, were interrupted or did not run, and have not passed since; by file and line.
    pub fn unsuccessful(&self) -> Vec<&SelectedScenario> {
        let all = self.unsuccessful.values().flatten();
        let mut all: Vec<_> = all.map(|it| &it.scenario).collect();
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

    fn add(&mut self, run: ReadRun) {
        self.runs += 1;
        let mut by_name: HashMap<Name, Vec<_>> = HashMap::new();
        for it in run.results.features.into_iter().flat_map(|it| it.scenarios) {
            let name = (it.selected.file.clone(), it.selected.name.clone());
            if it.status() != ScenarioStatus::Skipped {
                by_name
                    .entry(name)
                    .or_default()
                    .push((it.status(), it.selected));
            }
        }
        let written = written_scenarios(&run.sources);
        for (name, open) in &mut self.unsuccessful {
            if run.sources.contains_key(&name.0) {
                let is_gone = !written.contains_key(name);
                for scenario in open {
                    scenario.is_gone = is_gone;
                }
            }
        }
        for (name, scenarios) in by_name {
            let written = written.get(&name);
            let content = |it: &SelectedScenario| {
                let content = written.and_then(|all| all.get(&it.line)).cloned();
                content.unwrap_or_else(|| vec![it.id()])
            };
            let ran: HashSet<_> = scenarios.iter().map(|(_, it)| content(it)).collect();
            let has_all = written.is_some_and(|all| all.len() == scenarios.len());
            let open = self.unsuccessful.entry(name.clone()).or_default();
            // The result of one row says nothing about another one.
            open.retain(|it| !has_all && !ran.contains(&it.content));
            for (status, scenario) in scenarios {
                if matches!(status, ScenarioStatus::Passed | ScenarioStatus::Flaky) {
                    self.passed.insert(name.clone());
                } else {
                    open.push(Unsuccessful {
                        content: content(&scenario),
                        scenario,
                        run: run.folder.clone(),
                        is_gone: false,
                    });
                }
            }
        }
    }
}

impl ReadRun {
    /// `None` for a run of `trellis run` or `up`, which has no command.
    fn of(folder: PathBuf) -> Result<Option<Self>, EventReadError> {
        let mut events = EventReader::open(&folder)?;
        let mut results = RunResults::default();
        let mut invoked = None;
        let mut sources = HashMap::new();
        while let Some(recorded) = events.next_event()? {
            match recorded.event {
                Event::Invoked { command } => invoked = Some(command),
                Event::FeatureSource { file, text } => _ = sources.insert(file, text),
                _ => _ = results.apply(recorded),
            }
        }
        Ok(invoked.map(|command| Self {
            folder,
            command,
            results,
            sources,
        }))
    }
}

/// Those of the `old` runs in `out` that hold the latest result of a scenario without a pass.
pub(crate) fn with_open_failures(out: &Path, old: &[PathBuf]) -> HashSet<PathBuf> {
    let read = |folder: PathBuf| ReadRun::of(folder).ok().flatten();
    // Most old runs are green, and then the others need not be read.
    let mut old = old.iter().cloned().filter_map(read);
    if old.all(|it| it.results.totals().is_green()) {
        return HashSet::new();
    }
    let mut by_command = HashMap::<String, EarlierRuns>::new();
    for run in folders_by_age(out).into_iter().filter_map(read) {
        by_command.entry(run.command.clone()).or_default().add(run);
    }
    let open = by_command
        .into_values()
        .flat_map(|it| it.unsuccessful.into_values());
    open.flatten()
        .filter(|it| !it.is_gone)
        .map(|it| it.run)
        .collect()
}

/// The oldest comes first.
pub(crate) fn folders_by_age(out: &Path) -> Vec<PathBuf> {
    let folders = fs::read_dir(out).into_iter().flatten().flatten();
    let folders = folders.map(|it| it.path()).filter(|it| !it.is_symlink());
    // Names have the time only to the second.
    let began = |folder: &Path| folder.join(MARKER).metadata().ok()?.modified().ok();
    let mut folders: Vec<_> = folders.filter_map(|it| Some((began(&it)?, it))).collect();
    folders.sort();
    folders.into_iter().map(|(_, folder)| folder).collect()
}

/// The scenarios in the feature files of a run, selected or not, by name and line. A file that masking has made invalid has none.
fn written_scenarios(sources: &HashMap<String, String>) -> HashMap<Name, HashMap<usize, Content>> {
    let mut written: HashMap<Name, HashMap<_, _>> = HashMap::new();
    for (file, text) in sources {
        let document = trellis_gherkin::parse(text);
        for pickle in document.iter().flat_map(Document::pickles) {
            let cells = pickle.example.iter().flat_map(|it| &it.row.cells);
            let steps = pickle.own_steps().map(|it| it.text().into_owned());
            let content = cells.map(|it| it.value.clone()).chain(steps).collect();
            let named = written.entry((file.clone(), pickle.name().into_owned()));
            named.or_default().insert(pickle.location().line, content);
        }
    }
    written
}
