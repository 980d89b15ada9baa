//! The table of milestones in the manual names tests and scenarios that exist.

use std::{fs, path::Path};

fn text_of(folder: &Path, into: &mut String) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            text_of(&path, into);
        } else if path
            .extension()
            .is_some_and(|it| it == "rs" || it == "feature")
        {
            into.push_str(&fs::read_to_string(path).unwrap());
        }
    }
}

#[test]
fn each_milestone_names_tests_that_exist() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut tests = String::new();
    for folder in ["src", "tests", "../../fixtures/projection-cluster/features"] {
        text_of(&root.join(folder), &mut tests);
    }
    let manual = root.join("../../docs/src/explanation/projection.md");
    let manual = fs::read_to_string(manual).unwrap();
    let (_, milestones) = manual.split_once("## Milestones").unwrap();
    let rows = milestones.lines().filter(|line| line.starts_with("| "));
    let names: Vec<_> = rows
        .flat_map(|row| row.split('`').skip(1).step_by(2))
        .collect();
    assert!(names.len() > 11, "{names:?}");
    for name in names {
        let exists = tests.contains(&format!("fn {name}("))
            || tests.contains(&format!("Scenario: {name}\n"));
        assert!(exists, "there is no test {name:?}");
    }
}
