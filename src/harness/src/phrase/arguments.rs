//! The arguments in the text of a step.

use std::iter;

use regex::{Regex, regex};

/// The name and the text of each group of `regex`. In a `{string}`, a backslash before the enclosing quote means that quote.
pub(crate) fn groups(regex: &Regex, text: &str) -> Vec<(Option<String>, String)> {
    let captures = regex.captures(text);
    let found = captures.iter().flat_map(regex::Captures::iter);
    let groups = iter::zip(regex.capture_names(), found).map(|(name, found)| {
        let range = found.map_or(0..0, |it| it.range());
        let (before, after) = (&text[..range.start], &text[range.end..]);
        let mut quotes = ["\"", "'"].into_iter();
        let quote = quotes.find(|it| before.ends_with(it) && after.starts_with(it));
        let value = match quote.filter(|_| name.is_some_and(|it| it.starts_with("__"))) {
            Some(quote) => text[range].replace(&format!("\\{quote}"), quote),
            None => text[range].to_owned(),
        };
        (name.map(str::to_owned), value)
    });
    groups.collect()
}

/// The texts of the parameters of `text`, which must match.
pub fn arguments(regex: &Regex, text: &str) -> Vec<String> {
    let groups = groups(regex, text);
    let mut arguments: Vec<String> = Vec::new();
    let mut parameter = None;
    for (name, value) in groups.iter().skip(1) {
        // A parameter of several groups, such as {string}, names them `__<parameter>_<group>`.
        let of = name
            .as_ref()
            .and_then(|name| name.strip_prefix("__")?.split_once('_'))
            .map(|(id, _)| id);
        match arguments.last_mut() {
            Some(last) if of.is_some() && of == parameter => {
                if last.is_empty() {
                    last.clone_from(value);
                }
            }
            _ => arguments.push(value.clone()),
        }
        parameter = of;
    }
    arguments
}

/// The text as an expression: steps that differ only in their parameters have the same.
pub(crate) fn as_expression(text: &str) -> String {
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
    // Parameters of expressions, and their values in steps: quoted texts, numbers, durations and names.
    let pattern =
        regex!(r#"\{[a-z]+\}|"[^"]*"|\d+(?: (?:seconds?|minutes?|ms))?|\b[A-Z][A-Z0-9_]+\b"#);
    pattern.replace_all(text, parameter).into_owned()
}
