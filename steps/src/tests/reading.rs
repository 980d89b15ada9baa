//! Reading of feature files, and errors for text that would be dropped.

use std::os::unix::fs::symlink;

use super::*;

/// The only scenario of a feature, as cucumber runs it.
fn scenario(feature: &str) -> cucumber::gherkin::Scenario {
    let features = Features::new(&[("a.feature", feature)]);
    let mut checked = features.check(&Selection::default());
    assert!(checked.problems.is_empty(), "{:?}", checked.problems);
    let mut feature = checked.features.remove(0);
    assert_eq!(feature.scenarios.len(), 1);
    feature.scenarios.remove(0)
}

/// The names of the scenarios of `feature` that `input` selects.
fn selected(feature: &str, input: &str) -> Vec<String> {
    let features = Features::new(&[("a.feature", feature)]);
    let selection = Selection {
        inputs: vec![input.to_owned()],
        ..Selection::default()
    };
    let checked = features.check(&selection);
    let scenarios = checked.features.iter().flat_map(ScenarioRef::all);
    scenarios.map(|it| it.scenario.name.clone()).collect()
}

#[test]
fn every_error_of_a_file_is_shown_at_its_line() {
    let steps = "Given a cluster of 1 node\nWenn es regnet\nAnd a cluster of 1 node\nDann nicht";
    let text = problems(steps);
    assert!(
        text.contains("not Gherkin: unexpected line \"Wenn es regnet\""),
        "{text}"
    );
    assert!(text.contains("features/a.feature:5:5"), "{text}");
}

#[test]
fn a_row_that_is_not_as_long_as_its_heading_is_refused() {
    for row in ["| 1 | 2 |", "|"] {
        let text = problems_of(&format!(
            "Feature: F\n  Scenario Outline: S\n    Given a cluster of <n> nodes\n    Examples:\n      | n |\n      {row}\n"
        ));
        assert!(text.contains("expected 1 cell"), "{text}");
        assert!(text.contains("a.feature:6:"), "{text}");
    }
}

#[test]
fn text_that_the_reference_parser_drops_is_refused() {
    let table =
        problems("Given external nodes:\n  | node | url |\n  | A | http://10.0.0.9:1 | x | y");
    assert!(table.contains("expected 2 cells"), "{table}");
    let table = problems("Given external nodes:\n  | node | url |\n  | A | http://10.0.0.9:1 | y");
    assert!(table.contains("the text \"y\" after the last |"), "{table}");
    assert!(table.contains("a.feature:6:"), "{table}");
    let examples = problems_of(
        "Feature: F\n  Scenario Outline: S\n    Given a cluster of <n> nodes\n    Examples:\n      | n | # nodes\n      | 1 |\n",
    );
    assert!(
        examples.contains("\"# nodes\" after the last |"),
        "{examples}"
    );
    let doc_string = problems("Given a document:\n\"\"\"\ntext\n\"\"\" more");
    assert!(
        doc_string.contains("the text \"more\" after the end"),
        "{doc_string}"
    );
    assert!(doc_string.contains("a.feature:7:"), "{doc_string}");
}

#[test]
fn a_doc_string_keeps_its_indentation_and_drops_its_media_type() {
    let scenario = scenario(
        "Feature: F\n  Scenario: S\n    Given a document:\n      \"\"\"yaml\n\n        deep:\n          deeper\n      \"\"\"\n",
    );
    let text = scenario.steps[0].docstring.as_deref();
    assert_eq!(text, Some("\n  deep:\n    deeper"));
}

#[test]
fn a_description_may_begin_with_a_keyword_and_a_file_with_a_byte_order_mark() {
    let feature = "\u{feff}Feature: F\n  Scenarios are below.\n  Scenario: S\n    Given a cluster of 1 node\n";
    assert_eq!(scenario(feature).name, "S");
}

#[test]
fn a_scenario_without_steps_takes_none_of_the_rule_after_it() {
    let feature = "Feature: F\n  Background:\n    Given the application is \"kv\"\n  Scenario: Empty\n  Rule: R\n    Background:\n      Given the application is \"frail\"\n    Scenario: Full\n      Given a cluster of 1 node\n";
    let text = problems_of(feature);
    assert_eq!(text.matches(" × ").count(), 1, "{text}");
    assert!(text.contains("the scenario has no steps"), "{text}");
    assert!(text.contains("a.feature:4:"), "{text}");
    let features = Features::new(&[("a.feature", feature)]);
    let checked = features.check(&Selection {
        names: vec!["^Full".parse().unwrap()],
        ..Selection::default()
    });
    assert!(checked.problems.is_empty(), "{:?}", checked.problems);
    let rule = &checked.features[0].rules[0];
    let background = rule.background.as_ref().unwrap();
    assert_eq!(background.steps[0].value, "the application is \"frail\"");
}

#[test]
fn only_names_of_columns_are_replaced() {
    let scenario = scenario(
        "Feature: F\n  Scenario Outline: <n> in a List<Node>\n    Given a cluster of <n> node\n    Examples:\n      | n |\n      | 1 |\n",
    );
    assert_eq!(scenario.name, "1 in a List<Node>");
}

