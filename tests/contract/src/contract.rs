//! The tests for all backends. [`contract_tests!`](crate::contract_tests) runs them on one.

#![expect(clippy::missing_panics_doc, reason = "they are tests")]

use std::{
    fs,
    io::{BufRead as _, BufReader},
    process::{Child, Command, Stdio},
    sync::Arc,
    time::{Duration, Instant},
};

use trellis_bootstrap::{ArtifactFile, FileMode, ProviderError, known_runs};
use trellis_domain::{Capability, Operation};

use crate::{
    Backend, SOON, TestCluster, TestNode,
    cluster::{answers_within, image_of, serve},
    http, node, owned, permit, unique, until,
};
pub use crate::{launches::*, network::*};

/// Long enough for an answer of a running node.
const MOMENT: Duration = Duration::from_millis(300);

const OBEDIENT: &str = "obedient";

/// Also checks the capabilities of the backend.
pub async fn nodes_have_their_files_and_can_be_reached(backend: Backend) {
    backend.deployer.check().await.unwrap();
    for capability in Capability::ALL {
        let is_offered = backend.deployer.capabilities().contains(capability);
        assert!(is_offered, "{capability}");
    }
    let cluster = TestCluster::new(backend).await;
    let files = [
        ArtifactFile::new("name", "first"),
        ArtifactFile::new("sub/key", "secret").with_mode(FileMode::PRIVATE),
    ];
    let one = cluster.launch("NODE_1", &files, OBEDIENT).await;
    let two = cluster.launch("NODE_2", &[], OBEDIENT).await;
    assert_eq!(one.ask("config name").await, "first");
    assert_eq!(one.ask("config sub/key").await, "secret");
    for (node, peer) in [(&one, &two), (&two, &one)] {
        let request = format!("ask {} ping", peer.peer_address);
        assert_eq!(node.ask(&request).await, "pong");
    }
    let outside = ArtifactFile::new("../data/log", "");
    let refused = cluster.control.configure(&node("NODE_1"), &[outside]).await;
    let refused = refused.unwrap_err();
    std::assert_matches!(refused, ProviderError::PathEscape { .. }, "{refused}");
    cluster.control.teardown().await.unwrap();
}

/// Files of the first start are removed.
pub async fn a_restarted_node_keeps_its_data_and_gets_the_new_files(backend: Backend) {
    let cluster = TestCluster::new(backend).await;
    let files = [
        ArtifactFile::new("name", "first"),
        ArtifactFile::new("old", "old"),
    ];
    let running = cluster.launch("NODE_1", &files, OBEDIENT).await;
    running.ask("write log one").await;
    let report = cluster.stop("NODE_1", SOON).await;
    assert!(!report.forced && report.crash.is_none(), "{report:?}");
    let files = [ArtifactFile::new("name", "second")];
    cluster
        .control
        .configure(&node("NODE_1"), &files)
        .await
        .unwrap();
    let running = cluster.start("NODE_1", &running).await;
    assert_eq!(running.ask("data log").await, "one");
    assert_eq!(running.ask("config name").await, "second");
    assert!(running.ask("config old").await.contains("No such file"));
    cluster.stop("NODE_1", SOON).await;
    let log = ["up", "bye", "--- start 2 ---", "up", "bye"];
    assert_eq!(cluster.log("NODE_1").await, log);
    cluster.control.teardown().await.unwrap();
}

/// The report shows that the stop was forced.
pub async fn a_node_that_ignores_a_stop_is_killed_after_the_grace(backend: Backend) {
    let cluster = TestCluster::new(backend).await;
    cluster.launch("NODE_1", &[], "stubborn").await;
    let report = cluster.stop("NODE_1", MOMENT).await;
    assert!(report.forced && report.took >= MOMENT, "{report:?}");
    cluster.control.teardown().await.unwrap();
}

