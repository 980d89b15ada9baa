//! The tests of several launches of one node, for all backends: initialisation, the real command, and an upgrade.

#![expect(clippy::missing_panics_doc, reason = "they are tests")]

use std::fs;

use trellis_bootstrap::{ArtifactFile, Shutdown};
use trellis_domain::Operation;

use crate::{
    Backend, SOON, TestCluster, TestNode, command, copy_program, http,
    network::{assert_reaches, with_faults},
    node, permit,
    program::INIT_LINES,
    serve,
};

/// Data files are written once, and each command sees the data of the one before.
pub async fn a_node_is_initialised_upgraded_and_stopped_by_its_signal(backend: Backend) {
    let cluster = TestCluster::new(backend).await;
    let (control, name) = (&cluster.control, node("NODE_1"));
    let (program, run) = (&cluster.backend.program, cluster.ledger.run().as_str());
    let peer = cluster.launch("NODE_2", &[], "obedient").await;
    let placement = control.place(&name, &[http()]).await.unwrap();
    let seed = [ArtifactFile::new("sub/seed", "seed")];
    control.write_data(&name, &seed).await.unwrap();
    let data = placement.data_dir.display().to_string();
    for (code, runs) in [("0", 1), ("3", 2)] {
        let init = command(&program.display().to_string(), &["init", &data, code]);
        control.launch(&name, &init).await.unwrap();
        let report = control.exited(&name).await;
        assert_eq!(report.status, format!("exit code {code}"), "{report}");
        let log = fs::read_to_string(cluster.log_file("NODE_1")).unwrap();
        let lines = log.lines().filter(|line| line.starts_with("line "));
        assert_eq!(lines.count(), runs * INIT_LINES);
        assert!(log.ends_with(&format!("initialised {code}\n")), "{report}");
    }

    let real = serve(program, &placement, "obedient");
    let instance = control.launch(&name, &real).await.unwrap();
    let running = TestNode::new(run, &placement, &instance);
    assert_eq!(running.ask("data sub/seed").await, "seed+0+3");
    assert_eq!(running.ask("write sub/new one").await, "written");
    let shutdown = Shutdown::new(Some("INT".parse().unwrap()), SOON);
    control.set_shutdown(&name, Some(shutdown)).unwrap();
    let pause = permit("NODE_1", Operation::Pause);
    control.pause(&pause).await.unwrap();
    assert!(!cluster.stop("NODE_1", SOON).await.forced);
    assert_eq!(cluster.log("NODE_1").await.last().unwrap(), "interrupted");

    // A program with another name is another image.
    let upgrade = cluster.home.path().join("contract-upgrade");
    copy_program(program, &upgrade);
    let replaced = [ArtifactFile::new("sub/seed", "replaced")];
    control.write_data(&name, &replaced).await.unwrap();
    let upgrade = serve(&upgrade, &placement, "obedient");
    let instance = control.launch(&name, &upgrade).await.unwrap();
    let running = TestNode::new(run, &placement, &instance);
    assert_eq!(running.ask("data sub/seed").await, "replaced");
    assert_eq!(running.ask("data sub/new").await, "one");
    assert_eq!(running.ask("program").await, "contract-upgrade");
    assert_reaches(&peer, &running).await;
    control.halt().await.unwrap();
    assert_eq!(cluster.log("NODE_1").await.last().unwrap(), "interrupted");
    control.teardown().await.unwrap();
}

/// The same, with the network helpers of the backend.
pub async fn a_node_with_network_faults_is_initialised_and_upgraded(backend: Backend) {
    if let Some(backend) = with_faults(backend).await {
        a_node_is_initialised_upgraded_and_stopped_by_its_signal(backend).await;
    }
}

/// Other files are left alone.
pub async fn a_named_log_file_is_a_part_of_the_log(backend: Backend) {
    let cluster = TestCluster::new(backend).await;
    let control = &cluster.control;
    let name = node("NODE_1");
    let placement = control.place(&name, &[http()]).await.unwrap();
    let patterns = ["data/named*", "!data/data.log"].map(str::to_owned);
    control.set_log_files(&name, &patterns).await.unwrap();
    let command = serve(&cluster.backend.program, &placement, "obedient");
    let instance = control.launch(&name, &command).await.unwrap();
    let running = TestNode::new(cluster.ledger.run().as_str(), &placement, &instance);
    for file in ["named.txt", "other.log", "data.log"] {
        assert_eq!(
            running.ask(&format!("write {file} in-{file}")).await,
            "written"
        );
    }

    control.read_log_files(&name).await;
    let log = cluster.log_file("NODE_1");
    let text = fs::read_to_string(&log).unwrap();
    assert!(
        text.contains("in-named.txt") && !text.contains(".log"),
        "{text}"
    );
    assert!(!log.with_file_name("logs").exists());
    control.teardown().await.unwrap();
}
