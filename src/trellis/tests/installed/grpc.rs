//! Requests of the form `grpc SERVICE/METHOD`.

mod calls;
mod decoding;
mod schemas;
mod scripted;
mod server;
mod verdicts;

use std::fs;

use test_support::machine::{has_etcd, has_namespaces};

use super::{assert_steps, messages::steps_of, trellis, with_file};

const FILE: &str = r#"image = 'none'
ports.grpc = 80
ready = ['grpc test.Echo/Say']
watch.note = { request = "grpc test.Echo/Say", body = '{"orderId": 7}' }
requests.follow = { request = "grpc test.Echo/Follow", body = '{"text": "{{ user }}"}' }
phrases."{user:word} listens" = ["I send follow to WEB"]
phrases."{user:word} has heard {text:word}" = ["WEB answers follow with /0/text = {text} within 30 seconds"]
"#;
const PASSED: &[&str] = &["1 passed"];
const MISTAKE: &str = "kind: mistake";
const INCONCLUSIVE: &str = "kind: inconclusive";

#[track_caller]
fn check_with(file: &str, has_reflection: bool, steps: &[&str], code: i32, parts: &[&str]) {
    let address = server::start(has_reflection);
    let text = format!(
        "Given external nodes:\n| node | url |\n| WEB | http://{address} |\nAnd the nodes are ready{}",
        steps_of(steps)
    );
    assert_steps(&with_file(file), &text, code, parts);
}

#[track_caller]
fn check(steps: &[&str], code: i32, parts: &[&str]) {
    check_with(FILE, true, steps, code, parts);
}

fn with_protos() -> String {
    format!("protos = ['{}/echo.proto']\n{FILE}", server::FOLDER)
}

#[test]
fn a_call_has_json_metadata_and_a_status_with_either_schema() {
    let steps = [
        "requests carry these headers:\n| header | value |\n| User | ann |",
        r#"SEND grpc test.Echo/Say: {"order_id": 9007199254740993}"#,
        r#"the answer has `. == {text: "", orderId: 9007199254740993, paid: false}`"#,
        "the answer has /orderId > 9007199254740992",
        "the answer has headers/user = ann",
        "the answer has status = OK",
        "I send grpc test.Echo/Fail to WEB, expecting NOT_FOUND",
        r#"the answer has /message = "no such order""#,
        "the answer has status = 5",
        "the answer has status != ABORTED",
        "I send grpc test.Echo/Refuse to WEB, expecting 5",
        "WEB answers grpc test.Echo/Fail with NOT_FOUND within 30 seconds",
        "every node has note/orderId = 7 within 30 seconds",
        "I begin sending grpc test.Echo/Say to WEB",
        "the answer arrives within 30 seconds, expecting OK",
        "I keep sending grpc test.Echo/Say 20 times a second:\n\"\"\"\n{\"orderId\": {{ sequence }}}\n\"\"\"",
        "no request has failed",
    ];
    check(&steps, 0, PASSED);
    check_with(&with_protos(), false, &steps, 0, PASSED);
}

#[test]
fn each_shape_of_a_streaming_method_is_a_stream() {
    let steps = [
        r#"SEND grpc test.Echo/Chat: {"text": "a"}"#,
        r#"SEND grpc test.Echo/Chat: {"text": "b"}"#,
        r#"WEB answers grpc test.Echo/Chat with `map(.text)` = ["a", "b"] within 30 seconds"#,
        "for 300 ms, WEB answers grpc test.Echo/Chat with `length` = 2",
        r#"SEND grpc test.Echo/List: {"paid": true}"#,
        "WEB answers grpc test.Echo/List with /0/paid = true within 30 seconds",
        r#"SEND grpc test.Echo/Last: {"text": "first"}"#,
        r#"SEND grpc test.Echo/Last: {"text": "last"}"#,
        "I close grpc test.Echo/Last to WEB",
        "the answer has /text = last",
        "ann listens",
        "bob listens",
        "ann has heard ann",
        "bob has heard bob",
    ];
    check(&steps, 0, PASSED);
}

