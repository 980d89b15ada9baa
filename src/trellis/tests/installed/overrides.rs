//! Overrides with recorded values, and those that name an entry of `values`.

use super::{assert_steps, with_file};

/// Its nodes print a flag, a file of their data, and what `init` has seen.
const FILE: &str = r#"program = "sh"
args = ["-c", "cat $1/seen $1/late.toml; echo flag=$0.; echo up; exec sleep 1000", "{{ values.hash }}", "{{ node.data }}"]
init = ["run sh -c 'echo init={{ values.height + 1 }}. > {{ node.data }}/seen'"]
ready = ["log up"]
values = { hash = "none", height = 0 }
files."{{ node.data }}/late.toml" = "file={{ values.hash | tojson }}.\n"
"#;
const RECORDED: &str = r#"Given a cluster of 1 node
    When I run "echo '{\"hash\": \"1e5\", \"text\": \"a: #b\", \"height\": \"12\"}'" on NODE_1
    And I record / of the answer as "block""#;

#[test]
fn an_entry_of_values_reaches_flags_files_and_init_and_keeps_its_type() {
    let steps = format!(
        r#"{RECORDED}
        And NODE_2 has user config override "values.hash" as "{{{{ block.hash }}}}"
        And I have user config override "values.height" as "{{{{ block.height }}}}"
        And I start NODE_2
        Then NODE_2 logs "flag=1e5." within 30 seconds
        And NODE_2 logs 'file="1e5".' within 30 seconds
        And NODE_2 logs "init=13." within 30 seconds
        When I restart NODE_1 with user config override "values.hash" as "{{{{ block.text }}}}"
        Then NODE_1 logs 'file="a: #b".' within 30 seconds"#
    );
    assert_steps(&with_file(FILE), &steps, 0, &["1 passed"]);
}

#[test]
fn a_recorded_value_stays_one_value_of_a_yaml_file() {
    let file = r#"program = "sh"
        args = ["-c", "cat $0; echo; echo up; exec sleep 1000", "{{ node.files }}/node.yaml"]
        ready = ["log up"]
        files."node.yaml" = "text: none""#;
    let steps = format!(
        r#"{RECORDED}
        And NODE_2 has user config override "text" as "{{{{ block.text }}}}"
        And I start NODE_2
        Then NODE_2 logs 'text: "a: #b"' within 30 seconds"#
    );
    assert_steps(&with_file(file), &steps, 0, &["1 passed"]);
}

#[test]
fn the_check_refuses_an_override_that_cannot_apply() {
    for (path, value, reason) in [
        ("hash", "1", "values.hash"),
        ("values.hsah", "1", "values.hash"),
        ("values.height", "high", "is a number"),
        ("values.hash", "{{ blok }}", "blok"),
    ] {
        let steps = format!(
            "{RECORDED}\nAnd NODE_2 has user config override {path:?} as {value:?}\nAnd I start NODE_2"
        );
        assert_steps(&with_file(FILE), &steps, 2, &[reason]);
    }
}
