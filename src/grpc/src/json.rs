//! Converts messages to and from JSON.

mod scan;

use std::collections::BTreeSet;

use prost::Message as _;
use prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor, SerializeOptions};
use serde_json::Value;
use trellis_requests::Undecoded;

use self::scan::{Finding, Scanner};
use crate::types::{Attempt, has, type_name};

/// A message as JSON, and the parts of the message that the JSON does not show.
pub(crate) struct Decoded {
    pub(crate) json: String,
    pub(crate) undecoded: Vec<Undecoded>,
}

/// Encodes `json` as a message of the type `name`, which is in `pool`.
pub(crate) fn encode(pool: &DescriptorPool, name: &str, json: &str) -> Attempt<Vec<u8>> {
    let descriptor = pool.get_message_by_name(name).expect("a pool only grows");
    let mut text = serde_json::Deserializer::from_str(json);
    let message = DynamicMessage::deserialize(descriptor.clone(), &mut text);
    let mut missing = BTreeSet::new();
    let result = match message.and_then(|it| text.end().map(|()| it)) {
        Ok(message) => Ok(message.encode_to_vec()),
        Err(error) => {
            add_missing_types(
                &serde_json::from_str(json).unwrap_or_default(),
                pool,
                &mut missing,
            );
            let advice = if missing.is_empty() {
                let fields = descriptor.fields().map(|it| it.json_name().to_owned());
                format!("its fields: {}", readable::joined(fields, ", "))
            } else {
                let names = readable::joined(&missing, ", ");
                format!("check the spelling of {names}, or add its file to `protos`")
            };
            Err(format!("the message is no {name} ({error}); {advice}"))
        }
    };
    Attempt { result, missing }
}

fn add_missing_types(json: &Value, pool: &DescriptorPool, missing: &mut BTreeSet<String>) {
    if let Some(name) = json["@type"].as_str().and_then(type_name)
        && !has(pool, name)
    {
        missing.insert(name.to_owned());
    }
    let items = json.as_array().into_iter().flatten();
    let fields = json
        .as_object()
        .into_iter()
        .flat_map(serde_json::Map::values);
    for part in items.chain(fields) {
        add_missing_types(part, pool, missing);
    }
}

/// Decodes `bytes` as a message of the type `name`.
pub(crate) fn decode(pool: &DescriptorPool, name: &str, bytes: &[u8]) -> Attempt<Decoded> {
    let Some(descriptor) = pool.get_message_by_name(name) else {
        return Attempt {
            result: Err(format!("the type {name} is unknown")),
            missing: BTreeSet::from([name.to_owned()]),
        };
    };
    let attempt = |mut scanner: Scanner| {
        let result = decode_with(&mut scanner, &descriptor, bytes);
        Attempt {
            result: result.map_err(|error| format!("the message is not a valid {name}: {error}")),
            missing: scanner.missing,
        }
    };
    // Converting each `Any` by itself takes time, so that is only done to find the damaged ones.
    match attempt(Scanner::default()) {
        Attempt { result: Err(_), .. } => attempt(Scanner::converting_each_any()),
        decoded => decoded,
    }
}

fn decode_with(
    scanner: &mut Scanner,
    descriptor: &MessageDescriptor,
    bytes: &[u8],
) -> Result<Decoded, String> {
    let mut json = to_json(descriptor, &scanner.scan(descriptor, bytes)?)?;
    if scanner.findings.iter().any(|it| it.replacement.is_some()) {
        let mut value: Value = serde_json::from_str(&json).map_err(|error| error.to_string())?;
        for finding in &mut scanner.findings {
            if let Some(replacement) = finding.replacement.take()
                && let Some(place) = value.pointer_mut(&finding.pointer)
            {
                *place = replacement;
            }
        }
        json = value.to_string();
    }
    let undecoded = scanner
        .findings
        .drain(..)
        .filter_map(Finding::into_undecoded);
    Ok(Decoded {
        json,
        undecoded: undecoded.collect(),
    })
}

/// The standard mapping, but with the fields that have their default, so that a condition can find
/// a 0. Large integers stay numbers, since jq takes any string for greater than any number.
fn to_json(descriptor: &MessageDescriptor, bytes: &[u8]) -> Result<String, String> {
    let message =
        DynamicMessage::decode(descriptor.clone(), bytes).map_err(|error| error.to_string())?;
    let options = SerializeOptions::new()
        .skip_default_fields(false)
        .stringify_64_bit_integers(false);
    let mut text = serde_json::Serializer::new(Vec::new());
    message
        .serialize_with_options(&mut text, &options)
        .map_err(|error| error.to_string())?;
    Ok(String::from_utf8(text.into_inner()).expect("JSON is UTF-8"))
}
