//! The tables `[faults.NAME]` and `[membership]`, and templates that tell how a node starts.

use std::fs;

use test_support::machine::has_etcd;

use super::{SLEEPER, assert_steps, trellis, with_file};

/// A fault that takes effect late, one that has no effect, and one that is refused.
const FAULTS: &str = r#"
[faults.freeze]
inject = "run sh -c '(sleep 0.5; touch $0/frozen) >/dev/null 2>&1 &' {{ node.data }}"
confirm = "run test -e {{ node.data }}/frozen"
heal = "run rm {{ node.data }}/frozen"

[faults.idle]
inject = "run true"
confirm = "run false"
within = "1s"

[faults.refused]
inject = "run sh -c 'echo not the leader; exit 3'"
"#;

/// Its members are the files of a folder. Only NODE_2 changes them, and its first answer to a removal is lost.
const CLUSTER: &str = r#"
program = "sh"
args = ["-c", """cd {{ app.dir }}; mkdir -p voters; {{ "" if node.joins else "touch voters/" ~ node.name ~ ";" }}
echo joins={{ node.joins | tojson }} first={{ node.first_start | tojson }} of {{ nodes | map(attribute="name") | join(",") }} .
echo up; exec sleep 1000"""]
ready = ["log up"]
watch = { voters = 'run ls {{ app.dir }}/voters | split("\n") | map(select(. != ""))' }
replica = { voters = "voters" }

[membership]
announce = "run test {{ member.index }} -gt 0"
add = "run sh -c '[ $0 = NODE_2 ] && touch $1' {{ node.name }} {{ app.dir }}/voters/{{ member.id }}"
remove = "run sh -c '[ $0 = NODE_2 ] && rm $1; exit 1' {{ node.name }} {{ app.dir }}/voters/{{ member.id }}"
within = "3s"
"#;

