//! Selection of scenarios.

use super::*;

#[test]
fn scenarios_are_selected_by_path_line_name_and_tag() {
    let a = "Feature: A\n  @smoke\n  Scenario: one\n    Given a cluster of 1 node\n\n  Scenario Outline: two\n    Given a cluster of <n> nodes\n\n    Examples:\n      | n |\n      | 1 |\n      | 2 |\n";
    let b = "Feature: B\n  Rule: R\n    @smoke @slow\n    Scenario: three\n      Given a cluster of 1 node\n";
    let features = Features::new(&[("x/a.feature", a), ("b.feature", b)]);
    let one = "features/x/a.feature:3: one";
    let (two, other_two) = (
        "features/x/a.feature:11: two",
        "features/x/a.feature:12: two",
    );
    let three = "features/b.feature:4: three";
    let inputs = |inputs: &[&str]| {
        let inputs = inputs.iter().map(|input| (*input).to_owned()).collect();
        features.select(Selection {
            inputs,
            ..Selection::default()
        })
    };
    assert_eq!(inputs(&[]), [three, one, two, other_two]);
    assert_eq!(inputs(&["features/x"]), [one, two, other_two]);
    assert_eq!(inputs(&["features/*.feature"]), [three]);
    assert_eq!(inputs(&["x/a.feature:4"]), [one]);
    assert_eq!(inputs(&["features/x/a.feature:7"]), [two, other_two]);
    assert_eq!(inputs(&["features/x/a.feature:12"]), [other_two]);
    assert_eq!(
        inputs(&["features/x/a.feature:12", "features/x/a.feature:2"]),
        [one, other_two]
    );
    assert_eq!(inputs(&["features/x/a.feature:1"]), [one, two, other_two]);
    let tags = |tags: &str| {
        features.select(Selection {
            tags: Some(tags.parse().unwrap()),
            ..Selection::default()
        })
    };
    assert_eq!(tags("@smoke and not @slow"), [one]);
    let filter = |filter: &str, exact| {
        features.select(Selection {
            filters: vec![filter.into()],
            exact,
            ..Selection::default()
        })
    };
    assert_eq!(filter("two", false), [two, other_two]);
    assert_eq!(filter(two, true), [two]);
    assert!(filter("tw", true).is_empty());
    let missing = Selection {
        inputs: vec!["nowhere.feature".into()],
        ..Selection::default()
    };
    let error = check(&features.root(), &missing, &facts())
        .unwrap_err()
        .to_string();
    assert!(
        error.starts_with("cannot find the feature file or folder nowhere.feature"),
        "{error}"
    );
}

#[test]
fn an_input_that_selects_nothing_is_refused_although_another_one_matches() {
    let text = "Feature: A\n  Scenario: one\n    Given a cluster of 1 node\n";
    let features = Features::new(&[("a.feature", text), ("notes/a.txt", "")]);
    for input in ["a.feature:99", "notes"] {
        let selection = Selection {
            inputs: vec!["a.feature:2".into(), input.into()],
            ..Selection::default()
        };
        let error = check(&features.root(), &selection, &facts()).unwrap_err();
        assert!(
            error
                .to_string()
                .starts_with(&format!("no scenario matches {input:?}")),
            "{error}"
        );
        let allowed = Selection {
            allow_empty: true,
            ..selection
        };
        assert_eq!(features.select(allowed).len(), 1);
    }
}
