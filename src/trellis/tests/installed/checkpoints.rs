//! What happens at the edges of steps, and which node can be a witness.

use super::{SLEEPER, assert_steps, with_file};

/// The nodes share their keys. A file `broken` in the data of a node makes it fail its work, and find no key.
const APP: &str = r#"
failover_within = "3s"
requests.work = "run test ! -e {{ node.data }}/broken"
watch.state = "run sh -c 'test -e $0/broken; echo works=$?' {{ node.data }}"
client.write = "run sh -c 'echo $1 >$0.$$; mv $0.$$ $0' {{ app.dir }}/{{ key }} {{ value }} {{ node.name }}"
client.read = "run sh -c 'test -e $1/broken || cat $0 || true' {{ app.dir }}/{{ key }} {{ node.data }}"
phrases."I shut down" = ["I stop all nodes"]
"#;
const BREAK: &str = "I run 'touch {{ node.data }}/broken' on NODE_2";

/// An empty error stands for a pass.
#[track_caller]
fn check(file: &str, steps: &[&str], error: &str) {
    let steps = format!("Given a cluster of 3 nodes\nWhen {}", steps.join("\nAnd "));
    assert_steps(
        &with_file(&format!("{SLEEPER}{file}")),
        &steps,
        i32::from(!error.is_empty()),
        &[error],
    );
}

#[test]
fn a_last_stop_leaves_red_load_red() {
    for stop in [
        "I shut down",
        "I kill NODE_2",
        "I shut down\nAnd I start NODE_1",
    ] {
        let steps = [
            "I keep sending work 2 times a second",
            "I stop NODE_2",
            BREAK,
            "I start NODE_2",
            stop,
        ];
        check(APP, &steps, "did not succeed on NODE_2");
    }
}

#[test]
fn a_last_stop_does_not_excuse_the_requests_that_wait() {
    let file =
        "requests.work = \"run sh -c 'mkdir $0/first || sleep 60' {{ app.dir }} {{ node.name }}\"";
    let steps = [
        "I keep sending work 4 times a second",
        "requests may keep failing",
        "the cluster runs for 1 second",
        "I stop all nodes",
    ];
    check(file, &steps, "were answered with a success");
}

#[test]
fn an_invariant_is_checked_between_two_commands() {
    let repair = BREAK.replace("touch", "rm");
    let file = format!("watch_every = '3s'{APP}");
    check(
        &file,
        &[
            "from now on, every node has state/works = 1",
            BREAK,
            &repair,
        ],
        "state/works is 0",
    );
}

#[test]
fn a_line_of_the_previous_step_is_not_absent() {
    let claim = "for 1 second, no node logs 'up'";
    check("", &["I restart NODE_1", claim], "expected no node to log");
    check("", &["I restart NODE_1", "NODE_1 is running", claim], "");
}

#[test]
fn a_rise_counts_once_from_before_its_command() {
    let file = "watch.n = \"run sh -c 'ls $0 | wc -l' {{ node.data }}\"";
    let rises = "n rises by 1 on NODE_2 within 20 seconds";
    let rests = "n rises by 1 on exactly 0 nodes within 3 seconds";
    check(file, &[BREAK, rises, rests], "");
    check(
        file,
        &[BREAK, "I run 'true' on NODE_1", rests],
        "to rise by 1",
    );
}

#[test]
fn a_window_has_the_actions_of_an_own_phrase() {
    let file = r#"watch.n = "run sh -c 'ls $0 | wc -l' {{ node.data }}"
requests.add = "run mktemp -p {{ node.data }}"
phrases."I add two" = ["I send add to NODE_1", "I send add to NODE_1"]
phrases."I bounce it" = ["I send add to NODE_1", "I restart NODE_1"]
phrases."it starts quietly" = ["I restart NODE_1", "for 1 second, no node logs 'up'"]"#;
    check(
        file,
        &["I add two", "n rises by 2 on NODE_1 within 20 seconds"],
        "",
    );
    for steps in [
        "I bounce it\nThen for 1 second, no node logs 'up'",
        "I add two\nThen it starts quietly",
    ] {
        check(file, &[steps], "expected no node to log");
    }
}

#[test]
fn no_node_vouches_for_the_reads_of_another() {
    let claim = "key 'k' reads nothing on NODE_2";
    check(APP, &["I stop NODE_3", claim], "");
    check(
        APP,
        &[BREAK, "I stop NODE_3", claim],
        "no read has given a value on NODE_2",
    );
}

#[test]
fn clients_finish_their_operations() {
    let slow = APP
        .replace("mv $0.$$", "sleep 0.2; mv $0.$$")
        .replace("$0.$$", "$0.$$.part");
    let steps = [
        "clients give up after 1 minute",
        "3 clients keep reading and writing 1 key",
        "the history is linearizable",
        "I run \"sh -c '! ls $0/*.part' {{ app.dir }}\" on NODE_1",
    ];
    check(&slow, &steps, "");
}

#[test]
fn a_confirmation_must_change_with_its_fault() {
    let file = |confirm| {
        format!(
            "[faults.f]\ninject = 'run touch {{{{ node.data }}}}/f'\nheal = 'run true'\nwithin = '5s'\nconfirm = '{confirm}'"
        )
    };
    let steps = ["I inject f on NODE_1", "I heal f on NODE_1"];
    check(
        &file("run echo on=false | .no != false"),
        &steps,
        "holds before the fault",
    );
    check(
        &file("run test -e {{ node.data }}/f"),
        &steps,
        "heal f on NODE_1: it had no effect",
    );
}

#[test]
fn errors_of_a_node_do_not_hide_its_final_block() {
    let id = "a".repeat(64);
    let file = format!(
        r#"{APP}
[chain]
head = "run sh -c 'echo 0x{id}' {{{{ node.name }}}}"
block = 'run echo {{{{ id }}}} {{{{ node.name }}}} | if test("aaaa") then {{parent: ("b" * 64), height: 1}} else {{parent: "", height: 0}} end'
finalized = "run sh -c 'test ! -e $0/broken && echo 0x{id}' {{{{ node.data }}}}""#
    );
    let seen = "all nodes share the same LIB at or above height 1 in 30 seconds";
    let hidden = "cannot tell whether NODE_2 has replaced a final block";
    let repair = BREAK.replace("touch", "rm");
    for (last, error) in [
        ("NODE_2 is running", hidden),
        ("I kill NODE_2", hidden),
        ("I shut down", hidden),
        (&repair, ""),
    ] {
        check(&file, &[seen, BREAK, last], error);
    }
}
