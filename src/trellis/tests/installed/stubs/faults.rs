//! An error or a delay of a stub must be served to a request.

use super::{ONE, with_stub};
use crate::{SLEEPER, assert_steps, with_file};

const CHARGE: &str = "When I send POST /v1/charges to PAY, expecting 200 or 503:
    ```
    {\"amount\": 250, \"kind\": \"sale\"}
    ```";
const ACCEPTS: &str = "Given PAY responds to POST /v1/* with 200";
const REFUSES_LARGE: &str = "Given PAY responds to POST /v1/* having /body/amount > 100 with 503";
const MISSPELT: &str = "Given PAY responds to POST /v1/charge with 503";

/// Runs a scenario after `background`. It must pass, or else be inconclusive with `problem`.
#[track_caller]
fn assert_verdict(background: &[&str], steps: &[&str], problem: Option<&str>) {
    let trellis = with_stub("");
    let background = background.join("\n");
    let steps = steps.join("\n");
    let feature = format!("Feature: f\nBackground:\n{ONE}\n{background}\nScenario: s\n{steps}\n");
    trellis.write("features/a.feature", &feature);
    let result = trellis.call(&["test"]);
    match problem {
        Some(problem) => result.assert(1, &["never served", problem, "kind: inconclusive"]),
        None => result.assert(0, &["1 passed"]),
    }
}

#[test]
fn a_fault_of_the_scenario_must_be_served() {
    let received = Some("received POST /v1/charges");
    assert_verdict(&[], &[ACCEPTS, MISSPELT, CHARGE], received);
    assert_verdict(&[ACCEPTS], &[MISSPELT, CHARGE], received);
    let delay = "Given PAY responds to POST /v1/charge with 200 after 1 second";
    assert_verdict(&[], &[delay, CHARGE], Some("the delay"));
    assert_verdict(&[], &[CHARGE, REFUSES_LARGE], Some("received no request"));
}

#[test]
fn a_fault_that_is_sent_as_a_request_must_be_served_too() {
    for path in ["/_stub/responses", "http:/_stub/responses?why=outage"] {
        let rule = format!(
            "When I send PUT {path} to PAY:\n```\n{{\"like\": \"POST /charge\", \"status\": 429}}\n```"
        );
        assert_verdict(&[], &[&rule, CHARGE], Some("status 429"));
    }
}

#[test]
fn a_stub_that_is_down_at_the_end_still_reports_its_faults() {
    for outage in ["When I kill PAY", "When I pause PAY"] {
        assert_verdict(&[], &[MISSPELT, CHARGE, outage], Some("status 503"));
        assert_verdict(&[], &[REFUSES_LARGE, CHARGE, outage], None);
    }
}

#[test]
fn a_background_may_describe_more_than_is_needed() {
    let outage = "Given PAY responds to POST /v1/** with 503";
    let exception = "Given PAY responds to POST /v1/charges with 200";
    let replacement = REFUSES_LARGE.replace("503", "200");
    assert_verdict(&[ACCEPTS, MISSPELT], &[CHARGE], None);
    assert_verdict(&[outage, exception], &[CHARGE], None);
    assert_verdict(&[REFUSES_LARGE], &[outage, CHARGE], None);
    assert_verdict(&[REFUSES_LARGE], &[&replacement, CHARGE], None);
}

#[test]
fn a_general_rule_may_not_hide_a_fault() {
    let hidden = Some("got the response for POST /v1/*");
    assert_verdict(&[], &[REFUSES_LARGE, ACCEPTS, CHARGE], hidden);
    assert_verdict(&[REFUSES_LARGE, ACCEPTS], &[CHARGE], hidden);
    assert_verdict(&[REFUSES_LARGE], &[ACCEPTS, CHARGE], hidden);
    assert_verdict(&[], &[REFUSES_LARGE, CHARGE, ACCEPTS, CHARGE], None);
}

#[test]
fn a_request_below_the_threshold_shows_that_a_rule_is_not_misspelt() {
    let rule = |condition| format!("Given PAY responds to POST /v1/* having {condition} with 503");
    let limit = rule("/body/amount > 250");
    assert_verdict(&[], &[&limit, CHARGE, "When I restart PAY"], None);
    assert_verdict(&[], &[&rule("/body/amout > 250"), CHARGE], Some("amout"));
    assert_verdict(&[], &[&rule("/body/kind = sael"), CHARGE], Some("sael"));
}

#[test]
fn only_an_assertion_of_no_requests_excuses_a_fault() {
    let count = |amount, requests| {
        format!("Then PAY has received {amount} requests for POST {requests} within 100 ms")
    };
    let none = count("exactly 0", "/v1/charge");
    let unmet = Some("status 503");
    assert_verdict(&[], &[MISSPELT, CHARGE, &none], None);
    assert_verdict(&[], &[&none, MISSPELT, CHARGE], unmet);
    let few = count("3 or less", "/v1/charge");
    assert_verdict(&[], &[MISSPELT, CHARGE, &few], unmet);
    let narrower = count("exactly 0", "/v1/charge having /body/kind = refund");
    assert_verdict(&[], &[MISSPELT, CHARGE, &narrower], unmet);
    let refunds = "Given PAY responds to POST /v1/charges having /body/kind = refund with 503";
    let no_refund = count("exactly 0", "/v1/* having /body/kind = refund");
    assert_verdict(&[], &[refunds, CHARGE, &no_refund], None);
}

#[test]
fn the_steps_of_an_outline_or_a_custom_phrase_belong_to_their_place() {
    let trellis =
        with_stub("phrases.'the provider is down' = ['PAY responds to POST /v1/charge with 503']");
    let feature = format!(
        "Feature: f
        Background:
          {ONE}
        Rule: r
          Background:
            Given the provider is down
          Scenario Outline: s
            Given <step>
            {CHARGE}
            Examples:
              | step                                      |
              | PAY responds to POST /v1/charges with 503 |
              | PAY responds to POST /v1/refunds with 500 |
              | the provider is down                      |
        "
    );
    trellis.write("features/a.feature", &feature);
    let parts = ["1 passed, 2 failed", "the status 500", "the status 503"];
    trellis.call(&["test"]).assert(1, &parts);
}

#[test]
fn an_error_from_the_setup_is_no_fault() {
    let trellis = with_file(&format!("{SLEEPER}needs.pay = 'needs/pay.toml'"));
    let file = r#"extends = 'stub'
        setup = [{ request = 'PUT /_stub/responses', body = '{"like": "GET /keys", "status": 404}' }]"#;
    trellis.write("apps/needs/pay.toml", file);
    let steps = format!("{ONE}\n{REFUSES_LARGE}\n{CHARGE}");
    assert_steps(&trellis, &steps, 0, &["1 passed"]);
}
