//! `trellis steps`, `help` and `completions`.

use std::process::Command;

use super::{SLEEPER, trellis, with_file};

#[test]
fn steps_are_those_that_the_applications_of_the_project_can_use() {
    let trellis = with_file(SLEEPER);
    let all = trellis.ok(&["steps"]);
    assert!(all.starts_with("Start a cluster:\n"), "{all}");
    assert!(
        all.contains("  I kill {node}\n      I kill NODE_1\n"),
        "{all}"
    );
    for absent in [
        "leader is agreed",
        "new leader",
        "wallet",
        "{node_kind}",
        "this project",
    ] {
        assert!(!all.contains(absent), "{absent} is in:\n{all}");
    }
    trellis
        .call(&["steps", "wallet"])
        .assert(2, &["no phrase for mine", "--app NAME"]);
    trellis
        .call(&["steps", "WALLET", "--app", "devchain"])
        .assert(0, &["wallet \"ALICE\""]);

    trellis.write(
        "apps/mine.toml",
        &format!("{SLEEPER}watch = {{ s = 'run true' }}\nroles = {{ leader = 's = 1' }}"),
    );
    let leaders = trellis.ok(&["steps", "leader"]);
    assert!(leaders.contains("the nodes agree on a leader within 10 seconds"));
    assert!(!leaders.contains("I write"), "{leaders}");
    // A feature can name a shipped application.
    trellis.write_scenario("Given the application is \"openraft-kv\"");
    trellis
        .call(&["steps", "I", "write"])
        .assert(0, &["I write 20 keys", "for mine, openraft-kv"]);
}

#[test]
fn a_search_finds_synonyms_and_prints_meanings() {
    let trellis = trellis();
    for (word, phrase) in [
        ("crash", "I kill {node}"),
        ("freeze", "I pause {node}"),
        ("split", "I partition the network into:"),
        ("partition", "I isolate {node}"),
        ("wait", "the cluster runs for {duration}"),
        ("latency", "the links of {node} have {duration} delay"),
        ("member", "I add {node} to the voters"),
        ("resume", "When I pause NODE_2 And I resume NODE_2"),
        ("gracefully", "Stops a node gracefully"),
    ] {
        trellis
            .call(&["steps", word, "--app", "openraft-kv"])
            .assert(0, &[phrase]);
    }
    assert!(
        trellis
            .ok(&["steps", "partition"])
            .starts_with("  I partition")
    );
    assert!(!trellis.ok(&["steps"]).contains("the clients work for"));
    trellis
        .call(&["steps", "the", "clients", "work"])
        .assert(0, &["the clients work for"]);
}

#[test]
fn help_lists_the_commands_in_groups_with_one_line_each() {
    let trellis = trellis();
    for argument in ["-h", "--help", "help"] {
        trellis.call(&[argument]).assert(
            0,
            &[
                "Write and run tests: init Writes the first files",
                "logs Prints the log of a node stop Stops",
                "--config",
            ],
        );
    }
}

#[test]
fn the_short_help_of_test_fits_on_two_screens() {
    let trellis = trellis();
    let mut command = trellis.command(&["test", "-h"]);
    let output = command.env("COLUMNS", "80").output().unwrap();
    let short = String::from_utf8(output.stdout).unwrap();
    assert!(short.lines().count() <= 2 * 24, "{short}");
    for option in ["--tags", "--dry-run", "--on", "--help shows all"] {
        assert!(short.contains(option), "{short}");
    }
    trellis
        .call(&["test", "--help"])
        .assert(0, &["--kube-quota", "--nocapture"]);
}

#[test]
fn help_explains_every_command_and_suggests_one() {
    let trellis = trellis();
    trellis.call(&["help"]).assert(0, &["steps", "completions"]);
    trellis
        .call(&["help", "test"])
        .assert(0, &["Usage: trellis test", "--last-failed"]);
    trellis
        .call(&["help", "network", "isolate"])
        .assert(0, &["Usage: trellis network isolate"]);
    trellis.fails(&["help", "histroy"], 2, &["did you mean history?"]);
}

#[test]
fn bash_completes_commands_and_the_options_of_the_harness() {
    let trellis = trellis();
    let script = trellis.ok(&["completions", "bash"]);
    trellis.write("complete.bash", &script);
    let cases = [
        ("hist", "history\n"),
        ("test --last", "--last-failed\n"),
        ("test --apps comp", "complete.bash\n"),
        ("test --app comp", "comp\n"),
    ];
    for (words, expected) in cases {
        let call = format!(
            r#"source complete.bash; COMP_WORDS=(trellis {words}); COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1))
            _trellis trellis "${{COMP_WORDS[-1]}}" "${{COMP_WORDS[-2]}}"; echo "${{COMPREPLY[@]}}""#
        );
        let mut bash = Command::new("bash");
        let output = bash
            .args(["-c", &call])
            .current_dir(trellis.path(""))
            .output()
            .unwrap();
        assert_eq!(
            String::from_utf8_lossy(&output.stdout),
            expected,
            "{output:?}"
        );
    }
    for shell in ["zsh", "fish"] {
        assert!(trellis.ok(&["completions", shell]).contains("last-failed"));
    }
}
