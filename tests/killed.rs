//! Kills a harness at random moments, also while it removes a cluster, and checks that `trellis clean` removes everything.
//!
//! Further rounds kill it during a network fault.
//! With the feature `docker`, the same is done with containers, next to a project that must not be affected.
//! This program is also the harness, if [`HARNESS`] is in its environment.
//! `TRELLIS_TEST_KILLS=50` sets the number of kills; `TRELLIS_TEST_SEED` chooses other moments.

use std::{
    env, fs,
    net::TcpListener,
    ops::RangeInclusive,
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process::{Child, Command, ExitCode, Stdio},
    thread::sleep,
    time::{Duration, Instant},
};

use openraft_kv::OpenRaftKv;
use rustix::process::{Pid, Signal, kill_process};
use test_support::{signallable, test_folder::processes_of};
use trellis::SuiteApp;
use trellis::systems::openraft::OpenRaftPort;

#[cfg(feature = "docker")]
#[path = "killed/neighbour.rs"]
mod neighbour;

#[path = "killed/network.rs"]
mod network;

/// Set in the environment of the harness.
const HARNESS: &str = "TRELLIS_TEST_IS_HARNESS";
const ROUNDS: usize = 3;
/// Longer than any wait on a busy machine.
const SOON: Duration = Duration::from_mins(1);
/// The number of files in a node's folder; enough to make its removal slow.
const FILES: usize = 10_000;
const PORTS: u16 = 20;

const FEATURE: &str = "
Feature: Killed
  Scenario: Writes
    Given a cluster of 3 nodes
    And the nodes agree on a leader within 30 seconds
    When I write 20 keys
    Then no acknowledged write is lost

  Scenario: A node that is paused
    Given a cluster of 2 nodes
    When I pause NODE_2
    And I resume NODE_2
";

fn main() -> ExitCode {
    if env::var_os(HARNESS).is_some() {
        return harness();
    }
    let number = |name: &str| env::var(name).ok()?.parse().ok();
    let rounds = number("TRELLIS_TEST_KILLS").map_or(ROUNDS, |rounds: u64| {
        usize::try_from(rounds).expect("it is a count")
    });
    let seed = number("TRELLIS_TEST_SEED").unwrap_or(1);
    println!("{rounds} rounds with TRELLIS_TEST_SEED={seed}");
    let mut random = fastrand::Rng::with_seed(seed);
    kill_rounds("local", rounds, &mut random);
    if test_support::machine::has_namespaces() {
        network::kill_rounds(rounds, &mut random);
    }
    #[cfg(feature = "docker")]
    if test_support::machine::has_docker() {
        let neighbour = neighbour::Neighbour::start();
        kill_rounds("docker", rounds, &mut random);
        neighbour.assert_unaffected();
    }
    ExitCode::SUCCESS
}

fn kill_rounds(on: &'static str, rounds: usize, random: &mut fastrand::Rng) {
    let whole = Round::new(on).run(KillTime::Never);
    for number in 1..=rounds {
        let moment = KillTime::random(on, random, whole);
        print!("round {number}: {moment:?}");
        let took = Round::new(on).run(moment);
        println!(", ended after {took:?}");
    }
    println!("{on}: nothing was left, {rounds} of {rounds}");
}

fn harness() -> ExitCode {
    let app = OpenRaftKv::new(env!("CARGO_BIN_EXE_openraft-kv-node"));
    trellis::harness(".")
        .app(SuiteApp::new(app.clone()).with_kv(OpenRaftPort::new(app)))
        .main()
}

/// When and how the harness is killed.
#[derive(Debug, Clone, Copy)]
enum KillTime {
    /// Not at all.
    Never,
    /// This long after its start.
    After(Duration, Kill),
    /// This long after it has begun to remove a cluster.
    WhileRemoving(Duration, Kill),
}

#[derive(Debug, Clone, Copy)]
enum Kill {
    /// SIGKILL.
    Hard,
    /// SIGINT, and a second one after this time.
    Interrupts(Duration),
}

impl KillTime {
    fn random(on: &str, random: &mut fastrand::Rng, whole: Duration) -> Self {
        let mut within = |longest: Duration| longest.mul_f64(random.f64());
        let (after, removing) = (within(whole), within(Duration::from_millis(50)));
        let between = within(Duration::from_millis(300));
        let kill = if random.bool() {
            Kill::Hard
        } else {
            Kill::Interrupts(between)
        };
        // The folders of containers are not on this machine, so their removal cannot be seen.
        if on == "docker" || random.bool() {
            Self::After(after, kill)
        } else {
            Self::WhileRemoving(removing, kill)
        }
    }
}

/// A run of the harness with its own folders and ports.
struct Round {
    on: &'static str,
    home: tempfile::TempDir,
    ports: RangeInclusive<u16>,
}

