//! The binding for real Logos nodes, rehearsed on devchain.

mod releases;

use std::{fs, path::Path};

use test_support::{
    machine::{has_docker, is_selected},
    trellis_command::TrellisCommand,
};

use crate::{assert_steps, trellis};

const REHEARSAL: &str = "Given the application is \"logos-rehearsal\"";
const ALICE: &str = "And the genesis block has the following wallet resources:
    | account_index | token_count | token_amount |
    | 1             | 1           | 5000         |
    And I start nodes with wallet resources:
    | node_name | account_index | wallet_name | connected_to |
    | NODE_1    | 1             | ALICE       |              |";
const PAYS: &str =
    "When I send 1 transactions of 70 LGO each from wallet \"ALICE\" to wallet \"NODE_1_WALLET\"
    Then wallet \"NODE_1_WALLET\" has exactly 1000070 LGO in 30 seconds
    And wallet \"ALICE\" has exactly 4096 LGO in 30 seconds";
/// A deployment file with eras. Its genesis block must be replaced as a whole.
const WITH_ERAS: &str = "eras:
  0: !include era/0.yaml
genesis_block:
  header:
    body_root: '00'
  transactions:
  - mantle_tx:
      ops:
      - opcode: 32
";
const ERA: &str = "!V1
cryptarchia:
  security_param: 1000
  slot_activation_coeff: { numerator: 1, denominator: 10 }
time:
  slot_duration: 10ms
";

/// Writes the application `file` as `apps/mine.toml`, run by devchain.
fn write_for_devchain(trellis: &TrellisCommand, file: &str) {
    let program = env!("CARGO_BIN_EXE_trellis");
    let program = format!("{program:?}\nenv = {{ TRELLIS_RUN_AS = 'devchain' }}");
    let file = file
        .replace("\"logos-blockchain-node\"", &program)
        .replace("\"3000/udp\"", "3000");
    trellis.write("apps/mine.toml", &file);
}

/// A project whose application `mine` is the file of `trellis init logos` with `new` in place of `old`, for a release with eras.
fn initialised(old: &str, new: &str) -> TrellisCommand {
    let trellis = trellis();
    trellis.ok(&["init", "logos"]);
    let file = fs::read_to_string(trellis.path("apps/logos.toml")).unwrap();
    assert!(file.contains(old), "{old}");
    write_for_devchain(&trellis, &file.replace(old, new));
    trellis.write("apps/logos-deployment.yaml", WITH_ERAS);
    trellis.write("apps/era/0.yaml", ERA);
    trellis
}

#[test]
fn steps_change_the_parameters_of_the_first_era_and_any_path_of_init_config() {
    let trellis = initialised("", "");
    trellis.write("apps/era/0.yaml", &ERA.replace("10ms", "600s"));
    let steps = "Given the application is \"mine\"
        And the cluster uses cryptarchia security parameter 2
        And I have deployment config override \"time.slot_duration\" as \"seconds(0.01)\"
        And I have user config override \"cryptarchia.service.bootstrap.force_bootstrap\" as \"true\"
        And a cluster of 1 node
        Then all nodes share the same LIB at or above height 2 in 30 seconds";
    assert_steps(&trellis, steps, 0, &["1 passed"]);
}

