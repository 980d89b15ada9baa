//! Loading: from feature files to the selected scenarios, outlines expanded.

mod descriptions;
mod files;
mod lines;
mod placeholders;
pub(crate) mod retry;
pub(crate) mod selection;

use std::{collections::BTreeSet, fs, path::PathBuf};

use cucumber::gherkin::Feature;
use trellis_gherkin::{Document, Pickle};

use self::{
    descriptions::refuse_steps_in_descriptions, files::FeatureFile, lines::Block,
    placeholders::refuse_unknown_placeholders, retry::RetryTag,
};
use super::{
    Selection, SuiteCheck,
    problem::{FeatureText, Problem, Problems},
};
use crate::phrase::{converted, invisible_in};

/// A feature with the selected scenarios, and its text for messages.
pub(crate) struct LoadedFeature {
    pub(crate) feature: Feature,
    pub(crate) text: FeatureText,
    /// Its canonical path.
    pub(crate) file: PathBuf,
    /// The lines of the steps that were refused for a placeholder.
    pub(crate) unfilled: BTreeSet<usize>,
}

/// Adds problems at the lines of one feature file.
struct FileProblems<'a> {
    text: &'a FeatureText,
    problems: &'a mut Problems,
}

impl FileProblems<'_> {
    fn add(&mut self, line: usize, message: &str, help: Option<&str>) {
        let problem = Problem::new(self.text, line, message);
        self.problems
            .add(problem.with_help(help.map(str::to_owned)));
    }
}

/// Reads a feature and keeps the selected scenarios; `None` if it is unreadable or none is selected.
///
/// `is_known` tells whether a text is a step. An empty file, and the scenarios that filters leave out, are noted in `result`.
pub(crate) fn load(
    file: &FeatureFile,
    selection: &Selection,
    is_known: &dyn Fn(&str) -> bool,
    problems: &mut Problems,
    result: &mut SuiteCheck,
) -> Option<LoadedFeature> {
    let text = match fs::read_to_string(&file.file) {
        Ok(text) => text,
        Err(error) => {
            let message = format!("cannot read {}: {error}", file.name.display());
            problems.add(Problem::unreadable(message));
            return None;
        }
    };
    let parsed = trellis_gherkin::parse(&text);
    let text = FeatureText::new(&file.name, text);
    let document = match parsed {
        Ok(document) => document,
        Err(errors) => {
            problems.extend(errors.0.iter().map(|it| Problem::not_gherkin(&text, it)));
            return None;
        }
    };
    if document.scenarios().next().is_none() {
        result.empty_files.push(file.name.clone());
    }
    let lines = file.lines.iter();
    let lines: Vec<Block> = lines.map(|line| Block::at(*line, &document)).collect();
    let is_at_lines =
        |pickle: &Pickle<'_>| lines.is_empty() || lines.iter().any(|selected| selected.has(pickle));
    let is_selected = |pickle: &Pickle<'_>| {
        let (path, line) = (file.name.display(), pickle.location().line);
        let title = || format!("{path}:{line}: {}", pickle.name());
        is_at_lines(pickle) && selection.matches(pickle, title)
    };
    let problems = &mut FileProblems {
        text: &text,
        problems,
    };
    refuse_outlines_without_rows(&document, is_selected, problems);
    let selected: Vec<Pickle<'_>> = document.pickles().filter(is_selected).collect();
    result.left_out += document.pickles().filter(is_at_lines).count() - selected.len();
    if selection.tags.is_some() {
        // The mistake may be the reason why a scenario is not selected.
        refuse_misspelt_tags(document.pickles(), problems);
    } else {
        refuse_misspelt_tags(selected.iter().copied(), problems);
    }
    refuse_rows_as_headers(&selected, problems);
    refuse_ignored_examples(&selected, problems);
    refuse_malformed_retries(&selected, problems);
    refuse_dropped_text(&selected, problems);
    refuse_steps_in_descriptions(document.feature.as_ref()?, &selected, is_known, problems);
    let unfilled = refuse_unknown_placeholders(&selected, problems);
    let feature = converted(&file.name, &selected)?;
    Some(LoadedFeature {
        feature,
        text,
        file: file.file.clone(),
        unfilled,
    })
}

