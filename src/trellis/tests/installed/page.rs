//! `run.html` in Chromium. These tests make the runs; the checks of the same names in `page/checks.cjs` drive their pages.
//!
//! `page/agreement.cjs` also compares each page with the event log of its run.

use std::{fmt::Write as _, fs};

use serde_json::{Value, json};
use test_support::{
    machine::{has, has_etcd, has_namespaces},
    trellis_command::{Printed, TrellisCommand},
};

use super::{SLEEPER, assert_steps, lists, node, trellis, with_file};

const LATEST: &str = "target/trellis/latest";
/// Markup, and characters that control terminals or reorder text.
const MARKUP: &str = "</script><!--<script><img src=x onerror=alert(1)>\u{7}\u{202e}&amp;";

/// Nodes that log what `say.sh` gives them.
const ECHO: &str = r#"
program = "sh"
args = ["-c", "cd {{ node.data }}; echo up > said; exec tail -n +1 -f said"]
ready = ["log up"]
"#;

fn has_browser() -> bool {
    has(&["chromium", "--version"], "apt-get install chromium") && node::is_installed()
}

#[track_caller]
fn check(trellis: &TrellisCommand, folder: &str, name: &str) {
    let script = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/installed/page/drive.cjs"
    );
    let mut node = node::command(script.as_ref());
    node.args([name, MARKUP]);
    let output = node.arg(trellis.path(folder).join("run.html")).output();
    Printed::from(output.unwrap()).assert(0, &["checked"]);
}

fn page(trellis: &TrellisCommand) -> String {
    fs::read_to_string(trellis.path(LATEST).join("run.html")).unwrap()
}

#[test]
fn results_steps_and_logs_are_shown_and_text_stays_text() {
    if !has_browser() {
        return;
    }
    let trellis = with_file(ECHO);
    trellis.write("say.sh", "cat \"$2\" >> \"$1/said\"");
    trellis.write("early", &format!("\u{1b}[31mearly\u{1b}[0m {MARKUP}\n"));
    trellis.write("late", "late\n");
    let lines = (1..=20_000).map(|number| format!("line {number} {}\n", ".".repeat(30)));
    trellis.write("long", &lines.collect::<Vec<_>>().concat());
    let feature = format!(
        r#"Feature: Markup {MARKUP}
        @smoke
        Scenario: Passes
          Given a cluster of 1 node
          When I run "echo {{{{ node.name }}}}" on NODE_1
          Then the answer is "NODE_1"
        Scenario: Flaky
          Given a cluster of 1 node
          When I run "sh say.sh {{{{ node.data }}}} long" on NODE_1
          Then NODE_1 logs "line 20000" within 30 seconds
          When I run "sh -c 'test -e tried || ! touch tried'" on NODE_1
        Scenario: Fails {MARKUP}
          Given a cluster of 2 nodes
          And requests carry these headers:
            | header | value    |
            | a      | {MARKUP} |
          When I run "sh say.sh {{{{ node.data }}}} early" on NODE_2
          Then NODE_2 logs "early" within 30 seconds
          And for 300 ms, no node logs "late"
          When I run "sh say.sh {{{{ node.data }}}} late" on NODE_1
          Then NODE_1 logs "late" within 30 seconds
          When I run "cat early" on NODE_1
          Then the answer is:
            ```
            {}
            ```
          And NODE_1 is running
        "#,
        json!(MARKUP)
    );
    trellis.write("features/a b#c.feature", &feature);
    let printed = trellis.call(&["test", "--retry", "1"]);
    printed.assert(1, &["2 passed (1 flaky), 1 failed"]);
    check(&trellis, LATEST, "results");
}

#[test]
fn a_failed_wait_shows_its_last_response_and_the_text_that_it_polled() {
    if !has_browser() {
        return;
    }
    let trellis = with_file(&format!("{ECHO}needs.jobs = 'stub'"));
    let steps = r#"Given a cluster of 1 node
        And JOBS responds to GET /job with 200:
          """
          {"state":"failed","id":12345678901234567890}
          """
        Then JOBS answers GET /job with /state = done within 2 seconds"#;
    assert_steps(&trellis, steps, 1, &["/state is"]);
    check(&trellis, LATEST, "wait");
}