/// A report contains the exit status and log lines of the last start.
pub async fn only_ends_that_were_not_requested_are_reported(backend: Backend) {
    let cluster = TestCluster::new(backend).await;
    let name = node("NODE_1");
    let running = cluster.launch("NODE_1", &[], OBEDIENT).await;
    let kill = permit("NODE_1", Operation::Kill);
    cluster.control.kill(&kill).await.unwrap();
    let report = tokio::time::timeout(MOMENT, cluster.control.exited(&name)).await;
    assert!(report.is_err(), "{report:?}");

    let running = cluster.start("NODE_1", &running).await;
    running.ask("end 3").await;
    let report = cluster.control.exited(&name).await;
    assert_eq!(report.status, "exit code 3");
    assert_eq!(report.log.lines, ["up"]);
    assert_eq!(
        cluster.control.exited(&name).await,
        report,
        "the report is kept"
    );
    // A late request does not hide the crash.
    let late = cluster.control.kill(&kill).await.unwrap_err().to_string();
    assert!(late.contains("it had already ended by itself"), "{late}");
    let late = permit("NODE_1", Operation::Pause);
    let late = cluster.control.pause(&late).await.unwrap_err().to_string();
    assert!(late.starts_with("cannot pause NODE_1: "), "{late}");

    let running = cluster.start("NODE_1", &running).await;
    running.ask("abort").await;
    let report = cluster.control.exited(&name).await;
    if image_of(&cluster.backend.program).is_some() {
        // The first process of a container ignores its own SIGABRT, so it ends by a fault.
        assert!(report.status.starts_with("killed by signal"), "{report}");
    } else {
        assert_eq!(report.status, "killed by signal 6 (SIGABRT)");
    }
    cluster.control.teardown().await.unwrap();
}

/// A paused node does not answer.
pub async fn a_paused_node_answers_again_when_resumed(backend: Backend) {
    let cluster = TestCluster::new(backend).await;
    let running = cluster.launch("NODE_1", &[], OBEDIENT).await;
    let pause = permit("NODE_1", Operation::Pause);
    cluster.control.pause(&pause).await.unwrap();
    assert!(!running.answers_within(MOMENT).await);
    let resume = permit("NODE_1", Operation::Resume);
    cluster.control.resume(&resume).await.unwrap();
    assert_eq!(running.ask("ping").await, "pong");
    assert_eq!(cluster.log("NODE_1").await, ["up"]);
    cluster.control.teardown().await.unwrap();
}

/// The stop is not forced.
pub async fn a_paused_node_can_be_stopped_and_killed(backend: Backend) {
    let cluster = TestCluster::new(backend).await;
    let running = cluster.launch("NODE_1", &[], OBEDIENT).await;
    let pause = permit("NODE_1", Operation::Pause);
    cluster.control.pause(&pause).await.unwrap();
    let report = cluster.stop("NODE_1", SOON).await;
    assert!(!report.forced, "{report:?}");
    assert_eq!(cluster.log("NODE_1").await, ["up", "bye"]);
    cluster.start("NODE_1", &running).await;
    cluster.control.pause(&pause).await.unwrap();
    let kill = permit("NODE_1", Operation::Kill);
    cluster.control.kill(&kill).await.unwrap();
    cluster.control.teardown().await.unwrap();
}

