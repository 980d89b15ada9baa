//! The suites in `tests/suites` are correct, and pass. Each has a red twin: the same scenario, edited so that its claim is false or unproven.

use test_support::{
    machine::{has, is_selected},
    trellis_command::TrellisCommand,
};

use crate::{read, trellis_in};

/// A file of the sample, a text in it, and the replacement.
type Edit<'a> = (&'a str, &'a str, &'a str);

const SERVER: &str = "apps/server.sh";
const FEED: &str = "apps/feed.sh";
const REPLICA: &str = "apps/replica.sh";

#[test]
fn data_that_looks_like_an_error_passes() {
    assert_run("responses/responses", &[], 0, &["10 passed, 0 failed"]);
}

#[test]
fn errors_in_place_of_that_data_fail() {
    let feature = "features/responses.feature";
    let hurried = ["degraded", "rpc", "endpoints"].map(|app| {
        let step = format!("the application is {app:?}");
        (
            format!("{step}\nAnd nodes must be ready within 3 seconds"),
            step,
        )
    });
    let mut edits = vec![
        (feature, "within 30", "within 3"),
        (feature, "report.json", "report.json missing.json"),
        (SERVER, "PUT /bucket", "PUT /other"),
        (SERVER, "degraded", "down"),
        (SERVER, "-32600", "-32603"),
        (SERVER, "GET /graphql", "GET /other"),
        (SERVER, r#""type": "leader", "#, ""),
        (
            SERVER,
            r#""$(cat "$here/report.json")""#,
            r#"'{"error": "db down"}'"#,
        ),
        (SERVER, r"200\nContent-Type: text/html", "503"),
        (
            SERVER,
            r#""success": false, "message": "cache was already empty""#,
            r#""error": "db down""#,
        ),
        (SERVER, "rm -f", "true"),
    ];
    edits.extend(
        hurried
            .iter()
            .map(|(new, old)| (feature, old.as_str(), new.as_str())),
    );
    assert_run("responses/responses", &edits, 1, &["0 passed, 10 failed"]);
}

#[test]
fn load_needs_no_value_of_its_responses() {
    assert_run("responses/load", &[], 0, &["3 passed, 0 failed"]);
}

#[test]
fn load_fails_on_endless_redirects_cut_json_and_a_condition_without_its_key() {
    let edits = [
        (SERVER, " - 1))", "))"),
        (SERVER, "tr ' ' ']'", "cat"),
        (
            "apps/server.toml",
            "(.delay > 5)}",
            "(.delay > 5)} | .is_late | not",
        ),
    ];
    assert_run(
        "responses/load",
        &edits,
        1,
        &["0 passed, 3 failed", "307", "`.delay`"],
    );
}

#[test]
fn own_phrases_compare_digits_and_are_nested_deeply() {
    assert_run("responses/phrases", &[], 0, &["2 passed, 0 failed"]);
    let edits = [(SERVER, r#"7, "code": "007""#, r#"8, "code": "7""#)];
    assert_run(
        "responses/phrases",
        &edits,
        1,
        &["0 passed, 2 failed", "kind: violation"],
    );
}

#[test]
fn inherited_keys_that_no_node_reports_are_dropped() {
    assert_run(
        "extends/extends",
        &[],
        0,
        &["4 passed, 0 failed", "inherits `replica.digest`"],
    );
}

#[test]
fn inherited_keys_that_a_node_reports_are_checked() {
    let feature = "features/extends.feature";
    let edits = [
        (
            feature,
            "2 nodes\n    Then the nodes agree on a leader within 30 seconds",
            "2 nodes",
        ),
        (feature, "up within 30", "up within 3"),
        (feature, "4 within 30", "4 within 3"),
        // Of two nodes of one kind, only one has a digest.
        (
            REPLICA,
            "    *)",
            "digest.1) [ $role = leader ] && echo sum=same ;;\n*)",
        ),
        // The two versions have nothing left to compare.
        (
            "apps/mixed.toml",
            "applied = \"status/applied\"",
            "term = \"status/applied\"",
        ),
        ("apps/replica.toml", "applied = \"status/applied\"", ""),
        // Each node names another network.
        ("apps/replica.toml", "status/network", "status/role"),
        (
            "apps/mixed.toml",
            "identity = { node = \"status/name\" }",
            "identity = {}",
        ),
        (
            "apps/leaderless.toml",
            "roles = {}",
            "roles = {}\nidentity = {}",
        ),
        (REPLICA, r#""applied": 4"#, r#""applied": 5"#),
    ];
    assert_run(
        "extends/extends",
        &edits,
        1,
        &["0 passed, 4 failed", "do not report the inherited value"],
    );
}

#[test]
fn a_fault_may_leave_no_state_and_damage_may_be_found_late() {
    assert_run("faults/faults", &[], 0, &["2 passed, 0 failed"]);
}

#[test]
fn a_new_error_confirms_no_heal_and_damage_excuses_no_other_node() {
    let feature = "features/faults.feature";
    let edits = [
        (
            "apps/archive.toml",
            "confirm = \"run cat",
            "within = '5s'\nconfirm = \"run sh -c 'test -e broken && exit 3; cat \\\"$0\\\"'",
        ),
        (
            "apps/archive.toml",
            "run rm {{ node.data }}/state",
            "run touch broken",
        ),
        ("apps/archive.sh", "|| exec sleep 3600", ""),
        (feature, "scrub to NODE_1", "scrub to NODE_2"),
        (
            feature,
            "Then NODE_2 is running",
            "Then 'false' succeeds on NODE_2 within 1 minute",
        ),
    ];
    assert_run(
        "faults/faults",
        &edits,
        1,
        &[
            "0 passed, 2 failed",
            "heal freeze on NODE_1: it had no effect",
            "NODE_2 exited",
        ],
    );
}

#[test]
fn data_files_and_caught_exceptions_pass() {
    assert_run("absence/files", &[], 0, &["4 passed, 0 failed"]);
}

#[test]
fn the_same_lines_fail_in_the_output_or_in_an_unnamed_log() {
    let edits = [
        (SERVER, "'Traceback", "'Exception in thread T:\\nTraceback"),
        (SERVER, ">builds/4.out", ">&3"),
        (SERVER, ">>service.log", ">&3"),
        (SERVER, ">>invoices.jsonl", ">>service.log"),
        (SERVER, "| gzip >log/0007.gz", "FATAL >>service.log"),
    ];
    assert_run(
        "absence/files",
        &edits,
        1,
        &["0 passed, 4 failed", "Traceback", "service.log", "FATAL"],
    );
}

#[test]
fn a_claim_that_nothing_happens_does_not_reach_back_across_a_fault() {
    assert_run("absence/windows", &[], 0, &["3 passed, 0 failed"]);
}

#[test]
fn a_claim_that_nothing_happens_counts_the_last_actions() {
    let feature = "features/windows.feature";
    let edits = [
        (feature, "And I start NODE_2", ""),
        (feature, "And I send GET /stock to NODE_1", ""),
        (
            feature,
            "And I stop NODE_2",
            "And I send POST /sales to NODE_1",
        ),
        (feature, "rises by 1", "rises by 2"),
    ];
    assert_run(
        "absence/windows",
        &edits,
        1,
        &["0 passed, 3 failed", "kind: violation"],
    );
}

#[test]
fn records_with_data_may_list_errors() {
    assert_run("absence/records", &[], 0, &["4 passed, 0 failed"]);
}

#[test]
fn errors_without_the_data_of_those_records_fail() {
    let edits = [
        (
            SERVER,
            r#""build": 4, "state": "failed", "author": "bob", "#,
            "",
        ),
        (SERVER, r#""build": 5, "state": "failed""#, r#""build": 5"#),
        (
            SERVER,
            r#""scanned": 40, "folders": 3, "errors": ["a file is locked"]"#,
            r#""error": "db down", "shard": 2"#,
        ),
    ];
    assert_run(
        "absence/records",
        &edits,
        1,
        &["0 passed, 4 failed", "db down"],
    );
}

#[test]
fn the_record_of_a_failed_job_is_a_success() {
    assert_run("actions/records", &[], 0, &["2 passed, 0 failed"]);
}

#[test]
fn an_error_with_a_path_or_a_type_is_no_success() {
    let edits = [
        (
            SERVER,
            r#""id": 4, "state": "failed""#,
            r#""success": false, "path": "/builds/4""#,
        ),
        (
            SERVER,
            r#""id": 5, "state": "failed""#,
            r#""type": "DiskError""#,
        ),
    ];
    assert_run(
        "actions/records",
        &edits,
        1,
        &["0 passed, 2 failed", "disk is full"],
    );
}

#[test]
fn only_a_wait_with_a_condition_gives_the_answer() {
    assert_run("actions/answers", &[], 2, &["not the response of the wait"]);
    let edits = [("features/answers.feature", "with 200", "with status = 200")];
    assert_run(
        "actions/answers",
        &edits,
        1,
        &["0 passed, 1 failed", "kind: violation"],
    );
}

#[test]
fn a_log_claim_accepts_a_line_that_no_earlier_claim_has_used() {
    assert_run("actions/lines", &[], 0, &["2 passed, 0 failed"]);
}

#[test]
fn a_repeated_log_claim_needs_a_new_line() {
    let feature = "features/lines.feature";
    let edits = [
        // Only the first guest gets a ticket.
        (SERVER, "echo ", "mkdir printed && echo "),
        (
            feature,
            "the answer has /state = booked",
            r#"NODE_1 logs "ticket printed" within 30 seconds"#,
        ),
        (feature, "GET /health", "POST /bookings/ben"),
        (feature, "within 30", "within 3"),
        ("apps/server.toml", "within 30", "within 3"),
    ];
    assert_run(
        "actions/lines",
        &edits,
        1,
        &["0 passed, 2 failed", "kind: violation"],
    );
}

#[test]
fn a_rise_during_random_faults_does_not_count_after_them() {
    assert_run("faults/rises", &[], 0, &["1 passed, 0 failed"]);
    let edits = [("features/rises.feature", "And I restart NODE_1", "")];
    assert_run("faults/rises", &edits, 1, &["kind: violation"]);
}

#[test]
fn plain_responses_and_arguments_are_text() {
    assert_run("responses/texts", &[], 0, &["4 passed, 0 failed"]);
    let same_name = [(
        "apps/tokens.toml",
        "{name:string}\" = ['I run \"echo {name}",
        "{user:string}\" = ['I run \"echo {user}",
    )];
    assert_run(
        "responses/texts",
        &same_name,
        2,
        &["the argument or the recorded value"],
    );
}

#[test]
fn a_recorded_token_is_its_text_and_a_cell_reads_its_variable() {
    let edits = [
        ("apps/tokens.toml", "b3RoZXI=", "dG9rZW4="),
        ("apps/tokens.toml", ":other", ""),
    ];
    assert_run("responses/texts", &edits, 1, &["2 passed, 2 failed"]);
}

#[test]
fn a_late_stream_is_no_answer_and_a_stated_charset_proves_an_absence() {
    assert_run("feeds/bodies", &[], 0, &["2 passed, 0 failed"]);
}

#[test]
fn a_stream_that_has_begun_is_an_answer_and_undecoded_text_proves_nothing() {
    let edits = [
        (FEED, "sleep 60; ", ""),
        ("features/bodies.feature", "for 3", "for 30"),
        (FEED, r"; charset=iso-8859-1\n\nth", r"\n\ncaf"),
    ];
    let parts = [
        "0 passed, 2 failed",
        "kind: violation",
        "kind: inconclusive",
    ];
    assert_run("feeds/bodies", &edits, 1, &parts);
}

#[test]
fn only_an_alarm_fails_a_scenario_on_a_kept_cluster() {
    for (line, code, part) in [("order placed", 0, "1 passed"), ("order lost", 1, "alarm")] {
        let trellis = edited("feeds", &[(FEED, "order placed", line)]);
        let up = trellis.up(&["feed", "--nodes", "1"]);
        trellis
            .call(&["test", "--against", "up:feed", "features/kept.feature"])
            .assert(code, &[part]);
        trellis.ok(&["down"]);
        up.wait();
    }
}

#[test]
fn a_joined_public_node_is_a_peer_and_does_not_pass_for_the_own_node() {
    let trellis = edited("joined", &[]);
    let public = trellis.up(&["devchain", "--name", "public", "--nodes", "3"]);
    let endpoints = |node| trellis.node("public", node)["endpoints"].clone();
    let joined = endpoints("NODE_1");
    let (http, p2p) = (&joined["http"], &joined["p2p"]);
    let external = format!("external.PUBLIC.endpoints = {{ http = {http}, p2p = {p2p} }}");
    // On a busy machine, a branch of its own could outgrow the finality of the public chain.
    let node = "nodes.NODE_1.overrides.leads = false";
    trellis.write(
        "mine.toml",
        &format!("app = 'devchain'\n{node}\n{external}"),
    );
    let mine = trellis.up(&["mine.toml"]);
    let mut feature = read(&trellis.path("features/joined.feature"));
    for (peer, node) in [
        ("PEER_1", "NODE_1"),
        ("PEER_2", "NODE_2"),
        ("PEER_3", "NODE_3"),
    ] {
        let url = endpoints(node)["http"].as_str().unwrap().to_owned();
        feature = feature.replace(&format!("env({peer})"), &url);
    }
    let run = |feature: &str| {
        trellis.write("features/joined.feature", feature);
        trellis.call(&["test", "features/joined.feature"])
    };

    run(&feature).assert(0, &["1 passed"]);
    run(&feature.replace("I restart", "I stop")).assert(1, &["no node is running", "inconclusive"]);

    // The majority now needs the vote of the joined node.
    trellis.ok(&["start", "NODE_1", "--cluster", "mine"]);
    trellis.ok(&["stop", "NODE_3", "--cluster", "public"]);
    let check = "sync-check --local up:mine --public up:public";
    let check: Vec<_> = check.split(' ').collect();
    let by_command = trellis.start(&check);
    run(&feature).assert(0, &["1 passed"]);
    let (code, text) = by_command.wait();
    assert!(code == Some(0) && text.contains("2 of 3 peers"), "{text}");

    for (name, up) in [("mine", mine), ("public", public)] {
        trellis.ok(&["down", "--cluster", name]);
        up.wait();
    }
}

#[test]
fn a_search_fails_redis_only_without_the_repair_of_its_file() {
    let redis = ["redis-server", "--version"];
    if !is_selected() || !has(&redis, "apt-get install redis-server") {
        return;
    }
    let search = "explore features/redis.feature --crash-points --seed=1 --for=30s --shrink-for=0s --confirm=1";
    let search: Vec<_> = search.split(' ').collect();
    edited("faults", &[])
        .call(&search)
        .assert(0, &["no failure in"]);
    edited("faults", &[("apps/redis.toml", "redis-check-aof", "true")])
        .call(&search)
        .assert(1, &["Bad file format"]);
}

fn edited(subject: &str, edits: &[Edit]) -> TrellisCommand {
    let trellis = trellis_in(&format!("suites/{subject}"));
    for (file, old, new) in edits {
        let text = read(&trellis.path(file));
        assert!(text.contains(old), "{file} lacks {old}");
        trellis.write(file, &text.replace(old, new));
    }
    trellis
}

/// Runs `SUBJECT/FEATURE` after the edits.
#[track_caller]
fn assert_run(suite: &str, edits: &[Edit], code: i32, parts: &[&str]) {
    let (subject, feature) = suite.split_once('/').unwrap();
    let feature = format!("features/{feature}.feature");
    edited(subject, edits)
        .call(&["test", "--concurrency=10", &feature])
        .assert(code, parts);
}
