//! Chains without wallets: ids in any notation, receipts, and load that names its transactions.

use test_support::{machine::has, trellis_command::TrellisCommand};

use crate::{assert_steps, with_file};

const COIN: &str = r#"program = "python3"
args = [
  "{{ app.dir }}/coin.py", "{{ node.http.listen }}", "{{ node.p2p.listen }}", "{{ node.data }}",
  { words = "{% for it in values.initial_peers %}{{ it }} {% endfor %}{% for it in nodes if it.index < node.index %}{{ it.p2p.address }} {% endfor %}" },
]
ports = { http = 8080, p2p = 3000 }
values = { initial_peers = [] }
error = "false"
logs = []
[phrases]
"{transaction} succeeds" = [
  "transaction {transaction} is included on NODE_1 in 30 seconds",
  "I send GET /receipts/{transaction} to NODE_1",
  "the answer has /code = 0",
]
[chain]
head = "GET /head | .id"
block = "GET /blocks/{{ id }} | {parent, height, time, transactions}"
at_height = "GET /heights/{{ height }} | .id"
peers = "GET /head | .peers"
finalized = 2
"#;
const LOAD: &str = "Given a cluster of 2 nodes
    And I keep sending POST /pay 10 times a second, and record /signature of each answer as a transaction";
const MORE: &str = "5 more transactions are final within";

fn has_python() -> bool {
    has(&["python3", "--version"], "apt-get install python3")
}

/// The stand-in, with these replacements in its application file and its program.
fn coin(changes: &[(&str, &str)]) -> TrellisCommand {
    let changed = |text: &str| {
        let replace = |text: String, (old, new): &(&str, &str)| text.replace(old, new);
        changes.iter().fold(text.to_owned(), replace)
    };
    let trellis = with_file(&changed(COIN));
    trellis.write(
        "apps/coin.py",
        &changed(include_str!("account_chains/coin.py")),
    );
    trellis
}

#[test]
fn ids_in_base58_pass_the_features_about_chains() {
    if !has_python() {
        return;
    }
    let trellis = coin(&[]);
    // A table cannot set the genesis time, or make nodes refuse each other.
    let needs_binding = |scenario: &&str| {
        scenario.contains("the chain starts") || scenario.contains("refuse each other")
    };
    for (name, feature) in [
        (
            "convergence",
            include_str!("../../../../features/chain/convergence.feature"),
        ),
        (
            "sync",
            include_str!("../../../systems/features/devchain.feature"),
        ),
    ] {
        let scenarios = feature.split("  Scenario:").filter(|it| !needs_binding(it));
        let text = scenarios.collect::<Vec<_>>().join("  Scenario:");
        let text = text.replace("\"devchain\"", "\"mine\"");
        trellis.write(&format!("features/{name}.feature"), &text);
    }
    // Each node is a Python process.
    trellis
        .call(&["test", "--concurrency", "1"])
        .assert(0, &["8 passed"]);
}

#[test]
fn a_named_transaction_is_a_value_and_an_argument() {
    if !has_python() {
        return;
    }
    let named = |route: &str, claim: &str| {
        format!(
            "Given a cluster of 1 node
            When I send POST {route} to NODE_1
            And I record /signature of the answer as transaction \"rent\"
            Then {claim}"
        )
    };
    let receipt = "\"rent\" succeeds\nWhen I send GET /receipts/{{ rent }} to NODE_1";
    assert_steps(&coin(&[]), &named("/pay", receipt), 0, &["1 passed"]);
    let reverts = coin(&[("\"code\": 0", "\"code\": 5")]);
    assert_steps(
        &reverts,
        &named("/pay", receipt),
        1,
        &["/code", "kind: violation"],
    );
    let included = "transaction \"rent\" is included on NODE_1 in 3 seconds";
    assert_steps(
        &coin(&[]),
        &named("/drop", included),
        1,
        &["in no block", "kind: violation"],
    );
    assert_steps(
        &coin(&[]),
        &named("/pay", included).replace("/signature", "/status"),
        1,
        &["check which value was recorded", "kind: inconclusive"],
    );
}

#[test]
fn an_id_is_escaped_in_a_request() {
    if !has_python() {
        return;
    }
    let trellis = coin(&[
        (
            "return \"\".join(DIGITS",
            "return \"a/b+c=\" + \"\".join(DIGITS",
        ),
        (
            "by_id.get(argument)",
            "by_id.get(urllib.parse.unquote(argument))",
        ),
    ]);
    let steps = "Given a cluster of 1 node\nThen NODE_1 is at height 3 in 30 seconds";
    assert_steps(&trellis, steps, 0, &["1 passed"]);
}

