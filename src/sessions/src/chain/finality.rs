//! The invariant of every chain: no node replaces a block that it has reported as final.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use trellis_chain::{ChainObserver, ChainView};
use trellis_domain::Operation;
use trellis_observation::ObservationHandle;
use trellis_report::ClusterEvent;
use trellis_runtime::{Cluster, Journal};

use super::ChainSession;

/// The number of polls at the end, while a node's head cannot be compared with its final block.
const LAST_POLLS_MAX: usize = 3;

/// Records each replaced final block as a violation, once.
#[derive(Clone)]
pub(super) struct FinalityGuard {
    journal: Journal,
    recorded: Arc<Mutex<usize>>,
}

impl FinalityGuard {
    /// Checks each view of `chain`, until the cluster ends.
    pub(super) fn start(cluster: &Cluster, chain: &ObservationHandle<ChainObserver>) -> Self {
        let guard = Self {
            journal: cluster.journal().clone(),
            recorded: Arc::default(),
        };
        let (own, mut snapshots) = (guard.clone(), chain.snapshots());
        cluster.tasks().spawn_to_end("finality", async move {
            while let Some(seen) = snapshots.changed().await {
                own.check(&seen.snapshot);
            }
        });
        guard
    }

    fn check(&self, view: &ChainView) {
        let mut recorded = self.recorded.lock().unwrap_or_else(PoisonError::into_inner);
        for replaced in view.replaced_finals().iter().skip(*recorded) {
            self.journal.violated(replaced.to_string());
            *recorded += 1;
        }
    }
}

impl ChainSession {
    /// Polls once more before nodes go down, because the last action may have replaced a final block.
    /// That is a violation in the journal of the cluster, as at any other time.
    ///
    /// Returns the running nodes for which that could not be checked, each with the reason.
    pub async fn check_finality(&self) -> Vec<String> {
        let mut unchecked = Vec::new();
        for _ in 0..LAST_POLLS_MAX {
            if self.cluster().running().is_empty() {
                break;
            }
            let Ok(view) = self.now().await else {
                return vec!["all nodes (the poll timed out)".to_owned()];
            };
            self.finality().check(&view);
            let nodes = view.nodes.values();
            let nodes = nodes.filter(|node| node.observed && view.has_final_blocks());
            let failing =
                nodes.filter_map(|it| Some(format!("{} ({})", it.name, it.failing.as_ref()?)));
            unchecked = failing.collect();
            if view.is_finality_checked() {
                break;
            }
            unchecked.push("a node whose new blocks are not fetched yet".to_owned());
        }
        unchecked
    }
}

/// When the data of `node` were last restored from a snapshot.
pub(super) fn last_restore(journal: &Journal, node: &str) -> Option<Duration> {
    let restore = Operation::RestoreData.to_string();
    let last = journal.entries().into_iter().rfind(|entry| {
        matches!(&entry.event, ClusterEvent::Operation { operation, node: name, .. }
            if *operation == restore && name.as_str() == node)
    });
    last.map(|entry| entry.at)
}
