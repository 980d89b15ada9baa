//! The keys of the files that users write, from their schemas or else from the attributes of serde.

use schemars::{SchemaGenerator, schema_for};
use serde_json::Value;
use syn::{Field, Item};
use trellis_apps::AppFile;
use trellis_scenario::ScenarioFile;
use trellis_settings::Settings;

use super::library::{Options, parse};
use crate::{collect, read, root};

/// Each kind of file without a schema, and the sources that read it.
const WITHOUT_SCHEMA: [(&str, &str); 5] = [
    ("cluster", "src/up/src/spec"),
    ("cfgsync", "src/cfgsync"),
    ("projection-settings", "src/projection/src/settings"),
    ("projection-manifest", "src/projection/src/manifest"),
    ("projection-program", "src/projection/src/program"),
];

/// It marks the types that read what users write.
const STRICT: &str = "deny_unknown_fields";

pub(super) fn lines() -> Vec<String> {
    let schemas = [
        ("application", AppFile::schema(SchemaGenerator::default())),
        ("scenario", schema_for!(ScenarioFile)),
        ("settings", schema_for!(Settings)),
    ];
    let mut lines = Vec::new();
    for (kind, schema) in schemas {
        for key in keys_of_schema(schema.as_value()) {
            lines.push(format!("{kind} {}", key.trim_start_matches('.')));
        }
        let definitions = schema.get("$defs").and_then(Value::as_object);
        for (name, definition) in definitions.into_iter().flatten() {
            let keys = keys_of_schema(definition);
            lines.extend(keys.iter().map(|key| format!("{kind} <{name}>{key}")));
        }
    }
    let mut files = Vec::new();
    collect(&root().join("src"), "rs", &mut files);
    for (kind, module) in WITHOUT_SCHEMA {
        let module = root().join(module);
        let files = files
            .iter()
            .filter(|it| it.with_extension("").starts_with(&module));
        let items = files
            .filter(|it| read(it).contains(STRICT))
            .flat_map(|it| parse(it));
        let keys = items.flat_map(|item| keys_of_type(&item));
        lines.extend(keys.map(|key| format!("{kind} {key}")));
    }
    lines
}

/// The paths below `schema`, and their fixed values. `*` stands for any name, and `[]` for an element of a list.
///
/// A named definition, such as that of a request, appears as `<NAME>`, so that its keys are listed only once.
fn keys_of_schema(schema: &Value) -> Vec<String> {
    let mut parts: Vec<(String, &Value)> = Vec::new();
    for (name, part) in schema["properties"].as_object().into_iter().flatten() {
        parts.push((format!(".{name}"), part));
    }
    for (keyword, step) in [("additionalProperties", ".*"), ("items", "[]")] {
        parts.extend(schema.get(keyword).map(|part| (step.to_owned(), part)));
    }
    for keyword in ["allOf", "anyOf", "oneOf"] {
        let choices = schema[keyword].as_array().into_iter().flatten();
        parts.extend(choices.map(|part| (String::new(), part)));
    }
    let values = schema["enum"].as_array().into_iter().flatten();
    let values = values.chain(schema.get("const")).filter(|it| !it.is_null());
    let mut keys: Vec<String> = values.map(|value| format!(" = {value}")).collect();
    if let Some(reference) = schema["$ref"].as_str() {
        keys.push(format!(": <{}>", reference.trim_start_matches("#/$defs/")));
    }
    for (step, part) in parts {
        let below = keys_of_schema(part);
        keys.extend(below.iter().map(|key| format!("{step}{key}")));
        let is_key = !["", ".*", "[]"].contains(&step.as_str());
        if is_key && !below.iter().any(|it| it.starts_with(':')) {
            keys.push(step);
        }
    }
    keys
}

/// The keys of a strict type, without the tables that they are in.
fn keys_of_type(item: &Item) -> Vec<String> {
    let (attributes, fields): (_, Vec<&Field>) = match item {
        Item::Struct(it) => (&it.attrs, it.fields.iter().collect()),
        Item::Enum(it) => (
            &it.attrs,
            it.variants.iter().flat_map(|it| &it.fields).collect(),
        ),
        _ => return Vec::new(),
    };
    if !Options::of(attributes, "serde").has(STRICT) {
        return Vec::new();
    }
    let mut keys = Vec::new();
    for field in fields {
        let options = Options::of(&field.attrs, "serde");
        if let Some(name) = &field.ident
            && !options.has("skip")
        {
            keys.extend(options.names("rename", name.to_string()));
        }
    }
    keys
}
