//! Detects that a managed node ended by itself, and records it in the inventory and the journal.

use std::sync::Arc;

use trellis_bootstrap::{NodeControl, SharedInventory};
use trellis_domain::{NodeInventory, NodeName, NodeState};

use crate::{Journal, recording::record_nodes};

/// Watches a node over all its starts, until the task is cancelled or the node leaves the inventory.
pub(crate) async fn watch_exits(
    node: NodeName,
    control: Arc<dyn NodeControl>,
    inventory: SharedInventory,
    journal: Journal,
) {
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
            report = control.exited(&node) => report,
            _ = changes.wait_for(started_again) => continue,
        };
        let marked = inventory.update(|nodes| {
            if nodes.node(&node)?.incarnation == incarnation {
                nodes.set_state(&node, NodeState::Exited(report.status.clone()))?;
            }
            Ok::<_, trellis_domain::UnknownNode>(())
        });
        record_nodes(&inventory, &journal);
        // After the state, which a step may read once the journal reports the end.
        journal.node_ended(&handle, &report);
        if marked.is_err() || changes.wait_for(started_again).await.is_err() {
            return;
        }
    }
}
