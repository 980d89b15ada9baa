//! What answers count as: a correct store passes although it sheds load, redirects, or has a slow driver.

use std::{fs, io::ErrorKind, net::TcpListener};

use test_support::{
    machine::{has, has_namespaces},
    trellis_command::TrellisCommand,
};

use super::{SLEEPER, assert_steps, with_file};

const REQUESTS: &str = r#"
program = "python3"
args = [
    "{{ app.dir }}/store.py", "serve", "{{ app.dir }}/{{ cluster }}", "{{ node.http.listen }}",
    "{% if node.index == 1 or values.habit != 'redirects' %}self{% else %}{{ nodes[0].http.address }}{% endif %}",
    "{{ values.habit }}",
]
ports = { http = 8080 }
values = { habit = "HABIT" }

[client]
write = "POST /write?key={{ key }}&value={{ value }}"
read = { request = "POST /read?key={{ key }}", text = true }
local_read = { request = "POST /read?key={{ key }}&local=1", text = true }
cas = "POST /cas?key={{ key }}&value={{ value }}&old={{ old }}"
mismatch = [412]
"#;
const JUDGED: &str = "Given a cluster of 2 nodes
    And 4 clients keep reading and writing 2 keys
    And 200 more operations succeed within 30 seconds
    Then the history is linearizable
    And no acknowledged write is lost";
const DELETED: &str = "Given a cluster of 1 node
    When I write 'v' to key 'k' on NODE_1
    And I delete key 'k' on NODE_1";
const KEPT_AT_LEADER: &str = "a linearizable read of every acknowledged key gives its value";
const NO_VALUE: &str = "no read has given a value";
const FOLLOWS: &str = "follow_redirects = true";

fn with_store(file: &str) -> Option<TrellisCommand> {
    has(&["python3", "--version"], "apt-get install python3").then(|| {
        let trellis = with_file(file);
        trellis.write("apps/store.py", include_str!("answers.py"));
        trellis
    })
}

/// The file for a store with `habit`, and with `more` in its `[client]`.
fn requests(habit: &str, more: &str) -> String {
    REQUESTS.replace("HABIT", habit) + more
}

/// The file for a driver that needs `seconds` to start.
fn driver(top: &str, seconds: u32, more: &str) -> String {
    let command = "run python3 apps/store.py drive {{ node.data }}";
    format!("{SLEEPER}{top}\nclient.driver = {{ command = '{command} {seconds}'{more} }}")
}

#[track_caller]
fn check(file: &str, steps: &str, code: i32, expected: &[&str]) {
    if let Some(trellis) = with_store(file) {
        assert_steps(&trellis, steps, code, expected);
    }
}

/// The file for a driver with `watches`. A node is ready when that driver has started.
fn watching(watches: &str) -> String {
    driver(watches, 0, "").replace("log up", "driver status")
}

fn lines_in(trellis: &TrellisCommand, file: &str) -> usize {
    fs::read_to_string(trellis.path(file))
        .unwrap()
        .lines()
        .count()
}

#[test]
fn refusals_by_text_and_status_are_neither_values_nor_missing_keys() {
    let file = requests("sheds", "refused = ['LOADING', 503]");
    check(&file, JUDGED, 0, &["1 passed"]);
}

#[test]
fn a_refused_final_read_is_repeated_by_itself() {
    let steps = "Given a cluster of 2 nodes
        When I write 40 keys
        Then every node has every acknowledged write within 20 seconds";
    check(
        &requests("sheds", "refused = ['LOADING', 503]"),
        steps,
        0,
        &["1 passed"],
    );
}

#[test]
fn a_refused_final_read_does_not_hide_a_lost_write() {
    let file = requests("sheds", "refused = ['LOADING', 503]");
    let file = file.replace("key={{ key }}&local", "key=other-{{ key }}&local");
    let steps = "Given a cluster of 1 node
        When I write 40 keys
        Then every node has every acknowledged write within 3 seconds";
    check(
        &file,
        steps,
        1,
        &["40 of 40 acknowledged writes are not on"],
    );
}

#[test]
fn a_deleted_key_must_stay_absent() {
    let kept = format!("{DELETED}\nThen {KEPT_AT_LEADER}");
    let absent = format!("{kept}\nAnd key 'k' reads nothing on NODE_1");
    let works = requests("none", "delete = 'POST /delete?key={{ key }}'");
    check(&works, &absent, 0, &["1 passed"]);
    check(&driver("", 0, ", delete = true"), &absent, 0, &["1 passed"]);
    let does_nothing = requests("none", "delete = 'POST /read?key={{ key }}'");
    let expected = r#"k reads "v", although it was deleted"#;
    check(&does_nothing, &kept, 1, &[expected, "and is back"]);
    check(
        &requests("none", ""),
        &kept,
        2,
        &["`delete` in each [client]"],
    );
}

