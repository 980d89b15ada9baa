//! Finds steps that Gherkin reads as description, and that would never run.

use std::sync::LazyLock;

use regex::Regex;
use trellis_gherkin::{Feature, Location, Pickle, Scenario};

use super::{
    definitions::{Definitions, Found},
    problem::{FeatureText, Problem, Problems},
};

/// The most words of a keyword in other languages than English, as in `Étant donné que`.
const KEYWORD_WORDS_MAX: usize = 4;

/// Refuses the steps in the descriptions of `feature`, its rules, its backgrounds and the `selected` scenarios.
///
/// No selection applies above a scenario, because a misspelt title turns a whole scenario into description there.
pub(super) fn refuse_steps_in_descriptions(
    feature: &Feature,
    selected: &[Pickle<'_>],
    text: &FeatureText,
    problems: &mut Problems,
) {
    let keyword_words = match feature.language {
        "en" => 1,
        _ => KEYWORD_WORDS_MAX,
    };
    let mut refuse = |title: Location, description: &str, scenario: Option<&Scenario>| {
        let mut lines = description.lines();
        let is_lost = |line: &&str| is_step(&sampled(&plain(line), scenario), keyword_words);
        let Some(step) = lines.find(is_lost) else {
            return;
        };
        // Comments may stand between the lines of a description.
        let mut below = text.as_str().lines().skip(title.line);
        let distance = below.position(|line| line.trim() == step.trim());
        let line = title.line + distance.map_or(0, |distance| distance + 1);
        let message = format!(
            "{:?} is read as description, so this step would not run",
            step.trim()
        );
        let help = "check the spelling and the case of its keyword, that nothing is before it and a plain space after it, and that a title such as `Scenario:` with a colon is above it; if it is prose, reword it or begin the line with #";
        problems.add(Problem::new(text, line, message).with_help(help.to_owned()));
    };
    refuse(feature.location, &feature.description, None);
    for rule in &feature.rules {
        refuse(rule.location, &rule.description, None);
    }
    let of_rules = feature.rules.iter().flat_map(|rule| &rule.background);
    for background in feature.background.iter().chain(of_rules) {
        refuse(background.location, &background.description, None);
    }
    for rows in selected.chunk_by(|a, b| std::ptr::eq(a.scenario, b.scenario)) {
        let scenario = rows[0].scenario;
        refuse(scenario.location, &scenario.description, Some(scenario));
        for examples in &scenario.examples {
            refuse(examples.location, &examples.description, Some(scenario));
        }
    }
}

/// Whether `line` is a known phrase, by itself or after up to `keyword_words` words.
fn is_step(line: &str, keyword_words: usize) -> bool {
    let rests = std::iter::successors(Some(line.trim()), |rest| {
        Some(rest.split_once(char::is_whitespace)?.1.trim_start())
    });
    let mut phrases = rests.take(keyword_words + 1);
    phrases.any(|phrase| !matches!(Definitions::get().find(phrase), Found::Undefined(_)))
}

/// `line` without what pasting from a terminal or a document adds: colour codes, invisible characters, unusual spaces, and a list marker before a keyword.
fn plain(line: &str) -> String {
    static FORMATTING: LazyLock<[Regex; 2]> = LazyLock::new(|| {
        [
            r"\x1b\[[0-9;]*m|\p{Cf}",
            r"^\P{L}+((?i:given|when|then|and|but) )",
        ]
        .map(|it| Regex::new(it).expect("the expression is valid"))
    });
    let [invisible, marker] = &*FORMATTING;
    let visible = invisible.replace_all(line, "");
    let spaced = visible.split_whitespace().collect::<Vec<_>>().join(" ");
    marker.replace(&spaced, "$1").into_owned()
}

/// `line` with the first example of `scenario` for its placeholders. Those without a column become a number, which fits most parameters.
fn sampled(line: &str, scenario: Option<&Scenario>) -> String {
    static PLACEHOLDER: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"<([^<>\s][^<>]*)>").expect("the expression is valid"));
    let value = |name: &str| {
        let examples = scenario?.examples.first()?;
        let mut cells = examples.header.as_ref()?.cells.iter();
        let column = cells.position(|cell| cell.value == name)?;
        Some(examples.rows.first()?.cells.get(column)?.value.as_str())
    };
    let fill = |found: &regex::Captures<'_>| value(&found[1]).unwrap_or("1").to_owned();
    PLACEHOLDER.replace_all(line, fill).into_owned()
}