#[test]
fn a_declared_fault_is_confirmed_lasts_until_it_is_healed_and_is_reported() {
    let trellis = with_file(&format!("{SLEEPER}{FAULTS}"));
    let steps = r#"Given a cluster of 2 nodes
        When I inject freeze on NODE_2
        And I run "test -e {{ node.data }}/frozen" on NODE_2
        And I heal freeze on NODE_2
        And I run "test ! -e {{ node.data }}/frozen" on NODE_2"#;
    assert_steps(&trellis, steps, 0, &["1 passed"]);
    let page = fs::read_to_string(trellis.path("target/trellis/latest/run.html")).unwrap();
    assert!(page.contains(r#""Faults":"#) && page.contains("freeze of NODE_2"));
    for (steps, code, message) in [
        ("I inject idle on NODE_1", 1, "it had no effect within 1s"),
        ("I inject refused on NODE_1", 1, "not the leader"),
        (
            "I inject freeze on NODE_1\nAnd I heal freeze on NODE_2",
            1,
            "it was not injected there",
        ),
        (
            "I inject freeze on NODE_1\nAnd I inject freeze on NODE_1",
            1,
            "it is not healed yet",
        ),
        ("I inject freez on NODE_1", 2, "did you mean freeze?"),
        (
            "I inject idle on NODE_1\nAnd I heal idle on NODE_1",
            2,
            "has no `heal`",
        ),
        (
            "I inject random member changes for 9 s",
            2,
            "need a table [membership]",
        ),
    ] {
        assert_steps(
            &trellis,
            &format!("Given a cluster of 2 nodes\nWhen {steps}"),
            code,
            &[message],
        );
    }
}

#[test]
fn members_join_leave_and_join_again_with_the_files_of_each_start() {
    let steps = r#"Given a cluster of 3 nodes
        Then NODE_1 has logged "joins=false first=true of NODE_1,NODE_2,NODE_3 ."
        When I restart NODE_1
        Then NODE_1 has logged "joins=false first=false of NODE_1,NODE_2,NODE_3 ."
        When I remove NODE_1 from the voters
        And I restart all nodes
        Then NODE_1 is stopped
        When I start NODE_4
        Then NODE_4 has logged "joins=true first=true of NODE_2,NODE_3,NODE_4 ."
        When I add NODE_4 to the voters
        And I start NODE_1
        Then NODE_1 has logged "joins=true first=true of NODE_1,NODE_2,NODE_3,NODE_4 ."
        And NODE_3 has voters = ["NODE_2", "NODE_3", "NODE_4"]"#;
    assert_steps(&with_file(CLUSTER), steps, 0, &["1 passed"]);
}

#[test]
fn an_accepted_change_that_the_voters_do_not_show_fails() {
    for (old, new, steps) in [
        ("rm $1; exit 1", "true", "I remove NODE_1 from the voters"),
        (
            "touch $1",
            "true",
            "I start NODE_4\nAnd I add NODE_4 to the voters",
        ),
    ] {
        let steps = format!("Given a cluster of 3 nodes\nWhen {steps}");
        assert_steps(
            &with_file(&CLUSTER.replace(old, new)),
            &steps,
            1,
            &["do not show the change for the id \"NODE_"],
        );
    }
}

#[test]
fn voters_with_ids_of_another_form_confirm_no_removal() {
    let file = CLUSTER
        .replace("rm $1; exit 1", "true")
        .replace("touch voters/", "touch voters/x");
    let steps = "Given a cluster of 3 nodes\nWhen I remove NODE_1 from the voters";
    assert_steps(
        &with_file(&file),
        steps,
        1,
        &["they must list the values of `replica.id`"],
    );
}

#[test]
fn a_member_is_asked_to_remove_itself_if_no_other_one_does() {
    let steps = "Given a cluster of 3 nodes\nWhen I remove NODE_2 from the voters";
    assert_steps(&with_file(CLUSTER), steps, 0, &["1 passed"]);
}

#[test]
fn mistakes_in_the_tables_are_refused() {
    for (table, message) in [
        (
            "[membership]\nremove = 'run x {{ member.name }}'",
            "missing key `add`",
        ),
        (
            "[membership]\nadd = 'run x {{ node.name }}'\nremove = 'run x {{ member.name }}'",
            "does not use `member`",
        ),
        (
            "[membership]\nannounce = 'run x {{ member.id }}'\nremove = 'run x {{ member.id }}'",
            "mine.toml:5",
        ),
        (
            "[faults.a]\ninject = 'run x {{ member.name }}'",
            "unknown variable `member.name`",
        ),
        (
            "[faults.'a b']\ninject = 'run x'",
            "cannot be the name of a fault",
        ),
        ("[faults.a]\nheal = 'run x'", "inject"),
    ] {
        assert_steps(
            &with_file(&format!("{SLEEPER}{table}")),
            "Given a cluster of 1 node",
            2,
            &[message],
        );
    }
}

#[test]
fn etcd_stays_linearizable_while_its_members_change() {
    if !has_etcd() {
        return;
    }
    let trellis = trellis().without_root();
    trellis.ok(&["init", "etcd"]);
    trellis.write_scenario(
        "Given a cluster of 3 nodes
        And 6 clients keep reading and writing 2 keys
        When I start NODE_4
        And I add NODE_4 to the voters
        Then 4 nodes have a vote within 30 seconds
        When I remove the leader from the voters
        Then 3 nodes have a vote within 30 seconds
        When I inject random member changes and declared faults for 1 second
        Then 3 nodes have a vote within 30 seconds
        And the history is linearizable
        And no acknowledged write is lost",
    );
    let runs = super::number("TRELLIS_TEST_ROUNDS")
        .unwrap_or(1)
        .to_string();
    let printed = trellis.call(&["test", "features/a.feature", "--repeat", &runs]);
    printed.assert(0, &["1 passed, 0 failed"]);
}

#[test]
fn a_port_in_rust_changes_its_members_by_the_same_steps() {
    let steps = r#"Given the application is "openraft-kv"
        And a cluster of 3 nodes
        And I keep writing
        When I remove the leader from the voters
        Then 2 nodes have a vote within 30 seconds
        When I wipe the data of the former leader
        And I start the former leader
        And I add the former leader to the voters
        Then 3 nodes have a vote within 30 seconds
        And no acknowledged write is lost"#;
    assert_steps(&trellis(), steps, 0, &["1 passed"]);
}
