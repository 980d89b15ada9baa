//! Which messages of a stream an assertion counts.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    net::{TcpListener, TcpStream},
    thread,
};

use super::{assert_steps, with_file};

const FILE: &str = "image = 'none'
ports.http = 80
ready = ['tcp http']
requests.events = { request = 'GET /events', stream = true }
requests.moved = { request = 'GET /moved', stream = true }";
const INCONCLUSIVE: &str = "kind: inconclusive";
const VIOLATION: &str = "kind: violation";

/// `POST /NAME` publishes an event of that type, except for `/nothing`. A stream begins with
/// `hello`.
///
/// `FEED` in `steps` stands for the request of the stream.
#[track_caller]
fn check(feed: &str, steps: &str, code: i32, parts: &[&str]) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        let mut open: Vec<TcpStream> = Vec::new();
        for mut stream in listener.incoming().take(1_000).flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            let response = match head.first().and_then(|line| line.split([' ', '/']).nth(2)) {
                Some("events") => {
                    "200 OK\r\nContent-Type: text/event-stream\r\n\r\nevent: hello\ndata: 1\n\n"
                }
                Some("moved") => {
                    "307 Moved\r\nLocation: /events\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"
                }
                name => {
                    if let Some(name) = name.filter(|name| *name != "nothing") {
                        for earlier in &mut open {
                            let _ =
                                earlier.write_all(format!("event: {name}\ndata: 1\n\n").as_bytes());
                        }
                    }
                    "204 No Content\r\n\r\n"
                }
            };
            let _ = stream.write_all(format!("HTTP/1.1 {response}").as_bytes());
            if response.starts_with("200") {
                open.push(stream);
            }
        }
    });
    let steps = format!(
        "Given external nodes:\n| node | url |\n| WEB | http://{address} |\nAnd the nodes are ready\n{}",
        steps.replace("FEED", feed)
    );
    assert_steps(&with_file(FILE), &steps, code, parts);
}

const CONNECTED: &str = "WEB answers FEED with /0/event = hello within 30 seconds";
const PAID: &str = r#"WEB answers FEED with `any(.event == "paid")` within"#;
const NEVER_PAID: &str = r#"WEB answers FEED with `all(.event != "paid")`"#;

#[test]
fn a_negative_assertion_cannot_open_its_stream_after_the_action() {
    let late = format!("When I send POST /paid to WEB\nThen for 100 ms, {NEVER_PAID}");
    check(
        "events",
        &late,
        2,
        &["would open the stream events", "I send POST /paid"],
    );
    check(
        "GET /events",
        &late,
        1,
        &["was only opened after", INCONCLUSIVE],
    );
    for assertion in [
        &format!("And for 100 ms, {NEVER_PAID}"),
        "And for 100 ms, no node answers FEED with / containing paid",
        "When I close FEED to WEB\nThen the answer does not contain \"paid\"",
    ] {
        let steps = format!("When I send POST /paid to WEB\nThen {CONNECTED}\n{assertion}");
        check(
            "events",
            &steps,
            1,
            &["was only opened after", INCONCLUSIVE],
        );
    }
    let missed = format!("When I send POST /paid to WEB\nThen {PAID} 2 seconds");
    check("events", &missed, 1, &["was only opened after"]);
}

#[test]
fn a_step_can_subscribe_late_on_purpose() {
    let steps = format!(
        "When I send POST /paid to WEB\nAnd I send FEED to WEB\nThen for 100 ms, {NEVER_PAID}"
    );
    check("events", &steps, 0, &["1 passed"]);
}

#[test]
fn a_wait_needs_a_message_from_its_window() {
    for feed in ["events", "GET /events"] {
        let first =
            format!("And {CONNECTED}\nWhen I send POST /paid to WEB\nThen {PAID} 30 seconds");
        for keyword in ["When", "And"] {
            let old =
                format!("{first}\n{keyword} I send POST /nothing to WEB\nThen {PAID} 3 seconds");
            check(feed, &old, 1, &["already held before", INCONCLUSIVE]);
        }
        let again = format!(
            r#"{first}
            When I send POST /paid to WEB
            Then {PAID} 30 seconds
            And the answer has /0/event = hello
            And WEB answers FEED with `map(select(.event == "paid")) | length` = 2 within 30 seconds"#
        );
        check(feed, &again, 0, &["1 passed"]);
    }
}

#[test]
fn a_forbidden_message_counts_from_the_window_and_a_count_from_the_beginning() {
    let first = format!("And {CONNECTED}\nWhen I send POST /paid to WEB\nThen {PAID} 30 seconds");
    let quiet = format!(
        "{first}
        When I send POST /nothing to WEB
        Then for 100 ms, {NEVER_PAID}
        And for 100 ms, no node answers FEED with / containing paid
        And for 100 ms, WEB answers FEED with `length` = 2"
    );
    check("events", &quiet, 0, &["1 passed"]);
    for rest in [
        format!("And for 30 seconds, {NEVER_PAID}"),
        format!("When I send POST /paid to WEB\nThen for 30 seconds, {NEVER_PAID}"),
        "When I send POST /nothing to WEB\nThen for 30 seconds, WEB answers FEED with `length` < 2"
            .to_owned(),
    ] {
        check(
            "events",
            &format!("{first}\n{rest}"),
            1,
            &["for 30 seconds", VIOLATION],
        );
    }
}

#[test]
fn a_later_action_does_not_hide_a_forbidden_message_that_no_step_has_waited_for() {
    let steps = format!(
        "And {CONNECTED}
        When I send POST /paid to WEB
        And I send POST /shipped to WEB
        Then WEB answers FEED with / containing shipped within 30 seconds"
    );
    for rest in [
        format!("When I send POST /nothing to WEB\nThen for 30 seconds, {NEVER_PAID}"),
        r#"And the answer has `all(.event != "paid")`"#.to_owned(),
    ] {
        check("events", &format!("{steps}\n{rest}"), 1, &[VIOLATION]);
    }
}

#[test]
fn a_wait_for_another_part_of_a_forbidden_message_does_not_excuse_it() {
    for wait in [
        "`length` = 2",
        "/1/data = 1",
        r#"`any(.event != "hello")`"#,
        r#"`any(.event == "paid" or .event == "shipped")`"#,
    ] {
        let steps = format!(
            "And {CONNECTED}
            When I send POST /paid to WEB
            And WEB answers FEED with {wait} within 30 seconds
            And I send POST /nothing to WEB
            Then for 30 seconds, {NEVER_PAID}"
        );
        check(
            "events",
            &steps,
            1,
            &["had already arrived before", VIOLATION],
        );
    }
}

#[test]
fn a_declared_stream_follows_a_redirect() {
    check(
        "moved",
        &format!("When I send FEED to WEB\nThen {CONNECTED}"),
        0,
        &["1 passed"],
    );
}
