//! Streams that stay open from step to step: WebSockets, commands and responses.

use std::{
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpListener, TcpStream},
    thread,
};

use test_support::machine::has;
use tokio_tungstenite::tungstenite::{Message, accept, protocol::CloseFrame};

use super::{assert_steps, trellis, with_file};

const FILE: &str = r#"image = 'none'
ports.http = 80
ready = ['tcp http']
[requests]
greets = { request = "ws /echo", body = '{"user": "{{ node.name }}"}' }
cat = { request = "run cat", stream = true }
crashes = { request = "run sh -c 'echo 1; read line; echo broken >&2; exit 3'", stream = true }
floods = { request = "run cat /dev/zero", stream = true }
events = { request = "GET /events", stream = true }
lines = { request = "GET /lines", stream = true }
hangs = "run sh -c 'echo parcel; exec sleep 1000'"
"#;
const VIOLATION: &str = "kind: violation";
const INCONCLUSIVE: &str = "kind: inconclusive";

/// A WebSocket at `/echo` returns each message, and closes after `bye`. That at `/greets` sends a message of its own first.
fn serve(mut stream: TcpStream) {
    let mut head = [0; 1_000];
    let length = stream.peek(&mut head).unwrap_or_default();
    let response = match String::from_utf8_lossy(&head[..length]).split(' ').nth(1) {
        Some("/echo") => {
            let mut socket = accept(stream).unwrap();
            while let Ok(message @ Message::Text(_)) = socket.read() {
                socket.send(message.clone()).unwrap();
                if message == Message::text("bye") {
                    let reason = "bye".into();
                    socket
                        .close(Some(CloseFrame {
                            code: 4401.into(),
                            reason,
                        }))
                        .unwrap();
                }
            }
            return;
        }
        Some("/kinds") => {
            let mut socket = accept(stream).unwrap();
            while let Ok(message @ (Message::Text(_) | Message::Binary(_))) = socket.read() {
                let kind = if message.is_binary() {
                    "binary"
                } else {
                    "text"
                };
                let reply = format!(r#"{{"{kind}": {:?}}}"#, &message.into_data()[..]);
                socket.send(Message::text(reply)).unwrap();
            }
            return;
        }
        Some("/quotes") => {
            let mut socket = accept(stream).unwrap();
            let quote = format!("{:?}", [[0; 1]; 100]);
            for _ in 0..3_000 {
                socket.send(Message::text(&quote)).unwrap();
            }
            socket.send(Message::binary(vec![0xff])).unwrap();
            socket.send(Message::text("closed")).unwrap();
            let _ = socket.read();
            return;
        }
        Some(path @ ("/greets" | "/silent")) => {
            let mut socket = accept(stream).unwrap();
            let mut next = Message::text(r#"{"hello": true}"#);
            while path == "/silent" || socket.send(next).is_ok() {
                let Ok(message @ (Message::Text(_) | Message::Ping(_))) = socket.read() else {
                    break;
                };
                next = message;
            }
            return;
        }
        Some("/events") => {
            "200 OK\r\nContent-Type: text/event-stream\r\n\r\nevent: paid\ndata: {\"id\": 7}\n\n"
        }
        Some("/lines") => "200 OK\r\n\r\n{\"id\": 7}\nplain\n",
        Some("/page") => "200 OK\r\nContent-Length: 0\r\n\r\n",
        _ => "401 No\r\nContent-Length: 0\r\n\r\n",
    };
    let _ = write!(stream, "HTTP/1.1 {response}");
    let _ = stream.read_to_end(&mut Vec::new());
}

/// `SEND request: text` in `steps` stands for a step with a doc string.
pub(super) fn steps_of(steps: &[&str]) -> String {
    let lines = steps.iter().map(|step| {
        match step
            .strip_prefix("SEND ")
            .and_then(|it| it.split_once(": "))
        {
            Some((request, body)) => {
                format!("\n* I send {request} to WEB:\n\"\"\"\n{body}\n\"\"\"")
            }
            None => format!("\n* {step}"),
        }
    });
    lines.collect::<Vec<_>>().concat()
}

#[track_caller]
fn check(steps: &[&str], code: i32, parts: &[&str]) {
    check_with(FILE, steps, code, parts);
}

#[track_caller]
fn check_with(file: &str, steps: &[&str], code: i32, parts: &[&str]) {
    assert_steps(&with_file(file), &on_new_server(steps), code, parts);
}

fn on_new_server(steps: &[&str]) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for stream in listener.incoming().take(1_000).flatten() {
            thread::spawn(|| serve(stream));
        }
    });
    on_server(address, steps)
}

