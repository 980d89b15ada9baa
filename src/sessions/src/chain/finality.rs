//! The invariant of every chain: no node replaces a block that it has reported as final.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use async_trait::async_trait;
use trellis_chain::ChainView;
use trellis_domain::{NodeName, Operation};
use trellis_report::ClusterEvent;
use trellis_runtime::{Journal, OperationHook};

use super::{ChainSession, ledger::LedgerGuard};

/// The number of polls at the end, while a node's head cannot be compared with its final block.
const LAST_POLLS_MAX: usize = 3;

/// Records each replaced final block as a violation, once.
pub(super) struct FinalityGuard {
    journal: Journal,
    recorded: Mutex<usize>,
    /// It gets the same views.
    pub(super) ledger: LedgerGuard,
}

/// Checks the final blocks while a node can still show that it has replaced one.
struct LastLook(ChainSession);

#[async_trait]
impl OperationHook for LastLook {
    async fn before(&self, operation: Operation, node: &NodeName) -> Box<dyn Send> {
        let takes_down = matches!(
            operation,
            Operation::Stop | Operation::Kill | Operation::Pause
        );
        let handle = self.0.cluster().node(node);
        if takes_down && handle.is_ok_and(|it| it.state.is_running()) {
            for unchecked in self.0.check_finality().await {
                let journal = self.0.cluster().journal();
                journal.note(unchecked_note(
                    &unchecked,
                    &format!("before {node} went down"),
                ));
            }
        }
        Box::new(())
    }
}

impl FinalityGuard {
    pub(super) fn new(journal: Journal) -> Self {
        Self {
            journal,
            recorded: Mutex::default(),
            ledger: LedgerGuard::default(),
        }
    }

    fn check(&self, view: &ChainView) {
        let mut recorded = self.recorded.lock().unwrap_or_else(PoisonError::into_inner);
        for replaced in view.replaced_finals().iter().skip(*recorded) {
            self.journal.violated(replaced.to_string());
            *recorded += 1;
        }
        self.ledger.check(view, &self.journal);
    }
}

impl ChainSession {
    /// Checks each view, and one more before a node is taken down, until the cluster ends.
    pub(super) fn guard_finality(&self) {
        let hook = Arc::new(LastLook(self.clone()));
        let weak = Arc::downgrade(&hook);
        self.cluster().add_hook(weak);
        let mut snapshots = self.chain().snapshots();
        self.cluster().tasks().spawn_to_end("finality", async move {
            while let Some(seen) = snapshots.changed().await {
                hook.0.finality().check(&seen.snapshot);
            }
        });
    }

    /// [`ChainSession::check_finality`] at the end of a scenario, and then the check that no final transaction is lost. Shows and records a note for each node that could not be checked.
    #[doc(hidden)]
    pub async fn finish_finality(&self) {
        let cluster = self.cluster();
        // After an interruption, the scenario has no result.
        let checked = self.waiter().interruptible(self.check_finality()).await;
        for unchecked in checked.unwrap_or_default() {
            let text = format!("note: {}", unchecked_note(&unchecked, "at the end"));
            cluster.progress().note(&text);
            cluster.journal().note(text);
        }
        Box::pin(self.finish_ledger()).await;
    }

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

fn unchecked_note(node: &str, when: &str) -> String {
    format!("the final blocks of {node} were not checked {when}")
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
