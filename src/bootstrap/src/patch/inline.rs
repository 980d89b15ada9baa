//! Writes a value on one line, so that it fits at any indentation.

use serde_json::Value;
use serde_saphyr::granit_parser::ScalarKind;

use super::tree::{Kind, Node};

/// How the nodes of one text are written.
#[derive(Clone, Copy)]
pub(super) struct Inline<'a> {
    /// The text with the nodes.
    pub(super) source: &'a str,
    /// Whether the result is JSON, which has no tags.
    pub(super) is_json: bool,
    /// Whether spellings such as `yes` become `true`, which every parser reads alike.
    pub(super) normalizes_booleans: bool,
}

impl<'a> Inline<'a> {
    /// Writes the nodes of `source` as YAML, with their own spelling.
    pub(super) fn verbatim(source: &'a str) -> Self {
        Self {
            source,
            is_json: false,
            normalizes_booleans: false,
        }
    }

    /// The tag of `node`, as it is written.
    pub(super) fn tag(self, node: &Node) -> Option<&'a str> {
        Some(&self.source[node.resolved().tag.clone()?])
    }

    /// `node` with its tag. Aliases are replaced by their values, and anchors are left out.
    pub(super) fn tagged(self, node: &Node, in_flow: bool) -> String {
        let value = self.value(node, in_flow);
        match self.tag(node).filter(|_| !self.is_json) {
            Some(tag) => format!("{tag} {value}"),
            None => value,
        }
    }

    /// `node` without its own tag.
    pub(super) fn value(self, node: &Node, in_flow: bool) -> String {
        match &node.kind {
            Kind::Alias(target) => self.value(target, in_flow),
            Kind::Scalar(text, ScalarKind::Plain) => self.plain(text, self.tag(node), in_flow),
            Kind::Scalar(text, _) => {
                let written = &self.source[node.range.clone()];
                let fits = written.starts_with(['\'', '"']) && !written.contains(['\n', '\r']);
                if fits && !self.is_json {
                    return written.to_owned();
                }
                quoted(text)
            }
            Kind::List(items) => {
                let items: Vec<String> = items.iter().map(|it| self.tagged(it, true)).collect();
                format!("[{}]", items.join(", "))
            }
            Kind::Map(entries) => {
                let entries = entries.iter();
                let entries = entries
                    .map(|(key, value)| format!("{}: {}", self.key(key), self.tagged(value, true)));
                format!("{{{}}}", entries.collect::<Vec<_>>().join(", "))
            }
        }
    }

    fn key(self, key: &Node) -> String {
        let verbatim = Self {
            normalizes_booleans: false,
            ..self
        };
        let text = verbatim.tagged(key, true);
        if self.is_json {
            return quoted(key.scalar().unwrap_or(&text));
        }
        text
    }

    fn plain(self, text: &str, tag: Option<&str>, in_flow: bool) -> String {
        if text.is_empty() {
            return if tag.is_some() { "\"\"" } else { "null" }.to_owned();
        }
        let is_reserved = in_flow && text.contains([',', '[', ']', '{', '}', ':', '?']);
        match typed(text) {
            _ if self.is_json && tag == Some("!!str") => quoted(text),
            Value::Bool(value) if self.is_json || self.normalizes_booleans && tag.is_none() => {
                value.to_string()
            }
            _ if self.is_json && is_json_number(text) => text.to_owned(),
            value if self.is_json => value.to_string(),
            _ if is_reserved || text.contains('\n') => quoted(text),
            _ => text.to_owned(),
        }
    }
}

/// What an unquoted scalar means.
pub(super) fn typed(text: &str) -> Value {
    match serde_saphyr::from_str(text) {
        Ok(value @ (Value::Bool(_) | Value::Number(_))) => value,
        // An integer of more than 64 bits.
        Err(_) if let Ok(number) = serde_json::from_str(text) => Value::Number(number),
        _ if matches!(text, "" | "~" | "null" | "Null" | "NULL") => Value::Null,
        _ => text.into(),
    }
}

pub(super) fn is_json_number(text: &str) -> bool {
    text.parse::<serde_json::Number>().is_ok()
}

/// `text` as a string of both JSON and YAML.
pub(super) fn quoted(text: &str) -> String {
    // JSON allows these characters in strings, and YAML only as escapes.
    let escape = |c: char| match c {
        '\u{7f}'..='\u{9f}' | '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}' => {
            format!("\\u{:04x}", u32::from(c))
        }
        other => other.to_string(),
    };
    Value::from(text).to_string().chars().map(escape).collect()
}
