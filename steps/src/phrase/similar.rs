//! Finds the known phrases that are most similar to an undefined step.

use std::{
    collections::{BTreeSet, HashMap},
    sync::LazyLock,
};

use regex::Regex;

/// The maximum number of suggestions for an undefined step.
const SUGGESTIONS_MAX: usize = 3;
/// The minimum similarity of a suggestion, from 0 to 1.
const SIMILARITY_MIN: f64 = 0.6;
/// How many phrases with the most words in common are compared letter by letter.
const CANDIDATES_MAX: usize = 32;

/// Known phrases, by their words.
pub(crate) struct Phrases {
    /// Each with its text for comparisons.
    all: Vec<(&'static str, String)>,
    by_word: HashMap<String, Vec<usize>>,
}

impl Phrases {
    pub(crate) fn of(known: BTreeSet<&'static str>) -> Self {
        let all: Vec<_> = known
            .into_iter()
            .map(|phrase| (phrase, skeleton(phrase)))
            .collect();
        let mut by_word: HashMap<String, Vec<usize>> = HashMap::new();
        for (index, (_, skeleton)) in all.iter().enumerate() {
            let words: BTreeSet<&str> = skeleton.split_whitespace().collect();
            for word in words {
                by_word.entry(word.to_owned()).or_default().push(index);
            }
        }
        Self { all, by_word }
    }

    pub(crate) fn nearest(&self, text: &str) -> Vec<&'static str> {
        let text = skeleton(text);
        let mut shared = vec![0_usize; self.all.len()];
        let words: BTreeSet<&str> = text.split_whitespace().collect();
        for index in words
            .into_iter()
            .filter_map(|word| self.by_word.get(word))
            .flatten()
        {
            shared[*index] += 1;
        }
        let mut candidates: Vec<usize> = (0..self.all.len()).collect();
        // Ties are broken by the difference in length.
        candidates.sort_by_key(|index| {
            let length = self.all[*index].1.len();
            (
                std::cmp::Reverse(shared[*index]),
                length.abs_diff(text.len()),
            )
        });
        let rate = |index: usize| {
            let (phrase, skeleton) = &self.all[index];
            let rating = strsim::normalized_damerau_levenshtein(&text, skeleton);
            (rating, *phrase)
        };
        let candidates = candidates.into_iter().take(CANDIDATES_MAX);
        let mut rated: Vec<(f64, &str)> = candidates
            .map(rate)
            .filter(|(rating, _)| *rating >= SIMILARITY_MIN)
            .collect();
        rated.sort_by(|(a, _), (b, _)| b.total_cmp(a));
        let nearest = rated.into_iter().take(SUGGESTIONS_MAX);
        nearest.map(|(_, phrase)| phrase).collect()
    }
}

/// Parameters of expressions, and their values in steps: quoted texts, numbers, durations and names.
static PARAMETER: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"\{[a-z]+\}|"[^"]*"|\d+(?: (?:seconds?|minutes?|ms))?|\b[A-Z][A-Z0-9_]+\b"#)
        .expect("the expression is valid")
});

/// The text with `_` for each parameter, for comparisons.
fn skeleton(text: &str) -> String {
    PARAMETER.replace_all(text, "_").replace("node _", "_")
}

/// The text as an expression: steps that differ only in their parameters have the same.
pub(crate) fn phrase(text: &str) -> String {
    let parameter = |found: &regex::Captures<'_>| {
        let found = found.get(0).expect("a match has its whole text");
        let is_named = text[..found.start()].ends_with("node ");
        let found = found.as_str();
        match found.chars().next() {
            Some('"') => "{string}",
            Some('0'..='9') if found.contains(' ') => "{duration}",
            Some('0'..='9') => "{int}",
            // A word in capitals, such as `LGO`, is more often a unit or an acronym than a node.
            Some('A'..='Z') if !is_named && found.bytes().all(|it| it.is_ascii_uppercase()) => {
                found
            }
            _ => "{node}",
        }
        .to_owned()
    };
    PARAMETER.replace_all(text, parameter).into_owned()
}
