//! A run that would test less than its command line says is not green.

use test_support::trellis_command::{Printed, TrellisCommand};

use super::{SLEEPER, trellis};

fn project() -> TrellisCommand {
    let trellis = trellis();
    trellis.write("apps/sleeper.toml", SLEEPER);
    for name in ["quick", "slow"] {
        let text = format!("Feature: F\n@{name}\nScenario: {name} one\nGiven a cluster of 1 node");
        trellis.write(&format!("features/{name}.feature"), &text);
    }
    trellis
}

#[test]
fn a_filter_or_tag_that_matches_nothing_is_refused() {
    let trellis = project();
    for (arguments, part) in [
        (&["features/qick"][..], "\"features/qick\""),
        (&["qick"], "\"qick\""),
        (&["slow one", "qick"], "no scenario matches \"qick\""),
        (&["--skip", "one"], "--skip \"one\""),
        (&["--skip", "slwo"], "--skip \"slwo\""),
        (&["--retry-tag-filter", "not @slwo"], "did you mean @slow?"),
        (&["--ignored"], "--ignored"),
        (&["-t", "@slow or @qick"], "did you mean @quick?"),
    ] {
        let arguments = [&["test", "--dry-run"], arguments].concat();
        trellis.call(&arguments).assert(2, &[part, "--allow-empty"]);
        trellis.ok(&[&arguments[..], &["--allow-empty"]].concat());
    }
}

#[test]
fn an_exclusion_or_an_alternative_in_another_file_may_match_nothing() {
    let trellis = project();
    for arguments in [
        &["-t", "not @wip"][..],
        &["features/slow.feature", "--skip", "quick"],
        &["--skip", "quick", "--retry-tag-filter", "@quick"],
        &["features/slow.feature", "-t", "@slow or @quick"],
    ] {
        trellis.ok(&[&["test", "--dry-run"], arguments].concat());
    }
}

#[test]
fn a_run_whose_scenarios_were_all_skipped_is_not_green() {
    let trellis = project();
    trellis.write("apps/sleeper.toml", "program = 'trellis-no-such-program'");
    let skipped = "0 passed, 0 failed, 2 skipped";
    trellis
        .call(&["test", "--missing=skip"])
        .assert(2, &["no scenario ran", "--allow-empty", skipped]);
    trellis
        .call(&["test", "--missing=skip", "--allow-empty"])
        .assert(0, &[skipped]);
}

#[test]
fn a_misspelt_folder_of_applications_is_refused() {
    project()
        .call(&["test", "--apps", "aps", "--app", "devchain"])
        .assert(2, &["cannot read the folder of applications", "aps"]);
}

#[test]
fn repeated_filters_combine_and_are_named() {
    let trellis = project();
    let check = |variable: &str, arguments: &[&str]| {
        let mut command = trellis.command(&[&["test", "--dry-run"], arguments].concat());
        Printed::from(
            command
                .env("CUCUMBER_FILTER_TAGS", variable)
                .output()
                .unwrap(),
        )
    };
    check("", &["-t", "not @slow", "-t", "@slow or @quick"]).assert(
        0,
        &["1 scenario left out by --tags 'not @slow' and --tags '@slow or @quick'"],
    );
    check("", &["-n", "quick", "-n", "slow"]).assert(0, &["checked 2 scenarios"]);
    check("", &["-n", "quick", "-n", "sloow"]).assert(2, &["matches --name 'sloow'"]);
    check("@slow", &[]).assert(0, &["1 scenario left out by CUCUMBER_FILTER_TAGS='@slow'"]);
    check("@slow", &["-t", "@quick"]).assert(0, &["1 scenario left out by --tags '@quick'"]);
    let unchanged = check("not @wip", &["-t", "not @wip"]);
    assert!(
        unchanged.out.starts_with("checked 2") && unchanged.err.is_empty(),
        "{unchanged:?}"
    );
}

#[test]
fn a_file_can_be_followed_by_several_lines() {
    let trellis = project();
    let scenarios = "Scenario: S\nGiven a cluster of 1 node\n".repeat(3);
    trellis.write("a.feature", &format!("Feature: F\n{scenarios}"));
    trellis
        .call(&["test", "--list", "a.feature:2:6"])
        .assert(0, &[":2: S", ":6: S", "2 tests"]);
    trellis
        .call(&["test", "--list", "a.feature:60:2"])
        .assert(2, &["ends before that line"]);
}
