//! The keys of `[run]` as variables, and the files that settings name.

use test_support::trellis_command::{Printed, TrellisCommand};

use super::{SLEEPER, trellis};

/// A project with its application in a folder that must be named.
fn project() -> TrellisCommand {
    let trellis = trellis();
    trellis.write("systems/mine.toml", SLEEPER);
    trellis.write_scenario("Given a cluster of 1 node");
    trellis
}

fn test_with(trellis: &TrellisCommand, variable: (&str, &str), options: &[&str]) -> Printed {
    let mut command = trellis.command(&["test"]);
    command.args(options).env("TRELLIS_APPS", "systems");
    command.env(variable.0, variable.1);
    command.output().unwrap().into()
}

#[test]
fn variables_override_the_file_and_a_wrong_one_is_named() {
    let trellis = project();
    trellis.write("trellis.toml", "[run]\napps = 'missing'");
    let check = |value| test_with(&trellis, ("TRELLIS_CONCURRENCY", value), &["--dry-run"]);
    check("1").assert(0, &["checked 1 scenario"]);
    check("many").assert(2, &["TRELLIS_CONCURRENCY"]);
}

#[test]
fn repeat_overrides_the_variable_for_retries_but_not_the_option() {
    let trellis = project();
    let retry = ("TRELLIS_RETRY", "3");
    test_with(&trellis, retry, &["--repeat=2", "--dry-run"]).assert(0, &["checked"]);
    test_with(&trellis, retry, &["--repeat=2", "--retry=1"]).assert(2, &["cannot be used with"]);
}

#[cfg(feature = "kubernetes")]
#[test]
fn a_dry_run_checks_the_settings_of_kubernetes() {
    let trellis = project();
    let check = |variable| test_with(&trellis, variable, &["--on=kubernetes", "--dry-run"]);
    let file = ("TRELLIS_KUBE_POD", "pod.yaml");
    check(file).assert(2, &["pod.yaml", "No such file"]);
    trellis.write("pod.yaml", "spec: {nodeSelecter: {disk: ssd}}");
    check(file).assert(2, &["unknown field spec.nodeSelecter"]);
    let volume = "{name: keys, secret: {secretName: keys, defaultMode: 0440}}";
    trellis.write("pod.yaml", &format!("spec: {{volumes: [{volume}]}}"));
    check(file).assert(0, &["checked 1 scenario"]);
    check(("TRELLIS_KUBE_QUOTA", "pods")).assert(2, &["invalid kube_quota"]);
}
