//! The nodes of a cluster that another process keeps: their logs and their ends during one lease.

use std::{
    collections::BTreeMap,
    fs,
    path::PathBuf,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use tokio::sync::Mutex;
use trellis_bootstrap::{
    Application, DynError, ExitReport, Lease, NodeAction, ProviderError, in_one_line, log_file,
};
use trellis_clock::sleep;
use trellis_domain::{NodeName, NodeState, VerdictKind};
use trellis_logs::{copy_new_lines, node_log};

use crate::node_record::NodeRecord;

/// The interval at which the owner is asked.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// The part of a lease that concerns one cluster, without its dependencies.
pub(crate) struct Kept {
    pub(crate) lease: Arc<dyn Lease>,
    pub(crate) nodes: Vec<NodeName>,
    /// The folder with the copies of their logs.
    logs: PathBuf,
    /// How much of the log of each node is copied. `None` after the owner has failed.
    copied: Mutex<Option<BTreeMap<NodeName, u64>>>,
}

impl Kept {
    /// Those of `nodes` that `lease` covers.
    pub(crate) fn new<'a>(
        lease: Arc<dyn Lease>,
        nodes: impl Iterator<Item = &'a NodeName>,
        logs: PathBuf,
    ) -> Self {
        let lent =
            nodes.filter_map(|name| Some((name.clone(), lease.terms().nodes.get(name)?.log_bytes)));
        let copied: BTreeMap<NodeName, u64> = lent.collect();
        Self {
            nodes: copied.keys().cloned().collect(),
            copied: Mutex::new(Some(copied)),
            logs,
            lease,
        }
    }

    pub(crate) fn may_change(&self) -> bool {
        self.lease.terms().may_change
    }

    /// Gives `app` what its twin in the owner knows of the nodes.
    ///
    /// # Errors
    /// An application that would start them differently.
    pub(crate) fn hand_over(&self, app: &dyn Application) -> Result<(), ProviderError> {
        let Some(provisioning) = app.provisioning() else {
            return Ok(());
        };
        let terms = self.lease.terms();
        for node in &self.nodes {
            if !provisioning.take_over(node, &terms.nodes[node].state) {
                let problem = format!(
                    "the file of {} has changed since `trellis up`, or is in another folder, and the nodes and `reset` follow the old one; end the cluster, and start it again",
                    app.name()
                );
                return Err(NodeAction::Configure.failed(node, problem));
            }
        }
        if let Some(sequence) = provisioning.sequence() {
            sequence.store(terms.sequence, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Looks at the nodes until the future is dropped.
    pub(crate) async fn follow(self: Arc<Self>, record: NodeRecord) {
        loop {
            sleep(LOOK_EVERY).await;
            self.look(&record, false).await;
        }
    }

    /// Copies the new lines of the logs, and records the nodes that have ended by themselves.
    pub(crate) async fn look(&self, record: &NodeRecord, reads_files: bool) {
        let mut copied = self.copied.lock().await;
        let Some(lengths) = copied.as_mut() else {
            return;
        };
        if let Err(error) = self.try_look(lengths, record, reads_files).await {
            let text = format!("cannot follow the kept cluster: {}", in_one_line(&*error));
            record.journal.failed(VerdictKind::Environment, text);
            *copied = None;
        }
    }

    async fn try_look(
        &self,
        copied: &mut BTreeMap<NodeName, u64>,
        record: &NodeRecord,
        reads_files: bool,
    ) -> Result<(), DynError> {
        // Before the question, since a step may start a node again meanwhile.
        let before = record.inventory.snapshot();
        let mut ended = self.lease.ended(reads_files).await?;
        for (name, bytes) in copied {
            let copy = log_file(&self.logs, name);
            fs::create_dir_all(copy.with_file_name(""))?;
            *bytes = copy_new_lines(&self.lease.terms().nodes[name].log, *bytes, &copy)?;
            let (Some(status), Ok(node)) = (ended.remove(name), before.node(name)) else {
                continue;
            };
            if !matches!(node.state, NodeState::Exited(_)) {
                let report = ExitReport {
                    status,
                    log: node_log::explain(&copy, &[])?,
                    taken_port: None,
                };
                record.note_end(node, &report, false);
            }
        }
        Ok(())
    }
}
