//! The stand-in for an outside service. It is also the server for what steps send.

mod bodies;
mod counts;
mod credentials;
mod faults;
mod rules;

use std::io::{self, Write as _};

use test_support::trellis_command::TrellisCommand;

use super::{SLEEPER, assert_steps, texts_below, with_file};

const ONE: &str = "Given a cluster of 1 node";

fn with_stub(more: &str) -> TrellisCommand {
    with_file(&format!("{SLEEPER}needs.pay = 'stub'\n{more}"))
}

/// The command with a stub as the node itself, so that load can go to it.
fn assert_on_stub(steps: &str, code: i32, parts: &[&str]) -> TrellisCommand {
    let trellis = super::trellis();
    let steps = format!("Given the application is \"stub\"\n{ONE}\n{steps}");
    assert_steps(&trellis, &steps, code, parts);
    trellis
}

#[test]
fn a_stub_responds_as_told_and_keeps_its_record_across_a_kill() {
    let steps = format!(
        r#"{ONE}
        And PAY responds to POST /charges/* with 503
        And PAY responds to POST /charges/*?again=yes with 201:
          """
          {{"id": "charge-1"}}
          """
        When I send POST /charges/1 to PAY, expecting 503
        And I send POST /charges/1/refunds to PAY, expecting 404 or 200
        And I kill PAY
        And I start PAY
        And I send POST /charges/2?x=1&again=yes to PAY, expecting 201:
          | field  | value |
          | amount | 4 €   |
        Then the answer has /id = charge-1
        And PAY has received exactly 2 requests for POST /charges/* within 100 ms
        And the answer has /body/amount = "4 €"
        And the answer has /path = "/charges/2"
        And PAY has received 1 or more requests for GET /charges within 100 ms"#
    );
    let failure = [
        "at And PAY has received 1 or more requests for GET /charges",
        "it has received 0",
        "POST /charges/1/refunds",
        "kind: violation",
    ];
    assert_steps(&with_stub(""), &steps, 1, &failure);
}

#[test]
fn the_headers_of_the_answer_are_those_that_the_stub_has_received() {
    let steps = r#"Given requests carry these headers:
          | header        | value                        |
          | Authorization | {{ "t0KEN-value" \| lower }} |
        When I send POST /a to NODE_1
        Then NODE_1 has received 1 or more requests for POST /a within 1 second
        And the answer has headers/Authorization matching ^t0
        And the answer has:
          | headers`has("authorization")` = false |
          | headers/authorization = other         |"#;
    let trellis = assert_on_stub(steps, 1, &["= false; it is true", "kind: violation"]);
    assert!(!texts_below(&trellis.path("target")).contains("t0ken-value"));
}

#[test]
fn requests_that_no_node_could_take_have_failed() {
    let steps = "Given I keep sending POST /a 100 times a second
        When I kill NODE_1
        And the cluster runs for 300 ms
        And I start NODE_1
        And I stop sending
        Then the answer has /failed >= 25";
    assert_on_stub(steps, 0, &["1 passed"]);
}

#[test]
fn a_condition_can_have_the_time() {
    let steps = r#"When I send POST /a to NODE_1:
          """
          {"at": {{ unix_time() }}}
          """
        Then NODE_1 has received 1 or more requests for POST /a within 1 second
        And the answer has /body/at > {{ unix_time(-600) }}
        And the answer has /body/at > {{ unix_time(600) }}"#;
    assert_on_stub(
        steps,
        1,
        &[
            "at And the answer has /body/at > {{ unix_time(600)",
            "kind: violation",
        ],
    );
}

#[test]
fn the_check_refuses_these_steps_for_another_node() {
    let trellis = with_stub("");
    for step in [
        "responds to GET / with 503",
        "responds to GET / with 503:\n```\n{}\n```",
        "responds to GET / with 503 after 1 second",
        "responds to GET / with 503 after 1 second:\n```\n{}\n```",
        "has received exactly 1 request for GET / within 1 second",
    ] {
        let steps = format!("{ONE}\nAnd NODE_1 {step}");
        assert_steps(
            &trellis,
            &steps,
            2,
            &["needs a stub", "nothing was started"],
        );
    }
}

#[test]
fn a_kept_stub_forgets_only_what_a_scenario_has_set() {
    let trellis = with_file(&format!("{SLEEPER}needs.pay = 'needs/pay.toml'"));
    let file = r#"extends = 'stub'
        setup = [{ request = 'PUT /_stub/responses', body = '{"like": "POST /a", "status": 201}' }]"#;
    trellis.write("apps/needs/pay.toml", file);
    let up = trellis.up(&["mine", "--nodes", "1"]);
    trellis.write_scenario(&format!(
        r#"{ONE}
        When I send GET /other to PAY, expecting 202
        And I send POST /a to PAY, expecting 201
        Then PAY has received exactly 1 request for POST /a within 100 ms
        And the answer does not contain "other"
        Given PAY responds to POST /a with 203"#
    ));
    let status = trellis.ok(&["status"]);
    let line = status.lines().find(|it| it.starts_with("PAY")).unwrap();
    let port = line.split("127.0.0.1:").nth(1).unwrap();
    let port = port.split(|it: char| !it.is_ascii_digit()).next().unwrap();
    let rule = r#"{"like": "GET /other", "status": 202}"#;
    let mut stub = std::net::TcpStream::connect(format!("127.0.0.1:{port}")).unwrap();
    let head = "PUT /_stub/responses HTTP/1.0\r\ncontent-type: application/json";
    write!(
        stub,
        "{head}\r\ncontent-length: {}\r\n\r\n{rule}",
        rule.len()
    )
    .unwrap();
    assert!(io::read_to_string(stub).unwrap().contains(" 204 "));

    let allowed = ["test", "--against", "up:mine", "--allow-changes"];
    for arguments in [&allowed[..3], &allowed[..3], &allowed, &allowed] {
        trellis.call(arguments).assert(0, &["1 passed"]);
    }
    trellis.ok(&["down"]);
    up.wait();
}

#[test]
fn stopped_load_names_the_items_that_are_lost() {
    let steps = r#"Given NODE_1 responds to POST /orders with 201:
          """
          {"id": "kept"}
          """
        And NODE_1 responds to the next POST /orders with 201:
          """
          {"id": "lost"}
          """
        And NODE_1 responds to the next POST /orders with 500:
          """
          {"id": "failed"}
          """
        When I keep sending POST /orders 50 times a second
        And NODE_1 has received 10 or more requests for POST /orders within 30 seconds
        And I stop sending
        Then the answer has `(.answers | length) == .succeeded`
        When I record `.answers | map(.id)` of the answer as "placed"
        And I send POST /orders to NODE_1
        Then the answer has `{{ placed }} - [.id]` = []"#;
    assert_on_stub(steps, 1, &[r#"it is ["lost"]"#, "kind: violation"]);
}

#[test]
fn the_counts_of_a_load_prove_no_absence_from_its_responses() {
    let steps = r#"When I keep sending GET /a 50 times a second
        And I stop sending
        Then the answer does not contain "{}""#;
    assert_on_stub(steps, 1, &[".answers | tojson", "kind: inconclusive"]);
}

#[test]
fn stopped_load_leaves_its_counts_and_can_begin_again() {
    let round = |path: &str| {
        format!(
            r#"When I keep sending POST /{path}/{{{{ uuid() }}}} 100 times a second
            Then NODE_1 has received 5 or more requests for POST /{path}/* within 30 seconds
            When I stop sending
            Then the answer has /failed = 0
            When I record /succeeded of the answer as "{path}"
            Then NODE_1 has received 1000 or less requests for POST /{path}/* within 200 ms
            And the answer has /count = {{{{ {path} }}}}
            "#
        )
    };
    assert_on_stub(&(round("first") + &round("second")), 0, &["1 passed"]);
}

#[test]
fn load_that_fails_is_judged_when_it_is_stopped() {
    let steps = "Given I keep sending POST /a 100 times a second
        And NODE_1 responds to POST /a with 500
        And NODE_1 has received 100 or more requests for POST /a within 30 seconds
        When I stop sending";
    assert_on_stub(steps, 1, &["500"]);
}

#[test]
fn a_failed_wait_keeps_its_last_exchange_without_tokens() {
    let steps = r#"Given NODE_1 responds to GET /job with 200:
          """
          {"state": "failed", "why": "out of paper"}
          """
        And requests carry these headers:
          | header    | value                      |
          | Accept    | text/x-shown               |
          | X-Api-Key | {{ "t0KEN-value" \| lower }} |
        Then NODE_1 answers GET /job with /state = done within 1 second"#;
    let trellis = assert_on_stub(steps, 1, &["kind: violation"]);
    let events = texts_below(&trellis.path("target/trellis/latest/events.ndjson"));
    let last = events.lines().rfind(|it| it.contains("GET /job\""));
    let last = last.unwrap();
    for part in ["out of paper", "accept: text/x-shown", "x-api-key: ***"] {
        assert!(last.to_lowercase().contains(part), "{part}: {last}");
    }
    assert!(!texts_below(&trellis.path("target")).contains("t0ken-value"));
}

#[test]
fn a_refused_request_is_shown_as_it_was_sent() {
    let steps = r#"Given NODE_1 responds to POST /orders/* with 422
        When I send POST /orders/{{ sequence + 40 }} to NODE_1:
          """
          {"count": {{ 2 * 3 }}}
          """"#;
    assert_on_stub(steps, 1, &["POST /orders/4", r#"sent: {"count": 6}"#]);
}

#[test]
fn the_form_of_a_get_is_its_query_and_a_link_is_relative_to_its_request() {
    let steps = r#"When I send PUT /_stub/responses to NODE_1:
          """
          {"like": "GET /a/search", "status": 200, "headers": {"location": "../b/1"}}
          """
        And I send GET /a/search to NODE_1:
          | field | value |
          | q     | a&b   |
        And I record headers/location of the answer as "link"
        And I send GET {{ link }} to NODE_1
        Then NODE_1 has received 1 or more requests for GET /b/1 within 1 second
        And NODE_1 has received 1 or more requests for GET /a/search within 1 second
        And the answer has /query/q = "a&b""#;
    assert_on_stub(steps, 0, &["1 passed"]);
}
