//! What happens at the edges of steps.

use super::{SLEEPER, assert_steps, with_file};

/// The nodes share their keys. A file `broken` in the data of a node shows in its state.
const APP: &str = r#"
failover_within = "3s"
watch.state = "run sh -c 'test -e $0/broken; echo works=$?' {{ node.data }}"
client.write = "run sh -c 'echo $1 >$0.$$; mv $0.$$ $0' {{ app.dir }}/{{ key }} {{ value }} {{ node.name }}"
client.read = "run sh -c 'cat $0 || true' {{ app.dir }}/{{ key }} {{ node.name }}"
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