fn on_server(address: SocketAddr, steps: &[&str]) -> String {
    format!(
        "Given external nodes:\n| node | url |\n| WEB | http://{address} |\nAnd the nodes are ready{}",
        steps_of(steps)
    )
}

#[test]
fn a_conversation_has_one_connection() {
    for stream in ["ws /echo", "cat"] {
        let steps = [
            format!("SEND {stream}: {{\n\"state\": \"paid\"\n}}"),
            format!("WEB answers {stream} with /0/state = paid within 30 seconds"),
            format!("SEND {stream}: shipped"),
            format!("WEB answers {stream} with / containing ship within 30 seconds"),
            r#"the answer has / = [{"state": "paid"}, "shipped"]"#.to_owned(),
            format!("for 500 ms, WEB answers {stream} with `length` = 2"),
            format!("I close {stream} to WEB"),
            r#"the answer does not contain "declined""#.to_owned(),
            format!("SEND {stream}: again"),
            format!(r#"WEB answers {stream} with / = ["again"] within 30 seconds"#),
        ];
        check(&steps.each_ref().map(String::as_str), 0, &["1 passed"]);
    }
}

#[test]
fn the_body_of_a_websocket_is_sent_once_and_a_response_can_be_a_stream() {
    let steps = [
        "SEND ws /echo: bye",
        "WEB answers ws /echo with status = 4401 within 30 seconds",
        "WEB answers greets with /0/user = WEB within 30 seconds",
        "I send greets to WEB",
        "for 500 ms, WEB answers greets with `length` = 1",
        r#"WEB answers events with `[.[0].event, .[0].data.id]` = ["paid", 7] within 30 seconds"#,
        r#"WEB answers lines with / = [{"id": 7}, "plain"] within 30 seconds"#,
    ];
    check(&steps, 0, &["1 passed"]);
}

#[test]
fn a_doc_string_or_a_file_can_be_a_binary_message() {
    let send =
        |media_type, text| format!("I send ws /kinds to WEB:\n\"\"\"{media_type}\n{text}\n\"\"\"");
    let steps = [
        &send("", "A"),
        &send("application/octet-stream", "A"),
        &send("application/x-protobuf;base64", "/wA="),
        "WEB answers ws /kinds with `. == [{text: [65]}, {binary: [65]}, {binary: [255, 0]}]` within 30 seconds",
    ];
    check(&steps, 0, &["1 passed"]);
    check(
        &[&send("application/octet-stream;base64", "?")],
        1,
        &["not valid Base64", "kind: mistake"],
    );

    let trellis = with_file(&format!(
        "{FILE}file = {{ request = 'ws /kinds', body = {{ from = 'a.bin' }} }}"
    ));
    trellis.write("apps/a.bin", "A");
    let steps = ["WEB answers file with /0/binary = [65] within 30 seconds"];
    assert_steps(&trellis, &on_new_server(&steps), 0, &["1 passed"]);
}

#[test]
fn the_limits_of_json_apply_to_each_message_and_a_binary_one_hides_no_other() {
    let steps = [
        "WEB answers ws /quotes with / containing closed within 60 seconds",
        r#"WEB answers ws /quotes with `any(. == "closed")` within 60 seconds"#,
        "the answer has /3001 = closed",
        "the answer has /2999/99/0 = 0",
    ];
    check(&steps, 0, &["1 passed"]);
}

#[test]
fn the_close_of_a_node_is_confirmed() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let server = thread::spawn(move || {
        let mut sockets = listener
            .incoming()
            .take(100)
            .flatten()
            .filter_map(|it| accept(it).ok());
        let mut socket = sockets.next().unwrap();
        let frame = CloseFrame {
            code: 1000.into(),
            reason: "".into(),
        };
        socket.close(Some(frame)).unwrap();
        socket.read().is_ok_and(|reply| reply.is_close())
    });
    let steps = on_server(address, &["I send ws / to WEB, expecting 1000"]);
    assert_steps(&with_file(FILE), &steps, 0, &["1 passed"]);
    assert!(server.join().unwrap());
}

