//! What the syntax of a filter shows about the data that can change its result.
//!
//! Anything that this analysis does not know counts as reading the whole input, so an error here
//! can only make a verdict inconclusive.

use std::collections::BTreeSet;

use jaq_core::load::{
    Lexer,
    lex::{Tok, Token},
};

use super::Code;
use crate::data::worker;

/// The words of jq that look at no field other than the ones that the filter names.
const LOCAL_WORDS: &str = "add all and any as ascii_downcase ascii_upcase contains endswith false \
    first last length map max max_by min min_by not null or reverse select sort sort_by split \
    startswith test tonumber true unique unique_by";

type Tokens<'a> = [Token<&'a str>];

/// The outermost call of a filter, if that is `any(..)` or `all(..)`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Quantifier {
    Any,
    All,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Shape {
    /// Set if the filter is one such call, possibly after a path.
    pub(crate) quantifier: Option<Quantifier>,
    /// Whether that call tests each item of the input by itself, as `any(.id == 7)` does.
    pub(crate) tests_each_item: bool,
    /// Whether missing data can make the filter true, as with `not`, `!=` or `all`.
    pub(crate) negates: bool,
    /// Whether the filter uses `length`.
    pub(crate) counts: bool,
    /// Whether the filter can see fields that it does not name, as `..` and `tojson` do.
    pub(crate) sees_everything: bool,
    /// The fields that the filter names.
    pub(crate) keys: BTreeSet<String>,
}

impl Shape {
    pub(crate) fn new(code: &Code) -> Self {
        let analysed = worker::on_stack_for(&code.text, || {
            let tokens = Lexer::new(code.text.as_str()).lex().ok()?;
            let mut shape = Self {
                counts: code.text.contains("length"),
                ..Self::default()
            };
            shape.find_quantifier(&tokens);
            shape.add(&tokens);
            Some(shape)
        });
        analysed.ok().flatten().unwrap_or_else(|| Self {
            negates: true,
            sees_everything: true,
            ..Self::default()
        })
    }

    fn find_quantifier(&mut self, tokens: &Tokens) {
        let [path @ .., Token(name, _), Token(_, Tok::Block(arguments))] = tokens else {
            return;
        };
        let is_path = |Token(text, _): &Token<&str>| *text == "|" || is_key(text);
        if !path.iter().all(is_path) {
            return;
        }
        self.quantifier = match *name {
            "any" => Some(Quantifier::Any),
            "all" => Some(Quantifier::All),
            _ => return,
        };
        let has_own_generator = match &arguments[..] {
            [Token(".", _), Token("[]", _), Token(";", _), ..] => false,
            arguments => arguments.iter().any(|Token(text, _)| *text == ";"),
        };
        self.tests_each_item = path.is_empty() && !has_own_generator;
    }

    fn add(&mut self, tokens: &Tokens) {
        for (index, Token(text, kind)) in tokens.iter().enumerate() {
            let previous = index.checked_sub(1).map_or("", |it| tokens[it].0);
            let next = tokens.get(index + 1).map_or("", |it| it.0);
            let is_compared = previous == "==" || next == "==";
            let is_nothing = ["null", "false", "[]"].contains(text) || self.counts && *text == "0";
            self.negates |= ["not", "all", "!=", "//", "if", "isempty"].contains(text)
                || is_compared && is_nothing
                || self.counts && ["<", "<="].contains(text);
            if is_key(text) {
                self.keys.insert(text[1..].to_owned());
            } else if let Some(key) = text.strip_circumfix("[\"", "\"]")
                && previous.starts_with(['.', '['])
            {
                self.keys.insert(key.to_owned());
            }
            self.sees_everything |= match kind {
                // A word before a colon is a key in an object that the filter builds.
                Tok::Word => next != ":" && !LOCAL_WORDS.split_whitespace().any(|it| it == *text),
                Tok::Fmt => true,
                Tok::Str(_) => text.contains(r"\(") || previous == ".",
                Tok::Block(_) => is_compared && text.starts_with('{'),
                _ => *text == "..",
            };
            if let Tok::Block(inner) = kind {
                self.add(inner);
            }
        }
    }
}

fn is_key(token: &str) -> bool {
    token
        .strip_prefix('.')
        .is_some_and(|key| key.starts_with(|c: char| c.is_alphabetic() || c == '_'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shape(code: &str) -> Shape {
        Shape::new(&code.into())
    }

    #[test]
    fn only_a_plain_quantifier_tests_each_item_by_itself() {
        for (code, expected) in [
            ("any(.id == 7)", true),
            ("all(.[]; .id == 7)", true),
            (".items | any(.id == 7)", false),
            ("any(.[1:][]; .id == 7)", false),
            ("any(.a) and any(.b)", false),
            ("any(.a) | not", false),
            ("map(.a) | any(. > 1)", false),
        ] {
            assert_eq!(shape(code).tests_each_item, expected, "{code}");
        }
    }

    #[test]
    fn negations_and_reads_of_everything_are_found_at_any_depth() {
        for (code, negates, sees_everything) in [
            (".items | length == 2", false, false),
            (".price < 5 and .count == 0", false, false),
            (".id == 7 and (.tags | all(. > 1))", true, false),
            ("map(select(.card == null))", true, false),
            (".items | length < 1", true, false),
            ("[.. | numbers] | add", false, true),
            (r#"any(tojson | test("4242"))"#, false, true),
            (r#""\(.)" | length"#, false, true),
            (".user == {id: 7}", false, true),
        ] {
            let shape = shape(code);
            assert_eq!(
                (shape.negates, shape.sees_everything),
                (negates, sees_everything),
                "{code}"
            );
        }
    }
}
