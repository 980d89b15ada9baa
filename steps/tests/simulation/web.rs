//! The steps for a web service: values of a response, and waits for them.

mod arguments;
mod cells;
mod recorded;
mod sending;

use std::time::Duration;

use serde_json::json;

use crate::{
    play::{
        Verdict::{self, Inconclusive, Mistake, Pass, Violation},
        play,
    },
    system::{Request, Response},
};

const CART: &str = r#"{"id": 7, "paid": false, "note": "a\" `b` &c", "items": [{"sku": "tea", "count": 2}, {"sku": "jam", "count": 1}]}"#;
const READ_CART: &str = r#"When I send GET /cart to NODE_1
    And I record /id of the answer as "id"
    And I record /note of the answer as "note""#;

/// Plays `steps` on two nodes of a service. The first line of a failure must have `text`.
#[track_caller]
fn check(app: &str, steps: &str, verdict: Verdict, text: &str) {
    let mut polls = 0;
    let outcome = play(
        &format!("Given a cluster of 2 nodes\n{steps}"),
        app,
        move |request| {
            polls += usize::from(request.path == "/jobs/7");
            respond(request, polls)
        },
    );
    let message = &outcome.message;
    assert_eq!(outcome.verdict, verdict, "{steps}\n{message}");
    let lines = if verdict == Mistake { usize::MAX } else { 1 };
    assert!(
        message.split('\n').take(lines).any(|it| it.contains(text)),
        "{steps}\n{message}"
    );
}

