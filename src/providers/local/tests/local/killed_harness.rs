//! A harness that is killed during a run: which processes the kernel ends, which `reap` ends, and which must survive.

use std::{
    io::{BufRead as _, BufReader},
    path::Path,
    process::{Child, Command, Stdio},
};

use deployer_contract::{unique, until};
use trellis_bootstrap::known_runs;

use crate::support::{TESTBED, TestCluster, is_alive, reap, state};

/// A harness with five nodes, two of them paused, and the pids of the nodes.
struct Harness {
    process: Child,
    run: String,
    nodes: Vec<String>,
}

impl Harness {
    fn boot(state: &Path, folder: &Path) -> Self {
        let run = unique("killed");
        let mut process = Command::new(TESTBED)
            .args(["run", &run])
            .args([state, folder])
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = BufReader::new(process.stdout.take().unwrap()).lines();
        let nodes = lines
            .map(Result::unwrap)
            .take_while(|line| line != "ready")
            .map(|line| line.trim_start_matches("pid ").to_owned())
            .collect();
        Self {
            process,
            run,
            nodes,
        }
    }

    fn kill(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }
}

/// Kills the harness after a failed test; its nodes end with it.
impl Drop for Harness {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The processes with the label of the run.
fn labelled(run: &str) -> Vec<String> {
    let entry = format!("TRELLIS_RUN={run}");
    let mut found = Vec::new();
    for process in std::fs::read_dir("/proc").unwrap().flatten() {
        let environ = std::fs::read(process.path().join("environ")).unwrap_or_default();
        if environ
            .split(|byte| *byte == 0)
            .any(|other| other == entry.as_bytes())
        {
            found.push(process.file_name().into_string().unwrap());
        }
    }
    found
}

/// Waits for the children that will survive the harness.
async fn strays(harness: &Harness) -> Vec<String> {
    until("every node's stray child", || {
        let pids = labelled(&harness.run);
        let is_stray = |pid: &String| {
            std::fs::read_to_string(format!("/proc/{pid}/cmdline"))
                .is_ok_and(|line| line == "sleep\u{0}601\u{0}")
        };
        let strays: Vec<String> = pids.into_iter().filter(is_stray).collect();
        (strays.len() == 5).then_some(strays)
    })
    .await
}

#[tokio::test]
async fn no_process_survives_a_killed_harness_and_a_reap() {
    let home = tempfile::tempdir().unwrap();
    let folder = home.path().join("clusters/one");
    let mut harness = Harness::boot(home.path(), &folder);
    assert_eq!(harness.nodes.len(), 5);
    let strays = strays(&harness).await;
    for (position, pid) in harness.nodes.iter().enumerate() {
        assert_eq!(
            state(pid) == Some('T'),
            position >= 3,
            "{pid} is {:?}",
            state(pid)
        );
    }

    // A running run must not be cleaned.
    let known = known_runs(home.path()).unwrap();
    assert_eq!((known.live.len(), known.abandoned.len()), (1, 0));

    harness.kill();
    let nodes = harness.nodes.clone();
    until("the kernel to end the nodes, the paused ones too", || {
        (!nodes.iter().any(|pid| is_alive(pid))).then_some(())
    })
    .await;
    for pid in &strays {
        assert!(is_alive(pid), "{pid} should need the reap");
    }

    // A foreign process, and another running run.
    let mut foreign = Command::new("sleep")
        .arg("603")
        .env("TRELLIS_RUN", format!("{}0", harness.run))
        .spawn()
        .unwrap();
    let other_run = TestCluster::new().await;
    other_run
        .sh("NODE_1", "echo $$ > data/pid; sleep 604 & wait")
        .await;
    let other = other_run.file("NODE_1", "pid").await;

    let mut known = known_runs(home.path()).unwrap();
    let abandoned = known.abandoned.pop().unwrap();
    let kinds: Vec<&str> = abandoned
        .left()
        .iter()
        .map(|left| left.kind.as_str())
        .collect();
    assert_eq!(kinds, ["folder", "processes"]);
    let report = reap(&abandoned).await.unwrap();
    assert!(report.ended.len() >= strays.len(), "{report}");
    assert_eq!(report.removed, [folder.display().to_string()]);
    assert_eq!(labelled(&harness.run), [""; 0]);
    assert!(!folder.exists());
    assert!(foreign.try_wait().unwrap().is_none() && is_alive(&other));
    assert_eq!(
        reap(&abandoned).await.unwrap().to_string(),
        "nothing was left"
    );
    abandoned.forget().unwrap();
    assert!(known_runs(home.path()).unwrap().abandoned.is_empty());

    foreign.kill().unwrap();
    foreign.wait().unwrap();
    other_run.control.teardown().await.unwrap();
}

#[tokio::test]
async fn a_folder_without_its_marker_is_kept_and_reported() {
    let home = tempfile::tempdir().unwrap();
    let folder = home.path().join("one");
    let mut harness = Harness::boot(home.path(), &folder);
    strays(&harness).await;
    harness.kill();
    std::fs::remove_file(folder.join(".trellis-run")).unwrap();
    let abandoned = known_runs(home.path()).unwrap().abandoned.pop().unwrap();
    let error = reap(&abandoned).await.unwrap_err();
    assert!(
        error.to_string().contains("no .trellis-run file of run"),
        "{error}"
    );
    assert!(!error.done.ended.is_empty());
    assert_eq!(labelled(&harness.run), [""; 0]);
    assert!(folder.exists());
}
