//! The four kinds of failure, on the screen, in the reports and in `trellis explore`.

use std::{fs, net::TcpListener, thread};

use test_support::trellis_command::TrellisCommand;

use super::{SLEEPER, assert_steps, with_file};

/// Nothing listens on it.
const PORT: &str = "ports.http = 80\nenv.LISTEN = '{{ node.http.listen }}'\n";
const STOPS_TWICE: &str = "When I stop the first node\nAnd I stop NODE_1";

fn project() -> TrellisCommand {
    with_file(&format!(
        "{SLEEPER}{PORT}watch.state = 'run echo name={{{{ node.name }}}}'\nroles.first = '/name = NODE_1'\nrequests.fail = 'run false'"
    ))
}

#[track_caller]
fn assert_kind(trellis: &TrellisCommand, options: &[&str], kind: &str) {
    let printed = trellis.call(&[&["test"], options].concat());
    printed.assert(1, &[&format!("| kind: {kind} (")]);
    for (file, part) in [
        (
            "events.ndjson",
            format!(r#""attempt_failed","kind":"{kind}""#),
        ),
        ("events.ndjson", format!(r#""}},"kind":"{kind}"}}"#)),
        ("cucumber.json", format!(r#""kind":"{kind}""#)),
        ("junit.xml", format!(r#"type="{kind}""#)),
    ] {
        let text = fs::read_to_string(trellis.path("target/trellis/latest").join(file)).unwrap();
        assert!(text.contains(&part), "{file} lacks {part}: {text}");
    }
}

#[test]
fn the_screen_and_the_reports_have_the_kind_of_a_failure() {
    for (steps, kind) in [
        ("Then NODE_1 has /name = other", "violation"),
        ("Then no node has /nam = other", "inconclusive"),
        ("Then from now on, no node has /nam = other", "inconclusive"),
        ("When I send GET / to NODE_1", "inconclusive"),
        (
            "When I run \"echo 7\" on NODE_1\nThen the answer has / = seven",
            "inconclusive",
        ),
        (
            "When I stop NODE_1\nAnd I send fail to NODE_1",
            "inconclusive",
        ),
        (
            "When I stop NODE_1\nAnd I run 'false' on NODE_1",
            "inconclusive",
        ),
        (
            "When I stop NODE_1\nAnd I wipe the data of NODE_1\nAnd I start NODE_1",
            "inconclusive",
        ),
        (
            "Then 'no-such-program' succeeds on NODE_1 within 1 second",
            "mistake",
        ),
        (STOPS_TWICE, "mistake"),
    ] {
        let trellis = project();
        trellis.write_scenario(&format!("Given a cluster of 2 nodes\n{steps}"));
        assert_kind(&trellis, &[], kind);
    }
}

#[test]
fn a_machine_without_a_free_port_is_the_environment() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let ports = format!("{0}-{0}", taken.local_addr().unwrap().port());
    let trellis = project();
    trellis.write_scenario("Given a cluster of 1 node");
    assert_kind(&trellis, &["--ports", &ports], "environment");
}

#[test]
fn a_violation_outranks_the_failure_of_a_step() {
    let trellis = with_file(&format!("{SLEEPER}{PORT}alarms.fail = ['up']"));
    trellis.write_scenario("Given a cluster of 1 node\nWhen I send GET / to NODE_1");
    assert_kind(&trellis, &[], "violation");
}

#[test]
fn a_driver_that_breaks_its_protocol_is_a_mistake() {
    let trellis = with_file(&format!(
        "{SLEEPER}client.driver.command = 'run yes {{{{ node.name }}}}'"
    ));
    trellis.write_scenario("Given a cluster of 1 node\nThen writes are accepted within 5 seconds");
    assert_kind(&trellis, &[], "mistake");
}

#[test]
fn a_scenario_file_shows_its_kind() {
    let trellis = project();
    trellis.write("s.toml", "app = 'mine'\nnodes = 1\nrun_for = '1s'\n[[expect]]\ntype = 'always'\nthat = 'every node has /name = other'");
    trellis
        .call(&["run", "s.toml"])
        .assert(1, &["kind: violation"]);
}

#[test]
fn explore_does_not_take_a_mistake_for_a_bug() {
    let trellis = project();
    trellis.write_scenario(&format!(
        "Given a cluster of 2 nodes\nWhen I inject random pauses for 1 second\n{STOPS_TWICE}"
    ));
    let explore = ["explore", "features/a.feature", "--seed", "1", "-j", "1"];
    trellis
        .call(&explore)
        .assert(2, &["cannot go on after seed 1", "kind: mistake"]);
    assert!(!trellis.path("features/a-shrunk.feature").exists());
}

#[test]
fn a_probe_without_its_program_is_a_mistake() {
    let trellis = with_file(&SLEEPER.replace("log up", "run no-such-program"));
    trellis.write_scenario("Given a cluster of 1 node");
    assert_kind(&trellis, &[], "mistake");
}

#[test]
fn an_error_with_a_good_status_must_be_read() {
    let trellis = with_file(&format!(
        "{SLEEPER}requests.ask = {{ request = 'run cat', body = '{{\"error\": \"no\"}}' }}"
    ));
    let steps = "Given a cluster of 1 node\nWhen I send ask to NODE_1";
    assert_steps(&trellis, steps, 1, &["no step read it"]);
    assert_steps(
        &trellis,
        &format!("{steps}\nThen the answer has /error = no"),
        0,
        &["1 passed"],
    );
}

#[test]
fn a_filter_does_not_hide_a_misspelt_key() {
    let trellis = with_file(&format!(
        "{SLEEPER}watch.s = 'run echo lag=9 | {{late: (.delay > 5), lag}}'"
    ));
    let steps =
        "Given a cluster of 1 node\nThen NODE_1 has s/lag = 9\nAnd no node has s/late = true";
    assert_steps(
        &trellis,
        steps,
        1,
        &["✔ Then NODE_1", "ever reported `.delay`"],
    );
}

#[test]
fn load_that_never_worked_blames_the_system_only_for_its_answers() {
    thread::scope(|scope| {
        for (request, kind) in [
            ("run false", "violation"),
            ("run echo ok=true | .okay", "inconclusive"),
            ("run ./no-such-program", "mistake"),
        ] {
            scope.spawn(move || {
                let trellis = with_file(&format!("{SLEEPER}requests.s = '{request}'"));
                let steps = "Given a cluster of 1 node\nWhen I keep sending s 2 times a second";
                assert_steps(&trellis, steps, 1, &[&format!("kind: {kind}")]);
            });
        }
    });
}

#[test]
fn a_node_is_not_ready_while_the_filter_of_its_probe_denies_it() {
    for (filter, code, expected) in [
        (".loaded", 0, "1 passed"),
        (".synced", 1, "returned 0: false"),
        (".error | not", 0, "1 passed"),
        (".loded != true", 1, "has no `.loded`"),
    ] {
        let trellis = with_file(&format!(
            r#"program = "sleep"
            args = ["1000"]
            ready = ["run cat {{{{ app.dir }}}}/state | {filter}"]"#
        ));
        trellis.write("apps/state", r#"{"loaded": true, "synced": false}"#);
        let seconds = if code == 0 { 30 } else { 2 };
        let steps =
            format!("Given nodes must be ready within {seconds} s\nAnd a cluster of 1 node");
        assert_steps(&trellis, &steps, code, &[expected]);
    }
}

#[test]
fn the_last_lines_before_an_upgrade_have_the_alarms_of_their_own_kind() {
    let trellis = with_file(
        r#"program = "sh"
        args = ["-c", "trap 'echo corrupt; exit' TERM; echo up; sleep 1000 & wait"]
        ready = ["log up"]
        alarms.fail = ["corrupt"]
        kinds.new.alarms.fail = []"#,
    );
    assert_steps(
        &trellis,
        "Given a cluster of 1 node\nWhen I restart NODE_1 as \"new\"",
        1,
        &["logged an alarm"],
    );
}

#[test]
fn the_file_defines_the_errors_of_requests_but_not_those_of_plain_commands() {
    let trellis = with_file(&format!(
        "{SLEEPER}error = '.rc > 0'\nrequests.ask = 'run echo rc={{{{ node.index - 1 }}}}'"
    ));
    let steps = "Given a cluster of 2 nodes
        Then 'echo rc=1' succeeds on every node within 30 seconds
        When I send ask to NODE_1";
    assert_steps(&trellis, steps, 0, &["1 passed"]);
    let failing = steps.replace("NODE_1", "NODE_2");
    assert_steps(
        &trellis,
        &failing,
        1,
        &["no step read it", "kind: violation"],
    );
}
