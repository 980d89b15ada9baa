//! The client reports each part of a response that its JSON does not show.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use serde_json::{Value, json};
use trellis_requests::{Undecoded, grpc::Part};

use super::{
    calls::gzip,
    scripted::{Node, Reply, any, describe, field, integer, is_reflection, nested},
};

fn pointers(undecoded: &[Undecoded]) -> Vec<String> {
    undecoded.iter().map(|it| it.pointer.clone()).collect()
}

/// The JSON of a unary call that gets `reply`, and the pointers of what is undecoded.
async fn decoded(reply: Reply) -> (Value, Vec<String>) {
    let received = Node::replying(reply).get().await.unwrap();
    let json = serde_json::from_str(received.body()).unwrap();
    (json, pointers(&received.undecoded))
}

#[tokio::test]
async fn a_field_that_is_dropped_is_reported_at_any_depth() {
    let secret = || field(7, "secret");
    let entry = |key: &str, value: Vec<u8>| nested(4, &[field(1, key), field(2, value)]);
    let label = nested(
        1,
        &[field(1, "size"), nested(2, &[integer(4, 1), secret()])],
    );
    for (part, pointer) in [
        (vec![secret(), secret()], "/7"),
        (
            vec![nested(2, &[nested(2, &[secret()])])],
            "/mainPart/mainPart/7",
        ),
        (vec![nested(3, &[]), nested(3, &[secret()])], "/parts/1/7"),
        (
            vec![entry("a", vec![]), entry("b/~", secret())],
            "/variants/b~1~0/7",
        ),
        (vec![nested(4, &[field(1, "a"), secret()])], "/variants/a/7"),
        (
            vec![any(5, "store.Item", &[nested(2, &[secret()])])],
            "/extra/mainPart/7",
        ),
        (
            vec![any(5, "google.protobuf.Duration", &[secret()])],
            "/extra/value/7",
        ),
        (vec![nested(6, &[label])], "/labels/size/7"),
        (vec![field(1, "secret")], "/1"),
        (vec![field(10, "secret"), field(11, "a")], "/10"),
        (
            vec![entry("a", field(1, "secret")), entry("a", vec![])],
            "/4",
        ),
    ] {
        let reply = Reply::default().message(&[part.concat(), field(1, "lamp")]);
        let (json, undecoded) = decoded(reply.ok()).await;
        assert_eq!(undecoded, [pointer]);
        assert_eq!(json["name"], "lamp");
        assert!(!json.to_string().contains("secret"), "{json}");
    }
}

#[tokio::test]
async fn a_message_that_fits_its_schema_has_nothing_undecoded() {
    let fields = [
        nested(3, &[field(1, "")]),
        nested(3, &[nested(5, &[])]),
        nested(4, &[field(1, "a")]),
        nested(4, &[field(1, "b")]),
        any(5, "store.Item", &[field(11, "cash")]),
    ];
    let (json, undecoded) = decoded(Reply::default().message(&fields).ok()).await;
    assert!(undecoded.is_empty(), "{undecoded:?}");
    assert_eq!(json["extra"]["paid"], "cash");
    assert_eq!(json["parts"][1]["extra"], json!({}));
}

#[tokio::test]
async fn an_any_that_cannot_be_decoded_leaves_the_rest_readable() {
    let fields = [
        nested(3, &[any(5, "other.Coupon", &[field(1, "secret")])]),
        nested(
            3,
            &[any(5, "store.Item", &[field(1, [0xff]), field(7, "x")])],
        ),
        any(
            5,
            "store.Item",
            &[field(1, "lamp"), any(5, "other.Coupon", &[])],
        ),
    ];
    let (json, undecoded) = decoded(Reply::default().message(&fields).ok()).await;
    assert_eq!(
        undecoded,
        ["/parts/0/extra", "/parts/1/extra", "/extra/extra"]
    );
    assert_eq!(
        json["parts"][0]["extra"],
        json!({"@type": "types/other.Coupon"})
    );
    assert_eq!(
        json["parts"][1]["extra"],
        json!({"@type": "types/store.Item"})
    );
    assert_eq!(
        json["extra"]["extra"],
        json!({"@type": "types/other.Coupon"})
    );
    assert_eq!(json["extra"]["name"], "lamp");
}

