//! Which response a stub gives, and whether its faults have had an effect.

use super::{ONE, assert_on_stub, with_stub};
use crate::{SLEEPER, assert_steps, with_file};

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
fn a_fault_that_has_met_no_request_is_inconclusive() {
    let raw = "I send PUT /_stub/responses to PAY:\n```\n{\"like\": \"POST /charge\", \"status\": 429}\n```";
    let trellis = with_stub("");
    for rule in [
        "PAY responds to POST /charge with 503",
        "PAY responds to POST /charge with 200 after 1 second",
        "PAY responds to POST /charge with 503\nAnd I restart PAY",
        "PAY responds to the next POST /charge with 503\nAnd PAY responds to POST /v1/* with 201",
        raw,
    ] {
        let steps = format!(
            "{ONE}\nAnd {rule}
            When I send POST /v1/charges to PAY
            And PAY responds to POST /charge with 200"
        );
        let failure = [
            "has met no request",
            "POST /v1/charges",
            "kind: inconclusive",
        ];
        assert_steps(&trellis, &steps, 1, &failure);
    }
}

#[test]
fn a_fault_that_leaves_an_earlier_response_in_force_is_inconclusive() {
    let trellis = with_stub("");
    let feature = |background: &str, steps: &str| {
        let steps = format!("{steps}\nWhen I send POST /v1/charges to PAY");
        let text = format!("Feature: f\nBackground:\n{ONE}\n{background}\nScenario: s\n{steps}");
        trellis.write("features/a.feature", &text);
        trellis.call(&["test"])
    };
    let success = "Given PAY responds to POST /v1/charges with 201";
    let fault = "Given PAY responds to POST /charges with 503";
    let failure = [
        "has met no request",
        "POST /v1/charges",
        "kind: inconclusive",
    ];
    feature(success, fault).assert(1, &failure);
    let used = format!("{success}\nAnd I send POST /v1/charges to PAY\n{fault}");
    feature("", &used).assert(1, &failure);
    feature(&format!("{success}\n{fault}"), "").assert(0, &["1 passed"]);
    feature(fault, success).assert(0, &["1 passed"]);
    feature("", &format!("{success}\n{fault}")).assert(0, &["1 passed"]);
}

#[test]
fn an_unused_rule_is_harmless_unless_a_request_may_have_been_meant() {
    let trellis = with_file(&format!("{SLEEPER}needs.pay = 'needs/pay.toml'"));
    let file = r#"extends = 'stub'
        setup = [{ request = 'PUT /_stub/responses', body = '{"like": "GET /keys", "status": 404}' }]"#;
    trellis.write("apps/needs/pay.toml", file);
    let steps = format!(
        "{ONE}
        When I send POST /before to PAY
        And PAY responds to POST /replaced with 503
        And PAY responds to POST /replaced with 200
        And PAY responds to POST /success with 201
        And I send POST /between to PAY
        And PAY responds to POST /refunds with 500
        And PAY responds to POST /charges with 503
        And I send POST /charges to PAY, expecting 503
        And I send POST /after to PAY
        Then PAY has received exactly 0 requests for POST /refunds within 100 ms"
    );
    assert_steps(&trellis, &steps, 0, &["1 passed"]);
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