/// An unknown copy is an error that lists the known ones.
pub async fn saved_data_can_be_restored_on_the_same_and_on_another_node(backend: Backend) {
    let cluster = TestCluster::new(backend).await;
    let one = cluster.launch("NODE_1", &[], OBEDIENT).await;
    one.ask("write log one").await;
    cluster.stop("NODE_1", SOON).await;
    let save = permit("NODE_1", Operation::SaveData);
    cluster.control.save_data(&save, "before").await.unwrap();
    let one = cluster.start("NODE_1", &one).await;
    one.ask("write log two").await;
    one.ask("write more two").await;
    cluster.stop("NODE_1", SOON).await;
    let restore = async |name: &str, label: &str| {
        let permit = permit(name, Operation::RestoreData);
        cluster
            .control
            .restore_data(&permit, label, &node("NODE_1"))
            .await
    };
    restore("NODE_1", "before").await.unwrap();
    let one = cluster.start("NODE_1", &one).await;
    assert_eq!(one.ask("data log").await, "one");
    assert!(one.ask("data more").await.contains("No such file"));

    // A new node can start with the data of another one.
    let name = node("NODE_2");
    let placement = cluster.control.place(&name, &[http()]).await.unwrap();
    restore("NODE_2", "before").await.unwrap();
    let command = serve(&cluster.backend.program, &placement, OBEDIENT);
    let instance = cluster.control.launch(&name, &command).await.unwrap();
    let two = TestNode::new(cluster.ledger.run().as_str(), &placement, &instance);
    assert_eq!(two.ask("data log").await, "one");
    cluster.stop("NODE_2", SOON).await;
    let unknown = restore("NODE_2", "after").await.unwrap_err().to_string();
    assert!(
        unknown.ends_with("saved copies: \"before\" of NODE_1"),
        "{unknown}"
    );
    cluster.control.teardown().await.unwrap();
}

/// They are also complete after a halt.
pub async fn logs_are_written_immediately_and_kept_after_the_teardown(backend: Backend) {
    let cluster = TestCluster::new(backend).await;
    let running = cluster.launch("NODE_1", &[], OBEDIENT).await;
    running.ask("say hello").await;
    let log = cluster.log_file("NODE_1");
    until("the line to be written", || {
        let text = fs::read_to_string(&log).unwrap_or_default();
        (text == "up\nhello\n").then_some(())
    })
    .await;
    running.ask("say last").await;
    cluster.control.halt().await.unwrap();
    assert_eq!(fs::read_to_string(&log).unwrap(), "up\nhello\nlast\n");
    cluster.control.teardown().await.unwrap();
    assert_eq!(fs::read_to_string(&log).unwrap(), "up\nhello\nlast\n");
}

/// Private files are not copied.
pub async fn configuration_is_collected_without_secrets(backend: Backend) {
    let cluster = TestCluster::new(backend).await;
    let files = [
        ArtifactFile::new("sub/node.yaml", "a: 1"),
        ArtifactFile::new("sub/token", "correct horse").with_mode(FileMode::PRIVATE),
    ];
    cluster.launch("NODE_1", &files, OBEDIENT).await;
    cluster.control.halt().await.unwrap();
    let target = cluster.home.path().join("kept/NODE_1");
    let node = owned("NODE_1");
    cluster.control.collect(&node, &target).await.unwrap();
    let collected = fs::read_to_string(target.join("config/sub/node.yaml"));
    assert_eq!(collected.unwrap(), "a: 1");
    assert!(!target.join("config/sub/token").exists());
    fs::write(cluster.home.path().join("occupied"), "").unwrap();
    let blocked = cluster.home.path().join("occupied/NODE_1");
    let error = cluster.control.collect(&node, &blocked).await.unwrap_err();
    assert!(
        error.to_string().contains("occupied/NODE_1/config"),
        "{error}"
    );
    cluster.control.teardown().await.unwrap();
}