#[test]
fn a_misspelt_read_shows_no_absence() {
    let file = requests("none", "delete = 'POST /delete?key={{ key }}'");
    let file = file.replace("/read?", "/raed?");
    for (claim, failure) in [
        ("key 'k' reads nothing on NODE_1", NO_VALUE),
        (KEPT_AT_LEADER, NO_VALUE),
    ] {
        check(&file, &format!("{DELETED}\nThen {claim}"), 1, &[failure]);
    }
}

#[test]
fn the_read_of_one_node_shows_nothing_about_that_of_another() {
    let kinds = "[kinds.right]
        [kinds.wrong.client]
        write = 'POST /write?key={{ key }}&value={{ value }}'
        read = { request = 'POST /raed?key={{ key }}', text = true }";
    let steps = "Given a cluster of 1 right and 1 wrong nodes
        When I write 'v' to key 'k' on NODE_1
        Then key 'k' reads 'v' on NODE_1
        And key 'k' reads nothing on NODE_2";
    check(&requests("none", kinds), steps, 1, &[NO_VALUE]);
    let by_value = "kinds = { right = {}, wrong.values.habit = 'x' }\n[client]";
    let by_value = requests("none", "").replace("[client]", by_value).replace(
        "read?key=",
        "read?key={{ values.habit | replace('none', '') }}",
    );
    check(&by_value, steps, 1, &[NO_VALUE]);
}

#[test]
fn keys_of_trellis_replace_none_of_the_scenario() {
    let steps = "Given a cluster of 1 node
        When I write 'v' to key 'key-00001'
        Then key 'key-00002' reads nothing on NODE_1
        And key 'key-00002' reads nothing on NODE_1
        When I write 1 key
        Then key 'key-00001' reads 'v' on NODE_1";
    check(&requests("none", ""), steps, 0, &["1 passed"]);
}

#[test]
fn an_isolated_replica_that_has_the_delete_has_lost_nothing() {
    let redis = ["redis-server", "--version"];
    if !has(&redis, "apt-get install redis-server") || !has_namespaces() {
        return;
    }
    let file = r#"
        program = "redis-server"
        args = [{ words = """--bind {{ node.client.listen_ip }} --port {{ node.client.port }} --dir {{ node.data }}
            --protected-mode no --repl-diskless-sync-delay 0
            {% if node.index == 2 %}--replicaof {{ nodes[0].client.host }} {{ nodes[0].client.port }}{% endif %}""" }]
        ports = { client = 6379 }
        ready = ["run CLI ping"]
        watch.info = "run CLI info replication"
        watch.keys = "run CLI dbsize"
        roles.leader = "info/role = master"

        [client]
        write = "run CLI set {{ key }} {{ value }}"
        read = "run CLI --json get {{ key }}"
        delete = "run CLI del {{ key }}""#;
    let file = file.replace("CLI", "redis-cli -e -u redis://{{ node.client.address }}");
    let steps = "Given a cluster of 2 nodes
        When I write 'v' to key 'k' on NODE_1
        And NODE_2 has keys = 1 within 30 seconds
        And I delete key 'k' on NODE_1
        And NODE_2 has keys = 0 within 30 seconds
        And I isolate NODE_2
        Then no acknowledged write is lost
        And key 'k' reads nothing on NODE_2
        When I write 'v' to key 'later' on NODE_1
        Then no acknowledged write is lost";
    assert_steps(&with_file(&file), steps, 0, &["1 passed"]);
    let behind_cut = steps.replace("isolate NODE_2", "isolate NODE_1");
    assert_steps(
        &with_file(&file),
        &behind_cut,
        1,
        &["NODE_1 may still have", "kind: inconclusive"],
    );
}

