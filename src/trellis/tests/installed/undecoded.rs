//! Whatever way a node hides a secret in, no assertion can claim that the node never sent it.

mod servers;

use std::fmt::Write as _;

use fastrand::Rng;
use tokio_tungstenite::tungstenite::{Message, protocol::CloseFrame};

use self::servers::{Reply, gzip, message_frame, protobuf_field};
use super::{assert_steps, number, with_file};

const PROTO: &str = r#"syntax = "proto3";
package test;
service Shop {
  rpc Get(Order) returns (Order);
  rpc List(Order) returns (stream Order);
}
message Order { string text = 1; Order inner = 2; bytes blob = 3; }"#;

/// One way to send a secret.
struct Leak {
    name: &'static str,
    /// The request of the steps. A node with this reply gets it.
    request: String,
    reply: Reply,
    /// What follows the request in `I send`.
    expecting: &'static str,
    /// Whether the reply stays open, after a last message with the text `done`.
    is_open: bool,
    /// Whether the secret is in the answer, rather than beside it, so that filters must see it too.
    is_in_answer: bool,
    /// Whether Trellis can decode all of it, so that other texts are provably absent.
    is_decoded: bool,
}

impl Leak {
    fn new(name: &'static str, request: &str, reply: Reply) -> Self {
        Self {
            name,
            request: request.to_owned(),
            reply,
            expecting: "",
            is_open: false,
            is_in_answer: true,
            is_decoded: true,
        }
    }

    fn open(self) -> Self {
        Self {
            is_open: true,
            ..self
        }
    }

    fn beside(self) -> Self {
        Self {
            is_in_answer: false,
            ..self
        }
    }

    fn opaque(self) -> Self {
        Self {
            is_decoded: false,
            ..self
        }
    }

    fn expecting(self, expecting: &'static str) -> Self {
        Self { expecting, ..self }
    }

    /// The steps that end in each negative assertion about `text`.
    fn denials(&self, text: &str) -> Vec<String> {
        let Self {
            request, expecting, ..
        } = self;
        let mut received = format!("When I send {request} to WEB{expecting}\n");
        let mut all = Vec::new();
        if self.is_open {
            // Undeclared events keep `I send` waiting, so the wait opens every stream.
            received =
                format!("Then WEB answers {request} with / containing done within 60 seconds\n");
            all.push(format!(
                "Given nodes may be silent for 2 seconds\n{received}And for 100 ms, no node answers {request} with / containing {text}"
            ));
            let _ = writeln!(received, "When I close {request} to WEB");
        }
        all.push(format!(
            "{received}Then the answer does not contain \"{text}\""
        ));
        if self.is_in_answer {
            all.push(format!(
                "{received}Then the answer has `tojson | contains(\"{text}\") | not`"
            ));
        }
        all
    }
}