#[test]
fn files_that_the_node_would_refuse_fail_the_check() {
    let refused = |trellis: &TrellisCommand, step: &str, why: &str| {
        let steps = format!("Given the application is \"mine\"\n{step}\nAnd a cluster of 1 node");
        assert_steps(trellis, &steps, 2, &[why, "nothing was started"]);
    };
    let misspelt = initialised("base_folder:", "base_foldr:");
    refused(&misspelt, "", "unknown key state.base_foldr");
    let silent = initialised("node_config_args = [", "node_config_args = ['--help']\n# [");
    refused(&silent, "", "did not write node.yaml");

    let trellis = initialised("", "");
    for step in [
        "And I have user config override \"cryptarchia.service.bootstrap.force_bootstrap\" as \"soon\"",
        "And I have deployment config override \"time.slot_duration\" as \"soon\"",
    ] {
        refused(&trellis, step, "the node refuses its files");
    }
    let deployment = "apps/logos-deployment.yaml";
    trellis.write(deployment, &WITH_ERAS.replace("body_root", "block_root"));
    refused(&trellis, "", "Logos 0.3.0 or later");
    trellis.write(deployment, "eras: !include logos-deployment.yaml");
    refused(&trellis, "", "more than 8 levels");
    fs::remove_file(trellis.path(deployment)).unwrap();
    refused(&trellis, "", "set values.release_deployment");
}

#[test]
fn the_wallet_features_of_devchain_pass() {
    if !is_selected() {
        return;
    }
    let trellis = trellis().without_root();
    let features = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../features/chain");
    for name in ["funding", "mempool", "transactions", "workloads"] {
        let text = fs::read_to_string(features.join(format!("{name}.feature"))).unwrap();
        let text = text.replace("\"devchain\"", "\"logos-rehearsal\"");
        trellis.write(&format!("features/{name}.feature"), &text);
    }
    trellis
        .call(&["test", "--tags", "@wallets"])
        .assert(0, &["17 passed"]);
}

#[test]
fn steps_that_can_only_fail_are_refused_by_the_check() {
    let trellis = trellis();
    for (steps, why) in [
        (
            "And we join an external network",
            "give it the file of the network",
        ),
        (
            "And a cluster of 1 node\nWhen I mine 1 blocks on NODE_1",
            "make blocks by themselves",
        ),
        (
            "And a cluster of 2 nodes\nAnd all nodes accept each other as peers again",
            "cannot refuse peers",
        ),
        (
            "And topology has 1 validators\nAnd transactions rate is 1 per block using 10000 users\nAnd run duration is 1 seconds\nWhen run scenario",
            "this one needs 10002",
        ),
        (
            "And a cluster of 1 node\nThen all transactions with prefix \"T\" are finalized on NODE_1 in 1 s",
            "unknown transaction \"T..\"",
        ),
    ] {
        assert_steps(&trellis, &format!("{REHEARSAL}\n{steps}"), 2, &[why]);
    }
    let file = "binding = 'logos'\nprogram = 'sh'\nargs = ['{{ node.http.port }}', '{{ node.p2p.port }}']\nports = { http = 1, p2p = 2 }";
    trellis.write("apps/mine.toml", file);
    let steps = format!(
        "Given the application is \"mine\"\n{ALICE}\nThen wallet \"ALICE\" has 1 or more LGO in 1 s"
    );
    assert_steps(
        &trellis,
        &steps,
        2,
        &["cannot fund wallets", "its nodes get no keys"],
    );
}

#[test]
fn keys_come_from_the_file_or_from_a_command_that_must_make_some() {
    let steps = format!("Given the application is \"mine\"\n{ALICE}\n{PAYS}");
    let listed = |numbers: &[u8]| {
        let pairs = numbers.iter();
        let pairs = pairs.map(|n| format!("{{ public = '{n:064}', secret = '{n:064}' }}"));
        format!("key_pairs = [{}]", pairs.collect::<Vec<_>>().join(", "))
    };
    for (keys, code, expected) in [
        (listed(&[1, 2, 3]), 0, "1 passed"),
        (listed(&[1, 2]), 0, "1 passed"),
        (listed(&[1, 2, 1]), 2, "entry 3 of values.key_pairs"),
        ("key_args = ['--help']".to_owned(), 2, "made no new key"),
        (
            "key_args = ['--hlep']".to_owned(),
            2,
            "cannot make keys with",
        ),
    ] {
        let trellis = initialised("[values]", &format!("[values]\n{keys}"));
        assert_steps(&trellis, &steps, code, &[expected]);
    }
}

