//! Documents and errors, line by line: what each construct of a feature file is read as.

use proptest::prelude::*;
use trellis_gherkin::{Document, Feature, ParseErrorKind, Scenario, StepType, parse};

fn feature(text: &str) -> Feature {
    let document = parse(text).unwrap_or_else(|errors| panic!("{errors}"));
    document.feature.expect("the text has a feature")
}

fn scenario(body: &str) -> Scenario {
    feature(&format!("Feature: F\n  Scenario: S\n{body}"))
        .scenarios
        .remove(0)
}

/// The errors of `text`, one a line.
fn errors(text: &str) -> String {
    parse(text).expect_err("the text is wrong").to_string()
}

#[test]
fn a_keyword_without_its_colon_is_text() {
    let feature = feature("Feature: Votes\n  Examples of votes\n  Rules apply\n  Scenario: S\n");
    assert_eq!(feature.description, "  Examples of votes\n  Rules apply");
    assert_eq!(feature.scenarios.len(), 1);
}

#[test]
fn a_description_continues_after_comments() {
    let text = "Feature: F\n\n  one\n  # a remark\n\n  two\n\n  Scenario: S\n";
    let document = parse(text).unwrap();
    let feature = document.feature.unwrap();
    assert_eq!(feature.description, "  one\n\n  two");
    assert_eq!(document.comments[0].text, "  # a remark");
}

#[test]
fn a_title_ends_the_block_before_it_also_when_that_is_empty() {
    let text = "Feature: F\n  Background:\n  Scenario: empty\n  Rule: first\n  Rule: second\n    Background:\n      Given b\n    Scenario: full\n      Given s\n";
    let feature = feature(text);
    assert!(feature.background.unwrap().steps.is_empty());
    assert!(feature.scenarios[0].steps.is_empty());
    let [first, second] = &feature.rules[..] else {
        panic!("{:?}", feature.rules);
    };
    assert!(first.scenarios.is_empty());
    assert_eq!(second.background.as_ref().unwrap().steps[0].text, "b");
    assert_eq!(second.scenarios[0].steps[0].text, "s");
}

#[test]
fn a_doc_string_loses_the_indentation_of_its_delimiter_and_no_more() {
    let scenario = scenario(
        "    Given x\n      \"\"\" yaml \n\n          deep\n   shallow  \n      \\\"\\\"\\\"\n      ```\n      \"\"\"\n",
    );
    let doc_string = scenario.steps[0].doc_string.as_ref().unwrap();
    assert_eq!(doc_string.media_type.as_deref(), Some("yaml"));
    assert_eq!(doc_string.content, "\n    deep\nshallow  \n\"\"\"\n```");
}

#[test]
fn cells_are_unescaped_and_trimmed_and_know_their_columns() {
    let scenario = scenario("    Given x\n      | ä\\|b | \\n c\\\\ \\x ||\n");
    let row = &scenario.steps[0].table[0];
    let cells: Vec<_> = row.cells.iter().map(|c| (c.column, &*c.value)).collect();
    assert_eq!(cells, [(9, "ä|b"), (16, "\n c\\ \\x"), (27, "")]);
}

#[test]
fn text_that_the_reference_drops_is_kept_apart() {
    let scenario = scenario("    Given x\n      | a | b\n      \"\"\"\n      \"\"\" more\n");
    let step = &scenario.steps[0];
    assert_eq!(
        (step.table[0].cells.len(), &*step.table[0].ignored),
        (1, "b")
    );
    assert_eq!(step.doc_string.as_ref().unwrap().ignored, "more");
}

#[test]
fn tags_may_be_joined_and_followed_by_a_comment() {
    let feature = feature("@a@b  @c#1 # @d\nFeature: F\n");
    let tags: Vec<_> = feature
        .tags
        .iter()
        .map(|t| (t.location.column, &*t.name))
        .collect();
    assert_eq!(tags, [(1, "@a"), (3, "@b"), (7, "@c#1")]);
}

