//! How steps use the client: undecoded data proves nothing, trailers can be read, and the timeout
//! of a request decides its deadline.

use super::{
    INCONCLUSIVE, PASSED,
    calls::{GET, LIST, showing_deadlines},
    scripted::{Node, Reply, any, field, nested},
    server::FOLDER,
};

const ABSENT: &str = r#"the answer does not contain "secret""#;
const ABORTED: &str = "I send grpc store.Store/Get to WEB, expecting ABORTED";

#[test]
fn an_unknown_field_proves_no_absence() {
    let fields = [field(1, "lamp"), nested(2, &[field(7, "secret")])];
    let node = Node::replying(Reply::default().message(&fields).ok());
    let readable = [
        GET,
        "the answer has /name = lamp",
        LIST,
        "the answer has /0/name = lamp",
    ];
    node.check(&readable, 0, PASSED);
    for call in [GET, LIST] {
        node.check(&[call, ABSENT], 1, &["has no field 7", INCONCLUSIVE]);
    }
}

#[test]
fn an_unknown_field_proves_no_absence_in_a_watch_or_a_load() {
    let node = Node::replying(
        Reply::default()
            .message(&[field(1, "lamp"), field(7, "secret")])
            .ok(),
    );
    let settings =
        format!("protos = ['{FOLDER}/store.proto']\nwatch.item = 'grpc store.Store/Get'");
    let load = [
        "I keep sending grpc store.Store/Get 10 times a second",
        "I stop sending",
    ];
    let readable = [
        "WEB has item/name = lamp within 30 seconds",
        load[0],
        load[1],
        "the answer has /answers/0/name = lamp",
    ];
    node.check_with(&settings, &readable, 0, PASSED);
    for steps in [
        &[r#"for 1 second, WEB has item`has("card")` = false"#][..],
        &["for 1 second, no node has item`tojson` containing secret"],
        &[
            load[0],
            load[1],
            r#"the answer has `.answers | tojson | contains("secret")` = false"#,
        ],
    ] {
        node.check_with(&settings, steps, 1, &["has no field 7", INCONCLUSIVE]);
    }
}

#[test]
fn an_unknown_detail_proves_neither_an_absence_nor_a_violation() {
    let node =
        Node::replying(Reply::default().abort(&[any(3, "other.Coupon", &[field(1, "secret")])]));
    node.check(&[ABORTED, "the answer has /message = no"], 0, PASSED);
    for assertion in [ABSENT, "the answer has /details/0/code = secret"] {
        node.check(&[ABORTED, assertion], 1, &["other.Coupon", INCONCLUSIVE]);
    }
}

#[test]
fn a_stream_message_that_cannot_be_decoded_proves_no_absence() {
    let reply = Reply::default()
        .message(&[vec![0xff]])
        .message(&[field(1, "lamp")]);
    let node = Node::replying(reply.ok());
    node.check(&[LIST, "the answer has /1/name = lamp"], 0, PASSED);
    node.check(
        &[LIST, ABSENT],
        1,
        &["not a valid store.Item", INCONCLUSIVE],
    );
}

#[test]
fn the_trailers_of_a_stream_are_among_its_headers() {
    let node = Node::replying(Reply::default().message(&[]).ok().trailer("cursor", "c2"));
    node.check(&[LIST, "the answer has headers/cursor = c2"], 0, PASSED);
    let missing = r#"the answer has headers`has("cursor")` = false"#;
    node.check(&[LIST, missing], 1, &["kind: violation"]);
}

#[test]
fn the_deadline_of_a_step_is_a_little_longer_than_its_timeout() {
    let settings = format!(
        "protos = ['{FOLDER}/store.proto']
        requests.slow = {{ request = 'grpc store.Store/Get', answer_within = '90s' }}"
    );
    let steps = ["I send slow to WEB", r#"the answer has /name = "91000m""#];
    showing_deadlines().check_with(&settings, &steps, 0, PASSED);
}
