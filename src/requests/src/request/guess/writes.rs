//! The responses that were taken for acknowledgements of writes. One that no read has confirmed may have declined its write.

use std::collections::{BTreeMap, BTreeSet};

use readable::shortened;
use serde_json::Value;

use super::signs::is_outcome;
use crate::request::wording;

const SHOWN_CHARS_MAX: usize = 200;
/// The number of writes that are remembered for each form. The usual form is confirmed by the first read.
const WRITES_MAX: usize = 10_000;
const FORMS_MAX: usize = 16;

/// Those of one cluster.
#[derive(Default)]
pub struct Acknowledgements {
    /// The responses that were taken for acknowledgements by their status alone, by their words.
    forms: BTreeMap<Vec<String>, Form>,
}

struct Form {
    example: String,
    /// Whether a read has found the value of a write with such a response.
    is_confirmed: bool,
    /// Until then, the keys and values of those writes.
    writes: BTreeSet<(String, String)>,
}

impl Acknowledgements {
    /// Why the write of `value`, which was sent as `padded`, may have been declined.
    pub fn doubt(&self, key: &str, value: &str, padded: &str) -> Option<String> {
        let forms = &self.forms;
        let write = (key.to_owned(), padded.to_owned());
        let form = forms.values().find(|it| it.writes.contains(&write))?;
        forms.values().any(|it| it.is_confirmed).then(|| {
        format!(
            "the write of {value:?} was answered with {}, and no write with such a response was ever read back, so that may be an error; set `error` in the application file to say what an error looks like",
            readable::line(&form.example)
        )
    })
    }

    pub fn note_write(&mut self, key: &str, value: &str, body: &str) {
        if self
            .forms
            .values()
            .any(|it| it.is_confirmed && it.example == body)
        {
            return;
        }
        let words = words_of(body, key, value);
        if self.forms.len() == FORMS_MAX && !self.forms.contains_key(&words) {
            return;
        }
        // A response without words cannot decline anything.
        let is_confirmed = words.is_empty();
        let form = self.forms.entry(words).or_insert_with(|| Form {
            example: shortened(body, SHOWN_CHARS_MAX),
            is_confirmed,
            writes: BTreeSet::new(),
        });
        if !form.is_confirmed && form.writes.len() < WRITES_MAX {
            form.writes.insert((key.to_owned(), value.to_owned()));
        }
    }

    pub fn note_read(&mut self, key: &str, value: &str) {
        for form in self.forms.values_mut().filter(|it| !it.is_confirmed) {
            if form.writes.contains(&(key.to_owned(), value.to_owned())) {
                form.is_confirmed = true;
                form.writes.clear();
            }
        }
    }
}

/// The words of `body` that may tell an acknowledgement from a refusal, except those that repeat the request.
fn words_of(body: &str, key: &str, value: &str) -> Vec<String> {
    let mut words = Vec::new();
    if let Ok(json @ (Value::Object(_) | Value::Array(_))) = serde_json::from_str(body) {
        add_words(&json, false, &mut words);
    } else {
        // By itself, a number is a revision or a length.
        let said = wording::words(body).filter(|it| !it.contains(char::is_numeric));
        words.extend(said.map(str::to_owned));
    }
    let asked: Vec<&str> = wording::words(key).chain(wording::words(value)).collect();
    words.retain(|it| it != key && !asked.contains(&it.as_str()));
    words
}

/// Adds names and flags at any depth. Other values count only in a field about the outcome, since they may be ids.
fn add_words(json: &Value, is_of_outcome: bool, words: &mut Vec<String>) {
    match json {
        Value::Object(fields) => {
            for (name, field) in fields {
                words.push(name.clone());
                add_words(field, is_outcome(name), words);
            }
        }
        Value::Array(items) => {
            if let Some(first) = items.first() {
                add_words(first, is_of_outcome, words);
            }
        }
        Value::String(_) | Value::Number(_) if !is_of_outcome => {}
        Value::String(text) => words.extend(wording::words(text).map(str::to_owned)),
        other => words.push(other.to_string()),
    }
}