#[test]
fn tags_belong_to_the_title_that_follows_them() {
    let text = "Feature: F\n  Scenario Outline: S\n    Given <a>\n    @examples\n\n    # remark\n    @more\n    Examples:\n      | a |\n  @scenario\n  Scenario: T\n  @rule\n  Rule: R\n";
    let feature = feature(text);
    let [outline, scenario] = &feature.scenarios[..] else {
        panic!("{:?}", feature.scenarios);
    };
    assert_eq!(outline.examples[0].tags.len(), 2);
    assert_eq!(scenario.tags[0].name, "@scenario");
    assert_eq!(feature.rules[0].tags[0].name, "@rule");
}

#[test]
fn keywords_are_those_of_the_language() {
    let feature = feature(
        "# language: de\nFunktionalität: F\n  Szenario: S\n    Angenommen a\n    Und b\n    * c\n",
    );
    let steps = &feature.scenarios[0].steps;
    let types: Vec<_> = steps
        .iter()
        .map(|step| (step.keyword, step.step_type))
        .collect();
    let expected = [
        ("Angenommen ", Some(StepType::Context)),
        ("Und ", None),
        ("* ", Some(StepType::Unknown)),
    ];
    assert_eq!((feature.language, &types[..]), ("de", &expected[..]));
}

#[test]
fn a_byte_order_mark_and_windows_line_ends_are_no_text() {
    let feature = feature("\u{feff}Feature: F\r\n  Scenario: S\r\n    Given a\r\n");
    assert_eq!((feature.location.column, &*feature.name), (1, "F"));
    assert_eq!(feature.scenarios[0].steps[0].text, "a");
}

#[test]
fn every_error_has_its_place_and_what_was_expected() {
    let text = "Feature: F\n  Scenario: S\n    Given a\n    Oops\n      | a |\n      | b | c |\n      | d | e |\n  @x y\n  Scenario: T\n    Given b\n    \"\"\"\n";
    let expected = "\
4:5: unexpected line \"Oops\"; expected the end of the file, a table row, a doc string delimiter, a step, tags, examples, a scenario or a rule
6:7: expected 1 cell as in the first row of the table, found 2
8:3: the tag \"@x y\" contains whitespace
8:3: unexpected line \"@x y\"; expected the end of the file, a table row, a doc string delimiter, a step, tags, examples, a scenario or a rule
12:0: unexpected end of file; expected a doc string delimiter or text";
    assert_eq!(errors(text), expected);
}

#[test]
fn a_step_has_one_table_and_one_doc_string_at_most() {
    let block = "\"\"\"\n\"\"\"\n";
    let both = scenario(&format!(
        "Given a\n| a |\n{block}Given b\n{block}| b |\n| c |\n"
    ));
    assert_eq!(both.steps[0].table.len() + both.steps[1].table.len(), 3);
    let text = format!("Feature: F\nScenario: S\nGiven a\n| a |\n{block}| b |\n");
    assert!(errors(&text).starts_with("7:1: unexpected line"), "{text}");
}

#[test]
fn an_unknown_language_is_an_error_and_english_is_read() {
    let errors = parse("# language: xx\nFeature: F\n").unwrap_err().0;
    let kind = ParseErrorKind::UnknownLanguage("xx".into());
    assert_eq!((errors.len(), &errors[0].kind), (1, &kind));
}

#[test]
fn a_file_of_garbage_gives_eleven_errors() {
    assert_eq!(parse(&"garbage\n".repeat(1000)).unwrap_err().0.len(), 11);
}

#[test]
fn an_empty_file_has_no_feature() {
    assert_eq!(parse("").unwrap(), Document::default());
}

proptest! {
    #[test]
    fn no_text_makes_the_parser_panic(
        lines in prop::collection::vec(
            prop_oneof![
                Just("Feature: F".to_owned()), Just("Rule: R".to_owned()), Just("Background:".to_owned()),
                Just("Scenario Outline: <a>".to_owned()), Just("Examples:".to_owned()), Just("Given <a>".to_owned()),
                Just("@tag".to_owned()), Just("| a |".to_owned()), Just("\"\"\"".to_owned()), Just("```".to_owned()),
                Just("# language: fr".to_owned()), Just(String::new()), "\\PC*",
            ],
            0..40,
        )
    ) {
        if let Ok(document) = parse(&lines.join("\n")) {
            for pickle in document.pickles() {
                prop_assert!(pickle.location().line <= lines.len());
                pickle.steps().for_each(|step| drop(step.text()));
            }
        }
    }
}
