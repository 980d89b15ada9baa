//! The keys that a filter reads. jq computes with `null` for a misspelt one, so that `.rol == "leader"` is simply false.

use std::{collections::BTreeSet, sync::LazyLock};

use jaq_core::load::{
    Lexer,
    lex::{Tok, Token},
};
use regex::Regex;

/// A key of JSON, or of a line such as `role:master`.
static KEY: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r#"([0-9A-Z_a-z]+)\\?"? *[:=]"#).expect("the expression is valid"));
const COMPARISONS: [&str; 6] = ["==", "!=", "<", "<=", ">", ">="];
/// Shorter keys are often similar by chance.
const SIMILAR_CHARS_MIN: usize = 4;

/// The keys for which a filter has no default.
#[derive(Debug, Clone, Default)]
pub(crate) struct Keys(Vec<Key>);

#[derive(Debug, Clone)]
struct Key {
    name: String,
    /// The only field of the result that depends on it.
    field: Option<String>,
    /// It is compared with a text or a number, whatever the answer is. Other keys may be left out by design, as flags often are.
    is_required: bool,
}

impl Keys {
    /// Those of a valid filter. Needs a large stack.
    pub(super) fn of(code: &str) -> Self {
        let mut keys = Self::default();
        keys.add(&Lexer::new(code).lex().unwrap_or_default(), None, true);
        keys
    }

    /// A key that `answer` lacks, although the result at `pointer` requires it, or the answer has a similar one.
    pub(crate) fn suspect(&self, answer: &str, pointer: &str) -> Option<&str> {
        let is_read =
            |field: &String| pointer.len() <= 1 || pointer.split('/').any(|it| it == field);
        let mut keys = self
            .0
            .iter()
            .filter(|it| it.field.as_ref().is_none_or(is_read))
            .peekable();
        keys.peek()?;
        let present: BTreeSet<&str> = KEY
            .captures_iter(answer)
            .map(|it| it.extract::<1>().1[0])
            .collect();
        let unread = || {
            present
                .iter()
                .filter(|name| self.0.iter().all(|it| it.name != **name))
        };
        let suspect = keys.find(|key| {
            !present.contains(&*key.name)
                && (key.is_required || unread().any(|it| is_similar(it, &key.name)))
        });
        suspect.map(|it| &*it.name)
    }

    /// `is_direct` says that the `tokens` are always evaluated, and on a part of the answer.
    fn add(&mut self, tokens: &[Token<&str>], field: Option<&str>, mut is_direct: bool) {
        for (index, Token(text, kind)) in tokens.iter().enumerate() {
            let before: Vec<_> = tokens[..index]
                .iter()
                .rev()
                .skip_while(|it| is_key(it))
                .take(2)
                .collect();
            let after: Vec<_> = tokens[index + 1..]
                .iter()
                .skip_while(|it| is_key(it))
                .take(2)
                .collect();
            match kind {
                _ if after.first().is_some_and(|it| ["//", "?"].contains(&it.0)) => {
                    is_direct = false;
                }
                Tok::Block(inner) if text.starts_with('{') => {
                    for entry in inner.split(|it| it.0 == ",") {
                        if let [name, value @ ..] = entry {
                            self.add(value, field.or(Some(name.0.trim_matches('"'))), is_direct);
                        }
                    }
                    is_direct = false;
                }
                Tok::Block(inner) => {
                    self.add(inner, field, is_direct);
                    is_direct = false;
                }
                Tok::Word => is_direct &= *text == "if",
                _ if is_key(&tokens[index]) => self.0.push(Key {
                    name: text[1..].to_owned(),
                    field: field.map(str::to_owned),
                    is_required: is_direct && (compares(&before) || compares(&after)),
                }),
                _ => {}
            }
        }
    }
}

fn is_key(Token(text, _): &Token<&str>) -> bool {
    text.starts_with('.') && !text.ends_with('.')
}

fn compares(neighbours: &[&Token<&str>]) -> bool {
    matches!(neighbours, [Token(operator, _), Token(_, Tok::Num | Tok::Str(_))] if COMPARISONS.contains(operator))
}

fn is_similar(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|it| it.to_lowercase().replace('_', ""));
    one.len().max(other.len()) >= SIMILAR_CHARS_MIN && strsim::osa_distance(&one, &other) <= 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_key_that_cannot_be_optional_is_suspect() {
        let answer =
            r#"{"role": "leader", "is_ready": true, "peers": [{"state": "up"}], "jobs": []}"#;
        for (code, pointer, expected) in [
            (r#".role == "leader""#, "", None),
            (r#"{a: (.mode == "leader"), b: .role}"#, "/a", Some("mode")),
            (r#"{a: (.mode == "leader"), b: .role}"#, "/b", None),
            ("if 0 < .raft.term then 1 else 0 end", "", Some("raft")),
            (".isReady | not", "", Some("isReady")),
            (
                r#".peers | map(select(.stat == "down")) | length"#,
                "",
                Some("stat"),
            ),
            (r#"(.rol // "") == "leader""#, "", None),
            (".peers | map(select(.isLearner != true))", "", None),
            ("[.jobs[] | .age > 5]", "", None),
            ("{n: (.peers | length)} | .n > 0", "", None),
            (".error == null", "", None),
        ] {
            assert_eq!(Keys::of(code).suspect(answer, pointer), expected, "{code}");
        }
    }
}
