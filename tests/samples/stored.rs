//! What users have stored with any release still opens; see `tests/stored/README.md`.

mod clusters;
mod event_logs;
mod faults;
mod histories;
mod ledgers;
mod records;
mod snapshots;
mod trials;

use std::fs;

use serde_json::Value;

use crate::{read, sample};

#[test]
fn the_readme_lists_each_version_of_each_format() {
    let readme = read(&sample("stored/README.md"));
    let rows = readme
        .lines()
        .filter_map(|line| line.strip_prefix("| `")?.split_once('`'));
    let mut listed: Vec<String> = rows.map(|(folder, _)| format!("stored/{folder}")).collect();
    listed.sort();
    let formats = subfolders("stored");
    let mut found: Vec<String> = formats.iter().flat_map(|it| subfolders(it)).collect();
    found.sort();
    assert_eq!(found, listed);
}

/// The folders in a folder below `tests`, such as one for each release that wrote a version of a format.
fn subfolders(folder: &str) -> Vec<String> {
    let entries = fs::read_dir(sample(folder)).unwrap().map(Result::unwrap);
    let found: Vec<String> = entries
        .filter(|entry| entry.path().is_dir())
        .map(|entry| format!("{folder}/{}", entry.file_name().display()))
        .collect();
    assert!(!found.is_empty(), "{folder} has no samples");
    found
}

/// Checks that both are equal, except for members that objects have gained.
fn assert_contains(found: &Value, stored: &Value, path: &str) {
    match (found, stored) {
        (Value::Object(_), Value::Object(members)) => {
            for (key, value) in members {
                assert_contains(&found[key], value, &format!("{path}/{key}"));
            }
        }
        (Value::Array(found), Value::Array(stored)) if found.len() == stored.len() => {
            for (index, value) in stored.iter().enumerate() {
                assert_contains(&found[index], value, &format!("{path}/{index}"));
            }
        }
        _ => assert_eq!(found, stored, "{path}"),
    }
}
