//! Scenarios in Rust, on real local processes.

use std::{collections::BTreeSet, fmt, fs, path::Path, time::Duration};

use openraft_kv::OpenRaftKv;
use serde_json::Value;
use test_support::{
    machine::{has_etcd, is_selected},
    sleeper::Sleeper,
    test_folder::processes_of,
    trellis_command::TrellisCommand,
};
use trellis::systems::{logos::LogosPort, openraft::OpenRaftPort};
use trellis_local::{LocalConfig, LocalDeployer};
use trellis_macros::async_trait;
use trellis_report::ClusterEvent;
use trellis_scenario::{
    AllSubmitted, Context, Convergence, DeployScenario as _, Expectation, Kills, Liveness,
    NothingLost, Pauses, Reads, Requests, Restarts, Runner, Scenario, ScenarioApp, ScenarioBuilder,
    ScenarioFailed, StepError, StepResult, Topology, Transfers, Workload, Writes, kv::Read,
};

#[path = "scenario/checkpoints.rs"]
mod checkpoints;
#[path = "scenario/load.rs"]
mod load;
#[path = "scenario/observers.rs"]
mod observers;

fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

#[track_caller]
fn scenario(name: &str) -> ScenarioBuilder {
    let target = Path::new(env!("CARGO_TARGET_TMPDIR")).join("../trellis-scenarios");
    Scenario::builder(name).target_dir(target).seed(7)
}

fn openraft() -> ScenarioApp {
    let app = OpenRaftKv::new(env!("CARGO_BIN_EXE_openraft-kv-node"));
    ScenarioApp::from(app.clone()).with_kv(OpenRaftPort::new(app))
}

fn devchain() -> ScenarioApp {
    let app =
        trellis::systems::devchain::application("devchain", env!("CARGO_BIN_EXE_devchain-node"));
    ScenarioApp::from(app.clone()).with_chain(LogosPort::devchain(app))
}

