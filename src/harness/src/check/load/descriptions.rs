//! Finds steps that Gherkin reads as description, and that would never run.

use regex::regex;
use trellis_gherkin::{Feature, Location, Pickle, Scenario};

use super::{FileProblems, first_rows};

/// The most words of a keyword in other languages than English, as in `Étant donné que`.
const KEYWORD_WORDS_MAX: usize = 4;
/// The most closing marks and remarks after a pasted step.
const SUFFIXES_MAX: usize = 4;

/// Refuses the steps in the descriptions of `feature`, its rules, its backgrounds and the `selected` scenarios.
///
/// No selection applies above a scenario, because a misspelt title turns a whole scenario into description there.
pub(super) fn refuse_steps_in_descriptions(
    feature: &Feature,
    selected: &[Pickle<'_>],
    is_known: &dyn Fn(&str) -> bool,
    problems: &mut FileProblems<'_>,
) {
    let keyword_words = match feature.language {
        "en" => 1,
        _ => KEYWORD_WORDS_MAX,
    };
    let mut refuse = |title: Location, description: &str, scenario: Option<&Scenario>| {
        let mut lines = description.lines();
        let is_lost = |line: &&str| {
            let line = plain(line);
            is_step(is_known, &sampled(&line, scenario), keyword_words)
                || undecorated(&line).any(|it| is_step(is_known, &sampled(it, scenario), 0))
        };
        let Some(step) = lines.find(is_lost) else {
            return;
        };
        // Comments may stand between the lines of a description.
        let mut below = problems.text.as_str().lines().skip(title.line);
        let distance = below.position(|line| line.trim() == step.trim());
        let line = title.line + distance.map_or(0, |distance| distance + 1);
        let message = format!(
            "{:?} is read as description, so this step would not run",
            step.trim()
        );
        let help = "check the spelling and the case of its keyword, that nothing is before it and a plain space after it, and that a title such as `Scenario:` with a colon is above it; if it is prose, end it with a full stop or begin the line with #";
        problems.add(line, &message, Some(help));
    };
    refuse(feature.location, &feature.description, None);
    for rule in &feature.rules {
        refuse(rule.location, &rule.description, None);
    }
    let of_rules = feature.rules.iter().flat_map(|rule| &rule.background);
    for background in feature.background.iter().chain(of_rules) {
        refuse(background.location, &background.description, None);
    }
    for Pickle { scenario, .. } in first_rows(selected) {
        refuse(scenario.location, &scenario.description, Some(scenario));
        for examples in &scenario.examples {
            refuse(examples.location, &examples.description, Some(scenario));
        }
    }
}

/// Whether `line` is a known phrase, by itself or after up to `keyword_words` words.
fn is_step(is_known: &dyn Fn(&str) -> bool, line: &str, keyword_words: usize) -> bool {
    let rests = std::iter::successors(Some(line.trim()), |rest| {
        Some(rest.split_once(char::is_whitespace)?.1.trim_start())
    });
    let mut phrases = rests.take(keyword_words + 1);
    phrases.any(is_known)
}

/// `line` without colour codes and invisible characters, and with plain spaces and quotes.
fn plain(line: &str) -> String {
    let invisible = regex!(r"\x1b\[[0-9;]*m|\p{Cf}");
    let visible = invisible.replace_all(line, "").replace(['“', '”'], "\"");
    visible.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The possible phrases of a step that was pasted with a prefix, such as a list marker or a time, or inside markup.
///
/// A full stop is kept, so a sentence is not mistaken for a step.
fn undecorated(line: &str) -> impl Iterator<Item = &str> {
    let prefix = regex!(r"(?:^\P{L}*(?i:Given|When|Then|And|But)|Given|When|Then|And|But)[*_:]* ?");
    let suffix = regex!(r#"(?: #.*|</\w+>|[*_`]+|["'])$"#);
    let phrase = prefix.find(line).map(|found| &line[found.end()..]);
    let phrases = std::iter::successors(phrase, |it| Some(&it[..suffix.find(it)?.start()]));
    phrases.take(SUFFIXES_MAX + 1)
}

/// `line` with the first example of `scenario` for its placeholders. Those without a column become a number, which fits most parameters.
fn sampled(line: &str, scenario: Option<&Scenario>) -> String {
    let placeholder = regex!(r"<([^<>\s][^<>]*)>");
    let value = |name: &str| {
        let examples = scenario?.examples.first()?;
        let mut cells = examples.header.as_ref()?.cells.iter();
        let column = cells.position(|cell| cell.value == name)?;
        Some(examples.rows.first()?.cells.get(column)?.value.as_str())
    };
    let fill = |found: &regex::Captures<'_>| value(&found[1]).unwrap_or("1").to_owned();
    placeholder.replace_all(line, fill).into_owned()
}
