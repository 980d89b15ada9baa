//! Finds the parts of an encoded message that its JSON will not show.
//!
//! The decoder drops a field that the schema does not define, and all but the last value of a field
//! that should have one. It also refuses a whole message because of one `Any` that it cannot
//! decode. So the bytes are scanned first.
//!
//! For example, if the message in the field `user` has an undefined field 7, the scan of that inner
//! message records a finding at `/7`. The scan of the outer message then puts `/user` in front.
//! Pointers are built on the way out, so that they cost nothing if there is no finding.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use prost::{
    DecodeError, Message as _,
    encoding::{
        DecodeContext, WireType, bytes, decode_key, decode_varint, encode_key, key_len, skip_field,
    },
};
use prost_reflect::{DynamicMessage, Kind, MessageDescriptor, Value, prost_types::Any};
use serde_json::json;
use trellis_requests::Undecoded;

use super::to_json;
use crate::types::type_name;

/// The decoder has the same limit, but begins to count again within each `Any`.
const DEPTH_MAX: usize = 100;

#[derive(Default)]
pub(super) struct Scanner {
    pub(super) findings: Vec<Finding>,
    /// The types of `Any` values that the schema is missing.
    pub(super) missing: BTreeSet<String>,
    converts_each_any: bool,
    depth: usize,
}

pub(super) struct Finding {
    pub(super) pointer: String,
    /// `None` for an empty `Any`, which needs a replacement but hides nothing.
    reason: Option<String>,
    /// What the JSON should show in place of an `Any` that was removed from the bytes.
    pub(super) replacement: Option<serde_json::Value>,
}

/// One occurrence of a field in an encoded message.
struct WireField<'a> {
    number: u32,
    wire_type: WireType,
    /// The value, without its key, its length or the end of its group.
    content: &'a [u8],
}

/// A place that holds one value, so that a second value overwrites the first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Slot<'a> {
    /// The number of the field, or of the first field of its oneof.
    field: u32,
    /// The encoded key, if the field is a map.
    key: &'a [u8],
}

impl Finding {
    pub(super) fn into_undecoded(self) -> Option<Undecoded> {
        Some(match self.replacement {
            Some(_) => Undecoded::value(self.pointer, self.reason?),
            None => Undecoded::field(self.pointer, self.reason?),
        })
    }
}

impl Scanner {
    /// A scanner that also finds each `Any` whose content does not fit its type.
    pub(super) fn converting_each_any() -> Self {
        Self {
            converts_each_any: true,
            ..Self::default()
        }
    }