#[test]
fn a_stream_has_the_status_with_which_its_node_ends_it() {
    let open = "SEND grpc test.Echo/Drop: {}";
    let close = "I close grpc test.Echo/Drop to WEB";
    let steps = [
        "I send grpc test.Echo/List to WEB, expecting OK",
        "the answer has `all(.paid | not) and length == 1`",
        r#"the answer does not contain "error""#,
        "I send grpc test.Echo/Lose to WEB, expecting DATA_LOSS",
        "the answer has headers/grpc-message = gone",
        "WEB answers grpc test.Echo/Lose with DATA_LOSS within 30 seconds",
        "the answer has /0/paid = false",
        open,
        close,
        "the answer has status = DATA_LOSS",
    ];
    check(&steps, 0, PASSED);
    for steps in [
        &["I send grpc test.Echo/Lose to WEB, expecting OK"][..],
        &["WEB answers grpc test.Echo/Lose with OK within 5 seconds"],
        &[open, close],
        &[
            "WEB answers grpc test.Echo/Lose with DATA_LOSS within 30 seconds",
            "I close grpc test.Echo/Lose to WEB",
            "the answer has /0/paid = false",
        ],
    ] {
        check(steps, 1, &["kind: violation"]);
    }
    let follow = "I send grpc test.Echo/Follow to WEB";
    check(
        &[follow, "the answer has status = OK"],
        1,
        &["no status until", INCONCLUSIVE],
    );
}

#[test]
fn a_method_that_takes_and_gives_streams_can_be_ended() {
    let chat = r#"SEND grpc test.Echo/Chat: {"text": "a"}"#;
    let steps = [
        chat,
        "I close grpc test.Echo/Chat to WEB",
        "the answer has status = OK",
        "the answer has /0/text = a",
        chat,
        "I send grpc test.Echo/Chat to WEB, expecting OK",
        "the answer has `length` = 1",
    ];
    check(&steps, 0, PASSED);
}

#[test]
fn an_open_call_may_still_send_a_trailer() {
    let steps = [
        "I send grpc test.Echo/Follow to WEB",
        r#"the answer has headers`has("page")` = false"#,
    ];
    check(&steps, 1, &["may send more metadata", INCONCLUSIVE]);
}

#[test]
fn the_name_of_a_field_in_its_proto_file_is_a_mistake_in_a_response() {
    let steps = [
        r#"SEND grpc test.Echo/Say: {"order_id": 7}"#,
        "the answer has /order_id = 7",
    ];
    check(&steps, 1, &["write /orderId", MISTAKE]);
}

#[test]
fn a_call_that_a_wait_has_read_to_its_end_is_not_taken_for_a_new_one() {
    let wait = "WEB answers grpc test.Echo/List with OK within 30 seconds";
    let again = "I send grpc test.Echo/List to WEB, expecting OK";
    for claim in [
        "the answer has `length` >= 1",
        "the answer has `length` = 99",
    ] {
        check(
            &[wait, again, claim],
            1,
            &["at * the answer has", INCONCLUSIVE],
        );
    }
    let close = "I close grpc test.Echo/List to WEB";
    check(
        &[wait, close, again, "the answer has `length` >= 1"],
        0,
        PASSED,
    );
}

#[test]
fn only_a_status_of_the_node_is_an_answer() {
    let fail = "I send grpc test.Echo/Fail to WEB";
    for steps in [
        &[fail][..],
        &["I send grpc test.Echo/Refuse to WEB"],
        &["I send grpc test.Echo/Fail to WEB, expecting ABORTED"],
    ] {
        check(steps, 1, &["NOT_FOUND", "no such order", "kind: violation"]);
    }
    check(
        &[fail, "the answer has status != NOTFOUND"],
        2,
        &["such as NOT_FOUND"],
    );
    for (steps, reason) in [
        (
            &["I send grpc test.Echo/Cut to WEB, expecting OK or UNKNOWN"][..],
            "status",
        ),
        (
            &["WEB answers grpc test.Echo/List with /1 within 1 hour"],
            "has ended it with OK",
        ),
    ] {
        check(steps, 1, &[reason, INCONCLUSIVE]);
    }
}

