//! The secrets of this process, which its output must not show.
//!
//! Messages quote a secret in many ways, one inside another. Instead of predicting those, [`masked`] removes the escapes of a text layer by layer, and searches each layer.

pub(crate) mod received;
mod trie;
mod unquote;

use std::{
    borrow::Cow,
    collections::BTreeMap,
    iter,
    ops::Range,
    sync::atomic::{AtomicBool, Ordering},
};

use base64::{Engine as _, prelude::BASE64_STANDARD_NO_PAD};
use serde_json::Value;

use parking_lot::RwLock;
use received::{ends_in_label, found_after_names, is_in_word, variable_of};
use trie::{State, Trie};
use unquote::{Rewritten, unescaped, without_quotes};

const STARS: &str = "***";
/// How many layers of escapes are removed.
const LAYERS_MAX: usize = 6;
/// The shortest form that is derived from a secret; shorter ones would match unrelated text.
const PART_BYTES_MIN: usize = 4;
/// The shortest line of a secret that is masked by itself.
const LINE_BYTES_MIN: usize = 8;
/// The shortest beginning of a secret that is masked at the end of a word, although no `..` follows it.
const UNMARKED_CUT_BYTES_MIN: usize = 16;
/// The longest escape, `\u{10ffff}`.
const ESCAPE_BYTES_MAX: usize = 10;

static SECRETS: RwLock<Secrets> = RwLock::new(Secrets::new());
/// The values of cookies and recorded headers.
static RECEIVED: RwLock<Secrets> = RwLock::new(Secrets::new());
/// Spares a process without secrets the lock and the search.
static HAS_SECRETS: AtomicBool = AtomicBool::new(false);

/// Keeps `secret` out of all later output of this process.
pub fn conceal(secret: &str) {
    let mut secrets = SECRETS.write();
    secrets.add(secret);
    HAS_SECRETS.store(true, Ordering::Release);
}

/// The same for the form in which basic authentication sends a password, since an error page may repeat the header.
pub fn conceal_basic(user: &str, password: &str) {
    conceal(&BASE64_STANDARD_NO_PAD.encode(format!("{user}:{password}")));
}

/// `text` with stars for each concealed secret: plain, quoted for a shell, JSON, Rust, a URL or XML, or cut off.
///
/// Call it where output leaves the process. Use [`mask_json`] for JSON, whose syntax a secret such as `1` would destroy.
pub fn masked(text: &str) -> Cow<'_, str> {
    starred(text, found_in(text))
}

/// The bytes of `text` from the first that [`masked`] would hide to the last.
pub fn secret_part(text: &str) -> Option<Range<usize>> {
    let found = found_in(text).into_iter();
    found.reduce(|all, next| all.start.min(next.start)..all.end.max(next.end))
}

fn found_in(text: &str) -> Vec<Range<usize>> {
    if !HAS_SECRETS.load(Ordering::Acquire) {
        return Vec::new();
    }
    [
        found_by(&SECRETS, text),
        found_by(&RECEIVED, text),
        found_after_names(text),
    ]
    .concat()
}

/// As [`masked`], for titles, paths, commands and the words of Trellis.
///
/// Those are older than any response, so the value of a cookie can be in them only by chance.
pub fn masked_own(text: &str) -> Cow<'_, str> {
    if !HAS_SECRETS.load(Ordering::Acquire) {
        return text.into();
    }
    starred(text, found_by(&SECRETS, text))
}

/// The same as [`masked`], in place.
pub fn mask(text: &mut String) {
    if let Cow::Owned(shown) = masked(text) {
        *text = shown;
    }
}

