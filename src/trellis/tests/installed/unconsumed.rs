//! Input that would have no effect, or that could match nothing, is refused; and quotes in a text mean the same in all steps.

use super::{SLEEPER, assert_steps, with_file};

const ONE: &str = "Given a cluster of 1 node";

#[test]
fn values_for_a_misspelt_node_or_of_a_misspelt_name_are_refused() {
    let file = SLEEPER.replace("echo up", "echo up {{ values.size }} {{ values | length }}");
    let plain = SLEEPER.replace("echo up", "echo up {{ values.size }}");
    for (file, entry, code, message) in [
        (&plain, "NODE1.values.size", 2, "node is called NODE_1"),
        (&plain, "ndoe-01.values.size", 2, "node is called NODE_1"),
        (&plain, "NODE_1.values.sise", 2, "did you mean size?"),
        (&plain, "NODE_2.values.size", 0, "1 passed"),
        (&file, "NODE_1.values.other", 0, "1 passed"),
    ] {
        let trellis = with_file(&format!("{file}values.size = 1\nnodes.{entry} = 2"));
        assert_steps(&trellis, ONE, code, &[message]);
    }
    let trellis = with_file(&format!(
        "{plain}values.size = 1\nnodes.NODE1.values.size = 2"
    ));
    let printed = trellis.call(&["up", "mine", "--nodes", "1"]);
    printed.assert(1, &["node is called NODE_1"]);
}

#[test]
fn a_list_of_tags_with_commas_is_refused_although_the_filter_misses_it() {
    let trellis = with_file(SLEEPER);
    for (tags, code) in [
        ("@fast,@big", 2),
        ("@fast,big", 2),
        ("@fast; @big", 2),
        ("@fast\u{200b}", 2),
        ("@fast @issues(1,2)", 0),
    ] {
        let text = format!("Feature: F\n@fast\nScenario: A\n{ONE}\n{tags}\nScenario: B\n{ONE}");
        trellis.write("features/a.feature", &text);
        let printed = trellis.call(&["test", "--dry-run", "-t", "@fast"]);
        printed.assert(code, &[if code == 0 { "2 scenarios" } else { "the tag" }]);
    }
}

#[test]
fn a_claim_that_would_pass_whatever_happens_is_refused() {
    let trellis = with_file(&format!("{SLEEPER}watch.name = 'run echo a b'"));
    for (steps, message) in [
        ("no node has logged \"a\u{a0}b\"", "U+00A0"),
        ("for 1 second, no node logs \"a\u{200b}b\"", "U+200B"),
        ("no node has name = \"a\u{a0}b\"", "U+00A0"),
        ("NODE_1 has name != \"a\u{a0}b\"", "U+00A0"),
        ("for 0 seconds, no node logs \"a\"", "more than 0 seconds"),
        ("exactly 0 nodes log \"a\" within 0 seconds", "more than 0"),
        (
            "no node logs \"a\" within 1 second",
            "seconds, no node logs",
        ),
        (
            "nodes may be silent for 9 seconds\nAnd for 1 second, no node logs \"a\"",
            "needs a step",
        ),
    ] {
        assert_steps(&trellis, &format!("{ONE}\nThen {steps}"), 2, &[message]);
    }
}

#[test]
fn a_backslash_before_the_enclosing_quote_means_that_quote() {
    let trellis = with_file(&SLEEPER.replace(
        "'echo up; exec sleep 1000'",
        r#""echo \"it's up\"; exec sleep 1000""#,
    ));
    let steps = r#"When I run "sh -c \"exit 3\"" on NODE_1, expecting exit code 3
        And I run "echo '{\"a\":1}'" on NODE_1
        Then the answer has /a = 1
        And NODE_1 has logged 'it\'s up'"#;
    assert_steps(&trellis, &format!("{ONE}\n{steps}"), 0, &[]);
}
