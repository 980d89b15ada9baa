//! A local cluster for tests.

#![expect(dead_code, reason = "every test program uses its own part")]

use std::{path::PathBuf, sync::Arc, time::Duration};

use deployer_contract::{command, http, node, permit, unique, until};
use trellis_bootstrap::{
    AbandonedRun, ClusterRequest, Deployer as _, NodeCommand, NodeControl, Placement, ReapError,
    ReapReport, RunLedger,
};
use trellis_domain::Operation;
use trellis_local::{LocalConfig, LocalDeployer};

pub(crate) const TESTBED: &str = env!("CARGO_BIN_EXE_trellis-local-testbed");

pub(crate) struct TestCluster {
    pub(crate) home: tempfile::TempDir,
    pub(crate) folder: PathBuf,
    pub(crate) ledger: Arc<RunLedger>,
    pub(crate) control: Arc<dyn NodeControl>,
}

impl TestCluster {
    pub(crate) async fn new() -> Self {
        Self::with(LocalConfig::default()).await
    }

    pub(crate) async fn with(config: LocalConfig) -> Self {
        let home = tempfile::tempdir().unwrap();
        let folder = home.path().join("cluster");
        let ledger =
            Arc::new(RunLedger::open(home.path(), unique("test").parse().unwrap()).unwrap());
        let request = ClusterRequest {
            network: format!("{}-net", ledger.run()),
            reaches: Vec::new(),
            folder: folder.clone(),
            logs: home.path().join("logs"),
            ledger: ledger.clone(),
        };
        let control = LocalDeployer::new(config).open(request).await.unwrap();
        Self {
            home,
            folder,
            ledger,
            control,
        }
    }

    /// Places and starts a node that runs a script. `$0` is its folder.
    pub(crate) async fn sh(&self, name: &str, script: &str) -> Placement {
        let placement = self.control.place(&node(name), &[http()]).await.unwrap();
        self.control.launch(&node(name), &sh(script)).await.unwrap();
        placement
    }

    /// Waits until the node has written this file to its data folder, and returns the content.
    pub(crate) async fn file(&self, node: &str, file: &str) -> String {
        let path = self.folder.join("nodes").join(node).join("data").join(file);
        until(&format!("{} to be written", path.display()), || {
            std::fs::read_to_string(&path)
                .ok()
                .filter(|text| text.ends_with('\n'))
        })
        .await
        .trim()
        .to_owned()
    }

    pub(crate) async fn stop(&self, name: &str, grace: Duration) -> trellis_bootstrap::StopReport {
        self.control
            .stop(&permit(name, Operation::Stop), grace)
            .await
            .unwrap()
    }

    /// The last lines of the node's log.
    pub(crate) async fn log(&self, name: &str) -> Vec<String> {
        self.control.log_tail(&node(name), 50).await.unwrap().lines
    }
}

pub(crate) fn sh(script: &str) -> NodeCommand {
    command("/bin/sh", &["-c", script])
}

/// Removes the local resources of a killed run.
pub(crate) async fn reap(run: &AbandonedRun) -> Result<ReapReport, ReapError> {
    LocalDeployer::new(LocalConfig::default()).reap(run).await
}

/// Whether the process is alive. A zombie is not.
pub(crate) fn is_alive(pid: &str) -> bool {
    state(pid).is_some_and(|state| state != 'Z')
}

/// The state letter of `/proc/<pid>/stat`.
pub(crate) fn state(pid: &str) -> Option<char> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    stat.rsplit_once(") ")?.1.chars().next()
}
