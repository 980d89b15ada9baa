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
