//! Finds placeholders of outlines that no column replaces. They would be compared or sent as text.

use std::collections::BTreeSet;

use regex::regex;
use trellis_gherkin::{Pickle, Step};

use super::FileProblems;

/// Elements of HTML that need no closing tag.
const UNCLOSED_ELEMENTS: [&str; 24] = [
    "area", "base", "body", "br", "col", "dd", "dt", "embed", "head", "hr", "html", "img", "input",
    "li", "link", "meta", "option", "p", "tbody", "td", "th", "thead", "tr", "wbr",
];

/// Refuses the unknown placeholders of the `selected` outlines, and returns the lines of their steps.
pub(super) fn refuse_unknown_placeholders(
    selected: &[Pickle<'_>],
    problems: &mut FileProblems<'_>,
) -> BTreeSet<usize> {
    let mut refused = BTreeSet::new();
    let title = |pickle: &Pickle<'_>| pickle.example.map(|example| example.examples.location);
    for rows in selected.chunk_by(|a, b| title(a) == title(b)) {
        let Some(example) = rows[0].example else {
            continue;
        };
        let header = example.examples.header.iter().flat_map(|row| &row.cells);
        let columns: Vec<&str> = header.map(|cell| cell.value.as_str()).collect();
        for step in rows[0].steps().map(|step| step.step) {
            let is_own = step.location > rows[0].scenario.location;
            for (line, name) in placeholders(step) {
                let (message, help) = match (is_own, columns.contains(&name)) {
                    (true, false) if !is_markup(name, step) => unknown(name, &columns),
                    (false, true) if !is_markup(name, step) => in_background(name),
                    _ => continue,
                };
                problems.add(line, &message, Some(&help));
                refused.insert(step.location.line);
            }
        }
    }
    refused
}

fn unknown(name: &str, columns: &[&str]) -> (String, String) {
    let message = format!(
        "unknown placeholder <{name}>; the examples have the columns {}",
        columns.join(", ")
    );
    let help = format!(
        "<{name}> is replaced only if the examples have a column {name}; to use it as text, put it in a cell of the examples"
    );
    (message, help)
}

fn in_background(name: &str) -> (String, String) {
    let message = format!("the placeholder <{name}> is not replaced in a background");
    (message, "move the step into the outline".to_owned())
}

/// The text, the cells and the lines of the doc string of `step`, each with its line.
fn texts(step: &Step) -> impl Iterator<Item = (usize, &str)> {
    let cells = step.table.iter().flat_map(|row| {
        let cells = row.cells.iter();
        cells.map(|cell| (row.location.line, cell.value.as_str()))
    });
    let doc_string = step.doc_string.iter();
    let lines = doc_string.flat_map(|it| (it.location.line + 1..).zip(it.content.lines()));
    let own = (step.location.line, step.text.as_str());
    std::iter::once(own).chain(cells).chain(lines)
}

/// The names in angle brackets. Comparisons, addresses, and tags with values have other characters.
fn placeholders(step: &Step) -> impl Iterator<Item = (usize, &str)> {
    texts(step).flat_map(|(line, text)| {
        let names = regex!(r"<[\w&&\D][\w.-]*(?: [\w.-]+)*>").find_iter(text);
        names.map(move |name| (line, name.as_str().trim_matches(['<', '>'])))
    })
}

/// Whether `<name>` opens an element of XML or HTML in `step`.
fn is_markup(name: &str, step: &Step) -> bool {
    let element = name.split(' ').next().unwrap_or(name);
    let has = |part: &str| texts(step).any(|(_, text)| text.contains(part));
    // Outside of HTML, `<input>` or `<body>` is a likely placeholder.
    let media_type = step.doc_string.iter().flat_map(|it| &it.media_type);
    let is_html = has("</") || has("<!") || media_type.into_iter().any(|it| it.contains("html"));
    let lower = element.to_lowercase();
    has(&format!("</{element}>"))
        || matches!(&*lower, "br" | "hr")
        || is_html && UNCLOSED_ELEMENTS.contains(&&*lower)
}