/// Masks the strings in `value`. Its keys and numbers stay, so that programs can still read it.
pub fn mask_json(value: &mut Value) {
    match value {
        Value::String(text) => mask(text),
        Value::Array(items) => items.iter_mut().for_each(mask_json),
        Value::Object(fields) => fields.values_mut().for_each(mask_json),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// The forms of secrets.
struct Secrets {
    anywhere: Trie,
    /// These are secret only as a whole word after one of their labels.
    labelled: Trie,
    labels: BTreeMap<State, Vec<String>>,
}

impl Secrets {
    const fn new() -> Self {
        Self {
            anywhere: Trie::new(),
            labelled: Trie::new(),
            labels: BTreeMap::new(),
        }
    }

    fn add(&mut self, secret: &str) {
        self.anywhere.insert(secret);
        // Messages indent the lines of a text, and show single lines of logs.
        let lines = secret.lines().map(str::trim);
        let lines = lines.filter(|line| line.len() >= LINE_BYTES_MIN);
        for part in iter::once(secret.trim()).chain(lines) {
            // A secret may contain what looks like an escape, which the search removes, too.
            let layers = iter::successors(Some(part.to_owned()), |it| Some(unescaped(it)?.text));
            for layer in layers.take(LAYERS_MAX + 1) {
                let bare = without_quotes(&layer).map(|bare| bare.text);
                for form in iter::once(layer).chain(bare) {
                    if form.len() >= PART_BYTES_MIN {
                        self.anywhere.insert(&form);
                    }
                }
            }
        }
    }

    fn add_after(&mut self, label: String, value: &str) {
        let labels = self.labels.entry(self.labelled.insert(value)).or_default();
        if !labels.contains(&label) {
            labels.push(label);
        }
    }

    /// The secrets in `text` and in the `layers` below it.
    fn find(&self, text: &str, layers: usize) -> Vec<Range<usize>> {
        let mut found = self.occurrences(text);
        let mut add = |view: &Rewritten, ranges: Vec<Range<usize>>| {
            found.extend(ranges.into_iter().map(|range| view.source(range)));
        };
        if let Some(bare) = without_quotes(text) {
            add(&bare, self.occurrences(&bare.text));
        }
        if layers > 0
            && let Some(inner) = unescaped(text)
        {
            add(&inner, self.find(&inner.text, layers - 1));
        }
        found
    }

    fn occurrences(&self, text: &str) -> Vec<Range<usize>> {
        let mut found: Vec<Range<usize>> = Vec::new();
        for (start, first) in text.bytes().enumerate() {
            if !self.anywhere.begins_with(first) && !self.labelled.begins_with(first) {
                continue;
            }
            let Some(length) = self.length_at(text, start) else {
                continue;
            };
            match found.last_mut() {
                Some(last) if start < last.end => last.end = last.end.max(start + length),
                _ => found.push(start..start + length),
            }
        }
        found
    }

    /// The length of the longest secret that begins at `start`, or of the part of one that a cut has left.
    fn length_at(&self, text: &str, start: usize) -> Option<usize> {
        let (before, rest) = text.split_at(start);
        let plain = self.anywhere.prefixes(rest.as_bytes()).filter_map(|it| {
            let common = rest.floor_char_boundary(it.length);
            (it.is_whole || it.diverges && is_cut_after(rest, common)).then_some(common)
        });
        let labelled = self.labelled.prefixes(rest.as_bytes()).filter(|it| {
            let mut labels = self.labels.get(&it.state).into_iter().flatten();
            it.is_whole
                && !rest[it.length..].starts_with(is_in_word)
                && labels.any(|label| ends_in_label(before, label))
        });
        plain.chain(labelled.map(|it| it.length)).max()
    }
}

fn found_by(secrets: &RwLock<Secrets>, text: &str) -> Vec<Range<usize>> {
    let secrets = secrets.read();
    if secrets.anywhere.is_empty() && secrets.labelled.is_empty() {
        return Vec::new();
    }
    secrets.find(text, LAYERS_MAX)
}

/// `text` with stars for the ranges, which may overlap.
fn starred(text: &str, mut found: Vec<Range<usize>>) -> Cow<'_, str> {
    if found.is_empty() {
        return text.into();
    }
    found.sort_by_key(|range| range.start);
    let mut shown = String::new();
    let mut done = 0;
    for range in found {
        if range.start >= done {
            shown.push_str(&text[done..range.start]);
            match variable_of(&text[range.clone()]) {
                Some(name) => shown.extend(["${", &name, "}"]),
                None => shown.push_str(STARS),
            }
        }
        done = done.max(range.end);
    }
    shown.push_str(&text[done..]);
    shown.into()
}

/// Whether the first `common` bytes of `text`, with which a secret begins, are what a cut has left of it.
fn is_cut_after(text: &str, common: usize) -> bool {
    let rest = &text[common..];
    // An address that continues differently only shares its beginning with the secret.
    let ends_word = || {
        rest.chars()
            .next()
            .is_none_or(|next| next.is_whitespace() || "\"'`)]".contains(next))
    };
    common >= UNMARKED_CUT_BYTES_MIN && ends_word() || common >= PART_BYTES_MIN && is_cut(rest)
}

/// Whether `rest` is the mark of a shortened text, possibly after the beginning of an escape.
fn is_cut(rest: &str) -> bool {
    let escape = if rest.starts_with(['\\', '%', '&']) {
        let bytes = rest.bytes().take(ESCAPE_BYTES_MAX);
        bytes.take_while(u8::is_ascii_graphic).count()
    } else {
        0
    };
    let rest = &rest[escape..];
    let mark = rest.trim_prefix(' ');
    mark.starts_with("..") || mark.starts_with('…')
}

#[cfg(test)]
mod tests;
