//! Escapes control characters in text from nodes and peers.

use std::{borrow::Cow, fmt::Write as _};

/// Escapes control characters in `untrusted`, such as `\u{1b}`.
///
/// Keeps line feeds and tabs, and turns CR LF into LF. Also escapes bidirectional controls, because they reorder the shown text.
pub fn text(untrusted: &str) -> Cow<'_, str> {
    if !untrusted.chars().any(is_control) {
        return Cow::Borrowed(untrusted);
    }
    let mut shown = String::with_capacity(untrusted.len() + 16);
    for c in untrusted.replace("\r\n", "\n").chars() {
        if is_control(c) {
            shown.extend(c.escape_default());
        } else {
            shown.push(c);
        }
    }
    Cow::Owned(shown)
}

/// Like [`text`], and also escapes line feeds, so that no part of `untrusted` can pass for a line of our own.
pub fn line(untrusted: &str) -> String {
    text(untrusted).replace('\n', "\\n")
}

/// The first `chars_max` characters of `text`, with ` ..` if it has more.
///
/// Masking recognises the beginning of a secret by the mark after it.
pub fn shortened(text: &str, chars_max: usize) -> String {
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{} ..", &text[..end]),
        None => text.to_owned(),
    }
}

/// Escapes control characters in serialised `json`. Serialisers escape only those in ASCII.
pub fn json(json: &str) -> Cow<'_, str> {
    if !json.chars().any(is_control) {
        return Cow::Borrowed(json);
    }
    let mut shown = String::with_capacity(json.len() + 16);
    for c in json.chars() {
        if is_control(c) {
            // All of them fit into four digits.
            write!(shown, "\\u{:04x}", u32::from(c)).expect("a String takes any text");
        } else {
            shown.push(c);
        }
    }
    Cow::Owned(shown)
}

/// C0, DEL and C1 except line feed and tab, and the bidirectional controls of Unicode.
fn is_control(c: char) -> bool {
    let is_c0_or_c1 = c.is_control() && !matches!(c, '\n' | '\t');
    is_c0_or_c1
        || matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// `word` as a shell reads it back.
pub fn quoted(word: &str) -> String {
    // Only a NUL cannot be quoted, and neither paths nor arguments have one.
    shlex::try_quote(word).map_or_else(|_| format!("{word:?}"), Into::into)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn controls_in_json_become_equivalent_escapes() {
        let value = serde_json::json!({"says": "a\u{9b}1m\u{202e}b\n"});
        let shown = json(&value.to_string()).into_owned();
        assert_eq!(shown, r#"{"says":"a\u009b1m\u202eb\n"}"#);
        assert_eq!(
            serde_json::from_str::<serde_json::Value>(&shown).unwrap(),
            value
        );
    }

    #[test]
    fn controls_are_escaped_and_everything_else_is_kept() {
        assert_eq!(
            text("a\u{1b}[2J\u{9b}1m\u{7f}\0\rb\u{202e}c\u{2066}"),
            "a\\u{1b}[2J\\u{9b}1m\\u{7f}\\u{0}\\rb\\u{202e}c\\u{2066}"
        );
        for kept in ["", "two\nlines\tand a tab", "Grüße, 世界 🦀"] {
            std::assert_matches!(text(kept), Cow::Borrowed(same) if same == kept);
        }
        assert_eq!(text("Windows\r\n\u{7}"), "Windows\n\\u{7}");
    }
}
