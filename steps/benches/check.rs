//! How long the check before boot takes. The goals: 1,000 scenarios in under 1 s, an outline with 10,000 rows in under 1 s, and 5,000 undefined steps in under 1 s.
//!
//! Run it with `cargo bench -p trellis-steps --bench check --profile dev`: the goals apply to the dev profile.

use std::{
    fmt::Write as _,
    fs,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use trellis_domain::{Capability, CapabilitySet};
use trellis_harness::check::{AppFacts, Selection, SuiteFacts, check};
use trellis_settings::Settings;

// The phrases register themselves.
use trellis_steps as _;

const FEATURES: usize = 50;
const SCENARIOS_OF_EACH: usize = 20;
const GOAL: Duration = Duration::from_secs(1);
const ROWS: usize = 10_000;
const UNDEFINED: usize = 5_000;
/// How many of the undefined steps have a phrase of their own.
const UNDEFINED_PHRASES: usize = 500;
const ROUNDS: usize = 5;

fn main() {
    let folder = tempfile::tempdir().expect("a temporary folder can be made");
    for number in 0..FEATURES {
        write_feature(folder.path(), number);
    }
    let all: CapabilitySet = Capability::ALL.into_iter().collect();
    let name = "kv".parse().expect("kv is an application name");
    let facts = SuiteFacts {
        apps: vec![AppFacts {
            name,
            capabilities: all,
            subjects: vec!["key-value"],
            missing: Vec::new(),
            registered: None,
        }],
        backend: all,
        attach: Vec::new(),
        cluster_files: None,
        settings: Arc::new(Settings::empty(|_| None)),
        budget: 12,
        backend_names: vec!["local"],
        missing_is_error: true,
        snapshots: None,
        confined_by: None,
        against: None,
    };
    let mut times: Vec<Duration> = (0..ROUNDS)
        .map(|_| measure(folder.path(), &facts))
        .collect();
    let first = times[0];
    times.sort();
    println!(
        "check of {} scenarios x 8 steps: first {first:.0?}, median {:.0?}, goal < {GOAL:?}",
        FEATURES * SCENARIOS_OF_EACH,
        times[ROUNDS / 2]
    );
    for took in [first, measure_rows(&facts), measure_undefined(&facts)] {
        assert!(took < GOAL, "the check takes {took:?}");
    }
}

/// An outline whose rows give each scenario texts of its own.
fn measure_rows(facts: &SuiteFacts) -> Duration {
    let mut text = "
Feature: Many rows
  Scenario Outline: number <n>
    Given a cluster of 3 nodes
    When I write \"value <n>\" to key \"key <n>\"
    Then the nodes agree on a leader within <n> seconds
    Examples:
      | n |
"
    .to_owned();
    for row in 0..ROWS {
        writeln!(text, "      | {row} |").expect("a String takes any text");
    }
    let folder = tempfile::tempdir().expect("a temporary folder can be made");
    fs::write(folder.path().join("rows.feature"), text).expect("a feature can be written");
    let begun = Instant::now();
    let checked = check(folder.path(), &Selection::default(), facts).expect("the feature exists");
    let took = begun.elapsed();
    assert_eq!((checked.scenarios(), checked.problems.len()), (ROWS, 0));
    println!("check of {ROWS} example rows x 3 steps: {took:.2?}, goal < {GOAL:?}");
    took
}

/// Steps that were written for another tool.
fn measure_undefined(facts: &SuiteFacts) -> Duration {
    let mut text = "Feature: Undefined\n  Scenario: S\n".to_owned();
    for step in 0..UNDEFINED {
        // Letters, because numbers count as parameters.
        let phrase = step % UNDEFINED_PHRASES;
        let word: String = format!("{phrase:03}")
            .bytes()
            .map(|digit| char::from(digit - b'0' + b'a'))
            .collect();
        writeln!(
            text,
            "    When the {word} of node {step} sends \"text\" to all the others within 5 seconds"
        )
        .expect("a String takes any text");
    }
    let folder = tempfile::tempdir().expect("a temporary folder can be made");
    fs::write(folder.path().join("undefined.feature"), text).expect("a feature can be written");
    let begun = Instant::now();
    let checked = check(folder.path(), &Selection::default(), facts).expect("the feature exists");
    let shown = checked.problems[0].render(false);
    let took = begun.elapsed();
    assert!(
        shown.contains("5000 undefined steps with 500 phrases"),
        "{shown}"
    );
    println!("check of {UNDEFINED} undefined steps: {took:.2?}, goal < {GOAL:?}");
    took
}

fn measure(root: &Path, facts: &SuiteFacts) -> Duration {
    let begun = Instant::now();
    let checked = check(root, &Selection::default(), facts).expect("the features exist");
    let took = begun.elapsed();
    assert_eq!(checked.scenarios(), FEATURES * SCENARIOS_OF_EACH);
    assert!(
        checked.problems.is_empty(),
        "{:?}",
        checked.problems.first()
    );
    took
}

/// Steps differ in their arguments, so that the lookup cache rarely hits.
fn write_feature(root: &Path, number: usize) {
    let mut text = format!("Feature: number {number}\n");
    for scenario in 0..SCENARIOS_OF_EACH {
        let unique = number * SCENARIOS_OF_EACH + scenario + 1;
        write!(
            text,
            "
  @tag{scenario}
  Scenario: number {scenario}
    Given a cluster of 3 nodes
    And nodes must be ready within {unique} seconds
    When I write \"value {unique}\" to key \"key {unique}\"
    And I restart NODE_2 with user config override \"path.{unique}\" as \"{unique}\"
    And I create a snapshot \"label {unique}\" of NODE_1
    Then the nodes agree on a leader within {unique} seconds
    And key \"key {unique}\" reads \"value {unique}\" on NODE_3
    And {unique} more writes are acknowledged within 10 seconds
"
        )
        .expect("a String takes any text");
    }
    fs::write(root.join(format!("{number}.feature")), text).expect("a feature can be written");
}
