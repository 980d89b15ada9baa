//! Alarms at the start of a node.

use super::{SLEEPER, assert_steps, with_file};

const BOOT: &str = "Given a cluster of 1 node";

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
