//! The keys that a filter reads. jq computes with `null` for a misspelt one, so that `.rol == "leader"` is simply false.

use std::{collections::BTreeSet, ops::Range, sync::LazyLock};

use jaq_core::load::{
    Lexer,
    lex::{Tok, Token},
};
use regex::Regex;

/// A key of JSON, or of a line such as `role:master`.
static KEY: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r#"([0-9A-Z_a-z]+)\\?"? *[:=]"#).expect("the expression is valid"));
/// Shorter keys are often similar by chance.
const SIMILAR_CHARS_MIN: usize = 4;
/// The error of a [probe](Key::probe).
pub(super) const NEEDED: &str = "a compared key is needed";

/// The keys for which a filter has no default.
#[derive(Debug, Clone, Default)]
pub(crate) struct Keys(Vec<Key>);

/// One use of a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Key {
    pub(crate) name: String,
    /// The only field of the result that depends on it.
    field: Option<String>,
    /// Its place in the filter, if it is compared with a value. Other keys may be left out by design, as flags often are.
    compared_at: Option<Range<usize>>,
}

impl Keys {
    /// Those of a valid filter. Needs a large stack.
    pub(super) fn of(code: &str) -> Self {
        let mut keys = Self::default();
        let tokens = Lexer::new(code).lex().unwrap_or_default();
        keys.add(code, &tokens, None, false);
        keys
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Key> {
        self.0.iter()
    }

    /// Whether one of the `present` keys is not read, and resembles `key`.
    pub(super) fn has_look_alike(&self, key: &Key, present: &BTreeSet<&str>) -> bool {
        let is_read = |name: &str| self.iter().any(|it| it.name == name);
        present
            .iter()
            .any(|it| !is_read(it) && is_similar(it, &key.name))
    }

    /// `are_fallback` says that the `tokens` follow an alternative, as for answers of another version.
    fn add(&mut self, code: &str, tokens: &[Token<&str>], field: Option<&str>, are_fallback: bool) {
        let mut is_fallback = are_fallback;
        for (index, Token(text, kind)) in tokens.iter().enumerate() {
            let before = neighbours(tokens[..index].iter().rev());
            let after = neighbours(tokens[index + 1..].iter());
            match kind {
                _ if ["//", "?"].contains(&after[0]) => {}
                Tok::Block(inner) if text.starts_with('{') => {
                    for entry in inner.split(|it| it.0 == ",") {
                        if let [name, value @ ..] = entry {
                            let field = field.or(Some(name.0.trim_matches('"')));
                            self.add(code, value, field, is_fallback);
                        }
                    }
                }
                Tok::Block(inner) => self.add(code, inner, field, is_fallback),
                _ if ["or", "elif", "//"].contains(text) => is_fallback = true,
                _ if ["|", ","].contains(text) => is_fallback = are_fallback,
                _ if is_key(text) => {
                    let is_compared = !is_fallback && (compares(before) || compares(after));
                    let begin = text.as_ptr().addr() - code.as_ptr().addr();
                    self.0.push(Key {
                        name: text[1..].to_owned(),
                        field: field.map(str::to_owned),
                        compared_at: is_compared.then(|| begin..begin + text.len()),
                    });
                }
                _ => {}
            }
        }
    }
}

impl Key {
    /// Whether the part of the result at `pointer` depends on it.
    pub(crate) fn affects(&self, pointer: &str) -> bool {
        let is_read = |field: &String| pointer.split('/').any(|it| it == field);
        pointer.len() <= 1 || self.field.as_ref().is_none_or(is_read)
    }

    /// Its filter `code`, changed so that it fails with [`NEEDED`] if it comes to compare this key and lacks it.
    ///
    /// Only a run can tell: a list may be empty, and a filter can make keys of its own.
    pub(super) fn probe(&self, code: &str) -> Option<String> {
        let (name, at) = (&self.name, self.compared_at.as_ref()?);
        let (before, after) = (&code[..at.start], &code[at.end..]);
        Some(format!(
            r#"{before}.[if [.. | objects | has("{name}")] | any then "{name}" else error("{NEEDED}") end]{after}"#
        ))
    }
}

/// The names of all keys in an `answer`, at any depth.
pub(crate) fn keys_in(answer: &str) -> BTreeSet<&str> {
    let found = KEY.captures_iter(answer);
    found.map(|it| it.extract::<1>().1[0]).collect()
}

fn is_key(token: &str) -> bool {
    token.starts_with('.') && !token.ends_with('.')
}

/// The two tokens beside a path.
fn neighbours<'a>(tokens: impl Iterator<Item = &'a Token<&'a str>>) -> [&'a str; 2] {
    let mut texts = tokens.map(|it| it.0).skip_while(|it| is_key(it));
    [(); 2].map(|()| texts.next().unwrap_or_default())
}

/// Whether this comparison is of no use for a key that may be left out.
fn compares([operator, operand]: [&str; 2]) -> bool {
    match (operator, operand) {
        (_, "null" | "true") | ("!=", "false") => false,
        _ => ["==", "!=", "<", "<=", ">", ">="].contains(&operator),
    }
}

fn is_similar(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|it| it.to_lowercase().replace('_', ""));
    one.len().max(other.len()) >= SIMILAR_CHARS_MIN && strsim::osa_distance(&one, &other) <= 1
}
