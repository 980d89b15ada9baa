//! The arguments and cells of own phrases, in real commands.

#[path = "../../../../../steps/tests/simulation/web/cells.rs"]
mod cells;

use std::fs;

use super::with_phrases;
use crate::{SLEEPER, assert_steps, with_file};

#[test]
fn a_number_arrives_as_it_is_written() {
    let trellis = with_phrases(
        r#"[phrases]
        "I print {float}" = ['I run "echo v{float}" on NODE_1']
        "I pass on {float}" = ["I print {float}"]
        "it is {float}" = ["the answer has / = {float}", "the answer is:\n```\n{float}\n```"]"#,
    );
    let long = "123456789012345678901234567891";
    let steps = [
        ("007", "7"),
        ("1.10", "1.1"),
        ("1e3", "1000"),
        (".5", "0.5"),
        (long, long),
    ]
    .map(|(written, value)| {
        format!(
            r#"When I pass on {written}
            Then the answer is "v{written}"
            When I run "echo {value}" on NODE_1
            Then it is {written}"#
        )
    });
    let steps = format!("Given a cluster of 1 node\n{}", steps.join("\n"));
    assert_steps(&trellis, &steps, 0, &["1 passed"]);
}

#[test]
fn any_text_of_a_cell_reaches_a_command_unchanged() {
    let trellis = with_phrases(
        r#"[phrases."I print:"]
        columns = ["text", "file:word"]
        each_row = ["""I run "sh -c 'printf %s \\"$0\\" >$1' {text} {file}" on NODE_1"""]"#,
    );
    let texts: Vec<_> = (0..20).map(cells::awkward_cell).collect();
    let rows = texts.iter().enumerate();
    let rows: Vec<_> = rows
        .map(|(index, (_, cell))| format!("| {cell} | out{index} |"))
        .collect();
    let steps = format!(
        "Given a cluster of 1 node\nWhen I print:\n| text | file |\n{}",
        rows.join("\n")
    );

    assert_steps(&trellis, &steps, 0, &["1 passed"]);

    for (index, (text, _)) in texts.iter().enumerate() {
        assert_eq!(
            &fs::read_to_string(trellis.path(&format!("out{index}"))).unwrap(),
            text
        );
    }
}

#[test]
fn a_command_and_a_filter_read_plain_output() {
    let steps = r#"Given a cluster of 1 node
        When I run "echo 2027-01-03T02:32:11Z" on NODE_1
        Then the answer has `length` = 20
        And the answer has `split("T") | .[1]` = "02:32:11Z"
        When I run "printf 'role:master\npeers:2\n'" on NODE_1
        Then the answer has `contains({role: "master"})`
        And the answer has `.` containing "role:master"
        When I record / of the answer as "info"
        And I run "echo {{ info.role }}" on NODE_1
        Then the answer is "master""#;
    assert_steps(&with_file(SLEEPER), steps, 0, &["1 passed"]);
}

#[test]
fn a_statement_that_an_argument_may_have_broken_blames_nobody() {
    let trellis = with_phrases(
        r#"[phrases]
        "I say {string}" = ["I run \"sh\" on NODE_1:\n```\ntest '{string}' = Brien\n```"]"#,
    );
    for (name, kind) in [
        ("O'Brien", "kind: inconclusive"),
        ("Smith", "kind: violation"),
    ] {
        let steps = format!("Given a cluster of 1 node\nWhen I say \"{name}\"");
        assert_steps(&trellis, &steps, 1, &[kind]);
    }
}
