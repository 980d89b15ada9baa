//! Steps about leaders and keys on a system that only a file describes: true claims pass, and false ones fail.

use test_support::machine::has;

use super::{assert_steps, trellis};

const NO_ROLE: (&str, &str) = ("roles =", "# roles =");
const DETACHED: (&str, &str) = ("detached = 0", "detached = 2");

/// Runs `steps` on two nodes of `redis.toml` with these replacements.
#[track_caller]
fn check(edits: &[(&str, &str)], steps: &str, code: i32, expected: &str) {
    if !has(
        &["redis-server", "--version"],
        "apt-get install redis-server",
    ) {
        return;
    }
    let file = include_str!("redis.toml").to_owned();
    let trellis = trellis();
    trellis.write(
        "apps/redis.toml",
        &edits
            .iter()
            .fold(file, |file, (old, new)| file.replace(old, new)),
    );
    assert_steps(
        &trellis,
        &format!("Given a cluster of 2 nodes\n{steps}"),
        code,
        &[expected],
    );
}

#[test]
fn a_role_and_a_client_are_enough() {
    let steps = r#"Then the nodes agree on a leader within 15 seconds
        When I write "it's $HOME | {{ key }}" to key "a b"
        Then key "a b" reads "it's $HOME | {{ key }}" on the leader
        And no acknowledged write is lost
        When I kill the leader
        Then no leader is agreed on within 15 seconds
        And writes are refused within 15 seconds"#;
    check(&[], steps, 0, "1 passed");
}

#[test]
fn keys_need_no_leader() {
    let steps = "When I write 3 keys\nThen every node has every acknowledged write within";
    check(&[NO_ROLE], &format!("{steps} 30 seconds"), 0, "1 passed");
    check(
        &[NO_ROLE, DETACHED],
        &format!("{steps} 3 seconds"),
        1,
        "writes are not on NODE_",
    );
}

#[test]
fn false_claims_fail() {
    let lost = "When I write 3 keys\nAnd I kill NODE_1\nAnd I start NODE_1\nThen no acknowledged write is lost";
    check(&[], lost, 1, "3 of 3 acknowledged writes are not on NODE_1");
    check(
        &[],
        "Then writes are refused within 15 seconds",
        1,
        "NODE_1 acknowledged a write",
    );
    check(
        &[],
        r#"Then key "a" reads "" on NODE_1"#,
        1,
        "reads nothing",
    );
    check(
        &[DETACHED],
        "Then the nodes agree on a leader within 3 seconds",
        1,
        "NODE_2: leader",
    );
}

#[test]
fn a_refusal_with_exit_code_0_is_no_acknowledgement() {
    check(
        &[(" -e ", " ")],
        "When I kill NODE_1\nThen writes are accepted within 3 seconds",
        1,
        "READONLY",
    );
}

#[test]
fn a_misspelt_or_unanswered_role_does_not_prove_that_there_is_no_leader() {
    let step = "Then no leader is agreed on within 3 seconds";
    check(
        &[("info/role", "info/rol")],
        step,
        1,
        "no node has reported info/rol",
    );
    check(
        &[("run redis-cli -u", "run false")],
        step,
        1,
        "NODE_1: no answer",
    );
}

#[test]
fn a_step_without_evidence_in_the_file_is_refused() {
    check(&[NO_ROLE], "When I kill the leader", 2, "`roles.leader`");
    check(
        &[NO_ROLE],
        "Then no leader is agreed on within 1 second",
        2,
        "`roles.leader`",
    );
    check(
        &[],
        "Then NODE_2 follows the leader within 1 second",
        2,
        "`replica.leader`",
    );
    check(
        &[],
        "Then NODE_2 has caught up within 1 second",
        2,
        "`replica.applied`",
    );
    check(
        &[],
        "Then 2 nodes have a vote within 1 second",
        2,
        "`replica.voters`",
    );
}

#[test]
fn neither_a_role_that_never_matched_nor_two_leaders_count_as_no_leader() {
    let step = "Then no leader is agreed on within 3 seconds";
    check(
        &[("= master", "= Master")],
        step,
        1,
        "no leader was ever seen",
    );
    let promote = r#"Given the nodes agree on a leader within 15 seconds
        When I run "redis-cli -p {{ node.client.port }} replicaof no one" on NODE_2"#;
    check(&[], &format!("{promote}\n{step}"), 1, "NODE_2: leader");
}

#[test]
fn a_stored_write_is_not_refused() {
    let (step, wrong) = (
        "Then writes are refused within 15 seconds",
        ("READONLY", "OK"),
    );
    check(
        &[wrong],
        step,
        1,
        "NODE_1 refused a write, but has stored it",
    );
    let filter = ("{{ value }}", "{{ value }} | length == 2");
    check(&[wrong, filter], step, 1, "NODE_1 acknowledged a write");
}

#[test]
fn a_digest_of_missing_fields_proves_nothing() {
    let watch = (
        "watch = {",
        "replica.digest = 'data'\nwatch = { data = 'run echo {} | [.hsh]',",
    );
    check(
        &[watch],
        "Then NODE_2 has caught up within 3 seconds",
        1,
        "data is [missing]",
    );
}

#[test]
fn naming_the_new_leader_does_not_change_the_former_one() {
    if !test_support::machine::has_etcd() {
        return;
    }
    let trellis = trellis();
    trellis.ok(&["init", "etcd"]);
    let steps = "Given a cluster of 3 nodes\nWhen I kill the leader
        Then another leader is agreed on within 30 seconds
        And the leader is running\nAnd the former leader is stopped
        And another leader is agreed on within 1 second";
    let parts = ["✔ And the former leader is stopped", "waited 1s"];
    assert_steps(&trellis, steps, 1, &parts);
}
