//! `messages.ndjson` and `cucumber.json`, as Cucumber's tools read them.

use std::{
    fs,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use serde_json::{Value, json};
use test_support::{
    machine::has,
    trellis_command::{Printed, TrellisCommand},
};
use trellis_report::{Event, write_messages};

use super::{has_cucumber, repository, script};
use crate::{SLEEPER, with_file};

const LATEST: &str = "target/trellis/latest";
/// A step that fails only the first time.
const UNLUCKY: &str = r#"When I run "sh unlucky.sh" on NODE_1"#;

const FEATURE: &str = r#"@all
Feature: Everything <b>
  Background:
    Given a cluster of 2 nodes

  Scenario Outline: Stop <node>
    When I stop <node>
    Then 1 node is running
    Examples:
      | node   |
      | NODE_1 |
      | NODE_2 |

  Rule: Failures
    Background:
      Then 2 nodes are running

    @own
    Scenario: A step fails
      Then NODE_1 is stopped
      And 2 nodes are running

    Scenario: A node crashes at the end
      # No step needs NODE_2, so only the cleanup fails.
      When I run "sh crash.sh" on NODE_1

    Scenario: Unlucky
      When I run "sh unlucky.sh" on NODE_1

    @other
    Scenario: Not selected
      Then 2 nodes are running
"#;

fn project() -> TrellisCommand {
    let trellis = with_file(SLEEPER);
    trellis.write("unlucky.sh", "test -e tried || { touch tried; exit 1; }");
    trellis.write(
        "apps/absent.toml",
        "program = 'no-such-program'\nready = ['log up']",
    );
    trellis
}

fn latest(trellis: &TrellisCommand, file: &str) -> String {
    fs::read_to_string(trellis.path(LATEST).join(file)).unwrap()
}

/// Validates and renders the messages of the last run, and returns the results that `@cucumber/query` finds.
#[track_caller]
fn results(trellis: &TrellisCommand) -> Value {
    let file = trellis.path(LATEST).join("messages.ndjson");
    let printed = script("messages.mjs", [&file, &trellis.path("report.html")]);
    printed.assert(0, &[]);
    serde_json::from_str(&printed.out).unwrap()
}

/// The field `name` of each item.
fn each(items: &Value, name: &str) -> Value {
    let items = items.as_array().unwrap();
    items.iter().map(|it| it[name].clone()).collect()
}

#[track_caller]
fn assert_has(value: &Value, part: &str) {
    assert!(
        value.to_string().contains(part),
        "{part:?} is not in {value}"
    );
}

/// The text that a browser shows of the rendered report; none without a browser.
fn shown(trellis: &TrellisCommand) -> Option<String> {
    has(&["chromium", "--version"], "apt-get install chromium").then(|| {
        let mut browser = Command::new("chromium");
        browser
            .args(["--headless", "--no-sandbox", "--disable-gpu", "--dump-dom"])
            .args([
                "--disable-background-networking",
                "--disable-component-update",
            ])
            .args([
                "--host-resolver-rules=MAP * ~NOTFOUND",
                "--virtual-time-budget=10000",
            ])
            .arg(format!(
                "--user-data-dir={}",
                trellis.path("browser").display()
            ))
            .arg(trellis.path("report.html"));
        let page = Printed::from(browser.output().unwrap()).out;
        // The scripts after the content have all messages as data.
        let (_, content) = page.split_once("<div id=\"content\"").unwrap();
        let (content, _) = content.split_once("<script").unwrap();
        let texts = content.split('<').filter_map(|it| it.split_once('>'));
        texts.map(|(_, text)| text).collect()
    })
}

#[test]
fn every_kind_of_result_reaches_the_html_formatter() {
    if !has_cucumber() {
        return;
    }
    let trellis = project();
    let pid = format!(
        "echo $$ >{}/{{{{ node.name }}}}.pid; echo up",
        trellis.path("").display()
    );
    trellis.write("apps/mine.toml", &SLEEPER.replace("echo up", &pid));
    let crash = "pid=$(cat NODE_2.pid); kill -9 $pid; while kill -0 $pid; do sleep 0.01; done";
    trellis.write("crash.sh", crash);
    trellis.write("features/a.feature", FEATURE);
    let absent = "Feature: Absent\nScenario: Skipped\nGiven the application is \"absent\"\nAnd a cluster of 1 node";
    trellis.write("features/b.feature", absent);
    let options = "test --app mine --missing skip --retry 1 -c 1 -t";
    let arguments: Vec<&str> = options.split(' ').chain(["not @other"]).collect();
    trellis.call(&arguments).assert(1, &["2 failed, 1 skipped"]);

    let run = results(&trellis);
    let scenarios = &run["scenarios"];
    assert_eq!(
        (&run["success"], &run["retried"]),
        (&json!(false), &json!(3))
    );
    assert_eq!(each(scenarios, "line"), json!([2, 11, 12, 19, 23, 27]));
    assert_eq!(each(scenarios, "attempt"), json!([0, 0, 0, 1, 1, 1]));
    let statuses = json!(["SKIPPED", "PASSED", "PASSED", "FAILED", "FAILED", "PASSED"]);
    assert_eq!(each(scenarios, "status"), statuses);
    let [skipped, _, row, failed, crashed, _] = &scenarios.as_array().unwrap()[..] else {
        unreachable!();
    };
    assert_has(&skipped["steps"][0]["message"], "no-such-program");
    assert_eq!(
        (&row["name"], &row["row"]),
        (&json!("Stop NODE_2"), &json!(["NODE_2"]))
    );
    assert_eq!(row["steps"][2]["pattern"], "I stop {node}");
    assert_eq!(row["steps"][2]["arguments"], json!([[7, "NODE_2"]]));
    assert_has(
        &row["steps"][3]["attachments"],
        "Evidence: 1 sample of NODE_1",
    );
    assert_eq!(
        (&failed["rule"], &failed["tags"]),
        (&json!("Failures"), &json!(["@all", "@own"]))
    );
    let statuses = json!(["PASSED", "PASSED", "PASSED", "FAILED", "SKIPPED", "PASSED"]);
    assert_eq!(each(&failed["steps"], "status"), statuses);
    assert_has(&failed["steps"][3]["attachments"], "run again:");
    let statuses = json!(["PASSED", "PASSED", "PASSED", "PASSED", "FAILED"]);
    assert_eq!(each(&crashed["steps"], "status"), statuses);
    assert_has(&crashed["steps"][4]["message"], "ended by itself");

    let report: Value = serde_json::from_str(&latest(&trellis, "cucumber.json")).unwrap();
    let elements = &report[0]["elements"];
    let began = |index: usize| {
        humantime::parse_rfc3339(elements[index]["start_timestamp"].as_str().unwrap()).unwrap()
    };
    assert!(began(0) < began(1));
    let found = &elements[1]["steps"][1]["match"];
    assert_eq!(
        found["arguments"],
        json!([{ "val": "NODE_2", "offset": 7 }])
    );
    assert_has(&found["location"], "lifecycle.rs:");

    let Some(shown) = shown(&trellis) else { return };
    for part in [
        "failed 2",
        "(3 / 6) passed",
        "skipped 1",
        "Everything &lt;b&gt;",
        "ended by itself",
        "Failure report",
        "Evidence",
    ] {
        assert!(shown.contains(part), "{part:?} is not in {shown}");
    }
}

#[test]
fn a_repeated_scenario_is_red_if_any_attempt_failed() {
    if !has_cucumber() {
        return;
    }
    let trellis = project();
    trellis.write_scenario(&format!("Given a cluster of 1 node\n{UNLUCKY}"));
    trellis.ok(&["test", "--app", "mine", "--retry", "1"]);
    let run = results(&trellis);
    assert_eq!(
        (&run["success"], &run["retried"]),
        (&json!(true), &json!(1))
    );

    // The same two attempts, a failed one and a passed one, as repetitions.
    let events = latest(&trellis, "events.ndjson");
    let mut events: Vec<Value> = events
        .lines()
        .map(|it| serde_json::from_str(it).unwrap())
        .collect();
    events.insert(1, json!(Event::Repeated { times: 2 }));
    events[1]["at_us"] = json!(0);
    let line = |(seq, mut event): (usize, Value)| {
        event["seq"] = json!(seq);
        event.to_string() + "\n"
    };
    let events: String = events.into_iter().enumerate().map(line).collect();
    trellis.write(&format!("{LATEST}/events.ndjson"), &events);
    write_messages(&trellis.path(LATEST)).unwrap();
    let run = results(&trellis);
    assert_eq!(
        (&run["success"], &run["retried"]),
        (&json!(false), &json!(0))
    );
    assert_eq!(each(&run["scenarios"], "status"), json!(["FAILED"]));
    assert_has(&run, "1 passed and 1 failed of 2 repetitions");
}

#[test]
fn an_interrupted_run_is_not_green() {
    if !has_cucumber() {
        return;
    }
    let trellis = project();
    let steps = r#"Given a cluster of 1 node
        When I run "touch begun" on NODE_1
        And the cluster runs for 10 minutes"#;
    trellis.write_scenario(&format!("{steps}\nScenario: Later\n{steps}"));
    let running = trellis.start(&["test", "--app", "mine", "-c", "1"]);
    let deadline = Instant::now() + Duration::from_mins(1);
    while !trellis.path("begun").exists() {
        assert!(Instant::now() < deadline, "the scenario did not begin");
        thread::sleep(Duration::from_millis(10));
    }
    running.signal("INT");
    assert_eq!(running.wait().0, Some(130));
    let run = results(&trellis);
    assert_eq!(
        (&run["success"], &run["message"]),
        (&json!(false), &json!("the run was interrupted"))
    );
    assert_eq!(
        each(&run["scenarios"], "status"),
        json!(["PENDING", "PENDING"])
    );
}

#[test]
fn a_failed_scenario_file_is_red_without_steps() {
    if !has_cucumber() {
        return;
    }
    let trellis = with_file("program = 'false'\nready = ['log up']");
    let file =
        "name = 'ends'\nnodes = 1\nrun_for = '60s'\n[[workload]]\ntype = 'restarts'\nevery = '1s'";
    trellis.write("ends.toml", file);
    trellis.call(&["run", "ends.toml"]).assert(1, &[]);
    let run = results(&trellis);
    assert_eq!(run["success"], false);
    assert_eq!(each(&run["scenarios"], "status"), json!(["FAILED"]));
    assert_has(&run["scenarios"][0]["steps"][1]["message"], "NODE_1");
    let report: Value = serde_json::from_str(&latest(&trellis, "cucumber.json")).unwrap();
    assert_eq!(
        report[0]["elements"][0]["after"][0]["result"]["status"],
        "failed"
    );
}

#[test]
fn a_late_secret_is_masked_in_the_source_even_if_that_breaks_its_syntax() {
    if !has_cucumber() {
        return;
    }
    let trellis = project();
    trellis.write("login.json", r#"{ "token": "Scenario:" }"#);
    trellis.write_scenario(
        r#"Given a cluster of 1 node
        When I run "cat login.json" on NODE_1
        And I record /token of the answer as secret "token""#,
    );
    trellis.ok(&["test", "--app", "mine"]);
    for file in ["events.ndjson", "messages.ndjson"] {
        let text = latest(&trellis, file);
        assert!(
            text.contains(r"Feature: F\n*** S\n") && !text.contains("Scenario:"),
            "{text}"
        );
    }
    let run = results(&trellis);
    assert_eq!(run["success"], true);
    assert_eq!(
        run["scenarios"][0]["steps"][1]["text"],
        "a cluster of 1 node"
    );
}

#[test]
fn a_stored_log_gives_messages() {
    if !has_cucumber() {
        return;
    }
    let trellis = project();
    let sample = repository().join("tests/stored/event-log/1/0.0.2/features/events.ndjson");
    let events = fs::read_to_string(sample).unwrap();
    trellis.write(&format!("{LATEST}/events.ndjson"), &events);
    write_messages(&trellis.path(LATEST)).unwrap();
    let run = results(&trellis);
    let selected = events.matches("scenario_selected").count();
    assert_eq!(run["scenarios"].as_array().unwrap().len(), selected);
    assert_eq!(run["scenarios"][0]["steps"][1]["status"], "PASSED");
}
