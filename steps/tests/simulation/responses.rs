//! What a response with status 200 counts as, for load, probes, watches and single requests.

use crate::{
    play::{
        Outcome,
        Verdict::{self, Inconclusive, Mistake, Pass, Violation},
        play,
    },
    system::Response,
};

const HEALTHY: &str = r#"{"success": true, "data": [4], "role": "leader", "error": null}"#;
const BARE: &str = r#"{"error": "no disk"}"#;
const TRACED: &str = r#"{"error": "no disk", "shard": 2, "trace": "f3"}"#;
const DENIED: &str = r#"{"success": false, "message": "no disk", "data": []}"#;
const GRAPHQL: &str = r#"{"errors": [{"message": "no disk"}], "data": {"role": null}}"#;
const REPORT: &str = r#"{"role": "leader", "errors": ["a peer is slow"]}"#;
const CODED: &str = r#"{"rc": 17, "role": ""}"#;
const FAILED_JOB: &str =
    r#"{"id": 7, "state": "failed", "error": "no disk", "rows": [], "count": 0}"#;
const LINE: &str = "OOM no memory";
const PAGE: &str = "<html><title>Road maintenance</title>";
const OUTAGE: &str = "<html><h1>Down for maintenance</h1>";

const CHANGE: &str = "When I send POST /change to NODE_1";
const LOAD: &str = "When I keep sending GET /it 4 times a second";
const SEND: &str = "When I send GET /it to NODE_1";
/// Every failure that rests on a guess has this text.
const ADVICE: &str = "`error` in the application file";

