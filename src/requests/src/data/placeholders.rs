//! Placeholders, which take the place of values while a text is parsed and rendered.

pub(crate) mod digits;

use std::{collections::BTreeMap, fmt::Write as _};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use url::{Position, Url};

use crate::data::{escape::Escape, filter::code::is_data, json, value::split_at_filter};

/// Encloses a placeholder. No argument, header or URL can contain it.
const MARK: char = '\0';
/// All but the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

/// The value of a placeholder.
struct Inserted {
    /// A string without its quotes, or else JSON.
    text: String,
    is_string: bool,
    /// Whether it is a string of digits that also equals their number.
    is_untyped: bool,
}

/// A text that stands for `value`.
pub fn placeholder(value: &Value) -> String {
    if let Some(digits) = json::digits_text(value) {
        return format!("{MARK}d{}{MARK}", hex::encode(digits));
    }
    if let Some(text) = json::verbatim_text(value) {
        return format!("{MARK}j{}{MARK}", hex::encode(text));
    }
    match value {
        Value::String(text) => format!("{MARK}s{}{MARK}", hex::encode(text)),
        other => format!("{MARK}j{}{MARK}", hex::encode(json::json_text(other))),
    }
}

/// A template in which `{#` is text, and does not begin a comment.
pub fn without_comments(template: &str) -> String {
    template.replace("{#", &format!("{{{MARK}{MARK}#"))
}

/// Inserts the values without escaping, for a plain text or a message.
pub fn fill_text(text: &str) -> String {
    fill(text, |before, value| {
        // The argument of a command may be JSON, too.
        if !value.is_string && before.trim_end().ends_with("\":") {
            value.into_json()
        } else {
            value.text
        }
    })
}

/// Inserts the values into JSON: escaped within a string, and with their type outside.
pub fn fill_json(text: &str) -> String {
    fill_json_with(text, Inserted::into_json)
}

/// The same for JSON that a response is compared with, where digits without a type fit both a number and a string.
pub(crate) fn fill_expected_json(text: &str) -> String {
    fill_json_with(text, |value| {
        if value.is_untyped {
            json::digits(&value.text).to_string()
        } else {
            value.into_json()
        }
    })
}

/// The same for a jq filter. `write` gets the JSON of each value outside a string.
pub(crate) fn fill_code(text: &str, mut write: impl FnMut(String) -> String) -> String {
    fill_json_with(text, |value| write(value.into_json()))
}

fn fill_json_with(text: &str, mut as_json: impl FnMut(Inserted) -> String) -> String {
    let mut quotes = Quotes::default();
    fill(text, |before, value| {
        if quotes.are_open_after(before) {
            inside_json_string(&value.text)
        } else if !value.is_string && before.ends_with(|c: char| c == '.' || c.is_ascii_digit()) {
            // It continues a number, so its leading zeros count.
            value.text
        } else {
            as_json(value)
        }
    })
}

/// Inserts the values into a condition, or into a reference to a value.
///
/// A value is one key of a pointer, a part of a label, or a part of the literal. As the whole literal it keeps its type.
/// After `matching` it matches only itself.
pub fn fill_condition(text: &str) -> String {
    // `ValueRef::with_values` binds the long values of a filter.
    fill_condition_with(text, |json| {
        if is_data(&json) {
            "[]".to_owned()
        } else {
            json
        }
    })
}

/// The same, with `write` for the values in a filter.
pub(crate) fn fill_condition_with(text: &str, write: fn(String) -> String) -> String {
    let text = text.trim();
    let is_metric = text.starts_with("metric ");
    let (reference, test) = split_reference(text);
    let reference = match split_at_filter(reference)
        .and_then(|(name, rest)| Some((name, rest.strip_suffix('`')?)))
    {
        Some((name, code)) => format!("{name}`{}`", fill_code(code, write).replace('`', "\\u0060")),
        None => fill(reference, |_, value| {
            encode_reference(&value.text, is_metric)
        }),
    };
    match test.trim().split_once(' ') {
        Some((operator, wanted)) => {
            format!(
                "{reference} {operator} {}",
                fill_literal(wanted.trim(), operator)
            )
        }
        None => reference + test,
    }
}