#[test]
fn a_final_transaction_of_a_load_must_survive() {
    if !has_python() {
        return;
    }
    let restarted = format!(
        "{LOAD}\nAnd {MORE} 60 seconds\nWhen I stop all nodes\nAnd I start the stopped nodes\nThen {MORE} 60 seconds"
    );
    let claim = "every node has every final transaction within";
    let kept = format!("{restarted}\nAnd {claim} 60 seconds");
    assert_steps(&coin(&[]), &kept, 0, &["1 passed"]);
    let forgets = coin(&[("KEEPS_BLOCKS = True", "KEEPS_BLOCKS = False")]);
    let lost = ["a final transaction is missing", "kind: violation"];
    assert_steps(
        &forgets,
        &format!("{restarted}\nAnd {claim} 5 seconds"),
        1,
        &lost,
    );
}

#[test]
fn a_node_that_joins_under_load_and_stays_behind_has_lost_nothing() {
    if !has_python() {
        return;
    }
    let trellis = coin(&[
        ("chain[int(argument) :]", "chain[int(argument) : -4]"),
        (
            "error = ",
            "init = ['run sleep 0.5']\nrequests.pay = 'POST /pay?{{ node.data | length }}'\nerror = ",
        ),
        ("self.path == \"/pay\"", "self.path.startswith(\"/pay\")"),
    ]);
    let load = LOAD.replace("POST /pay", "pay");
    let claims = format!(
        "Then {MORE} 60 seconds\nAnd every node has every final transaction within 30 seconds"
    );
    for steps in [
        format!("{load}\nWhen I start NODE_3\n{claims}"),
        format!(
            "{}\n{claims}",
            load.replace("2 nodes", "1 node\nAnd I start NODE_2")
        ),
    ] {
        assert_steps(&trellis, &steps, 0, &["1 passed"]);
    }
}

#[test]
fn blocks_that_come_faster_than_trellis_can_fetch_them_blame_no_node() {
    if !has_python() {
        return;
    }
    let trellis = coin(&[
        ("at_height =", "# at_height ="),
        ("finalized = 2", "finalized = 0"),
        ("time.sleep(0.2)", "time.sleep(0.02)"),
        (
            "by_id.get(argument)",
            "time.sleep(0.2) or by_id.get(argument)",
        ),
    ]);
    let steps = "Given a cluster of 1 node
        When the cluster runs for 3 seconds
        Then all nodes share the same LIB at or above height 200 in 15 seconds";
    assert_steps(
        &trellis,
        steps,
        1,
        &["kind: inconclusive", "has not kept up"],
    );
}

#[test]
fn an_id_that_is_only_a_height_is_refused() {
    if !has_python() {
        return;
    }
    let by_height = |id: &str| {
        coin(&[
            ("/head | .id", &format!("/head | {id}")),
            ("}} | .id", &format!("}}}} | {id}")),
            ("/blocks/{{ id }}", "/heights/{{ id | split('-') | first }}"),
            (
                "{parent, ",
                &format!(
                    "{{parent: ({{height: (.height - 1), id: .parent}} | if .height < 0 then null else {id} end), "
                ),
            ),
            ("{\"id\": chain[-1][\"id\"], ", "{**chain[-1], "),
        ])
    };
    let steps = "Given a cluster of 1 node\nThen NODE_1 is at height 3 in 5 seconds";
    let refusal = ["is only the number of its block"];
    assert_steps(&by_height(".height | tostring"), steps, 1, &refusal);
    let both = by_height("[.height, .id] | map(tostring) | join(\\\"-\\\")");
    assert_steps(&both, &steps.replace("5 s", "30 s"), 0, &["1 passed"]);
}

#[test]
fn a_chain_that_stops_taking_transactions_is_a_violation() {
    if !has_python() {
        return;
    }
    let trellis = coin(&[(
        "if self.path == \"/pay\":",
        "if sum(len(it['transactions']) for it in chain) < 8:",
    )]);
    let steps = format!(
        "{LOAD}\nAnd 1 more transaction is final within 60 seconds\nThen 500 more transactions are final within 3 seconds"
    );
    assert_steps(&trellis, &steps, 1, &["500 more", "kind: violation"]);
}

#[test]
fn a_load_whose_ids_no_block_lists_blames_no_node() {
    if !has_python() {
        return;
    }
    let steps = format!("{LOAD}\nThen {MORE} 3 seconds");
    for (trellis, steps, why) in [
        (
            coin(&[]),
            steps.replace("/signature", "/status"),
            "no block has listed any transaction of the load",
        ),
        (
            coin(&[]),
            steps.replace("/signature", "/hash"),
            "answered without /hash",
        ),
        (
            coin(&[("time, transactions}", "time, transactions: .txs}")]),
            steps,
            "have not been read",
        ),
    ] {
        assert_steps(&trellis, &steps, 1, &[why, "kind: inconclusive"]);
    }
}

#[test]
fn the_check_refuses_a_claim_about_transactions_that_nothing_names() {
    let steps = format!("Given a cluster of 1 node\nThen {MORE} 3 seconds");
    assert_steps(
        &coin(&[]),
        &steps,
        2,
        &["no earlier step names a transaction"],
    );
}
