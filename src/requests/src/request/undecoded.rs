//! The rule for data that Trellis could not decode, or has dropped: it never proves anything.
//!
//! Suppose a gRPC response has a field that the schema lacks. `/id = 7` still holds or fails,
//! because the unknown field cannot change `/id`. But `does not contain "4242"` is inconclusive,
//! since the card number may be in that field, and so is `/card = 4242`, which may be about it.
//! Bodies, stream messages, protobuf fields and error details all go through [`doubt_of`].

use base64::{Engine as _, prelude::BASE64_STANDARD_NO_PAD};
use reqwest::header::HeaderMap;

use super::{condition::Condition, received::escaped_utf8};
use crate::data::{
    filter::{
        Code, keys_in,
        shape::{Quantifier, Shape},
    },
    json::Value,
    text::has_text,
};

/// A part of a response whose content is unknown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Undecoded {
    /// The JSON pointer at which the part is, or would be if it had not been dropped.
    pub pointer: String,
    /// Why the content is unknown, and what the user can do about that.
    pub reason: String,
    kind: Kind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// A field that has been dropped, and whose name is unknown.
    Field,
    /// A value for which the answer has only a placeholder.
    Value,
    /// A whole message of a stream. Filters get the list without it.
    Message,
    /// Bytes that are not text. They can be compared exactly, but may encode anything.
    Bytes,
}

/// Text that the node has sent, but that is not a part of the answer, such as a trailer.
#[derive(Debug, Clone)]
pub struct Omitted {
    place: &'static str,
    text: String,
}

/// How a step has read a response.
pub struct Reading<'a> {
    /// The filters of the request and of the step, if there are any.
    pub filter: Option<Code>,
    /// The pointer into the body, or into the result of the filter.
    pub pointer: &'a str,
    /// The value that the step has found.
    pub found: Option<&'a Value>,
    /// The decoded part of the response.
    pub text: &'a str,
}

/// The undecoded parts of a watch's response, which each condition on the watch must consider.
#[derive(Debug)]
pub struct UndecodedParts {
    parts: Vec<Undecoded>,
    filter: Option<Code>,
}

impl UndecodedParts {
    /// The `parts` of a response that was read with this `filter`. `None` if there are no parts.
    pub fn new(parts: Vec<Undecoded>, filter: Option<&Code>) -> Option<Self> {
        (!parts.is_empty()).then(|| Self {
            parts,
            filter: filter.cloned(),
        })
    }

    /// Why the result of `condition` proves nothing, for the value `found` in the decoded `text`.
    pub fn doubt_of(
        &self,
        condition: &Condition,
        found: Option<&Value>,
        text: &str,
    ) -> Option<String> {
        let reading = Reading {
            filter: self.filter.clone(),
            pointer: condition.value.pointer().unwrap_or_default(),
            found,
            text,
        };
        doubt_of(&self.parts, condition, &reading, condition.holds(found))
    }
}

impl Undecoded {
    /// A field that has been dropped from the object that contains `pointer`.
    pub fn field(pointer: impl Into<String>, reason: impl Into<String>) -> Self {
        Self::new(Kind::Field, pointer.into(), reason.into())
    }

    /// The value at `pointer`, for which the answer has a placeholder or nothing.
    pub fn value(pointer: impl Into<String>, reason: impl Into<String>) -> Self {
        Self::new(Kind::Value, pointer.into(), reason.into())
    }

    /// Bytes at or below `pointer` that are invalid in their encoding.
    pub fn bytes(pointer: impl Into<String>, reason: impl Into<String>) -> Self {
        Self::new(Kind::Bytes, pointer.into(), reason.into())
    }

    fn new(kind: Kind, pointer: String, reason: String) -> Self {
        Self {
            pointer,
            reason,
            kind,
        }
    }

    /// The same part of a message, as a part of the list in which that message has this `index`.
    pub(super) fn in_message(&self, index: usize) -> Self {
        let kind = if self.pointer.is_empty() {
            Kind::Message
        } else {
            self.kind
        };
        Self::new(
            kind,
            format!("/{index}{}", self.pointer),
            self.reason.clone(),
        )
    }

    /// The message for an assertion that this part makes inconclusive.
    pub fn doubt(&self) -> String {
        let place = match self.pointer.as_str() {
            "" => "the answer".to_owned(),
            pointer => format!("{pointer} of the answer"),
        };
        format!(
            "Trellis could not decode {place}, so it cannot judge this: {}",
            self.reason
        )
    }

