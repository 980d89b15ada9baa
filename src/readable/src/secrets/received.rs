//! The values of cookies, recorded headers and environment variables. They may be as common as `en` or `1`, so they are masked by where they stand.

use std::{borrow::Cow, ops::Range, sync::atomic::Ordering};

use parking_lot::RwLock;

use super::{HAS_SECRETS, RECEIVED, SECRETS, found_by, starred};

/// A value of this length seldom occurs by chance, so it needs no label to be recognised.
const DISTINCT_BYTES_MIN: usize = 6;
/// How far before a value its label can begin.
const LABEL_BYTES_MAX: usize = 64;
const NAMES_MAX: usize = 100;

/// The cookies whose values are too many to remember.
static NAMES: RwLock<Vec<String>> = RwLock::new(Vec::new());

/// The value and the name of each environment variable that a template has read.
static VARIABLES: RwLock<Vec<(String, String)>> = RwLock::new(Vec::new());

/// Masks `value` in all later output where it follows the last word and the punctuation of `before`, such as `lang=`.
///
/// A [distinct](is_distinct) value is masked everywhere.
pub fn conceal_after(before: &str, value: &str) {
    let mut received = RECEIVED.write();
    let label = label_of(before);
    if is_distinct(value) {
        received.add(value);
    } else if !label.is_empty() {
        received.add_after(label, value);
    }
    HAS_SECRETS.store(true, Ordering::Release);
}

/// Masks the `value` of an environment variable. A [distinct](is_distinct) one is shown as `${NAME}`; for a short one, call [`conceal_variables_in`] too.
pub fn conceal_variable(name: &str, value: &str) {
    if variable_of(value).is_none() {
        conceal_after("", value);
        let mut variables = VARIABLES.write();
        variables.push((value.to_owned(), name.to_owned()));
    }
}

/// Masks the short values of variables after the words that precede them in `rendered`.
pub fn conceal_variables_in(rendered: &str) {
    let variables = VARIABLES.read().clone();
    for (value, _) in variables.iter().filter(|(value, _)| !is_distinct(value)) {
        for (start, _) in rendered.match_indices(value) {
            conceal_after(&rendered[..start], value);
        }
    }
}

/// The name of the variable that has `value`.
pub(super) fn variable_of(value: &str) -> Option<String> {
    let variables = VARIABLES.read();
    let found = variables.iter().find(|(known, _)| known == value);
    found.map(|(_, name)| name.clone())
}

/// Masks the value of a cookie or a header after its name, as in `name=value`, `Name: value` and JSON.
pub fn conceal_named(name: &str, value: &str) {
    for separator in ['=', ':'] {
        conceal_after(&format!("{name}{separator}"), value);
    }
}

/// Masks each distinct value after `name=`. Load may get a new value of a cookie with each response.
pub fn conceal_all_of(name: &str) {
    let is_new = |names: &[String]| names.len() < NAMES_MAX && !names.iter().any(|it| it == name);
    if is_new(&NAMES.read()) {
        let mut names = NAMES.write();
        names.push(name.to_owned());
        HAS_SECRETS.store(true, Ordering::Release);
    }
}

/// The values in `text` that [`conceal_all_of`] has asked for.
pub(super) fn found_after_names(text: &str) -> Vec<Range<usize>> {
    let is_end = |it: char| it.is_whitespace() || ";,\"'\\]}<&".contains(it);
    let mut found = Vec::new();
    for name in NAMES.read().iter() {
        for (start, _) in text.match_indices(name) {
            let rest = text[start + name.len()..].strip_prefix('=').unwrap_or("");
            let value = rest.split(is_end).next().unwrap_or("");
            if is_distinct(value) && !text[..start].ends_with(is_in_word) {
                let begin = text.len() - rest.len();
                found.push(begin..begin + value.len());
            }
        }
    }
    found
}

/// Whether `value` is that of a known cookie or a recorded header.
pub fn is_received(value: &str) -> bool {
    let received = RECEIVED.read();
    received.anywhere.contains(value) || received.labelled.contains(value)
}

/// Whether `value` is long enough to be masked wherever it occurs.
pub fn is_distinct(value: &str) -> bool {
    value.len() >= DISTINCT_BYTES_MIN
}

/// `text` with stars for `values`, for a text that is known to quote them. A short one must be a whole word.
pub fn without_values<'a>(text: &'a str, values: &[impl AsRef<str>]) -> Cow<'a, str> {
    let mut found = Vec::new();
    for value in values.iter().map(AsRef::as_ref).filter(|it| !it.is_empty()) {
        for (start, _) in text.match_indices(value) {
            let end = start + value.len();
            let is_part =
                text[..start].ends_with(is_in_word) || text[end..].starts_with(is_in_word);
            if is_distinct(value) || !is_part {
                found.push(start..end);
            }
        }
    }
    starred(text, found)
}

/// As [`masked`](super::masked), for the copy of a user's file, which must still work.
///
/// The file is older than any response, so a received value is masked only in a line about a cookie.
pub fn masked_source(text: &str) -> Cow<'_, str> {
    let mut found = found_by(&SECRETS, text);
    let mut offset = 0;
    for line in text.split_inclusive('\n') {
        if line.to_ascii_lowercase().contains("cookie") {
            let ranges = found_by(&RECEIVED, line).into_iter();
            found.extend(ranges.map(|range| offset + range.start..offset + range.end));
        }
        offset += line.len();
    }
    starred(text, found)
}

/// A label without a word, such as the `/ =` of a condition, may follow any word.
pub(super) fn ends_in_label(before: &str, label: &str) -> bool {
    let found = label_of(before);
    found == label || !label.starts_with(is_in_word) && found.ends_with(label)
}

/// The last word of `before` in lowercase, with the punctuation that follows it. Spaces and quotes differ between formats, and are left out.
fn label_of(before: &str) -> String {
    let near = before.ceil_char_boundary(before.len().saturating_sub(LABEL_BYTES_MAX));
    let before = &before[near..];
    let up_to_word = before.trim_end_matches(|it| !is_in_word(it));
    let label = &before[up_to_word.trim_end_matches(is_in_word).len()..];
    label
        .replace(|it: char| it.is_whitespace() || "\"'\\".contains(it), "")
        .to_lowercase()
}

pub(super) fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}
