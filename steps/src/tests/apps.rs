//! Applications: supported steps and missing programs.

use super::*;

#[test]
fn an_unknown_application_lists_the_known_ones() {
    let text = problems("Given the application is \"kw\"");
    assert!(text.contains("unknown application \"kw\""), "{text}");
    assert!(text.contains("known applications: kv, frail"), "{text}");
}

#[test]
fn chain_steps_need_an_application_with_a_chain() {
    let text = problems("Given a cluster of 1 node\n  Then all nodes agree on LIB in 5 seconds");
    assert!(
        text.contains("the application kv does not support chain steps"),
        "{text}"
    );
    let fine = problems(
        "Given the application is \"frail\"\n  And a cluster of 1 node\n  Then all nodes agree on LIB in 5 seconds",
    );
    assert!(!fine.contains("does not support"), "{fine}");
}

#[test]
fn faucet_steps_need_an_application_with_a_faucet() {
    let text = problems(
        "Given the application is \"frail\"\n  And I have a faucet with URL \"http://127.0.0.1:1\"",
    );
    assert!(
        text.contains("frail does not support faucet steps"),
        "{text}"
    );
}

#[test]
fn key_value_steps_need_an_application_with_keys() {
    let cluster = "Given the application is \"frail\"\nAnd a cluster of 1 node\n";
    for step in ["When I write 3 keys", "When I stop the leader"] {
        let text = problems(&format!("{cluster}{step}"));
        assert!(
            text.contains("frail does not support key-value steps"),
            "{text}"
        );
        assert!(text.contains("these support them: kv"), "{text}");
    }
}

#[test]
fn a_missing_program_is_a_problem_or_a_reason_to_skip() {
    let feature = "Feature: F\n  Scenario: S\n    Given the application is \"absent\"\n    And a cluster of 1 node\n";
    let shown = problems_of(feature);
    assert!(shown.contains("absentd is not on this machine"), "{shown}");
    assert!(shown.contains("apt-get install absent"), "{shown}");

    let features = Features::new(&[("a.feature", feature)]);
    let facts = SuiteFacts {
        missing_is_error: false,
        ..facts()
    };
    let checked = check(&features.root(), &Selection::default(), &facts).unwrap();
    assert!(checked.problems.is_empty(), "{:?}", checked.problems);
    let missing: Vec<_> = checked
        .plans
        .values()
        .flat_map(|plan| &plan.missing)
        .collect();
    assert_eq!(
        missing,
        [&Program::named("absentd", "apt-get install absent")]
    );
}

#[test]
fn a_scenario_that_starts_no_node_needs_no_program() {
    let steps = "Given the application is \"absent\"\nAnd external nodes:\n  | node | url               |\n  | A    | http://10.0.0.9:1 |";
    assert_eq!(problems(steps), "");
}
