//! Text and declarations that nothing would consume.

use super::*;

/// The location and the message of each problem.
fn briefs(feature: &str) -> Vec<String> {
    let checked = Features::new(&[("a.feature", feature)]).check(&Selection::default());
    checked.problems.iter().map(Problem::brief).collect()
}

#[track_caller]
fn assert_refused(feature: &str, line: usize, part: &str) {
    let briefs = briefs(feature);
    let place = format!("features/a.feature:{line}: ");
    std::assert_matches!(&briefs[..], [one] if one.starts_with(&place) && one.contains(part),
        "{feature}\n{briefs:?}");
}

#[test]
fn a_step_in_any_description_is_refused() {
    let good = "Scenario: S\nGiven a cluster of 1 node\n";
    for (text, line) in [
        ("Scenario Two\n# a remark\n\nGiven a cluster of 2 nodes", 5),
        ("Rule: R\nSzenario: Two\nGiven a cluster of 2 nodes", 4),
        ("Backgroud:\nGiven the application is \"kv\"", 3),
        ("Background:\ngiven the application is \"kv\"", 3),
        ("Scenario outline: N\nGiven a cluster of <n> nodes", 3),
        ("Scenario: T\nGiven: a cluster of 2 nodes\n* a document:", 3),
        ("Scenario: T\na cluster of 2 nodes\n* a document:", 3),
        (
            "Scenario: T\nwhen I stop <who>\n* a document:\nExamples:\n| who |\n| NODE_1 |",
            3,
        ),
        (
            "Scenario: T\n* a document:\nExamples:\nThen NODE_1 is running\n| n |\n| 1 |",
            5,
        ),
    ] {
        let feature = format!("Feature: F\n{text}\n{good}");
        assert_refused(&feature, line, "is read as description");
    }
    let alone = "Feature: F\nScenario S\nGiven a cluster of 1 node\n";
    assert_refused(alone, 3, "is read as description");
    let french = "# language: fr\nFonctionnalité: F\nÉtant donné que a cluster of 1 node\n";
    assert_refused(french, 3, "is read as description");
}

#[test]
fn a_first_step_pasted_with_its_formatting_is_refused() {
    let feature = |line| format!("Feature: F\nScenario: S\n{line}\nGiven a cluster of 1 node\n");
    for pasted in [
        "Given\u{a0}a\u{a0}cluster\u{a0}of\u{a0}2\u{a0}nodes",
        "\u{200b}Given a cluster of 2 nodes\u{200b}",
        "\u{1b}[1;32mGiven a cluster of 2 nodes\u{1b}[0m",
        "- Given a cluster of 2 nodes",
        "> 12. and a cluster of 2 nodes",
        "- [x] Given a cluster of 2 nodes  # a remark",
        "**Given a cluster of 2 nodes**",
        "`Then NODE_1 has logged “up”`",
        "\"Then NODE_1 has logged \"up\"\"",
        "<li>Given a cluster of 2 nodes</li>",
        "2026-01-02T03:04:05Z a.feature:12: Given a cluster of 2 nodes",
    ] {
        assert_refused(&feature(pasted), 3, "is read as description");
    }
    for prose in [
        "- Needs a cluster of 2 nodes",
        "It fails. Then NODE_1 is stopped.",
    ] {
        assert_eq!(briefs(&feature(prose)), [""; 0]);
    }
}

#[test]
fn prose_may_begin_with_a_keyword_and_contain_a_phrase() {
    let feature = "Feature: F\nGiven enough time, a cluster of 3 nodes recovers.\nScenario: S\nIt starts a cluster of 1 node\nGiven a cluster of 1 node\n";
    assert_eq!(briefs(feature), [""; 0]);
}

fn outline(steps: &str) -> String {
    format!("Feature: F\nScenario Outline: S\n{steps}\nExamples:\n| size |\n| 1 |\n| 2 |\n")
}

