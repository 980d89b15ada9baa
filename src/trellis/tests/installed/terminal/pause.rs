//! `--pause-on-failure` in a terminal, and each way to end the pause.

use std::{
    fs::File,
    io::Write as _,
    process::{Child, Command, Stdio},
};

use test_support::{
    machine::has,
    trellis_command::{TrellisCommand, is_alive, signal},
};

use crate::{
    debugging::{CLUSTER, product},
    eventually, texts_below,
};

const FALSE_CLAIM: &str = "Then 5 nodes are running";

/// A run of a failing and a passing scenario.
struct Terminal {
    trellis: TrellisCommand,
    script: Child,
}

impl Terminal {
    fn start(steps: &str, ci: &str) -> Option<Self> {
        Self::start_behind("", steps, ci)
    }

    /// `wrapper` is a command that runs Trellis.
    fn start_behind(wrapper: &str, steps: &str, ci: &str) -> Option<Self> {
        if !has(&["script", "--version"], "apt-get install bsdutils") {
            return None;
        }
        let trellis = product();
        trellis.write_scenario(&format!("{CLUSTER}\n{steps}\nScenario: T\n{CLUSTER}"));
        // The shell keeps the terminal open, so that no hangup ends what the run has left.
        let shell = format!(
            r#"trap : INT; {wrapper} "$TRELLIS" test --pause-on-failure; echo "exited with $?."; read -r line"#
        );
        let script = Command::new("script")
            .args(["-qfec", &shell, "/dev/null"])
            .current_dir(trellis.path(""))
            .envs([
                ("SHELL", "/bin/sh"),
                ("TERM", "xterm"),
                ("NO_COLOR", "1"),
                ("CI", ci),
            ])
            .env("TRELLIS", env!("CARGO_BIN_EXE_trellis"))
            .env("TRELLIS_STATE", trellis.state())
            .stdin(Stdio::piped())
            .stdout(File::create(trellis.path("screen")).unwrap())
            .spawn()
            .unwrap();
        Some(Self { trellis, script })
    }

    fn screen(&self) -> String {
        texts_below(&self.trellis.path("screen"))
    }

    #[track_caller]
    fn wait_for(&self, text: &str) {
        eventually(text, || self.screen().contains(text));
    }

    /// Waits for the pause, and returns the processes of the nodes.
    fn paused(&self) -> Vec<String> {
        self.wait_for("Press Enter");
        let status = self.trellis.status("failed");
        let nodes = [
            &status["nodes"][0],
            &status["nodes"][1],
            &status["dependencies"][0],
        ];
        let pids = nodes.map(|node| node["instance"].as_str().unwrap().replace("pid ", ""));
        assert!(pids.iter().all(|pid| is_alive(pid)));
        pids.into()
    }

    fn press(&mut self, key: &[u8]) {
        self.script.stdin.as_mut().unwrap().write_all(key).unwrap();
    }

    #[track_caller]
    fn assert_ends(&self, totals: &str, code: u8, pids: &[String]) {
        self.wait_for(&format!("{totals}\r\nexited with {code}."));
        assert!(!pids.iter().any(|pid| is_alive(pid)));
        self.trellis.assert_clean();
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        let _ = self.script.kill();
        let _ = self.script.wait();
    }
}

#[test]
fn enter_continues_the_run_and_experiments_do_not_change_the_failure() {
    let Some(mut terminal) = Terminal::start(FALSE_CLAIM, "") else {
        return;
    };
    let pids = terminal.paused();
    let screen = terminal.screen();
    assert!(
        screen.contains("at Then 5 nodes") && !screen.contains("Scenario: T"),
        "{screen}"
    );
    assert_eq!(terminal.trellis.ok(&["logs", "DB"]), "up\n");
    signal(&pids[0], "KILL");
    eventually("the end of NODE_1", || {
        terminal.trellis.node("failed", "NODE_1")["is_running"] == false
    });
    terminal.press(b"\n");
    terminal.assert_ends("1 passed, 1 failed, 0 skipped", 1, &pids);
    assert!(!terminal.screen().contains("ended by itself"));
}

#[test]
fn ctrl_c_ends_the_run_and_the_scenario_remains_failed() {
    let Some(mut terminal) = Terminal::start(FALSE_CLAIM, "") else {
        return;
    };
    let pids = terminal.paused();
    terminal.press(b"\x03");
    terminal.assert_ends("0 passed, 1 failed, 1 skipped", 130, &pids);
}

#[test]
fn the_nodes_end_with_a_killed_run() {
    let Some(terminal) = Terminal::start(FALSE_CLAIM, "") else {
        return;
    };
    let pids = terminal.paused();
    signal(
        &terminal.trellis.status("failed")["pid"].to_string(),
        "KILL",
    );
    terminal.wait_for("exited with 137.");
    eventually("the end of the nodes", || {
        !pids.iter().any(|pid| is_alive(pid))
    });
    terminal.trellis.ok(&["clean"]);
    terminal.trellis.assert_clean();
}

#[test]
fn an_alarm_pauses_too_and_trellis_down_continues() {
    let alarm = r#"When I run "sh say {{ node.data }} 'on fire'" on NODE_1
        Then NODE_1 logs "on fire" within 30 seconds"#;
    let Some(terminal) = Terminal::start(alarm, "") else {
        return;
    };
    let pids = terminal.paused();
    terminal.trellis.ok(&["down"]);
    terminal.assert_ends("1 passed, 1 failed, 0 skipped", 1, &pids);
}

#[test]
fn a_ci_job_with_a_terminal_does_not_pause() {
    let Some(terminal) = Terminal::start(FALSE_CLAIM, "true") else {
        return;
    };
    terminal.assert_ends("1 passed, 1 failed, 0 skipped", 1, &[]);
}

#[test]
fn a_run_in_the_background_is_not_stopped_by_its_terminal() {
    if let Some(terminal) = Terminal::start_behind("timeout 100", FALSE_CLAIM, "") {
        terminal.wait_for("has no effect");
        terminal.wait_for("exited with 1.");
    }
}
