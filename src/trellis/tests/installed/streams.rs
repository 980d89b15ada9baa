//! Responses that stay open, and bodies that cannot be decoded.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    net::{TcpListener, TcpStream},
    thread,
};

use super::{assert_steps, with_file};

const EVENTS: &[u8] = b"Content-Type: text/event-stream\r\n\r\nevent: paid\n\nevent: shipp";

/// Runs `steps` on a server WEB that sends `rest` after its status line, and never closes a connection.
#[track_caller]
fn check(rest: &'static [u8], steps: &str, code: i32, parts: &[&str]) {
    check_with_end(rest, None, steps, code, parts);
}

/// A request for `/end` makes the server add `end` to its earlier responses, and close them.
#[track_caller]
fn check_with_end(
    rest: &'static [u8],
    end: Option<&'static [u8]>,
    steps: &str,
    code: i32,
    parts: &[&str],
) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        let mut open: Vec<TcpStream> = Vec::new();
        for mut stream in listener.incoming().take(100).flatten() {
            let mut lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let is_end = lines.next().is_some_and(|it| it.contains("/end"));
            if lines.any(|it| it.is_empty()) {
                if let Some(end) = end.filter(|_| is_end) {
                    for mut earlier in open.drain(..) {
                        let _ = earlier.write_all(end);
                    }
                }
                let _ = stream.write_all(&[b"HTTP/1.1 200 OK\r\n", rest].concat());
                open.push(stream);
            }
        }
        open
    });
    let steps = format!(
        "Given external nodes:\n| node | url |\n| WEB | http://{address} |\nAnd the nodes are ready\n{steps}"
    );
    let file = "image = 'none'\nports.http = 80\nready = ['tcp http']";
    assert_steps(&with_file(file), &steps, code, parts);
}

#[test]
fn a_wait_reads_the_complete_events_of_an_open_stream() {
    let steps = r#"Then WEB answers GET /events with / containing "paid" within 30 seconds
        And WEB answers GET /events with / containing "shipp" within 2 seconds"#;
    let failure = ["at And WEB answers", "event: paid", "kind: violation"];
    check(EVENTS, steps, 1, &failure);
}

#[test]
fn an_open_stream_proves_no_absence() {
    let wait = r#"Then WEB answers GET /events with `contains("paid")` within 30 seconds"#;
    for steps in [
        &format!("{wait}\nAnd the answer does not contain \"lost\""),
        &format!("{wait}\nAnd the answer has / containing \"lost\""),
        r#"Then WEB answers GET /events with `contains("lost") | not` within 1 second"#,
        r#"Then WEB answers GET /events with `[scan("event:")] | length` = 1 within 1 second"#,
    ] {
        check(EVENTS, steps, 1, &["still open", "kind: inconclusive"]);
    }
    let period = r#"When I begin sending GET /events to WEB
        Then the answer arrives within 2 seconds
        And the answer does not contain "lost""#;
    check(EVENTS, period, 0, &[]);
}

#[test]
fn the_answer_after_a_wait_is_the_whole_of_a_stream_that_ends() {
    let steps = r#"Then WEB answers GET /events with / containing "paid" within 30 seconds
        And every node answers GET /end with 200 within 30 seconds
        And the answer contains "shipped"
        And the answer does not contain "lost""#;
    check_with_end(EVENTS, Some(b"ed\n\n"), steps, 0, &[]);
}

#[test]
fn a_stream_that_has_begun_is_an_answer() {
    let steps = "When I begin sending GET /events to WEB\nThen no answer arrives for 30 seconds";
    check(EVENTS, steps, 1, &["200", "kind: violation"]);
    check(b"Content-", &steps.replace("30 seconds", "100 ms"), 0, &[]);
}

#[test]
fn text_that_cannot_be_decoded_does_not_prove_an_absence() {
    const LATIN: &[u8] = b"Connection: close\r\nContent-Length: 4\r\n\r\ncaf\xe9";
    let lacks =
        |text| format!("When I send GET / to WEB\nThen the answer does not contain \"{text}\"");
    check(LATIN, &lacks("café"), 1, &["kind: inconclusive"]);
    check(LATIN, &lacks("tea"), 0, &[]);
}
