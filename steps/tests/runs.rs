//! How runs end and what they leave: real harness processes, with steps that need no cluster. Without `FEATURES` this program is the test, with it the harness.

use std::{
    env,
    ffi::OsString,
    fs,
    io::Write as _,
    os::unix::process::ExitStatusExt as _,
    path::PathBuf,
    process::{Child, Command, ExitCode, Stdio},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use async_trait::async_trait;
use cucumber::{gherkin::Step, given};
use roxmltree::Document;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;
use trellis_bootstrap::{
    AbandonedRun, Application, ArtifactFile, ClusterRequest, Deployer, DynError, NodeCommand,
    NodeControl, NodePlan, PeerPlan, PortSpec, Probe, ProviderError, ReapError, ReapReport,
    SelfDescription,
};
use trellis_domain::{AppName, CapabilitySet, NodeHandle};
use trellis_report::{Event, EventReader};
use trellis_settings::RunSettings;
use trellis_steps::{Harness, StepError, StepResult, SuiteApp, TrellisWorld};

/// The folder with the features of a harness process.
const FEATURES: &str = "TRELLIS_TEST_FEATURES";
/// The wall clock of a harness process is an hour late once this file is there.
const CLOCK_IS_LATE: &str = "TRELLIS_TEST_CLOCK_IS_LATE";
/// Far longer than any of these runs.
const WITHIN: Duration = Duration::from_mins(1);

/// Functions with their names.
macro_rules! tests {
    ($($test:ident),* $(,)?) => {
        [$((stringify!($test), $test as fn())),*]
    };
}

fn main() -> ExitCode {
    if let Some(features) = env::var_os(FEATURES) {
        return Harness::new(features)
            .app(SuiteApp::new(NoNodes(
                "none".parse().expect("a valid name"),
            )))
            .deployer("none", |_| {
                std::sync::Arc::new(NoNodes("none".parse().expect("a valid name")))
            })
            .publisher(publish)
            .main();
    }
    let tests = tests![
        a_selection_that_matches_nothing_is_refused,
        reports_are_readable_whatever_is_in_them,
        a_wall_clock_that_is_set_back_loses_no_result,
        a_scenario_that_passed_at_its_second_attempt_is_flaky,
        a_closed_terminal_ends_the_run_in_order,
        a_run_under_nohup_outlives_its_terminal,
        reports_are_there_after_a_kill,
        a_full_disk_is_named_and_fails_the_run,
        all_events_are_published_or_the_run_fails,
    ];
    // `cargo test FILTER` passes the filter to all test programs.
    let filter = env::args().nth(1).filter(|it| !it.starts_with('-'));
    let wanted = |name: &str| filter.as_ref().is_none_or(|filter| name.contains(filter));
    let mut passed = 0;
    for (name, test) in tests.into_iter().filter(|(name, _)| wanted(name)) {
        eprintln!("test {name}");
        test();
        passed += 1;
    }
    println!("{passed} passed");
    ExitCode::SUCCESS
}

/// Copies the number of each event of a run to a file, which stands for a server.
async fn publish(settings: RunSettings, folder: PathBuf) -> StepResult {
    let mut file = fs::File::create(settings.publish.unwrap())?;
    let mut events = EventReader::open(&folder)?;
    loop {
        match events.next_event()? {
            Some(event) => {
                writeln!(file, "{}", event.seq)?;
                if matches!(event.event, Event::RunFinished { .. }) {
                    return Ok(());
                }
            }
            None => tokio::time::sleep(Duration::from_millis(5)).await,
        }
    }
}

struct NoNodes(AppName);

#[async_trait]
impl Application for NoNodes {
    fn name(&self) -> &AppName {
        &self.0
    }

    fn capabilities(&self) -> CapabilitySet {
        CapabilitySet::NONE
    }

    fn ports(&self) -> Vec<PortSpec> {
        Vec::new()
    }

    fn command(&self, _: &NodePlan) -> NodeCommand {
        unreachable!("no scenario has a cluster")
    }

    fn artifacts(&self, _: &NodePlan, _: &[PeerPlan]) -> Result<Vec<ArtifactFile>, DynError> {
        unreachable!("no scenario has a cluster")
    }

    fn config_artifact(&self) -> Option<&str> {
        None
    }

    async fn probe(&self, _: &NodeHandle) -> Result<Probe, DynError> {
        unreachable!("no scenario has a cluster")
    }

    async fn identify(&self, _: &NodeHandle) -> Result<SelfDescription, DynError> {
        unreachable!("no scenario has a cluster")
    }
}

#[async_trait]
impl Deployer for NoNodes {
    fn name(&self) -> &'static str {
        "none"
    }

    fn capabilities(&self) -> CapabilitySet {
        CapabilitySet::NONE
    }

    async fn check(&self) -> Result<(), ProviderError> {
        Ok(())
    }

    async fn reap(&self, _: &AbandonedRun) -> Result<ReapReport, ReapError> {
        unreachable!("no scenario has a cluster")
    }

    async fn open(&self, _: ClusterRequest) -> Result<Arc<dyn NodeControl>, ProviderError> {
        unreachable!("no scenario has a cluster")
    }
}

