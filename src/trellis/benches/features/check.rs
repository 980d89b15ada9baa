//! The check before a run. The arguments of all steps differ, so that no cache helps.

use crate::{Case, Cost, Project, Run, numbered};

pub(crate) const CASES: &[Case] = &[
    case("check: scenarios of 8 steps", scenarios),
    case("check: example rows", rows),
    case("check: undefined steps", undefined),
    case("check: own phrases", phrases),
];

const SCENARIO: &str = r##"Scenario: number #
    Given a cluster of 3 nodes
    And nodes must be ready within # seconds
    When I write "value #" to key "key #"
    And I restart NODE_2 with user config override "path.#" as "#"
    And I create a snapshot "label #" of NODE_1
    Then the nodes agree on a leader within # seconds
    And key "key #" reads "value #" on NODE_3
    And # more writes are acknowledged within 10 seconds
"##;
const OUTLINE: &str = r#"Scenario Outline: number <n>
    Given a cluster of 3 nodes
    When I write "value <n>" to key "key <n>"
    Then the nodes agree on a leader within <n> seconds
    Examples:
    | n |
"#;

const fn case(name: &'static str, run: Run) -> Case {
    Case::new(name, 1_000, "the check of one step", run)
}

fn scenarios(project: &Project, count: usize) -> [Cost; 2] {
    dry_run(project, "openraft-kv", &numbered(count, SCENARIO), 0)
}

fn rows(project: &Project, count: usize) -> [Cost; 2] {
    let outline = OUTLINE.to_owned() + &numbered(count, "| # |\n");
    dry_run(project, "openraft-kv", &outline, 0)
}

/// Ten steps share a phrase. Its word has letters, because numbers count as parameters.
fn undefined(project: &Project, count: usize) -> [Cost; 2] {
    let step = "When the W of node # sends \"text\" to all the others within 5 seconds\n";
    let letter = |digit: u8| char::from(digit - b'0' + b'a');
    let word = |number: usize| String::from_iter(number.to_string().bytes().map(letter));
    let steps =
        (0..count / 10).map(|it| numbered(10, step).replace(" W ", &format!(" {} ", word(it))));
    let scenario = format!("Scenario: S\n{}", String::from_iter(steps));
    dry_run(project, "openraft-kv", &scenario, 2)
}

fn phrases(project: &Project, count: usize) -> [Cost; 2] {
    let pair = "'{node} does job #' = ['I restart {node}']\n'{node} repeats job #' = ['{node} does job #']\n";
    let phrases = numbered(count / 2, pair);
    project.write(
        "a.toml",
        &format!("program = 'sleep'\n[phrases]\n{phrases}"),
    );
    let scenario = "Scenario: S\nGiven a cluster of 1 node\nWhen NODE_1 repeats job 9";
    dry_run(project, "a.toml", scenario, 0)
}

fn dry_run(project: &Project, app: &str, scenarios: &str, code: i32) -> [Cost; 2] {
    project.write("features/a.feature", &format!("Feature: F\n{scenarios}"));
    let ours = project.start_trellis(&format!("test --dry-run --app {app}"));
    let ours = ours.finish(code);
    project.write_scenario("Given a cluster of 1 node");
    [ours, project.trellis("test --dry-run --app openraft-kv")]
}
