//! Detects that a managed node ended by itself, and records it in the inventory and the journal.

use std::sync::Arc;

use trellis_bootstrap::{ExitReport, NodeControl, with_refused_calls};
use trellis_domain::{NodeHandle, NodeInventory, NodeName, NodeState};

use crate::{Cluster, node_record::NodeRecord};

impl Cluster {
    /// Whether the process of a managed node has ended or is ending, although the inventory may not show that yet.
    #[doc(hidden)]
    pub fn is_ending(&self, node: &NodeName) -> bool {
        self.control().is_some_and(|it| it.is_ending(node))
    }
}

/// Begins to watch a managed node, for as long as the cluster runs.
pub(crate) fn start_monitor(cluster: &Cluster, name: &NodeName) {
    let managed = cluster.node(name).is_ok_and(|node| node.is_managed());
    if let Some(fleet) = cluster.inner.fleet.as_ref().filter(|_| managed) {
        let control = Arc::clone(fleet.control());
        let watch = watch_exits(name.clone(), control, NodeRecord::of(cluster));
        let tasks = cluster.tasks().rewindable();
        tasks.spawn(format!("monitor of {name}"), watch);
    }
}

/// Before the first start, a backend reports the end of the last `init` command as that of the node.
pub(crate) fn has_run(node: &NodeHandle) -> bool {
    node.incarnation > 0
}

/// Watches a node over all its starts, until the task is cancelled or the node leaves the inventory.
async fn watch_exits(node: NodeName, control: Arc<dyn NodeControl>, record: NodeRecord) {
    let inventory = &record.inventory;
    let mut changes = inventory.watch();
    loop {
        let Ok(handle) = inventory.node(&node) else {
            return;
        };
        let incarnation = handle.incarnation;
        let started_again = |nodes: &Arc<NodeInventory>| {
            !nodes
                .node(&node)
                .is_ok_and(|node| node.incarnation == incarnation)
        };
        let report = tokio::select! {
            // Biased, so that a restart does not hide an exit.
            biased;
            report = control.exited(&node), if has_run(&handle) => report,
            _ = changes.wait_for(started_again) => continue,
        };
        let is_disrupted = control.is_disrupted(&node);
        let report = with_refused_calls(&*control, &handle, report).await;
        record.note_end(&handle, &report, is_disrupted);
        if changes.wait_for(started_again).await.is_err() {
            return;
        }
    }
}

impl NodeRecord {
    /// Records that `node`, in the start that this handle is of, has ended by itself.
    pub(crate) fn note_end(&self, node: &NodeHandle, report: &ExitReport, is_disrupted: bool) {
        // The node may have left the inventory.
        let _ = self.inventory.update(|nodes| {
            let now = nodes.node(node.name())?;
            if now.incarnation == node.incarnation && now.state != NodeState::Stopped {
                nodes.set_state(node.name(), NodeState::Exited(report.status.clone()))?;
            }
            Ok::<_, trellis_domain::UnknownNode>(())
        });
        self.update();
        // After the state, which a step may read once the journal reports the end.
        self.journal.node_ended(node, report, is_disrupted);
    }
}
