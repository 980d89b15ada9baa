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
pub(super) const MET: &str = "the probe has met its object";

/// The keys for which a filter has no default.
#[derive(Debug, Clone, Default)]
pub struct Keys {
    all: Vec<Key>,
    /// Whether they only fill an object or a list, so that the result is never `false` or `null`.
    pub are_only_collected: bool,
}

/// One use of a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Key {
    pub(crate) name: String,
    /// The only field of the result that depends on it.
    field: Option<String>,
    /// `None` if it may be left out by design, as flags often are.
    needed_at: Option<Place>,
}

/// The part of a filter that reads a key.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Place {
    /// From the beginning of its path.
    range: Range<usize>,
    /// Opens a replacement of that range, and pipes the object with the key into it.
    opening: String,
}

/// What surrounds some tokens.
#[derive(Clone, Copy, Default)]
struct Context<'a> {
    field: Option<&'a str>,
    /// They follow an alternative, as for answers of another version, or their errors are caught.
    is_fallback: bool,
    /// They are an argument for which `null` is as good as `false`.
    is_test: bool,
    /// What gets their result deals with `null`.
    handles_null: bool,
}

type Tokens<'a> = [Token<&'a str>];

impl Keys {
    /// Those of a valid filter. Needs a large stack.
    pub(super) fn of(code: &str) -> Self {
        let mut keys = Self::default();
        let tokens = Lexer::new(code).lex().unwrap_or_default();
        keys.add(code, &tokens, Context::default());
        keys.are_only_collected = match &tokens[..] {
            [Token(block, _)] => block.starts_with(['{', '[']),
            [path @ .., Token("|", _), Token(block, _)] => {
                path.iter().all(is_step) && block.starts_with(['{', '['])
            }
            _ => false,
        };
        keys
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Key> {
        self.all.iter()
    }

    /// Whether one of the `present` keys is not read, and resembles `key`.
    pub(super) fn has_look_alike(&self, key: &Key, present: &BTreeSet<&str>) -> bool {
        let is_read = |name: &str| self.iter().any(|it| it.name == name);
        present
            .iter()
            .any(|it| !is_read(it) && is_similar(it, &key.name))
    }

    fn add(&mut self, code: &str, tokens: &Tokens, outer: Context) {
        let mut context = outer;
        for (index, Token(text, kind)) in tokens.iter().enumerate() {
            let rest = &tokens[index + 1..];
            let rest = &rest[rest.iter().take_while(|it| is_step(it)).count()..];
            context.handles_null = outer.handles_null || handles_null(rest);
            let after = operation(rest.iter().skip_while(|it| it.0 == "?"));
            let is_tried = rest.first().is_some_and(|it| it.0 == "?") && !compares(after);
            match (kind, key_name(tokens, index)) {
                _ if after[0] == "//" => {}
                (_, Some(name)) if is_tried => self.push(name, context, None),
                _ if is_tried => {}
                (_, Some(name)) => {
                    let begin = path_begin(tokens, index);
                    let before = operation(tokens[..begin].iter().rev());
                    let is_needed = context.needs_value(before, after);
                    let (begin, own) = (offset(code, tokens[begin].0), offset(code, text));
                    let object = Some(&code[begin..own]).filter(|it| !it.is_empty());
                    // A `?` would catch the error of a probe.
                    let last = tokens.get(index + 1).filter(|it| it.0 == "?");
                    let last = last.map_or(*text, |it| it.0);
                    let place = Place {
                        range: begin..offset(code, last) + last.len(),
                        opening: format!("({} | ", object.unwrap_or(".")),
                    };
                    self.push(name, context, is_needed.then_some(place));
                }
                (Tok::Block(inner), _) if text.starts_with('{') => {
                    self.add_entries(code, inner, context);
                }
                (Tok::Block(inner), _) => {
                    let callee = index.checked_sub(1).map_or("", |it| tokens[it].0);
                    if ["contains", "has"].contains(&callee) {
                        self.add_literal(inner, callee == "has", context);
                    }
                    let mut context = context;
                    context.is_fallback |= ["del", "path", "pick"].contains(&callee);
                    context.is_test = ["select", "any", "all"].contains(&callee)
                        || context.is_test && after[0] == ")"
                        || is_condition(after[0]);
                    self.add(code, inner, context);
                }
                _ if ["or", "elif", "//", "try"].contains(text) => context.is_fallback = true,
                _ if ["|", ","].contains(text) => context.is_fallback = outer.is_fallback,
                _ => {}
            }
        }
    }

    fn add_entries(&mut self, code: &str, tokens: &Tokens, outer: Context) {
        for entry in tokens.split(|it| [",", "}"].contains(&it.0)) {
            let [Token(name, kind), value @ ..] = entry else {
                continue;
            };
            let context = Context {
                field: outer.field.or(Some(name.trim_matches('"'))),
                is_test: false,
                ..outer
            };
            // `{a}` is short for `{a: .a}`.
            if value.is_empty() && matches!(kind, Tok::Word) {
                let begin = offset(code, name);
                let place = Place {
                    range: begin..begin + name.len(),
                    opening: format!("{name}: ("),
                };
                let is_needed = context.needs_value([""; 2], [""; 2]);
                self.push(name, context, is_needed.then_some(place));
            }
            self.add(code, value, context);
        }
    }

    /// Adds the keys that a literal asks for: the strings if they `are_keys`, and otherwise those of its tables.
    fn add_literal(&mut self, tokens: &Tokens, are_keys: bool, context: Context) {
        for (index, Token(text, kind)) in tokens.iter().enumerate() {
            let has_value = tokens.get(index + 1).is_some_and(|it| it.0 == ":");
            match kind {
                Tok::Block(inner) => self.add_literal(inner, false, context),
                _ if has_value || are_keys && text.starts_with('"') => {
                    self.push(text.trim_matches('"'), context, None);
                }
                _ => {}
            }
        }
    }

    fn push(&mut self, name: &str, context: Context, needed_at: Option<Place>) {
        self.all.push(Key {
            name: name.to_owned(),
            field: context.field.map(str::to_owned),
            needed_at,
        });
    }
}

impl Context<'_> {
    /// Whether a path with these operations beside it is of no use if its key is left out.
    fn needs_value(self, before: [&str; 2], after: [&str; 2]) -> bool {
        if self.is_fallback {
            return false;
        }
        if compares(before) || compares(after) {
            return true;
        }
        // What else ends so is a comparison with `null` or `true`, or an assignment.
        let is_flag = [before[0], after[0]].iter().any(|it| it.ends_with('='))
            || is_condition(after[0])
            || before[0] == "and"
            || self.is_test && after[0] == ")";
        !is_flag && !self.handles_null
    }
}