fn respond(request: &Request, polls: usize) -> Response {
    let header = |name| {
        request
            .headers
            .get(name)
            .map_or("", |it| it.to_str().unwrap())
    };
    match &*request.path {
        "/cart" => Response::new(201, CART)
            .with_header("Location", "https://shop.invalid/jobs/7")
            .with_header("Vary", "Accept")
            .with_header("Vary", "Origin")
            .with_header("X-Total", 3)
            .with_header("Remaining", 41),
        "/jobs/7" if polls < 3 => Response::new(404, "not yet"),
        "/jobs/7" if polls > 5 => Response::ok(r#"{"state": "done", "result": 4}"#),
        "/jobs/7" | "/stuck" => Response::ok(r#"{"state": "queued"}"#),
        "/node" => Response::ok(request.node),
        "/broken" => Response::new(500, r#"{"state": "done"}"#),
        "/error" => Response::ok(r#"{"error": "no disk"}"#),
        "/slow" => Response::ok("late").after(Duration::from_secs(40)),
        "/login" => Response::new(307, "")
            .with_header("Location", "/private")
            .with_header("Set-Cookie", "id=1; Path=/; Secure; Domain=shop.invalid")
            .with_header("Set-Cookie", "admin=2; Path=/admin; Max-Age=60"),
        "/demote" => Response::ok("").with_header("Set-Cookie", "admin=2; Path=/admin; Max-Age=0"),
        "/logout" => {
            Response::ok("").with_header("Set-Cookie", "id=; Expires=Thu, 01 Jan 1970 00:00:00 GMT")
        }
        "/private" if header("cookie") != "id=1" => Response::new(401, ""),
        _ => Response::ok(
            json!({"cookie": header("cookie"), "type": header("content-type"), "body": request.body}),
        ),
    }
}

#[test]
fn conditions_read_the_status_the_headers_and_the_body() {
    for (condition, verdict, text) in [
        ("status = 201", Pass, ""),
        ("status = 200", Violation, "status = 200; it is 201"),
        ("status = paid", Mistake, "/status"),
        ("headers/X-Total = 3", Pass, ""),
        ("headers/vary containing Origin", Pass, ""),
        (
            "headers/vary = Origin",
            Violation,
            "it is \"Accept, Origin\"",
        ),
        ("headers/x-total != 3", Violation, "it is 3"),
        ("headers`has(\"etag\")` = false", Pass, ""),
        ("headers`has(\"ETag\")` = false", Pass, ""),
        ("headers`has(\"X-Total\")` = false", Violation, "it is true"),
        ("headers`.Vary == .vary and .Vary != null`", Pass, ""),
        (
            "headers`keys | any(startswith(\"X-\"))` = false",
            Inconclusive,
            "write \"x-\"",
        ),
        (
            "headers`keys | any(startswith(\"x-\"))` = false",
            Violation,
            "it is true",
        ),
        (
            "headers`keys | any(startswith(\"Proxy-\"))` = false",
            Pass,
            "",
        ),
        (
            r#"headers`keys | any(startswith("X-") and endswith("-Total"))` = false"#,
            Inconclusive,
            r#"write "x-" and "-total""#,
        ),
        (
            r#"headers`keys | any(startswith("X-") and endswith("-Total") and . != "T")` = false"#,
            Inconclusive,
            "in lower case",
        ),
        (
            r#"headers`keys | any(startswith("X-") and endswith("-Type"))` = false"#,
            Pass,
            "",
        ),
        ("headers`any(.[]; . == \"Total\")` = false", Pass, ""),
        ("body/items/0/count = {{ id - 5 }}", Pass, ""),
        ("`.items | length` = 3", Violation, "= 3; it is 2"),
        ("`.note == {{ note }}`", Pass, ""),
        ("/id = {{ ib + 1 }}", Mistake, "known: id, note"),
        ("`.paid`", Violation, "it is false"),
        ("`.items | map(select(.count > 2))`", Violation, "it is []"),
        ("`all(.items[]; .amount < 1)`", Inconclusive, ".amount"),
        ("`lenth` = 1", Mistake, "lenth"),
    ] {
        check(
            "",
            &format!("{READ_CART}\nThen the answer has {condition}"),
            verdict,
            text,
        );
    }
}

#[test]
fn only_a_step_about_an_error_reads_it() {
    for (condition, verdict) in [
        ("status = 200", Violation),
        ("`has(\"password\")` = false", Violation),
        ("`.error | length` = 7", Pass),
    ] {
        check(
            "error = '.error'",
            &format!("When I send GET /error to NODE_1\nThen the answer has {condition}"),
            verdict,
            "",
        );
    }
}

#[test]
fn a_filter_stands_for_the_pointer_of_a_watch_or_a_probe() {
    let app = "watch.items = 'GET /cart | .items'\nready = ['GET /cart has `.items | length` = 2']";
    for (step, verdict) in [
        ("every node has items`map(.count) | add` = 3", Pass),
        ("every node has `length > 2`", Violation),
        ("no node has `any(.amount > 1)`", Inconclusive),
        ("I record `length > 2` of NODE_1 as \"many\"", Pass),
    ] {
        check(app, &format!("* {step}"), verdict, "");
    }
}

#[test]
fn a_comparison_of_json_shows_the_first_difference() {
    for (verb, expected, verdict, text) in [
        (
            "includes",
            r#"{"id": {{ id }}, "items": [{"count": 2.0}, {}]}"#,
            Pass,
            "",
        ),
        (
            "includes",
            r#"{"items": [{}, {"count": 5}]}"#,
            Violation,
            "/items/1/count of the answer to be 5; it is 1",
        ),
        (
            "includes",
            r#"{"items": []}"#,
            Violation,
            "to be 0; it is 2",
        ),
        (
            "includes",
            r#"{"coupon": null}"#,
            Violation,
            "null; it is missing",
        ),
        ("includes", "{}", Mistake, "every object"),
        ("is", r#"{"id": 7}"#, Violation, "to be missing"),
    ] {
        check(
            "",
            &format!("{READ_CART}\nThen the answer {verb}:\n```\n{expected}\n```"),
            verdict,
            text,
        );
    }
}

#[test]
fn a_wait_judges_the_content_of_responses() {
    let app = r#"[requests]
        done = 'GET /jobs/{{ id }} | .state == "done"'
        stuck = 'GET /stuck | .state == "done"'
        other = 'GET /jobs/{{ job }}'"#;
    for (claim, verdict, text) in [
        (
            "NODE_1 answers GET /cart with `.items[] | select(.count > 2)`",
            Violation,
            "missing",
        ),
        ("NODE_1 answers done with 200", Pass, ""),
        (
            "NODE_1 answers stuck with 200",
            Violation,
            "the filter gives false",
        ),
        ("NODE_1 answers other with 200", Mistake, "\"job\""),
        (
            "every node answers GET /jobs/7 with `.result` > 3",
            Pass,
            "",
        ),
        (
            "every node answers GET /node with / = 0",
            Violation,
            "NODE_2: / is 1",
        ),
        (
            "NODE_1 answers GET /stuck with /state = done",
            Violation,
            "/state is \"queued\"",
        ),
        (
            "NODE_1 answers GET /stuck with /stat != done",
            Inconclusive,
            "spelling",
        ),
        (
            "NODE_1 answers GET /stuck with `.stat != \"queued\"`",
            Inconclusive,
            "spelling",
        ),
        (
            "NODE_1 answers GET /broken with /state = done",
            Violation,
            "500",
        ),
        ("NODE_1 answers GET /broken with status >= 500", Pass, ""),
        (
            "exactly 0 nodes answer GET /broken with /state",
            Inconclusive,
            "500",
        ),
        (
            "NODE_1 answers GET /error with `.jobs // [] | length` = 0",
            Inconclusive,
            "no disk",
        ),
        (
            "NODE_1 answers GET /error with /error containing disk",
            Pass,
            "",
        ),
        (
            "NODE_1 answers POST /cart with /id",
            Mistake,
            "cannot be repeated",
        ),
    ] {
        check(
            app,
            &format!("{READ_CART}\nThen {claim} within 2 seconds"),
            verdict,
            text,
        );
    }
}

#[test]
fn a_text_is_found_although_json_escapes_it_or_a_filter_selects_it() {
    for (claim, verdict) in [
        (r#"Then the answer contains "{{ note }}""#, Pass),
        (
            r#"Then the answer does not contain "{{ note }}""#,
            Violation,
        ),
        (r#"Then the answer does not contain "{{ note }}!""#, Pass),
        ("And I send sku to NODE_1\nThen the answer is \"tea\"", Pass),
        (
            "And I send sku to NODE_1\nThen the answer is \"jam\"",
            Violation,
        ),
    ] {
        let app = "requests.sku = 'GET /cart | .items[0].sku'";
        check(app, &format!("{READ_CART}\n{claim}"), verdict, "");
    }
}

#[test]
fn a_search_among_the_keys_of_an_object_says_so() {
    let steps = "Given a cluster of 1 node
        When I send GET /stuck to NODE_1
        Then the answer has / containing queued";
    let outcome = play(steps, "", |request| respond(request, 0));
    assert!(outcome.message.contains("a whole key"), "{outcome:?}");
}
