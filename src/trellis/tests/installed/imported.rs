//! The exit codes of `check-history` for histories of Jepsen.

use super::trellis;

const WRITE: &str =
    "{:process 0 :type :invoke :f :write :value 1}\n{:process 0 :type :ok :f :write :value 1}\n";

#[test]
fn a_legal_history_passes_unless_nothing_succeeded() {
    let trellis = trellis();
    let other = WRITE.replace('1', "2");
    let read = WRITE.replace("write", "read");
    for (text, code, expected) in [
        (
            [WRITE, &other, WRITE, &read].concat(),
            0,
            "4 operations is linearizable",
        ),
        (
            [&other, WRITE, &other, &read].concat(),
            1,
            "lines 7 to 8 process 0: read \"1\", ok",
        ),
        (WRITE.replace(":ok", ":info"), 1, "too little evidence"),
        (String::new(), 1, "too little evidence"),
        (format!("[{WRITE}"), 2, "a.edn: line 3"),
    ] {
        trellis.write("a.edn", &text);
        trellis
            .call(&["check-history", "a.edn"])
            .assert(code, &[expected]);
    }
    std::fs::File::create(trellis.path("a.edn"))
        .unwrap()
        .set_len(1 << 30)
        .unwrap();
    trellis.fails(&["check-history", "a.edn"], 2, &["more than 512 MiB"]);
}

/// An invocation with these `fields`, and its success.
fn done(fields: &str) -> String {
    format!("{{:type :invoke {fields}}}\n{{:type :ok {fields}}}\n")
}

#[track_caller]
fn assert_checked(text: &str, options: &[&str], code: i32, parts: &[&str]) {
    let trellis = trellis();
    trellis.write("a.edn", text);
    let arguments = [&["check-history", "a.edn"], options].concat();
    trellis.call(&arguments).assert(code, parts);
}

#[test]
fn the_field_key_names_the_register() {
    for (written, other, read) in [
        (r#""1""#, "1", r#""1""#),
        ("[:t 1]", "[:t 2]", "(:t 1N)"),
        ("{:a 1 :b 2}", "{:a 2 :b 1}", "{:b 2 :a 1}"),
    ] {
        for (value, code) in [(5, 0), (6, 1)] {
            let text = [
                done(&format!(":f :write :key {written} :value 5")),
                done(&format!(":f :cas :key {other} :value [nil 6]")),
                format!(
                    "{{:type :invoke :f :read :key {read}}} {{:type :ok :f :read :value {value}}}"
                ),
            ];
            assert_checked(&text.concat(), &[], code, &["linearizable"]);
        }
    }
    let keyed = done(":f :write :key 1 :value 5");
    for refused in [
        format!("{keyed}{WRITE}"),
        keyed.replacen(":key 1", ":key 2", 1),
        done(":f :txn :key 1 :value [[:append 1 1]]"),
    ] {
        assert_checked(&refused, &[], 2, &[":key"]);
    }
}

#[test]
fn a_register_can_begin_with_a_value() {
    let zero = ["--initial-value", "0"];
    let read = done(":f :read :value 0");
    let legal = read.clone() + &done(":f :cas :value [0 1]");
    assert_checked(
        &legal,
        &[],
        1,
        &["a phantom value", "0 was seen before", "--initial-value"],
    );
    assert_checked(&legal, &zero, 0, &["is linearizable"]);
    assert_checked(
        &legal,
        &["--initial-value", "[0"],
        2,
        &["expected one value"],
    );
    assert_checked(&(legal + &read), &zero, 1, &["a stale read", r#"read "0""#]);
    assert_checked(&done(":f :read :value nil"), &zero, 1, &["a phantom value"]);
}

#[test]
fn ignored_fields_and_times_that_contradict_the_lines_get_a_note() {
    let text = done(":f :write :value 1 :time 50 :row 7") + &done(":f :read :value 1 :time 20");
    assert_checked(
        &text,
        &[],
        0,
        &["were ignored: :row;", "the :time of line 3"],
    );
}

#[test]
fn a_string_is_shown_with_one_pair_of_quotes() {
    let read = done(r#":f :read :key "k" :value "v""#);
    assert_checked(&read, &[], 1, &[r#"of key "k":"#, r#"read "v", ok"#]);
}

#[test]
fn an_event_has_exactly_its_limits() {
    let with = |error: String| WRITE.replace(":ok", &format!(":ok :error {error}"));
    let nested = |depth| with("[".repeat(depth) + &"]".repeat(depth));
    assert_checked(&nested(127), &[], 0, &[]);
    assert_checked(&nested(128), &[], 2, &["more than 128 deep"]);
    let long = format!("{{:error \"{}\"}}", "x".repeat(16 << 20));
    assert_checked(&long, &[], 2, &["more than 16 MiB"]);
}

#[test]
fn a_byte_order_mark_is_skipped_and_other_formats_are_named() {
    let trellis = trellis();
    trellis.write(
        "a.ndjson",
        "\u{feff}{\"type\":\"history\",\"version\":1,\"lines\":1}",
    );
    trellis.fails(&["check-history", "a.ndjson"], 2, &["announces 1 more"]);
    trellis.write("a.json", "[]");
    trellis.fails(&["check-history", "a.json"], 2, &["must be EDN"]);
    assert_checked(
        &done(":f :read :value {1 10}"),
        &[],
        2,
        &["cas-register and list-append"],
    );
}
