//! Responses that stay open, and bodies that cannot be decoded.

use std::{
    io::{self, BufRead as _, BufReader, Write as _},
    net::{SocketAddr, TcpListener, TcpStream},
    thread,
    time::Duration,
};

use super::{assert_steps, with_file};

const EVENTS: &[u8] =
    b"Content-Type: text/event-stream\r\n\r\nevent: paid\ndata: 7\n\nevent: shipp";
const HEAD: &str = "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream;charset=ISO-8859-1\r\n";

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
    check_at(address, steps, code, parts);
}

/// Runs `steps` on a server WEB that lets `respond` handle each request, with its number.
#[track_caller]
fn check_server(
    respond: impl Fn(usize, TcpStream) + Send + 'static,
    steps: &str,
    code: i32,
    parts: &[&str],
) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        let has_request = |stream: &TcpStream| {
            let mut lines = BufReader::new(stream).lines().map_while(Result::ok);
            lines.any(|it| it.is_empty())
        };
        for (number, stream) in listener
            .incoming()
            .flatten()
            .filter(has_request)
            .enumerate()
        {
            respond(number, stream);
        }
    });
    check_at(address, steps, code, parts);
}

/// Sends `text`, and leaves it to the client to close the connection.
fn send_and_hold(mut stream: TcpStream, text: &str) {
    let _ = stream.write_all(text.as_bytes());
    thread::spawn(move || io::copy(&mut stream, &mut io::sink()));
}

#[track_caller]
fn check_at(address: SocketAddr, steps: &str, code: i32, parts: &[&str]) {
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
    let failure = ["at And WEB answers", "paid: 7", "no complete event"];
    check(EVENTS, steps, 1, &failure);
}

#[test]
fn an_open_stream_proves_no_absence() {
    let wait = r#"Then WEB answers GET /events with `any(.event == "paid")` within 30 seconds"#;
    for steps in [
        &format!("{wait}\nAnd the answer does not contain \"lost\""),
        &format!("{wait}\nAnd the answer has / containing \"lost\""),
        &format!("{wait}\nAnd the answer is:\n```\nevent: paid\ndata: 7\n```"),
        r#"Then WEB answers GET /events with `all(.event != "lost")` within 1 second"#,
    ] {
        check(EVENTS, steps, 1, &["still open", "kind: inconclusive"]);
    }
    let period = r#"When I begin sending GET /events to WEB
        Then the answer arrives within 2 seconds
        And the answer does not contain "lost""#;
    check(EVENTS, period, 0, &[]);
    let lacks = format!("{period}\nAnd the answer has / containing \"lost\"");
    check(EVENTS, &lacks, 1, &["kind: violation"]);
}

#[test]
fn the_answer_after_a_wait_is_the_whole_of_a_stream_that_ends() {
    let steps = r#"Then WEB answers GET /events with / containing "paid" within 30 seconds
        And every node answers GET /end with 200 within 30 seconds
        And the answer contains "shipped"
        And the answer does not contain "lost""#;
    check_with_end(EVENTS, Some(b"ed\ndata: 7\n\n"), steps, 0, &[]);
}

/// Sends `text` to the earlier streams at each request for `/order`. Its other responses are streams that begin with a greeting.
#[track_caller]
fn check_feed(text: &'static str, steps: &str, code: i32, parts: &[&str]) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        let mut open: Vec<TcpStream> = Vec::new();
        for mut stream in listener.incoming().take(1000).flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<_> = lines.take_while(|it| !it.is_empty()).collect();
            if head.first().is_some_and(|it| it.contains("/order")) {
                for earlier in &mut open {
                    let _ = earlier.write_all(text.as_bytes());
                }
                open.retain(|_| !text.contains("last"));
                let _ = stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n");
            } else if write!(stream, "{HEAD}\r\ndata: hello\n\n").is_ok() {
                open.push(stream);
            }
        }
    });
    check_at(address, steps, code, parts);
}

const GREETED: &str = r#"Then WEB answers GET /events with / containing "hello" within 30 seconds"#;