impl Key {
    /// Whether the part of the result at `pointer` depends on it.
    pub(crate) fn affects(&self, pointer: &str) -> bool {
        let is_read = |field: &String| pointer.split('/').any(|it| it == field);
        pointer.len() <= 1 || self.field.as_ref().is_none_or(is_read)
    }

    /// Its filter `code`, changed so that it fails with [`MET`] if it comes to read this key of an object that `has` it, or has not.
    ///
    /// Only a run can tell: a list may be empty, and a filter can make keys of its own.
    pub(super) fn probe(&self, code: &str, has: bool) -> Option<String> {
        let (name, Place { range, opening }) = (&self.name, self.needed_at.as_ref()?);
        let (before, after) = (&code[..range.start], &code[range.end..]);
        Some(format!(
            r#"{before}{opening}if type == "object" and has("{name}") == {has} then error("{MET}") else .["{name}"]? end){after}"#
        ))
    }
}

/// The names of all keys in an `answer`, at any depth.
pub fn keys_in(answer: &str) -> BTreeSet<&str> {
    let found = KEY.captures_iter(answer);
    found.map(|it| it.extract::<1>().1[0]).collect()
}

fn offset(code: &str, token: &str) -> usize {
    token.as_ptr().addr() - code.as_ptr().addr()
}

fn is_key(token: &str) -> bool {
    token.starts_with('.') && !token.ends_with('.')
}

/// Whether a path goes on with this token.
fn is_step(token: &Token<&str>) -> bool {
    is_key(token.0) || token.0.starts_with('[')
}

/// The name in `.name`, or in `["name"]` within a path.
fn key_name<'a>(tokens: &Tokens<'a>, index: usize) -> Option<&'a str> {
    let text = tokens[index].0;
    if is_key(text) {
        return Some(&text[1..]);
    }
    let name = text.strip_circumfix("[\"", "\"]")?;
    (path_begin(tokens, index) < index && !name.contains(['"', '\\'])).then_some(name)
}

/// The index of the first token of the path with the step at `index`.
fn path_begin(tokens: &Tokens, index: usize) -> usize {
    const KEYWORDS: [&str; 10] = [
        "and", "catch", "elif", "else", "foreach", "if", "or", "reduce", "then", "try",
    ];
    let is_part = |it: &&Token<&str>| match it.1 {
        Tok::Word => !KEYWORDS.contains(&it.0),
        Tok::Sym => it.0.starts_with(['.', '?']),
        _ => true,
    };
    index - tokens[..index].iter().rev().take_while(is_part).count()
}

/// An operator, and the token beyond it.
fn operation<'a>(tokens: impl Iterator<Item = &'a Token<&'a str>>) -> [&'a str; 2] {
    let mut texts = tokens.map(|it| it.0);
    [(); 2].map(|()| texts.next().unwrap_or_default())
}

/// Whether what stands before this token is only true or false.
fn is_condition(token: &str) -> bool {
    ["then", "and", "or"].contains(&token)
}

/// Whether these tokens expect that what they get may be `null`.
fn handles_null(tokens: &Tokens) -> bool {
    tokens.iter().enumerate().any(|(index, Token(text, kind))| {
        let next = operation(tokens[index + 1..].iter());
        let is_value = *text == "." || matches!(kind, Tok::Var);
        match (*text, kind) {
            (_, Tok::Block(inner)) => handles_null(inner),
            ("//" | "not" | "type" | "values" | "nulls" | "numbers" | "strings", _) => true,
            ("any" | "all" | "select", _) => next[0] == "(.)" || !next[0].starts_with('('),
            _ => is_value && (next[1] == "null" || is_condition(next[0])),
        }
    })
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
