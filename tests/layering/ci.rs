//! The tables of CI: each skipped test has an owner that runs, and each change selects its parts.

use std::process::{Command, Output};

use super::{read, root};

#[test]
fn a_skipped_test_without_an_owner_is_refused() {
    for (skipped, is_owned) in [
        ("contract docker::a_new_test", true),
        ("services main", true),
        ("cucumber features/thirdparty/etcd.feature:5", true),
        ("contract local::a_new_test", false),
        ("contract main", false),
        ("routing docker::a_new_test", false),
        ("cucumber features/lifecycle/restart.feature:5", false),
    ] {
        let output = shell(&format!("echo {skipped} | .ci/tests owned"));
        assert_eq!(output.status.success(), is_owned, "{skipped}: {output:?}");
    }
}

#[test]
fn a_script_runs_the_tests_of_each_owner() {
    let scripts = read(".ci/run".as_ref()) + &read(".ci/full".as_ref());
    let parts = parts_for("unknown");
    for row in rows(".ci/owners") {
        let owner = &row[0];
        std::assert_matches!(row.len(), 2 | 3, "{row:?}");
        assert!(owner == "gate" || parts.contains(owner), "{row:?}");
        assert!(
            scripts.contains(&format!(".ci/tests of {owner}")),
            "{row:?}"
        );
    }
}

#[test]
fn a_change_selects_its_parts_and_an_unknown_path_selects_all() {
    let changed = "docs/src/SUMMARY.md src/providers/kubernetes/src/lib.rs";
    assert_eq!(parts_for(changed), ["kubernetes", "manual"]);
    assert_eq!(parts_for(".ci/exceptions"), ["compatibility"]);
    assert_eq!(parts_for("CHANGELOG.md"), [""; 0]);
    let all = parts_for("CHANGELOG.md src/unknown/lib.rs");
    for part in rows(".ci/changes").iter().flat_map(|row| &row[1..]) {
        assert!(part == "all" || all.contains(part), "{part} is no part");
    }
}

fn rows(table: &str) -> Vec<Vec<String>> {
    let text = read(table.as_ref());
    let rows = text
        .lines()
        .filter(|it| !it.is_empty() && !it.starts_with('#'));
    rows.map(words).collect()
}

fn parts_for(paths: &str) -> Vec<String> {
    let output = shell(&format!(".ci/full --parts-for {paths}"));
    assert!(output.status.success(), "{output:?}");
    words(&String::from_utf8_lossy(&output.stdout))
}

fn words(text: &str) -> Vec<String> {
    text.split_whitespace().map(str::to_owned).collect()
}

fn shell(line: &str) -> Output {
    let mut shell = Command::new("sh");
    shell
        .args(["-c", line])
        .current_dir(root())
        .output()
        .unwrap()
}