/// The error names the reason.
pub async fn an_operation_in_the_wrong_state_is_rejected(backend: Backend) {
    let cluster = TestCluster::new(backend).await;
    let (control, name) = (&cluster.control, node("NODE_1"));
    let refused = |result: Result<(), ProviderError>, part: &str| {
        let text = result.unwrap_err().to_string();
        assert!(text.contains(part), "{text}");
    };
    let command = crate::command(&cluster.backend.program.display().to_string(), &[]);
    let launched = control.launch(&name, &command).await.map(drop);
    refused(launched, "not part of this cluster");
    let placement = control.place(&name, &[http()]).await.unwrap();
    let placed = control.place(&name, &[]).await.map(drop);
    refused(placed, "it is already part of the cluster");
    let never = "it was never launched";
    let start = permit("NODE_1", Operation::Start);
    refused(control.start(&start).await.map(drop), never);
    let stop = permit("NODE_1", Operation::Stop);
    refused(control.stop(&stop, SOON).await.map(drop), never);
    let kill = permit("NODE_1", Operation::Kill);
    refused(control.kill(&kill).await, never);
    let resume = permit("NODE_1", Operation::Resume);
    refused(control.resume(&resume).await, never);

    let command = serve(&cluster.backend.program, &placement, OBEDIENT);
    control.launch(&name, &command).await.unwrap();
    let runs = "it is running as ";
    refused(control.launch(&name, &command).await.map(drop), runs);
    let replaced = control.replace_ports(&name, &[]).await.map(drop);
    refused(replaced, "cannot reserve ports and folders for NODE_1");
    let save = permit("NODE_1", Operation::SaveData);
    refused(control.save_data(&save, "x").await, runs);
    control.teardown().await.unwrap();
    let placed = control.place(&node("NODE_2"), &[]).await.map(drop);
    refused(placed, "the cluster was torn down");
}

/// The ledger is empty afterwards.
pub async fn a_teardown_interrupts_a_stop_and_can_be_repeated(backend: Backend) {
    let cluster = TestCluster::new(backend).await;
    let paused = cluster.launch("NODE_1", &[], OBEDIENT).await;
    let pause = permit("NODE_1", Operation::Pause);
    cluster.control.pause(&pause).await.unwrap();
    let stubborn = cluster.launch("NODE_2", &[], "stubborn").await;
    let control = cluster.control.clone();
    let stopping = tokio::spawn(async move {
        let stop = permit("NODE_2", Operation::Stop);
        control.stop(&stop, Duration::from_hours(1)).await
    });
    let begun = Instant::now();
    cluster.control.teardown().await.unwrap();
    assert!(begun.elapsed() < SOON);
    for node in [paused, stubborn] {
        assert!(!node.answers_within(MOMENT).await);
    }
    let _ = stopping.await.unwrap();
    cluster.control.teardown().await.unwrap();
    let TestCluster {
        ledger, control, ..
    } = cluster;
    drop(control);
    let ledger = Arc::into_inner(ledger).expect("the cluster was dropped");
    assert_eq!(ledger.close().unwrap(), []);
}

/// A running harness and other runs are not affected.
pub async fn a_reap_removes_all_resources_of_a_killed_harness(backend: Backend) {
    let home = tempfile::tempdir().unwrap();
    let run = unique("killed");
    let mut harness = Harness(
        Command::new(&backend.program)
            .args(["harness", backend.deployer.name(), &run])
            .arg(home.path())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap(),
    );
    let lines = BufReader::new(harness.0.stdout.take().unwrap()).lines();
    let addresses: Vec<String> = lines
        .map(Result::unwrap)
        .take_while(|line| line != "ready")
        .collect();
    assert_eq!(addresses.len(), 3);
    let other = TestCluster::new(backend.clone()).await;
    let neighbour = other.launch("NODE_1", &[], OBEDIENT).await;

    let known = known_runs(home.path()).unwrap();
    assert_eq!((known.live.len(), known.abandoned.len()), (1, 0));
    harness.0.kill().unwrap();
    harness.0.wait().unwrap();
    let abandoned = until("the ledger to be free", || {
        known_runs(home.path()).unwrap().abandoned.pop()
    })
    .await;
    assert!(!abandoned.left().is_empty());
    let report = backend.deployer.reap(&abandoned).await.unwrap();
    assert!(!report.removed.is_empty(), "{report}");
    for address in addresses {
        assert!(!answers_within(&address, &run, MOMENT).await, "{address}");
    }
    let again = backend.deployer.reap(&abandoned).await.unwrap();
    assert_eq!(again.to_string(), "nothing was left");
    assert_eq!(neighbour.ask("ping").await, "pong");
    abandoned.forget().unwrap();
    other.control.teardown().await.unwrap();
}

/// Killed when the test ends.
struct Harness(Child);

impl Drop for Harness {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
