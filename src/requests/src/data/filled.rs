//! A text with its values, which stay apart from its syntax until they are written with the escaping of their place.

use std::{fmt, ops::Range};

use serde::{Deserialize, Serialize};

use crate::data::json::{self, Value};

/// Stands for a value in an [outline](Filled::outline). No syntax reads it.
pub(crate) const VALUE: char = '\0';
/// The same for digits without a type.
pub(crate) const DIGITS: char = '\u{1}';

/// A text whose tags have got their values. In JSON, it is a list of pieces, or a string if it has no value.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Serialized", into = "Serialized")]
pub struct Filled(Vec<Piece>);

/// A literal is never empty, and never follows another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Piece {
    Literal(String),
    Value(Inserted),
}

/// A value in a text.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Inserted {
    /// A string without its quotes, or else JSON.
    pub(crate) text: String,
    pub(crate) kind: InsertedKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum InsertedKind {
    String,
    /// A string of digits that also equals their number.
    Digits,
    Json,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged, expecting = "expected a string")]
enum Serialized {
    Plain(String),
    Pieces(Vec<Piece>),
}

impl Filled {
    /// As JSON: a value is escaped within a string, and keeps its type outside.
    pub fn json(&self) -> String {
        self.json_with(Inserted::json)
    }

    /// As the value of an override. A value that stands alone, and that YAML would read as syntax, gets quotes.
    pub fn yaml(&self) -> String {
        let is_plain = |text: &str| {
            let is_letter = |it: char| it.is_alphanumeric() || "-_./+=".contains(it);
            !text.is_empty() && text.chars().all(is_letter)
        };
        match self.only_value() {
            Some(value) if !is_plain(&value.text) => value.json(),
            _ => self.to_string(),
        }
    }

    /// The JSON that a response is compared with, where digits without a type fit both a number and a string.
    ///
    /// # Errors
    /// Invalid JSON.
    pub fn expected_json(&self) -> Result<Value, String> {
        let mut digits = Vec::new();
        let text = self.json_with(|value| match value.kind {
            InsertedKind::Digits => {
                digits.push(Value::Digits(value.text.clone()));
                json::HOLE.to_owned()
            }
            _ => value.json(),
        });
        json::read_with(&text, digits).map_err(|error| error.to_string())
    }

    /// As a regular expression, in which a value matches only itself.
    pub(crate) fn pattern(&self) -> String {
        self.written(|_, value| regex::escape(&value.text))
    }

    /// As JSON or jq, with the result of `write` for each value outside a string.
    pub(crate) fn json_with(&self, mut write: impl FnMut(&Inserted) -> String) -> String {
        let mut is_in_string = false;
        self.written(|before, value| {
            is_in_string ^= ends_in_json_string(before);
            if is_in_string {
                inside_json_string(&value.text)
            } else if !value.is_string()
                && before.ends_with(|c: char| c == '.' || c.is_ascii_digit())
            {
                // It continues a number, so its leading zeros count.
                value.text.clone()
            } else {
                write(value)
            }
        })
    }

    /// The text with the result of `write` for each value. It also gets the literal before that value.
    pub(crate) fn written(&self, mut write: impl FnMut(&str, &Inserted) -> String) -> String {
        let mut text = String::new();
        let mut before = "";
        for piece in &self.0 {
            match piece {
                Piece::Literal(literal) => {
                    text += literal;
                    before = literal;
                }
                Piece::Value(value) => text += &write(std::mem::take(&mut before), value),
            }
        }
        text
    }

    /// The text for a parser, with one byte in place of each value.
    pub(crate) fn outline(&self) -> String {
        self.written(|_, value| match value.kind {
            InsertedKind::Digits => DIGITS.into(),
            _ => VALUE.into(),
        })
    }

    /// The pieces of `part`, which is a slice of its `outline`.
    pub(crate) fn part(&self, outline: &str, part: &str) -> Self {
        // A parser may return a constant for an empty part.
        self.slice(outline.substr_range(part).unwrap_or_default())
    }

    /// The pieces in a `range` of its outline.
    pub(crate) fn slice(&self, range: impl Into<Range<usize>>) -> Self {
        let range = range.into();
        let mut slice = Self::default();
        let mut begin = 0;
        for piece in &self.0 {
            if let Piece::Literal(text) = piece {
                let within = |at: usize| at.saturating_sub(begin).min(text.len());
                slice.push_literal(&text[within(range.start)..within(range.end)]);
                begin += text.len();
            } else {
                slice
                    .0
                    .extend(range.contains(&begin).then(|| piece.clone()));
                begin += 1;
            }
        }
        slice
    }

