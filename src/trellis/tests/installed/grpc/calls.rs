//! What a call sends besides its message, and how its response is transported.

use std::io::Write as _;

use flate2::{
    Compression,
    write::{GzEncoder, ZlibEncoder},
};
use tonic::Status;
use trellis_requests::grpc::Part;

use super::{
    INCONCLUSIVE, MISTAKE, PASSED,
    scripted::{Node, Reply, field},
    server::FOLDER,
};

pub(super) const GET: &str = "I send grpc store.Store/Get to WEB";
pub(super) const LIST: &str = "I send grpc store.Store/List to WEB, expecting OK";

pub(super) fn gzip(plain: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(plain).unwrap();
    encoder.finish().unwrap()
}

fn headers(name: &str, value: &str) -> String {
    format!("requests carry these headers:\n| header | value |\n| {name} | {value} |")
}

#[test]
fn compressed_messages_are_decoded() {
    let plain = field(1, "lamp");
    let mut deflate = ZlibEncoder::new(Vec::new(), Compression::fast());
    deflate.write_all(&plain).unwrap();
    for (encoding, bytes) in [
        ("gzip", gzip(&plain)),
        ("deflate", deflate.finish().unwrap()),
    ] {
        let reply = Reply::default().header("grpc-encoding", encoding);
        let steps = [
            GET,
            "the answer has /name = lamp",
            LIST,
            "the answer has /0/name = lamp",
        ];
        Node::replying(reply.compressed(&bytes).ok()).check(&steps, 0, PASSED);
    }
}

/// A node that returns the deadline of each call as `/name`.
pub(super) fn showing_deadlines() -> Node {
    Node::new(|head, _| {
        let timeout = head.headers.get("grpc-timeout");
        let timeout = timeout.map_or("none", |it| it.to_str().unwrap());
        Reply::default().message(&[field(1, timeout)]).ok()
    })
}

#[test]
fn only_a_unary_call_has_a_deadline_unless_the_user_sets_one() {
    let steps = [
        GET,
        r#"the answer has `.name | test("^[0-9]{1,8}m$")`"#,
        LIST,
        "the answer has /0/name = none",
        &headers("grpc-timeout", "7S"),
        GET,
        r#"the answer has /name = "7S""#,
    ];
    showing_deadlines().check(&steps, 0, PASSED);
}

#[test]
fn the_host_header_is_the_authority() {
    let node = Node::new(|head, _| {
        let authority = head.uri.authority().unwrap().as_str();
        Reply::default().message(&[field(1, authority)]).ok()
    });
    let steps = [
        &headers("Host", "store.example:8443"),
        GET,
        r#"the answer has /name = "store.example:8443""#,
        LIST,
        r#"the answer has /0/name = "store.example:8443""#,
    ];
    node.check(&steps, 0, PASSED);
    node.check(
        &[&headers("Host", "a b"), GET],
        1,
        &["write `Host` as", MISTAKE],
    );
}

#[test]
fn a_long_error_message_is_read() {
    let status = Status::aborted("x".repeat(24_000));
    let steps = [
        "I send grpc store.Store/Get to WEB, expecting ABORTED",
        "the answer has `.message | length` = 24000",
    ];
    Node::replying(Reply::default().end(&status)).check(&steps, 0, PASSED);
}

#[test]
fn a_response_beyond_a_limit_names_that_limit() {
    let large = "x".repeat(5 << 20);
    let small = Reply::default().message(&[]);
    let compressing = Reply::default().header("grpc-encoding", "gzip");
    for reply in [
        Reply::default().message(&[field(1, &large)]).ok(),
        compressing.compressed(&gzip(&field(1, &large))).ok(),
        small.clone().ok().trailer("notes", &large),
        small.header("notes", &large).ok(),
    ] {
        // Encoding megabytes of metadata takes a debug build many seconds on a busy machine.
        let settings = format!("protos = ['{FOLDER}/store.proto']\nanswer_within = '5m'");
        Node::replying(reply).check_with(&settings, &[GET], 1, &["limit of 4 MiB", INCONCLUSIVE]);
    }
}

#[tokio::test]
async fn all_metadata_is_kept_whatever_the_status() {
    for status in [Status::ok("done"), Status::aborted("no")] {
        let reply = Reply::default().header("page", "one").message(&[]);
        let node = Node::replying(reply.end(&status).trailer("page", "two"));

        let received = node.get().await.unwrap();
        let pages: Vec<_> = received.headers.get_all("page").iter().collect();
        assert_eq!(pages, ["one", "two"]);

        let parts = node.list().await;
        let [Part::Head(head), Part::Message(..), Part::End(Ok(end))] = &*parts else {
            panic!("the call has other parts");
        };
        assert_eq!(head["page"], "one");
        assert_eq!(end.headers["page"], "two");
        assert_eq!(
            end.headers.contains_key("grpc-message"),
            end.answer.is_success
        );
    }
}

#[tokio::test]
async fn a_unary_response_needs_exactly_one_whole_message() {
    let one = Reply::default().message(&[]);
    for (reply, problem) in [
        (Reply::default(), "no message"),
        (one.clone().message(&[]), "several messages"),
        (one.raw(&[0, 0, 0, 0, 9, 1]), "middle of a message"),
    ] {
        let error = Node::replying(reply.ok()).get().await.err().unwrap();
        assert!(error.to_string().contains(problem), "{error}");
    }
}

#[tokio::test]
async fn a_burst_of_small_messages_arrives_whole() {
    let burst = (0..30_000).fold(Reply::default(), |reply, _| reply.message(&[]));
    let parts = Node::replying(burst.ok()).list().await;
    assert_eq!(parts.len(), 30_002);
    assert!(matches!(parts.last(), Some(Part::End(Ok(_)))));
}
