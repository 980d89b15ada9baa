//! Overrides of each style of value, and their errors.

use std::time::UNIX_EPOCH;

use serde_json::{Value, json};

use super::*;

mod property;

fn patched_file(file: &str, text: &str, path: &str, value: &str) -> Result<String, PatchError> {
    let overrides = BTreeMap::from([(path.to_owned(), value.to_owned())]);
    apply_overrides(file, text, &overrides)
}

fn patched(text: &str, path: &str, value: &str) -> Result<String, PatchError> {
    patched_file("node.yaml", text, path, value)
}

/// Each case is a text, a path, a value and the result.
#[track_caller]
fn check(cases: &[(&str, &str, &str, &str)]) {
    for (text, path, value, expected) in cases {
        let result = patched(text, path, value).map_err(|error| error.to_string());
        assert_eq!(
            result.as_deref(),
            Ok(*expected),
            "{path} = {value} in {text:?}"
        );
    }
}

#[test]
fn tags_long_numbers_quotes_and_comments_are_kept() {
    let digits = "1234567890".repeat(7);
    let text = |port| {
        format!("# keys\nkey: !Zk ab12\nid: {digits}\nperiod: '1.000000000'\nport: {port} # é\n")
    };
    assert_eq!(patched(&text(1), "port", "20").unwrap(), text(20));
}

#[test]
fn a_value_keeps_its_tag_unless_the_new_one_has_one() {
    check(&[
        ("k: !Zk ab12\n", "k", "cd34", "k: !Zk cd34\n"),
        ("k: !Zk ab12\n", "k", "0012", "k: !Zk 0012\n"),
        ("k: !Zk ab12\n", "k", "hex(00ff)", "k: !Zk 00ff\n"),
        ("k: !Zk ab12\n", "k", "!Ed25519 cd", "k: !Ed25519 cd\n"),
        ("k: ab12\n", "k", "!Zk cd", "k: !Zk cd\n"),
        ("k: !File\n  a: 1\n", "k.a", "2", "k: !File\n  a: 2\n"),
        (
            "k: !File\n  a: 1\n",
            "k",
            "{b: !T c}",
            "k: !File\n  {b: !T c}\n",
        ),
        ("k: !None\nl: 1\n", "k", "2", "k: !None 2\nl: 1\n"),
        ("k: !!str 5\n", "k", "[1]", "k:  [1]\n"),
    ]);
}

#[test]
fn every_style_of_value_can_be_replaced() {
    check(&[
        ("a:\nb: 1\n", "a", "2", "a: 2\nb: 1\n"),
        ("a: # c\nb: ~\n", "a", "2", "a: 2 # c\nb: ~\n"),
        ("a: ~\n", "a", "2", "a: 2\n"),
        ("a: 1\n", "a", "", "a: null\n"),
        ("a:\n-\n- 1\n", "a.0", "2", "a:\n- 2\n- 1\n"),
        ("a:\n- 1\n- 2\nb: 1\n", "a", "[]", "a:\n  []\nb: 1\n"),
        (
            "a: |\n  x\n  # y\n\n# c\nb: 1",
            "a",
            "z",
            "a: z\n\n# c\nb: 1",
        ),
        ("a: >-\nb: 1\n", "a", "z", "a: z\nb: 1\n"),
        ("a: x\n  y\nb: 1\n", "a", "z", "a: z\nb: 1\n"),
        ("a: [1, 2, ]\n", "a.1", "x, y", "a: [1, \"x, y\", ]\n"),
        ("a: [b: 1, 2]\n", "a.0", "3", "a: [3, 2]\n"),
        ("{a, b: }", "a", "1", "{a: 1, b: }"),
        ("{a, b: }", "b", "1", "{a, b: 1 }"),
        ("? a\n: 1\n", "a", "2", "? a\n: 2\n"),
        ("a: 1\n", "a", "- x\n- y: 1 # c\n", "a: [x, {y: 1}]\n"),
        ("a: 1\n", "a", "|\n x\n y\n", "a: \"x\\ny\\n\"\n"),
        (
            "%YAML 1.2\n---\n- 1\n-\n",
            "1",
            "2",
            "%YAML 1.2\n---\n- 1\n- 2\n",
        ),
        (
            "\u{feff}é: 1\r\nb:\r\n",
            "b",
            "2",
            "\u{feff}é: 1\r\nb: 2\r\n",
        ),
    ]);
}

