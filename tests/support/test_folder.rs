//! A temporary folder with a run ledger, for tests that start clusters, and a check that nothing is left in it.

use std::{path::Path, sync::Arc};

use tempfile::TempDir;
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{
    Application, BootstrapRequest, ClusterRequest, RunLedger, Silent, known_runs,
};
use trellis_domain::{ManagedNode, NodeName, ScenarioSources, ScenarioSpec};
use trellis_local::{LocalConfig, LocalDeployer};

/// A temporary folder with a run ledger.
pub struct TestFolder {
    folder: TempDir,
    ledger: Arc<RunLedger>,
    /// Cancels the start of clusters.
    pub cancel: CancellationToken,
}

impl TestFolder {
    /// Creates the folder; `name` and the process id are the name of the run.
    ///
    /// # Panics
    /// The system has no folder for temporary files.
    pub fn new(name: &str) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder can be made");
        let run = format!("{name}-{}", std::process::id())
            .parse()
            .expect("the name is a valid one");
        let ledger = RunLedger::open(&folder.path().join("state"), run).expect("a ledger opens");
        Self {
            folder,
            ledger: Arc::new(ledger),
            cancel: CancellationToken::new(),
        }
    }

    /// A request for `nodes` of `app`, with the default time to become ready.
    pub fn request(&self, app: impl Application, nodes: Vec<ManagedNode>) -> BootstrapRequest {
        let sources = ScenarioSources::Managed {
            nodes,
            external: Vec::new(),
        };
        let spec = ScenarioSpec::new(app.name().clone(), sources);
        BootstrapRequest {
            spec,
            app: Arc::new(app),
            deployer: Arc::new(LocalDeployer::new(LocalConfig::default())),
            attach: Vec::new(),
            cluster: ClusterRequest {
                network: "test".to_owned(),
                reaches: Vec::new(),
                folder: self.clusters(),
                logs: self.folder.path().join("logs"),
                ledger: Arc::clone(&self.ledger),
            },
            data: None,
            planned: Vec::new(),
            keep_on_failure: None,
            progress: Arc::new(Silent),
            cancel: self.cancel.clone(),
        }
    }

    /// Checks that no process, folder or ledger entry of the run is left.
    ///
    /// # Panics
    /// Something is left.
    pub fn assert_clean(self) {
        let run = self.ledger.run().clone();
        let folders: Vec<_> = std::fs::read_dir(self.clusters())
            .into_iter()
            .flatten()
            .flatten()
            .collect();
        assert!(folders.is_empty(), "folders are left: {folders:?}");
        let processes = processes_of(run.as_str());
        assert!(processes.is_empty(), "processes are left: {processes:?}");
        let Self { folder, ledger, .. } = self;
        drop(ledger);
        for abandoned in known_runs(&folder.path().join("state"))
            .expect("ledgers are readable")
            .abandoned
        {
            assert_eq!(abandoned.left(), [], "the ledger lists leftovers");
        }
    }

    fn clusters(&self) -> std::path::PathBuf {
        self.folder.path().join("clusters")
    }
}

/// The processes with the label of `run`.
pub fn processes_of(run: &str) -> Vec<String> {
    let label = format!("TRELLIS_RUN={run}");
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = entries.map(|entry| entry.path());
    let has_label = |path: &Path| {
        let environment = std::fs::read(path.join("environ")).unwrap_or_default();
        environment
            .split(|byte| *byte == 0)
            .any(|variable| variable == label.as_bytes())
    };
    pids.filter(|path| has_label(path))
        .map(|path| path.display().to_string())
        .collect()
}

/// A managed node called `name` with the peers `connected_to`.
///
/// # Panics
/// A name is invalid.
pub fn node(name: &str, connected_to: &[&str]) -> ManagedNode {
    let parse = |name: &str| -> NodeName { name.parse().expect("tests use valid names") };
    ManagedNode {
        connected_to: (!connected_to.is_empty())
            .then(|| connected_to.iter().map(|name| parse(name)).collect()),
        ..ManagedNode::new(parse(name))
    }
}