/// The reference to a value with which `condition` begins, and the rest. Blanks and braces in a quoted label belong to the reference.
pub(crate) fn split_reference(condition: &str) -> (&str, &str) {
    if let Some((_, rest)) = split_at_filter(condition) {
        let test = rest.split_once('`').map_or("", |(_, test)| test);
        return condition.split_at(condition.len() - test.len());
    }
    let begin = condition.len() - condition.trim_prefix("metric ").len();
    let (mut in_labels, mut in_quotes, mut is_escaped) = (false, false, false);
    let end = condition[begin..].find(|c: char| {
        match c {
            _ if std::mem::take(&mut is_escaped) => {}
            '\\' => is_escaped = in_quotes,
            '"' if in_labels => in_quotes = !in_quotes,
            '{' | '}' if !in_quotes => in_labels = c == '{',
            _ => {}
        }
        c == ' ' && !in_labels
    });
    condition.split_at(end.map_or(condition.len(), |end| begin + end))
}

/// The literal of `condition` as JSON, if it is digits without a type, or a list or a table that has some.
pub(crate) fn untyped_operand(condition: &str) -> Option<String> {
    let (_, test) = split_reference(condition.trim());
    let literal = test.trim().split_once(' ')?.1.trim();
    let is_compound = literal.starts_with(['[', '{']) && has_untyped(literal);
    (is_compound || whole_digits(literal).is_some()).then(|| fill_expected_json(literal))
}

/// Whether `json` has such digits outside its strings.
fn has_untyped(json: &str) -> bool {
    fill_expected_json(json) != fill_json(json)
}

fn whole_digits(literal: &str) -> Option<String> {
    let value = Inserted::decode(literal.strip_circumfix(MARK, MARK)?)?;
    value.is_untyped.then_some(value.text)
}

/// The first string in a part of `statement` that has a quote or a line break, unless SQL would take it for escaped.
pub fn unescaped_value(statement: &str) -> Option<String> {
    let mut found = None;
    fill(statement, |_, value| {
        let is_special = value
            .text
            .replace("''", "")
            .contains(['\'', '"', '`', '\\', '\n', '\r']);
        if value.is_string && is_special {
            found.get_or_insert(value.text);
        }
        String::new()
    });
    found.filter(|_| !is_placeholder(statement.trim()))
}

fn fill_literal(text: &str, operator: &str) -> String {
    let is_quoted = text.starts_with('"');
    if !text.contains(MARK) {
        return text.to_owned();
    }
    if operator == "matching" {
        return if is_quoted {
            fill(text, |_, value| {
                inside_json_string(&regex::escape(&value.text))
            })
        } else {
            Value::from(fill(text, |_, value| regex::escape(&value.text))).to_string()
        };
    }
    if let Some(digits) = whole_digits(text) {
        return digits;
    }
    if is_quoted || text.starts_with(['[', '{']) {
        return fill_json(text);
    }
    // A mistake around the values, as in `{{ a }} or {{ b }}`, is refused when the condition is parsed.
    if crate::data::value::literal(&fill(text, |_, _| "x".to_owned())).is_err() {
        return fill_text(text);
    }
    let mut has_string = false;
    let word = fill(text, |_, value| {
        has_string |= value.is_string;
        value.text
    });
    match word.as_str() {
        _ if has_string => Value::from(word).to_string(),
        json::INFINITY | json::NEGATIVE_INFINITY | json::NAN => json::number(&word).to_string(),
        _ if json::check_syntax(&word).is_ok() => word,
        // The condition compares a number such as `007` with a string by its digits.
        _ if matches!(operator, "=" | "!=") && is_placeholder(text) => word,
        _ if operator != "containing" && is_placeholder(text) => fill_json(text),
        _ => Value::from(word).to_string(),
    }
}

