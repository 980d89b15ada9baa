//! Finds the few phrases that can match a step, so that the others cost nothing.

use std::collections::{BTreeMap, BTreeSet};

/// Further words would only make the trie deeper.
const WORDS_MAX: usize = 32;

/// The numbers of phrases, by the sorted words that each of their steps has.
#[derive(Debug, Default)]
pub(crate) struct Trie {
    phrases: Vec<usize>,
    /// Most nodes have a few, which are quicker to compare with a word than to hash it.
    next: BTreeMap<String, Self>,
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
        let mut words: Vec<&str> = text.split(' ').collect();
        words.sort_unstable();
        words.dedup();
        for word in words {
            for index in 0..nodes.len() {
                nodes.extend(nodes[index].next.get(word));
            }
        }
        nodes.iter().flat_map(|it| &it.phrases).copied().collect()
    }
}
