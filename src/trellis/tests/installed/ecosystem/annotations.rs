//! The output on GitHub Actions.

use test_support::trellis_command::{Printed, TrellisCommand};

use crate::{SLEEPER, with_file};

/// Text that tries to be workflow commands, in both of their forms.
const COMMANDS: &str =
    "100%\n::warning::forged\n  ::stop-commands::x\nsay ##[error]forged sesame\n";

/// Calls the command in a subfolder of the workspace.
fn on_github(trellis: &TrellisCommand, arguments: &[&str]) -> Printed {
    let mut command = trellis.command(arguments);
    let workspace = trellis.path("..");
    command
        .env("GITHUB_ACTIONS", "true")
        .env("GITHUB_WORKSPACE", workspace);
    command.env("TOKEN", "sesame").output().unwrap().into()
}

/// The lines that the runner would obey.
fn commands(printed: &Printed) -> Vec<&str> {
    let lines = printed
        .out
        .split(['\n', '\r'])
        .chain(printed.err.split(['\n', '\r']));
    lines
        .filter(|it| it.trim_start().starts_with("::") || it.contains("##["))
        .collect()
}

fn subfolder(trellis: &TrellisCommand) -> String {
    let folder = trellis.path("");
    folder.file_name().unwrap().to_str().unwrap().to_owned()
}

#[test]
fn failures_are_annotated_and_other_text_forms_no_command() {
    let trellis = with_file(&format!("{SLEEPER}secrets = {{ token = 'env(TOKEN)' }}"));
    trellis.write("forge.txt", COMMANDS);
    trellis.write("forge.sh", "cat forge.txt >&2; exit 1");
    let feature = r#"Feature: F
        Scenario: One, two ##[group]
          Given a cluster of 1 node
          When I run "sh forge.sh" on NODE_1
        Scenario: Passes
          Given a cluster of 1 node"#;
    trellis.write("features/a,b.feature", feature);
    let printed = on_github(&trellis, &["test"]);
    printed.assert(1, &["forged"]);
    let [annotation] = commands(&printed)[..] else {
        panic!("{printed:?}");
    };
    let expected = format!(
        "::error file={}/features/a%2Cb.feature,line=4,title=features/a%2Cb.feature%3A2%3A One%2C two ## [group]::When I run",
        subfolder(&trellis)
    );
    assert!(annotation.starts_with(&expected), "{annotation}");
    for part in ["100%25", "forged ***", "%0Arun again: trellis test"] {
        assert!(annotation.contains(part), "{annotation}");
    }
    assert!(
        printed.out.ends_with("\n1 passed, 1 failed, 0 skipped\n"),
        "{printed:?}"
    );
    assert!(!trellis.call(&["test"]).out.contains("::error"));
}

#[test]
fn a_failure_after_the_last_step_is_annotated_at_its_scenario() {
    let trellis = with_file(&SLEEPER.replace("echo up", "echo panic: boom; echo up"));
    trellis.write_scenario("Given a cluster of 1 node");
    let printed = on_github(&trellis, &["test"]);
    printed.assert(
        1,
        &["features/a.feature,line=2,title=features/a.feature%3A2%3A S::"],
    );
}

#[test]
fn problems_of_the_check_are_annotated() {
    let trellis = with_file(SLEEPER);
    trellis.write_scenario("Given a cluster of 1 node\nWhen I kil NODE_1");
    let printed = on_github(&trellis, &["test", "--dry-run"]);
    printed.assert(2, &[]);
    let [annotation] = commands(&printed)[..] else {
        panic!("{printed:?}");
    };
    let expected = format!(
        "::error file={}/features/a.feature,line=4,title=",
        subfolder(&trellis)
    );
    assert!(
        annotation.starts_with(&expected) && annotation.contains("I kill {node}"),
        "{annotation}"
    );
}

#[test]
fn the_log_of_a_node_forms_no_command_in_a_scenario_file() {
    let trellis = with_file(
        "program = 'sh'\nargs = ['-c', 'echo \"##[error]forged\"; exit 1']\nready = ['log up']",
    );
    let file = "nodes = 1\nrun_for = '60s'\n[[workload]]\ntype = 'restarts'\nevery = '1s'";
    trellis.write("ends.toml", file);
    let printed = on_github(&trellis, &["run", "ends.toml"]);
    printed.assert(1, &["## [error]forged"]);
    assert!(commands(&printed).is_empty(), "{printed:?}");
}

#[test]
fn the_tenth_annotation_counts_the_rest() {
    let trellis = with_file(SLEEPER);
    let steps = (2..14).map(|it| format!("When I kill NODE_{it}\n"));
    trellis.write_scenario(&format!(
        "Given a cluster of 1 node\n{}",
        steps.collect::<Vec<_>>().concat()
    ));
    let printed = on_github(&trellis, &["test"]);
    let annotations = commands(&printed);
    assert_eq!(annotations.len(), 10, "{printed:?}");
    assert!(annotations[9].starts_with("::error title=3 more::features/a.feature:"));
}