#[test]
fn phrases_without_an_effect_say_so_on_the_screen_and_in_the_report() {
    let trellis = trellis();
    trellis.write_scenario(&format!(
        "Given the application is \"devchain\"
        And the first 1 nodes are declared as blend providers
        And the cluster uses cryptarchia security parameter 1
        {ALICE}
        When I perform 1 stress continuous cycles with 1 transactions of 1 LGO to the next user wallet with 2 epochs headroom"
    ));
    let notes = [
        "Blend providers has no effect",
        "headroom for fees has no effect",
    ];
    trellis.call(&["test"]).assert(0, &notes);
    let report = fs::read_to_string(trellis.path("target/trellis/latest/run.html")).unwrap();
    assert!(notes.iter().all(|note| report.contains(note)));
}

#[test]
fn headroom_pays_for_storage_at_a_higher_price() {
    // A payment with change has 244 bytes, and the price goes from 1 to 3.
    let steps = format!(
        "{REHEARSAL}\nAnd the cluster uses cryptarchia security parameter 1\n{ALICE}
        When I perform 1 stress continuous cycles with 1 transactions of 1 LGO to the next user wallet with 2 epochs headroom
        Then wallet \"ALICE\" has exactly {} LGO in 30 seconds
        When I perform continuous transactions on user wallets with 1 coin split outputs of 1 LGO, 0 transactions of 1 LGO each for 1 cycles and timeout of 60 seconds with 2 epochs headroom
        Then wallet \"ALICE\" has exactly {} LGO in 30 seconds",
        5000 - (590 + 3 * 244),
        5000 - 2 * (590 + 3 * 244)
    );
    assert_steps(&trellis(), &steps, 0, &[]);
}

#[test]
fn steps_see_generated_values_and_messages_hide_the_secret_ones() {
    let steps = r#"And a cluster of 1 node
        When I send GET /wallet/{{ values.funding_key }}/balance to NODE_1
        Then the answer has /balance = 1000000
        When I run "echo keys {{ values.node_key }} {{ values.zk_keys[0].secret }}" on NODE_1
        Then the answer is "none""#;
    assert_steps(
        &trellis(),
        &format!("{REHEARSAL}\n{steps}"),
        1,
        &["keys *** ***"],
    );
}

#[test]
fn init_selects_the_meanings_of_logos_qa_which_are_not_the_default() {
    let start = format!(
        "{REHEARSAL}\nAnd the cluster uses cryptarchia security parameter 9999\n{ALICE}\n| NODE_1 | 2 | BOB | |\n{PAYS}"
    );
    let settled = "Then wallet \"ALICE\" has all submitted transactions settled in";
    assert_steps(
        &trellis(),
        &format!("{start}\n{settled} 1 s"),
        1,
        &["not settled:"],
    );
    let steps = format!(
        r#"{start}
        {settled} 30 s
        When I drain all node "NODE_1" wallets into "BOB"
        And I send GET /mempool/view to NODE_1
        Then the answer is "[]"
        And wallet "ALICE" has exactly 4096 LGO in 30 seconds
        When I perform 1 stress continuous cycles with 1 transactions of 1 LGO to the next user wallet
        Then wallet "ALICE" has all submitted transactions finalized in 1 s"#
    );
    assert_steps(&initialised("", ""), &steps, 1, &["not finalized:"]);
}

#[test]
fn the_genesis_block_has_the_address_of_a_provider_that_starts_later() {
    let steps = r#"And I have a cluster with capacity of 3 nodes
        And the first 2 nodes are declared as blend providers
        And I start NODE_3
        And I start peer NODE_1 connected to NODE_3
        And I start peer NODE_2 connected to NODE_3
        When I run "grep -o {{ node.blend.port }}/quic-v1.*{{ values.node_key_id }}.*{{ values.leader_key }} {{ node.files }}/deployment.yaml" on NODE_2
        Then the answer contains "provider_id"
        And all nodes have at least 3 blocks and converged to within 2 blocks in 60 seconds"#;
    assert_steps(
        &trellis(),
        &format!("{REHEARSAL}\n{steps}"),
        0,
        &["1 passed"],
    );
}

