//! Each phrase of the command is supported by an application that it ships.

use std::{fmt::Write as _, fs, path::Path};

use super::{assert_steps, trellis};

const SAMPLES: [(&str, &str); 25] = [
    ("amount", "exactly 3"),
    ("anomaly", "a stale read"),
    ("condition", "metric up = 1"),
    ("count", "3"),
    ("crash", "is killed"),
    ("duration", "3 seconds"),
    ("faults", "kills"),
    ("float", "1.5"),
    ("int", "3"),
    ("isolation", "serializable"),
    ("node", "NODE_1"),
    ("node_kind", "validator"),
    ("node_kinds", "3 validator"),
    ("node_list", "NODE_1 and NODE_2"),
    ("node_names", "NODE_1"),
    ("nodes", "every node"),
    ("outcome", "torn writes"),
    ("percent", "99 %"),
    ("point", "before it next writes \"*\""),
    ("rate", "1 Mbit/s"),
    ("request", "GET /"),
    ("string", "\"NODE_1\""),
    ("touched", "reconfigured"),
    ("value", "metric up"),
    ("word", "defragmentation"),
];

/// A step for each phrase in the sources below `path`, and whether it is about chains.
fn steps(path: &Path) -> Vec<(String, bool)> {
    if path.is_dir() {
        let entries = fs::read_dir(path).unwrap();
        return entries
            .flat_map(|entry| steps(&entry.unwrap().path()))
            .collect();
    }
    let is_chain = path
        .parent()
        .unwrap()
        .to_str()
        .unwrap()
        .contains("steps/src/phrases/chain");
    let text = fs::read_to_string(path).unwrap();
    let phrases = text
        .lines()
        .filter_map(|line| line.split_once("expr = \"")?.1.rsplit_once('"'));
    phrases
        .map(|(phrase, _)| (sample(phrase), is_chain))
        .collect()
}

fn sample(phrase: &str) -> String {
    let words = phrase
        .split(' ')
        .map(|word| word.split('/').next().unwrap());
    let text = words
        .collect::<Vec<_>>()
        .join(" ")
        .replace(['(', ')', '\\'], "");
    SAMPLES.iter().fold(text, |text, (name, value)| {
        text.replace(&format!("{{{name}}}"), value)
    })
}

/// The problems of the check about undefined or unsupported steps. Those about the sample arguments are ignored.
fn unsupported(chain: &str, other: &str) -> Vec<String> {
    let steps = steps(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../steps/src"));
    assert!(steps.len() > 200, "only {} phrases", steps.len());
    let mut feature = "Feature: All phrases\n".to_owned();
    for (step, is_chain) in &steps {
        let app = match (is_chain, step.starts_with("I mine")) {
            (true, true) => "litecoin",
            (true, false) => chain,
            (false, _) if step.contains("defragmentation") || step.contains("delete key") => "etcd",
            (false, _) if step.contains("transactions") => "postgres",
            (false, _)
                if ["polling", "dequeuing", "logs are", "message is"]
                    .iter()
                    .any(|it| step.contains(it)) =>
            {
                "redis-sentinel"
            }
            (false, _) => other,
        };
        writeln!(
            feature,
            "Scenario: S\nGiven the application is \"{app}\"\nAnd a cluster of 3 nodes\nAnd {step}"
        )
        .unwrap();
    }
    let trellis = trellis();
    for app in ["etcd", "postgres", "redis-sentinel"] {
        trellis.ok(&["init", app]);
    }
    trellis.write("all.feature", &feature);
    let output = trellis
        .command(&["test", "--dry-run", "all.feature"])
        .output()
        .unwrap();
    let problems = String::from_utf8(output.stderr).unwrap();
    assert!(
        problems.contains(&format!("in {} scenarios", steps.len())),
        "{problems}"
    );
    let unknown = [chain, other].map(|app| format!("unknown application \"{app}\""));
    let signs = [
        "undefined",
        "not support",
        "for this step",
        "cannot run this step",
        "does not have",
        "declares no fault",
        &unknown[0],
        &unknown[1],
    ];
    let lines = problems
        .lines()
        .filter(|line| signs.iter().any(|sign| line.contains(sign)));
    lines.map(str::to_owned).collect()
}

#[test]
fn every_phrase_is_supported_by_a_shipped_application() {
    assert_eq!(unsupported("devchain", "openraft-kv"), [""; 0]);
    assert_ne!(unsupported("openraft-kv", "devchain"), [""; 0]);
}

#[test]
fn the_file_of_etcd_supports_every_phrase_about_keys_and_voters() {
    assert_eq!(unsupported("devchain", "etcd"), [""; 0]);
}

#[test]
fn every_file_of_init_passes_the_check() {
    let trellis = trellis();
    for name in [
        "devchain",
        "etcd",
        "litecoind",
        "logos",
        "mosquitto",
        "nats-server",
        "redis",
    ] {
        trellis.ok(&["init", name]);
    }
    trellis
        .call(&["test", "--dry-run", "--missing", "skip"])
        .assert(0, &["checked 8 scenarios"]);
}

#[test]
fn a_shipped_application_is_used_only_by_its_name() {
    let trellis = trellis();
    assert_steps(
        &trellis,
        "Given a cluster of 1 node",
        2,
        &["there is no application"],
    );
    trellis
        .call(&["test", "my.feature", "--app", "devchain"])
        .assert(0, &["1 passed"]);
}

#[test]
fn a_file_that_does_not_fit_its_binding_is_refused() {
    let trellis = trellis();
    for (text, expected) in [
        ("binding = 'logso'", "did you mean logos?"),
        ("binding = 'logos'", "needs the ports `http`"),
        (
            "binding = 'bitcoin'\nports = { http = 1, p2p = 2 }",
            "values.user",
        ),
    ] {
        trellis.write("apps/a.toml", &format!("image = 'i'\n{text}"));
        assert_steps(
            &trellis,
            "Given a cluster of 1 node",
            2,
            &["a.toml:2", expected],
        );
        trellis
            .call(&["up", "a"])
            .assert(2, &["a.toml:2", expected]);
    }
}

#[test]
fn a_node_without_peers_is_not_synced_to_the_local_public_chain() {
    let steps = r#"Given the application is "devchain"
        And a local public chain of 1 node with 5 blocks
        And I have user config override "initial_peers" as "[]"
        And a cluster of 1 node
        Then I wait for all nodes to be synced to the chain in 3 seconds"#;
    let trellis = trellis();
    assert_steps(
        &trellis,
        steps,
        1,
        &["at Then I wait for all nodes to be synced"],
    );
    trellis.assert_clean();
}