/// A store whose second node logs nothing. It ends, or refuses writes, once a file says so.
const MOODY: &str = r#"
program = "sh"
args = ["-c", "cd {{ node.data }}; [ {{ node.index }} = 2 ] || echo up; until [ -e end ]; do sleep 0.1; done; exit 7"]
ready = ["run true"]
needs.pay = "stub"
watch.count = "run sh -c 'cd {{ node.data }}; echo >>polls; wc -l <polls'"
client.write = { request = "run sh", body = "cd {{ node.data }}; [ ! -e refuse ] && echo '{{ value }}' >{{ key }}" }
client.read = "run sh -c 'cat {{ node.data }}/{{ key }} 2>/dev/null; true'"
"#;

const FAILURES: &str = r#"Feature: Failures
    Scenario: Rising
      Given a cluster of 1 node
      When I keep sending GET /a 20 times a second to PAY
      And the cluster runs for 2500 ms
      And I stop sending
      Then every node has count >= 1000 within 3 seconds
    @bug
    Scenario: Known
      Given a cluster of 1 node
      Then NODE_1 logs "never" within 300 ms
    Scenario: Stubbed
      Given a cluster of 1 node
      When I send POST /charges to PAY:
        ```
        {"amount": 4}
        ```
      Then PAY has received 2 or more requests for POST /charges within 1 second
    Scenario: Lengthy
      Given a cluster of 2 nodes
      When I run "cat long.json" on NODE_1
      Then the answer has /items/0 = "item 1"
      And the answer has /items/1 = "item 1"
    Scenario: Refusing
      Given a cluster of 1 node
      When I write 1 key
      And I run "touch {{ node.data }}/refuse" on NODE_1
      Then writes are accepted within 1 second
    Scenario: Writing
      Given a cluster of 1 node
      When I keep writing
      And the cluster runs for 1 second
    Scenario: Crashing
      Given a cluster of 1 node
      When I run "touch {{ node.data }}/end" on NODE_1
      And the cluster runs for 5 seconds
    Scenario: Misspelt
      Given a cluster of 1 node
      Then PAY answers GET /a with /cuont > 1 within 1 second
"#;

#[test]
fn each_failure_shows_its_kind_its_step_and_its_evidence() {
    if !has_browser() {
        return;
    }
    let trellis = with_file(MOODY);
    trellis.write("trellis.toml", "[known_failures]\n'@bug' = 'ticket 412'");
    let items: Vec<_> = (1..1_000).map(|it| format!("item {it}")).collect();
    trellis.write("long.json", &json!({ "items": items }).to_string());
    trellis.write("features/a.feature", FAILURES);
    let printed = trellis.call(&["test", "--keep"]);
    printed.assert(1, &["1 passed, 6 failed, 1 skipped (1 known failure)"]);
    check(&trellis, LATEST, "failures");
}

#[test]
fn the_messages_of_a_stream_are_on_the_time_axis_without_their_secrets() {
    if !has_browser() {
        return;
    }
    let feed = "requests.feed = { request = 'run cat', stream = true }";
    let trellis = with_file(&format!("{SLEEPER}{feed}"));
    trellis.write("token", "hunter22");
    let steps = r#"Given a cluster of 1 node
        When I run "cat token" on NODE_1
        And I record / of the answer as secret "token"
        And I send feed to NODE_1:
          ```
          {"token": "{{ token }}"}
          ```
        And the cluster runs for 500 ms
        And I send feed to NODE_1:
          ```
          second
          ```
        Then NODE_1 answers feed with /1 = second within 30 seconds
        And NODE_1 answers feed with /0/token = other within 1 second"#;
    assert_steps(&trellis, steps, 1, &["/0/token is"]);
    check(&trellis, LATEST, "stream");
}

#[test]
fn a_cycle_of_transactions_is_drawn() {
    if has_browser() && lists::has_postgres() {
        let trellis = lists::with_app("transactions");
        let steps = "Given a cluster of 1 repeatable-read node
            And 6 clients keep running transactions on 4 keys
            When 1000 more operations succeed within 120 seconds
            Then the transactions are serializable";
        let expected = [
            "write skew (G2-item)",
            "A is before B: ",
            "holds: snapshot isolated",
        ];
        assert_steps(&trellis, steps, 1, &expected);
        check(&trellis, LATEST, "cycle");
    }
}