#[test]
fn events_stay_open_from_step_to_step_without_a_declaration() {
    const PAID: &str = "id: 1\nevent: paid\ndata: {\"id\": 7}\n\n";
    for first in [
        GREETED,
        "Then WEB answers GET /events with 200 within 30 seconds",
    ] {
        let steps = format!(
            r#"{first}
            When I send POST /order to WEB
            Then WEB answers GET /events with /1/data/id = 7 within 30 seconds
            When I close GET /events to WEB
            Then the answer has `map(.event)` = ["message", "paid"]
            And the answer does not contain "lost"
            And WEB answers GET /events with `length` = 1 within 30 seconds"#
        );
        check_feed(PAID, &steps, 0, &[]);
    }
    let absence = format!(
        r#"{GREETED}
        When I send POST /order to WEB
        Then for 30 seconds, WEB answers GET /events with `all(.event != "paid")`"#
    );
    check_feed(PAID, &absence, 1, &["kind: violation"]);
    let in_background = r#"When I begin sending GET /events to WEB
        Then WEB answers GET /events with / containing "hello" within 30 seconds
        When I send POST /order to WEB
        Then for 30 seconds, WEB answers GET /events with `all(.id != 1)`
        And the answer arrives within 1 second"#;
    check_feed(PAID, in_background, 1, &["at Then for", "kind: violation"]);
    for claim in [
        r#"WEB answers GET /events with / containing "paid" within 1 second"#,
        r#"for 1 second, WEB answers GET /events with `all(.event != "paid")`"#,
    ] {
        let other_user = format!(
            "{GREETED}
            When I send POST /order to WEB
            And requests carry these headers:
              | header | value |
              | x-user | bob   |
            Then {claim}"
        );
        let failure = ["this is a new connection", "kind: inconclusive"];
        check_feed(PAID, &other_user, 1, &failure);
    }
}

#[test]
fn the_last_events_of_a_stream_that_ends_between_steps_are_read_once() {
    let steps = format!(
        r#"{GREETED}
        When I send POST /order to WEB
        Then WEB answers GET /events with / containing "last" within 30 seconds
        And the answer does not contain "lost"
        And WEB answers GET /events with `length` = 1 within 30 seconds"#
    );
    check_feed("data: last\n\n", &steps, 0, &[]);
}

#[test]
fn a_filter_for_a_text_proves_no_absence_from_a_list() {
    let steps = r#"When I begin sending GET /events to WEB
        Then the answer arrives within 1 second
        And the answer has `contains("paid") | not`"#;
    check(EVENTS, steps, 1, &["cannot look for a string in an array"]);
}

#[test]
fn a_stream_that_has_begun_is_an_answer() {
    let steps = "When I begin sending GET /events to WEB\nThen no answer arrives for 30 seconds";
    check(EVENTS, steps, 1, &["200", "kind: violation"]);
    check(b"Content-", &steps.replace("30 seconds", "100 ms"), 0, &[]);
}

#[test]
fn a_claim_does_not_depend_on_the_spelling_of_events() {
    const BODY: &str = "\u{feff}event:paid\rdata:{\"name\":\r\ndata:\"Ren\\u00e9e Müller\"}\r\n\r\n\
        : event: lost\n\nevent: lost\n\ndata: event: lost\n\nevent: lost\ndata: 7\n";
    let steps = r#"Then WEB answers GET /events with / containing "Renée Müller" within 30 seconds
        When I begin sending GET /events to WEB
        Then the answer arrives within 2 seconds
        And the answer contains "event: paid"
        And the answer contains "event:paid"
        And the answer contains "Renée"
        And the answer has / containing "Renée"
        And the answer has `map(.event)` = ["paid", "message"]
        And the answer does not contain "event: lost"
        And the answer does not contain "Renée""#;
    let failure = ["not to contain \"Renée\"", "kind: violation"];
    let open = |_, stream| send_and_hold(stream, &format!("{HEAD}\r\n{BODY}"));
    check_server(open, steps, 1, &failure);
    let ended = |_, mut stream: TcpStream| drop(write!(stream, "{HEAD}\r\n{BODY}"));
    check_server(ended, steps, 1, &failure);
}

#[test]
fn an_error_without_events_keeps_its_body() {
    let error = |_, mut stream: TcpStream| {
        let head = HEAD.replace("200 OK", "401 Unauthorized");
        drop(write!(stream, "{head}\r\n{{\"error\": \"expired\"}}"));
    };
    let steps =
        "When I send GET /events to WEB, expecting 401\nThen the answer has /error = expired";
    check_server(error, steps, 0, &[]);
}

/// A head, and `count` numbered events.
fn numbered(count: usize) -> String {
    let events: Vec<_> = (0..count)
        .map(|it| format!("data: order {it};\n\n"))
        .collect();
    format!("{HEAD}\r\n{}", events.concat())
}

