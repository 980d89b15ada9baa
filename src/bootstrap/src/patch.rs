//! Configuration overrides: a dotted path in a generated YAML or JSON file, and its new value.
//!
//! An override replaces the bytes of one value, so that tags, quotes, long numbers and comments stay as they are.
//! Only a copy can add a path; for any other unknown path, the error suggests the nearest one.

pub(crate) mod copy;
pub(crate) mod document;
mod edit;
mod inline;
mod merge;
#[cfg(test)]
mod tests;
mod tree;
mod value;

use std::{collections::BTreeMap, path::Path};

use thiserror::Error;

use copy::CopyOf;
pub use merge::merge_yaml;
use tree::{Kind, Node};

/// An invalid override.
#[derive(Debug, Error)]
pub enum PatchError {
    /// The application has no configuration file for overrides.
    #[error("the application {app} does not support configuration overrides")]
    NoConfig {
        /// The application.
        app: String,
    },
    /// The generated file is not YAML.
    #[error("the generated configuration {file} is not valid YAML: {reason}")]
    NotYaml {
        /// The file.
        file: String,
        /// The error of the parser.
        reason: String,
    },
    /// The value is not YAML.
    #[error("the value {value:?} for {path:?} is not valid YAML: {reason}")]
    BadValue {
        /// The path.
        path: String,
        /// The value.
        value: String,
        /// The error of the parser.
        reason: String,
    },
    /// An unknown path.
    #[error("{file} has no {path:?}; {hint}")]
    UnknownPath {
        /// The file.
        file: String,
        /// The path.
        path: String,
        /// The nearest path.
        hint: String,
    },
}

/// Applies overrides to the YAML or JSON text of `file`: dotted paths (numbers index lists) and their values.
///
/// The rest of the text is kept, except that an alias of a changed value is replaced by the old value. A value keeps its tag unless the new one has its own.
/// The value `copy(PATH)` is the value at that path, with its overrides, and can add an entry to a map or a list.
///
/// # Errors
/// An unknown path or an invalid value.
pub fn apply_overrides(
    file: &str,
    text: &str,
    overrides: &BTreeMap<String, String>,
) -> Result<String, PatchError> {
    let not_yaml = |reason: String| PatchError::NotYaml {
        file: file.to_owned(),
        reason,
    };
    let is_json = Path::new(file).extension() == Some("json".as_ref());
    let mut text = text.to_owned();
    let mut root = Node::parse(&text).map_err(not_yaml)?;
    for (path, value) in copy::in_order(overrides) {
        let bad_value = |reason| PatchError::BadValue {
            path: path.clone(),
            value: value.clone(),
            reason,
        };
        let (parent, key) = path.rsplit_once('.').unwrap_or(("", path));
        text = loop {
            let find = |path: &str| edit::find(&root, path).map_err(not_yaml);
            let unknown = |path: &str| PatchError::UnknownPath {
                file: file.to_owned(),
                path: path.to_owned(),
                hint: hint(&root, path),
            };
            let mut copied = None;
            if let Some(copy) = CopyOf::parse(value) {
                let original = find(copy.path)?.and_then(|mut trail| trail.pop());
                let original = original.ok_or_else(|| unknown(copy.path))?;
                copied = Some(copy.written(&text, original, is_json));
            }
            let found = find(path)?;
            let is_new = found.is_none();
            let trail = match found {
                Some(trail) => trail,
                None if copied.is_none() => return Err(unknown(path)),
                None if parent.is_empty() => vec![&*root],
                None => find(parent)?.ok_or_else(|| unknown(parent))?,
            };
            if let Some(unshared) = edit::unshared(&text, &root, &trail) {
                text = unshared;
                root = Node::parse(&text).map_err(not_yaml)?;
                continue;
            }
            let old = trail.last().expect("a trail begins with the root");
            let value = match copied {
                Some(copied) => copied,
                None => value::as_yaml(value, key, old).map_err(bad_value)?,
            };
            if is_new {
                let added = copy::with_entry(&text, old, key, &value, is_json);
                break added.ok_or_else(|| unknown(path))?;
            }
            break edit::replaced(&text, old, &value, is_json).map_err(bad_value)?;
        };
        let misfit = |reason| bad_value(format!("it does not fit into {file}: {reason}"));
        root = Node::parse(&text).map_err(misfit)?;
    }
    Ok(text)
}

fn hint(root: &Node, path: &str) -> String {
    let mut known = Vec::new();
    paths(root, "", &mut known);
    let near = known
        .iter()
        .map(|candidate| (strsim::jaro_winkler(candidate, path), candidate))
        .max_by(|(a, _), (b, _)| a.total_cmp(b));
    match near {
        Some((_, candidate)) => format!("the nearest known path is {candidate:?}"),
        None => "it is empty".to_owned(),
    }
}

fn paths(node: &Node, prefix: &str, known: &mut Vec<String>) {
    let mut child = |key: &str, value: &Node| {
        if key == edit::MERGE {
            for map in edit::merged_maps(value) {
                paths(map, prefix, known);
            }
            return;
        }
        let path = if prefix.is_empty() {
            key.to_owned()
        } else {
            format!("{prefix}.{key}")
        };
        paths(value, &path, known);
        known.push(path);
    };
    match &node.resolved().kind {
        Kind::Map(entries) => {
            for (key, value) in entries {
                child(key.scalar().unwrap_or_default(), value);
            }
        }
        Kind::List(items) => {
            for (index, value) in items.iter().enumerate() {
                child(&index.to_string(), value);
            }
        }
        _ => {}
    }
}
