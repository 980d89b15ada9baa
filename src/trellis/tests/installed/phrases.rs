//! Each phrase of the command is supported by an application that it ships.

use std::{fs, path::Path};

use super::{assert_steps, trellis};

/// The application for an example with this text; the first match counts. The other examples are for etcd, or for devchain.
const APPS: &[(&str, &str)] = &[
    ("I mine", "litecoin"),
    ("port p2p", "devchain"),
    (" old nodes", "nats-upgrade"),
    (" primary node", "postgres"),
    ("running transactions", "postgres"),
    ("sql ", "postgres"),
    ("redis-cli", "redis-sentinel"),
    (" sentinel ", "redis-sentinel"),
    (" polling ", "redis-sentinel"),
    (" dequeuing ", "redis-sentinel"),
    (" proxy ", "web"),
    (" DB", "web"),
    (" PAYMENTS ", "web"),
];

/// No shipped file declares a fault that lasts.
const LASTING_FAULT: &str = "[faults.maintenance]\ninject = 'POST /drain'\nheal = 'POST /resume'\n";

/// A scenario for each example on a page of steps, whose first block of Gherkin is the background.
fn scenarios(page: &str) -> Vec<String> {
    let default_app = if page.contains("\n# Chains\n") {
        "devchain"
    } else {
        "etcd"
    };
    let fences = page.split("```gherkin\n").skip(1);
    let mut examples = fences.map(|rest| rest.split_once("```").unwrap().0);
    let background = examples.next().unwrap();
    let scenario = |example: &str| {
        let app = APPS.iter().find(|(text, _)| example.contains(text));
        let app = app.map_or(default_app, |(_, app)| app);
        let choice = format!("Given the application is \"{app}\"\n");
        let beginning = if example.starts_with("Given the application is") {
            String::new()
        } else if example.starts_with("Given") && !example.starts_with("Given PAYMENTS") {
            choice
        } else {
            choice + background
        };
        format!("Scenario: Example\n{beginning}{example}")
    };
    examples.map(scenario).collect()
}

/// A unit test of the steps shows that each phrase has an example.
#[test]
fn the_check_accepts_the_example_of_every_phrase() {
    let reference = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/src/reference");
    let mut all = Vec::new();
    for entry in fs::read_dir(reference).unwrap().map(Result::unwrap) {
        if entry.file_name().to_string_lossy().starts_with("steps-") {
            all.extend(scenarios(&fs::read_to_string(entry.path()).unwrap()));
        }
    }
    assert!(all.len() > 300, "only {} examples", all.len());

    let trellis = trellis();
    for app in ["etcd", "nats-upgrade", "postgres", "redis-sentinel", "web"] {
        trellis.ok(&["init", app]);
    }
    let etcd = fs::read_to_string(trellis.path("apps/etcd.toml")).unwrap();
    trellis.write("apps/etcd.toml", &(etcd + LASTING_FAULT));
    trellis.write("compose.yaml", "services: { web: { image: web } }");
    trellis.write(
        "all.feature",
        &format!("Feature: Examples\n{}", all.concat()),
    );
    let mut check = trellis.command(&["test", "all.feature", "--dry-run", "--missing", "skip"]);
    // The check demands a Prometheus server, but does not ask it.
    check.env("TRELLIS_METRICS_QUERY_URL", "http://127.0.0.1:1");
    let output = check.output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{text}");
    assert!(
        text.contains(&format!("checked {} scenarios", all.len())),
        "{text}"
    );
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
fn without_an_application_the_check_has_one_problem() {
    let steps = "Given a cluster of 3 nodes\nWhen I write 10 keys";
    assert_steps(
        &trellis(),
        steps,
        2,
        &["there is no application", "1 problem in"],
    );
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
