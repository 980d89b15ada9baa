//! Crashes at file calls, and the search for them.
//!
//! `TRELLIS_TEST_ROUNDS=10` kills a search 20 times instead of twice.

use std::{fs, thread, time::Duration};

use serde_json::Value;
use test_support::{
    machine::{has, is_selected},
    trellis_command::{TrellisCommand, is_alive},
};

use super::{SLEEPER, assert_steps, eventually, number, trellis};

/// Lists its files at each start, and then replaces one again and again, by a deletion and a rename.
const REPLACER: &str = r#"
program = "sh"
args = ["-c", """cd {{ node.data }}; echo $$ >>{{ app.dir }}/../pids; echo found $(ls) .; echo x >started; echo up
while :; do echo x | dd of=new conv=fsync status=none || exit 1; rm -f state; mv new state; echo replaced; sleep 0.05; done"""]
ready = ["log up"]
"#;

const REPLICA: &str = r#"
program = "/usr/bin/python3"
args = ["{{ app.dir }}/replica.py", "{{ node.data }}", "BUG", "{{ node.http.url }}", { words = "{% for it in nodes %}{{ it.http.url }} {% endfor %}" }]
ports = { http = 8080 }
ready = ["GET /"]

[client]
write = { request = "PUT /{{ key }}", body = "{{ value }}" }
read = "GET /{{ key }} | ."
"#;

const SEARCH: [&str; 5] = [
    "explore",
    "features/a.feature",
    "--crash-points",
    "--seed=1",
    "--jobs=2",
];

fn with_file(file: &str) -> TrellisCommand {
    let trellis = trellis().without_root();
    trellis.write("apps/mine.toml", file);
    trellis
}

fn with_kills(file: &str) -> TrellisCommand {
    let trellis = super::with_file(file);
    trellis.write_scenario(
        "Given a cluster of 1 node\nWhen I inject random kills for 2 seconds\nThen NODE_1 is running",
    );
    trellis
}