    /// Whether the value that `reading` has found could be different if this part were known.
    fn affects(&self, reading: &Reading<'_>, shape: Option<&Shape>) -> bool {
        let Some(found) = reading.found else {
            return true;
        };
        let Some(shape) = shape else {
            let pointer = reading.pointer.trim_suffix('/');
            return self.kind != Kind::Bytes
                && (is_within(&self.pointer, pointer) || is_within(pointer, &self.pointer));
        };
        match self.kind {
            Kind::Bytes => false,
            Kind::Message => true,
            Kind::Value | Kind::Field if shape.sees_everything => true,
            Kind::Value => {
                let mut keys = self.pointer.rsplit('/');
                let name = keys.find(|key| key.parse::<usize>().is_err());
                name.is_none_or(|name| name.is_empty() || shape.keys.contains(name))
                    || has_object(found)
            }
            Kind::Field => {
                let present = keys_in(reading.text);
                has_object(found) || shape.keys.iter().any(|key| !present.contains(key.as_str()))
            }
        }
    }
}

/// Why the result of `condition`, which `holds` for the decoded data or does not, proves nothing.
pub fn doubt_of(
    parts: &[Undecoded],
    condition: &Condition,
    reading: &Reading<'_>,
    holds: bool,
) -> Option<String> {
    let first = parts.first()?;
    let shape = reading.filter.as_ref().map(Shape::new);
    let is_negative = condition.denies()
        || shape.as_ref().is_some_and(|shape| {
            shape.negates
                || condition.expects_nothing()
                || shape.counts && condition.is_upper_bound()
        });
    if holds && is_negative {
        return Some(first.doubt());
    }
    let quantifier = match &shape {
        Some(shape) if condition.expects_true() => shape.quantifier,
        _ => None,
    };
    // More data cannot undo something that was found.
    if holds
        && (quantifier == Some(Quantifier::Any)
            || shape.is_none() && condition.looks_for_presence())
    {
        return None;
    }
    let is_relevant = |part: &&Undecoded| match part.kind {
        // A decoded message has broken `all(..)`, whatever the other messages are.
        Kind::Message if quantifier == Some(Quantifier::All) => false,
        Kind::Bytes if !holds && (shape.is_some() || condition.is_search()) => true,
        _ => part.affects(reading, shape.as_ref()),
    };
    parts.iter().find(is_relevant).map(Undecoded::doubt)
}

/// Why a step cannot record or compare the value of `reading`.
///
/// If the step `needs_all_fields`, as a test for equality does, a dropped field matters too.
pub fn doubt_of_value(
    parts: &[Undecoded],
    reading: &Reading<'_>,
    needs_all_fields: bool,
) -> Option<String> {
    if parts.is_empty() {
        return None;
    }
    let shape = reading.filter.as_ref().map(Shape::new);
    let sees_everything = shape.as_ref().is_some_and(|it| it.sees_everything);
    let needs_fields = needs_all_fields || sees_everything || reading.found.is_none();
    parts
        .iter()
        .filter(|part| needs_fields || part.kind != Kind::Field)
        .find(|part| part.affects(reading, shape.as_ref()))
        .map(Undecoded::doubt)
}

/// Why the result of a watch's `filter` is unknown, if it denies something of the whole response.
pub fn doubt_of_filter(parts: &[Undecoded], filter: &Code) -> Option<String> {
    let part = parts.iter().find(|part| part.kind != Kind::Bytes)?;
    let shape = Shape::new(filter);
    (shape.sees_everything && shape.negates).then(|| part.doubt())
}

impl Omitted {
    /// The `bytes` that the node has sent in this `place`, such as "a trailer".
    pub fn new(place: &'static str, bytes: &[u8]) -> Self {
        let text = escaped_utf8(bytes);
        Self { place, text }
    }

    /// The values of the headers and trailers of a gRPC call. Binary values are decoded.
    pub fn from_metadata(metadata: &HeaderMap) -> Self {
        Self::from_fields("the metadata of the call", metadata)
    }

    pub(super) fn from_fields(place: &'static str, fields: &HeaderMap) -> Self {
        let mut bytes = Vec::new();
        for (name, value) in fields {
            let name = name.as_str();
            // These belong to the protocol, and any short number would be found in them.
            if name.starts_with("grpc-") || name.starts_with("content-") || name == "date" {
                continue;
            }
            bytes.extend(value.as_bytes());
            bytes.push(b'\n');
            if name.ends_with("-bin")
                && let Ok(text) = value.to_str()
                && let Ok(decoded) = BASE64_STANDARD_NO_PAD.decode(text.trim_end_matches('='))
            {
                bytes.extend(decoded);
                bytes.push(b'\n');
            }
        }
        Self::new(place, &bytes)
    }

