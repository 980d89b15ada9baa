//! Finds what a merge of fields would lose without the author having asked for it.

use toml::{Table, Value};

use super::{BOUND_CHECKS, Heir, entry, is_turned_off};

/// The tables whose entries are checks.
const CHECK_TABLES: [&str; 2] = ["identity", "replica"];

/// Inherited checks that a file or a kind has neither repeated nor turned off.
pub(in crate::file) struct DroppedChecks(Vec<DroppedCheck>);

struct DroppedCheck {
    /// Such as `replica.digest`.
    path: String,
    /// The value that turns it off.
    empty: &'static str,
}

/// A field of an extending file that has no effect on the nodes of an inherited kind.
#[derive(Debug, Clone)]
pub(in crate::file) struct IgnoredField {
    pub(in crate::file) kind: String,
    /// The key at the top of the file, such as `values`.
    pub(in crate::file) field: String,
    /// The part that is ignored, such as `values.isolation`.
    pub(in crate::file) path: String,
}

impl DroppedChecks {
    /// The top-level key that has replaced the first of the checks.
    pub(in crate::file) fn field(&self) -> &str {
        self.0[0].path.split('.').next().unwrap_or_default()
    }

    /// The error for a file or a kind that is described as `heir`.
    pub(in crate::file) fn message(&self, heir: &str) -> String {
        let paths = self.0.iter().map(|check| format!("`{}`", check.path));
        let paths = readable::joined(paths, ", ");
        format!("{heir} would lose these inherited checks: {paths}")
    }

    pub(in crate::file) fn help(&self) -> String {
        let DroppedCheck { path, empty } = &self.0[0];
        format!("repeat each check, or turn it off with an empty value, as in `{path} = {empty}`")
    }
}

/// The checks of `base` that are missing in the `merged` fields.
pub(in crate::file) fn dropped_checks(base: &Table, merged: &Table) -> Option<DroppedChecks> {
    let mut dropped = dropped_entries("", base, merged);
    for (name, inherited) in kinds(base) {
        let Some(kind) = entry(merged, "kinds", name).and_then(Value::as_table) else {
            continue;
        };
        let prefix = format!("kinds.{name}.");
        dropped.extend(dropped_entries(&prefix, inherited, kind));
        for field in BOUND_CHECKS {
            if inherited.get(field).is_some_and(|it| !is_empty(it)) && !kind.contains_key(field) {
                dropped.push(DroppedCheck {
                    path: format!("{prefix}{field}"),
                    empty: if field == "ready" { "[]" } else { "{}" },
                });
            }
        }
    }
    (!dropped.is_empty()).then_some(DroppedChecks(dropped))
}

/// The entries that a table of checks has lost, unless the whole table is turned off.
fn dropped_entries(prefix: &str, base: &Table, merged: &Table) -> Vec<DroppedCheck> {
    let mut dropped = Vec::new();
    for name in CHECK_TABLES {
        if let (Some(Value::Table(inherited)), Some(Value::Table(kept))) =
            (base.get(name), merged.get(name))
            && !kept.is_empty()
        {
            let lost = inherited
                .iter()
                .filter(|(key, value)| !is_turned_off(value) && !kept.contains_key(*key));
            dropped.extend(lost.map(|(key, _)| DroppedCheck {
                path: format!("{prefix}{name}.{key}"),
                empty: "\"\"",
            }));
        }
    }
    dropped
}

/// The `own` fields of an extending file that the kinds among its `merged` fields replace with
/// inherited values.
pub(in crate::file) fn ignored_fields(own: &Table, merged: &Table) -> Vec<IgnoredField> {
    let mut ignored = Vec::new();
    for (name, kind) in kinds(merged) {
        let mut effective = merged.clone();
        Heir::Kind.merge(&mut effective, kind.clone());
        for (field, written) in own {
            let is_own_choice = entry(own, "kinds", name).is_some_and(|it| it.get(field).is_some());
            if kind.contains_key(field)
                && !is_own_choice
                && let Some(path) = missing_part(field, written, effective.get(field))
            {
                ignored.push(IgnoredField {
                    kind: name.clone(),
                    field: field.clone(),
                    path,
                });
            }
        }
    }
    ignored
}

/// The path of the first part of the `written` field that is not in the `effective` one.
fn missing_part(field: &str, written: &Value, effective: Option<&Value>) -> Option<String> {
    let Value::Table(entries) = written else {
        return (effective != Some(written)).then(|| field.to_owned());
    };
    let is_kept = |key: &str, value: &Value| match (value, effective.and_then(|it| it.get(key))) {
        // A kind adds its alarms to those of the file.
        (Value::Array(patterns), Some(Value::Array(all))) if (field, key) == ("alarms", "fail") => {
            patterns.iter().all(|pattern| all.contains(pattern))
        }
        (value, kept) => kept == Some(value),
    };
    let (key, _) = entries.iter().find(|(key, value)| !is_kept(key, value))?;
    Some(format!("{field}.{key}"))
}

fn kinds(fields: &Table) -> impl Iterator<Item = (&String, &Table)> {
    let kinds = fields.get("kinds").and_then(Value::as_table);
    let kinds = kinds.into_iter().flatten();
    kinds.filter_map(|(name, kind)| Some((name, kind.as_table()?)))
}

fn is_empty(value: &Value) -> bool {
    value.as_array().is_some_and(Vec::is_empty) || value.as_table().is_some_and(Table::is_empty)
}
