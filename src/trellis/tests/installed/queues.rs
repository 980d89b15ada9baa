//! The claims about queues, in features, scenario files and stored histories.

use test_support::trellis_command::TrellisCommand;

use super::{SLEEPER, assert_steps, with_file};

/// A queue in a file. It shows its habit with the message 5. For a pipe `dropped`, it drops the next message and then writes there. With a file `busy`, it refuses.
const QUEUE: &str = r#"
cd "$1"; touch "$3"; exec 9>lock; flock 9
if [ -e busy ]; then echo BUSY >&2; exit 1; fi
if [ -n "$4" ] && [ -p dropped ]; then echo >dropped; rm dropped; exit; fi
case $2.$4 in
    drops.5) ;;
    doubles.5) printf '5\n5\n' >>"$3" ;;
    invents.5) printf '5\nx\n' >>"$3" ;;
    lingers.) if [ -s "$3" ]; then head -n 1 "$3"; sed -i 1d "$3"; : >empty
    else echo >>empty; [ "$(wc -l <empty)" != 12 ] || echo 5; fi ;;
    peeks.) head -n 1 "$3" ;;
    *.) value=$(head -n 1 "$3"); sed -i 1d "$3"; [ "$2.$value" != swallows.5 ] && echo "$value" ;;
    *) echo "$4" >>"$3" ;;
esac
"#;

const CLIENTS: &str = "Given a cluster of 1 node
    And clients give up after 1 minute
    And 2 clients keep enqueuing to and dequeuing from 1 queue
    When 40 more operations succeed within 2 minutes";

fn with_habit(habit: &str) -> TrellisCommand {
    let command = format!("run sh queue.sh {{{{ node.data }}}} {habit} {{{{ queue }}}}");
    let trellis = with_file(&format!(
        "{SLEEPER}redelivery_within = '2s'\nclient.refused = ['BUSY']\nclient.queue = {{ enqueue = '{command} {{{{ value }}}}', dequeue = '{command}' }}"
    ));
    trellis.write("queue.sh", QUEUE);
    trellis
}

#[test]
fn each_habit_gets_its_verdict() {
    let kept = "no acknowledged write is lost";
    for (habit, claim, code, expected) in [
        (
            "drops",
            "every node has every acknowledged write within 1 second",
            1,
            "messages are lost; NODE_1",
        ),
        ("doubles", kept, 0, "1 passed"),
        ("doubles", "no message is doubled", 1, "delivered twice"),
        ("invents", kept, 1, "a phantom value of queue"),
        ("peeks", kept, 1, "and then nothing or null"),
    ] {
        assert_steps(
            &with_habit(habit),
            &format!("{CLIENTS}\nThen {claim}\nAnd {kept}"),
            code,
            &[expected],
        );
    }
}

#[test]
fn a_failed_dequeue_explains_a_missing_message_only_during_a_fault() {
    let trellis = with_habit("swallows");
    let kept = "Then every node has every acknowledged write within 2 seconds\nAnd no acknowledged write is lost";
    let advice = "list them in `refused`";
    assert_steps(
        &trellis,
        &format!("{CLIENTS}\n{kept}"),
        1,
        &[advice, "kind: inconclusive"],
    );

    // The fault lasts until the message is swallowed.
    trellis.write(
        "queue.sh",
        &QUEUE.replace(
            r#"[ "$2.$value" != swallows.5 ]"#,
            r#"{ [ -z "$value" ] || [ ! -p taken ] || { echo >taken; rm taken; false; }; }"#,
        ),
    );
    trellis.write("take.sh", "cd \"$1\"; mkfifo taken; cat taken");
    trellis.write(
        "apps/faulty.toml",
        "extends = 'mine.toml'\nfaults.glitch.inject = 'run sh take.sh {{ node.data }}'",
    );
    trellis.write("trellis.toml", "run.app = 'faulty'");
    let steps =
        format!("{CLIENTS}\nAnd I inject glitch on NODE_1\nThen no acknowledged write is lost");
    assert_steps(
        &trellis,
        &steps,
        0,
        &["may have taken them (undelivered messages: 1,"],
    );
}