#[test]
fn a_call_that_does_not_fit_its_schema_is_a_mistake() {
    let follow = r#"SEND grpc test.Echo/Follow: {"text": "a"}"#;
    for (steps, reason) in [
        (&["I send grpc test.Echo/Sai to WEB"][..], "Say"),
        (&["I send grpc Echo/Say to WEB"], "test.Echo"),
        (
            &[r#"SEND grpc test.Echo/Say: {"txt": 1}"#],
            "its fields: text, orderId",
        ),
        (
            &[
                "I send grpc test.Echo/Chat to WEB",
                r#"SEND grpc test.Echo/Chat: {"txt": 1}"#,
            ],
            "is no test.Note",
        ),
        (
            &[follow, follow, "SEND grpc test.Echo/Follow: {}"],
            "only one message",
        ),
        (
            &["I keep sending grpc test.Echo/Chat 5 times a second"],
            "it is a stream",
        ),
        (
            &["WEB answers grpc test.Echo/Say with 200 within 5 seconds"],
            "no status 200",
        ),
        (&["I send GET / to WEB, expecting OK"], "write a number"),
    ] {
        check(steps, 1, &[reason, MISTAKE]);
    }
    let unprobed = FILE.replace("'grpc test.Echo/Say']", "'run true']");
    let say = ["I send grpc test.Echo/Say to WEB"];
    check_with(&unprobed, false, &say, 1, &["`protos`", MISTAKE]);
}

#[test]
fn the_check_finds_mistakes_in_protos_and_in_arguments() {
    let unknown = ["I send grpc test.Echo/Sai to WEB"];
    check_with(&with_protos(), false, &unknown, 2, &["no method Sai"]);
    let missing = format!("protos = ['shop.proto']\n{FILE}");
    check_with(&missing, false, &[], 2, &["shop.proto"]);
    let recorded = [
        "I send grpc test.Echo/Say to WEB",
        r#"I record /text of the answer as "user""#,
        "ann listens",
    ];
    check(
        &recorded,
        2,
        &["could be the argument or the recorded value"],
    );
    let outside = ["ann listens", "I send follow to WEB"];
    check(&outside, 2, &["\"user\""]);
}

#[test]
fn etcd_is_linearizable_and_its_watch_misses_nothing() {
    if !has_etcd() || !has_namespaces() {
        return;
    }
    let trellis = trellis();
    trellis.ok(&["init", "etcd"]);
    for (name, folder) in [
        ("etcd.proto", "apps"),
        ("etcd-grpc.toml", "apps"),
        ("etcd.feature", "features"),
    ] {
        let text = fs::read_to_string(format!("{}/{name}", server::FOLDER)).unwrap();
        trellis.write(&format!("{folder}/{name}"), &text);
    }
    let run = trellis.call(&["test", "--app", "etcd-grpc", "--concurrency", "1"]);
    run.assert(0, &["3 passed"]);
}

#[test]
fn etcd_is_called_and_watched_over_mutual_tls() {
    if !has_etcd() {
        return;
    }
    let trellis = trellis();
    trellis.ok(&["init", "etcd-tls"]);
    let proto = fs::read_to_string(format!("{}/etcd.proto", server::FOLDER)).unwrap();
    trellis.write("apps/etcd.proto", &proto);
    trellis.write(
        "apps/secure.toml",
        r#"extends = "etcd-tls.toml"
        protos = ["etcd.proto"]
        [requests]
        changes = { request = "grpc etcdserverpb.Watch/Watch", body = '{"create": {"key": "YQ=="}}' }
        put = { request = "grpc etcdserverpb.KV/Put", body = '{"key": "YQ==", "value": "Yg=="}' }"#,
    );
    let steps = r#"Given the application is "secure"
        And a cluster of 1 node
        And NODE_1 answers changes with /0/created = true within 30 seconds
        When I send put to NODE_1
        Then NODE_1 answers changes with /1/events/0/kv/value = "Yg==" within 30 seconds"#;
    assert_steps(&trellis, steps, 0, &["1 passed"]);
}
