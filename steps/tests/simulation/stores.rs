//! Stores that report both missing keys and errors with status 200.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use serde_json::json;

use crate::{
    play::{
        Verdict::{self, Inconclusive, Pass, Violation},
        play,
    },
    system::{Request, Response},
};

const CLIENT: &str = r#"
redelivery_within = "1s"
[client]
write = "POST /write/{{ key }}/{{ value }}"
read = "GET /read/{{ key }} | .value"
delete = "POST /delete/{{ key }}"
queue = { enqueue = "POST /push/{{ queue }}/{{ value }}", dequeue = "POST /pop/{{ queue }} | .value" }
log = { send = "POST /push/{{ log }}/{{ value }} | .length", poll = "GET /poll/{{ log }}/{{ after or 0 }} | .messages" }
"#;
/// How stores report a missing key, each with one of its errors. `#` stands for a number that changes.
const DIALECTS: [[&str; 2]; 5] = [
    [
        r#"{"error": "this user is a stranger"}"#,
        r#"{"error": "master key not found"}"#,
    ],
    [
        r#"{"ok": false, "msg": "KEY fehlt seit t#"}"#,
        r#"{"ok": false, "msg": "später"}"#,
    ],
    [
        r#"{"error": {"code": 2, "span": #}}"#,
        r#"{"error": {"code": 5}, "key": "KEY"}"#,
    ],
    [r#"{"detail": "Not found"}"#, r#"{"detail": "Timeout"}"#],
    [
        r#"{"revision": #}"#,
        r#"{"value": "", "err": "timeout", "key": "KEY"}"#,
    ],
];
const WRITTEN: &str = "When I write 'a' to key 'user'";
const READS: &str = "Then key 'user' reads 'a' on NODE_1";

/// `POST /fail/N` makes it decline each Nth request, and `POST /wipe` loses its data. After `POST /drop`, it loses each written key, or the next message.
#[derive(Default)]
struct Store {
    missing: &'static str,
    error: &'static str,
    fails_every: usize,
    drops: bool,
    requests: usize,
    data: BTreeMap<String, VecDeque<String>>,
}

impl Store {
    fn respond(&mut self, request: &Request) -> String {
        let mut parts = request.path.split('/').skip(1);
        let [operation, key, value] = [(); 3].map(|()| parts.next().unwrap_or_default());
        request.log(&request.path);
        self.requests += 1;
        let filled = |text: &str| {
            text.replace("KEY", key)
                .replace('#', &self.requests.to_string())
        };
        let found = |value: Option<String>| {
            value.map_or(filled(self.missing), |it| json!({"value": it}).to_string())
        };
        let values = self.data.entry(key.to_owned()).or_default();
        match operation {
            "ready" => {}
            "fail" => self.fails_every = key.parse().unwrap(),
            "drop" => self.drops = true,
            "write" if self.drops => values.clear(),
            "push" if std::mem::take(&mut self.drops) => {
                return json!({"length": values.len() + 1}).to_string();
            }
            "wipe" => self.data.clear(),
            _ if self.requests.is_multiple_of(self.fails_every) => return filled(self.error),
            "write" => *values = [value.to_owned()].into(),
            "delete" => values.clear(),
            "read" => return found(values.front().cloned()),
            "pop" => return found(values.pop_front()),
            "push" => {
                values.push_back(value.to_owned());
                return json!({"length": values.len()}).to_string();
            }
            _ => {
                let messages: Vec<_> = (1..).zip(values).skip(value.parse().unwrap()).collect();
                if messages.is_empty() {
                    return found(None);
                }
                return json!({"messages": messages}).to_string();
            }
        }
        r#"{"put": {"stored": true}}"#.to_owned()
    }
}

#[track_caller]
fn check(app: &str, [missing, error]: [&'static str; 2], steps: &[&str], expected: Verdict) {
    let mut store = Store {
        missing,
        error,
        ..Store::default()
    };
    let steps = format!("Given a cluster of 1 node\n{}", steps.join("\n"));
    let outcome = play(&steps, &format!("{app}{CLIENT}"), move |request| {
        // Clients never rest, so quick responses would make long histories.
        Response::ok(store.respond(request)).after(Duration::from_millis(50))
    });
    let case = format!("{app}\n{missing} {error}\n{steps}\n{}", outcome.message);
    assert_eq!(outcome.verdict, expected, "{case}");
    let names_key = outcome.message.contains("`error` in the application file");
    assert!(expected != Inconclusive || names_key, "{case}");
}

fn post(path: &str) -> String {
    format!("When I send POST /{path} to NODE_1")
}

#[test]
fn a_missing_key_is_known_in_any_words() {
    let deleted = "And I delete key 'user' on NODE_1";
    let absent = "Then key 'user' reads nothing on NODE_1";
    for dialect in DIALECTS {
        check("", dialect, &[absent], Pass);
        check("", dialect, &[WRITTEN, deleted, absent], Pass);
        check("", dialect, &[WRITTEN, absent], Violation);
        check("", dialect, &[WRITTEN, &post("wipe"), READS], Violation);
    }
}

#[test]
fn a_key_that_cannot_be_computed_is_not_missing() {
    let record = "And I record `{id: \"other\"}` of the answer as 'item'";
    for (field, expected) in [("id", Pass), ("ib", Verdict::Mistake)] {
        let absent = format!("Then key '{{{{ item.{field} }}}}' reads nothing on NODE_1");
        check("", DIALECTS[0], &[&post("wipe"), record, &absent], expected);
    }
}

#[test]
fn an_error_is_no_missing_key_before_or_after_one_was_seen() {
    let absent = "Then key 'other' reads nothing on NODE_1";
    for dialect in DIALECTS {
        for first in [READS, absent] {
            for claim in [READS, absent] {
                check(
                    "",
                    dialect,
                    &[WRITTEN, first, &post("fail/1"), claim],
                    Inconclusive,
                );
            }
        }
    }
}

#[test]
fn one_message_for_everything_shows_a_loss_only_while_reads_work() {
    let dialect = [r#"{"error": "unexpected"}"#; 2];
    let absent = "Then key 'other' reads nothing on NODE_1";
    for (path, expected) in [("wipe", Violation), ("fail/1", Inconclusive)] {
        check(
            "",
            dialect,
            &[WRITTEN, absent, &post(path), READS],
            expected,
        );
    }
}

#[test]
fn a_missing_key_is_learned_among_the_errors_that_the_file_defines() {
    let dialect = [r#"{"rc": 2}"#, r#"{"rc": 5}"#];
    for (path, expected) in [("wipe", Violation), ("fail/1", Inconclusive)] {
        check(
            "error = '.rc'",
            dialect,
            &[WRITTEN, &post(path), READS],
            expected,
        );
    }
}

#[test]
fn a_store_without_messages_gets_no_further_request() {
    let absent = "Then key 'other' reads nothing on NODE_1";
    let steps = [
        WRITTEN,
        READS,
        absent,
        "And no node has logged 'never-written'",
    ];
    check("", DIALECTS[4], &steps, Pass);
    check("", DIALECTS[0], &steps, Violation);
}

#[test]
fn clients_of_each_kind_tell_an_error_from_nothing() {
    let work = "And 40 more operations succeed within 30 seconds";
    let kept = "Then no acknowledged write is lost";
    for clients in [
        "And 2 clients keep reading and writing 2 keys",
        "And 2 clients keep sending to and polling 1 log",
        "And 2 clients keep enqueuing to and dequeuing from 1 queue",
    ] {
        check(
            "",
            DIALECTS[1],
            &[&post("fail/17"), clients, work, kept],
            Pass,
        );
        check(
            "",
            DIALECTS[1],
            &[clients, &post("drop"), work, kept],
            Violation,
        );
    }
}

#[test]
fn a_declined_write_is_not_lost() {
    let declined = [
        WRITTEN,
        &post("fail/1"),
        "And I write 'b' to key 'user'",
        &post("fail/0"),
        "Then key 'user' reads 'b' on NODE_1",
    ];
    for error in [
        r#"{"error": "busy", "shard": 1}"#,
        r#"{"wait": 5}"#,
        r#"{"put": {"stored": false}}"#,
        "BUSY",
    ] {
        check("", ["{}", error], &declined, Inconclusive);
        check("error = 'false'", ["{}", error], &declined, Violation);
    }
    check(
        "",
        ["{}", r#"{"put": {"stored": true}}"#],
        &declined,
        Violation,
    );
}

#[test]
fn a_first_write_with_a_sign_of_an_error_counts_only_if_it_is_read_back() {
    const CODED: &str = r#"{"errorCode": 0, "errorMessage": "No error"}"#;
    const WARNING: &str = r#"{"error": "a replica is down", "shard": 1}"#;
    for (write, read, expected) in [
        (WARNING, r#"{"value": "a"}"#, Pass),
        (WARNING, "{}", Inconclusive),
        (CODED, r#"{"value": "a"}"#, Pass),
        (CODED, "{}", Inconclusive),
        ("<html>Later", "{}", Inconclusive),
    ] {
        let steps = format!("Given a cluster of 1 node\n{WRITTEN} on NODE_1");
        let outcome = play(&steps, CLIENT, move |request| {
            Response::ok(if request.method == "GET" { read } else { write })
        });
        assert_eq!(outcome.verdict, expected, "{outcome:?}");
    }
}

#[test]
fn a_page_in_place_of_a_written_value_blames_nobody() {
    const PAGE: &str = "<html>Sign in";
    let app = CLIENT.replacen(" | .value", "", 1);
    let reads_page = format!("Then key 'user' reads '{PAGE}' on NODE_1");
    for (steps, expected) in [
        (format!("{WRITTEN}\n{READS}"), Inconclusive),
        (
            format!("When I write '{PAGE}' to key 'user'\n{reads_page}"),
            Pass,
        ),
        (reads_page, Pass),
    ] {
        let steps = format!("Given a cluster of 1 node\n{steps}");
        let outcome = play(&steps, &app, |request| {
            Response::ok(if request.path == "/read/user" {
                PAGE
            } else {
                ""
            })
        });
        assert_eq!(outcome.verdict, expected, "{outcome:?}");
    }
}

#[test]
fn a_key_of_the_error_filter_that_a_response_had_is_not_misspelt() {
    let app = format!("error = '.errors'{CLIENT}");
    let absent = "Then key 'other' reads nothing on NODE_1";
    let steps = format!("Given a cluster of 1 node\n{WRITTEN}\n{absent}");
    for (field, expected) in [
        (r#""errors": null, "put""#, Pass),
        (r#""put""#, Inconclusive),
    ] {
        let mut store = Store {
            missing: r#"{"error": "not found"}"#,
            ..Store::default()
        };
        let outcome = play(&steps, &app, move |request| {
            Response::ok(store.respond(request).replace(r#""put""#, field))
        });
        assert_eq!(outcome.verdict, expected, "{outcome:?}");
    }
}

#[test]
fn only_a_fault_that_excuses_failures_explains_a_missing_message() {
    for (fault, expected) in [
        ("I isolate NODE_2", Pass),
        ("the links of NODE_2 have 5 ms delay", Inconclusive),
    ] {
        let steps = format!(
            "Given a cluster of 2 nodes
            And 2 clients keep enqueuing to and dequeuing from 1 queue
            When {fault}
            And I send POST /drop to NODE_1
            And I send POST /fail/3 to NODE_1
            And the clients work for 3 seconds
            And I send POST /fail/0 to NODE_1
            And I heal the network
            And the clients work for 2 seconds
            Then no acknowledged write is lost"
        );
        let mut store = Store {
            missing: "{}",
            error: r#"{"error": "busy"}"#,
            ..Store::default()
        };
        let outcome = play(&steps, CLIENT, move |request| {
            Response::ok(store.respond(request)).after(Duration::from_millis(50))
        });
        assert_eq!(outcome.verdict, expected, "{}", outcome.message);
    }
}

#[test]
fn many_slow_writes_pass_until_one_is_never_acknowledged() {
    let steps = "Given a cluster of 1 node\nWhen I write 40 keys";
    for (accepted, expected) in [(usize::MAX, Pass), (35, Violation)] {
        let mut store = Store {
            missing: "{}",
            ..Store::default()
        };
        let mut writes = 0;
        let outcome = play(steps, CLIENT, move |request| {
            writes += usize::from(request.path.starts_with("/write"));
            if writes > accepted {
                return Response::new(500, "");
            }
            Response::ok(store.respond(request)).after(Duration::from_secs(1))
        });
        assert_eq!(outcome.verdict, expected, "{}", outcome.message);
    }
}
