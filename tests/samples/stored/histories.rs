//! The histories of clients.

use std::fs;

use serde_json::Value;
use trellis_consistency::History;

use super::{assert_contains, subfolders};
use crate::{parse, read, sample, trellis_in};

/// A verdict does not depend on every field, so each history is also written again.
#[test]
fn every_field_of_every_line_is_read() {
    let versions = (1..=3).map(|version| format!("stored/history/{version}"));
    for folder in versions.flat_map(|it| subfolders(&it)) {
        let files = fs::read_dir(sample(&folder))
            .unwrap()
            .map(|it| it.unwrap().path());
        for file in files.filter(|it| it.extension() == Some("ndjson".as_ref())) {
            let text = read(&file);
            let history = History::from_lines(text.lines()).unwrap();
            let written: Value = history.lines().map(|line| parse(&line)).collect();
            let stored: Value = text.lines().map(parse).collect();
            assert_contains(&written, &stored, &file.to_string_lossy());
        }
    }
}

#[test]
fn check_history_gives_the_stored_verdicts() {
    for (folder, name, code) in [
        ("1/0.1.0", "linearizable", 0),
        ("1/0.1.0", "violation", 1),
        ("1/0.1.4", "keys", 0),
        ("2/0.1.1", "keys", 0),
        ("2/0.1.1", "keys-violation", 1),
        ("2/0.1.1", "transactions", 0),
        ("2/0.1.1", "transactions-violation", 1),
        ("2/0.1.1", "logs", 0),
        ("2/0.1.1", "logs-violation", 1),
        ("2/0.1.4", "transactions", 0),
        ("3/0.1.2", "queues", 0),
        ("3/0.1.2", "queues-doubled", 1),
        ("3/0.1.2", "queues-lost", 1),
        ("3/0.1.4", "queues", 0),
        ("jepsen", "jepsen-register", 0),
        ("jepsen", "jepsen-keys-violation", 1),
        ("jepsen", "jepsen-lists-violation", 1),
    ] {
        let trellis = trellis_in(&format!("stored/history/{folder}"));
        let stored = read(&trellis.path(&format!("{name}.txt")));
        let lines = stored
            .lines()
            // Such keys are checked now.
            .filter(|line| !line.ends_with("or whose values repeat"))
            .map(|line| {
                line.replace(
                    "195 operations is linearizable; 2 more were not checked",
                    "197 operations is linearizable",
                )
            })
            .map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
        let lines: Vec<String> = lines.collect();
        assert!(!lines.is_empty());
        let is_jepsen = name.starts_with("jepsen-");
        let extension = if is_jepsen { "edn" } else { "ndjson" };
        let printed = trellis.call(&["check-history", &format!("{name}.{extension}")]);
        printed.assert(code, &lines.iter().map(String::as_str).collect::<Vec<_>>());
    }
}
