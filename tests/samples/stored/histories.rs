//! The histories of clients.

use crate::{read, trellis_in};

#[test]
fn check_history_gives_the_stored_verdicts() {
    for (folder, name, code) in [
        ("1/0.1.0", "linearizable", 0),
        ("1/0.1.0", "violation", 1),
        ("2/0.1.1", "keys", 0),
        ("2/0.1.1", "keys-violation", 1),
        ("2/0.1.1", "transactions", 0),
        ("2/0.1.1", "transactions-violation", 1),
        ("2/0.1.1", "logs", 0),
        ("2/0.1.1", "logs-violation", 1),
        ("3/0.1.2", "queues", 0),
        ("3/0.1.2", "queues-doubled", 1),
        ("3/0.1.2", "queues-lost", 1),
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
