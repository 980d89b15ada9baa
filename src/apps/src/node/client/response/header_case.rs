//! The names of headers in the letter case that a filter uses.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

/// Headers with names in lower case, and the words of a filter.
pub(super) struct HeaderCase<'a> {
    headers: Map<String, Value>,
    words: BTreeSet<&'a str>,
}

impl<'a> HeaderCase<'a> {
    pub(super) fn new(headers: Map<String, Value>, code: &'a str) -> Self {
        let words = code.split(|c: char| !c.is_ascii_alphanumeric() && c != '-' && c != '_');
        Self {
            headers,
            words: words.collect(),
        }
    }

    /// The headers, under each spelling of their whole names in the filter.
    pub(super) fn as_spelt(&self) -> Value {
        self.renamed(str::to_owned)
    }

    /// Each word with a capital letter that is a part of another name, and the headers with that part spelt like the word.
    pub(super) fn with_parts_respelt(&self) -> Vec<(&'a str, Value)> {
        let plain = self.as_spelt();
        let respelt = self.words.iter().map(|&word| {
            let lower = word.to_ascii_lowercase();
            (word, self.renamed(|name| name.replace(&lower, word)))
        });
        respelt.filter(|(_, headers)| *headers != plain).collect()
    }

    /// `rename` gets the names that the filter does not have.
    fn renamed(&self, rename: impl Fn(&str) -> String) -> Value {
        let mut headers = Map::new();
        for (name, value) in &self.headers {
            let spellings = self.words.iter().filter(|it| it.eq_ignore_ascii_case(name));
            let mut spellings: Vec<String> = spellings.map(ToString::to_string).collect();
            if spellings.is_empty() {
                spellings.push(rename(name));
            }
            headers.extend(spellings.into_iter().map(|it| (it, value.clone())));
        }
        headers.into()
    }
}