#[test]
fn keys_and_values_can_be_recorded_ones() {
    let file = requests("none", "delete = 'POST /delete?key={{ key }}'");
    let recorded = r#"Given a cluster of 1 node
        When I write '{"a": "k"}' to key 'name'
        And I send POST /read?key=name to NODE_1
        And I record /a of the answer as "n"
        And I write 'v{{ n }}' to key '{{ n }}'
        Then key 'k' reads 'vk' on NODE_1
        And key '{{ n }}' reads 'v{{ n }}' on NODE_1"#;
    let deleted = "I delete key '{{ n }}' on NODE_1\nAnd key 'k' reads nothing on NODE_1";
    for (last, code, expected) in [
        (deleted, 0, "1 passed"),
        ("key '{{ n }}' reads nothing on NODE_1", 1, r#"reads "vk""#),
        ("key '{{ m }}' reads nothing on NODE_1", 2, "recorded value"),
    ] {
        check(&file, &format!("{recorded}\nAnd {last}"), code, &[expected]);
    }
}

#[test]
fn a_claim_of_absence_does_not_write_to_borrowed_nodes() {
    let Some(trellis) = with_store(&requests("none", "")) else {
        return;
    };
    let _up = trellis.up(&["mine", "--nodes", "1"]);
    let borrowed = "Given the attached cluster 'up:mine'\nWhen the nodes are ready";
    let absent = "Then key 'other' reads nothing on NODE_1";
    let advice = "read a key that exists first";
    assert_steps(&trellis, &format!("{borrowed}\n{absent}"), 1, &[advice]);
    let writes = format!("{borrowed}\nAnd I write 1 key\n{absent}");
    assert_steps(&trellis, &writes, 0, &["1 passed"]);
    trellis.ok(&["down"]);
}

#[test]
fn stored_text_stays_text() {
    let values = ["null", "", r#""quoted""#, "still LOADING", "{{ x }}"];
    let steps = values
        .map(|it| format!("When I write '{it}' to key 'k'\nThen key 'k' reads '{it}' on NODE_1\n"));
    let steps = format!("Given a cluster of 1 node\n{}", steps.concat());
    check(
        &requests("none", "refused = ['LOADING']"),
        &steps,
        0,
        &["1 passed"],
    );
}

#[test]
fn a_value_that_reads_like_a_missing_key_is_no_lost_write() {
    let file = requests("none", "").replace(", text = true", "");
    for value in ["", "null"] {
        let steps = format!(
            "Given a cluster of 1 node
            When I write '{value}' to key 'k'
            Then every node has every acknowledged write within 1 second"
        );
        check(&file, &steps, 1, &["may be the value that was written"]);
    }
}

#[test]
fn a_redirect_to_a_node_is_followed_or_counts_as_a_refusal() {
    for more in [FOLLOWS, "refused = [307]"] {
        check(&requests("redirects", more), JUDGED, 0, &["1 passed"]);
    }
    let read = "Given a cluster of 2 nodes\nThen key 'k' reads '' on NODE_2";
    let hint = ["it redirects to NODE_1", "follow_redirects"];
    check(&requests("redirects", ""), read, 1, &hint);
    check(&requests("redirects", FOLLOWS), read, 1, &["reads nothing"]);
    let stopped = read.replace("Then", "When I kill NODE_1\nThen");
    check(
        &requests("redirects", FOLLOWS),
        &stopped,
        1,
        &["cannot be followed"],
    );
}

#[test]
fn the_evidence_names_the_node_that_answered() {
    let Some(trellis) = with_store(&requests("redirects", FOLLOWS)) else {
        return;
    };
    trellis.write_scenario(
        "Given a cluster of 2 nodes
        And 4 clients keep reading and writing 1 key
        When I write 'v' to key 'k'
        Then key 'k' reads 'v' on NODE_2
        And the history is linearizable",
    );
    trellis.call(&["test", "-v"]).assert(
        0,
        &[
            "1 sample of NODE_1",
            "samples of NODE_1 over",
            "NODE_2 (it redirected)",
        ],
    );
}

#[test]
fn a_redirect_out_of_the_cluster_is_not_followed() {
    let outside = TcpListener::bind("127.0.0.1:0").unwrap();
    outside.set_nonblocking(true).unwrap();
    let address = outside.local_addr().unwrap().to_string();
    let file = requests("redirects", FOLLOWS).replace("{{ nodes[0].http.address }}", &address);
    let read = "Given a cluster of 2 nodes\nThen key 'k' reads '' on NODE_2";
    check(&file, read, 1, &[&format!("it redirects to {address}")]);
    assert_eq!(outside.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
}

#[test]
fn the_redirect_of_a_local_read_is_not_followed() {
    let file = requests("redirects", FOLLOWS).replace("&local=1", "");
    let steps = "Given a cluster of 2 nodes
        When I write 1 key
        Then every node has every acknowledged write within 3 seconds";
    check(&file, steps, 1, &["cannot read from NODE_2"]);
    let without = file.replace("local_read", "# local_read");
    check(
        &without,
        steps,
        1,
        &["it redirects to NODE_1", "`local_read`"],
    );
    check(&without, JUDGED, 0, &["1 passed"]);
}

#[test]
fn a_misspelt_local_read_does_not_show_a_lost_write() {
    let file = requests("none", "").replace("read?key={{ key }}&local", "raed?key={{ key }}&local");
    let steps = "Given a cluster of 1 node
        And 2 clients keep reading and writing 1 key
        Then the history shows a lost write";
    check(&file, steps, 1, &["`local_read`", "reads nothing"]);
}

#[test]
fn a_driver_may_start_slower_than_clients_give_up_and_is_reused() {
    let Some(trellis) = with_store(&driver("", 4, ", cas = true")) else {
        return;
    };
    let steps = "Given a cluster of 1 node
        And 2 clients keep reading and writing 1 key
        Then 1 more operation succeeds within 3 seconds
        And 500 more operations succeed within 60 seconds
        And the history is linearizable
        And a linearizable read of every acknowledged key gives its value";
    assert_steps(&trellis, steps, 0, &["1 passed"]);
    // One for each client, and at most four for the steps, which read about 25 keys.
    assert!((3..=6).contains(&lines_in(&trellis, "drivers")));
}

#[test]
fn many_reads_get_more_drivers_and_their_time_is_not_that_of_the_replicas() {
    let leads = "watch.peers = 'driver status | .peers | length'\nroles.leader = 'peers = 0'";
    let Some(trellis) = with_store(&watching(leads).replace("}} 0'", "}} 0 0.1'")) else {
        return;
    };
    let steps = "Given a cluster of 1 node
        When I write 40 keys
        Then every node has every acknowledged write within 1 second";
    assert_steps(&trellis, steps, 0, &["1 passed"]);
    // One of them answers the polls.
    assert!(lines_in(&trellis, "drivers") > 2);
}

#[test]
fn the_start_of_a_driver_is_not_the_time_of_a_step() {
    let steps = "Given a cluster of 1 node\nThen writes are accepted within 3 seconds";
    check(&driver("", 6, ""), steps, 0, &["1 passed"]);
}

#[test]
fn the_time_between_polls_is_not_the_silence_of_a_node() {
    let watches = "watch_every = '3s'\nwatch = { peers = 'driver status | .peers | length' }";
    let steps = "Given a cluster of 1 node
        And nodes may be silent for 2 seconds
        Then for 4 seconds, every node has peers = 0";
    check(&watching(watches), steps, 0, &["1 passed"]);
}

#[test]
fn a_wait_asks_once_more_before_its_deadline() {
    // Only the first poll fails.
    let watch = "watch_every = '3s'\nwatch.polls = 'run sh -c \"echo >>seen; wc -l <seen\"'";
    let steps = "Given a cluster of 1 node\nThen every node has polls >= 2 within 2 seconds";
    check(&format!("{SLEEPER}{watch}"), steps, 0, &["1 passed"]);
}

#[test]
fn a_driver_that_never_answers_is_named() {
    let command = r#"run sh -c "echo still loading >&2; exec sleep 1000" {{ node.name }}"#;
    let file = format!("{SLEEPER}client.driver = {{ command = '{command}', start_within = '2s' }}");
    let steps = "Given a cluster of 1 node
        And 2 clients keep reading and writing 1 key
        Then the history is linearizable";
    check(
        &file,
        steps,
        1,
        &["never answered since its start", "| still loading"],
    );
}

#[test]
fn one_driver_answers_all_polls_at_the_interval_of_the_file() {
    let watches = "watch_every = '1s'\nwatch = { peers = 'driver status | .peers | length' }";
    let Some(trellis) = with_store(&watching(watches)) else {
        return;
    };
    let steps = "Given a cluster of 1 node\nThen for 4 seconds, every node has peers = 0";
    assert_steps(&trellis, steps, 0, &["1 passed"]);
    // The other driver is that of the steps about keys.
    assert!(lines_in(&trellis, "drivers") <= 2);
    let polls = lines_in(&trellis, "polls");
    assert!((3..=12).contains(&polls), "{polls}");
}

#[test]
fn a_misspelt_name_or_path_of_a_watch_proves_nothing() {
    let steps = "Given a cluster of 1 node\nThen every node has peers = 0 within 3 seconds";
    for (watch, expected) in [
        ("driver status | .peerz | length", "missing"),
        ("driver statuz | .peers | length", "no such value"),
    ] {
        let file = watching(&format!("watch = {{ peers = '{watch}' }}"));
        check(&file, steps, 1, &[expected]);
    }
}

#[test]
fn a_setting_that_cannot_work_is_refused() {
    let listing = |more| requests("none", more);
    for (file, expected) in [
        (listing("refused = [200]"), "this status is a success"),
        (listing("refused = [412]"), "listed twice"),
        (listing("refused = [true]"), "or a status such as 503"),
        (
            listing("").replace("cas =", "# cas ="),
            "`mismatch` needs `cas`",
        ),
        (
            format!("{SLEEPER}watch = {{ a = 'driver a' }}"),
            "there is no driver",
        ),
        (
            driver("watch = { a = 'driver a b' }", 0, ""),
            "expected a word",
        ),
        (driver("watch_every = '1m'", 0, ""), "from 10ms to 3s"),
        (driver("", 0, ", start_within = '0s'"), "within 0 seconds"),
        (
            driver("client.follow_redirects = true", 0, ""),
            "has no other keys",
        ),
    ] {
        check(&file, "Given a cluster of 1 node", 2, &[expected]);
    }
}
