//! The check of the shipped phrases: one test for each kind of problem, with its exact message.

use std::{fs, path::PathBuf, sync::Arc};

use tempfile::TempDir;
use trellis_domain::{Capability, CapabilitySet};
use trellis_harness::{
    check::{AppFacts, Problem, Selection, SuiteCheck, SuiteFacts, TagFilter, check},
    world::{Definition, Definitions, Found, ScenarioRef, SuiteApp, TrellisWorld},
};
use trellis_sessions::Program;
use trellis_settings::Settings;

mod apps;
mod guesses;
mod names;
mod nodes;
mod reading;
mod selection;
mod snapshots;
mod unconsumed;
mod undefined;
mod vocabulary;
mod wrapped;

/// A folder of features.
pub(super) struct Features(TempDir);

impl Features {
    pub(super) fn new(files: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = folder.path().join("features").join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        Self(folder)
    }

    pub(super) fn root(&self) -> PathBuf {
        self.0.path().join("features")
    }

    fn check(&self, selection: &Selection) -> SuiteCheck {
        check(&self.root(), selection, &facts()).unwrap()
    }

    fn select(&self, selection: Selection) -> Vec<String> {
        self.check(&selection).names().collect()
    }
}

fn app(name: &str, capabilities: CapabilitySet, subjects: &[&'static str]) -> AppFacts {
    AppFacts {
        name: name.parse().unwrap(),
        capabilities,
        subjects: subjects.to_vec(),
        missing: Vec::new(),
        registered: None,
    }
}

pub(super) fn facts() -> SuiteFacts {
    let all: CapabilitySet = Capability::ALL.into_iter().collect();
    SuiteFacts {
        apps: vec![
            app("kv", all, &["key-value"]),
            app("frail", all.without(Capability::Pause), &["chain"]),
            AppFacts {
                missing: vec![Program::named("absentd", "apt-get install absent")],
                ..app("absent", all, &[])
            },
        ],
        backend: all.without(Capability::NetworkFault),
        attach: vec![
            ("static", CapabilitySet::NONE),
            ("signals", CapabilitySet::NONE.with(Capability::Pause)),
        ],
        cluster_files: None,
        settings: Arc::new(Settings::empty(|_| None)),
        budget: 5,
        backend_names: vec!["local"],
        missing_is_error: true,
        snapshots: None,
        confined_by: None,
        against: None,
    }
}

/// The rendered problems of a scenario with these steps.
fn problems(steps: &str) -> String {
    let steps = steps.trim().replace('\n', "\n    ");
    problems_of(&format!("Feature: F\n\n  Scenario: S\n    {steps}\n"))
}

fn problems_of(feature: &str) -> String {
    let features = Features::new(&[("a.feature", feature)]);
    let checked = features.check(&Selection::default());
    let shown: Vec<String> = checked
        .problems
        .iter()
        .map(|problem| problem.render(false))
        .collect();
    let shown = shown.join("\n");
    shown
        .lines()
        .map(str::trim_end)
        .collect::<Vec<_>>()
        .join("\n")
}

#[test]
fn a_valid_scenario_has_no_problems_and_a_plan() {
    let text = "Feature: F\n  Background:\n    Given a cluster of 3 nodes\n\n  Scenario: S\n    When I stop NODE_2\n    And I start NODE_4\n    And I stop the leader\n    Then NODE_4 is running\n";
    let features = Features::new(&[("a.feature", text)]);
    let checked = features.check(&Selection::default());
    assert_eq!(checked.problems.len(), 0, "{:?}", checked.problems);
    let plan = checked.plans.values().next().unwrap();
    assert_eq!((plan.nodes_max, checked.steps), (4, 4));
    let operations: Vec<&str> = plan.operations.iter().map(|o| o.step.as_str()).collect();
    assert_eq!(
        operations,
        [
            "features/a.feature:6: I stop NODE_2",
            "features/a.feature:7: I start NODE_4"
        ]
    );
}

#[test]
fn an_undefined_step_suggests_similar_phrases() {
    insta::assert_snapshot!(problems("Given a cluster of 3 knots"), @r#"
     × undefined step: "a cluster of 3 knots"
      ╭─[features/a.feature:4:5]
    3 │   Scenario: S
    4 │     Given a cluster of 3 knots
      ·     ─────────────┬────────────
      ·                  ╰── in this step
      ╰────
     help: did you mean:
             a cluster of {count} node(s)
    "#);
}

#[cucumber::given("a document:")]
fn document(_: &mut TrellisWorld) {}

#[cucumber::given("two meanings")]
fn one_meaning(_: &mut TrellisWorld) {}

#[cucumber::given(regex = "^two (?:meanings|words)$")]
fn another_meaning(_: &mut TrellisWorld) {}

#[test]
fn an_ambiguous_step_lists_its_candidates() {
    let text = problems("Given two meanings");
    assert!(
        text.contains("ambiguous step: 2 definitions match \"two meanings\""),
        "{text}"
    );
    assert!(
        text.contains("two meanings  (steps/src/tests.rs:"),
        "{text}"
    );
    assert!(
        text.contains("two meanings/words  (steps/src/tests.rs:"),
        "{text}"
    );
}

#[test]
fn an_undefined_step_suppresses_unknown_node_errors() {
    let text = problems("Given a flock of 3 sheep in a field\nWhen I kill NODE_4");
    assert!(
        text.contains("undefined step") && !text.contains("there is no node"),
        "{text}"
    );
}

#[test]
fn a_malformed_table_lists_the_expected_columns() {
    insta::assert_snapshot!(problems("Given external nodes:\n  | name |\n  | A    |"), @r#"
     × malformed step: the step needs a table with the columns node, url and optionally endpoint, user, password, token; this one has name
      ╭─[features/a.feature:4:5]
    3 │   Scenario: S
    4 │     Given external nodes:
      ·     ──────────┬──────────
      ·               ╰── in this step
    5 │       | name |
      ╰────
     help: the step is "external nodes:"
    "#);
}

#[test]
fn a_malformed_parameter_is_found() {
    let text = problems("Given a cluster of 0 nodes\nAnd a cluster of 1 node\nWhen I stop \"a b\"");
    assert!(
        text.contains("malformed step: a cluster has at least one node"),
        "{text}"
    );
    assert!(
        text.contains("malformed step: node name \"a b\" contains ' '"),
        "{text}"
    );
}

#[test]
fn an_outline_repeats_no_problem() {
    let outline = "Feature: F\n  Scenario Outline: S\n    Given a cluster of <n> nodes\n    When I stop NODE_9\n\n    Examples:\n      | n |\n      | 1 |\n      | 1 |\n";
    let text = problems_of(outline);
    assert_eq!(text.matches("NODE_9\";").count(), 1, "{text}");
}

#[test]
fn empty_scenarios_and_outlines_are_refused() {
    let text = problems_of(
        "Feature: F\n  Scenario: Empty\n  Scenario Outline: No rows\n    Given a cluster of <n> nodes\n    Examples:\n      | n |\n",
    );
    assert!(text.contains("the scenario has no steps"), "{text}");
    assert!(text.contains("the outline has no example rows"), "{text}");
    let text = problems_of(
        "Feature: F\n  Scenario Outline: S\n    Given a cluster of <m> nodes\n    Examples:\n      | n |\n      | 1 |\n",
    );
    assert!(
        text.contains("unknown placeholder <m>") && !text.contains("undefined step"),
        "{text}"
    );
}

#[test]
fn a_row_of_examples_without_a_header_is_refused() {
    let outline = "Feature: F\nScenario Outline: O\nGiven a cluster of <n> nodes\nExamples:\n| n |\n| 1 |\nExamples:\n";
    let text = problems_of(&format!("{outline}| 2 |"));
    assert!(text.contains("read as the header"), "{text}");
    assert_eq!(problems_of(&format!("{outline}| n |\n# | 2 |")), "");
}

#[test]
fn expressions_are_readable() {
    let expressions: Vec<&str> = Definitions::get()
        .all()
        .map(|step| step.expression.as_str())
        .collect();
    for expected in [
        "nodes must be ready within {duration}",
        "{count} node(s) is/are running",
    ] {
        assert!(expressions.contains(&expected), "{expressions:#?}");
    }
    assert!(
        expressions.iter().all(|text| !text.contains("(?:")),
        "{expressions:#?}"
    );
}

fn shipped() -> impl Iterator<Item = &'static Definition> {
    let all = Definitions::get().all();
    all.filter(|step| step.location.path != file!())
}

#[test]
fn every_shipped_phrase_is_declared() {
    let undeclared = shipped().filter(|step| step.declaration.is_none());
    let undeclared: Vec<&str> = undeclared.map(|it| it.expression.as_str()).collect();
    assert_eq!(undeclared, [""; 0], "give them the attribute `#[phrase]`");
}

#[test]
fn every_companion_is_a_phrase() {
    let declarations = || shipped().filter_map(|step| step.declaration);
    for (_, needed) in declarations().flat_map(|it| it.companions) {
        let exists = declarations().any(|it| it.counts_as.contains(needed));
        assert!(exists, "no phrase counts as {needed:?}");
    }
}

#[test]
fn the_example_of_each_phrase_matches_only_that_phrase() {
    for step in shipped() {
        let example = step.example().expect(&step.expression);
        let text = example.lines().next().unwrap();
        // Against all patterns, since the index of words could hide a second match.
        let all = Definitions::get().all();
        let matching = all.filter(|other| other.regex().is_match(text));
        let matching: Vec<&str> = matching.map(|it| it.expression.as_str()).collect();
        assert_eq!(matching, [&step.expression], "{text}");
        let found = Definitions::get().find(text);
        assert!(matches!(found, Found::One(one, _) if std::ptr::eq(one, step)));
        assert_eq!(text.ends_with(':'), example.contains('\n'), "{example}");
    }
}

#[test]
fn editors_get_the_exact_expression_of_each_phrase() {
    for definition in shipped() {
        let expression = &definition.expression;
        assert!(definition.has_exact_expression(), "{expression}");
    }
}
