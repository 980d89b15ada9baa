//! What a run shows in a log and on a terminal.

mod pause;

use std::{
    io::Read as _,
    process::{Command, Stdio},
};

use test_support::machine::has;

use super::{SLEEPER, with_file};

/// Each scenario waits for a file that the other one writes, so they must overlap.
const OVERLAPPING: &str = r#"Feature: F
  Scenario: left
    Given a cluster of 1 node
    When I run "touch left" on NODE_1
    Then "test -e right" succeeds on NODE_1 within 60 seconds
  Scenario: right
    Given a cluster of 2 nodes
    Then "test -e left" succeeds on NODE_2 within 60 seconds
    When I run "touch right" on NODE_2
    And I run "sh -c 'echo $((6 * 7))-broken; exit 3'" on NODE_2
"#;

#[test]
fn parallel_scenarios_stay_together_and_a_failure_is_shown_once() {
    let trellis = with_file(SLEEPER);
    trellis.write("features/a.feature", OVERLAPPING);
    let printed = trellis.call(&["test", "-c", "2"]);
    printed.assert(1, &["1 passed, 1 failed, 0 skipped"]);
    let (steps, failure) = printed.out.split_once("\nFAILED").unwrap();
    for scenario in steps.split("Scenario: ").skip(1) {
        let marks: String = scenario.matches(['✔', '✘']).collect();
        let shown = (marks.as_str(), scenario.matches("managed (local)").count());
        let expected = if scenario.starts_with("left") {
            ("✔✔✔", 1)
        } else {
            ("✔✔✔✘", 2)
        };
        assert_eq!(shown, expected, "{steps}");
    }
    assert_eq!(steps.matches("Scenario: ").count(), 2);
    assert!(
        !steps.contains("42-broken") && failure.contains("42-broken"),
        "{printed:?}"
    );
    for term in ["panicked", ".rs:"] {
        assert!(!format!("{printed:?}").contains(term), "{printed:?}");
    }
    let report = printed.out.lines().rev().nth(1).unwrap();
    let report = report.strip_prefix("report: ").unwrap();
    assert!(report.ends_with("run.html") && trellis.path(report).is_file());
}

#[test]
fn a_terminal_shows_what_a_scenario_waits_for_and_tables_that_fit() {
    if !has(&["script", "--version"], "apt-get install bsdutils") {
        return;
    }
    let ports = "ports = { a = 1, b = 2, c = 3 }
        env = { PORTS = '{{ node.a.port }} {{ node.b.port }} {{ node.c.port }}' }";
    let trellis = with_file(&format!("{SLEEPER}{ports}"));
    trellis.write_scenario(
        "Given a cluster of 1 node\nThen \"test -e go\" succeeds on NODE_1 within 60 seconds",
    );
    let mut child = Command::new("script")
        .args([
            "-qec",
            r#"stty cols 90 rows 24; "$TRELLIS" test"#,
            "/dev/null",
        ])
        .current_dir(trellis.path(""))
        .envs([("SHELL", "/bin/sh"), ("TERM", "xterm"), ("NO_COLOR", "1")])
        .env("TRELLIS", env!("CARGO_BIN_EXE_trellis"))
        .env("TRELLIS_STATE", trellis.state())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut terminal = child.stdout.take().unwrap();
    let (mut shown, mut buffer) = (Vec::new(), [0; 4096]);
    while let Ok(count @ 1..) = terminal.read(&mut buffer) {
        shown.extend(&buffer[..count]);
        if String::from_utf8_lossy(&shown).contains("a.feature:2  waiting for ") {
            trellis.write("go", "");
        }
    }
    let shown = String::from_utf8(shown).unwrap();
    assert!(child.wait().unwrap().success(), "{shown}");
    assert!(
        shown.contains("0 of 1 done, 0 failed, 1 running"),
        "{shown}"
    );
    // What precedes the last erasure of a line is gone.
    let lines = shown
        .lines()
        .map(|line| line.rsplit("\x1b[J").next().unwrap());
    let table: Vec<&str> = lines
        .filter(|line| line.contains("tcp://127.0.0.1:"))
        .collect();
    assert_eq!(table.len(), 3, "{shown}");
    assert!(table.iter().all(|line| line.len() <= 90), "{shown}");
    assert!(
        shown.ends_with("run.html\r\n1 passed, 0 failed, 0 skipped\r\n"),
        "{shown}"
    );
}

#[test]
fn a_secret_is_masked_although_a_step_fails_before_it_is_recorded() {
    let trellis = with_file(SLEEPER);
    trellis.write("login", r#"{"user": "qa", "token": "s3ss10n-t0k3n"}"#);
    trellis.write_scenario(
        r#"Given a cluster of 1 node
        When I run "cat login" on NODE_1
        Then the answer has /user = "other"
        And I record /token of the answer as secret "token""#,
    );
    let printed = trellis.call(&["test"]);
    printed.assert(1, &["qa", "***"]);
    let all = printed.out + &super::texts_below(&trellis.path("target/trellis/latest"));
    assert!(!all.contains("s3ss10n-t0k3n"), "{all}");
}
