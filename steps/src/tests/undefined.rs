//! Reports of few and of many undefined steps.

use super::*;

#[test]
fn a_phrase_is_shown_once_with_its_other_places() {
    let text = problems("Given a flock of 3 sheep\nAnd a flock of 4 sheep\nAnd a flock of 4 sheep");
    assert_eq!(text.matches("undefined step").count(), 1, "{text}");
    assert!(
        text.contains("the same at features/a.feature:5, features/a.feature:6"),
        "{text}"
    );
}

#[test]
fn many_phrases_are_listed_by_count_with_the_nearest_that_is_defined() {
    let words = ["alpha", "beta", "gamma", "delta", "epsilon", "zeta"];
    let mut steps: Vec<String> = words
        .map(|word| format!("Given the {word} of \"x\" is 5"))
        .into();
    steps.push("When I kil NODE_1".into());
    steps.push("When I kil NODE_2".into());
    let text = problems(&steps.join("\n"));
    assert_eq!(text.matches(" × ").count(), 1, "{text}");
    assert!(text.contains("8 undefined steps with 7 phrases"), "{text}");
    assert!(
        text.contains("2  I kil {node}  (features/a.feature:10)"),
        "{text}"
    );
    assert!(text.contains("did you mean: I kill {node}"), "{text}");
    assert!(
        text.contains("1  the alpha of {string} is {int}  (features/a.feature:4)"),
        "{text}"
    );
    assert!(text.find("I kil ") < text.find("the alpha"), "{text}");
}

#[test]
fn units_and_acronyms_are_not_shown_as_nodes() {
    let steps = (1..=6).map(|n| {
        format!(
            "When a{} CLI pays 5 LGO from NODE_1 to node DB",
            "h".repeat(n)
        )
    });
    let text = problems(&steps.collect::<Vec<_>>().join("\n"));
    let phrase = "ah CLI pays {int} LGO from {node} to node {node}";
    assert!(text.contains(phrase), "{text}");
}

#[test]
fn a_node_name_in_lower_case_gets_a_hint() {
    for step in ["When I kill alice", "When I kill node alice"] {
        let text = problems(&format!("Given a cluster of 1 node\n{step}"));
        let hint = "node names in lower case are written in quotes: I kill node \"alice\"";
        assert!(text.contains(hint), "{text}");
    }
}
