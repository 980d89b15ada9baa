//! What the answers of a console for logs count as.

use super::{SLEEPER, assert_steps, with_file};

/// A log whose offsets begin at 0. Each process shows the habit in its second argument at its fourth send.
const CONSOLE: &str = r#"
cd "$1"; touch log; exec 9<log; sends=0
fail() { echo "$1" >&2; [ "$habit" = lenient ] || exit 1; }
habit=$2
while read -r verb _ operand; do
    flock 9
    [ "$verb" != send ] || sends=$((sends + 1))
    case $verb.$habit.$sends in
        echo.quota.4) fail busy ;;
        send.lenient.4) fail busy; echo "$offset" ;;
        send.lies.4) echo "$operand" >>log; fail "$(printf 'busy\nHINT: wait')" ;;
        send.warns.4) echo "$operand" >>log; echo busy >&2; fail 'connection lost' ;;
        send.drops.4) echo -1 ;;
        send.forgets.1) echo -1 ;;
        send.blind.*) echo "$operand" >>log; echo -1 ;;
        send.*) offset=$(wc -l <log); echo "$operand" >>log; echo "$offset" ;;
        poll.*) awk -v after="$operand" 'NR - 1 > after { print NR - 1 "|" $0 }' log ;;
        echo.*) [ "$habit" != warns ] || echo busy >&2; echo "$operand" ;;
        *) fail syntax ;;
    esac
    flock -u 9
done
"#;
const CLIENT: &str = r#"
roles.leader = "state/leads = yes"
watch.state = "run echo leads=yes"
client.refused = ["busy"]
client.log.console = "run sh {{ app.dir }}/console.sh {{ node.data }} HABIT"
client.log.send = "send {{ log }} {{ value }}"
client.log.poll = "poll {{ log }} {{ -1 if after is none else after }}"
client.log.echo = "echo the {{ mark }}"
"#;

#[track_caller]
fn check(client: &str, code: i32, expected: &str) {
    let trellis = with_file(&format!("{SLEEPER}{client}"));
    trellis.write("apps/console.sh", CONSOLE);
    let steps = "Given a cluster of 1 node
        And 2 clients keep sending to and polling 1 log
        When 60 more operations succeed within 2 minutes
        Then every node has every acknowledged write within 1 minute
        And the logs are consistent";
    assert_steps(&trellis, steps, code, &[expected]);
}

#[test]
fn an_error_belongs_to_its_own_statement() {
    for habit in ["quota", "lenient", "warns"] {
        check(&CLIENT.replace("HABIT", habit), 0, "1 passed");
    }
    check(&CLIENT.replace("HABIT", "lies"), 1, "a refused write");
}

#[test]
fn an_acknowledgement_counts_without_an_offset() {
    check(&CLIENT.replace("HABIT", "blind"), 0, "1 passed");
    for habit in ["drops", "forgets"] {
        check(
            &CLIENT.replace("HABIT", habit),
            1,
            "acknowledged messages are not on NODE_1",
        );
    }
}

#[test]
fn a_poll_that_skips_offset_zero_fails_the_preflight() {
    check(
        &CLIENT.replace("-1 if", "0 if"),
        1,
        "it must include offset 0",
    );
}

#[test]
fn an_offset_is_a_number_where_a_statement_computes_with_it() {
    for after in [
        "after + 1 - 1",
        "after * 2 // 2",
        "after ~ ''",
        "(after or 'none')",
    ] {
        check(
            &CLIENT.replace("else after", &format!("else {after}")),
            0,
            "1 passed",
        );
    }
}
