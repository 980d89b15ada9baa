//! `[phrases]` and `extends`, and the steps that such phrases cannot compose.

mod arguments;

use std::fs;

use test_support::{machine::has_namespaces, trellis_command::TrellisCommand};

use super::{SLEEPER, assert_steps, trellis, with_file};

const PHRASES: &str = r#"
[phrases]
"a sleeper" = ["a cluster of 1 node"]
"I say {string} on {node}" = ['I run "printf <%s> {string}" on {node}']
"{node} repeats {said:string} as {heard:string}" = ["I say {said} on {node}", "the answer is {heard}"]
"I count to {count}" = ["""I run "echo '{\\"n\\": {count}}'" on NODE_1""", "the answer has:\n| /n = {count} |"]
"I crash {node}" = ["I kill {node}"]
"node {count} says {string}" = ['I run "printf <%s> {string}" on NODE_{count}']
"nobody wrote {string}" = ['NODE_1 has logged exactly 0 lines matching "^{string}"']
"it said {string}" = ["the answer has / = {string}"]
"it began with {string}" = ['the answer has / matching "^<{string}"']
"#;

fn with_phrases(phrases: &str) -> TrellisCommand {
    with_file(&format!("{SLEEPER}{phrases}"))
}

#[test]
fn a_phrase_runs_its_steps_and_its_arguments_stay_data() {
    let steps = r#"Given a sleeper
        Then NODE_1 repeats "a" as "<a>"
        And NODE_1 repeats "a b'; \"c\" $d {% e %}" as "<a b'; \"c\" $d {% e %}>"
        And NODE_1 repeats "" as "<>"
        And NODE_1 repeats "\temp" as "<\temp>"
        And it said "<\temp>"
        And nobody wrote "u."
        When node 1 says "a b"
        Then the answer is "<a b>"
        And I count to 03
        When I record /n of the answer as "n"
        Then NODE_1 repeats "is {{ n }}" as "<is 3>""#;
    let trellis = with_phrases(PHRASES);
    assert_steps(&trellis, steps, 0, &["1 passed"]);
    let steps = r#"Given a sleeper
        When I say "v125" on NODE_1
        Then it began with "v12"
        And it began with "v1.5""#;
    assert_steps(&trellis, steps, 1, &["at And it began with"]);
}

const TABLES: &str = r#"
[phrases."{node} repeats:"]
columns = ["said", "how often:int", "heard"]
each_row = ['I run "printf <%s> {said} {how_often}" on {node}', "the answer is {heard}"]

[phrases."the record has:"]
columns = ["field:word", "value", "comment"]
steps = ["the answer has:\n| /id = 1 |\n| /{field} = {value} |"]
"#;

#[test]
fn a_phrase_repeats_its_steps_for_each_row() {
    let trellis = with_phrases(TABLES);
    let steps = |last_row: &str| {
        format!(
            "Given a cluster of 1 node
            Then NODE_1 repeats:
              | heard           | said       | how often |
              | <it's \"a\"><1> | it's \"a\" | 1         |
              {last_row}"
        )
    };
    assert_steps(&trellis, &steps("| <b><2> | b | 2 |"), 0, &["1 passed"]);
    assert_steps(&trellis, &steps("| <b><2> | b | 3 |"), 1, &["for row 2"]);
    assert_steps(
        &trellis,
        &steps("| <b><2> | b | x |"),
        2,
        &["row 2 has \"x\""],
    );
    for (table, expected) in [
        ("", "needs a table with the columns said, how often, heard"),
        ("| said | how often | heard |", "at least one row"),
        (
            "| said | how often | heard | more |\n| a | 1 | b | c |",
            "this one has",
        ),
    ] {
        let steps = format!("Given a cluster of 1 node\nThen NODE_1 repeats:\n{table}");
        assert_steps(&trellis, &steps, 2, &[expected]);
    }
}

