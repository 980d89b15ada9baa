//! The value `copy(PATH)`, with which an override adds an entry as a copy of another.

use std::collections::BTreeMap;

use super::{
    inline::{Inline, quoted},
    tree::{Kind, Node},
    value,
};

type Overrides = BTreeMap<String, String>;

/// A value such as `copy(eras.0)`, or `!V2 copy(eras.0)` with a tag for the copy.
pub(super) struct CopyOf<'a> {
    pub(super) path: &'a str,
    tag: Option<&'a str>,
}

impl<'a> CopyOf<'a> {
    pub(super) fn parse(value: &'a str) -> Option<Self> {
        let (tag, call) = match value.trim().split_once(' ') {
            Some((tag, call)) if tag.starts_with('!') => (Some(tag), call),
            _ => (None, value),
        };
        let path = value::argument(call, "copy")?;
        Some(Self { path, tag })
    }

    /// The copy of `original`, a value in `text`, on one line.
    pub(super) fn written(&self, text: &str, original: &Node, is_json: bool) -> String {
        let inline = Inline {
            is_json,
            ..Inline::verbatim(text)
        };
        match self.tag.filter(|_| !is_json) {
            Some(tag) => format!("{tag} {}", inline.value(original, true)),
            None => inline.tagged(original, true),
        }
    }
}

/// One override, together with the copies among `all` that add the paths which it uses.
pub fn with_needed_copies(path: &str, value: &str, all: &Overrides) -> Overrides {
    let mut needed = Overrides::new();
    let mut open = vec![(path, value)];
    while let Some((path, value)) = open.pop() {
        needed.insert(path.to_owned(), value.to_owned());
        for (other, copy) in all {
            let is_new_copy = CopyOf::parse(copy).is_some() && !needed.contains_key(other);
            if is_new_copy && comes_after(path, value, other) {
                open.push((other, copy));
            }
        }
    }
    needed
}

/// The overrides in the order in which they apply: a copy has the changes of its original, and then gets its own.
pub fn in_order(overrides: &Overrides) -> Vec<(&String, &String)> {
    let mut open: Vec<_> = overrides.iter().collect();
    let mut ordered = Vec::new();
    while !open.is_empty() {
        let is_due = |(path, value): &(&String, &String)| {
            !open
                .iter()
                .any(|(other, _)| comes_after(path, value, other))
        };
        // None is due if a copy lies inside its original. The shortest path is then that of the copy.
        let next = open.iter().position(is_due).unwrap_or(0);
        ordered.push(open.remove(next));
    }
    ordered
}

/// Whether the override of `path` depends on that of the path `other`.
fn comes_after(path: &str, value: &str, other: &str) -> bool {
    let changes_original = CopyOf::parse(value)
        .is_some_and(|copy| is_within(copy.path, other) || is_within(other, copy.path));
    path != other && (is_within(path, other) || changes_original)
}

fn is_within(path: &str, outer: &str) -> bool {
    let rest = path.strip_prefix(outer);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// `text` with a new entry in `parent`; `None` unless that is a map, or a list whose next index is `key`.
pub(super) fn with_entry(
    text: &str,
    parent: &Node,
    key: &str,
    value: &str,
    is_json: bool,
) -> Option<String> {
    let start = parent.range.start;
    let is_flow = text[start..].starts_with(['{', '[']);
    let (entry, last, next) = match &parent.kind {
        Kind::Map(entries) if !key.is_empty() => {
            // Numbered entries stay in ascending order, which a schedule may require.
            let number = key.parse::<u64>().ok();
            let is_later = |other: &Node| Some(other.scalar()?.parse::<u64>().ok()? > number?);
            let mut keys = entries.iter().map(|(key, _)| key);
            let next = keys.find(|other| is_later(other) == Some(true));
            let is_plain = !is_json && key.chars().all(|c| c.is_alphanumeric() || c == '_');
            let key = if is_plain {
                key.to_owned()
            } else {
                quoted(key)
            };
            let last = entries.last().map(|(_, value)| value);
            (format!("{key}: {value}"), last, next)
        }
        Kind::List(items) if key.parse() == Ok(items.len()) => {
            let dash = if is_flow { "" } else { "- " };
            (format!("{dash}{value}"), items.last(), None)
        }
        _ => return None,
    };
    let separator = super::edit::separator(text, parent);
    let (at, inserted) = match (next, last) {
        (Some(next), _) => (next.range.start, entry + &separator),
        (None, Some(last)) if is_flow => (last.range.end, separator + &entry),
        (None, Some(last)) => {
            // A comment stays on the line that it describes.
            let rest = &text[last.range.end..];
            let line = rest.find(['\r', '\n']).unwrap_or(rest.len());
            (last.range.end + line, separator + &entry)
        }
        (None, None) => (start + 1, entry),
    };
    Some([&text[..at], &inserted, &text[at..]].concat())
}
