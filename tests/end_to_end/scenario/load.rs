//! The verdicts on load, in scenario files and in features, on nodes that fail.
//!
//! Verdicts that need a punctual harness are tested in paused time, in `steps/tests/simulation/latency.rs`.

use std::{
    fmt::Write as _,
    process::Command,
    sync::Arc,
    sync::atomic::{AtomicU64, Ordering},
    thread,
    time::Duration,
};

use axum::{Router, extract::Path, http::StatusCode, routing::any};
use serde_json::Value;
use test_support::trellis_command::{Printed, TrellisCommand};
use tokio::{net::TcpListener, runtime::Runtime, sync::Notify, time};

const APP: &str = r#"
program = "sleep"
args = ["{{ node.http.port }}"]
ports = { http = 8080 }
client = { write = "PUT /work/{{ key }}?value={{ value }}", read = "GET /echo/{{ key }}" }
"#;

/// The answers of a node to the requests for `/work`.
#[derive(Debug, Clone, Copy)]
enum Node {
    Healthy,
    /// Fails the first 10.
    WarmsUp,
    /// Fails all but the first 2.
    Breaks,
    /// Fails 2 of 3.
    Flaky,
    /// Takes a second for each.
    Slow,
}

impl Node {
    async fn answer(self, number: u64) -> StatusCode {
        match self {
            Self::Breaks if number >= 2 => StatusCode::INTERNAL_SERVER_ERROR,
            Self::WarmsUp if number < 10 => StatusCode::SERVICE_UNAVAILABLE,
            Self::Flaky if !number.is_multiple_of(3) => StatusCode::TOO_MANY_REQUESTS,
            Self::Slow => {
                time::sleep(Duration::from_secs(1)).await;
                StatusCode::OK
            }
            _ => StatusCode::OK,
        }
    }
}

/// A project with the external nodes `N1`, `N2` and so on.
struct Project {
    trellis: TrellisCommand,
    urls: Vec<(String, String)>,
    servers: Runtime,
    /// Notified by each request.
    requested: Arc<Notify>,
}

impl Project {
    fn of(nodes: &[Node]) -> Self {
        let servers = Runtime::new().unwrap();
        let requested = Arc::new(Notify::new());
        let serve = |(number, &node): (usize, &Node)| {
            let listener = servers.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
            let url = format!("http://{}", listener.local_addr().unwrap());
            let count = Arc::new(AtomicU64::new(0));
            let requested = Arc::clone(&requested);
            let work = any(move || {
                requested.notify_one();
                node.answer(count.fetch_add(1, Ordering::Relaxed))
            });
            let routes = Router::new()
                .route("/work", work.clone())
                .route("/work/{key}", work)
                .route("/echo/{key}", any(async |Path(key): Path<String>| key));
            servers.spawn(axum::serve(listener, routes).into_future());
            (format!("N{number}"), url)
        };
        let urls = (1..).zip(nodes).map(serve).collect();
        let trellis = super::trellis();
        trellis.write("apps/mock.toml", APP);
        Self {
            trellis,
            urls,
            servers,
            requested,
        }
    }

    fn write_file(&self, tables: &str) {
        let mut text = format!("app = 'apps/mock.toml'\nrun_for = '2s'\n{tables}\n");
        for (name, url) in &self.urls {
            writeln!(text, "external.{name}.url = '{url}'").unwrap();
        }
        self.trellis.write("load.toml", &text);
    }

    fn run(&self, tables: &str, options: &[&str]) -> Printed {
        self.write_file(tables);
        self.trellis
            .call(&[&["run", "load.toml"], options].concat())
    }

    /// Writes a feature that runs `steps` while requests are sent.
    fn write_feature(&self, steps: &str) {
        let mut text = "Given external nodes:\n| node | url |\n".to_owned();
        for (name, url) in &self.urls {
            writeln!(text, "| {name} | {url} |").unwrap();
        }
        let load = "When the nodes are ready\nAnd I keep sending GET /work 30 times a second";
        self.trellis
            .write_scenario(&format!("{text}{load}\n{steps}"));
    }

    fn test(&self, steps: &str) -> Printed {
        self.write_feature(steps);
        self.trellis.call(&["test", "--app", "mock", "-v"])
    }

    /// Calls the command, and gives it no CPU for `pause` after its first request. Returns the output of its failure.
    fn starved(&self, pause: Duration, arguments: &[&str]) -> String {
        let running = self.trellis.start(arguments);
        let first =
            async { time::timeout(Duration::from_mins(1), self.requested.notified()).await };
        self.servers.block_on(first).unwrap();
        running.signal("STOP");
        thread::sleep(pause);
        running.signal("CONT");
        let (code, printed) = running.wait();
        assert_eq!(code, Some(1), "{printed}");
        printed
    }
}

const REQUESTS: &str = "workload = [{ type = 'requests', request = 'GET /work', per_second = 30 }]";
const RUNS: &str = "And the cluster runs for 1 second";

fn with_latency(percent: u8, within: &str) -> String {
    format!(
        "{REQUESTS}\nexpect = [{{ type = 'latency', percent = {percent}, within = '{within}' }}]"
    )
}

#[test]
fn requests_that_mostly_fail_are_a_failure() {
    let parts = ["only 2 of", "N1 answered", "500"];
    Project::of(&[Node::Breaks])
        .run(REQUESTS, &[])
        .assert(1, &parts);
    Project::of(&[Node::Breaks]).test(RUNS).assert(1, &parts);
}

