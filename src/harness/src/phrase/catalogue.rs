//! The meaning and the example of each shipped phrase.
//!
//! A program cannot read its own doc comments, so this reads the pages that `tests/catalogue.rs` generates from them.

use std::{collections::HashMap, sync::LazyLock};

use regex::{Regex, regex};

const PAGES: [&str; 7] = [
    include_str!("../../../../docs/src/reference/steps-cluster.md"),
    include_str!("../../../../docs/src/reference/steps-values.md"),
    include_str!("../../../../docs/src/reference/steps-lifecycle.md"),
    include_str!("../../../../docs/src/reference/steps-faults.md"),
    include_str!("../../../../docs/src/reference/steps-keys.md"),
    include_str!("../../../../docs/src/reference/steps-chains.md"),
    include_str!("../../../../docs/src/reference/steps-sources.md"),
];

/// The documentation of a phrase.
pub struct PhraseDoc {
    /// One sentence a line, without links.
    pub(crate) meaning: String,
    /// Gherkin that uses the phrase, with the other steps that it needs.
    pub(crate) example: &'static str,
}

impl PhraseDoc {
    /// `None` unless `expression` is a shipped phrase.
    pub fn of(expression: &str) -> Option<&'static Self> {
        static DOCS: LazyLock<HashMap<&str, PhraseDoc>> = LazyLock::new(|| {
            let sections = PAGES.into_iter().flat_map(|page| page.split("\n##"));
            sections.filter_map(PhraseDoc::parse).collect()
        });
        DOCS.get(expression)
    }

    /// The step of the example that matches `phrase`, without its keyword, and with its table or doc string.
    pub fn step(&self, phrase: &Regex) -> Option<String> {
        let mut lines = self.example.lines();
        let text = lines.find_map(|line| {
            let (keyword, text) = line.split_once(' ')?;
            (!keyword.is_empty() && phrase.is_match(text)).then_some(text)
        })?;
        let mut step = vec![text];
        step.extend(lines.take_while(|line| line.starts_with(' ')));
        Some(step.join("\n"))
    }

    fn parse(section: &'static str) -> Option<(&'static str, Self)> {
        let link = regex!(r"\[([^\]]+)\]\([^)]+\)");
        let (expression, text) = section.strip_prefix("# `")?.split_once("`\n")?;
        let (summary, rest) = text.split_once("```gherkin\n").unwrap_or((text, ""));
        let (example, details) = rest.split_once("\n```").unwrap_or_default();
        let lines = summary.lines().chain(details.lines());
        let sentences: Vec<&str> = lines.filter(|line| !line.is_empty()).collect();
        let meaning = link.replace_all(&sentences.join("\n"), "$1").into_owned();
        Some((expression, Self { meaning, example }))
    }
}
