//! Scenarios that are expected to fail, for bugs that are still open.

use test_support::trellis_command::TrellisCommand;

use super::{SLEEPER, texts_below, with_file};

const VIOLATION: &str = "Then 5 nodes are running";
const PASS: &str = "Then NODE_1 is running";

/// A suite of a scenario with the tag of a bug, and one without it.
fn suite(tagged: &str, other: &str) -> TrellisCommand {
    let trellis = with_file(SLEEPER);
    trellis.write("trellis.toml", "[known_failures]\n'@bug' = 'ticket 412'");
    let feature = format!(
        "Feature: F\nBackground:\nGiven a cluster of 1 node\n@bug\nScenario: Tagged\n{tagged}\nScenario: Other\n{other}\n"
    );
    trellis.write("features/a.feature", &feature);
    trellis
}

#[test]
fn a_known_violation_is_shown_in_each_report_and_stops_nothing() {
    let trellis = suite(VIOLATION, PASS);
    let printed = trellis.call(&["test", "--fail-fast", "-c", "1"]);
    printed.assert(
        0,
        &[
            "ticket 412",
            "1 passed, 0 failed, 1 skipped (1 known failure)",
        ],
    );
    for report in ["junit.xml", "run.html", "events.ndjson"] {
        let text = texts_below(&trellis.path("target/trellis/latest").join(report));
        assert!(text.contains("ticket 412"), "{report}");
    }
}

#[test]
fn other_failures_still_fail() {
    let unproven = r#"Then "echo {}" succeeds on NODE_1 with /typo = 1 within 1 second"#;
    for (tagged, other) in [(unproven, PASS), (PASS, VIOLATION)] {
        let printed = suite(tagged, other).call(&["test"]);
        printed.assert(1, &["1 passed, 1 failed, 0 skipped"]);
    }
}

#[test]
fn a_pass_is_pointed_out() {
    let printed = suite(PASS, PASS).call(&["test"]);
    printed.assert(0, &["2 passed", "if the bug is fixed, remove the tag"]);
}

#[test]
fn only_its_error_excuses_an_earlier_step_or_an_alarm() {
    let alarm = r#"When I run "sh -c 'echo panic: boom >> {{ node.data }}/said'" on NODE_1
        Then NODE_1 logs "boom" within 30 seconds"#;
    for (steps, known, other) in [
        (format!("{VIOLATION}\n{PASS}"), "not 5", "boom"),
        (format!("{alarm}\n{VIOLATION}"), "panic: boom", "not 5"),
    ] {
        let trellis = suite(&steps, PASS);
        let speaker = "touch {{ node.data }}/said; echo up; exec tail -f {{ node.data }}/said";
        trellis.write("apps/mine.toml", &SLEEPER.replace("echo up", speaker));
        let advice = r#""@bug" = { reason = "ticket 412", error = ""#;
        trellis.call(&["test"]).assert(1, &[advice]);
        for (error, code) in [(known, 0), (other, 1)] {
            let entry = format!("known_failures.bug = {{ reason = '', error = '{error}' }}");
            trellis.write("trellis.toml", &entry);
            trellis
                .call(&["test"])
                .assert(code, &["known failure (@bug)"]);
        }
    }
}
