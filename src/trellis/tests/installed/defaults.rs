//! What a run does with default settings, if the project is not as its features assume.

use std::process::{Command, Stdio};

use test_support::trellis_command::{Printed, signal};

use super::{SLEEPER, assert_steps, eventually, texts_below, with_file};

const BOOT: &str = "Given a cluster of 1 node";

#[test]
fn the_line_ends_of_a_file_do_not_reach_its_strings() {
    let size = "requests.size = { request = 'run wc -c', body = \"\"\"a\nb\\r\"\"\" }\n";
    let trellis = with_file(&format!("{SLEEPER}{size}").replace('\n', "\r\n"));
    let steps = format!("{BOOT}\nWhen I send size to NODE_1\nThen the answer has / = 4");
    assert_steps(&trellis, &steps, 0, &["1 passed"]);
}

#[test]
fn nohup_keeps_a_cluster_and_a_doubled_signal_ends_it_with_its_cleanup() {
    let trellis = with_file(SLEEPER);
    let plain = trellis.command(&["up", "mine", "--nodes", "1"]);
    let mut command = Command::new("nohup");
    command.arg(plain.get_program()).args(plain.get_args());
    command.envs(
        plain
            .get_envs()
            .filter_map(|(name, value)| Some((name, value?))),
    );
    command.current_dir(trellis.path("")).stdin(Stdio::null());
    let mut up = command.stdout(Stdio::null()).spawn().unwrap();
    eventually("the cluster", || {
        trellis.ok(&["status"]).contains("running")
    });
    let pid = up.id().to_string();

    signal(&pid, "HUP");
    trellis.ok(&["restart", "NODE_1"]);
    // A stopped process gets both at once.
    for name in ["STOP", "INT", "TERM", "CONT"] {
        signal(&pid, name);
    }
    assert_eq!(up.wait().unwrap().code(), Some(0));
    trellis.assert_clean();
}

#[test]
fn a_cluster_of_another_project_must_be_named() {
    let trellis = with_file(SLEEPER);
    trellis.write("trellis.toml", "");
    trellis.write("other/trellis.toml", "");
    let up = trellis.up(&["mine", "--nodes", "1"]);
    let call_in = |folder, arguments: &[&str]| {
        let output = trellis
            .command(arguments)
            .current_dir(trellis.path(folder))
            .output();
        Printed::from(output.unwrap())
    };
    for arguments in [&["down"][..], &["stop", "NODE_1"]] {
        call_in("other", arguments).assert(2, &["--cluster: mine"]);
    }
    call_in("other", &["logs", "NODE_1", "--cluster", "mine"]).assert(0, &["up"]);
    call_in("apps", &["down"]).assert(0, &[]);
    up.wait();
}

#[test]
fn a_run_stays_until_its_failures_have_run_again() {
    let trellis = with_file(SLEEPER);
    let feature = |claim| format!("Feature: F\nScenario: S\n{BOOT}\nThen {claim}\n");
    trellis.write("features/a.feature", &feature("5 nodes are running"));
    trellis.write("features/b.feature", &feature("NODE_1 is running"));
    trellis.call(&["test"]).assert(1, &["1 passed, 1 failed"]);
    let first = trellis
        .path("target/trellis/latest")
        .canonicalize()
        .unwrap();
    for _ in 0..11 {
        trellis.ok(&["test", "features/b.feature"]);
    }
    assert!(first.exists());

    trellis.write("features/a.feature", &feature("NODE_1 is running"));
    let again = trellis.call(&["test", "--last-failed"]);
    again.assert(0, &["a.feature", "1 passed"]);
    trellis.ok(&["test", "features/b.feature"]);
    assert!(!first.exists());
}

