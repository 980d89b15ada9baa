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
            for error in errors.0 {
                problems.add(Problem::not_gherkin(&text, &error));
            }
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
    refuse_outlines_without_rows(&document, is_selected, &text, problems);
    let selected: Vec<Pickle<'_>> = document.pickles().filter(is_selected).collect();
    result.left_out += document.pickles().filter(is_at_lines).count() - selected.len();
    if selection.tags.is_some() {
        // The mistake may be the reason why a scenario is not selected.
        refuse_misspelt_tags(document.pickles(), &text, problems);
    } else {
        refuse_misspelt_tags(selected.iter().copied(), &text, problems);
    }
    refuse_rows_as_headers(&selected, &text, problems);
    refuse_ignored_examples(&selected, &text, problems);
    refuse_malformed_retries(&selected, &text, problems);
    refuse_dropped_text(&selected, &text, problems);
    refuse_steps_in_descriptions(
        document.feature.as_ref()?,
        &selected,
        is_known,
        &text,
        problems,
    );
    let unfilled = refuse_unknown_placeholders(&selected, &text, problems);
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
    text: &FeatureText,
    problems: &mut Problems,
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
        problems.add(Problem::new(text, outline.location().line, message));
    }
}

/// The first row of examples is their header, so a single row without one would not run.
fn refuse_rows_as_headers(selected: &[Pickle<'_>], text: &FeatureText, problems: &mut Problems) {
    for rows in selected.chunk_by(|a, b| std::ptr::eq(a.scenario, b.scenario)) {
        let examples = rows[0].scenario.examples.iter();
        let (empty, filled): (Vec<_>, Vec<_>) = examples.partition(|it| it.rows.is_empty());
        let columns = filled
            .iter()
            .flat_map(|it| &it.header)
            .flat_map(|it| &it.cells);
        let columns: BTreeSet<&str> = columns.map(|cell| cell.value.as_str()).collect();
        for header in empty.iter().flat_map(|it| &it.header) {
            if header
                .cells
                .iter()
                .all(|it| !columns.contains(it.value.as_str()))
            {
                let message = "this row is read as the header of its examples, so it would not run";
                let problem = Problem::new(text, header.location.line, message);
                problems.add(problem.with_help("repeat the header above it".to_owned()));
            }
        }
    }
}

/// Gherkin reads a table without `|` as description, and uses only the first column of a name.
fn refuse_ignored_examples(selected: &[Pickle<'_>], text: &FeatureText, problems: &mut Problems) {
    let outlines = selected.chunk_by(|a, b| std::ptr::eq(a.scenario, b.scenario));
    for examples in outlines.flat_map(|rows| &rows[0].scenario.examples) {
        if let Some(header) = &examples.header {
            let mut seen = BTreeSet::new();
            let mut names = header.cells.iter().map(|cell| &cell.value);
            if let Some(name) = names.find(|it| !it.is_empty() && !seen.insert(*it)) {
                let message = format!("the examples have the column {name} twice");
                let problem = Problem::new(text, header.location.line, message);
                problems.add(problem.with_help("rename or remove one of them".to_owned()));
            }
        } else if !examples.description.trim().is_empty() {
            let message = "these examples have no table, so they would not run";
            let problem = Problem::new(text, examples.location.line, message);
            problems.add(problem.with_help("begin and end each row with |".to_owned()));
        }
    }
}

/// Gherkin takes a comma or an invisible character for a part of the tag, which a filter then misses.
fn refuse_misspelt_tags<'a>(
    pickles: impl Iterator<Item = Pickle<'a>>,
    text: &FeatureText,
    problems: &mut Problems,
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
            let help = "separate tags with plain spaces, as in @smoke @slow".to_owned();
            problems.add(Problem::new(text, line, message).with_help(help));
        }
    }
}

fn refuse_malformed_retries(selected: &[Pickle<'_>], text: &FeatureText, problems: &mut Problems) {
    for tag in selected.iter().flat_map(Pickle::tags) {
        if let Some(Err(_)) = RetryTag::parse(tag.name.trim_start_matches('@')) {
            let message = format!("the tag {} is not a valid retry", tag.name);
            let help = "write @retry(2) or @retry(2).after(3s), without spaces";
            let problem = Problem::new(text, tag.location.line, message);
            problems.add(problem.with_help(help.to_owned()));
        }
    }
}

/// The reference parser drops text after the last `|` of a row and the end of a doc string, so less would be tested than the feature says.
fn refuse_dropped_text(selected: &[Pickle<'_>], text: &FeatureText, problems: &mut Problems) {
    let mut last = None;
    for pickle in selected {
        let scenario = pickle.scenario;
        // The rows of an outline have their steps and tables in common.
        if last.is_some_and(|last| std::ptr::eq(last, scenario)) {
            continue;
        }
        last = Some(scenario);
        let steps = pickle.steps().map(|step| step.step);
        let (mut rows, mut doc_strings) = (Vec::new(), Vec::new());
        for step in steps {
            rows.extend(&step.table);
            doc_strings.extend(&step.doc_string);
        }
        for examples in &scenario.examples {
            rows.extend(examples.header.iter().chain(&examples.rows));
        }
        for row in rows.into_iter().filter(|row| !row.ignored.is_empty()) {
            let message = format!(
                "the text {:?} after the last | is not part of the table",
                row.ignored
            );
            let help = "end the row with |, and write | in a cell as \\|";
            let problem = Problem::new(text, row.location.line, message);
            problems.add(problem.with_help(help.to_owned()));
        }
        for doc_string in doc_strings {
            if !doc_string.ignored.is_empty() {
                let message = format!(
                    "the text {:?} after the end of the doc string is not part of it",
                    doc_string.ignored
                );
                let lines = doc_string.content.lines().count();
                let line = doc_string.location.line + lines + 1;
                problems.add(Problem::new(text, line, message));
            }
        }
    }
}
