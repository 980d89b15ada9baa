//! Pickles: which scenarios an outline gives, with which texts, tags and lines.

use std::borrow::Cow;

use trellis_gherkin::{Document, StepType, parse};

const OUTLINE: &str = "\
@feature
Feature: F
  Background:
    Given <size> is no column here
  @outline
  Scenario Outline: <size> of List<Node>
    And a list:
      | <size> | <Node> |
    When the file is
      \"\"\"<kind>
      <size>: <kind>
      \"\"\"

    @small
    Examples:
      # a remark between heading and rows
      | size | kind |
      | 1    | yaml |

      | <kind> | json |
    @none
    Examples: without rows
      | size |
    Examples: without a table
";

fn document() -> Document {
    parse(OUTLINE).unwrap_or_else(|errors| panic!("{errors}"))
}

#[test]
fn each_row_is_a_scenario_with_its_own_line() {
    let document = document();
    let rows: Vec<_> = document
        .pickles()
        .map(|pickle| (pickle.location().line, pickle.name().into_owned()))
        .collect();
    let expected = [
        (18, "1 of List<Node>".to_owned()),
        // As in the reference, a value is searched for the columns after its own.
        (20, "json of List<Node>".to_owned()),
    ];
    assert_eq!(rows, expected);
}

#[test]
fn values_are_filled_in_everywhere_but_in_backgrounds() {
    let document = document();
    let pickle = document.pickles().next().unwrap();
    let steps: Vec<_> = pickle.steps().collect();
    assert_eq!(steps[0].text(), "<size> is no column here");
    let cells: Vec<Cow<'_, str>> = steps[1].table().flatten().collect();
    assert_eq!(cells, ["1", "<Node>"]);
    let doc_string = steps[2].doc_string().unwrap();
    assert_eq!(doc_string.media_type.as_deref(), Some("yaml"));
    assert_eq!(doc_string.content, "1: yaml");
}

#[test]
fn a_conjunction_has_the_type_of_the_step_before_it_also_of_a_background() {
    let document = document();
    let pickle = document.pickles().next().unwrap();
    let types: Vec<_> = pickle.own_steps().map(|step| step.step_type).collect();
    assert_eq!(types, [StepType::Context, StepType::Action]);
}

#[test]
fn tags_are_inherited_from_the_feature_down_to_the_examples() {
    let document = document();
    let pickle = document.pickles().next().unwrap();
    let tags: Vec<&str> = pickle.tags().map(|tag| tag.name.as_str()).collect();
    assert_eq!(tags, ["@feature", "@outline", "@small"]);
}

#[test]
fn texts_without_values_are_not_copied() {
    let document = document();
    let pickle = document.pickles().next().unwrap();
    let borrowed = |text| matches!(text, Cow::Borrowed(_));
    assert!(pickle.own_steps().all(|step| borrowed(step.text())));
    assert!(!borrowed(pickle.name()));
}

#[test]
fn a_scenario_without_steps_has_no_background_either() {
    let text = "Feature: F\n  Background:\n    Given b\n  Scenario: S\n";
    let document = parse(text).unwrap();
    assert_eq!(document.pickles().next().unwrap().steps().count(), 0);
}