#[test]
fn a_text_keeps_its_quotes_and_other_types_are_written_plainly() {
    check(&[
        ("a: 'x'", "a", "it's", "a: 'it''s'"),
        ("a: \"x\"", "a", "/a b", "a: \"/a b\""),
        ("a: \"x\"", "a", "5", "a: 5"),
        ("a: 1", "a", "'5'", "a: '5'"),
        ("a: true", "a", "no", "a: false"),
        ("a: 1", "a", "1_000", "a: 1000"),
        ("a: ff", "a", "0x00ab", "a: 0x00ab"),
    ]);
}

#[test]
fn a_change_does_not_reach_other_paths_through_aliases() {
    let shared = "a: &x {p: 1, k: !Zk 01}\nb: *x\nc:\n  <<: *x\n";
    let copy = |p| format!("{{p: {p}, k: !Zk 01}}");
    let (one, two) = (copy(1), copy(2));
    check(&[
        (
            shared,
            "a.p",
            "2",
            &format!("a: &x {two}\nb: {one}\nc:\n  <<: {one}\n"),
        ),
        (
            shared,
            "b.p",
            "2",
            &format!("a: &x {one}\nb: {two}\nc:\n  <<: *x\n"),
        ),
        (
            shared,
            "c.p",
            "2",
            &format!("a: &x {one}\nb: *x\nc:\n  <<: {two}\n"),
        ),
        ("a: [&x 1]\nb: *x\n", "a", "2", "a: 2\nb: 1\n"),
    ]);
}

#[test]
fn functions_have_the_format_of_the_old_value() {
    let pair = "p: {secs: 1, nanos: 500000000}";
    check(&[
        ("p: '1.000000000'", "p", "seconds(2)", "p: '2.000000000'"),
        ("p: \"1.0\"", "p", "seconds(0.25)", "p: \"0.25\""),
        ("p: {secs: 0, nanos: 0}", "p", "seconds(1.5)", pair),
        ("p_ms: 0", "p_ms", "seconds(1.5)", "p_ms: 1500"),
        ("p: 0", "p", "seconds(1.5)", "p: 1.5"),
        ("p: 0", "p", "seconds(2)", "p: 2"),
        ("k: [1]", "k", "hex(00ff)", "k: [0, 255]"),
        ("k: ''", "k", "hex(00ff)", "k: '00ff'"),
        ("k: x", "k", "hex(0012)", "k: \"0012\""),
    ]);
    for wrong in ["hex(0)", "hex(0g)", "hex(+1)", "seconds(-1)", "seconds(x)"] {
        patched("k: ''", "k", wrong).unwrap_err();
    }
}

#[test]
fn the_key_defines_the_unit_of_a_time() {
    let now = UNIX_EPOCH.elapsed().unwrap().as_secs();
    for (key, per_second) in [("begin", 1), ("begin_ms", 1000)] {
        let text = patched(&format!("{key}: 0"), key, "now_plus_seconds(60)").unwrap();
        let time: u64 = text[key.len() + 2..].parse().unwrap();
        assert!(
            (now + 60..now + 90).contains(&(time / per_second)),
            "{text}"
        );
    }
}

#[test]
fn an_integer_of_any_size_is_replaced_as_a_number() {
    let result = patched("stake: 123456789012345678901234567890", "stake", "7");
    assert_eq!(result.unwrap(), "stake: 7");
}

#[test]
fn a_json_file_stays_json() {
    let text = "{\n\t\"id\": 123456789012345678901234567890,\n\t\"a\":{\"b\":1}\n}";
    for (value, written) in [
        ("2", "2"),
        ("fast", "\"fast\""),
        ("'x'", "\"x\""),
        (
            "{id: 7, 1: [a, ~, yes]}",
            r#"{"id": 7, "1": ["a", null, true]}"#,
        ),
        (
            "98765432109876543210987654321",
            "98765432109876543210987654321",
        ),
    ] {
        let result = patched_file("node.json", text, "a.b", value).unwrap();
        assert_eq!(result, text.replace(":1}", &format!(":{written}}}")));
    }
}

#[test]
fn an_unknown_path_names_the_nearest_known_one() {
    let text = "raft:\n  heartbeat_ms: 150\npeers:\n  - id: 1\n  - id: 2\n";
    let error = patched(text, "raft.heartbeat", "50").unwrap_err();
    assert_eq!(
        error.to_string(),
        r#"node.yaml has no "raft.heartbeat"; the nearest known path is "raft.heartbeat_ms""#
    );
    assert!(patched(text, "peers.2.id", "1").is_err());
    assert!(patched(text, "raft.heartbeat_ms.x", "1").is_err());
}

