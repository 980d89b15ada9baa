//! A service of testcontainers for local nodes and nodes in Docker: its use, its log, and its removal after SIGKILL. Skipped without Docker, except in CI.
//!
//! This program is also the harness, in a folder that has the file [`STORE`].

use std::{
    env, fs,
    path::Path,
    process::{Command, ExitCode},
};

use test_support::{
    machine::{has, has_docker},
    trellis_command::TrellisCommand,
};
use trellis::{
    FileApp, SuiteApp, TestcontainersService,
    testcontainers::{GenericImage, ImageExt as _, core::WaitFor},
};

/// A file in the folder of the harness with the command of the store.
const STORE: &str = "store-command";

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../fixtures");

fn main() -> ExitCode {
    if let Ok(command) = fs::read_to_string(STORE) {
        return harness(command);
    }
    if !has_docker() || !has(&["redis-cli", "--version"], "apt-get install redis-server") {
        return ExitCode::SUCCESS;
    }
    let image = Command::new(Path::new(FIXTURES).join("shop/base-image")).status();
    assert!(image.unwrap().success());
    for backend in ["local", "docker"] {
        nodes_use_the_service(backend);
    }
    a_service_that_does_not_get_ready_fails_with_its_log();
    network_faults_are_refused();
    the_service_of_a_killed_run_is_removed();
    ExitCode::SUCCESS
}

fn harness(command: String) -> ExitCode {
    let store = TestcontainersService::new("store", move || {
        GenericImage::new("trellis-fixture-debian", "latest")
            .with_wait_for(WaitFor::message_on_stdout("Ready to accept connections"))
            .with_cmd(command.split(' '))
    });
    let counter = FileApp::load("apps/counter.toml".as_ref()).unwrap();
    trellis::harness("features")
        .app(SuiteApp::described(counter))
        .app(SuiteApp::new(store.with_port("client", 6379)))
        .main()
}

/// The harness in a copy of `fixtures/services`.
fn suite() -> TrellisCommand {
    let suite = TrellisCommand::new(env::current_exe().unwrap());
    let mut copy = Command::new("cp");
    copy.args(["-r", &format!("{FIXTURES}/services/.")]);
    assert!(copy.arg(suite.path("")).status().unwrap().success());
    suite.write(STORE, "redis-server --protected-mode no");
    suite.write("trellis.toml", "run.out = 'out'");
    suite
}

/// The logs of the store in the folder of the last run.
fn logs_of_store(suite: &TrellisCommand) -> String {
    let mut find = Command::new("find");
    find.arg(suite.path("out/latest/"));
    find.args(["-path", "*/STORE/node.log", "-exec", "cat", "{}", "+"]);
    String::from_utf8(find.output().unwrap().stdout).unwrap()
}

fn nodes_use_the_service(backend: &str) {
    let suite = suite();
    suite.write_scenario("Given a cluster of 1 node\nThen NODE_1 logs \"never\" within 1 second");
    let run = suite.call(&["--on", backend]);
    run.assert(1, &["1 passed, 1 failed", "FAILED features/a.feature"]);
    let log = logs_of_store(&suite);
    assert!(log.contains("Ready to accept connections"), "{log}");
    suite.assert_clean();
}

fn a_service_that_does_not_get_ready_fails_with_its_log() {
    let suite = suite();
    suite.write(STORE, "redis-server --no-such-option");
    let reason = "Bad directive or wrong number of arguments";
    suite.call(&[]).assert(1, &["testcontainers: ", reason]);
    assert!(logs_of_store(&suite).contains(reason));
    suite.assert_clean();
}

fn network_faults_are_refused() {
    let suite = suite();
    suite.write_scenario("Given a cluster of 2 nodes\nWhen I isolate NODE_1");
    let run = suite.call(&["--on", "docker", "features/a.feature"]);
    run.assert(1, &["outside of the network for faults"]);
}

fn the_service_of_a_killed_run_is_removed() {
    let suite = suite();
    suite.write_scenario("Given a cluster of 1 node\nWhen the cluster runs for 100 seconds");
    let mut run = suite.start(&["features/a.feature"]);
    run.wait_for("Given a cluster of 1 node");
    let ledger = fs::read_dir(suite.state().join("runs")).unwrap().next();
    let ledger = ledger.unwrap().unwrap().path();
    let label = format!(
        "label=trellis.run={}",
        ledger.file_stem().unwrap().display()
    );
    let owned = || {
        [&["ps", "--all"], &["network", "ls"]].map(|list| {
            let mut docker = Command::new("docker");
            docker.args(list).args(["--quiet", "--filter", &label]);
            let found = docker.output().unwrap().stdout;
            String::from_utf8(found).unwrap().lines().count()
        })
    };
    run.signal("KILL");
    run.wait();
    assert_eq!(owned(), [1, 1]);
    let mut clean = Command::new(env!("CARGO_BIN_EXE_trellis-command"));
    clean.arg("clean").env("TRELLIS_STATE", suite.state());
    let cleaned = clean.output().unwrap();
    assert!(cleaned.status.success(), "{cleaned:?}");
    assert_eq!(owned(), [0, 0]);
    suite.assert_clean();
}
