//! litecoind through a `[chain]` table alone, and through its binding in Rust.

use std::fs;

use test_support::{machine::has, trellis_command::Printed};

use super::trellis;

/// For the user `trellis` and the password `secret`.
const AUTHORIZATION: &str = "Basic dHJlbGxpczpzZWNyZXQ=";
const REQUESTS: [(&str, &str); 5] = [
    ("head", "getbestblockhash"),
    ("at_height", "getblockhash [{{ height }}]"),
    (
        "block",
        r#"getblock ["{{ id }}"] | {parent: .previousblockhash, height, transactions: .tx}"#,
    ),
    ("peers", "getconnectioncount"),
    (
        "mine",
        r#"generatetodescriptor [{{ count }}, "raw(5{{ node.index }})"]"#,
    ),
];

const FEATURE: &str = r#"Feature: The same verdicts
  Rule: Two nodes
    Background:
      Given the cluster uses cryptarchia security parameter 3
      And a cluster of 2 nodes
      And requests carry these headers:
        | header        | value         |
        | Authorization | AUTHORIZATION |
      When I mine 10 blocks on NODE_1
      Then all nodes have at least 10 blocks and converged to within 0 blocks in 60 seconds
      And all nodes share the same LIB at or above height 7 in 30 seconds
      And NODE_1 has at least 1 peers within 30 seconds
      And I record the tip of NODE_1 as "old"

    Scenario: A reorg above the final block, and a claim that is false
      When I send rpc getblockhash [8] to NODE_2
      And I record / of the answer as "id"
      And I send rpc invalidateblock ["{{ id }}"] to NODE_2
      And I mine 4 blocks on NODE_2
      Then NODE_1 leaves the recorded block "old" in a reorg of at least 3 blocks in 60 seconds
      And NODE_1 is exactly at height 11
      And NODE_1 has its LIB at or above height 9

    Scenario: A reorg of the final block
      When I send rpc getblockhash [7] to NODE_2
      And I record / of the answer as "id"
      And I send rpc invalidateblock ["{{ id }}"] to NODE_2
      And I mine 1 blocks on NODE_2

  Rule: A public chain
    Scenario: A node syncs
      Given a local public chain of 1 node with 10 blocks
      And a cluster of 1 node
      Then I wait for all nodes to be synced to the chain in 60 seconds
"#;

/// The shipped file, with a `[chain]` table instead of its binding.
fn without_binding(file: &str) -> String {
    let peers = "{% for it in nodes if it.name != node.name %}
addnode={{ it.p2p.address }}
{% endfor %}
{% for address in values.initial_peers %}";
    let file = file
        .replace(
            "binding = \"bitcoin\"",
            "ready = ['log init message: Done loading']",
        )
        .replace(
            r#"user = "", password = "", peers"#,
            r#"user = "trellis", password = "secret", initial_peers"#,
        )
        .replace("{% for address in values.peers %}", peers);
    let entries = REQUESTS.map(|(key, request)| {
        format!(
            "{key} = {{ request = 'rpc {request}', headers.Authorization = '{AUTHORIZATION}' }}"
        )
    });
    format!("{file}\n[chain]\nfinalized = 100\n{}", entries.join("\n"))
}

#[test]
fn a_chain_table_gives_the_verdicts_of_the_binding() {
    if !has(&["litecoind", "--version"], "apt-get install litecoind") {
        return;
    }
    let trellis = trellis().in_awkward_folder();
    trellis.ok(&["init", "litecoin"]);
    let file = fs::read_to_string(trellis.path("apps/litecoin.toml")).unwrap();
    trellis.write("apps/described.toml", &without_binding(&file));
    trellis.write(
        "my.feature",
        &FEATURE.replace("AUTHORIZATION", AUTHORIZATION),
    );
    for app in ["described", "litecoin"] {
        let mut command = trellis.command(&["test", "--app", app, "my.feature"]);
        let output = command.env("TRELLIS_BITCOIN_PASSWORD", "secret").output();
        let expected = [
            "1 passed, 2 failed",
            "(height 8), below height 9",
            "a final block was replaced: NODE_2 reported",
            "(height 7) as final",
        ];
        Printed::from(output.unwrap()).assert(1, &expected);
    }
}