/// Plays `steps` on nodes that answer `GET /it` with the first body, and after [`CHANGE`] with the second.
#[track_caller]
fn check(app: &str, bodies: [&'static str; 2], steps: &str, expected: Verdict) -> Outcome {
    let mut is_changed = false;
    let steps = format!("Given a cluster of 2 nodes\n{steps}");
    let outcome = play(&steps, app, move |request| {
        is_changed |= request.path == "/change";
        match &*request.path {
            "/it" => Response::ok(bodies[usize::from(is_changed)]).with_header("x-cache", "miss"),
            _ => Response::ok("OK"),
        }
    });
    let case = format!("{app}\n{bodies:?}\n{steps}\n{}", outcome.message);
    assert_eq!(outcome.verdict, expected, "{case}");
    let is_guess = expected == Inconclusive && !bodies[1].contains("jsonrpc");
    assert!(!is_guess || outcome.message.contains(ADVICE), "{case}");
    outcome
}

#[test]
fn load_that_turns_into_errors_is_unknown_until_the_file_defines_them() {
    let steps = format!("{LOAD}\n{CHANGE}\nAnd the cluster runs for 3 seconds");
    for (error, filter) in [
        (TRACED, ".error"),
        (DENIED, ".success == false"),
        (GRAPHQL, ".errors[]"),
        (LINE, r#"test("^OOM")"#),
        (PAGE, r#"startswith("<html")"#),
    ] {
        let app = format!("error = '{filter}'");
        let unknown = check("", [HEALTHY, error], &steps, Inconclusive);
        assert!(!unknown.message.contains("lower the rate"), "{unknown:?}");
        check(&app, [HEALTHY, error], &steps, Violation);
        check(&app, [HEALTHY; 2], &steps, Pass);
    }
    check("error = '.rc'", [r#"{"rc": 0}"#, CODED], &steps, Violation);
    check("", [REPORT, TRACED], &steps, Inconclusive);
    check("error = '.rc'", [HEALTHY, BARE], &steps, Pass);
}

#[test]
fn unknown_responses_refute_neither_a_latency_nor_a_recovery() {
    let late = format!(
        "{LOAD}\nAnd the cluster runs for 5 seconds\n{CHANGE}\nAnd the cluster runs for 2 seconds"
    );
    let slowest = format!("{late}\nThen the slowest of 90 % of answers took less than 1 second");
    for steps in [late, slowest] {
        check("", [HEALTHY, TRACED], &steps, Inconclusive);
        check("error = '.error'", [HEALTHY, TRACED], &steps, Violation);
    }
}

#[test]
fn what_a_request_has_always_answered_is_data_unless_it_is_only_an_error() {
    let outcome = check("", [REPORT; 2], LOAD, Pass);
    assert!(outcome.events.iter().any(|it| it.contains(ADVICE)));
    check("", [PAGE; 2], LOAD, Pass);
    let detailed = r#"{"error": "no disk", "path": "/it", "type": "IoError"}"#;
    for error in [BARE, DENIED, GRAPHQL, OUTAGE, detailed] {
        check("", [error; 2], LOAD, Inconclusive);
    }
}

#[test]
fn a_wait_for_a_status_or_a_header_goes_on_after_a_declared_error() {
    for expected in ["200", "status = 200", "headers/x-cache = miss"] {
        let step = format!("Then NODE_1 answers GET /it with {expected} within 2 seconds");
        check("", [BARE; 2], &step, Pass);
        check("error = '.error'", [HEALTHY; 2], &step, Pass);
        let outcome = check("error = '.error'", [BARE; 2], &step, Violation);
        assert!(outcome.message.contains("no disk"), "{outcome:?}");
    }
}

#[test]
fn steps_waits_watches_and_load_have_one_rule() {
    const JOB: &str = r#"{"id": 7, "state": "new"}"#;
    let lacks = "the answer does not contain 'password'";
    let uses = [
        SEND.to_owned(),
        format!("{SEND}\nThen {lacks}"),
        format!("Then NODE_1 answers GET /it with status = 200 within 2 seconds\nAnd {lacks}"),
        "Then no node has it/new".to_owned(),
        format!("{LOAD}\nAnd the cluster runs for 2 seconds\nThen no request has failed"),
    ];
    for (later, expected) in [
        (FAILED_JOB, Pass),
        (r#"{"id": 7, "error": "no disk"}"#, Inconclusive),
        (BARE, Inconclusive),
    ] {
        for steps in &uses {
            let steps = format!("Then every node has it/new\n{CHANGE}\n{steps}");
            let first = r#"{"id": 7, "state": "new", "new": true, "worker": 2, "eta": 9}"#;
            check("watch.it = 'GET /it'", [first, later], &steps, expected);
        }
    }
    let half = r#"{"id": 7, "error": "no disk"}"#;
    check(
        "",
        [JOB, half],
        &format!("{SEND}\n{CHANGE}\n{SEND}"),
        Inconclusive,
    );
}

#[test]
fn an_error_beside_data_is_only_a_note_also_before_a_clean_response() {
    let wait = "And the cluster runs for 2 seconds";
    let steps = format!("{LOAD}\n{wait}\n{CHANGE}\n{wait}\nThen no request has failed");
    let outcome = check("", [REPORT, HEALTHY], &steps, Pass);
    assert!(outcome.events.iter().any(|it| it.contains(ADVICE)));
}

#[test]
fn a_wait_can_expect_a_declared_error_but_not_its_empty_fields() {
    for (condition, expected) in [
        ("/state = failed", Pass),
        (r#"`.state == "failed"`"#, Pass),
        ("/state = done", Violation),
        ("/rows = []", Violation),
        ("/count = 0", Violation),
        ("`.rows | length` = 0", Violation),
    ] {
        let steps = format!(
            "Then NODE_1 answers GET /it with {condition} within 2 seconds
            And the answer has /error
            And the answer does not contain 'password'"
        );
        check("error = '.error'", [FAILED_JOB; 2], &steps, expected);
    }
}

#[test]
fn a_declared_error_is_only_read_by_an_assertion_about_the_error() {
    for (assertion, expected) in [
        ("the answer has /error containing disk", Pass),
        (r#"the answer has `.error == "no disk"`"#, Pass),
        ("the answer contains 'no disk'", Pass),
        (
            "the answer includes:\n```\n{\"error\": \"no disk\"}\n```",
            Pass,
        ),
        ("the answer has /id", Violation),
        ("the answer has `.id == 7`", Violation),
        (r#"the answer has `.error // "" | length` < 99"#, Violation),
        ("the answer has status = 200", Violation),
        ("the answer contains 'failed'", Violation),
        ("the answer includes:\n```\n{\"id\": 7}\n```", Violation),
        ("the header 'x-cache' of the answer is 'miss'", Violation),
        ("I record /id of the answer as 'job'", Violation),
    ] {
        for first in [
            SEND,
            "Then NODE_1 answers GET /it with /id = 7 within 2 seconds",
        ] {
            let steps = format!("{first}\n* {assertion}");
            let outcome = check("error = '.error'", [FAILED_JOB; 2], &steps, expected);
            assert_eq!(
                outcome.message.contains("no disk"),
                expected == Violation,
                "{steps}"
            );
        }
    }
}

#[test]
fn a_nested_error_is_not_read_by_a_field_beside_it() {
    const NESTED: &str = r#"{"job": {"id": 7, "error": "no disk"}}"#;
    for (pointer, expected) in [("/job/error", Pass), ("/job/id", Violation)] {
        let steps = format!("{SEND}\nThen the answer has {pointer}");
        check("error = '.job.error'", [NESTED; 2], &steps, expected);
    }
}

#[test]
fn a_wait_does_not_end_at_a_declared_error_that_no_step_reads() {
    for (assertion, expected) in [
        (
            "NODE_1 answers GET /it with /error containing disk within 2 seconds",
            Pass,
        ),
        (
            "NODE_1 answers GET /it with /id = 7 within 2 seconds",
            Violation,
        ),
        (
            "every node answers GET /it with /id = 7 within 2 seconds",
            Violation,
        ),
        (
            "for 1 second, NODE_1 answers GET /it with /id = 7",
            Violation,
        ),
    ] {
        check(
            "error = '.error'",
            [FAILED_JOB; 2],
            &format!("Then {assertion}"),
            expected,
        );
    }
    let steps =
        "Given a cluster of 1 node\nThen NODE_1 answers GET /it with /id = 7 within 9 seconds";
    let mut bodies = [FAILED_JOB; 3].into_iter();
    let outcome = play(steps, "error = '.error'", move |request| {
        match &*request.path {
            "/it" => Response::ok(bodies.next().unwrap_or(r#"{"id": 7}"#)),
            _ => Response::ok("OK"),
        }
    });
    assert_eq!(outcome.verdict, Pass, "{}", outcome.message);
}

#[test]
fn an_error_status_fails_unless_a_step_asserts_it_before_the_next_request() {
    for (rest, expected) in [
        ("Then the answer has status = 404", Pass),
        (
            "Then the answer contains 'such'\nAnd the answer has:\n| status >= 400 |",
            Pass,
        ),
        ("", Violation),
        ("Then the answer has status < 500", Pass),
        ("Then the answer has status != 200", Pass),
        ("Then the answer has status != 500", Violation),
        ("Then the answer has status = 403", Violation),
        ("Then the answer has /code = 7", Violation),
        ("Then the answer does not contain 'password'", Violation),
        (
            "And I send GET /ready to NODE_1\nThen the answer has status = 200",
            Violation,
        ),
    ] {
        let steps = format!("Given a cluster of 1 node\n{SEND}\n{rest}");
        let outcome = play(&steps, "", |request| match &*request.path {
            "/it" => Response::new(404, r#"{"code": 7, "text": "no such user"}"#),
            _ => Response::ok("OK"),
        });
        assert_eq!(outcome.verdict, expected, "{rest}: {}", outcome.message);
        assert_eq!(
            outcome.message.contains("404"),
            expected == Violation,
            "{rest}"
        );
    }
}

#[test]
fn the_answer_after_a_wait_on_one_node_has_one_reading() {
    for (wait, expected) in [
        ("NODE_1 answers GET /it with 200", Mistake),
        (r#""true" succeeds on NODE_1"#, Mistake),
        ("NODE_1 answers GET /it with status = 200", Pass),
        ("every node answers GET /it with 200", Pass),
    ] {
        for reading in [
            "the answer has status = 200",
            r#"I record status of the answer as "code""#,
        ] {
            let steps = format!("{CHANGE}\nThen {wait} within 2 seconds\nAnd {reading}");
            check("", [HEALTHY; 2], &steps, expected);
        }
    }
}

#[test]
fn load_that_begins_during_a_fault_blames_no_node() {
    for (nodes, fault, expected) in [
        (1, "When I pause NODE_1", Inconclusive),
        (3, "When I stop NODE_1 and NODE_2", Inconclusive),
        (3, "When the cluster runs for 1 second", Violation),
    ] {
        let steps = format!("Given a cluster of {nodes} nodes\n{fault}\n{LOAD}");
        let outcome = play(&steps, "", |request| match &*request.path {
            "/it" => Response::new(500, ""),
            _ => Response::ok(""),
        });
        assert_eq!(outcome.verdict, expected, "{}", outcome.message);
    }
}

#[test]
fn an_expected_status_overrules_a_guess_but_not_the_file() {
    for step in [LOAD, SEND] {
        let step = format!("{step}, expecting 200");
        check("", [BARE; 2], &step, Pass);
        check("error = '.error'", [BARE; 2], &step, Violation);
    }
    let outcome = check("", [BARE; 2], &format!("{LOAD}, expecting 201"), Violation);
    assert!(!outcome.message.contains(ADVICE), "{outcome:?}");
}

#[test]
fn a_node_is_ready_by_what_its_entry_asks() {
    let invalid = r#"{"jsonrpc": "2.0", "error": {"code": -32600}}"#;
    let syncing = r#"{"jsonrpc": "2.0", "error": {"code": -32000}}"#;
    for (entry, body, expected) in [
        ("", REPORT, Pass),
        ("", GRAPHQL, Pass),
        (
            "",
            r#"{"errors": [{"message": "no disk", "path": ["role"]}]}"#,
            Inconclusive,
        ),
        ("", invalid, Pass),
        ("", syncing, Inconclusive),
        ("", BARE, Inconclusive),
        (" has /error/code = -32000", syncing, Pass),
        (" has /success = false", DENIED, Pass),
        (" | .syncing != true", BARE, Inconclusive),
    ] {
        let app = format!("ready = ['GET /it{entry}']");
        check(&app, [body; 2], "Then NODE_1 is running", expected);
    }
}

#[test]
fn only_the_file_makes_the_response_to_a_setup_an_error() {
    let running = "Then NODE_1 is running";
    check("setup = ['GET /it']", [DENIED; 2], running, Pass);
    let app = "setup = ['GET /it']\nerror = '.success == false'";
    check(app, [DENIED; 2], running, Inconclusive);
}

#[test]
fn an_unknown_response_shows_the_values_that_it_has_but_no_absence() {
    for (filter, later, claim, expected) in [
        ("", REPORT, "every node has it/role = leader", Pass),
        ("", REPORT, "no node has it/role = leader", Violation),
        (" | .role", REPORT, "every node has it = leader", Pass),
        ("", DENIED, "every node has it/success = false", Pass),
        ("", TRACED, "no node has it/role", Inconclusive),
        ("", TRACED, "the nodes agree on it within 2 s", Inconclusive),
        (
            "",
            GRAPHQL,
            "every node has it/data/role = null",
            Inconclusive,
        ),
        (
            " | .data | length",
            DENIED,
            "every node has it = 0",
            Inconclusive,
        ),
        (
            " | {shard, role}",
            TRACED,
            "no node has it/role",
            Inconclusive,
        ),
        ("", PAGE, "the nodes agree on it within 2 s", Inconclusive),
        ("", OUTAGE, "no node has it containing failed", Inconclusive),
        ("", LINE, "the nodes agree on it within 2 s", Inconclusive),
        ("", LINE, r#"every node has it = "OOM no memory""#, Pass),
        ("", OUTAGE, "every node has it containing maintenance", Pass),
    ] {
        let app = format!("watch.it = 'GET /it{filter}'");
        let steps = format!("Then every node has it\n{CHANGE}\nThen {claim}");
        check(&app, [HEALTHY, later], &steps, expected);
    }
}

#[test]
fn nodes_agree_on_a_page_unless_it_is_new_or_tells_of_an_outage() {
    let agree = "Then the nodes agree on it within 2 seconds";
    let app = "ready = ['GET /it']\nwatch.it = 'GET /it'";
    let steps = format!("{CHANGE}\n{agree}");
    check(app, ["<html>One", PAGE], &steps, Pass);
    check(app, ["{}", PAGE], &steps, Inconclusive);
    check(app, [OUTAGE; 2], &steps, Inconclusive);
}

#[test]
fn a_status_that_lists_its_troubles_is_still_a_status() {
    let bodies = [
        r#"{"version": 3, "term": 2, "index": 9, "leader": 1}"#,
        r#"{"version": 3, "term": 3, "index": 9, "errors": ["no leader"]}"#,
    ];
    let steps = format!("Then every node has it/leader\n{CHANGE}\nThen no node has it/leader");
    check("watch.it = 'GET /it'", bodies, &steps, Pass);
}

#[test]
fn a_defined_error_shows_only_itself() {
    let app = "error = '.rc'\nwatch = { it = 'GET /it', code = 'GET /it | .rc' }";
    for (claim, expected) in [
        ("it/rc = 17", Pass),
        ("code = 17", Pass),
        ("it/role != leader", Inconclusive),
    ] {
        let steps = format!("Then every node has {claim} within 2 seconds");
        check(app, [CODED; 2], &steps, expected);
    }
}

#[test]
fn only_a_step_that_reads_an_error_accepts_it() {
    let lacks = format!("{SEND}\nThen the answer does not contain 'password'");
    for error in [BARE, DENIED, GRAPHQL, OUTAGE] {
        check("", [error; 2], &lacks, Inconclusive);
        check(
            "",
            [error; 2],
            &format!("{lacks}\nAnd the answer contains 'n'"),
            Pass,
        );
    }
    for data in [HEALTHY, PAGE, FAILED_JOB] {
        check("", [data; 2], &lacks, Pass);
    }
    check("", [BARE; 2], SEND, Inconclusive);
    check("", [DENIED; 2], SEND, Pass);
    let counted = "When I send count to NODE_1\nThen the answer has / = 0";
    let app = "requests.count = 'GET /it | .data | length'";
    check(app, [DENIED; 2], counted, Inconclusive);
    check(app, [r#"{"data": []}"#; 2], counted, Pass);
}

#[test]
fn an_error_that_is_no_filter_is_refused() {
    let outcome = check("error = '/code != 0'", [HEALTHY; 2], SEND, Mistake);
    assert!(outcome.message.contains("true for an error"), "{outcome:?}");
}

#[test]
fn a_wrong_filter_does_not_hide_all_errors() {
    for (filter, text) in [
        (".erors", "check its spelling"),
        (".errors.message", "cannot index"),
    ] {
        let steps = format!("Given a cluster of 1 node\n{SEND}");
        let outcome = play(&steps, &format!("error = '{filter}'"), |request| {
            Response::ok(if request.path == "/it" { GRAPHQL } else { "[]" })
        });
        assert_eq!(outcome.verdict, Inconclusive, "{outcome:?}");
        assert!(outcome.message.contains(text), "{outcome:?}");
    }
}