/// JSON with `secret` in a random place, and with some of its letters as escapes.
fn json_with(secret: &str, rng: &mut Rng) -> String {
    let spell = |letter: char| {
        if rng.bool() {
            format!("\\u{:04x}", u32::from(letter))
        } else {
            letter.to_string()
        }
    };
    let spelt: String = secret.chars().map(spell).collect();
    let mut json = if rng.bool() {
        format!(r#"{{"{spelt}": 1}}"#)
    } else {
        format!(r#""card {spelt}""#)
    };
    for _ in 0..rng.usize(..3) {
        json = if rng.bool() {
            format!("[1, {json}]")
        } else {
            format!(r#"{{"a": {json}}}"#)
        };
    }
    format!(r#"{{"order": {json}}}"#)
}

/// The text with the two highest bits of each byte set, which no encoding of Trellis explains.
fn scrambled(text: &str) -> Vec<u8> {
    text.bytes().map(|byte| byte | 0xc0).collect()
}

fn utf_16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

fn in_responses(secret: &str, json: &str) -> Vec<Leak> {
    const GZIP: &str = "Content-Encoding: gzip\r\n";
    const WIDE: &str = "Content-Type: text/plain; charset=utf-16le\r\n";
    let whole =
        |name, headers, body: &[u8]| Leak::new(name, "GET /", Reply::whole(headers, body, ""));
    let lines =
        |name, headers, body: &[u8]| Leak::new(name, "lines", Reply::open(headers, body)).open();
    let trailer = format!("X-Card: {secret}\r\n");
    let envelope = format!(r#"{{"jsonrpc": "2.0", "id": 1, "result": 7, "debug": {json}}}"#);
    let then_done = format!("{json}\ndone\n");
    vec![
        whole("a body", "", json.as_bytes()),
        whole("a compressed body", GZIP, &gzip(json.as_bytes())),
        whole("a body in UTF-16", WIDE, &utf_16(secret)),
        whole("undeclared UTF-16", "", &utf_16(secret)).beside(),
        whole(
            "lines of JSON in a body",
            "",
            format!("{{}}\n{json}\n").as_bytes(),
        )
        .beside(),
        whole("a binary body", "", &scrambled(secret)).opaque(),
        whole("an archive", "", &gzip(json.as_bytes())).opaque(),
        Leak::new("a trailer", "GET /", Reply::whole("", b"{}", &trailer)).beside(),
        Leak::new(
            "an envelope",
            "rpc get",
            Reply::whole("", envelope.as_bytes(), ""),
        )
        .beside(),
        lines("a line", "", then_done.as_bytes()),
        lines("a compressed line", GZIP, &gzip(then_done.as_bytes())),
        lines("a line in UTF-16", WIDE, &utf_16(&then_done)),
        lines(
            "a binary line",
            "",
            &[&scrambled(secret)[..], b"\ndone\n"].concat(),
        )
        .opaque(),
        lines(
            "an unfinished line",
            "",
            format!("done\n{secret}").as_bytes(),
        )
        .beside(),
    ]
}

fn in_events(secret: &str, json: &str, request: &str) -> Vec<Leak> {
    const EVENTS: &str = "Content-Type: text/event-stream\r\n";
    const DONE: &str = "\n\ndata: done\n\n";
    let bytes = |name, body: &[u8]| Leak::new(name, request, Reply::open(EVENTS, body)).open();
    let event = |name, text: String| bytes(name, (text + DONE).as_bytes());
    let compressed = gzip(format!("data: {json}{DONE}").as_bytes());
    let headers = format!("{EVENTS}Content-Encoding: gzip\r\n");
    vec![
        event("the data of an event", format!("data: {json}")),
        event("the type of an event", format!("event: {secret}\ndata: 1")),
        event("the id of an event", format!("id: {secret}\ndata: 1")),
        event("a comment", format!(": {secret}")).beside(),
        event("an unknown field", format!("card: {secret}\ndata: 1")).beside(),
        event("an event without data", format!("event: {secret}")).beside(),
        bytes(
            "an unfinished event",
            format!("{DONE}data: {secret}\n").as_bytes(),
        )
        .beside(),
        bytes(
            "a binary event",
            &[b"data: ", &scrambled(secret)[..], DONE.as_bytes()].concat(),
        )
        .opaque(),
        Leak::new(
            "a compressed event",
            request,
            Reply::open(&headers, &compressed),
        )
        .open(),
    ]
}

fn in_sockets(secret: &str, json: &str) -> Vec<Leak> {
    let message = |name, message| {
        Leak::new(
            name,
            "ws /",
            Reply::Socket(vec![message, Message::text("done")]),
        )
        .open()
    };
    let compressed = gzip(json.as_bytes());
    let nested = format!("{}{json}{}", "[".repeat(200), "]".repeat(200));
    let close = Message::Close(Some(CloseFrame {
        code: 4000.into(),
        reason: secret.into(),
    }));
    vec![
        message("a text message", Message::text(json)),
        message(
            "a binary message with text",
            Message::binary(json.to_owned()),
        ),
        message("a compressed message", Message::binary(compressed.clone())),
        message(
            "a damaged archive",
            Message::binary(compressed[..12].to_vec()),
        )
        .opaque(),
        message("a binary message", Message::binary(scrambled(secret))).opaque(),
        message("a message beyond a limit", Message::text(nested)).opaque(),
        Leak::new("the reason of a close", "ws /", Reply::Socket(vec![close]))
            .expecting(", expecting 4000")
            .beside(),
    ]
}

fn in_calls(secret: &str, method: &str) -> Vec<Leak> {
    let request = format!("grpc test.Shop/{method}");
    let call = |name, body, trailers: &[(&'static str, String)]| {
        let reply = Reply::Grpc(
            body,
            [&[("grpc-status", "0".to_owned())], trailers].concat(),
        );
        Leak::new(name, &request, reply).expecting(", expecting OK")
    };
    let known = protobuf_field(1, secret.as_bytes());
    let unknown = protobuf_field(9, secret.as_bytes());
    let empty = || message_frame(false, &[]);
    let detail = [
        protobuf_field(1, b"type.googleapis.com/test.Why"),
        protobuf_field(2, &known),
    ]
    .concat();
    let error = |name, field| {
        call(
            name,
            if method == "List" {
                empty()
            } else {
                Vec::new()
            },
            &[("grpc-status", "10".to_owned()), field],
        )
        .expecting(", expecting ABORTED")
        .beside()
    };
    vec![
        call("a field", message_frame(false, &known), &[]),
        call(
            "a field of bytes",
            message_frame(false, &protobuf_field(3, secret.as_bytes())),
            &[],
        )
        .beside(),
        call(
            "a compressed field",
            message_frame(true, &gzip(&known)),
            &[],
        ),
        call("an unknown field", message_frame(false, &unknown), &[]).opaque(),
        call(
            "a nested unknown field",
            message_frame(false, &protobuf_field(2, &unknown)),
            &[],
        )
        .opaque(),
        call("a trailer", empty(), &[("x-card", secret.to_owned())]).beside(),
        call(
            "a binary trailer",
            empty(),
            &[("x-card-bin", servers::base64(secret.as_bytes()))],
        )
        .beside(),
        error("an error message", ("grpc-message", secret.to_owned())),
        error(
            "an unknown detail",
            (
                "grpc-status-details-bin",
                servers::base64(&protobuf_field(3, &detail)),
            ),
        )
        .opaque(),
    ]
}

/// The named requests of the application file read the files that [`denials_of`] writes.
fn in_commands() -> Vec<Leak> {
    let command = |name, request| Leak::new(name, request, Reply::whole("", b"", ""));
    vec![
        command("the output of a command", "prints"),
        command("an archive that a command prints", "packs").opaque(),
        command("a line of a command", "follows").open(),
        command("the error output of a stream", "warns")
            .open()
            .beside(),
    ]
}

/// Runs a scenario for each negative assertion about `text` and each selected leak. Without a
/// text, the assertions are about the secret itself.
fn denials_of(text: Option<&str>, is_selected: fn(&Leak) -> bool) -> Outcomes {
    let mut rng = Rng::with_seed(number("TRELLIS_TEST_SEED").unwrap_or(1) as u64);
    let secret: String = (0..16).map(|_| rng.lowercase()).collect();
    let mut json = || json_with(&secret, &mut rng);
    let trellis = with_file(
        r#"image = 'none'
        ports.http = 80
        ready = ['tcp http']
        protos = ['shop.proto']
        [requests]
        lines = { request = "GET /", stream = true }
        prints = "run cat apps/secret.json"
        packs = "run cat apps/secret.gz"
        follows = { request = "run sh -c 'cat apps/secret.json; echo done; exec cat'", stream = true }
        warns = { request = "run sh -c 'cat apps/secret.json >&2; echo done; exec cat'", stream = true }"#,
    );
    trellis.write("apps/shop.proto", PROTO);
    trellis.write("apps/secret.json", &(json() + "\n"));
    std::fs::write(trellis.path("apps/secret.gz"), gzip(json().as_bytes())).unwrap();
    let leaks = [
        in_responses(&secret, &json()),
        in_events(&secret, &json(), "lines"),
        in_events(&secret, &json(), "GET /"),
        in_sockets(&secret, &json()),
        in_calls(&secret, "Get"),
        in_calls(&secret, "List"),
        in_commands(),
    ];

    let mut feature = "Feature: Secrets\n".to_owned();
    let mut scenarios = Vec::new();
    for leak in leaks.into_iter().flatten().filter(is_selected) {
        let address = leak.reply.clone().serve();
        for steps in leak.denials(text.unwrap_or(&secret)) {
            let number = scenarios.len();
            let _ = writeln!(
                feature,
                "Scenario: S{number}\nGiven external nodes:\n| node | url |\n| WEB | http://{address} |\nAnd the nodes are ready\n{steps}"
            );
            scenarios.push((feature.lines().count(), format!("{}:\n{steps}", leak.name)));
        }
    }
    trellis.write("my.feature", &feature);
    let printed = trellis.call(&["test", "my.feature", "--concurrency", "8"]);
    let output = printed.out + &printed.err;
    let (failed, others) = scenarios
        .into_iter()
        .partition::<Vec<_>, _>(|(line, _)| output.contains(&format!("my.feature:{line})")));
    let texts =
        |scenarios: Vec<(usize, String)>| scenarios.into_iter().map(|(_, text)| text).collect();
    Outcomes {
        failed_at_denial: texts(failed),
        others: texts(others),
        code: printed.code,
        output,
    }
}

struct Outcomes {
    failed_at_denial: Vec<String>,
    /// The scenarios that have passed, or have failed at an earlier step.
    others: Vec<String>,
    code: Option<i32>,
    output: String,
}

#[test]
fn no_negative_assertion_passes_for_a_secret_that_the_node_has_sent() {
    let Outcomes {
        failed_at_denial,
        others,
        output,
        ..
    } = denials_of(None, |_| true);
    assert!(others.is_empty(), "{}\n\n{output}", others.join("\n\n"));
    assert!(failed_at_denial.len() > 100, "{output}");
    assert!(
        !output.contains("kind: mistake") && !output.contains("kind: environment"),
        "{output}"
    );
}

#[test]
fn an_archive_proves_no_absence_in_a_watch_or_a_load() {
    let trellis = with_file(
        "image = 'none'
        ports.http = 80
        ready = ['tcp http']
        watch.dump = 'run cat apps/dump.gz'
        requests.export = 'run cat apps/dump.gz'",
    );
    std::fs::write(trellis.path("apps/dump.gz"), gzip(&b"secret ".repeat(20))).unwrap();
    let address = Reply::whole("", b"ok", "").serve();
    for steps in [
        "Then for 1 second, no node has dump/ containing secret",
        r#"When I keep sending export 2 times a second
        And I stop sending
        Then the answer has `.answers | tojson | contains("secret")` = false"#,
    ] {
        let steps = format!(
            "Given external nodes:\n| node | url |\n| WEB | http://{address} |\nAnd the nodes are ready\n{steps}"
        );
        let parts = ["could not decode", "kind: inconclusive"];
        assert_steps(&trellis, &steps, 1, &parts);
    }
}

#[test]
fn the_same_assertions_pass_for_another_text_if_everything_can_be_decoded() {
    let Outcomes {
        failed_at_denial,
        code,
        output,
        ..
    } = denials_of(Some("absent"), |leak| leak.is_decoded);
    assert_eq!(
        code,
        Some(0),
        "{}\n\n{output}",
        failed_at_denial.join("\n\n")
    );
}