#[test]
fn a_step_that_expects_a_close_code_waits_for_it() {
    let bye = "I send ws /echo to WEB, expecting 4401:\n\"\"\"\nbye\n\"\"\"";
    check(&[bye, "the answer has /0 = bye"], 0, &["1 passed"]);
    let other = bye.replace("4401", "4403");
    check(&[&other], 1, &["4401", VIOLATION]);
}

#[test]
fn later_steps_need_not_repeat_the_body_of_a_stream() {
    let file = format!("{FILE}chat = {{ request = 'POST /lines', stream = true }}");
    let steps = [
        "SEND chat: hello",
        "I close chat to WEB",
        "SEND chat: again",
        "WEB answers chat with /0/id = 7 within 30 seconds",
        "I close chat to WEB",
    ];
    check_with(&file, &steps, 0, &["1 passed"]);
}

#[test]
fn a_failure_shows_the_last_messages() {
    let seen = "WEB answers ws /echo with / containing parcel within 30 seconds";
    for claim in [
        r#"WEB answers ws /echo with `any(. == "shipped")` within 4 seconds"#,
        "for 30 seconds, WEB answers ws /echo with `length` = 0",
        "for 30 seconds, no node answers ws /echo with / containing parcel",
    ] {
        check(
            &["SEND ws /echo: parcel", seen, claim],
            1,
            &["[parcel]", VIOLATION],
        );
    }
    let steps = [
        "I begin sending hangs to WEB",
        "the answer arrives within 10 seconds",
    ];
    check(&steps, 1, &["it has printed: parcel"]);
}

#[test]
fn only_a_period_of_a_connected_stream_proves_an_absence() {
    let (open, bye) = ("I send ws /echo to WEB", "SEND ws /echo: bye");
    let quick = "nodes may be silent for 4 seconds";
    for (steps, reason) in [
        (
            &[open, "the answer does not contain \"x\""][..],
            "still open",
        ),
        (&[open, "the answer is:\n\"\"\"\n[]\n\"\"\""], "still open"),
        (
            &["WEB answers ws /echo with `length` = 0 within 4 seconds"],
            "still open",
        ),
        (
            &[quick, "for 1 second, WEB answers cat with `length` = 0"],
            "no message",
        ),
        (
            &["WEB answers cat with /0 = 1 within 4 seconds"],
            "no message",
        ),
        (
            &[
                "I send cat to WEB",
                "I close cat to WEB",
                "the answer has `length` = 0",
            ],
            "no message",
        ),
        (
            &[
                bye,
                "nodes may be silent for 1 hour",
                "for 1 hour, WEB answers ws /echo with `length` < 5",
            ],
            "has closed it",
        ),
        (
            &[bye, "WEB answers ws /echo with /1 = 1 within 1 hour"],
            "has closed it",
        ),
        (
            &[
                "SEND crashes: go",
                "WEB answers crashes with /0 = 2 within 1 hour",
            ],
            "3); it has printed: broken",
        ),
        (
            &["WEB answers floods with /0 = 1 within 1 hour"],
            "more than 4 MiB",
        ),
        (&["I send ws /page to WEB"], "serves no WebSocket"),
    ] {
        check(steps, 1, &[reason, INCONCLUSIVE]);
    }
}

#[test]
fn a_refusal_is_a_response_and_a_misuse_is_a_mistake() {
    check(
        &["I send ws /secret to WEB, expecting 401"],
        0,
        &["1 passed"],
    );
    let open = "I send ws /echo to WEB";
    let login = "requests carry these headers:\n| header | value |\n| Authorization | other |";
    for (steps, reason) in [
        (&[open, login, open][..], "already open"),
        (&["I close cat to WEB"], "no stream that a step has opened"),
    ] {
        check(steps, 1, &[reason, "kind: mistake"]);
    }
    let watch = "image = 'none'\nwatch.feed = { request = 'run cat', stream = true }";
    check_with(watch, &[], 2, &["only steps can use a stream"]);
    let load = ["I keep sending cat 5 times a second"];
    check(&load, 1, &["it is a stream", "kind: mistake"]);
}