#[test]
fn a_node_crashes_exactly_before_or_after_the_call() {
    let begin = "Given a cluster of 1 node\nAnd NODE_1 logs \"replaced\" within 30 seconds";
    for (crash, files) in [
        (
            r#"is killed before it next deletes "state""#,
            "new started state",
        ),
        (r#"is killed after it next deletes "state""#, "new started"),
        (
            r#"loses power with kept names after it renames "n*" for the 2nd time"#,
            "started state",
        ),
        (
            r#"stalls for 100 ms and is killed before it next renames "new""#,
            "new started",
        ),
    ] {
        let steps = format!(
            "{begin}\nWhen NODE_1 {crash}\nThen NODE_1 is stopped\nWhen I start NODE_1\nThen NODE_1 has logged \"found {files} .\""
        );
        assert_steps(&with_file(REPLACER), &steps, 0, &["1 passed"]);
    }
}

#[test]
fn a_node_crashes_in_its_start_or_at_a_line_of_its_log() {
    let steps = r#"Given a cluster of 1 node
        When NODE_1 is killed when it next logs "replaced"
        And NODE_1 is started and killed before it next writes "started"
        Then NODE_1 is stopped"#;
    assert_steps(&with_file(REPLACER), steps, 0, &["1 passed"]);
}

#[test]
fn the_time_for_a_point_of_a_start_begins_when_the_node_is_ready() {
    let steps = r#"Given a cluster of 1 node
        When I kill NODE_1
        And NODE_1 is started and killed before it next writes "started" within 100 ms"#;
    let slow = REPLACER.replace("echo found", "sleep 1; echo found");
    assert_steps(&with_file(&slow), steps, 0, &["1 passed"]);
}

#[test]
fn a_recovery_that_trusts_an_unsynced_file_is_found() {
    if !is_selected() {
        return;
    }
    let trellis = super::with_file(
        r#"program = "sh"
        args = ["-c", """cd {{ node.data }}; [ -e state ] && [ ! -s state ] && exit 1; [ -s new ] && mv new state; echo up
        while :; do sleep 0.5; echo x | dd of=new conv=fsync status=none; mv new state; done"""]
        ready = ["log up"]"#,
    );
    trellis.write_scenario(
        "Given a cluster of 1 node
        When I inject random kills and power losses for 2 seconds
        Then NODE_1 is running",
    );
    let printed = trellis.call(&[&SEARCH[..], &["--shrink-for=1s", "--confirm=1"]].concat());
    printed.assert(1, &["it is started and loses power", "Hit rate: 1 of 1"]);
}

#[test]
fn an_ignored_sync_error_is_found_although_the_next_write_would_mend_it() {
    if !is_selected() {
        return;
    }
    // A line in `acked`, outside its folder, stands for an answer.
    let trellis = super::with_file(
        r#"program = "sh"
        args = ["-c", """cd {{ node.data }}; touch log ../../acked; [ $(wc -l <log) -ge $(wc -l <../../acked) ] || exit 1; echo up
        while :; do echo x >>log; sync log; echo x >>../../acked; sleep 0.1; done"""]
        ready = ["log up"]"#,
    );
    trellis.write_scenario(
        "Given a cluster of 1 node\nWhen I inject random failing disks for 2 seconds\nThen NODE_1 is running",
    );
    let printed = trellis.call(&[&SEARCH[..], &["--shrink-for=1s", "--confirm=1"]].concat());
    printed.assert(1, &["Its crash point: the disk of NODE_1 fails"]);
}

#[test]
fn a_point_that_is_not_reached_fails_the_scenario() {
    let begin = "Given a cluster of 1 node\nWhen NODE_1";
    for step in [
        r#"is killed after it next renames "other" within 200 ms"#,
        r#"will be killed after it next renames "other""#,
    ] {
        let steps = format!("{begin} {step}\nThen NODE_1 is running");
        assert_steps(
            &with_file(REPLACER),
            &steps,
            1,
            &["inconclusive", "\"other\""],
        );
    }
    let misspelt = format!("{begin} is killed after it next moves \"new\"");
    assert_steps(&with_file(REPLACER), &misspelt, 2, &["moves", "renames"]);
}

#[test]
fn a_node_that_lost_a_file_of_its_first_start_gets_a_remedy() {
    let file = r#"program = "sh"
        args = ["-c", "cd {{ node.data }}; [ -e id ] || echo 1 >id; [ -s id ] && echo up && sleep 1000"]
        ready = ["log up"]"#;
    let remedy = "all earlier writes have reached the disks";
    for (step, code, text) in [("NODE_1 is running", 1, remedy), (remedy, 0, "1 passed")] {
        let steps = format!(
            "Given a cluster of 1 node\nAnd {step}\nWhen I cut the power of NODE_1 with kept names\nAnd I start NODE_1"
        );
        assert_steps(&with_file(file), &steps, code, &[text]);
    }
}

#[test]
fn a_log_beside_the_data_does_not_stand_for_the_data() {
    let logs = "while :; do echo x >>server.log; sleep 0.05; done";
    with_kills(&SLEEPER.replace("exec sleep 1000", logs))
        .call(&SEARCH)
        .assert(2, &["there is no crash point"]);
}

#[test]
fn a_search_without_any_point_or_crash_is_refused() {
    let trellis = with_kills(SLEEPER);
    trellis
        .call(&SEARCH)
        .assert(2, &["there is no crash point"]);
    trellis.write_scenario("Given a cluster of 1 node\nWhen I inject random pauses for 1 second");
    trellis.call(&SEARCH).assert(2, &["needs `kills`"]);
}

#[test]
fn a_search_sees_the_steps_inside_own_phrases() {
    let trellis = with_kills(&format!(
        "{SLEEPER}phrases.'it freezes' = ['I inject random pauses for 1 second']"
    ));
    trellis
        .call(&SEARCH)
        .assert(2, &["no claim about all data"]);
    trellis.write_scenario("Given a cluster of 1 node\nWhen it freezes");
    trellis.call(&SEARCH).assert(2, &["needs `kills`"]);
}

#[test]
fn an_interrupted_search_keeps_its_coverage() {
    let trellis = with_kills(REPLACER);
    let mut search = trellis.start(&SEARCH);
    search.wait_for(": passed");
    search.signal("INT");
    let (code, output) = search.wait();
    assert_eq!(code, Some(130), "{output}");
    let file = output
        .lines()
        .find_map(|it| it.strip_prefix("all points: "));
    let points = fs::read(trellis.path(file.expect(&output))).unwrap();
    let points: Vec<Value> = serde_json::from_slice(&points).unwrap();
    assert!(points.iter().any(|it| it["outcome"] == "passed"));
    trellis.assert_clean();
}

#[test]
fn writes_that_a_node_loads_late_are_no_finding() {
    if !is_selected() {
        return;
    }
    // One key is late, or all of them are.
    for late in ["$1", "$@"] {
        let trellis = super::with_file(&r#"program = "sh"
        args = ["-c", """cd {{ node.data }}; mkdir -p new old; set -- new/*; mv LATE old; (sleep 9; mv old/* new) &
        echo up; while :; do echo x >>log; sleep 0.1; done"""]
        ready = ["log up"]
        client.write = "run sh -c 'echo $1 >$0' {{ node.data }}/new/{{ key }} {{ value }}"
        client.read = "run sh -c 'cat $0 || true' {{ node.data }}/new/{{ key }}""#.replace("LATE", late));
        trellis.write_scenario(
            "Given a cluster of 1 node
        And I write 3 keys
        When I inject random kills for 2 seconds
        And I write 3 keys
        Then no acknowledged write is lost",
        );
        let limits = [
            "--for=1s",
            "--resume=table",
            "--shrink-for=1s",
            "--confirm=1",
        ];
        let printed = trellis.call(&[&SEARCH[..], &limits].concat());
        printed.assert(0, &["late, not lost", "no failure in"]);
        assert!(!trellis.path("features/a-shrunk.feature").exists());
    }
}

#[test]
fn a_node_that_hangs_in_its_recovery_is_a_finding() {
    if !is_selected() {
        return;
    }
    // A recovered node rests. Otherwise, its second kill could hit the bug by luck, in a state that is sound.
    let hangs = r"[ ! -e new ] || [ -e state ] || exec sleep 1000; echo up
        mkdir {{ node.data }}.used || exec sleep 1000";
    let trellis = super::with_file(&REPLACER.replace("echo up", hangs));
    trellis.write_scenario(
        "Given nodes must be ready within 5 seconds
        And a cluster of 1 node
        When I inject random kills for 2 seconds
        Then NODE_1 is running",
    );
    let printed = trellis.call(&[&SEARCH[..], &["--shrink-for=1s", "--confirm=1"]].concat());
    printed.assert(1, &["a node does not start again"]);
}

#[test]
fn a_killed_search_leaves_no_stopped_or_held_process() {
    if !is_selected() {
        return;
    }
    let mut random = fastrand::Rng::with_seed(1);
    for _ in 0..2 * number("TRELLIS_TEST_ROUNDS").unwrap_or(1) {
        let trellis = with_kills(REPLACER);
        let mut search = trellis.start(&SEARCH);
        search.wait_for("saved states");
        thread::sleep(Duration::from_millis(random.u64(..3000)));
        search.signal("KILL");
        search.wait();
        eventually("the end of all nodes", || {
            let pids = fs::read_to_string(trellis.path("pids")).unwrap();
            !pids.lines().any(is_alive)
        });
    }
}

#[test]
fn a_bug_that_only_followers_have_is_found_and_the_correct_store_is_clean() {
    if !has(
        &["/usr/bin/python3", "--version"],
        "apt-get install python3",
    ) {
        return;
    }
    let search = |bug: &str| {
        let trellis = super::with_file(&REPLICA.replace("BUG", bug));
        trellis.write("apps/replica.py", include_str!("crash_points/replica.py"));
        trellis.write_scenario(
            "Given a cluster of 3 nodes
            And I keep writing
            And 5 more writes are acknowledged within 30 seconds
            When I inject random kills for 2 seconds
            And I stop writing
            Then every node has every acknowledged write within 3 seconds",
        );
        let printed =
            trellis.call(&[&SEARCH[..], &["--for=30s", "--resume=table", "--confirm=1"]].concat());
        (trellis, printed)
    };
    let (_, clean) = search("none");
    clean.assert(0, &["no failure in"]);
    assert!(!clean.err.contains("NODE_3 points"), "{}", clean.err);
    let (trellis, found) = search("delete-first");
    found.assert(1, &["Hit rate: 1 of 1"]);
    let shrunk = fs::read_to_string(trellis.path("features/a-shrunk.feature")).unwrap();
    assert!(
        shrunk.contains("is killed") && !shrunk.contains("NODE_1"),
        "{shrunk}"
    );
}