/// Inserts the values into a path with a query. A value at its beginning is a link, such as a `Location`.
///
/// # Errors
/// The path, if a value makes a segment `.` or `..`: URLs resolve these even if they are encoded.
pub fn fill_path(text: &str) -> Result<String, String> {
    if !text.starts_with('/') {
        return fill_path(&with_link(text).ok_or_else(|| fill_text(text))?);
    }
    if !text.contains(MARK) {
        return Ok(text.to_owned());
    }
    let encoded = |text| fill(text, |_, value| percent_encoded(&value.text));
    let path = text.split('?').next().unwrap_or_default();
    let mut filled = path.split('/').filter(|segment| segment.contains(MARK));
    if filled.any(|segment| matches!(encoded(segment).as_str(), "." | "..")) {
        return Err(encoded(text));
    }
    Ok(encoded(text))
}

/// Whether `text` begins with a value, or with the tag for one.
pub(crate) fn begins_with_value(text: &str) -> bool {
    text.starts_with(MARK) || text.starts_with("{{")
}

/// `text` with the path and the query of the link at its beginning. The host is dropped, so that no response can send Trellis elsewhere.
fn with_link(text: &str) -> Option<String> {
    let (code, rest) = text.strip_prefix(MARK)?.split_once(MARK)?;
    let link = Inserted::decode(code)?.text;
    let base = Url::parse("http://node")
        .ok()
        .filter(|_| link.starts_with('/'));
    let url = Url::options().base_url(base.as_ref()).parse(&link).ok()?;
    Some(format!(
        "{}{rest}",
        &url[Position::BeforePath..Position::AfterQuery]
    ))
}

/// `request` with the link that its path begins with resolved against `base`, the path and query of the request that gave the link.
pub fn with_resolved_link(request: &str, base: &str) -> Option<String> {
    let (before, rest) = request.split_once(MARK)?;
    let (code, after) = rest.split_once(MARK)?;
    let is_link =
        !before.contains('/') && before.ends_with([' ', ':']) && !before.starts_with("rpc");
    let link = Inserted::decode(code).filter(|_| is_link)?.text;
    let url = Url::parse(&format!("http://node{base}"))
        .ok()?
        .join(&link)
        .ok()?;
    let is_relative = !link.starts_with('/') && Url::parse(&link).is_err();
    let target = placeholder(&url[Position::BeforePath..Position::AfterQuery].into());
    is_relative.then(|| format!("{before}{target}{after}"))
}

/// Inserts the values into a body: a form, JSON, XML or a plain text.
pub fn fill_body(text: String, headers: &BTreeMap<String, String>) -> String {
    if !text.contains(MARK) {
        return text;
    }
    let is_xml = text.trim_start().starts_with('<');
    match Escape::of_body(&text, headers) {
        Escape::Url => fill(&text, |_, value| percent_encoded(&value.text)),
        Escape::Json => fill_json(&text),
        _ if is_xml => fill(&text, |_, value| inside_xml(&value.text)),
        _ => fill_text(&text),
    }
}

pub(crate) fn ends_in_json_string(text: &str) -> bool {
    Quotes::default().are_open_after(text)
}

