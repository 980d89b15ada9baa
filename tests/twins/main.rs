//! The red twins: runs the scenarios of this folder, and fails unless each one fails at the phrase that it tests.
//!
//! Arguments select scenarios, as for the harness. `CONTRIBUTING.md` describes the format.

mod coverage;
mod damage;
mod outcome;
mod puppet;
mod twin;

use std::{
    env, fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::{Command, ExitCode},
    sync::Arc,
    thread,
};

use openraft_kv::OpenRaftKv;
use projection_cluster::{
    ProjectionApp,
    steps::{ProjectionPort, SERVER_VARIABLE, server},
};
use test_support::{
    machine::{has, list_as_skipped},
    prometheus::Prometheus,
    signals::Signals,
    steps::foreign,
    trellis_command::{Printed, TrellisCommand},
};
use trellis::{
    AppFile, Program, SuiteApp,
    systems::{
        bitcoin::{BitcoinApp, BitcoinPort},
        devchain,
        logos::{LogosApp, LogosPort},
        openraft::OpenRaftPort,
    },
};

use outcome::Outcomes;
use twin::Twin;

/// Is set for the child process that is the harness.
const HARNESS: &str = "TRELLIS_TEST_TWINS_HARNESS";
/// Twins mostly wait for deadlines, so more of them can run at once than the cores suggest. Too many starve each other on a busy machine.
const LIMITS: [&str; 4] = ["--concurrency", "14", "--nodes", "56"];

fn root() -> PathBuf {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR"));
    tests.parent().expect("it is in a workspace").to_owned()
}

/// The folder of the runs.
fn runs() -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join("twins")
}

fn main() -> ExitCode {
    trellis::systems::serve_as_node();
    let arguments: Vec<String> = env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match arguments[..] {
        ["--serve", address, name] => puppet::serve(address, name),
        ["--ask", address, path] => puppet::ask(address, path),
        ["--tell", address, path] => puppet::tell(address, path),
        ["run", "--settings", _] => projection_node(),
        _ if env::var_os(HARNESS).is_some() => harness(),
        _ if arguments.iter().any(|it| runs_nothing(it)) => harness(),
        _ => test(&arguments),
    }
}

fn runs_nothing(argument: &str) -> bool {
    ["--list", "--dry-run", "--ignored", "--help", "-h"].contains(&argument)
}

#[tokio::main]
async fn projection_node() -> ExitCode {
    projection::command::main().await
}

fn harness() -> ExitCode {
    let kv = OpenRaftKv::new(env!("CARGO_BIN_EXE_openraft-kv-node"));
    let devchain = devchain::application("devchain", env!("CARGO_BIN_EXE_devchain-node"));
    let text = include_str!("../../src/systems/apps/devchain.toml");
    let prices =
        "[values]\ngenesis_gas_prices = { execution_base_gas_price = 1, storage_gas_price = 2 }";
    let mut dear = AppFile::parse("dear-gas".as_ref(), &text.replace("[values]", prices)).unwrap();
    dear.program.clone_from(&devchain.file().program);
    let dear = LogosApp::new(dear);
    let litecoin = BitcoinApp::litecoin(foreign::secret());
    let (named, path) = (env::var_os(SERVER_VARIABLE), env::var_os("PATH"));
    let (nats, nats_program) = server(named.as_deref(), path.as_deref());
    let projection = ProjectionApp::new(this_program(), nats);
    trellis::harness(root().join("tests/twins"))
        .app(SuiteApp::new(kv.clone()).with_kv(OpenRaftPort::new(kv)))
        .app(SuiteApp::new(devchain.clone()).with_chain(LogosPort::devchain(devchain)))
        .app(SuiteApp::new(dear.clone()).with_chain(LogosPort::devchain(dear)))
        .app(
            SuiteApp::new(litecoin.clone())
                .with_chain(BitcoinPort::new(litecoin))
                .needs(Program::named("litecoind", "apt-get install litecoind")),
        )
        .app(
            SuiteApp::new(projection.clone())
                .with(ProjectionPort(projection))
                .needs(nats_program),
        )
        .app_files(root().join("tests/twins/apps"))
        .attach_providers(|_| vec![Arc::new(Signals)])
        .command("cargo test --features twins --test twins --")
        .run_with(test_support::machine::harness_arguments())
}