#[test]
fn outside_steps_a_message_gets_one_reply() {
    let file = r#"image = 'none'
        ports.http = 80
        ready = ['ws /silent', 'ws /greets has /hello = true']
        watch.id = { request = 'ws /greets | .id', body = '{"id": 7}' }
        requests.ping = { request = 'ws /greets | .id', body = '{"id": {{ sequence }}}' }
        requests.misspelt = { request = 'ws /greets | .ib', body = '{"id": 1}', answer_within = "2s" }"#;
    let steps = [
        "every node has id = 7 within 30 seconds",
        "I keep sending ping 50 times a second",
        "the cluster runs for 500 ms",
        "I stop sending",
        "the answer has `.failed == 0 and (.answers | unique | length) == .sent`",
    ];
    check_with(file, &steps, 0, &["1 passed"]);
    let load = |path| format!("I keep sending ws {path} 5 times a second:\n\"\"\"\n1\n\"\"\"");
    let greets = load("/greets");
    let silent = load("/silent");
    for (steps, parts) in [
        (
            &[&*greets, "the cluster runs for 1 hour"][..],
            ["selects the reply", "kind: mistake"],
        ),
        (&[&*silent], ["no answer", INCONCLUSIVE]),
        (
            &["I keep sending misspelt 5 times a second"],
            ["the last one: {", INCONCLUSIVE],
        ),
    ] {
        check_with(file, steps, 1, &parts);
    }
}

#[test]
fn a_subscriber_of_mosquitto_is_a_stream() {
    if !has(
        &["which", "mosquitto_sub"],
        "apt-get install mosquitto mosquitto-clients",
    ) {
        return;
    }
    let trellis = trellis();
    trellis.ok(&["init", "mosquitto"]);
    let address = "-h {{ node.client.listen_ip }} -p {{ node.client.port }} -t orders";
    let file = format!(
        "extends = 'mosquitto.toml'
        requests.orders = {{ request = 'run mosquitto_sub {address}', stream = true }}
        requests.publish = 'run mosquitto_pub {address} --retain --stdin-file'"
    );
    trellis.write("apps/mine.toml", &file);
    let publish = |id| format!("And I send publish to NODE_1:\n\"\"\"\n{{\"id\": {id}}}\n\"\"\"");
    let steps = format!(
        "Given the application is \"mine\"\nAnd a cluster of 1 node\n{}
        And NODE_1 answers orders with /0/id = 1 within 30 seconds\n{}
        Then NODE_1 answers orders with `map(.id)` = [1, 2] within 30 seconds
        And for 5 seconds, NODE_1 answers orders with `all(.id != 2)`",
        publish(1),
        publish(2)
    );
    assert_steps(&trellis, &steps, 1, &["at And for 5 seconds", VIOLATION]);
}

#[test]
fn a_client_that_outlives_its_node_proves_only_what_has_arrived() {
    let trellis = with_file(
        "program = 'sh'\nargs = ['-c', 'echo up; exec sleep 1000']\nready = ['log up']
        requests.feed = { request = 'run cat', body = 'hello', stream = true }",
    );
    let hello = "NODE_1 answers feed with /0 = hello within 30 seconds";
    let check = |fault: &str, claim: &str, code, parts: &[&str]| {
        let steps = format!(
            "Given a cluster of 2 nodes\nThen {hello}\nWhen I {fault} NODE_1\nThen {claim}"
        );
        assert_steps(&trellis, &steps, code, parts);
    };
    check(
        "kill",
        "I close feed to NODE_1\nAnd the answer contains \"hello\"",
        0,
        &["1 passed"],
    );
    check(
        "restart",
        "I close feed to NODE_1\nAnd the answer has `length` = 1",
        0,
        &["1 passed"],
    );
    let greeted = format!(
        "Given a cluster of 1 node\nThen {hello}\nAnd I kill NODE_1\nAnd {}",
        hello.replace("/0 = hello", "/ containing hello")
    );
    assert_steps(&trellis, &greeted, 0, &["1 passed"]);
    check(
        "restart",
        hello,
        1,
        &["an earlier step has read", INCONCLUSIVE],
    );
    let closed = "I close feed to NODE_1\nAnd the answer does not contain \"bye\"";
    for (fault, claim) in [
        (
            "restart",
            "NODE_1 answers feed with / containing bye within 4 seconds",
        ),
        (
            "restart",
            "for 1 second, NODE_1 answers feed with `length` = 1",
        ),
        (
            "kill",
            "for 1 second, no node answers feed with / containing bye",
        ),
        ("kill", closed),
        ("pause", closed),
    ] {
        check(fault, claim, 1, &["messages may be missing", INCONCLUSIVE]);
    }
}
