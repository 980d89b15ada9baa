//! Counts of the requests that meet a condition.

use super::{
    ONE, assert_on_stub,
    bodies::{assert_after, post},
    with_stub,
};
use crate::assert_steps;

#[test]
fn a_misspelt_field_proves_no_absence() {
    let request = [super::bodies::post("", br#"{"type": "paid"}"#)];
    for (field, code, outcome) in [("typ", 1, "with a similar name"), ("refund", 0, "1 passed")] {
        let steps = format!(
            "Then NODE_1 has received 1 or more requests for POST /a within 30 seconds
            And NODE_1 has received exactly 0 requests for POST /a having /body/{field} = paid within 1 second"
        );
        super::bodies::assert_after(&request, &steps, code, &[outcome]);
    }
}

#[test]
fn a_field_that_one_request_has_is_not_misspelt() {
    let requests = [
        post("", br#"{"order_ids": [7]}"#),
        post("", br#"{"order_id": 7}"#),
    ];
    let steps = "Then NODE_1 has received 2 or more requests for POST /a within 30 seconds
        And NODE_1 has received exactly 1 request for POST /a having /body/order_id = 7 within 100 ms
        And NODE_1 has received exactly 0 requests for POST /a having /body/order_id = 8 within 100 ms";
    assert_after(&requests, steps, 0, &["1 passed"]);
}

#[test]
fn having_selects_the_requests_that_are_counted_and_listed() {
    let sending = [(1, "paid"), (2, "sent"), (3, "paid"), (4, "sent")].map(|(id, kind)| {
        format!(
            "When I send POST /a?id={id} to NODE_1:\n```\n{{\"id\": {id}, \"kind\": \"{kind}\"}}\n```\n"
        )
    });
    let mut steps = sending.concat();
    steps += r#"And I run "echo paid" on NODE_1
        And I record / of the answer as "kind"
        And I restart NODE_1
        Then NODE_1 has received exactly 2 requests for POST /a having /body/kind = {{ kind }} within 100 ms
        And the answer has /body/id = 3
        And the answer has `.requests | map(.body.id)` = [1,3]
        And NODE_1 has received exactly 3 requests for POST /a having /query/id > 1 within 100 ms
        And NODE_1 has received exactly 1 request for POST /a having `.body.id == 2` within 100 ms
        And NODE_1 has received 4 or more requests for POST /a having headers/Host within 1 second
        And NODE_1 has received exactly 0 requests for POST /a having /body/kind matching ^s within 100 ms"#;
    let failure = ["matching ^s; it has received 2", "kind: violation"];
    assert_on_stub(&steps, 1, &failure);
}

#[test]
fn a_wait_with_having_sees_later_requests() {
    let steps = "When I keep sending POST /a?n={{ sequence }} 100 times a second
        Then NODE_1 has received 20 or more requests for POST /a having /query/n > 10 within 30 seconds
        And the answer has `(.requests | length) == .count`
        And the answer has `.requests | all(.query.n | tonumber > 10)`";
    assert_on_stub(steps, 0, &["1 passed"]);
}

#[test]
fn an_unreadable_request_decides_no_count() {
    let requests = [
        post("content-encoding: br\r\n", b"x"),
        post("", br#"{"id": 7}"#),
    ];
    for (amount, id, verdict) in [
        ("exactly 0", 8, "kind: inconclusive"),
        ("exactly 1", 7, "kind: inconclusive"),
        ("2 or more", 7, "kind: inconclusive"),
        ("exactly 0", 7, "kind: violation"),
        ("exactly 3", 7, "kind: violation"),
        ("1 or more", 7, "1 passed"),
        ("2 or less", 7, "1 passed"),
    ] {
        let steps = format!(
            "Then NODE_1 has received 2 or more requests for POST /a within 30 seconds
            And NODE_1 has received {amount} requests for POST /a having /body/id = {id} within 100 ms"
        );
        assert_after(
            &requests,
            &steps,
            (verdict != "1 passed").into(),
            &[verdict],
        );
    }
}

#[test]
fn the_check_refuses_a_count_of_the_next_requests() {
    let steps = format!(
        "{ONE}\nThen PAY has received exactly 1 request for the next POST /a within 1 second"
    );
    assert_steps(
        &with_stub(""),
        &steps,
        2,
        &["applies only to `responds to`"],
    );
}