#[test]
fn the_time_axis_has_leaders_of_a_file_application_faults_and_latency() {
    if !(has_browser() && has_etcd() && has_namespaces()) {
        return;
    }
    let trellis = trellis();
    let steps = r#"Given the application is "etcd"
        And a cluster of 3 nodes
        And the nodes agree on a leader within 30 seconds
        When I keep sending GET /version 20 times a second
        And I isolate the leader
        Then another leader is agreed on within 30 seconds
        And for 1 second, no node logs "no such line"
        When I send POST /v3/maintenance/status to NODE_2, expecting 200:
          ```
          {"from": "{{ node.name }}"}
          ```"#;
    trellis.ok(&["init", "etcd"]);
    trellis.write_scenario(steps);
    trellis.ok(&["test", "--keep", "features/a.feature"]);
    check(&trellis, LATEST, "axis");
}

#[test]
fn the_time_axis_has_the_heights_of_a_chain() {
    if !has_browser() {
        return;
    }
    let trellis = trellis();
    let steps = r#"Given the application is "devchain"
        And a cluster of 2 nodes
        Then all nodes have at least 2 blocks and converged to within 1 blocks in 60 seconds"#;
    assert_steps(&trellis, steps, 0, &[]);
    check(&trellis, LATEST, "heights");
}

/// The attempts of scenario `number` in a run that repeats each scenario twice; `None` does not end.
fn attempts_of(number: usize) -> &'static [Option<&'static str>] {
    match number {
        400 => &[Some("skipped")],
        500 => &[Some("passed"), Some("interrupted")],
        600 => &[Some("passed"), None],
        700 => &[],
        900 => &[Some("failed"), Some("passed")],
        _ => &[Some("passed"), Some("passed")],
    }
}

#[test]
fn a_thousand_repeated_scenarios_of_a_killed_run_can_be_searched() {
    if !has_browser() {
        return;
    }
    let file = "many.feature";
    let mut events = vec![
        json!({"type": "run_started", "run": "many", "started_at": "2026-01-02T03:04:05.000Z", "backend": "local"}),
        json!({"type": "repeated", "times": 2}),
        json!({"type": "feature_selected", "file": file, "line": 1, "keyword": "Feature", "name": "Many"}),
    ];
    events.extend((1..=1_000).map(|line| json!({"type": "scenario_selected", "file": file, "line": line, "keyword": "Scenario", "name": format!("Case {line}.")})));
    for line in 1..=1_000 {
        for (status, attempt) in attempts_of(line).iter().zip(1..) {
            let mut add = |mut event: Value| {
                event["scenario"] = json!(format!("{file}:{line}"));
                event["attempt"] = json!(attempt);
                events.push(event);
            };
            if *status != Some("skipped") {
                add(json!({"type": "attempt_started"}));
                add(
                    json!({"type": "step_finished", "keyword": "When", "text": format!("I pay order-{line}."), "line": line, "status": status.unwrap_or("passed"), "duration_us": 5}),
                );
            }
            if let Some(status) = status {
                let reason =
                    (*status != "passed").then(|| json!({"message": format!("it was {status}")}));
                add(
                    json!({"type": "attempt_finished", "status": status, "duration_us": 10, "reason": reason}),
                );
            }
        }
    }
    check_events(events, "many");
}

/// Checks the page of a run with these events. Those without a time get one.
fn check_events(events: Vec<Value>, name: &str) {
    let mut log = String::new();
    for (seq, mut event) in events.into_iter().enumerate() {
        event["seq"] = json!(seq);
        event["at_us"] = event.get("at_us").cloned().unwrap_or(json!(seq * 10));
        writeln!(log, "{event}").unwrap();
    }
    let trellis = trellis();
    trellis.write("many/events.ndjson", &log);
    trellis.ok(&["history", "many", "--html"]);
    check(&trellis, "many", name);
}