#[test]
fn a_phrase_passes_on_the_columns_that_it_chooses() {
    let trellis = with_phrases(TABLES);
    trellis.write("apps/record.json", r#"{"id": 1, "a": "x = y", "b": "z"}"#);
    for (value, code, expected) in [("z", 0, "1 passed"), ("x = y", 1, "kind: violation")] {
        let steps = format!(
            r#"Given a cluster of 1 node
            When I run "cat {{{{ app.dir }}}}/record.json" on NODE_1
            Then the record has:
              | field | value   | comment |
              | a     | x = y   | first   |
              | b     | {value} | second  |"#
        );
        assert_steps(&trellis, &steps, code, &[expected]);
    }
}

#[test]
fn a_phrase_comes_before_a_shipped_one_with_the_same_words() {
    let trellis = with_phrases(
        "[phrases]\n'no request has failed' = ['NODE_1 is running']\n'I pause {node}' = ['I stop {node}']",
    );
    let steps = "Given a cluster of 2 nodes\nWhen I pause NODE_2\nThen NODE_2 is stopped\nAnd no request has failed";
    assert_steps(&trellis, steps, 0, &["1 passed"]);
}

#[test]
fn a_failure_and_the_reports_show_the_phrase_and_its_step() {
    let trellis = with_phrases(PHRASES);
    let steps = "Given a sleeper\nThen NODE_1 repeats \"a b\" as \"c\"";
    let parts = [
        "at Then NODE_1 repeats",
        "| NODE_1 repeats \"a b\" as \"c\": expected",
        "| in its step `the answer is \"c\"`",
    ];
    assert_steps(&trellis, steps, 1, &parts);
    let read = |file| fs::read_to_string(trellis.path("target/trellis/latest").join(file)).unwrap();
    // A search tells the failures of one phrase apart by this fact.
    let fact = r#""kind":"failed_inner_step","value":"in its step `the answer is"#;
    assert!(read("events.ndjson").contains(fact));
    let messages = read("messages.ndjson");
    assert!(
        messages.contains("{node} repeats {string} as {string}") && !messages.contains("UNDEFINED")
    );
    assert!(read("cucumber.json").contains("apps/mine.toml:8"));
    let junit = read("junit.xml");
    let (_, message) = junit.split_once("<failure message=\"").unwrap();
    let (message, _) = message.split_once('"').unwrap();
    assert!(
        message.contains("` | no active fault | NODE_1 running"),
        "{message}"
    );
}

#[test]
fn the_list_the_suggestions_and_the_editor_know_a_phrase() {
    let trellis = with_phrases(PHRASES);
    trellis
        .call(&["steps"])
        .assert(0, &["Steps of this project:", "a sleeper"]);
    trellis
        .call(&["steps", "say"])
        .assert(0, &["Stands for: I run"]);
    assert_steps(&trellis, "When I cuont to 3", 2, &["I count to {count}"]);
    trellis.ok(&["init", "--editor"]);
    let glue = fs::read_to_string(trellis.path(".trellis/steps.rs")).unwrap();
    assert!(glue.contains("expr = \"{node} repeats {string} as {string}\""));
}

#[test]
fn its_steps_are_checked_like_any_other() {
    let trellis = with_phrases(PHRASES);
    trellis.write("apps/other.toml", SLEEPER);
    trellis.write("trellis.toml", "run.app = 'mine'");
    for (steps, expected) in [
        (
            "Given a sleeper\nWhen I crash NODE_2",
            "in its step `I kill NODE_2` (apps/mine.toml:10)",
        ),
        ("Given a sleeper\nThen I crash NODE_1", "asserts nothing"),
        (
            "Given a sleeper\nWhen I say \"a {{ b }}\" on NODE_1",
            "\"b\"",
        ),
        ("Given a sleeper\n| a |", "takes no table"),
        (
            "Given a sleeper\nThen the answer does not contain \"{{ node.name }}\"",
            "is filled in only in",
        ),
        (
            "Given a sleeper\nThen the answer does not contain \"a\u{a0}b\"",
            "U+00A0",
        ),
        (
            "Gvien a sleeper\nWhen I start NODE_1",
            "is read as description",
        ),
        (
            "Given the application is \"other\"\nAnd a sleeper",
            "a phrase of the application mine",
        ),
    ] {
        assert_steps(&trellis, steps, 2, &[expected]);
    }
}

#[test]
fn a_mistake_in_a_phrase_is_refused_at_its_line_even_if_no_feature_uses_it() {
    for (phrases, expected) in [
        (
            "'one' = ['two']\n'two' = ['one']",
            "never ends: one -> two -> one",
        ),
        (
            "'I kill {word}' = ['I stop NODE_1', 'I run \"{word}\" on NODE_1']\n'I kill something' = ['I stop NODE_1']",
            "clashes",
        ),
        (
            "'a:' = { columns = ['n:nod'], each_row = ['I stop {n}'] }",
            "whose type is unknown",
        ),
        (
            "'a:' = { columns = ['n:node'], steps = ['I stop {n}'] }",
            "move that step to `each_row`",
        ),
        (
            "'a:' = { columns = ['n:node'], each_row = ['I stpo {n}'] }",
            "undefined step",
        ),
        (
            "'a:' = { columns = ['name'], each_row = ['the answer is \"{nmae}\"'] }",
            "has no parameter {nmae}",
        ),
        (
            "'a {node}:' = { columns = ['node'], each_row = ['I stop {node}'] }",
            "has {node} twice",
        ),
        (
            "'a:' = { columns = [], each_row = ['I stop NODE_1'] }",
            "but no `columns`",
        ),
        ("'one' = ['I kil NODE_1']", "did you mean: I kill {node}"),
        ("'one' = []", "has no steps"),
        (
            "'one {string}' = ['I run {string} on NODE_1', 'the answer does not contain \"{strng}\"']",
            "has no parameter {strng}",
        ),
        (
            "'one {text:string}' = ['I run {text} on NODE_1', 'the answer does not contain \"{string}\"']",
            "has no parameter {string}",
        ),
        ("'one {count}' = ['I kill NODE_1']", "does not use {count}"),
        (
            "'{node} and {node}' = ['I kill {node}']",
            "has {node} twice",
        ),
        (
            "'one {number}' = ['I write {number} keys']",
            "is not a valid expression",
        ),
    ] {
        let trellis = with_phrases(&format!("[phrases]\n{phrases}"));
        assert_steps(
            &trellis,
            "Given a cluster of 1 node",
            2,
            &["apps/mine.toml:5", expected],
        );
    }
}

#[test]
fn a_file_changes_a_few_fields_of_the_one_that_it_extends() {
    let base =
        "program = 'sh'\nargs = ['-c', 'echo {{ values.a }} {{ values.b }}; exec sleep 1000']
        ready = ['log {{ values.a }}']\nvalues = { a = 'one', b = 'two' }";
    let trellis = with_file(&format!("{base}{PHRASES}"));
    trellis.write(
        "apps/second.toml",
        "extends = 'mine.toml'\nvalues.b = 'three'",
    );
    trellis.write(
        "apps/third.toml",
        "extends = 'second.toml'\nphrases.'a sleeper' = ['a cluster of 2 nodes']",
    );
    let steps = "Given the application is \"third\"\nAnd a sleeper
        Then exactly 2 nodes have logged \"one three\"\nAnd NODE_2 repeats \"a\" as \"<a>\"";
    assert_steps(&trellis, steps, 0, &["1 passed"]);
    for (text, expected) in [
        (
            "extends = 'third.toml'",
            ["third.toml:1", "second.toml extends itself"],
        ),
        ("\nextends = 'none.toml'", ["second.toml:2", "cannot find"]),
        (
            "extends = '../apps/mine.toml'",
            ["second.toml:1", "in the same folder"],
        ),
        (
            "extends = 'mine.toml'\n\nready = ['log {{ values.c }}']",
            ["second.toml:3", "values.c"],
        ),
        (
            "extends = 'mine.toml'\nkinds.a.phrases = {}",
            ["second.toml:2", "the same for all kinds"],
        ),
    ] {
        trellis.write("apps/second.toml", text);
        assert_steps(&trellis, steps, 2, &expected);
    }
    // The other file is valid by itself.
    trellis.write(
        "apps/mine.toml",
        "\nprogram = 'sh'\nargs = ['{{ node.a.port }}']\nports.a = 1",
    );
    trellis.write("apps/second.toml", "extends = 'mine.toml'\nports = {}");
    assert_steps(&trellis, steps, 2, &["mine.toml:3"]);
}

#[test]
fn several_nodes_are_stopped_killed_and_paused_together() {
    let steps = r#"Given a cluster of 4 nodes
        When I kill NODE_1, NODE_2 and NODE_3
        Then 1 node is running
        When I start the stopped nodes
        And I stop NODE_1 and NODE_4
        And I pause NODE_2 and NODE_3
        Then NODE_4 is stopped
        And NODE_3 is paused
        When I start NODE_1
        And I pause all nodes
        Then NODE_1 is paused
        And NODE_1 has logged exactly 3 lines matching "^u.$"
        When I kill all nodes
        Then NODE_2 is stopped
        When I kill all nodes"#;
    let failure = ["(my.feature:17)", "no managed node is running"];
    assert_steps(&with_file(SLEEPER), steps, 1, &failure);
}

#[test]
fn one_node_takes_a_write_and_one_link_is_healed() {
    if !has_namespaces() {
        return;
    }
    let steps = r#"Given the application is "openraft-kv"
        And a cluster of 2 nodes
        When I write "a" to key "k" on the leader
        Then key "k" reads "a" on the leader
        When I cut the link from NODE_1 to NODE_2
        And I cut the link from NODE_2 to NODE_1
        And the cluster runs for 3 seconds
        And I heal the link from NODE_2 to NODE_1
        And I write "b" to key "k" on NODE_2"#;
    let failure = [
        "NODE_2 did not acknowledge the write",
        "| active: cut from NODE_1 to NODE_2;",
    ];
    assert_steps(&trellis(), steps, 1, &failure);
}

#[test]
fn an_alarm_is_inherited_unless_a_file_turns_it_off() {
    for (own, code) in [
        ("allow = ['other']", 1),
        ("allow = ['up']", 0),
        ("fail = []", 0),
    ] {
        let trellis = with_phrases(&format!("alarms.fail = ['up']\nkinds.new.alarms.{own}"));
        trellis.write(
            "apps/middle.toml",
            &format!("extends = 'mine.toml'\nalarms.{own}"),
        );
        trellis.write("apps/last.toml", "extends = 'middle.toml'");
        for (app, nodes) in [("mine", "1 new node"), ("last", "1 node")] {
            let steps = format!("Given the application is \"{app}\"\nAnd a cluster of {nodes}");
            assert_steps(
                &trellis,
                &steps,
                code,
                &[if code == 0 {
                    "1 passed"
                } else {
                    "logged an alarm"
                }],
            );
        }
    }
}

#[test]
fn a_table_goes_to_the_steps_that_lack_one() {
    let trellis = with_phrases(
        r#"[phrases]
        "{node} shows:" = ['I run "echo n=NODE_1" on {node}', "it has:"]
        "it has:" = ["the answer has:"]
        "it runs:" = ["NODE_1 is running"]"#,
    );
    for (step, code, part) in [
        ("NODE_1 shows:\n| /n = NODE_1 |", 0, "1 passed"),
        ("NODE_1 shows:\n| /n = \"{node}\" |", 1, "kind: violation"),
        ("it runs:\n| a |", 2, "takes no table"),
    ] {
        assert_steps(
            &trellis,
            &format!("Given a cluster of 1 node\nThen {step}"),
            code,
            &[part],
        );
    }
}

#[test]
fn phrases_can_be_nested_to_any_depth_but_not_in_a_loop() {
    for (innermost, code, expected) in [
        ("a cluster of 1 node", 0, "1 passed"),
        ("job 99", 2, "never ends"),
    ] {
        let phrases: Vec<_> = (1..100)
            .map(|it| format!("'job {it}' = ['job {}']\n", it - 1))
            .collect();
        let trellis = with_file(&format!(
            "{SLEEPER}[phrases]\n'job 0' = ['{innermost}']\n{}",
            phrases.concat()
        ));
        assert_steps(&trellis, "Given job 99", code, &[expected]);
    }
}