#[tokio::test]
async fn the_nesting_of_any_values_is_limited() {
    let deep = (0..500).fold(Vec::new(), |inner, _| any(5, "store.Item", &[inner]));
    let (_, undecoded) = decoded(Reply::default().message(&[deep]).ok()).await;
    assert_eq!(undecoded, ["/extra".repeat(50)]);
}

#[tokio::test]
async fn the_standard_details_are_known_and_other_details_are_reported() {
    let violation = nested(1, &[field(1, "size"), nested(4, &[field(2, "zu groß")])]);
    let details = [
        field(2, "no room"),
        any(3, "google.rpc.BadRequest", &[violation]),
        any(3, "other.Coupon", &[field(1, "secret")]),
        any(
            3,
            "google.rpc.RetryInfo",
            &[nested(1, &[integer(1, 3)]), integer(9, 1)],
        ),
    ];
    let (json, undecoded) = decoded(Reply::default().abort(&details)).await;
    assert_eq!(undecoded, ["/details/1", "/details/2/9"]);
    assert_eq!(json["message"], "no");
    assert_eq!(json["detailedMessage"], "no room");
    let violation = &json["details"][0]["fieldViolations"][0];
    assert_eq!(violation["localizedMessage"]["message"], "zu groß");
    assert_eq!(json["details"][1], json!({"@type": "types/other.Coupon"}));
    assert_eq!(json["details"][2]["retryDelay"], "3s");
}

#[tokio::test]
async fn a_damaged_error_keeps_its_status() {
    let error = || Reply::default().abort(&[]);
    for (reply, pointer) in [
        (Reply::default().abort(&[vec![0xff]]), "/details"),
        (error().trailer("grpc-status-details-bin", "?!"), "/details"),
        (error().trailer("grpc-message", "%ff"), "/message"),
        (error().message(&[field(1, "secret")]), "/response"),
    ] {
        let (json, undecoded) = decoded(reply).await;
        assert_eq!(undecoded, [pointer]);
        assert_eq!(json["code"], "ABORTED");
    }
}

#[tokio::test]
async fn a_stream_goes_on_after_a_message_that_cannot_be_decoded() {
    let reply = Reply::default()
        .header("grpc-encoding", "gzip")
        .message(&[vec![0xff]])
        .compressed(b"not gzip")
        .compressed(&gzip(&[field(1, "lamp"), field(7, "secret")].concat()));
    let parts = Node::replying(reply.ok()).list().await;
    let messages: Vec<_> = parts
        .iter()
        .filter_map(|part| match part {
            Part::Message(json, undecoded) => Some(json!([json == "null", pointers(undecoded)])),
            _ => None,
        })
        .collect();
    assert_eq!(
        json!(messages),
        json!([[true, [""]], [true, [""]], [false, ["/7"]]])
    );
    assert!(matches!(parts.last(), Some(Part::End(Ok(end))) if end.answer.is_success));
}

#[tokio::test]
async fn a_connection_asks_only_once_for_a_type_that_its_node_cannot_describe() {
    let questions = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&questions);
    let node = Node::new(move |head, message| {
        if is_reflection(head) {
            counter.fetch_add(1, Ordering::Relaxed);
            return describe(&[], message);
        }
        Reply::default()
            .message(&[any(5, "other.Coupon", &[])])
            .ok()
    });
    for _ in 0..3 {
        let received = node.get().await.unwrap();
        assert!(
            received.undecoded[0]
                .reason
                .contains("other.Coupon is unknown")
        );
    }
    assert_eq!(questions.load(Ordering::Relaxed), 1);
}