#[test]
fn founders_go_online_and_each_gets_the_time_of_its_own_clock_during_a_partition() {
    let steps = r#"Given the application is "mine"
        And we use IBD peers
        And all peers must be mode online after startup in 30 seconds
        And a cluster of 2 nodes
        When I isolate NODE_2
        And the clock of NODE_2 is 10 hours ahead
        Then NODE_2 has time/current_slot >= 3600000 within 30 seconds
        And NODE_1 has time/current_slot < 3600000 within 30 seconds
        When I correct the clock of NODE_2
        Then for 2 seconds, NODE_2 has time/current_slot >= 3600000"#;
    let trellis = initialised("ready = []", "ready = []\nwatch.time = 'GET /time/info'");
    assert_steps(&trellis, steps, 0, &["1 passed"]);
}

#[test]
fn containers_get_the_time_of_their_own_clocks() {
    if !has_docker() {
        return;
    }
    let trellis = trellis();
    trellis.write_scenario(&format!(
        "{REHEARSAL}
        And a cluster of 2 nodes
        When I pause NODE_2
        And I resume NODE_2
        And the clock of NODE_2 is 10 hours ahead
        And the cluster runs for 5 seconds
        And I send GET /time/info to NODE_2
        Then the answer has /current_slot >= 36000"
    ));
    let printed = trellis.call(&["test", "--on", "docker", "--build-images"]);
    printed.assert(0, &["1 passed"]);
}

#[test]
fn outputs_beyond_the_genesis_block_are_paid_before_the_next_step() {
    let steps = format!(
        r#"{REHEARSAL}
        And the cluster uses cryptarchia security parameter 9999
        {}
        When I send GET /mempool/view to NODE_1
        Then the answer is "[]"
        And wallet "ALICE" has exactly 600 outputs and 3000000 LGO in 30 seconds
        And wallet "NODE_1_WALLET" has exactly 1000000 LGO in 30 seconds
        And gas prices on node "NODE_1" at the genesis block equal the genesis gas prices"#,
        ALICE.replace("| 1           | 5000", "| 600 | 5000")
    );
    assert_steps(&trellis(), &steps, 0, &["1 passed"]);
}

#[test]
fn at_the_pace_of_a_real_chain_payments_a_drain_and_liveness_pass() {
    if !is_selected() {
        return;
    }
    let trellis = initialised("", "");
    let era = ERA
        .replace("10ms", "1s")
        .replace("denominator: 10", "denominator: 20");
    trellis.write("apps/era/0.yaml", &era);
    let feature = format!(
        r#"Feature: A block every 20 seconds
          Scenario: Payments and a drain
            Given the application is "mine"
            {ALICE}
            When I send 3 transactions of 70 LGO each from wallet "ALICE" to wallet "NODE_1_WALLET"
            Then wallet "ALICE" has all submitted transactions settled in 280 seconds
            When I drain wallet "ALICE" into "NODE_1_WALLET"
            Then wallet "ALICE" has exactly 0 outputs in 10 seconds
          Scenario: Liveness
            Given the application is "mine"
            And topology has 2 validators
            And run duration is 30 seconds
            And wallets total funds is 1000000000 split across 500 users
            And transactions rate is 1 per block
            And expect consensus liveness
            When run scenario
            Then scenario should succeed"#
    );
    trellis.write("slow.feature", &feature);
    trellis
        .call(&["test", "slow.feature"])
        .assert(0, &["2 passed"]);
}

