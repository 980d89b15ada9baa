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
