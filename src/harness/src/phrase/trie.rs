//! Finds the few phrases that can match a step, so that the others cost nothing.

use std::collections::{BTreeSet, HashMap};

/// Further words would only make the trie deeper.
const WORDS_MAX: usize = 32;

/// The numbers of phrases, by the sorted words that each of their steps has.
#[derive(Debug, Default)]
pub(crate) struct Trie {
    phrases: Vec<usize>,
    next: HashMap<String, Self>,
}

impl Trie {
    /// Adds a phrase by its [required words](super::required_words).
    pub(crate) fn add(&mut self, words: &[Vec<String>], number: usize) {
        let words: BTreeSet<_> = words.iter().filter(|it| it.len() == 1).flatten().collect();
        let node = words.into_iter().take(WORDS_MAX).fold(self, |node, word| {
            node.next.entry(word.clone()).or_default()
        });
        node.phrases.push(number);
    }

    pub(crate) fn candidates(&self, text: &str) -> BTreeSet<usize> {
        let mut nodes = vec![self];
        for word in text.split(' ').collect::<BTreeSet<_>>() {
            let further: Vec<_> = nodes.iter().filter_map(|it| it.next.get(word)).collect();
            nodes.extend(further);
        }
        nodes.iter().flat_map(|it| &it.phrases).copied().collect()
    }
}