#[test]
fn an_expectation_can_allow_most_requests_to_fail() {
    let printed = Project::of(&[Node::Flaky]).run(&with_latency(20, "10s"), &["-v"]);
    let evidence = "passed: 20 % of requests answered within 10s:";
    printed.assert(0, &[evidence, "samples of N1 over"]);
    let steps = format!("{RUNS}\nThen the slowest of 20.5% of answers took less than 10 seconds");
    let printed = Project::of(&[Node::Flaky]).test(&steps);
    printed.assert(0, &["samples of N1 over"]);
}

#[test]
fn a_feature_tolerates_failures_before_the_first_success() {
    Project::of(&[Node::WarmsUp]).test("").assert(0, &[]);
}

#[test]
fn a_starved_harness_names_itself_and_not_the_fast_node() {
    let steps = "And the cluster runs for 4 seconds\nThen the slowest of 90 % of answers took less than 500 ms";
    let (rate, unknown) = ("Trellis could not keep the rate", "Trellis fell behind");
    let run = ["run", "load.toml", "--for", "4s"];
    let cases: [(_, &[_], &[_]); 3] = [
        (REQUESTS.to_owned(), &run, &[rate]),
        (with_latency(90, "500ms"), &run, &[rate, unknown]),
        (String::new(), &["test", "--app", "mock"], &[rate, unknown]),
    ];
    thread::scope(|scope| {
        for (tables, arguments, expected) in &cases {
            scope.spawn(|| {
                let project = Project::of(&[Node::Healthy]);
                project.write_file(tables);
                project.write_feature(steps);
                let printed = project.starved(Duration::from_secs(2), arguments);
                for part in expected.iter().chain(&["of 30 requests a second"]) {
                    assert!(printed.contains(part), "{part}: {printed}");
                }
                if arguments[0] == "run" {
                    assert_eq!(printed.matches(rate).count(), 1, "{printed}");
                }
                assert!(!printed.contains("answered late"), "{printed}");
            });
        }
    });
}

#[test]
fn a_harness_without_file_descriptors_names_itself() {
    let project = Project::of(&[Node::Slow]);
    project.write_file(&with_latency(99, "9s").replace("30", "300"));
    let mut limited = Command::new("sh");
    limited
        .args(["-c", r#"ulimit -n 100; exec "$0" run load.toml"#])
        .arg(project.trellis.command(&[]).get_program())
        .current_dir(project.trellis.path(""))
        .env("TRELLIS_STATE", project.trellis.state());
    let printed = Printed::from(limited.output().unwrap());
    let parts = [
        "Trellis itself failed",
        "Too many open",
        "no node is proven",
    ];
    printed.assert(1, &parts);
}

#[test]
fn a_rate_beyond_the_harness_fails_with_the_rate_that_was_reached() {
    // Each answer passes through a worker process.
    let load = REQUESTS
        .replace("/work", "/work | length")
        .replace("30", "1000000");
    let printed = Project::of(&[Node::Healthy]).run(&load, &["--for", "1s"]);
    printed.assert(
        1,
        &["could not keep the rate: it sent", "of 1000000 requests"],
    );
}

#[test]
fn the_result_for_programs_has_the_evidence() {
    let project = Project::of(&[Node::Healthy, Node::Breaks]);
    let printed = project.run(&with_latency(40, "10s"), &["-v", "--json"]);
    printed.assert(0, &[]);
    let result: Value = serde_json::from_str(&printed.out).unwrap();
    let count = |name: &str| result["requests"][name].as_u64().unwrap();
    let samples = &result["passed"][0]["evidence"]["samples"];
    assert_eq!(*samples, count("answered") + count("failed"), "{result}");
    assert!(count("answered") > 0 && count("failed") > 0, "{result}");
}

#[test]
fn writes_and_reads_that_stop_succeeding_are_a_failure() {
    for workload in ["type = 'writes', clients = 1", "type = 'reads'"] {
        let tables = format!("workload = [{{ {workload} }}]");
        let printed = Project::of(&[Node::Breaks]).run(&tables, &["--for", "4s"]);
        printed.assert(1, &["for more than half of the time"]);
    }
}

#[test]
fn a_stopped_node_explains_failures_and_unsent_requests() {
    let trellis = super::trellis();
    trellis.write_scenario(
        "Given a cluster of 1 node
        When I keep sending GET /health 50 times a second
        And I stop NODE_1
        And the cluster runs for 1 second",
    );
    trellis.ok(&["test", "--app", "openraft-kv"]);
}

#[test]
fn too_many_nodes_are_refused_on_every_way_in() {
    let (trellis, many) = (super::trellis(), "40000000000");
    trellis.write("apps/mock.toml", APP);
    trellis.write("one.toml", "app = 'mock'\nrun_for = '1s'");
    trellis.write("many.toml", &format!("run_for = '1s'\nnodes = {many}"));
    trellis.write("cluster.toml", &format!("nodes = {many}"));
    trellis.write_scenario(&format!("Given a cluster of {many} nodes"));
    for arguments in [
        &["test", "--nodes", many][..],
        &["run", "many.toml"],
        &["run", "one.toml", "--nodes", many],
        &["up", "cluster.toml"],
        &["up", "apps/mock.toml", "--nodes", many],
    ] {
        let printed = trellis.call(arguments);
        printed.assert(2, &["too many nodes", many, "at most 1000"]);
    }
}

#[test]
fn too_high_rates_are_refused_on_every_way_in() {
    let project = Project::of(&[Node::Healthy]);
    for rate in ["1000001", "4100000000"] {
        let parts = [rate, "at most 1000000"];
        let printed = project.run(&REQUESTS.replace("30", rate), &[]);
        printed.assert(2, &parts);
        let printed = project.test(&format!(
            "And I keep sending GET /work {rate} times a second"
        ));
        printed.assert(2, &parts);
    }
}