fn this_program() -> PathBuf {
    env::current_exe().expect("the program knows its path")
}

fn test(arguments: &[&str]) -> ExitCode {
    let twins = Twin::all();
    let is_monitored = has(&["prometheus", "--version"], "apt-get install prometheus");
    // Separate runs, so that Prometheus scrapes only the nodes of its own twins.
    let (mut outcomes, monitored) = thread::scope(|scope| {
        let monitored = scope.spawn(|| is_monitored.then(|| run_monitored(arguments)));
        let folder = TrellisCommand::new(this_program());
        let outcomes = run(
            "plain",
            &folder,
            &[arguments, &["-t", "not @prometheus"]].concat(),
        );
        (outcomes, monitored.join().expect("the run does not panic"))
    });
    outcomes.extend(monitored.unwrap_or_default());

    let mut problems = coverage::problems(&twins);
    let (mut red, mut skipped) = (0, Vec::new());
    for twin in &twins {
        match outcomes.get(&twin.id) {
            Some(outcome) if outcome.is_skipped() => skipped.push(&twin.id),
            Some(outcome) => match outcome.check(twin) {
                Ok(()) => red += 1,
                Err(problem) => problems.push(format!("{twin}: {problem}")),
            },
            None if !arguments.is_empty() => {}
            None if twin.has_tag("@prometheus") && !is_monitored => skipped.push(&twin.id),
            None => problems.push(format!("{twin}: it did not run")),
        }
    }
    for problem in &problems {
        println!("{problem}");
    }
    for id in &skipped {
        list_as_skipped(&format!("tests/{id}"));
    }
    let (skipped, wrong) = (skipped.len(), problems.len());
    if wrong > 0 {
        println!("the events and logs are in {}", runs().display());
    }
    println!("twins: {red} red as they must be, {skipped} skipped, {wrong} problems");
    ExitCode::from(u8::from(wrong > 0))
}

/// Runs the twins that need Prometheus.
fn run_monitored(arguments: &[&str]) -> Outcomes {
    let folder = TrellisCommand::new(this_program());
    let (_server, url) = Prometheus::start(&folder);
    let targets = folder.path("targets").display().to_string();
    let options = ["--metrics-query-url", &url, "--scrape-targets", &targets];
    run(
        "monitored",
        &folder,
        &[arguments, &options, &["-t", "@prometheus"]].concat(),
    )
}

/// Runs the harness as a child process, because its output is all failures. Only the last run of each `name` is kept.
fn run(name: &str, folder: &TrellisCommand, arguments: &[&str]) -> Outcomes {
    let out = runs().join(name);
    // There is none the first time.
    let _ = fs::remove_dir_all(&out);
    symlink(this_program(), folder.path("puppet")).expect("a link can be created");
    let path = env::var_os("PATH").unwrap_or_default();
    let path = [folder.path("")].into_iter().chain(env::split_paths(&path));
    let mut harness: Command = folder.command(&LIMITS);
    harness
        .args(arguments)
        .args(["--allow-empty", "--on", "local"])
        .current_dir(root())
        .env(HARNESS, "1")
        .env("TRELLIS_OUT", &out)
        .env_remove("TRELLIS_APP")
        .env("PATH", env::join_paths(path).expect("these are paths"));
    let printed = Printed::from(harness.output().expect("the harness can be started"));
    let text = format!("{}{}", printed.out, printed.err);
    for line in text.lines().filter(|line| line.starts_with("skipped: ")) {
        println!("{line}");
    }
    let run = out.join("latest");
    if !run.exists() {
        assert_eq!(printed.code, Some(0), "the twins were refused:\n{text}");
        return Outcomes::new();
    }
    outcome::read(&run)
}
