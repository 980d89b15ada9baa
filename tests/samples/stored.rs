//! What users have stored with any release still opens; see `tests/stored/README.md`.

mod clusters;
mod event_logs;
mod faults;
mod histories;
mod ledgers;
mod records;
mod snapshots;
mod trials;

use serde_json::Value;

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