#[test]
fn a_scenario_that_cannot_run_here_is_skipped_only_on_request() {
    let declared = "Given the application is \"devchain\"\nAnd deployer is \"compose\"\nAnd topology has 1 validators\nWhen run scenario\nThen scenario should succeed";
    for (steps, reason) in [
        (
            "Given a cluster of 1 new node",
            "not-built is not on this machine",
        ),
        (declared, "compose is not the backend of this run"),
    ] {
        let trellis = with_file(&format!(
            "{SLEEPER}[kinds.old]\n[kinds.new]\nprogram = './not-built'"
        ));
        trellis.write_scenario(&format!(
            "Given a cluster of 1 old node\nScenario: Other\n{steps}"
        ));
        let output = trellis.command(&["test"]).env_remove("CI").output();
        Printed::from(output.unwrap()).assert(2, &[reason, "--missing skip"]);
        let skipped = trellis.call(&["test", "--missing", "skip"]);
        skipped.assert(0, &[reason, "1 passed, 0 failed, 1 skipped"]);
    }
}

#[test]
fn the_default_application_does_not_depend_on_the_order_of_names() {
    let trellis = with_file(&format!("{SLEEPER}needs.db = 'db.toml'"));
    trellis.write("apps/db.toml", SLEEPER);
    trellis.write("apps/mine-safe.toml", "extends = 'mine.toml'");
    assert_steps(&trellis, BOOT, 0, &["with mine:", "1 passed"]);

    trellis.write("apps/another.toml", SLEEPER);
    let refusal = ["could be meant: another, mine;"];
    assert_steps(&trellis, BOOT, 2, &refusal);
    let named = format!("Given the application is \"mine\"\n{BOOT}");
    assert_steps(&trellis, &named, 0, &["1 passed"]);
    trellis.write("trellis.toml", "run.app = 'another'");
    assert_steps(&trellis, BOOT, 0, &["with another:"]);
}

#[test]
fn a_node_is_not_blamed_for_a_kill_that_ends_its_stop_at_the_default_time() {
    let deaf = SLEEPER.replace("echo up", "trap \"\" TERM; echo up");
    let steps = format!("{BOOT}\nWhen I restart NODE_1\nThen 5 nodes are running");
    let doubt = ["| NODE_1 did not end within 5s", "kind: inconclusive"];
    assert_steps(&with_file(&deaf), &steps, 1, &doubt);
    let limited = with_file(&format!("{deaf}stop.within = '200ms'"));
    assert_steps(&limited, &steps, 1, &["kind: violation"]);
}

#[test]
fn a_failure_copies_only_the_files_that_the_user_has_named() {
    let file = "program = 'sh'\nargs = ['{{ app.dir }}/my node.sh']\nready = ['log up']";
    let trellis = with_file(file);
    let script =
        "[ -z \"$PRODUCTION\" ] || cat customers.csv ./settings.sh\necho up\nexec sleep 1000";
    trellis.write("apps/my node.sh", script);
    trellis.write("check.sh", "exit 1 # NAMED");
    trellis.write("customers.csv", "PRIVATE");
    trellis.write("apps/settings.sh", "PRIVATE");
    let steps = format!("{BOOT}\nWhen I run \"sh check.sh\" on NODE_1");
    assert_steps(&trellis, &steps, 1, &["kind: violation"]);
    let kept = texts_below(&trellis.path("target/trellis/latest"));
    assert!(kept.contains(script) && kept.contains("NAMED"));
    assert!(!kept.contains("PRIVATE"));
}

#[test]
fn a_search_does_not_resume_the_table_of_another_build() {
    let trellis = with_file("program = 'sh'\nargs = ['{{ app.dir }}/node.sh']\nready = ['log up']");
    trellis.write("apps/node.sh", "echo up; exec sleep 1000");
    let feature = format!(
        "Feature: F\nScenario: S\n{BOOT}\nWhen I inject random kills for 1 second\nThen NODE_1 is running"
    );
    trellis.write("a.feature", &feature);
    let search = ["explore", "a.feature", "--resume", "table", "--for", "0s"];
    let is_refused = || trellis.call(&search).err.contains("of another build");
    assert!(!is_refused() && !is_refused());
    trellis.write("apps/node.sh", "echo up; exec sleep 2000");
    assert!(is_refused());
}
