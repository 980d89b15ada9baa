//! Alarms at the start and at the end of a scenario.

use super::{SLEEPER, assert_steps, with_file};

const BOOT: &str = "Given a cluster of 1 node";

#[test]
fn the_end_of_a_scenario_waits_for_the_last_line_of_a_traceback() {
    for (last, code, text) in [
        ("echo BrokenPipeError", 0, "1 passed"),
        ("echo KeyError", 1, "| KeyError"),
        (":", 1, "Traceback"),
    ] {
        let script =
            format!(r#"echo "Traceback (most recent call last):"; echo " up"; sleep 1; {last}"#);
        assert_steps(
            &with_file(&SLEEPER.replace("echo up", &script)),
            BOOT,
            code,
            &[text],
        );
    }
}

#[test]
fn an_alarm_ends_the_wait_for_each_kind_of_start() {
    for (is_healthy, start) in [
        ("false", ""),
        ("mkdir data/once", "When I restart NODE_1"),
        ("[ {{ node.name }} = NODE_1 ]", "When I start NODE_2"),
    ] {
        let file = SLEEPER.replace("echo up", &format!("{is_healthy} && echo up || echo FATAL"));
        let trellis = with_file(&format!("{file}alarms.fail = ['FATAL']"));
        let parts = ["alarm during its start: FATAL", "kind: violation"];
        assert_steps(&trellis, &format!("{BOOT}\n{start}"), 1, &parts);
    }
}

#[test]
fn an_alarm_that_any_step_allows_does_not_end_a_start() {
    let trellis = with_file(&SLEEPER.replace("echo up", "echo panic: early; sleep 4; echo up"));
    let allow = r#"Given log lines with "early" are allowed"#;
    let steps = format!("{allow}\n{BOOT}\nScenario: Later\n{BOOT}\n{allow}");
    assert_steps(&trellis, &steps, 0, &["2 passed"]);
}