async fn deploy(scenario: &Scenario) -> StepResult<Runner> {
    let deployer = LocalDeployer::new(LocalConfig::default());
    deployer.deploy(scenario).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transfers_settle_while_nodes_restart() -> StepResult {
    let scenario = scenario("transfers under churn")
        .topology(Topology::star(4))
        .application(devchain())
        .workload(Transfers::per_second(5).between(10).funded_with(1_000_000))
        .workload(Restarts::every(secs(1)..secs(3)).sparing(["NODE_1"]))
        .expect(Liveness::blocks_every(secs(20)))
        .expect(AllSubmitted::settled_within(secs(60)))
        .expect(Convergence::to(2, secs(30)))
        .run_for(secs(10))
        .seed(7)
        .build()?;
    deploy(&scenario).await?.run().await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_write_is_lost_when_all_nodes_are_killed_at_once() -> StepResult {
    let report = deploy(&killed_at_once(openraft(), false)?)
        .await?
        .run()
        .await?;
    let history = trellis_report::History::read(&report.folder)?;
    assert_eq!(history.attempts.len(), 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_acknowledges_before_it_writes_is_found() -> StepResult {
    if !is_selected() {
        return Ok(());
    }
    let run = deploy(&killed_at_once(openraft(), true)?).await?.run();
    let failed = run.await.unwrap_err();
    let failures: Vec<&str> = failed.failures.iter().map(|it| &*it.source).collect();
    assert_eq!(failures, ["no acknowledged write is lost"], "{failed}");
    Ok(())
}

fn killed_at_once(app: ScenarioApp, writes_late: bool) -> StepResult<Scenario> {
    let scenario = scenario("all nodes are killed at once")
        .topology(Topology::full_mesh(3))
        .application(app)
        .override_config("faults.writes_late", writes_late.to_string())
        .workload(Writes::by_clients(4))
        .workload(Kills::every(secs(2)..secs(4)).of_all_nodes())
        .expect(NothingLost::within(secs(30)))
        .run_for(secs(8));
    Ok(scenario.build()?)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_continue_while_single_nodes_are_paused() -> StepResult {
    let scenario = scenario("pauses")
        .topology(Topology::full_mesh(3))
        .application(openraft())
        .workload(Writes::by_clients(2))
        .workload(Reads::after_writes(Read::Linearizable))
        .workload(Pauses::every(secs(1)..secs(2), secs(1)))
        .expect(NothingLost::within(secs(30)))
        .run_for(secs(5))
        .build()?;
    deploy(&scenario).await?.run().await?;
    Ok(())
}

/// Checks that the scenario fails, and only with `error`.
async fn assert_fails(scenario: ScenarioBuilder, error: &str) {
    let failed = deploy(&scenario.build().unwrap())
        .await
        .unwrap()
        .run()
        .await
        .unwrap_err();
    assert!(
        failed.failures.len() == 1 && failed.to_string().contains(error),
        "{failed}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stale_reads_are_found() {
    if !is_selected() {
        return;
    }
    let scenario = scenario("local reads")
        .topology(Topology::full_mesh(3))
        .application(openraft())
        .workload(Reads::after_writes(Read::Local))
        .workload(Restarts::every(secs(1)..secs(2)))
        .run_for(secs(60));
    assert_fails(scenario, "stale read").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_chain_without_blocks_is_not_live_in_a_short_run() {
    let scenario = scenario("no blocks")
        .application(devchain())
        .override_config("leads", "false")
        .expect(Liveness::blocks_every(secs(5)))
        .run_for(secs(1));
    assert_fails(scenario, "a block after the workloads").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn successes_of_one_request_do_not_hide_another_without_any() {
    let scenario = scenario("two requests")
        .application(devchain())
        .workload(Requests::per_second(10, "GET /cryptarchia/info"))
        .workload(Requests::per_second(10, "GET /nothing"))
        .run_for(secs(1));
    assert_fails(scenario, "GET /nothing a second: no request was answered").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transfers_that_were_due_and_not_sent_are_a_failure() {
    let scenario = scenario("too many transfers")
        .application(devchain())
        .workload(Transfers::per_second(1_000_000))
        .run_for(secs(2));
    assert_fails(scenario, "failed or were not sent").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn faults_that_want_the_same_node_take_turns() -> StepResult {
    let every = |ms| Duration::from_millis(ms)..Duration::from_millis(ms);
    let scenario = idle_scenario()
        .workload(Pauses::every(every(50), Duration::from_millis(400)).sparing(["NODE_1"]))
        .workload(Kills::every(every(200)).sparing(["NODE_1"]))
        .workload(Restarts::every(every(200)).of_all_nodes())
        .run_for(secs(2))
        .build()?;
    let runner = deploy(&scenario).await?;
    let journal = runner.context().cluster.journal().clone();
    runner.run().await?;
    let entries = journal.entries();
    let operations = entries.iter().filter_map(|entry| match &entry.event {
        ClusterEvent::Operation {
            operation, node, ..
        } if node.as_str() == "NODE_2" => Some(operation.as_str()),
        _ => None,
    });
    let operations: Vec<&str> = operations.collect();
    let faults: BTreeSet<String> = operations.chunks(2).map(|it| it.join(" ")).collect();
    let expected = ["kill start", "pause resume", "stop start"];
    assert!(faults.iter().eq(expected), "{operations:?}");
    Ok(())
}

#[test]
fn sizes_above_their_limits_are_refused() {
    let chain = || scenario("sizes").application(devchain());
    for (scenario, limit) in [
        (chain().topology(Topology::ring(usize::MAX)), "nodes"),
        (chain().topology(Topology::groups([usize::MAX, 2])), "nodes"),
        (
            chain().workload(Transfers::per_second(u32::MAX)),
            "operations",
        ),
        (
            chain().workload(Transfers::per_block(1).between(u64::MAX)),
            "wallets",
        ),
        (chain().workload(Writes::by_clients(usize::MAX)), "clients"),
    ] {
        let error = scenario.build().unwrap_err().to_string();
        assert!(error.contains(&format!("too many {limit}")), "{error}");
    }
}

/// An expectation that is breached after the time is over, while a workload completes its operation.
struct LateBreach;

impl fmt::Display for LateBreach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("late breach")
    }
}

#[async_trait]
impl Workload for LateBreach {
    async fn run(&self, context: &Context) -> StepResult {
        context.stop.cancelled().await;
        tokio::task::yield_now().await;
        Ok(())
    }
}

#[async_trait]
impl Expectation for LateBreach {
    async fn watch(&self, context: &Context) -> StepResult {
        context.stop.cancelled().await;
        Err(StepError::new("two leaders"))
    }
}

#[tokio::test]
async fn a_breach_while_workloads_stop_is_a_failure() {
    let scenario = idle_scenario()
        .workload(LateBreach)
        .expect(LateBreach)
        .run_for(secs(1));
    assert_fails(scenario, "two leaders").await;
}

/// A workload or expectation that does one thing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Idle,
    Panics,
    Fails,
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a part that {self:?}")
    }
}

impl Part {
    fn act(self, role: &str) -> StepResult {
        match self {
            Self::Idle => Ok(()),
            Self::Panics => panic!("injected panic of {role}"),
            Self::Fails => Err(StepError::new("injected error")),
        }
    }
}

#[async_trait]
impl Workload for Part {
    async fn run(&self, context: &Context) -> StepResult {
        self.act("a workload")?;
        context.stop.cancelled().await;
        Ok(())
    }
}

#[async_trait]
impl Expectation for Part {
    async fn evaluate(&self, _: &Context) -> StepResult {
        self.act("an expectation")
    }
}

fn idle_scenario() -> ScenarioBuilder {
    scenario("parts")
        .topology(Topology::full_mesh(2))
        .application(Sleeper::default())
        .run_for(secs(600))
}

/// The processes and folders that are left of a run.
fn left(run: &Path) -> Vec<String> {
    let mut left = processes_of(&run.file_name().unwrap().to_string_lossy());
    let folders = std::fs::read_dir(run.join("cluster")).into_iter().flatten();
    left.extend(
        folders
            .flatten()
            .map(|entry| entry.path().display().to_string()),
    );
    left
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_failures_are_reported_with_their_names_and_nothing_is_left() {
    let scenario = idle_scenario()
        .workload(Part::Idle)
        .workload(Part::Panics)
        .expect(Part::Fails)
        .expect(Part::Panics)
        .build()
        .unwrap();
    let failed: ScenarioFailed = deploy(&scenario).await.unwrap().run().await.unwrap_err();
    let text = failed.to_string();
    let failures: Vec<String> = failed
        .failures
        .iter()
        .map(|failure| format!("{}: {}", failure.source, failure.error))
        .collect();
    assert_eq!(
        failures,
        [
            "a part that Panics: it panicked: injected panic of a workload",
            "a part that Fails: injected error",
            "a part that Panics: it panicked: injected panic of an expectation",
        ],
        "{text}"
    );
    assert!(
        text.contains(&format!("seed {}", failed.report.seed)),
        "{text}"
    );
    assert_eq!(left(&failed.report.folder), [""; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_run_that_is_dropped_is_cleaned_up() {
    let scenario = idle_scenario().workload(Part::Idle).build().unwrap();
    let runner = deploy(&scenario).await.unwrap();
    let folder = runner.folder().to_owned();
    let run = tokio::spawn(runner.run());
    tokio::task::yield_now().await;
    run.abort();
    assert!(run.await.unwrap_err().is_cancelled());
    let cleanup = async {
        while !left(&folder).is_empty() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let cleaned = tokio::time::timeout(secs(30), cleanup).await;
    assert!(cleaned.is_ok(), "{:?}", left(&folder));
}

#[test]
fn all_mistakes_are_found_before_anything_starts() {
    let invalid = scenario("mistakes")
        .topology(Topology::star(3))
        .application(Sleeper::default())
        .workload(Transfers::per_second(0))
        .workload(Restarts::every(secs(1)..secs(2)).sparing(["NODE_9"]))
        .expect(NothingLost::within(secs(1)))
        .build()
        .unwrap_err();
    let text = invalid.to_string();
    for mistake in [
        "the workloads have no duration",
        "no chain port",
        "it needs a rate",
        "may end before the first fault",
        r#"cannot spare "NODE_9""#,
        "no key-value port",
    ] {
        assert!(text.contains(mistake), "{mistake}: {text}");
    }
}

const CHURN: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../fixtures/scenarios/etcd_restarts.toml"
);

fn trellis() -> TrellisCommand {
    TrellisCommand::new(env!("CARGO_BIN_EXE_trellis-command"))
}

#[test]
fn a_scenario_file_runs_with_load_and_faults() {
    if !has_etcd() {
        return;
    }
    let trellis = trellis();
    let printed = trellis.ok(&["run", CHURN, "--for", "11s", "--seed", "7", "--json"]);
    let result: Value = serde_json::from_str(&printed).expect("it prints JSON");
    assert_eq!(result["seed"], 7);
    assert!(
        result["requests"]["answered"].as_u64() > Some(100),
        "{result}"
    );
    let folder = result["folder"].as_str().expect("it has a run folder");
    let page = fs::read_to_string(Path::new(folder).join("run.html")).expect("there is a page");
    assert!(page.contains("requests p99_us"));
    trellis.assert_clean();
}

#[test]
fn a_scenario_file_can_be_interrupted() {
    let trellis = trellis();
    trellis.write("kv.toml", "app = \"openraft-kv\"\nrun_for = \"10m\"\n[[workload]]\ntype = \"requests\"\nrequest = \"GET /health\"\nper_second = 5\n");
    let mut run = trellis.start(&["run", "kv.toml"]);
    run.wait_for("10s of 600s, 3 of 3 nodes run");
    run.signal("INT");
    let (code, printed) = run.wait();
    assert_eq!(code, Some(130), "{printed}");
    trellis.assert_clean();
}

#[test]
fn mistakes_in_a_scenario_file_are_shown_before_anything_starts() {
    let trellis = trellis();
    trellis.write("wrong.toml", "app = \"openraft-kv\"\nrun_for = \"9s\"\n[[workload]]\ntype = \"transfers\"\n[[expect]]\ntype = \"finally\"\nthat = \"no node has x\"\nwithin = \"3s\"\n");
    let printed = trellis.call(&["run", "wrong.toml"]);
    assert_eq!(printed.code, Some(2), "{printed:?}");
    for mistake in ["no chain port", "would pass at once"] {
        assert!(printed.err.contains(mistake), "{mistake}: {printed:?}");
    }
}
