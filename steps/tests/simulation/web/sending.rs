//! What a request carries, and requests in the background.

use std::fs;

use super::{READ_CART, check};
use crate::{
    play::{
        Verdict::{Mistake, Pass, Violation},
        play,
    },
    system::Response,
};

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
fn a_cookie_may_have_any_letters() {
    let steps = "Given a cluster of 1 node\nAnd requests keep cookies\nWhen I send POST /login to NODE_1\nAnd I send GET /me to NODE_1";
    let outcome = play(steps, "", |request| {
        let cookie = request.headers.get("cookie");
        match &*request.path {
            "/me" if cookie.is_none_or(|it| it.as_bytes() != "city=Köln".as_bytes()) => {
                Response::new(401, "")
            }
            _ => Response::ok("").with_header("Set-Cookie", "city=Köln"),
        }
    });
    assert_eq!(outcome.verdict, Pass, "{}", outcome.message);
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
        ("I send import to NODE_1", "text/csv", "{{ tea"),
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