#[test]
fn bad_files_and_values_are_refused() {
    let level = |n: usize| format!("a{n}: &a{n} [{}]\n", format!("*a{}, ", n - 1).repeat(9));
    let huge = format!("a0: &a0 1\n{}", (1..12).map(level).collect::<String>());
    for (text, value, problem) in [
        ("a: 1", "[1", r#"the value "[1" for "a" is not valid YAML"#),
        ("a: 1", "1\n---\n2", "more than one document"),
        ("a: [1", "1", "configuration node.yaml is not valid YAML"),
        ("a: 1\na: 2", "1", "the key \"a\" is there twice"),
        ("a: &x [*x]", "1", "a part of its own value"),
        (&huge, "1", "aliases stand for more than"),
        ("", "1", "it is empty"),
    ] {
        let error = patched(text, "a", value).unwrap_err().to_string();
        assert!(error.contains(problem), "{error}");
    }
}

#[test]
fn a_copy_adds_an_entry_to_a_map_or_a_list() {
    check(&[
        (
            "a: !T\n  b: no # c\n",
            "d",
            "copy(a)",
            "a: !T\n  b: no # c\nd: !T {b: no}\n",
        ),
        ("a: !T 1", "b", "!U copy(a)", "a: !T 1\nb: !U 1"),
        (
            "a:\n  0: x\n  10: z\n",
            "a.2",
            "copy(a.0)",
            "a:\n  0: x\n  2: x\n  10: z\n",
        ),
        (
            "a:\n- b: 1\nc: 2",
            "a.1",
            "copy(a.0)",
            "a:\n- b: 1\n- {b: 1}\nc: 2",
        ),
        ("a: [1, ]", "a.1", "copy(a.0)", "a: [1, 1, ]"),
        ("a: {}\nb: 1", "a.c", "copy(b)", "a: {c: 1}\nb: 1"),
        ("a: 1\nb: 2", "a", "copy(b)", "a: 2\nb: 2"),
        (
            "a: &s {b: 1}\nc: *s",
            "a.d",
            "copy(a.b)",
            "a: &s {b: 1, d: 1}\nc: {b: 1}",
        ),
    ]);
    let json = patched_file("a.json", r#"{"a": ["x"]}"#, "2", "copy(a)");
    assert_eq!(json.unwrap(), r#"{"a": ["x"], "2": ["x"]}"#);
}

#[test]
fn a_copy_needs_its_original_and_a_place() {
    for (path, value, missing) in [
        ("c", "copy(z)", "z"),
        ("z.c", "copy(a)", "z"),
        ("a.2", "copy(a.0)", "a.2"),
        ("b.c", "copy(a)", "b.c"),
    ] {
        let error = patched("a: [1]\nb: 1", path, value)
            .unwrap_err()
            .to_string();
        assert!(error.contains(&format!("has no {missing:?}")), "{error}");
    }
}

#[test]
fn a_copy_has_the_overrides_of_its_original_and_then_its_own() {
    let all = [
        ("10", "copy(9)"),
        ("10.b", "3"),
        ("9", "copy(8)"),
        ("8.a", "2"),
    ];
    let all = all
        .map(|(path, value)| (path.to_owned(), value.to_owned()))
        .into();
    assert_eq!(
        apply_overrides("a.yaml", "8: {a: 1, b: 1}", &all).unwrap(),
        "8: {a: 2, b: 1}\n9: {a: 2, b: 1}\n10: {a: 2, b: 3}"
    );
    let needed = copy::with_needed_copies("10.b", "3", &all);
    assert_eq!(needed.keys().collect::<Vec<_>>(), ["10", "10.b", "9"]);
}

#[test]
fn an_include_is_replaced_wherever_a_value_can_stand() {
    let text = "a: !include 'f' # !include g\nb: [!include f]\nc: 'd: !include g'\n";
    let read = |file: &str| Ok(format!("# note\n---\n!T\nfrom: {file}\n"));
    let whole = document::Document::parse(text)
        .unwrap()
        .with_includes(&read);
    assert_eq!(
        whole.unwrap(),
        "a: !T {from: f} # !include g\nb: [!T {from: f}]\nc: 'd: !include g'\n"
    );
}