#[test]
fn a_hundred_operations_are_plotted_with_their_fault_and_their_losses() {
    if has_browser() {
        let trellis = with_file(super::reports::FORGETFUL);
        let steps = "Given a cluster of 1 node
            And 2 clients keep reading and writing 2 keys
            When 50 more operations succeed within 1 minute
            And I kill NODE_1
            And the clients work for 1 second
            And I start NODE_1
            And 50 more operations succeed within 1 minute
            Then every node has every acknowledged write within 1 second
            And the history is linearizable";
        assert_steps(&trellis, steps, 1, &["are not on NODE_1"]);
        check(&trellis, LATEST, "loss");
    }
}

#[test]
fn a_million_operations_are_plotted() {
    use trellis_sessions::kv::consistency::{Action, History, Operation, Outcome};
    if !has_browser() {
        return;
    }
    let mut history = History::default();
    // 500 a second. Of each 200 seconds, NODE_1 is down for the last 20.
    for number in 0..1_000_000_u64 {
        let read = Operation::new(
            &format!("NODE_{}", number % 5 + 1),
            "k",
            Action::Read { value: None },
            number * 2_000,
        );
        let is_down = number % 5 == 0 && number % 100_000 >= 90_000;
        history.push(&read.ended(
            if is_down {
                Outcome::Failed
            } else {
                Outcome::Ok
            },
            number * 2_000 + 300 * (number % 5 + 1),
        ));
    }
    let mut events = vec![
        json!({"type": "run_started", "run": "many", "started_at": "2026-01-02T03:04:05.000Z", "backend": "local"}),
        json!({"type": "feature_selected", "file": "a", "line": 1, "keyword": "Feature", "name": "F"}),
        json!({"type": "scenario_selected", "file": "a", "line": 2, "keyword": "Scenario", "name": "S"}),
        json!({"type": "attempt_started", "scenario": "a:2", "attempt": 1}),
    ];
    let fault = |it: u64| json!({"number": it, "name": "kill of NODE_1", "begin_us": it * 200_000_000 - 20_000_000, "end_us": it * 200_000_000});
    let seconds = history
        .intervals()
        .map(|(node, it)| ("operations", node, json!(it)));
    for (kind, node, mut value) in seconds.chain((1..=10).map(|it| ("fault", "", fault(it)))) {
        value["attempt_us"] = json!(2_000_000_000);
        events.push(json!({"type": "observed", "scenario": "a:2", "attempt": 1, "at_us": value["attempt_us"], "kind": kind, "node": node, "value": value}));
    }
    check_events(events, "million");
}

#[test]
fn a_secret_in_an_answer_or_a_log_is_masked_also_in_a_page_that_is_written_later() {
    let trellis = with_file(&SLEEPER.replace("echo up", "echo key hunter22; echo up"));
    trellis.write("login.json", r#"{"token": "hunter22", "user": "alice"}"#);
    let login = "Given a cluster of 1 node\nWhen I run \"cat login.json\" on NODE_1";
    let record = "And I record /token of the answer as secret \"token\"";
    trellis.write_scenario(&format!("{login}\n{record}"));
    trellis.ok(&["test", "--keep"]);
    trellis.ok(&["history", "--html"]);
    let text = page(&trellis);
    assert!(text.contains("key ***") && text.contains("alice") && !text.contains("hunter22"));

    // The secret is never known if the scenario fails before it is recorded.
    let steps = format!("{login}\nAnd I run \"false\" on NODE_1\n{record}");
    assert_steps(&trellis, &steps, 1, &[]);
    let text = page(&trellis);
    assert!(text.contains(r#""request":"run cat login.json""#) && !text.contains("alice"));
}

#[test]
fn answers_are_limited_in_size_and_number() {
    let trellis = with_file(SLEEPER);
    let many = "When I run \"true\" on NODE_1\n".repeat(200);
    let steps = format!("Given a cluster of 1 node\n{many}When I run \"seq 9999\" on NODE_1");
    assert_steps(&trellis, &steps, 0, &[]);
    let text = page(&trellis);
    assert_eq!(text.matches(r#""request":"run "#).count(), 200);
    assert!(text.contains("the first 1 requests and commands are not recorded"));
    assert!(text.contains(r"\n999\n") && !text.contains(r"\n2000\n"));
}