    pub(crate) fn pieces(&self) -> &[Piece] {
        &self.0
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &Inserted> {
        self.0.iter().filter_map(|piece| match piece {
            Piece::Literal(_) => None,
            Piece::Value(value) => Some(value),
        })
    }

    /// Its value, if it has nothing else.
    pub(crate) fn only_value(&self) -> Option<&Inserted> {
        self.values().next().filter(|_| self.0.len() == 1)
    }

    /// Whether it has digits without a type outside its JSON strings.
    pub(crate) fn has_untyped(&self) -> bool {
        let mut has_untyped = false;
        self.json_with(|value| {
            has_untyped |= value.kind == InsertedKind::Digits;
            String::new()
        });
        has_untyped
    }

    /// A copy with numbers for such digits. In a message, quotes would make them look like a string.
    pub(crate) fn with_digits_as_numbers(&self) -> Self {
        let mut copy = self.clone();
        for piece in &mut copy.0 {
            if let Piece::Value(value) = piece
                && value.kind == InsertedKind::Digits
            {
                value.kind = InsertedKind::Json;
            }
        }
        copy
    }

    pub(crate) fn push_literal(&mut self, text: &str) {
        match self.0.last_mut() {
            _ if text.is_empty() => {}
            Some(Piece::Literal(last)) => *last += text,
            _ => self.0.push(Piece::Literal(text.to_owned())),
        }
    }

    pub(crate) fn push_value(&mut self, value: Inserted) {
        self.0.push(Piece::Value(value));
    }

    pub(crate) fn append(&mut self, pieces: &[Piece]) {
        for piece in pieces {
            match piece {
                Piece::Literal(text) => self.push_literal(text),
                Piece::Value(value) => self.push_value(value.clone()),
            }
        }
    }
}

/// A text without values.
impl From<&str> for Filled {
    fn from(text: &str) -> Self {
        let mut filled = Self::default();
        filled.push_literal(text);
        filled
    }
}

/// With its values unescaped, for a plain text or a message.
impl fmt::Display for Filled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.written(|before, value| {
            // The argument of a command may be JSON, too.
            if !value.is_string() && before.trim_end().ends_with("\":") {
                value.json()
            } else {
                value.text.clone()
            }
        }))
    }
}

impl From<Serialized> for Filled {
    fn from(serialized: Serialized) -> Self {
        let mut filled = Self::default();
        match serialized {
            Serialized::Plain(text) => filled.push_literal(&text),
            Serialized::Pieces(pieces) => filled.append(&pieces),
        }
        filled
    }
}

impl From<Filled> for Serialized {
    fn from(filled: Filled) -> Self {
        if filled.values().next().is_none() {
            return Self::Plain(filled.to_string());
        }
        Self::Pieces(filled.0)
    }
}

impl From<&Value> for Inserted {
    fn from(value: &Value) -> Self {
        let (text, kind) = match value {
            Value::Digits(digits) => (digits.clone(), InsertedKind::Digits),
            Value::String(text) => (text.clone(), InsertedKind::String),
            other => (other.to_string(), InsertedKind::Json),
        };
        Self { text, kind }
    }
}

impl Inserted {
    pub(crate) fn is_string(&self) -> bool {
        self.kind != InsertedKind::Json
    }

    pub(crate) fn json(&self) -> String {
        if self.is_string() {
            return Value::from(&*self.text).to_string();
        }
        self.as_json_number()
    }

    /// Its text, but a number in another notation, such as `007`, `+1` or `.5`, as JSON writes it.
    pub(crate) fn as_json_number(&self) -> String {
        let number = json::check_syntax(&self.text).err();
        let number = number.and_then(|_| json::decimal(&self.text));
        number.map_or_else(|| self.text.clone(), |it| it.to_string())
    }
}

/// Whether `text` has an odd number of unescaped quotes.
pub(crate) fn ends_in_json_string(text: &str) -> bool {
    let mut is_open = false;
    let mut bytes = text.bytes();
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => is_open = !is_open,
            b'\\' => drop(bytes.next()),
            _ => {}
        }
    }
    is_open
}

pub(crate) fn inside_json_string(text: &str) -> String {
    let quoted = Value::from(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

#[cfg(test)]
impl Filled {
    /// `text` with `value` for each `§`.
    pub(crate) fn with(text: &str, value: &Value) -> Self {
        let text = super::recorded::Text::from(text.replace('§', "{{ v }}"));
        let recorded = [("v".to_owned(), value.clone())].into();
        text.filled(&recorded, false).unwrap()
    }
}
