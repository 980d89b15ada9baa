//! Which response a stub gives.

use super::{ONE, assert_on_stub, with_stub};
use crate::assert_steps;

#[test]
fn the_rules_for_the_next_requests_come_first_and_outlast_a_kill() {
    let steps = "Given NODE_1 responds to the next 2 POST /a with 503
        And NODE_1 responds to the next POST /* with 429
        And NODE_1 responds to POST /a with 204
        When I send POST /a to NODE_1, expecting 503
        And I kill NODE_1
        And I start NODE_1
        And I send POST /a to NODE_1, expecting 503
        And I send POST /a to NODE_1, expecting 429
        And I send POST /a to NODE_1, expecting 204
        Then the answer has headers`has(\"content-length\")` = false";
    assert_on_stub(steps, 0, &["1 passed"]);
}

#[test]
fn a_rule_can_depend_on_the_body_or_a_header() {
    let call = |body: &str, status: u16| {
        format!("And I send POST /rpc to NODE_1, expecting {status}:\n```\n{body}\n```\n")
    };
    let steps = [
        r#"When I run "echo a b" on NODE_1
        And I record / of the answer as "name"
        And NODE_1 responds to POST /rpc having /body/name = {{ name }} with 201
        And NODE_1 responds to POST /rpc having `.body.ids | any(. > 5)` with 202
        And NODE_1 responds to POST /rpc having headers/Content-Length = 2 with 203
        "#,
        &call(r#"{"name": "a b"}"#, 201),
        &call(r#"{"ids": [1, 7]}"#, 202),
        &call("{}", 203),
        "And NODE_1 responds to GET /a having /query/page = 2 with 204
        And I send GET /a?page=2 to NODE_1, expecting 204\n",
        &call(r#"{"name": "a", "ids": [1]}"#, 200),
    ];
    assert_on_stub(&steps.concat(), 0, &["1 passed"]);
}

#[test]
fn the_check_refuses_a_rule_that_no_request_can_meet() {
    let trellis = with_stub("");
    for (requests, problem) in [
        ("the next 0 POST /a", "at least 1"),
        ("POST /a having /amount = 4", "write /body/NAME"),
        ("POST /a having /body/id = {{ id }}", "\"id\""),
    ] {
        let steps = format!("{ONE}\nAnd PAY responds to {requests} with 503");
        assert_steps(&trellis, &steps, 2, &[problem]);
    }
}

#[test]
fn a_recorded_value_in_a_pattern_is_only_itself() {
    let steps = r#"When I run "echo a+b*&c" on NODE_1
        And I record / of the answer as "name"
        And I send GET /users?name={{ name }} to NODE_1
        And I send GET /users?name=a%2Bbb%26c to NODE_1
        Then NODE_1 has received exactly 1 request for GET /users?name={{ name }} within 100 ms"#;
    assert_on_stub(steps, 0, &["1 passed"]);
}

#[test]
fn two_stars_match_the_keys_of_an_object_store() {
    let steps = r#"Given NODE_1 responds to PUT /bucket/** with 201:
          """
          """
        When I send PUT /bucket/logs/day/1.gz to NODE_1, expecting 201
        Then the answer has headers/content-length = 0
        When I send PUT /bucket to NODE_1, expecting 200
        Then NODE_1 has received exactly 1 request for PUT /**/*.gz within 100 ms
        And NODE_1 has received exactly 0 requests for PUT /bucket/** within 100 ms"#;
    assert_on_stub(
        steps,
        1,
        &["/bucket/**; it has received 1", "kind: violation"],
    );
}

#[test]
fn the_last_event_of_a_doc_string_is_complete() {
    let steps = "Given NODE_1 responds to GET /events with 200:
        ```text/event-stream
        event: done
        data: 7
        ```
        When I send GET /events to NODE_1
        Then the answer contains \"event: done\"";
    assert_on_stub(steps, 0, &["1 passed"]);
}