#[given("it passes")]
fn passes(_: &mut TrellisWorld) {}

#[given("it fails at its first attempt")]
fn fails_once(_: &mut TrellisWorld) -> StepResult {
    static FAILED: AtomicBool = AtomicBool::new(false);
    if FAILED.swap(true, Ordering::Relaxed) {
        return Ok(());
    }
    Err(StepError::new("bad luck"))
}

#[given("it fails with:")]
fn fails_with(_: &mut TrellisWorld, step: &Step) -> StepResult {
    Err(StepError::new(step.docstring.clone().unwrap_or_default()))
}

#[given("the wall clock is set back")]
fn clock_is_late(_: &mut TrellisWorld) -> StepResult {
    let file = env::var_os(CLOCK_IS_LATE).expect("the test sets it");
    Ok(fs::write(file, "")?)
}

/// Says that it waits by a file of its own.
#[given(expr = "it waits for the file {string}")]
async fn waits(_: &mut TrellisWorld, name: String) -> StepResult {
    let folder = PathBuf::from(env::var_os(FEATURES).expect("the test sets it"));
    fs::write(folder.join(format!("{name}.awaited")), "")?;
    while !folder.join(&name).exists() {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    Ok(())
}

/// A harness process and everything that it reads and writes.
struct Run {
    folder: TempDir,
    variables: Vec<(&'static str, OsString)>,
    /// A shell script that ends with `exec "$0" "$@"`, where the process needs a start of its own kind.
    script: Option<&'static str>,
}

struct Ended {
    code: Option<i32>,
    printed: String,
}

impl Run {
    fn of(feature: &str) -> Self {
        let folder = tempfile::tempdir().expect("a folder can be made");
        let features = folder.path().join("features");
        fs::create_dir(&features).expect("a folder can be made");
        fs::write(features.join("a.feature"), feature).expect("a file can be written");
        fs::write(folder.path().join("trellis.toml"), "").expect("a file can be written");
        Self {
            folder,
            variables: Vec::new(),
            script: None,
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn start(&self, arguments: &[&str]) -> Child {
        let program = env::current_exe().expect("this program is somewhere");
        let mut command = if let Some(script) = self.script {
            let mut shell = Command::new("sh");
            shell.arg("-c").arg(script).arg(program);
            shell
        } else {
            Command::new(program)
        };
        let output = fs::File::create(self.path("printed")).expect("a file can be made");
        command
            .args(arguments)
            .env(FEATURES, self.path("features"))
            .env("TRELLIS_OUT", self.path("out"))
            .env("TRELLIS_STATE", self.path("state"))
            .env_remove("CUCUMBER_FILTER_TAGS")
            .env_remove("TRELLIS_CONFIG")
            .envs(self.variables.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .stdout(output.try_clone().expect("a file can be shared"))
            .stderr(output)
            .spawn()
            .expect("this program can be run")
    }

    fn ended(&self, mut child: Child) -> Ended {
        let status = child.wait().expect("it is our child");
        let printed = fs::read(self.path("printed")).expect("it has printed");
        Ended {
            code: status.code().or(status.signal().map(|signal| -signal)),
            printed: String::from_utf8_lossy(&printed).into_owned(),
        }
    }

    fn run(&self, arguments: &[&str]) -> Ended {
        self.ended(self.start(arguments))
    }

    fn left(&self, name: &str) -> String {
        let file = self.path("out/latest").join(name);
        fs::read_to_string(&file).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
    }

    /// The results in `junit.xml`: of each test case the name, and the first element in it.
    fn results(&self) -> Vec<(String, String)> {
        let text = self.left("junit.xml");
        let document = Document::parse(&text).expect("the report is XML");
        let cases = document
            .descendants()
            .filter(|node| node.has_tag_name("testcase"));
        let result = |case: roxmltree::Node| {
            let first = case.first_element_child();
            let result = first.map_or("", |child| child.tag_name().name());
            let name = case.attribute("name").unwrap_or_default();
            (name.to_owned(), result.replace("system-out", "passed"))
        };
        let json: Value = serde_json::from_str(&self.left("cucumber.json")).expect("it is JSON");
        let results: Vec<_> = cases.map(result).collect();
        assert_eq!(
            json[0]["elements"].as_array().map(Vec::len),
            Some(results.len())
        );
        results
    }
}

/// Waits until something is so.
fn until(what: &str, is_so: impl Fn() -> bool) {
    let begun = Instant::now();
    while !is_so() {
        assert!(begun.elapsed() < WITHIN, "waited for {what}");
        thread::sleep(Duration::from_millis(5));
    }
}

impl Ended {
    #[track_caller]
    fn assert(&self, code: i32, said: &[&str]) {
        assert_eq!(self.code, Some(code), "{}", self.printed);
        for said in said {
            assert!(
                self.printed.contains(said),
                "{said:?} is not in:\n{}",
                self.printed
            );
        }
    }
}

fn signal(child: &Child, signal: Signal) {
    let pid = i32::try_from(child.id()).ok().and_then(Pid::from_raw);
    kill_process(pid.expect("it has a pid"), signal).expect("it is our child");
}

fn pairs(results: &[(String, String)]) -> Vec<(&str, &str)> {
    results
        .iter()
        .map(|(name, result)| (name.as_str(), result.as_str()))
        .collect()
}

fn a_selection_that_matches_nothing_is_refused() {
    let run = Run::of("Feature: F\n  @smoke\n  Scenario: one\n    Given it passes\n");
    let refused: [&[&str]; 5] = [
        &["-t", "@smok"],
        &["-n", "two"],
        &["-t", "@smok", "--list"],
        &["-t", "@smoke", "two"],
        &["a.feature", "two"],
    ];
    for arguments in refused {
        let ended = run.run(arguments);
        ended.assert(2, &["no scenario matches", arguments[1], "--allow-empty"]);
    }
    run.run(&["-t", "@smok"])
        .assert(2, &["did you mean @smoke?"]);
    run.run(&["-t", "@smok", "--allow-empty"])
        .assert(0, &["0 passed"]);
    // `cargo test --workspace two` means a test of another program.
    run.run(&["two"]).assert(0, &["0 passed"]);
    run.run(&["--exact", "two"]).assert(0, &["0 passed"]);
    run.run(&["-t", "@smoke"])
        .assert(0, &["1 passed, 0 failed, 0 skipped"]);
}

fn reports_are_readable_whatever_is_in_them() {
    let text = "<a>]]>&\u{1b}[31m \u{ffff}\u{fffe}\u{7}";
    let run = Run::of(&format!(
        "Feature: {text}\n  Scenario: good {text}\n    Given it passes\n  Scenario: bad {text}\n    Given it fails with:\n      \"\"\"\n      {text}\n      \"\"\"\n"
    ));
    run.run(&[]).assert(1, &["1 passed, 1 failed, 0 skipped"]);
    assert_eq!(
        pairs(&run.results()),
        [
            ("good <a>]]>&[31m", "passed"),
            ("bad <a>]]>&[31m", "failure")
        ]
    );
}

/// Preloaded into the harness, it sets the wall clock back by an hour once a file is there. All other clocks stay right.
const LATE_CLOCK: &str = r#"
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t which, struct timespec *time) {
    int result = (int)syscall(SYS_clock_gettime, which, time);
    const char *file = getenv("TRELLIS_TEST_CLOCK_IS_LATE");
    if (result == 0 && which == CLOCK_REALTIME && file && access(file, F_OK) == 0)
        time->tv_sec -= 3600;
    return result;
}
"#;

fn a_wall_clock_that_is_set_back_loses_no_result() {
    let mut run = Run::of(
        "Feature: F\n  Scenario: before\n    Given it passes\n  Scenario: during\n    Given it passes\n    And the wall clock is set back\n    And it passes\n  Scenario: after\n    Given it passes\n",
    );
    let (source, library) = (run.path("late.c"), run.path("late.so"));
    fs::write(&source, LATE_CLOCK).expect("a file can be written");
    let compiled = Command::new("cc")
        .args(["-shared", "-fPIC", "-o"])
        .args([&library, &source])
        .status();
    assert!(compiled.expect("Rust links with cc").success());
    run.variables = vec![
        ("LD_PRELOAD", library.into()),
        (CLOCK_IS_LATE, run.path("is-late").into()),
    ];
    run.run(&["-c", "1"])
        .assert(0, &["3 passed, 0 failed, 0 skipped"]);
    let passed = [
        ("before", "passed"),
        ("during", "passed"),
        ("after", "passed"),
    ];
    assert_eq!(pairs(&run.results()), passed);
    let events = run.left("events.ndjson");
    let events = events
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
    let times: Vec<u64> = events.filter_map(|event| event["at_us"].as_u64()).collect();
    assert!(
        times.is_sorted() && times.last() < Some(&3_600_000_000),
        "{times:?}"
    );
}

fn a_scenario_that_passed_at_its_second_attempt_is_flaky() {
    let run = Run::of("Feature: F\n  Scenario: unlucky\n    Given it fails at its first attempt\n");
    let ended = run.run(&["--retry", "1"]);
    ended.assert(
        0,
        &[
            "flaky: ",
            "bad luck",
            "1 passed (1 flaky), 0 failed, 0 skipped",
        ],
    );
    assert_eq!(pairs(&run.results()), [("unlucky", "flakyFailure")]);
    let xml = run.left("junit.xml");
    assert!(xml.contains(r#"tests="1" failures="0""#), "{xml}");
}

const WAITING: &str = "Feature: F\n  Scenario: done\n    Given it passes\n  Scenario: under way\n    Given it waits for the file \"go\"\n  Scenario: never\n    Given it passes\n";

fn a_closed_terminal_ends_the_run_in_order() {
    let run = Run::of(WAITING);
    let child = run.start(&["-c", "1"]);
    until("the step", || run.path("features/go.awaited").exists());
    signal(&child, Signal::HUP);
    until("an answer", || {
        fs::read_to_string(run.path("printed")).is_ok_and(|text| text.contains("stopping:"))
    });
    fs::write(run.path("features/go"), "").expect("a file can be written");
    run.ended(child)
        .assert(130, &["1 not run", "2 passed, 0 failed, 1 skipped"]);
    let expected = [
        ("done", "passed"),
        ("under way", "passed"),
        ("never", "skipped"),
    ];
    assert_eq!(pairs(&run.results()), expected);
    assert!(
        run.left("events.ndjson")
            .ends_with("\"interrupted\":true}\n")
    );
}

fn a_run_under_nohup_outlives_its_terminal() {
    let mut run = Run::of(WAITING);
    run.script = Some(r#"trap "" HUP; exec "$0" "$@""#);
    let child = run.start(&["-c", "1"]);
    until("the step", || run.path("features/go.awaited").exists());
    signal(&child, Signal::HUP);
    fs::write(run.path("features/go"), "").expect("a file can be written");
    run.ended(child)
        .assert(0, &["3 passed, 0 failed, 0 skipped"]);
}

fn reports_are_there_after_a_kill() {
    let run = Run::of(WAITING);
    let child = run.start(&["-c", "1"]);
    until("the step", || run.path("features/go.awaited").exists());
    until("the reports", || {
        run.path("out/latest/cucumber.json").exists() && pairs(&run.results())[0].1 == "passed"
    });
    signal(&child, Signal::KILL);
    assert_eq!(run.ended(child).code, Some(-9));
    let expected = [
        ("done", "passed"),
        ("under way", "skipped"),
        ("never", "skipped"),
    ];
    assert_eq!(pairs(&run.results()), expected);
}

fn a_full_disk_is_named_and_fails_the_run() {
    let scenarios = |n| format!("  Scenario: {n} {}\n    Given it passes\n", "x".repeat(200));
    let scenarios: String = (0..60).map(scenarios).collect();
    let mut run = Run::of(&format!("Feature: F\n{scenarios}"));
    // No file may grow beyond 8 blocks of 512 bytes. What is printed goes through a pipe.
    run.script =
        Some(r#"{ (trap "" XFSZ; ulimit -f 8; exec "$0" "$@"); echo "exit code $?"; } 2>&1 | cat"#);
    let said = ["cannot write", "events.ndjson", "60 passed", "exit code 1"];
    run.run(&[]).assert(0, &said);
    for line in run.left("events.ndjson").lines() {
        serde_json::from_str::<Value>(line).expect("no line is cut off");
    }
}

fn all_events_are_published_or_the_run_fails() {
    let run = Run::of("Feature: F\n  Scenario: one\n    Given it passes\n");
    let published = run.path("published");
    run.run(&["--publish", &published.to_string_lossy()])
        .assert(0, &["1 passed, 0 failed, 0 skipped"]);
    let published = fs::read_to_string(published).expect("the events are published");
    let events = run.left("events.ndjson");
    assert_eq!(published.lines().count(), events.lines().count());
    run.run(&["--publish", "/nonexistent/server"])
        .assert(1, &["cannot publish the events of the run", "1 passed"]);
}