#[test]
fn an_unknown_placeholder_is_refused_at_its_line() {
    for (steps, line) in [
        ("Given a cluster of <sise> nodes", 3),
        ("Given a document:\n| <size> |\n| v<sise> |", 5),
        ("Given a document:\n```\n\n{\"n\": <sise>}\n```", 6),
        ("Given a document:\n```\n<a><sise></a>\n```", 5),
    ] {
        let message = "unknown placeholder <sise>; the examples have the columns size";
        assert_refused(&outline(steps), line, message);
    }
    assert_refused(&outline("Given a document:\n| <body> |"), 4, "<body>");
    let second = outline("Given a document:\n| <size> |") + "Examples:\n| count |\n| 3 |\n";
    assert_refused(&second, 4, "the examples have the columns count");
    let background = outline("Given a document:").replace(
        "Feature: F\n",
        "Feature: F\nBackground:\nGiven a document:\n| <size> |\n",
    );
    assert_refused(&background, 4, "not replaced in a background");
}

#[test]
fn examples_that_would_be_ignored_are_refused() {
    let outline = outline("Given a cluster of <size> nodes");
    let boxed = format!("{outline}Examples:\n│ size │\n│ 3 │\n");
    assert_refused(&boxed, 8, "these examples have no table");
    let twice = format!("{outline}Examples:\n| size | size |\n| 3 | 4 |\n");
    assert_refused(&twice, 9, "the column size twice");
    let disabled = format!("{outline}Examples:\n# | size |\n# | 3 |\n");
    assert_eq!(briefs(&disabled), [""; 0]);
}

#[test]
fn markup_and_comparisons_are_no_placeholders() {
    for body in [
        "<?xml version=\"1.0\"?>\n<order id=\"7\">\n<count><size></count><gift/><x:a>1</x:a>\n</order>",
        "<!doctype html><ul><li>one<li>two<br><input disabled></ul>",
        "a < b and c > d, 1 <2>, <qa@example.org>, <https://example.org>",
    ] {
        let feature = outline(&format!("Given a document:\n```\n{body}\n```"));
        assert_eq!(briefs(&feature), [""; 0]);
    }
}

#[test]
fn a_declaration_needs_the_steps_that_consume_it() {
    let feature = |steps: &[&str]| {
        let steps = steps.join("\nAnd ");
        format!("Feature: F\nScenario: S\nGiven the application is \"frail\"\nAnd {steps}\n")
    };
    let (nodes, run) = ("topology has 2 validators", "run scenario");
    let (live, verdict) = ("expect consensus liveness", "scenario should succeed");
    let lag = "consensus liveness lag allowance is 2";
    let funds = "wallets total funds is 10 split across 2 users";
    let declarations = [
        "deployer is \"local\"",
        "run duration is 1 seconds",
        "transactions rate is 1 per block",
        "transactions rate is 1 per block using 2 users",
        funds,
        lag,
        live,
    ];
    let complete = [&[nodes], &declarations[..], &[run, verdict]].concat();
    assert_eq!(briefs(&feature(&complete)), [""; 0]);
    let no_run = "needs a step `run scenario` after it";
    assert_refused(&feature(&[nodes]), 4, no_run);
    for late in declarations {
        assert_refused(&feature(&[nodes, run, late, verdict]), 6, no_run);
    }
    for (steps, line, needed) in [
        (
            &[nodes, live, run][..],
            5,
            "`scenario should succeed` after",
        ),
        (&[nodes, lag, run], 5, "`expect consensus liveness` in"),
        (&[nodes, funds, run], 5, "`transactions rate is` in"),
        (&[run], 4, "`topology has` before"),
        (&[verdict], 4, "`run scenario` before"),
    ] {
        assert_refused(&feature(steps), line, needed);
    }
}

#[test]
fn the_case_of_the_extension_does_not_matter() {
    let text = "Feature: F\n  Scenario: S\n    Given a cluster of 1 node\n";
    let features = Features::new(&[("B.FEATURE", text)]);
    for inputs in [vec![], vec!["B.FEATURE:2".to_owned()]] {
        let selection = Selection {
            inputs,
            ..Selection::default()
        };
        assert_eq!(features.select(selection), ["features/B.FEATURE:2: S"]);
    }
}