    /// Scans a message, and returns it with a placeholder for each `Any` that cannot be decoded.
    pub(super) fn scan<'a>(
        &mut self,
        descriptor: &MessageDescriptor,
        encoded: &'a [u8],
    ) -> Result<Cow<'a, [u8]>, String> {
        if self.depth == DEPTH_MAX {
            return Err(format!("it is nested more than {DEPTH_MAX} levels deep"));
        }
        self.depth += 1;
        let mut scanned = self.scan_fields(descriptor, encoded);
        if scanned.is_ok() && descriptor.full_name() == "google.protobuf.Any" {
            scanned = self.scan_any(descriptor, encoded);
        }
        self.depth -= 1;
        scanned
    }

    fn scan_fields<'a>(
        &mut self,
        descriptor: &MessageDescriptor,
        encoded: &'a [u8],
    ) -> Result<Cow<'a, [u8]>, String> {
        let mut unknown = BTreeSet::new();
        let mut slots = Vec::new();
        let mut list_lengths = BTreeMap::<u32, usize>::new();
        let mut rewritten = Vec::new();
        let mut rewritten_until = 0;

        let mut rest = encoded;
        while !rest.is_empty() {
            let start = encoded.len() - rest.len();
            let wire = WireField::read(&mut rest).map_err(|error| error.to_string())?;
            let number = wire.number;
            let (kind, is_list) = if let Some(field) = descriptor.get_field(number) {
                if field.is_map() {
                    slots.push(Slot {
                        field: number,
                        key: wire.map_key(),
                    });
                } else if !field.is_list() {
                    let first = field.containing_oneof().and_then(|it| it.fields().next());
                    slots.push(Slot {
                        field: first.map_or(number, |it| it.number()),
                        key: &[],
                    });
                }
                (field.kind(), field.is_list())
            } else if let Some(extension) = descriptor.get_extension(number) {
                if !extension.is_list() {
                    slots.push(Slot {
                        field: number,
                        key: &[],
                    });
                }
                (extension.kind(), extension.is_list())
            } else {
                unknown.insert(number);
                continue;
            };
            let Kind::Message(inner) = kind else {
                continue;
            };
            let index = is_list.then(|| {
                let length = list_lengths.entry(number).or_default();
                *length += 1;
                *length - 1
            });

            let earlier = self.findings.len();
            if let Cow::Owned(content) = self.scan(&inner, wire.content)? {
                rewritten.extend_from_slice(&encoded[rewritten_until..start]);
                wire.write(&content, &mut rewritten);
                rewritten_until = encoded.len() - rest.len();
            }
            if self.findings.len() > earlier {
                self.prefix(earlier, &wire.pointer(descriptor, &inner, index));
            }
        }

        self.report_dropped(descriptor, unknown, slots);
        if rewritten.is_empty() {
            return Ok(encoded.into());
        }
        rewritten.extend_from_slice(&encoded[rewritten_until..]);
        Ok(rewritten.into())
    }

    fn report_dropped(
        &mut self,
        descriptor: &MessageDescriptor,
        unknown: BTreeSet<u32>,
        mut slots: Vec<Slot<'_>>,
    ) {
        let name = descriptor.full_name();
        slots.sort_unstable();
        let overwritten: BTreeSet<u32> = slots
            .array_windows()
            .filter(|[slot, next]| slot == next)
            .map(|[slot, _]| slot.field)
            .collect();
        let unknown = unknown.into_iter().map(|number| {
            (number, format!("the schema of {name} has no field {number}; add that field to a file in `protos`"))
        });
        let overwritten = overwritten.into_iter().map(|number| {
            (number, format!("field {number} of {name} has several values where the schema allows one; check that the schema matches the node"))
        });
        self.findings
            .extend(unknown.chain(overwritten).map(|(number, reason)| Finding {
                pointer: format!("/{number}"),
                reason: Some(reason),
                replacement: None,
            }));
    }

    fn scan_any<'a>(
        &mut self,
        descriptor: &MessageDescriptor,
        encoded: &'a [u8],
    ) -> Result<Cow<'a, [u8]>, String> {
        let mut any = Any::decode(encoded).map_err(|error| error.to_string())?;
        let earlier = self.findings.len();
        let (reason, replacement) = match self.scan_content(descriptor, &any) {
            Ok(None) => return Ok(encoded.into()),
            Ok(Some(content)) => {
                any.value = content;
                return Ok(any.encode_to_vec().into());
            }
            Err(_) if any == Any::default() => (None, json!({})),
            Err(reason) => (Some(reason), json!({ "@type": any.type_url })),
        };
        self.findings.truncate(earlier);
        self.findings.push(Finding {
            pointer: String::new(),
            reason,
            replacement: Some(replacement),
        });
        let placeholder = Any {
            type_url: "/google.protobuf.Empty".to_owned(),
            value: Vec::new(),
        };
        Ok(placeholder.encode_to_vec().into())
    }

    /// Scans the content of `any`, and returns the new content if that contains a placeholder.
    fn scan_content(
        &mut self,
        descriptor: &MessageDescriptor,
        any: &Any,
    ) -> Result<Option<Vec<u8>>, String> {
        let Some(name) = type_name(&any.type_url) else {
            return Err(format!(
                "the node has sent an `Any` with the invalid type URL {:?}",
                any.type_url
            ));
        };
        let Some(inner) = descriptor.parent_pool().get_message_by_name(name) else {
            self.missing.insert(name.to_owned());
            let name = readable::line(name);
            return Err(format!(
                "the type {name} is unknown; add its file to `protos`"
            ));
        };
        let invalid = |error| {
            format!(
                "the value is not a valid {name} ({error}); check that the schema matches the node"
            )
        };
        let earlier = self.findings.len();
        let content = self.scan(&inner, &any.value).map_err(invalid)?;
        if self.converts_each_any {
            to_json(&inner, &content).map_err(invalid)?;
        }
        if self.findings.len() > earlier && has_special_json(&inner) {
            self.prefix(earlier, "/value");
        }
        Ok(match content {
            Cow::Owned(content) => Some(content),
            Cow::Borrowed(_) => None,
        })
    }

    /// Puts `pointer` in front of all findings but the `earlier` ones.
    fn prefix(&mut self, earlier: usize, pointer: &str) {
        for finding in &mut self.findings[earlier..] {
            finding.pointer.insert_str(0, pointer);
        }
    }
}

