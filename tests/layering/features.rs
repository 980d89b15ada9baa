//! The second test command of the README reuses the crates that the first one has built.

use std::{collections::BTreeSet, process::Command};

use super::root;

/// These have the optional backends in the second command.
const BUILT_TWICE: [&str; 2] = ["tests", "trellis"];

#[test]
fn both_test_commands_build_a_crate_with_the_same_cargo_features() {
    // Cargo chooses the features for macros and build scripts separately, so one could hide a difference in the other.
    for edges in ["normal,dev,build", "normal,dev,no-proc-macro"] {
        let first = crates(&["--edges", edges]);
        let second = crates(&["--edges", edges, "--workspace", "--all-features"]);
        let mut differences = Vec::new();
        for (package, features) in first.difference(&second) {
            if BUILT_TWICE.contains(&package.split(' ').next().unwrap()) {
                continue;
            }
            for (_, later) in second.iter().filter(|(other, _)| other == package) {
                differences.push(format!("{package}: [{features}], and then [{later}]"));
            }
        }
        assert!(
            differences.is_empty(),
            "these crates would be compiled twice; add their features at the end of tests/Cargo.toml:\n{}",
            differences.join("\n")
        );
    }
}

/// The packages of a build, each with its features. `cargo metadata` has only those of the whole workspace.
fn crates(selection: &[&str]) -> BTreeSet<(String, String)> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--frozen", "--color", "never", "--prefix", "none"])
        .args(["--format", "{p}|{f}|"])
        .args(selection)
        .current_dir(root())
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let mut crates = BTreeSet::new();
    for line in String::from_utf8(output.stdout).unwrap().lines() {
        if let [package, features, _] = line.split('|').collect::<Vec<_>>()[..] {
            crates.insert((package.to_owned(), features.to_owned()));
        }
    }
    assert!(crates.iter().any(|(name, _)| name.starts_with("tokio ")));
    crates
}
