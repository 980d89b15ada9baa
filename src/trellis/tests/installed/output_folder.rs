//! Git ignores the results in the output folder, and nothing else.

use std::{fs, path::Path};

use ignore::WalkBuilder;
use test_support::{machine::has_namespaces, trellis_command::TrellisCommand};

use super::{SLEEPER, with_file};

fn project() -> TrellisCommand {
    let trellis = with_file(SLEEPER);
    trellis.write_scenario("Given a cluster of 1 node");
    trellis
}

/// The files and links below `folder` that Git would offer to commit.
fn unignored(folder: &Path) -> Vec<String> {
    let mut walk = WalkBuilder::new(folder);
    walk.standard_filters(false)
        .git_ignore(true)
        .require_git(false);
    let entries = walk.build().map(Result::unwrap);
    let mut paths: Vec<String> = entries
        .filter(|entry| !entry.file_type().unwrap().is_dir())
        .map(|entry| entry.path().strip_prefix(folder).unwrap().to_owned())
        .map(|path| path.display().to_string())
        .collect();
    paths.sort();
    paths
}

#[test]
fn runs_are_ignored_and_files_that_the_user_adds_later_are_not() {
    let trellis = project();
    let output = trellis.path("target/trellis");
    trellis.ok(&["test"]);
    assert!(output.join("latest/junit.xml").is_file());
    assert!(unignored(&output).is_empty());

    // The output folder of an earlier release has runs, but no such file.
    fs::remove_file(output.join(".gitignore")).unwrap();
    trellis.ok(&["test"]);
    assert!(unignored(&output).is_empty());

    let own = ["notes.md", "run-all/script.sh"];
    for file in own {
        trellis.write(&format!("target/trellis/{file}"), "mine");
    }
    trellis.ok(&["test"]);
    assert_eq!(unignored(&output), own);
}

#[test]
fn a_folder_of_the_user_keeps_its_files_and_its_gitignore() {
    for (file, visible) in [
        ("notes.md", ["latest", "notes.md"]),
        (".gitignore", [".gitignore", "latest"]),
    ] {
        let trellis = project();
        let output = trellis.path("reports");
        trellis.write(&format!("reports/{file}"), "*.tmp\n");
        trellis.ok(&["test", "--out", "reports"]);
        assert_eq!(unignored(&output), visible);
        assert_eq!(fs::read_to_string(output.join(file)).unwrap(), "*.tmp\n");
        assert_eq!(output.join(".gitignore").exists(), file == ".gitignore");
    }
}

#[test]
fn a_file_of_the_user_named_latest_is_not_replaced() {
    let trellis = project();
    trellis.write("reports/latest", "1.4.2");
    let printed = trellis.call(&["test", "--out", "reports"]);
    printed.assert(2, &["reports/latest", "--out"]);
    let kept = fs::read_to_string(trellis.path("reports/latest"));
    assert_eq!(kept.unwrap(), "1.4.2");
}

#[test]
fn the_results_of_a_search_are_ignored() {
    let trellis = project();
    trellis.write_scenario(
        "Given a cluster of 1 node\nWhen I inject random kills for 1 second\nThen NODE_1 is running",
    );
    let explore = trellis.start(&["explore", "features/a.feature", "-j1"]);
    let output = trellis.path("target/trellis");
    super::eventually("the folder of the search", || {
        let mut entries = fs::read_dir(&output).into_iter().flatten().flatten();
        entries.any(|entry| entry.path().join("trials.ndjson").exists())
    });
    explore.signal("INT");
    explore.wait();
    assert!(unignored(&output).is_empty());
}

#[test]
fn the_report_of_a_crash_test_is_ignored() {
    if !has_namespaces() {
        return;
    }
    let trellis = project();
    trellis.write("data/count", "1\n");
    let arguments = ["crash-test", "--in=data", "--", "sh", "-c", "echo 2 >count"];
    trellis.call(&arguments).assert(1, &["its report: "]);
    let output = trellis.path("target/trellis");
    assert_eq!(fs::read_dir(&output).unwrap().count(), 2);
    assert!(unignored(&output).is_empty());
}