#[test]
fn a_wait_searches_across_its_polls_and_keeps_all_events() {
    let late = |_, mut stream: TcpStream| {
        let _ = stream.write_all(numbered(1000).as_bytes());
        thread::sleep(Duration::from_secs(1));
        send_and_hold(stream, "data: end\n\n");
    };
    let steps = r#"Then WEB answers GET /events with / containing "999;\n\ndata: end" within 30 seconds
        And the answer contains "order 0;""#;
    check_server(late, steps, 0, &[]);
}

#[test]
fn a_failed_wait_shows_the_last_events() {
    let steps = r#"Then WEB answers GET /events with / containing "lost" within 3 seconds"#;
    let open = |_, stream| send_and_hold(stream, &numbered(1000));
    check_server(open, steps, 1, &["999;", "kind: violation"]);
}

#[test]
fn a_stream_beyond_the_limit_ends_a_wait_and_is_not_opened_again() {
    let flood = |number, stream| {
        let data = match number {
            0 => format!("data: {}\n\n", "x".repeat(1 << 16)).repeat(1 << 8),
            _ => "data: paid\n\n".to_owned(),
        };
        send_and_hold(stream, &format!("{HEAD}\r\n{data}"));
    };
    let steps = r#"Then WEB answers GET /events with / containing "paid" within 60 seconds"#;
    let failure = ["WEB; expected", "16 MiB", "kind: inconclusive"];
    check_server(flood, steps, 1, &failure);
}

#[test]
fn a_wait_repeats_a_stream_that_stays_open_with_an_error_status() {
    let starting = |number, stream| match number {
        0 => send_and_hold(
            stream,
            &format!("{}\r\n", HEAD.replace("200 OK", "503 Busy")),
        ),
        _ => send_and_hold(stream, &numbered(1)),
    };
    for expected in ["/ containing \"order\"", "200"] {
        let steps = format!("Then WEB answers GET /events with {expected} within 20 seconds");
        check_server(starting, &steps, 0, &[]);
    }
}

#[test]
fn complete_events_outlive_a_broken_connection() {
    let broken = |number, mut stream: TcpStream| {
        if number == 0 {
            let chunk = "Transfer-Encoding: chunked\r\n\r\nc\r\ndata: paid\n\n\r\n";
            drop(stream.write_all(format!("{HEAD}{chunk}").as_bytes()));
        }
    };
    for first in [
        r#"Then WEB answers GET /events with / containing "paid" within 20 seconds"#,
        "When I begin sending GET /events to WEB\nThen the request ends within 20 seconds",
    ] {
        let steps = format!(
            "{first}\nAnd the answer contains \"paid\"\nAnd the answer does not contain \"lost\""
        );
        let failure = [
            "at And the answer does not",
            "cut off",
            "kind: inconclusive",
        ];
        check_server(broken, &steps, 1, &failure);
    }
}

#[test]
fn text_that_cannot_be_decoded_does_not_prove_an_absence() {
    const LATIN: &[u8] = b"Connection: close\r\nContent-Length: 4\r\n\r\ncaf\xe9";
    let lacks =
        |text| format!("When I send GET / to WEB\nThen the answer does not contain \"{text}\"");
    check(
        LATIN,
        &lacks("tea"),
        1,
        &["not valid UTF-8", "kind: inconclusive"],
    );
    check(LATIN, &lacks("caf"), 1, &["kind: violation"]);
}

#[test]
fn markup_is_decoded_by_the_encoding_that_it_names() {
    const PAGE: &[u8] =
        b"Content-Length: 44\r\n\r\n<html><meta charset='iso-8859-1'>caf\xe9</html>";
    const XML: &[u8] = b"Content-Length: 36\r\n\r\n<?xml encoding='latin1'?><a>caf\xe9</a>";
    const ARCHIVE: &[u8] = b"Content-Length: 29\r\n\r\nPK\x03\x04<meta charset='latin1'>\xe9\x00";
    let lacks_tea = "When I send GET / to WEB\nThen the answer does not contain \"tea\"";
    let steps = format!("{lacks_tea}\nAnd the answer contains \"café\"");
    check(PAGE, &steps, 0, &["1 passed"]);
    check(XML, &steps, 0, &["1 passed"]);
    check(ARCHIVE, lacks_tea, 1, &["kind: inconclusive"]);
}
