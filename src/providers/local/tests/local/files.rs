//! The files of a node: artifacts, saved data, logs, collection and removal. Tests for all backends are in `deployer-contract`.

use std::{fs, os::unix::fs::PermissionsExt as _, sync::Arc};

use deployer_contract::{node, unique};
use trellis_bootstrap::{ArtifactFile, ClusterRequest, Deployer as _, FileMode, RunLedger};
use trellis_local::{LocalConfig, LocalDeployer};

use crate::support::TestCluster;

#[tokio::test]
async fn a_blocking_file_is_named() {
    let cluster = TestCluster::new().await;
    fs::write(cluster.folder.join("nodes"), "").unwrap();
    let error = cluster
        .control
        .place(&node("NODE_1"), &[])
        .await
        .unwrap_err();
    let path = cluster.folder.join("nodes/NODE_1");
    let expected = format!(
        "cannot reserve ports and folders for NODE_1: {}",
        path.display()
    );
    assert!(error.to_string().starts_with(&expected), "{error}");
    fs::remove_file(cluster.folder.join("nodes")).unwrap();
    cluster.control.place(&node("NODE_1"), &[]).await.unwrap();
    cluster.control.teardown().await.unwrap();
}

#[tokio::test]
async fn a_folder_with_files_is_rejected_and_kept() {
    let home = tempfile::tempdir().unwrap();
    let folder = home.path().join("thesis");
    fs::create_dir(&folder).unwrap();
    fs::write(folder.join("chapter"), "").unwrap();
    let ledger = RunLedger::open(home.path(), unique("test").parse().unwrap()).unwrap();
    let ledger = Arc::new(ledger);
    let request = ClusterRequest {
        network: "net".to_owned(),
        reaches: Vec::new(),
        folder: folder.clone(),
        logs: home.path().join("logs"),
        ledger: ledger.clone(),
    };
    let deployer = LocalDeployer::new(LocalConfig::default());
    let Err(error) = deployer.open(request).await else {
        panic!("a folder with files was accepted");
    };
    assert!(
        error
            .to_string()
            .contains("a cluster needs an empty folder"),
        "{error}"
    );
    assert!(folder.join("chapter").exists());
    let ledger = Arc::into_inner(ledger).unwrap();
    assert_eq!(ledger.close().unwrap(), []);
}

#[tokio::test]
async fn a_teardown_removes_read_only_folders_and_reports_failures() {
    let cluster = TestCluster::new().await;
    cluster
        .sh(
            "NODE_1",
            "mkdir data/ro; touch data/ro/file; chmod 500 data/ro; exit 0",
        )
        .await;
    cluster.control.exited(&node("NODE_1")).await;
    let marker = cluster.folder.join(".trellis-run");
    let ours = fs::read_to_string(&marker).unwrap();
    fs::write(&marker, "another-run").unwrap();
    let error = cluster.control.teardown().await.unwrap_err().to_string();
    assert!(
        error.contains("no .trellis-run file of run") && error.contains("trellis clean"),
        "{error}"
    );
    fs::write(&marker, ours).unwrap();
    cluster.control.teardown().await.unwrap();
    assert!(!cluster.folder.exists());
}

#[tokio::test]
async fn a_node_can_run_a_script_from_its_artifacts() {
    let cluster = TestCluster::new().await;
    let name = node("NODE_1");
    let placement = cluster.control.place(&name, &[]).await.unwrap();
    let script =
        ArtifactFile::new("run.sh", "#!/bin/sh\necho ran\nexit 5\n").with_mode(FileMode::PROGRAM);
    cluster.control.configure(&name, &[script]).await.unwrap();
    let program = placement.config_dir.join("run.sh");
    let mode = fs::metadata(&program).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o755);
    let command = deployer_contract::command(program.to_str().unwrap(), &[]);
    cluster.control.launch(&name, &command).await.unwrap();
    assert_eq!(cluster.control.exited(&name).await.status, "exit code 5");
    cluster.control.teardown().await.unwrap();
}