#[test]
fn a_node_pays_from_pending_change_only_when_it_is_asked_again() {
    let fund = r#"And a cluster of 1 node
        When I fund 2 transactions paying 5 LGO from NODE_1 wallet to wallet "NODE_1_WALLET" retrying every 1 seconds for"#;
    assert_steps(
        &trellis(),
        &format!("{REHEARSAL}\n{fund} 60 seconds each as prefix \"P\""),
        0,
        &["1 passed"],
    );
    let halted = "And the cluster uses prolonged bootstrap period of 3600 seconds";
    assert_steps(
        &trellis(),
        &format!("{REHEARSAL}\n{halted}\n{fund} 1 seconds each as prefix \"P\""),
        1,
        &["\"P_2\"", "available=0"],
    );
}

#[test]
fn the_wait_for_free_nodes_does_not_count_towards_the_genesis_time() {
    let trellis = trellis();
    let scenario = format!(
        "{REHEARSAL}\nAnd the chain starts 60 seconds from now\nAnd a cluster of 1 node\nWhen I send GET /time/info to NODE_1\nAnd the cluster runs for 3 seconds\nThen the answer is \"shown\""
    );
    trellis.write(
        "two.feature",
        &format!("Feature: F\nScenario: A\n{scenario}\nScenario: B\n{scenario}"),
    );
    let printed = trellis.call(&["test", "two.feature", "--nodes", "1"]);
    let times = printed
        .out
        .split(r#"genesis_time_unix_ms\":"#)
        .skip(1)
        .map(|it| it[..13].parse::<u64>().unwrap());
    let times: Vec<u64> = times.collect();
    assert!(
        times.iter().any(|it| it.abs_diff(times[0]) >= 3000),
        "{printed:?}"
    );
}

#[test]
fn a_payment_that_a_node_funds_encumbers_its_wallet() {
    let fund = "When I fund a transaction paying 5 LGO from NODE_1 wallet to wallet 'ALICE' as 'p'";
    let pending = format!(
        "{REHEARSAL}\nAnd the chain starts 600 seconds from now\n{ALICE}\n{fund}
        Then wallet 'NODE_1_WALLET' has exactly 1 encumbered outputs in 30 seconds"
    );
    let drained = format!(
        "{REHEARSAL}\n{ALICE}\n{fund}
        And I drain wallet 'NODE_1_WALLET' into 'ALICE'
        Then wallet 'NODE_1_WALLET' has exactly 0 LGO in 30 seconds
        And wallet 'ALICE' has exactly 3 outputs in 30 seconds"
    );
    for steps in [pending, drained] {
        assert_steps(&trellis(), &steps, 0, &["1 passed"]);
    }
}

#[test]
fn no_wallet_is_read_at_a_genesis_block_that_lacks_its_funds() {
    let steps = format!(
        "{REHEARSAL}\nAnd I have a cluster with capacity of 2 nodes\n{}
        | NODE_2 | 2 | BOB | |
        Then wallet 'ALICE' has 299 or less outputs in 5 seconds",
        ALICE.replace("1           | 5000", "300 | 5000")
    );
    assert_steps(
        &trellis(),
        &steps,
        1,
        &["inconclusive", "share only the genesis block"],
    );
}

#[test]
fn a_rehearsal_has_the_phrases_of_the_project() {
    let trellis = trellis();
    trellis.fails(&["init", "logos-rehearsal"], 2, &["needs no file"]);
    trellis.ok(&["init", "logos"]);
    let file = fs::read_to_string(trellis.path("apps/logos.toml")).unwrap();
    let phrases = r#"
        [requests]
        info = "GET /cryptarchia/info"
        [phrases]
        "{node} has grown" = ["{node} is at height 2 in 60 seconds", "I send info to {node}"]"#;
    trellis.write("apps/logos.toml", &(file + phrases));
    trellis.write_scenario("Given a cluster of 1 node\nThen NODE_1 has grown");
    fs::remove_file(trellis.path("features/logos.feature")).unwrap();
    let printed = trellis.call(&["test", "--app", "logos-rehearsal"]);
    printed.assert(0, &["1 passed"]);
}