impl Round {
    fn new(on: &'static str) -> Self {
        // Below the ephemeral ports of the system. Not by the seed, or two runs on one machine would take the same ones.
        let ports = loop {
            let first = fastrand::u16(20_000..32_000);
            let ports = first..=first + PORTS;
            if taken(&ports).is_empty() {
                break ports;
            }
        };
        let home = tempfile::tempdir().unwrap();
        fs::write(home.path().join("killed.feature"), FEATURE).unwrap();
        fs::create_dir(home.path().join("tmp")).unwrap();
        Self { on, home, ports }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    /// Runs the harness, kills it at this moment, cleans up, and checks that nothing is left. Returns how long the harness ran.
    fn run(&self, moment: KillTime) -> Duration {
        let begun = Instant::now();
        let mut harness = self.start();
        let killed = match moment {
            KillTime::Never => None,
            KillTime::After(time, kill) => {
                sleep(time);
                Some(kill)
            }
            KillTime::WhileRemoving(time, kill) => {
                self.wait_for_removal(&mut harness);
                sleep(time);
                // Checked before the signal, because the pid of a reaped child may be reused.
                let has_ended = harness.try_wait().unwrap().is_some();
                (!has_ended).then_some(kill)
            }
        };
        let pid = Pid::from_child(&harness);
        let send = |signal| {
            // An unreaped child keeps its pid.
            kill_process(pid, signal).unwrap();
        };
        match killed {
            None => {}
            Some(Kill::Hard) => send(Signal::KILL),
            Some(Kill::Interrupts(between)) => {
                send(Signal::INT);
                sleep(between);
                send(Signal::INT);
            }
        }
        let status = until("the harness to end", || harness.try_wait().unwrap());
        let took = begun.elapsed();
        if matches!(moment, KillTime::Never) {
            let output = fs::read_to_string(self.path("output")).unwrap();
            assert!(status.success() && output.contains("2 passed"), "{output}");
        }
        self.clean();
        self.assert_nothing_is_left();
        took
    }

    fn start(&self) -> Child {
        let output = fs::File::create(self.path("output")).unwrap();
        let ports = format!("{}-{}", self.ports.start(), self.ports.end());
        signallable(env::current_exe().unwrap())
            .arg("--input")
            .arg(self.path("killed.feature"))
            .arg("--out")
            .arg(self.path("out"))
            .arg("--state")
            .arg(self.path("state"))
            .args(["--ports", &ports, "--on", self.on])
            .env(HARNESS, "1")
            .env("TMPDIR", self.path("tmp"))
            .env_remove("TRELLIS_CONFIG")
            .current_dir(self.home.path())
            .stdin(Stdio::null())
            .stdout(output.try_clone().unwrap())
            .stderr(output)
            .process_group(0)
            .spawn()
            .unwrap()
    }

    /// Fills the folder of a node with files, and waits until the removal of its cluster has begun or the harness has ended.
    fn wait_for_removal(&self, harness: &mut Child) {
        let mut has_ended = || harness.try_wait().unwrap().is_some();
        let node = until("a node to have a folder", || {
            let clusters = find(&self.path("out"), "cluster");
            let mut nodes = clusters.iter().flat_map(|cluster| find(cluster, "NODE_1"));
            let found = nodes.find(|node| node.join("tmp").is_dir());
            found.or_else(|| has_ended().then(PathBuf::new))
        });
        for number in 0..FILES {
            if fs::write(node.join(format!("tmp/{number}")), "").is_err() {
                break;
            }
        }
        let last = node.join(format!("tmp/{}", FILES - 1));
        let nodes = node.parent().unwrap_or(&node).to_owned();
        until("a cluster to be removed", || {
            let is_removed = !last.exists() || fs::read_dir(&nodes).is_err();
            (is_removed || has_ended()).then_some(())
        });
    }

    fn clean(&self) {
        let cleaned = Command::new(env!("CARGO_BIN_EXE_trellis-command"))
            .arg("clean")
            .arg("--state")
            .arg(self.path("state"))
            .output()
            .unwrap();
        let stdout = String::from_utf8_lossy(&cleaned.stdout);
        let stderr = String::from_utf8_lossy(&cleaned.stderr);
        assert!(cleaned.status.success(), "\n{stdout}{stderr}");
    }

    fn assert_nothing_is_left(&self) {
        let runs: Vec<String> = names(&self.path("out"));
        let processes: Vec<String> = runs.iter().flat_map(|run| processes_of(run)).collect();
        assert!(processes.is_empty(), "processes are left: {processes:?}");
        #[cfg(feature = "docker")]
        for run in runs.iter().filter(|_| self.on == "docker") {
            neighbour::assert_removed(run);
        }
        for folder in ["tmp", "state/runs"] {
            let left = names(&self.path(folder));
            assert!(left.is_empty(), "left in {folder}: {left:?}");
        }
        let clusters = find(&self.path("out"), "cluster");
        let clusters = clusters.iter().flat_map(|cluster| names(cluster));
        let clusters: Vec<String> = clusters.collect();
        assert!(clusters.is_empty(), "clusters are left: {clusters:?}");
        let taken = taken(&self.ports);
        assert!(taken.is_empty(), "ports are left: {taken:?}");
    }
}

fn taken(ports: &RangeInclusive<u16>) -> Vec<u16> {
    let is_taken = |port: &u16| TcpListener::bind(("127.0.0.1", *port)).is_err();
    ports.clone().filter(is_taken).collect()
}

/// The names in a folder; empty if there is none.
fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let names = entries.map(|entry| entry.file_name().to_string_lossy().into_owned());
    names.collect()
}

/// The folders called `name` below `folder`.
fn find(folder: &Path, name: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let folders = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
    let found = folders.flat_map(|entry| {
        if entry.file_name() == name {
            vec![entry.path()]
        } else {
            find(&entry.path(), name)
        }
    });
    found.collect()
}

/// Waits until `check` finds something.
fn until<T>(goal: &str, mut check: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + SOON;
    loop {
        if let Some(found) = check() {
            return found;
        }
        assert!(Instant::now() < deadline, "waited {SOON:?} for {goal}");
        sleep(Duration::from_millis(1));
    }
}
