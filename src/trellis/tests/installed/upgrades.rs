//! An upgrade applies every part of the new kind, or is refused.

use super::{assert_steps, with_file};

const VERSIONS: &str = r#"
program = "sh"
args = ["-c", "echo up with $(cat $0/format $0/notes); exec sleep 1000", "{{ node.data }}"]
ready = ["log up"]
values = { format = "f1" }
files = { "{{ node.data }}/format" = "{{ values.format }}", "{{ node.data }}/notes" = "" }
watch.notes = "run cat {{ node.data }}/notes"
roles.first = "notes = mine"

[kinds.old]

[kinds.twin]
values = { format = "f1" }

[kinds.new]
values = { format = "f2" }
setup = ["run sh -c 'echo +migrated >>$0/notes' {{ node.data }}"]

[kinds.unmigrated]
setup = ["run false"]

[kinds.seeded]
init = ["run touch {{ node.data }}/seed"]
"#;

const OLD: &str = r#"Given a cluster of 2 old nodes
    When I run "sh -c 'printf mine >$0/notes' {{ node.data }}" on NODE_1"#;

#[test]
fn changed_data_files_are_written_and_the_setup_runs_once() {
    let trellis = with_file(VERSIONS);
    let steps = format!(
        r#"{OLD}
        When I restart NODE_1 as "new"
        Then NODE_1 has logged "up with f2mine"
        When I restart all nodes one after the other as "new"
        Then every node has logged "up with f2"
        And NODE_1 has notes = "mine+migrated"
        When I run "test ! -s {{{{ node.data }}}}/notes" on NODE_2
        And I stop NODE_2
        And I start NODE_2 as new"#
    );
    assert_steps(&trellis, &steps, 0, &[]);
    let steps = format!("{OLD}\nWhen I restart NODE_2 as \"unmigrated\"");
    assert_steps(&trellis, &steps, 1, &["`run false` on NODE_2"]);
}

#[test]
fn an_upgrade_that_would_change_nothing_or_skip_init_is_refused() {
    let trellis = with_file(VERSIONS);
    let all = "I restart all nodes one after the other as";
    for (steps, code, message) in [
        ("I restart NODE_1 as old", 2, "has that kind already"),
        (&format!("{all} twin"), 2, "has the same fields"),
        (&format!("{all} new\nAnd {all} new"), 2, "that kind already"),
        (
            "I stop NODE_1\nAnd I start NODE_1 as twin",
            2,
            "same fields",
        ),
        (&format!("{all} seeded"), 2, "of its `init`"),
        // Only the run knows which node has a role.
        ("I restart the first node as twin", 1, "has the same fields"),
    ] {
        assert_steps(&trellis, &format!("{OLD}\nWhen {steps}"), code, &[message]);
    }
}

/// The new release renames a key of its configuration, and brings the script that converts it.
const RELEASES: &str = r#"
program = "sh"
args = ["-c", "echo up with $(cat $0/node.yaml $1/journal) end; exec sleep 1000", "{{ node.files }}", "{{ node.data }}"]
ready = ["log up"]
files = { "node.yaml" = "size: 1", "{{ node.data }}/journal" = "" }

[kinds.new]
files = { "node.yaml" = "limit: 9", "convert" = "sed s/size/limit/ $1", "{{ node.data }}/journal" = "" }
migrate = [
  "run sh -c 'echo migrated >>$0/journal' {{ node.data }}",
  { file = "node.yaml", command = "run sh {{ node.files }}/convert {{ node.files }}/node.yaml" },
]

[kinds.broken]
migrate = ["run sh -c 'echo unknown $0; exit 3' format"]
"#;

#[test]
fn an_upgrade_migrates_the_files_and_the_data_of_each_node_once() {
    let steps = r#"Given I have user config override "size" as "5"
        And a cluster of 2 nodes
        When I restart NODE_1 as "new"
        And I restart all nodes one after the other as "new"
        Then every node has logged "up with limit: 5 migrated end"
        When I run "sh -c 'echo $(cat $0/node.yaml $1/journal)' {{ node.files }} {{ node.data }}" on NODE_1
        Then the answer is "limit: 5 migrated"
        Scenario: A new node has nothing to migrate
        Given a cluster of 1 new node
        Then NODE_1 has logged "up with limit: 9 end""#;
    assert_steps(&with_file(RELEASES), steps, 0, &["2 passed"]);
}

#[test]
fn the_end_of_a_migrated_node_is_still_noticed() {
    let file = RELEASES.replace(
        "exec sleep 1000",
        "until test -e $1/end; do sleep 0.1; done",
    );
    let steps = r#"Given a cluster of 1 node
        When I restart NODE_1 as "new"
        And I run "touch {{ node.data }}/end" on NODE_1
        Then NODE_1 ends by itself within 30 seconds"#;
    assert_steps(&with_file(&file), steps, 0, &["1 passed"]);
}

#[test]
fn a_migration_that_fails_or_cannot_run_is_reported() {
    let steps = "Given a cluster of 1 node\nWhen I restart NODE_1 as broken";
    let parts = [
        "cannot migrate NODE_1",
        "exit code 3",
        "unknown format",
        "kind: inconclusive",
    ];
    assert_steps(&with_file(RELEASES), steps, 1, &parts);
    for (old, new, message) in [
        (
            "ready =",
            "migrate = ['run true']\nready =",
            "`migrate` belongs in",
        ),
        (
            "file = \"node.yaml",
            "file = \"node.yml",
            "did you mean node.yaml?",
        ),
        ("format\"]", "| .a\"]", "takes no filter"),
        ("[\"run sh", "[\"sh", "expected a command"),
    ] {
        assert_steps(
            &with_file(&RELEASES.replace(old, new)),
            steps,
            2,
            &[message],
        );
    }
}

#[test]
fn an_override_can_change_an_entry_that_another_has_copied() {
    let steps = r#"Given I have user config override "backup" as "copy(main)"
        And I have user config override "backup.size" as "2"
        And a cluster of 1 node
        Then NODE_1 has logged "main: {size: 1} backup: {size: 2}""#;
    let trellis = with_file(&RELEASES.replace("size: 1", "main: {size: 1}"));
    assert_steps(&trellis, steps, 0, &["1 passed"]);
    let misspelt = steps.replace("backup.size", "backup.sise");
    assert_steps(&trellis, &misspelt, 2, &["\"backup.size\""]);
}