    /// The omitted text.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Why the answer does not prove that the node never sent `part`.
    pub(super) fn doubt_of_absence(&self, part: &str) -> Option<String> {
        has_text(&self.text, part).then(|| {
            format!(
                "the answer does not contain this text, but the node has sent it in {}",
                self.place
            )
        })
    }
}

/// Whether `inner` points at `outer`, or below it.
fn is_within(inner: &str, outer: &str) -> bool {
    inner
        .strip_prefix(outer)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

fn has_object(value: &Value) -> bool {
    value.is_object()
        || value
            .as_array()
            .is_some_and(|items| items.iter().any(has_object))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{DONE_WITHIN, Filter, TextForm, json};

    /// `None` if the condition is inconclusive for the JSON `text` with this undecoded `part`.
    async fn verdict(text: &str, part: &Undecoded, condition: &str) -> Option<bool> {
        let condition: Condition = condition.parse().unwrap();
        let filter = condition.value.filter().cloned();
        let input = match &filter {
            Some(code) => {
                let filter = Filter::of(code.clone()).unwrap();
                filter.apply(text, TextForm::String, DONE_WITHIN).await
            }
            None => json::parse_json(text),
        };
        let found = condition.value.find(&input.unwrap());
        let holds = condition.holds(found.as_ref());
        let reading = Reading {
            filter,
            pointer: condition.value.pointer().unwrap(),
            found: found.as_ref(),
            text,
        };
        let doubt = doubt_of(std::slice::from_ref(part), &condition, &reading, holds);
        doubt.is_none().then_some(holds)
    }

    #[tokio::test]
    async fn a_dropped_field_leaves_the_known_fields_readable() {
        let text = r#"{"id": 7, "items": [{"sku": "tea"}]}"#;
        let part = Undecoded::field("/items/0/3", "unknown");
        for (condition, expected) in [
            ("/id = 7", Some(true)),
            ("/id = 8", Some(false)),
            ("/items/0", Some(true)),
            ("`.items | length` = 1", Some(true)),
            (r#"`any(.items[]; .sku == "tea")`"#, Some(true)),
            (r#"`any(.items[]; .sku == "rice")`"#, Some(false)),
            ("/id != 8", None),
            ("/items/0/card", None),
            (r#"/items = [{"sku":"tea"}]"#, None),
            (r#"`.items[0] | has("card")` = false"#, None),
            ("`any(.items[]; .card == 1)`", None),
            (r#"`.id == 7 and (tojson | contains("4242") | not)`"#, None),
            (r"`[.. | numbers] | length` = 1", None),
            (
                r#"`[.items[0][] | select(. == "4242")] | length` < 1"#,
                None,
            ),
        ] {
            assert_eq!(
                verdict(text, &part, condition).await,
                expected,
                "{condition}"
            );
        }
    }

    #[tokio::test]
    async fn an_undecoded_message_leaves_only_what_another_message_proves() {
        let text = r#"[{"event": "paid"}]"#;
        let part = Undecoded::value("", "binary").in_message(1);
        for (condition, expected) in [
            ("/0/event = paid", Some(true)),
            (r#"`any(.event == "paid")`"#, Some(true)),
            (r#"`all(.event != "paid")`"#, Some(false)),
            (r#"`any(.event == "lost")`"#, None),
            (r#"`all(.event != "lost")`"#, None),
            (r#"`map(select(.event == "paid")) | length` = 1"#, None),
            ("/1/event = paid", None),
        ] {
            assert_eq!(
                verdict(text, &part, condition).await,
                expected,
                "{condition}"
            );
        }
    }

    #[tokio::test]
    async fn an_unknown_detail_leaves_the_status_readable() {
        let text = r#"{"code": "ABORTED", "details": [{"@type": "shop.Why"}]}"#;
        let part = Undecoded::value("/details/0", "unknown");
        for (condition, expected) in [
            ("/code = ABORTED", Some(true)),
            (r#"`.code == "OK"`"#, Some(false)),
            ("/details/0/reason = late", None),
            (r#"`any(.details[]; .reason == "late")`"#, None),
        ] {
            assert_eq!(
                verdict(text, &part, condition).await,
                expected,
                "{condition}"
            );
        }
    }

    #[tokio::test]
    async fn invalid_bytes_can_be_compared_but_prove_no_absence() {
        let part = Undecoded::bytes("", "binary");
        for (condition, expected) in [
            ("/ containing PNG", Some(true)),
            ("/ = other", Some(false)),
            ("/ containing 4242", None),
            (r#"`test("4242") | not`"#, None),
        ] {
            assert_eq!(
                verdict(r#""\\x89PNG""#, &part, condition).await,
                expected,
                "{condition}"
            );
        }
    }
}
