//! The definitions that filters can call. Compiling all of them takes thirty times as long as a usual filter.

use std::{
    collections::HashSet,
    sync::{LazyLock, OnceLock},
};

use jaq_core::load::{self, parse::Def};

/// Definitions in jq. Each may call itself and earlier ones.
pub(super) struct Library(Vec<Entry>);

struct Entry {
    definition: Def<&'static str>,
    /// Some words, among which are the names of all that it calls.
    calls: OnceLock<HashSet<String>>,
}

static STANDARD: LazyLock<Library> = LazyLock::new(|| {
    let all = jaq_core::defs().chain(jaq_std::defs());
    Library::of(all.chain(jaq_json::defs()))
});

impl Library {
    pub(super) fn parse(text: &'static str) -> Self {
        Self::of(load::parse(text, |it| it.defs()).expect("the definitions are valid"))
    }

    fn of(definitions: impl IntoIterator<Item = Def<&'static str>>) -> Self {
        let entries = definitions.into_iter().map(|definition| Entry {
            definition,
            calls: OnceLock::new(),
        });
        Self(entries.collect())
    }
}

impl Entry {
    fn calls(&self) -> impl Iterator<Item = &str> {
        let calls = self.calls.get_or_init(|| {
            // jaq keeps no source of a definition, and has no visitor for its syntax tree.
            let tree = format!("{:?}", self.definition.body);
            words(&tree).map(str::to_owned).collect()
        });
        calls.iter().map(String::as_str)
    }
}

/// The definitions that `code` may reach, of the standard library and of the `later` ones, in their order.
pub(super) fn needed_by(code: &str, later: &[Library]) -> Vec<Def<&'static str>> {
    let libraries = [&*STANDARD].into_iter().chain(later);
    let mut wanted: Vec<&str> = words(code).collect();
    let mut needed = Vec::new();
    for entry in libraries.flat_map(|it| &it.0).rev() {
        if wanted.contains(&entry.definition.name.trim_start_matches('@')) {
            wanted.extend(entry.calls());
            needed.push(entry.definition.clone());
        }
    }
    needed.reverse();
    needed
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|it: char| !it.is_ascii_alphanumeric() && it != '_');
    words.filter(|it| it.starts_with(|first: char| !first.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::filter::Filter;

    #[test]
    fn each_standard_definition_brings_those_that_it_calls() {
        for Entry { definition, .. } in &STANDARD.0 {
            let code = match definition.args.len() {
                0 => definition.name.to_owned(),
                count => format!("{}({})", definition.name, vec!["."; count].join("; ")),
            };
            Filter::new(&code).unwrap();
        }
    }

    #[test]
    fn a_filter_gets_no_other_definitions() {
        let needed = needed_by(r#""\(.a | select(. < 10) | @text)""#, &[]);
        let names = Vec::from_iter(needed.iter().map(|it| it.name));
        assert_eq!(names, ["empty", "select", "@text"]);
    }
}
