//! Converts between step expressions and regular expressions, and finds the words that an expression requires.

use std::collections::HashMap;

use cucumber::{
    Parameter,
    codegen::{Expression, ParametersProvider, Spanned, inventory, str_eq},
};
use regex::{Regex, regex};

use super::parameters::ParameterType;

/// The words that each match of `expression` has between spaces. Each entry is a word with its alternatives.
pub(crate) fn required_words(expression: &str) -> Vec<Vec<String>> {
    // An escape changes the meaning of the next character.
    if expression.contains('\\') {
        return Vec::new();
    }
    let mut is_optional = false;
    let words = expression.split(' ').filter(|word| {
        let is_plain = !is_optional && !word.is_empty() && !word.contains(['(', '{']);
        if let Some(last) = word.rfind(['(', ')']) {
            is_optional = word[last..].starts_with('(');
        }
        is_plain
    });
    words
        .map(|word| word.split('/').map(str::to_owned).collect())
        .collect()
}

/// The regular expressions of all registered parameter types, by name.
fn parameters() -> HashMap<&'static str, &'static str> {
    let custom = inventory::iter::<ParameterType>.into_iter();
    custom
        .map(|parameter| (parameter.name, parameter.regex))
        .collect()
}

/// The regular expression that cucumber makes of `expression`.
pub fn compile(expression: &str) -> Option<Regex> {
    Expression::regex_with_parameters(expression, &parameters())
}

/// The name and the regular expression of a parameter type, for `#[phrase]`. It fails to compile if `T` has another name.
pub const fn pattern_of<T: Parameter>(name: &'static str) -> (&'static str, &'static str) {
    assert!(
        str_eq(T::NAME, name),
        "the argument has the type of another parameter"
    );
    (name, T::REGEX)
}

/// The regular expression of a shipped phrase, whose own parameter types have these `patterns`.
pub(crate) fn regex_of(expression: &'static str, patterns: Patterns) -> Option<Regex> {
    Expression::regex_with_parameters(expression, ByName(patterns))
}

/// The names and the regular expressions of parameter types.
pub(crate) type Patterns = &'static [(&'static str, &'static str)];

#[derive(Clone, Copy)]
struct ByName(Patterns);

impl<'s> ParametersProvider<Spanned<'s>> for ByName {
    type Item = char;
    type Value = &'static str;

    fn get(&self, wanted: &Spanned<'s>) -> Option<&'static str> {
        let found = self.0.iter().find(|(name, _)| name == wanted.fragment());
        found.map(|(_, regex)| *regex)
    }
}

/// Reconstructs step expressions from their regular expressions.
pub(crate) struct Decompiler(Vec<(String, String)>);

impl Decompiler {
    pub(crate) fn new() -> Self {
        let custom = parameters().into_keys();
        let names = custom.chain(["string", "int", "float", "word"]);
        let parts = names.filter_map(|name| {
            let expression = format!("{{{name}}}");
            let regex = without_group_numbers(compile(&expression)?.as_str());
            Some((unanchored(&regex).to_owned(), expression))
        });
        let mut parts: Vec<_> = parts.collect();
        // A longer pattern may contain a shorter one.
        parts.sort_by_key(|(regex, _)| std::cmp::Reverse(regex.len()));
        Self(parts)
    }

    pub(crate) fn expression(&self, regex: &str) -> String {
        let optional = regex!(r"\(\?:([a-z]+)\)\?");
        let choice = regex!(r"\(\?:([a-z|]+)\)");
        let mut text = without_group_numbers(regex);
        for (part, expression) in &self.0 {
            text = text.replace(part, expression);
        }
        let text = optional.replace_all(&text, "($1)");
        let text = choice.replace_all(&text, |found: &regex::Captures<'_>| {
            found[1].replace('|', "/")
        });
        unanchored(&text).replace('\\', "")
    }
}

fn unanchored(regex: &str) -> &str {
    regex.trim_start_matches('^').trim_end_matches('$')
}

/// Group names contain the position of their parameter, which must not affect comparisons.
fn without_group_numbers(regex: &str) -> String {
    let group_number = regex!(r"__\d+_");
    group_number.replace_all(regex, "__").into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_words_that_every_match_has_are_required() {
        let words = |expression| {
            let words = required_words(expression).into_iter();
            words.map(|it| it.join("|")).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(words("{count} node(s) is/are running"), "is|are running");
        assert_eq!(words("I stop( all of the) nodes now"), "I nodes now");
        assert_eq!(words("for {duration}, it is:"), "for it is:");
        assert_eq!(words(r"a b\ c/d"), "");
    }
}
