//! Mistakes in scenario files.

use std::fs;

use super::*;

fn load(text: &str) -> Result<ScenarioFile, TomlError> {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("churn.toml");
    fs::write(&path, text).unwrap();
    ScenarioFile::load(&path)
}

#[test]
fn invalid_files_are_rejected() {
    for (text, message) in [
        ("run_for = \"long\"", "expected a duration"),
        ("run_for = \"9s\"\nnode = 3", "unknown key node"),
        (
            "run_for = '9s'\n[[workload]]\ntype = 'transfers'\nper_second = 9\nper_block = 1",
            "not both",
        ),
        (
            "run_for = \"9s\"\n[[workload]]\ntype = \"kills\"\nevery = \"9s..3s\"",
            "expected an interval",
        ),
    ] {
        let error = load(text).unwrap_err().to_string();
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn a_mistake_in_a_table_is_shown_with_its_key_and_line() {
    let start = "run_for = '9s'\n[[workload]]\ntype = 'reads'\n";
    for (table, message, line) in [
        (
            "[[workload]]\nper_second = 2.5\ntype = 'requests'\nrequest = 'a'",
            "workload.per_second: expected a whole number",
            5,
        ),
        (
            "[[expect]]\ntype = 'latency'\nwithin = '1s'\npercent = 'all'",
            "expect.percent: expected a number",
            7,
        ),
        (
            "[[workload]]\ntype = 'pauses'\nevery = '1s'\nlasting = 'long'",
            "workload.lasting: expected a duration",
            7,
        ),
        (
            "[[workload]]\ntype = 'kills'\nevery = '1s'\nsparing = 'NODE_1'",
            "workload.sparing: expected a list",
            7,
        ),
        (
            "[[workload]]\ntype = 'writes'\nclient = 1",
            "unknown key workload.client",
            6,
        ),
        (
            "[[workload]]\ntype = 'kill'",
            "workload.type: expected one of",
            5,
        ),
        ("[[workload]]\ntype = 'writes'", "missing key `clients`", 4),
    ] {
        let shown = load(&format!("{start}{table}")).unwrap_err().render(false);
        let place = format!("churn.toml:{line}:");
        assert!(shown.contains(message) && shown.contains(&place), "{shown}");
    }
}

#[test]
fn the_application_is_a_name_or_a_file_beside_this_one() {
    let named = load("run_for = \"9s\"\napp = \"devchain\"").unwrap();
    assert_eq!(named.app_file(), None);
    let file = load("run_for = \"9s\"\napp = \"apps/etcd.toml\"").unwrap();
    assert!(file.app_file().unwrap().ends_with("apps/etcd.toml"));
}
