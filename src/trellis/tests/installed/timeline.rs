//! What histories and load conclude from the members and faults of a cluster.

use std::thread;

use test_support::{
    machine::{has, has_namespaces},
    trellis_command::TrellisCommand,
};

use super::{SLEEPER, assert_steps, with_file};

const APP: &str = r#"
program = "python3"
args = ["{{ app.dir }}/node.py", "{{ node.name }}", "{{ node.http.listen }}", "{{ app.dir }}/{{ cluster }}"]
ports = { http = 8080 }
ready = ["GET /status"]
needs = { db = "needs/db.toml" }
client = { write = "POST /keys/{{ key }}?{{ value }}", read = "GET /keys/{{ key }}" }
"#;
const CLIENTS: &str = "4 clients keep reading and writing 2 keys";
const LINEARIZABLE: &str = "the history is linearizable";
const LOAD: &str = "I keep sending GET /work 20 times a second";
const RUNS: &str = "the cluster runs for 1 second";

fn has_python() -> bool {
    has(&["python3", "--version"], "apt-get install python3")
}

fn project() -> TrellisCommand {
    let trellis = with_file(APP);
    trellis.write("apps/node.py", include_str!("timeline/node.py"));
    trellis.write("apps/needs/db.toml", SLEEPER);
    trellis
}

/// Runs each list of steps on its own cluster of 2 nodes, all at once. An empty error stands for a pass.
fn assert_verdicts(cases: &[(&[&str], &str)]) {
    if !has_python() {
        return;
    }
    thread::scope(|scope| {
        for (steps, error) in cases {
            scope.spawn(move || {
                let steps = format!("Given a cluster of 2 nodes\n* {}", steps.join("\n* "));
                assert_steps(&project(), &steps, i32::from(!error.is_empty()), &[error]);
            });
        }
    });
}

#[test]
fn a_node_that_joins_gets_clients() {
    let works = "the clients work for 1 second";
    assert_verdicts(&[
        (&[CLIENTS, "I start NODE_3", works, LINEARIZABLE], ""),
        (
            &[CLIENTS, "I start LIAR", works, LINEARIZABLE],
            "on LIAR: read \"invented\"",
        ),
    ]);
}

#[test]
fn a_history_must_meet_the_faults_of_dependencies() {
    let (kill, start) = ("I kill DB", "I start DB");
    assert_verdicts(&[
        (&[CLIENTS, kill, start, LINEARIZABLE], ""),
        (
            &[kill, start, CLIENTS, LINEARIZABLE],
            "all faults ended before the clients",
        ),
    ]);
}

#[test]
fn a_history_must_meet_a_full_disk() {
    let (fill, free) = (
        "I fill the disk of NODE_1",
        "I make room on the disk of NODE_1",
    );
    if has_namespaces() {
        assert_verdicts(&[
            (&[CLIENTS, fill, free, LINEARIZABLE], ""),
            (
                &[CLIENTS, LINEARIZABLE, fill, free, LINEARIZABLE],
                "no client worked during a fault: full disk of NODE_1",
            ),
        ]);
    }
}

#[test]
fn load_must_succeed_on_each_healthy_node_in_the_end() {
    let (stop, breaks) = ("I stop NODE_2", "I send POST /break to NODE_1");
    assert_verdicts(&[
        (&[LOAD, stop, RUNS], ""),
        (&[LOAD, "I restart NODE_1"], ""),
        (
            &[LOAD, stop, breaks, RUNS],
            "did not succeed on NODE_1 in the end",
        ),
        (
            &[LOAD, RUNS, "I restart NODE_2", breaks, RUNS],
            "did not succeed on NODE_1 in the end",
        ),
        (&[LOAD, "requests may keep failing", stop, breaks, RUNS], ""),
    ]);
}

#[test]
fn a_stop_hides_no_outage_and_a_writer_must_recover() {
    let [first, second] = ["NODE_1", "NODE_2"].map(|it| format!("I send POST /break to {it}"));
    let [works, fails] = [8, 3].map(|it| format!("the cluster runs for {it} seconds"));
    let (writes, stop) = ("I keep writing", "I stop all nodes");
    let never = "the background writer to succeed in the end";
    let late = "I send POST /break-late to NODE_1";
    let one_more = "1 more write is acknowledged within 5 seconds";
    assert_verdicts(&[
        (&[LOAD, RUNS, stop], ""),
        (
            &[LOAD, &works, &first, &second, &fails, stop],
            "before a fault that has not ended",
        ),
        (&[writes, "I restart all nodes"], ""),
        (&[writes, RUNS, &second, late], never),
        (&[writes, &second, one_more], ""),
        (&[writes, &second, late, one_more], "1 more writes to be"),
        (&[writes, RUNS, &first, &second, "I stop writing"], never),
        (
            &[writes, RUNS, "requests may keep failing", &first, &second],
            "",
        ),
    ]);
}

#[test]
fn a_stopped_dependency_explains_failed_requests() {
    let [first, second] = ["NODE_1", "NODE_2"].map(|it| format!("I send POST /break to {it}"));
    let runs = "the cluster runs for 3 seconds";
    assert_verdicts(&[
        (&[LOAD, "I stop DB", &first, &second, runs], ""),
        (
            &[LOAD, &first, &second, runs],
            "were answered with a success",
        ),
    ]);
}

#[test]
fn isolating_a_stopped_node_has_no_effect() {
    if has_namespaces() {
        let steps = ["I stop NODE_2", "I isolate NODE_2", "I heal the network"];
        assert_verdicts(&[(&steps, "NODE_2 was down")]);
    }
}

#[test]
fn a_latency_claim_needs_enough_requests_and_a_limit_that_they_can_reach() {
    let claim = |percent, limit| {
        format!("the slowest of {percent} % of answers took less than {limit} seconds")
    };
    assert_verdicts(&[
        (&[LOAD, RUNS, &claim("90", 10)], ""),
        (
            &[LOAD, RUNS, &claim("99.9", 10)],
            "a claim about 99.9 % needs 1000",
        ),
        (
            &[LOAD, RUNS, &claim("90", 11)],
            "requests are given up after 10s",
        ),
    ]);
}

#[test]
fn requests_of_a_scenario_file_wait_as_long_as_its_latency_allows() {
    if !has_python() {
        return;
    }
    let trellis = project();
    let file = "app = 'apps/mine.toml'\nnodes = 1\nrun_for = '1s'
        workload = [{ type = 'requests', request = 'GET /slow', per_second = 20 }]
        expect = [{ type = 'latency', percent = 90, within = '30s' }]";
    trellis.write("slow.toml", file);
    trellis.ok(&["run", "slow.toml"]);
}

#[test]
fn a_filter_that_gives_false_or_nothing_is_no_success() {
    if !has_python() {
        return;
    }
    for (filter, code) in [(".yes", 0), (".no", 1), (".other", 1), ("empty", 1)] {
        let trellis = project();
        let load =
            format!("{{ type = 'requests', request = 'GET /work | {filter}', per_second = 2 }}");
        let file =
            format!("app = 'apps/mine.toml'\nnodes = 1\nrun_for = '1s'\nworkload = [{load}]");
        trellis.write("load.toml", &file);
        let expected = ["", "no request was answered with a success"][usize::from(code == 1)];
        trellis
            .call(&["run", "load.toml"])
            .assert(code, &[expected]);
    }
}