/// An outline without rows gives no scenario, or one with placeholders instead of values.
fn refuse_outlines_without_rows(
    document: &Document,
    is_selected: impl Fn(&Pickle<'_>) -> bool,
    problems: &mut FileProblems<'_>,
) {
    let outlines = document.scenarios().filter(|written| {
        let scenario = written.scenario;
        let has_rows = scenario
            .examples
            .iter()
            .any(|examples| !examples.rows.is_empty());
        (scenario.is_outline || !scenario.examples.is_empty()) && !has_rows
    });
    for outline in outlines.filter(|outline| is_selected(outline)) {
        let message = "the outline has no example rows, so it would not run";
        problems.add(outline.location().line, message, None);
    }
}

/// The first row of examples is their header, so a single row without one would not run.
fn refuse_rows_as_headers(selected: &[Pickle<'_>], problems: &mut FileProblems<'_>) {
    for pickle in first_rows(selected) {
        let examples = pickle.scenario.examples.iter();
        let (empty, filled): (Vec<_>, Vec<_>) = examples.partition(|it| it.rows.is_empty());
        let headers = filled.iter().flat_map(|it| &it.header);
        let columns = headers.flat_map(|it| &it.cells);
        let columns: BTreeSet<&str> = columns.map(|cell| cell.value.as_str()).collect();
        for header in empty.iter().flat_map(|it| &it.header) {
            if header
                .cells
                .iter()
                .all(|it| !columns.contains(it.value.as_str()))
            {
                let message = "this row is read as the header of its examples, so it would not run";
                let help = "repeat the header above it";
                problems.add(header.location.line, message, Some(help));
            }
        }
    }
}

/// Gherkin reads a table without `|` as description, and uses only the first column of a name.
fn refuse_ignored_examples(selected: &[Pickle<'_>], problems: &mut FileProblems<'_>) {
    for examples in first_rows(selected).flat_map(|it| &it.scenario.examples) {
        if let Some(header) = &examples.header {
            let mut seen = BTreeSet::new();
            let mut names = header.cells.iter().map(|cell| &cell.value);
            if let Some(name) = names.find(|it| !it.is_empty() && !seen.insert(*it)) {
                let message = format!("the examples have the column {name} twice");
                let help = "rename or remove one of them";
                problems.add(header.location.line, &message, Some(help));
            }
        } else if !examples.description.trim().is_empty() {
            let message = "these examples have no table, so they would not run";
            let help = "begin and end each row with |";
            problems.add(examples.location.line, message, Some(help));
        }
    }
}

/// Gherkin takes a comma or an invisible character for a part of the tag, which a filter then misses.
fn refuse_misspelt_tags<'a>(
    pickles: impl Iterator<Item = Pickle<'a>>,
    problems: &mut FileProblems<'_>,
) {
    let tags = pickles.flat_map(|pickle| pickle.tags());
    let tags: BTreeSet<(usize, &str)> = tags.map(|it| (it.location.line, &*it.name)).collect();
    for (line, tag) in tags {
        // The argument of a tag may be a list.
        let name = tag.split(['(', '=', ':']).next().unwrap_or_default();
        let has_comma = name.contains([',', ';']) || tag.ends_with([',', ';']);
        let found = has_comma.then(|| "a comma or semicolon".to_owned());
        if let Some(found) = found.or_else(|| invisible_in(tag)) {
            let message = format!("the tag {tag} contains {found}, so a filter would miss it");
            let help = "separate tags with plain spaces, as in @smoke @slow";
            problems.add(line, &message, Some(help));
        }
    }
}

fn refuse_malformed_retries(selected: &[Pickle<'_>], problems: &mut FileProblems<'_>) {
    for tag in selected.iter().flat_map(Pickle::tags) {
        if let Some(Err(_)) = RetryTag::parse(tag.name.trim_start_matches('@')) {
            let message = format!("the tag {} is not a valid retry", tag.name);
            let help = "write @retry(2) or @retry(2).after(3s), without spaces";
            problems.add(tag.location.line, &message, Some(help));
        }
    }
}

/// The reference parser drops text after the last `|` of a row and the end of a doc string, so less would be tested than the feature says.
fn refuse_dropped_text(selected: &[Pickle<'_>], problems: &mut FileProblems<'_>) {
    // The rows of an outline have their steps and tables in common.
    for pickle in first_rows(selected) {
        let steps = pickle.steps().map(|step| step.step);
        let (mut rows, mut doc_strings) = (Vec::new(), Vec::new());
        for step in steps {
            rows.extend(&step.table);
            doc_strings.extend(&step.doc_string);
        }
        for examples in &pickle.scenario.examples {
            rows.extend(examples.header.iter().chain(&examples.rows));
        }
        for row in rows.into_iter().filter(|row| !row.ignored.is_empty()) {
            let message = format!(
                "the text {:?} after the last | is not part of the table",
                row.ignored
            );
            let help = "end the row with |, and write | in a cell as \\|";
            problems.add(row.location.line, &message, Some(help));
        }
        for doc_string in doc_strings {
            if !doc_string.ignored.is_empty() {
                let message = format!(
                    "the text {:?} after the end of the doc string is not part of it",
                    doc_string.ignored
                );
                let lines = doc_string.content.lines().count();
                let line = doc_string.location.line + lines + 1;
                problems.add(line, &message, None);
            }
        }
    }
}

/// The first selected row of each outline, and each other selected scenario.
fn first_rows<'s, 'a>(selected: &'s [Pickle<'a>]) -> impl Iterator<Item = &'s Pickle<'a>> {
    let scenarios = selected.chunk_by(|a, b| std::ptr::eq(a.scenario, b.scenario));
    scenarios.map(|rows| &rows[0])
}