impl<'a> WireField<'a> {
    fn read(rest: &mut &'a [u8]) -> Result<Self, DecodeError> {
        let (number, wire_type) = decode_key(rest)?;
        let after_key = *rest;
        skip_field(wire_type, number, rest, DecodeContext::default())?;
        let mut content = &after_key[..after_key.len() - rest.len()];
        if wire_type == WireType::LengthDelimited {
            decode_varint(&mut content)?;
        } else if wire_type == WireType::StartGroup {
            content = &content[..content.len() - key_len(number)];
        }
        Ok(Self {
            number,
            wire_type,
            content,
        })
    }

    /// Writes this field with another message as its `content`.
    fn write(&self, content: &[u8], output: &mut Vec<u8>) {
        if self.wire_type == WireType::StartGroup {
            encode_key(self.number, WireType::StartGroup, output);
            output.extend_from_slice(content);
            encode_key(self.number, WireType::EndGroup, output);
        } else {
            bytes::encode(self.number, &content.to_vec(), output);
        }
    }

    /// The encoded key of this entry of a map.
    fn map_key(&self) -> &'a [u8] {
        let mut rest = self.content;
        while !rest.is_empty()
            && let Ok(field) = Self::read(&mut rest)
        {
            if field.number == 1 {
                return field.content;
            }
        }
        &[]
    }

    /// The pointer from the JSON of the message `parent` to this value of the type `inner`.
    fn pointer(
        &self,
        parent: &MessageDescriptor,
        inner: &MessageDescriptor,
        index: Option<usize>,
    ) -> String {
        let mut segments = Vec::new();
        // The JSON of a map or of a `Struct` does not show the names of the fields that form it.
        if !parent.is_map_entry() && !has_special_json(parent) {
            let field = parent
                .get_field(self.number)
                .map(|it| it.json_name().to_owned());
            let extension = || Some(parent.get_extension(self.number)?.json_name().to_owned());
            segments.extend(field.or_else(extension));
        }
        if let Some(index) = index {
            segments.push(index.to_string());
        } else if inner.is_map_entry() {
            let entry = DynamicMessage::decode(inner.clone(), self.content).ok();
            segments.extend(entry.and_then(|it| key_text(&*it.get_field_by_number(1)?)));
        }
        segments
            .iter()
            .flat_map(|it| ["/".to_owned(), it.replace('~', "~0").replace('/', "~1")])
            .collect()
    }
}

/// Whether a message is a well-known type such as `Timestamp`, whose JSON is not its fields.
fn has_special_json(descriptor: &MessageDescriptor) -> bool {
    let file = descriptor.parent_file();
    matches!(
        file.name().strip_circumfix("google/protobuf/", ".proto"),
        Some("any" | "duration" | "empty" | "field_mask" | "struct" | "timestamp" | "wrappers")
    )
}

fn key_text(key: &Value) -> Option<String> {
    Some(match key {
        Value::Bool(key) => key.to_string(),
        Value::I32(key) => key.to_string(),
        Value::I64(key) => key.to_string(),
        Value::U32(key) => key.to_string(),
        Value::U64(key) => key.to_string(),
        Value::String(key) => key.clone(),
        _ => return None,
    })
}