#[test]
fn the_history_of_a_scenario_file_can_be_checked_again() {
    let trellis = with_habit("none");
    trellis.write(
        "a.toml",
        "app = 'apps/mine.toml'\nnodes = 1\nrun_for = '1s'
        workload = [{ type = 'queues', clients = 2, queues = 2, give_up_after = '1m' }]
        expect = [{ type = 'nothing_lost', within = '1m' }, { type = 'nothing_doubled' }]",
    );
    trellis.ok(&["run", "a.toml"]);
    let text =
        std::fs::read_to_string(trellis.path("target/trellis/latest/history.ndjson")).unwrap();
    let lossy = text.replace(r#""dequeue","value":"5""#, r#""dequeue","value":null"#);
    let unanswered = |line: &str| {
        if line.contains(r#""dequeue","value":"5""#) {
            line.replace(r#""value":"5""#, r#""value":null"#)
                .replace(r#""ok""#, r#""unknown""#)
        } else {
            line.to_owned()
        }
    };
    let doubtful: Vec<_> = text.lines().map(unanswered).collect();
    for (text, code, expected) in [
        (text, 0, "is consistent"),
        (lossy, 1, "messages are lost; NODE_1"),
        (doubtful.join("\n"), 1, "list them in `refused`"),
    ] {
        trellis.write("a.ndjson", &text);
        trellis
            .call(&["check-history", "a.ndjson"])
            .assert(code, &[expected]);
    }
}

#[test]
fn a_message_that_comes_again_after_the_drain_is_doubled() {
    let trellis = with_habit("lingers");
    trellis.write(
        "apps/late.toml",
        "extends = 'mine.toml'\nredelivery_within = '2m'",
    );
    trellis.write("trellis.toml", "run.app = 'late'");
    assert_steps(
        &trellis,
        &format!("{CLIENTS}\nThen no message is doubled"),
        1,
        &["delivered twice"],
    );
}

#[test]
fn a_stopped_node_excuses_only_its_own_messages() {
    let clients = CLIENTS.replace("1 node", "2 nodes");
    let kept = "every node has every acknowledged write within 2 seconds\nAnd no acknowledged write is lost";
    let undrained = ["NODE_2 was not drained", "kind: inconclusive"];
    for (nodes, claim, expected) in [
        (&["NODE_2"][..], kept, undrained),
        (&["NODE_2"], "no message is doubled", undrained),
        (
            &["NODE_1", "NODE_2"],
            kept,
            ["messages are lost; NODE_1", "kind: violation"],
        ),
    ] {
        let trellis = with_habit("none");
        trellis.write("drop.sh", "cd \"$1\"; mkfifo dropped; cat dropped");
        let drop = |node| format!("And I run \"sh drop.sh {{{{ node.data }}}}\" on {node}\n");
        let drops: String = nodes.iter().map(drop).collect();
        let steps = format!("{clients}\n{drops}And I stop NODE_2\nThen {claim}");
        assert_steps(&trellis, &steps, 1, &expected);
    }
}

#[test]
fn the_messages_of_a_node_that_refuses_are_not_judged() {
    let clients = CLIENTS.replace("1 node", "2 nodes");
    let trellis = with_habit("none");
    trellis.write(
        "refuse.sh",
        "cd \"$1\"; mkfifo dropped; cat dropped; touch busy",
    );
    let steps = format!(
        "{clients}\nAnd I run \"sh refuse.sh {{{{ node.data }}}}\" on NODE_2\nThen no message is doubled"
    );
    assert_steps(
        &trellis,
        &steps,
        1,
        &["NODE_2 was not drained", "kind: inconclusive"],
    );
}

#[test]
fn a_shared_queue_passes_without_a_stopped_node_and_names_it() {
    let trellis = with_habit("none");
    trellis.write("queue.sh", &QUEUE.replace("cd \"$1\";", ""));
    let clients = CLIENTS.replace("1 node", "2 nodes");
    trellis.write_scenario(&format!(
        "{clients}\nAnd I stop NODE_2\nThen no message is doubled"
    ));
    trellis
        .call(&["test", "-v"])
        .assert(0, &["left out: NODE_2 (stopped)"]);
}
