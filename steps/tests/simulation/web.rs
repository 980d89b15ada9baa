//! The steps for a web service: values of a response, waits, cookies, bodies, and requests in the background.

use std::{fs, time::Duration};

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
            .with_header("X-Total", 3),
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
fn a_recorded_link_is_polled_and_its_response_is_kept() {
    let steps = r#"When I send POST /cart to NODE_1
        And I record the header "location" of the answer as "job"
        Then NODE_2 answers GET {{ job }} with /state = done within 5 seconds
        And the answer has /result = 5"#;
    check("", steps, Violation, "it is 4");
}

#[test]
fn a_parameter_with_a_colon_can_follow_a_recorded_link() {
    let steps = r#"When I send POST /cart to NODE_1
        And I record the header "location" of the answer as "job"
        And I send PUT {{ job }}0?digest=sha256:5f to NODE_1
        Then the answer has /body"#;
    check("", steps, Pass, "");
}

#[test]
fn a_slice_of_a_recorded_value_is_inserted() {
    for (claim, verdict) in [
        (r#"contains "{{ sku[:2] }}""#, Pass),
        (r#"contains "{{ (sku | lower)[1:][:id] }}""#, Pass),
        (r#"does not contain "{{ sku[:2] }}""#, Violation),
        (r#"does not contain "{{ sku[::-1] }}""#, Pass),
    ] {
        let record = r#"And I record /items/1/sku of the answer as "sku""#;
        let steps = format!("{READ_CART}\n{record}\nThen the answer {claim}");
        check("", &steps, verdict, "");
    }
}

#[test]
fn cookies_are_kept_on_request_by_their_path_and_age() {
    let login = "When I send POST /login to NODE_1";
    check("", login, Violation, "401");
    for (step, path, cookie) in [
        (
            "NODE_2 answers GET /private with 200 within 1 second",
            "/admin/users",
            "admin=2; id=1",
        ),
        (
            "I keep sending GET /private 5 times a second",
            "/administrator",
            "id=1",
        ),
        ("I send POST /demote to NODE_1", "/admin", "id=1"),
        ("I send POST /logout to NODE_1", "/admin", "admin=2"),
        ("requests keep cookies", "/admin", ""),
    ] {
        let steps = format!(
            "And requests keep cookies\n{login}\nAnd {step}\nAnd I send GET {path} to NODE_2\nThen the answer has /cookie = {cookie:?}"
        );
        check("", &steps, Pass, "");
    }
}

#[test]
fn a_body_is_a_text_a_form_or_a_file() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("stock.csv");
    fs::write(&file, "{{ tea").unwrap();
    let file = file.display();
    let app = format!(
        "requests.import = {{ request = 'POST /', body = {{ from = '{file}' }} }}\nphrases.'I post:' = ['I send POST / to NODE_1:']"
    );
    let upload = format!("I post:\n| field | value |\n| f | file({file}) |");
    for (step, media_type, body) in [
        (
            "I post:\n```json\n[{{ id }}]\n```",
            "application/json",
            "[7]",
        ),
        (
            "I post:\n```application/x-www-form-urlencoded\nn={{ note }}\n```",
            "form-urlencoded",
            "n=a%22%20%60b%60%20%26c",
        ),
        (
            "I post:\n| field | value |\n| a&b | 1+1 |\n| id | {{ id }} |",
            "form-urlencoded",
            "a%26b=1%2B1&id=7",
        ),
        (
            &upload,
            "boundary=",
            "name=\"f\"; filename=\"stock.csv\"\r\nContent-Type: text/csv\r\n\r\n{{ tea\r\n--",
        ),
        ("I send import to NODE_1", "application/json", "{{ tea"),
    ] {
        let steps = format!(
            "{READ_CART}\nAnd {step}\nThen the answer has /type containing {media_type}\nAnd the answer has /body containing {body:?}"
        );
        check(&app, &steps, Pass, "");
    }
}

#[test]
fn requests_in_the_background_are_awaited_in_their_order() {
    let begin = "When I begin sending POST /slow to NODE_1
        And I begin sending POST /broken to NODE_2
        Then no answer arrives for 30 seconds";
    let first = "the answer arrives within 11 seconds\nAnd the answer is \"late\"";
    for (steps, verdict, text) in [
        (
            format!("{first}\nAnd the answer arrives within 1 second, expecting 500"),
            Pass,
            "",
        ),
        (
            format!(
                "{first}\nAnd the request ends within 1 second\nAnd the answer has status = 500"
            ),
            Pass,
            "",
        ),
        (
            format!("{first}\nAnd the answer arrives within 1 second"),
            Violation,
            "expected a success, but NODE_2 answered POST /broken with 500",
        ),
        (
            first.to_owned(),
            Mistake,
            "no step has awaited POST /broken",
        ),
        (
            "the request ends within 5 seconds".to_owned(),
            Violation,
            "no answer for",
        ),
        (
            "no answer arrives for 11 seconds".to_owned(),
            Violation,
            "ended with 200",
        ),
        ("the answer has /id".to_owned(), Mistake, "no answer yet"),
    ] {
        check(
            "",
            &format!("{READ_CART}\n{begin}\nAnd {steps}"),
            verdict,
            text,
        );
    }
}

#[test]
fn a_misspelt_name_in_the_filter_of_a_named_request_proves_no_absence() {
    let steps = format!("{READ_CART}\nAnd I send noted to NODE_1\nThen the answer has / = false");
    for (name, verdict, text) in [
        ("note", Violation, "it is true"),
        ("ntoe", Mistake, "\"ntoe\""),
        ("ntoe.text", Mistake, "\"ntoe\""),
    ] {
        let app = format!(r#"requests.noted = 'GET /cart | .note == "{{{{ {name} }}}}"'"#);
        check(&app, &steps, verdict, text);
    }
    let late = r#"requests.noted = 'GET /cart | .note == "{{ later }}"'"#;
    let steps_and_late = format!("{steps}\nWhen I record / of the answer as \"later\"");
    check(late, &steps_and_late, Mistake, "is recorded too late");
    let bare = r#"requests.noted = 'GET /cart | .id != ("{{ id }}" | tonumber)'"#;
    check(bare, &steps, Pass, "");
    let raw = r#"requests.noted = 'GET /cart | "{% raw %}{{ a }}{% endraw %}" | length != 7'"#;
    check(raw, &steps, Pass, "");
}

#[test]
fn other_braces_in_such_a_filter_are_text_with_a_note() {
    let app = r#"requests.rendered = 'GET /page | contains("{{ customer }}") | not'"#;
    let steps = "Given a cluster of 1 node
        When I send rendered to NODE_1
        Then the answer has / = true";
    for (page, verdict) in [("\"Ann\"", Pass), ("\"{{ customer }}\"", Violation)] {
        let outcome = play(steps, app, move |_| Response::ok(page));
        assert_eq!(outcome.verdict, verdict, "{}", outcome.message);
        assert!(outcome.events.iter().any(|it| it.contains("is plain text")));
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
fn a_service_that_takes_only_json_fails_a_doc_string_of_another_type() {
    for (media_type, verdict) in [("", Pass), ("json", Pass), ("text/csv", Violation)] {
        let steps = format!(
            "Given a cluster of 1 node\nWhen I send POST / to NODE_1:\n```{media_type}\n1\n```"
        );
        let outcome = play(&steps, "", |request| {
            let sent = request.headers.get("content-type");
            let is_json = sent.is_none_or(|it| it == "application/json");
            Response::new(if is_json { 200 } else { 415 }, "")
        });
        assert_eq!(outcome.verdict, verdict, "{}", outcome.message);
    }
}

#[test]
fn a_header_overrules_the_media_type_of_a_doc_string() {
    let steps = "And requests carry these headers:
        | header       | value      |
        | Content-Type | text/plain |
        When I send POST / to NODE_1:
        ```application/x-www-form-urlencoded
        a=1
        ```
        Then the answer has /type = text/plain";
    check("", steps, Pass, "");
}

#[test]
fn the_name_of_a_watch_or_a_request_records_its_body() {
    for (path, value, expected) in [
        ("/cart", "status", "/ = {{ it }}"),
        ("/cart", "status/id", "/id = {{ it }}"),
        ("/cart", "status`.`", "status = {{ it }}"),
        ("/stuck", "status", "status = {{ it }}"),
    ] {
        let steps = format!(
            "When I send GET {path} to NODE_1
            And I record {value} of the answer as \"it\"
            Then the answer has {expected}"
        );
        check("watch.status = 'GET /cart'", &steps, Pass, "");
        check("requests.status = 'GET /cart'", &steps, Pass, "");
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