pub(crate) fn percent_encoded(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

pub(crate) fn inside_json_string(text: &str) -> String {
    let quoted = Value::from(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

fn inside_xml(text: &str) -> String {
    let entities = [
        ("&", "&amp;"),
        ("<", "&lt;"),
        (">", "&gt;"),
        ("\"", "&quot;"),
        ("'", "&apos;"),
    ];
    let replace = |text: String, (from, to)| text.replace(from, to);
    entities.into_iter().fold(text.to_owned(), replace)
}

/// Escapes a key as JSON Pointer does, and writes what would end a pointer or a label as `~u0020`.
fn encode_reference(text: &str, is_label: bool) -> String {
    let mut encoded = String::new();
    for c in text.chars() {
        match c {
            '~' if !is_label => encoded.push_str("~0"),
            '/' if !is_label => encoded.push_str("~1"),
            _ if c.is_whitespace() || "~{}\"\\".contains(c) => {
                let _ = write!(encoded, "~u{:04x}", u32::from(c));
            }
            _ => encoded.push(c),
        }
    }
    encoded
}

/// Reads each `~u0020` of a pointer or a label.
pub(crate) fn decode_reference(text: &str) -> String {
    let mut parts = text.split("~u");
    let mut decoded = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let code = part
            .get(..4)
            .and_then(|it| u32::from_str_radix(it, 16).ok());
        let _ = match code.and_then(char::from_u32) {
            Some(c) => write!(decoded, "{c}{}", &part[4..]),
            None => write!(decoded, "~u{part}"),
        };
    }
    decoded
}

/// Replaces each placeholder. `insert` also gets the text since the last one.
fn fill(text: &str, mut insert: impl FnMut(&str, Inserted) -> String) -> String {
    let mut filled = String::with_capacity(text.len());
    let (mut rest, mut inserted_end) = (text, 0);
    while let Some((before, after)) = rest.split_once(MARK) {
        filled.push_str(before);
        let (code, end) = after.split_once(MARK).unwrap_or((after, ""));
        rest = end;
        if let Some(value) = Inserted::decode(code) {
            let value = insert(&filled[inserted_end..], value);
            filled.push_str(&value);
            inserted_end = filled.len();
        } else if !code.is_empty() {
            filled.push(MARK);
            rest = after;
        }
    }
    filled + rest
}

impl Inserted {
    fn decode(code: &str) -> Option<Self> {
        let bytes = hex::decode(code.strip_prefix(['s', 'd', 'j'])?).ok()?;
        Some(Self {
            text: String::from_utf8(bytes).ok()?,
            is_string: !code.starts_with('j'),
            is_untyped: code.starts_with('d'),
        })
    }

    fn into_json(self) -> String {
        if self.is_string {
            Value::from(self.text).to_string()
        } else {
            as_json_number(&self.text).unwrap_or(self.text)
        }
    }
}

fn is_placeholder(text: &str) -> bool {
    matches!(text.split(MARK).collect::<Vec<_>>()[..], ["", _, ""])
}

/// The JSON for a number in another notation, such as `007`, `+1` or `.5`.
fn as_json_number(text: &str) -> Option<String> {
    json::check_syntax(text).err()?;
    Some(json::decimal(text)?.to_string())
}

/// Follows the strings of a JSON text.
#[derive(Default)]
struct Quotes {
    are_open: bool,
}

impl Quotes {
    fn are_open_after(&mut self, text: &str) -> bool {
        let mut bytes = text.bytes();
        while let Some(byte) = bytes.next() {
            match byte {
                b'"' => self.are_open = !self.are_open,
                b'\\' => drop(bytes.next()),
                _ => {}
            }
        }
        self.are_open
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_value_cannot_leave_its_segment_of_a_path() {
        let path = |value: &str| fill_path(&format!("/a/{}/b", placeholder(&json!(value))));
        assert_eq!(path("../c?d").as_deref(), Ok("/a/..%2Fc%3Fd/b"));
        assert!(path("..").is_err() && path(".").is_err());
    }

    #[test]
    fn a_body_is_escaped_by_its_format() {
        let value = placeholder(&json!("<a&b>"));
        let body = |text: &str, content_type: &str| {
            let headers = [("Content-Type".to_owned(), content_type.to_owned())].into();
            fill_body(text.replace('§', &value), &headers)
        };
        assert_eq!(
            body("v=§", "application/x-www-form-urlencoded"),
            "v=%3Ca%26b%3E"
        );
        assert_eq!(body("<v>§</v>", "text/xml"), "<v>&lt;a&amp;b&gt;</v>");
        assert_eq!(body("§", "text/plain"), "<a&b>");
    }
}