#[test]
fn a_line_selects_the_innermost_block_around_it() {
    let feature = "\
Feature: F
  Scenario Outline: <n>
    Given a cluster of <n> nodes
    Examples:
      | n |
      # a remark
      | 1 |

      | 2 |
    @more
    Examples:
      | n |
      | 3 |
  Rule: R
    @tag
    Scenario: 4
      Given a cluster of 4 nodes
    Scenario: 5
      Given a cluster of 5 nodes
";
    let cases: &[(usize, &[&str])] = &[
        (1, &["1", "2", "3", "4", "5"]),
        (3, &["1", "2", "3"]),
        (6, &["1", "2"]),
        (7, &["1"]),
        (9, &["2"]),
        (10, &["3"]),
        (14, &["4", "5"]),
        (15, &["4"]),
        (19, &["5"]),
    ];
    for (line, names) in cases {
        let found = selected(feature, &format!("a.feature:{line}"));
        assert_eq!(found, *names, "line {line}");
    }
}

#[test]
fn ten_thousand_rows_are_as_many_scenarios() {
    let rows: Vec<String> = (0..10_000).map(|n| format!("      | {n} |\n")).collect();
    let rows = rows.concat();
    let feature = format!(
        "Feature: F\n  Scenario Outline: <n>\n    Given a cluster of 1 node\n    And nodes must be ready within <n> seconds\n    Examples:\n      | n |\n{rows}"
    );
    let features = Features::new(&[("a.feature", &feature)]);
    let checked = features.check(&Selection::default());
    assert!(checked.problems.is_empty(), "{:?}", checked.problems);
    assert_eq!(checked.scenarios(), 10_000);
}

#[test]
fn a_tag_expression_is_trimmed_and_an_empty_one_selects_everything() {
    let parsed = |text: &str| {
        let filter: TagFilter = text.parse().unwrap();
        format!("{:?}", filter.expression())
    };
    let smoke = parsed("@smoke");
    for text in [" @smoke", "@smoke ", "\t@smoke\r\n"] {
        assert_eq!(parsed(text), smoke, "{text:?}");
    }
    assert_eq!(parsed("@a\nand not @b"), parsed("@a and not @b"));
    assert_eq!((parsed(""), parsed(" \n")), ("None".into(), "None".into()));
    assert!("@a @b".parse::<TagFilter>().is_err());
}

#[test]
fn linked_folders_are_searched_and_each_file_is_found_once() {
    let feature =
        |name: &str| format!("Feature: F\n  Scenario: {name}\n    Given a cluster of 1 node\n");
    let features = Features::new(&[
        ("own/own.feature", &feature("own")),
        ("../elsewhere/linked.feature", &feature("linked")),
    ]);
    let root = features.root();
    symlink("../elsewhere", root.join("shared")).unwrap();
    symlink("own", root.join("again")).unwrap();
    symlink("..", root.join("own/loop")).unwrap();
    let names = [
        "elsewhere/linked.feature:2: linked",
        "features/own/own.feature:2: own",
    ];
    let checked = features.check(&Selection::default());
    assert!(checked.problems.is_empty(), "{:?}", checked.problems);
    assert_eq!(checked.names().collect::<Vec<_>>(), names);
    let through_link = Selection {
        inputs: vec!["features/shared/*.feature".into()],
        ..Selection::default()
    };
    assert_eq!(features.select(through_link), names[..1]);
}

#[test]
fn a_dangling_link_and_a_binary_file_are_reported() {
    let features = Features::new(&[("a.feature", "Feature: F\n")]);
    let root = features.root();
    symlink("../not-checked-out", root.join("shared")).unwrap();
    symlink("nothing", root.join(".#a.feature")).unwrap();
    fs::write(root.join("b.feature"), b"\xff\xfeF\0").unwrap();
    let checked = features.check(&Selection::default());
    let problems: Vec<String> = checked.problems.iter().map(Problem::brief).collect();
    assert_eq!(problems.len(), 2, "{problems:?}");
    assert!(problems[0].starts_with("cannot read ") && problems[0].contains("features/shared: "));
    assert!(
        problems[1].starts_with("cannot read features/b.feature: "),
        "{problems:?}"
    );
    assert!(checked.problems.iter().all(Problem::is_unreadable));
}

#[test]
fn ignored_tables_and_missing_doc_strings_are_refused() {
    for (step, expected) in [
        ("the answer has /a = 1\n| /b = 2 |", "takes no table"),
        ("I send PUT /a to NODE_1\n```\n1\n```", "takes no table"),
        ("I send PUT /a to NODE_1:", "needs a doc string"),
        ("the answer is:", "needs a doc string"),
        ("the answer is:\n```\n1\n```\n| /a = 1 |", "not both"),
        ("the answer has:\n| /a = 1 |\n```\n1\n```", "not both"),
    ] {
        let text = problems(&format!("Given a cluster of 1 node\nThen {step}"));
        assert!(text.contains(expected), "{step}: {text}");
    }
}
