//! The invariant of every chain: no node replaces a block that it has reported as final.

use std::{collections::BTreeSet, sync::Arc};

use trellis_chain::ChainView;
use trellis_domain::{Impact, NodeHandle, NodeName, Operation};
use trellis_macros::async_trait;
use trellis_runtime::{Excuses, OperationHook};

use super::ChainSession;
use crate::{
    Needs,
    error::{background_failure, fail_in_background},
};

/// The number of polls at the end, while a node's head cannot be compared with its final block.
const LAST_POLLS_MAX: usize = 3;

/// Checks the final blocks while a node can still show that it has replaced one.
struct LastLook(ChainSession);

#[async_trait]
impl OperationHook for LastLook {
    async fn before(&self, operation: Operation, node: &NodeName) -> Box<dyn Send> {
        let handle = self.0.cluster().node(node);
        if Impact::of(operation).silences() && handle.is_ok_and(|it| it.state.is_running()) {
            for unchecked in self.0.check_finality().await {
                let journal = self.0.cluster().journal();
                let when = format!("before {node} went down");
                journal.note(unchecked_note(&unchecked, &when));
            }
        }
        Box::new(())
    }
}

impl ChainSession {
    /// Checks each view, and one more before a node is taken down, until the cluster ends.
    pub(super) fn guard_finality(&self) {
        let hook = Arc::new(LastLook(self.clone()));
        let weak = Arc::downgrade(&hook);
        self.cluster().hooks().add(weak);
        let mut snapshots = self.chain().snapshots();
        self.cluster().tasks().spawn_to_end("finality", async move {
            while let Some(seen) = snapshots.changed().await {
                hook.0.finality().check(&seen.snapshot);
            }
        });
    }

    /// [`ChainSession::check_finality`] at the end of a scenario, and then the check that no final transaction is lost.
    ///
    /// A managed node that cannot be checked fails the scenario, unless a fault explains that. Any other gets a note.
    #[doc(hidden)]
    pub async fn finish_finality(&self) {
        let cluster = self.cluster();
        let checked = async {
            Box::pin(self.settle_finality()).await;
            self.check_finality().await
        };
        // After an interruption, the scenario has no result.
        let Ok(unchecked) = self.waiter().interruptible(checked).await else {
            return;
        };
        let hidden = std::mem::take(&mut *self.finality().hidden.lock());
        for error in hidden.values() {
            fail_in_background(cluster.journal(), error);
        }
        for node in unchecked.iter().filter(|_| hidden.is_empty()) {
            let text = format!("note: {}", unchecked_note(node, "at the end"));
            cluster.progress().note(&text);
            cluster.journal().note(text);
        }
        Box::pin(self.finish_ledger()).await;
    }

    /// The running managed nodes whose silence no fault explains.
    fn answerable_nodes(&self) -> BTreeSet<NodeName> {
        let excused = self.cluster().excuses();
        let running = self.running().into_iter();
        let names = running
            .filter(NodeHandle::is_managed)
            .map(|it| it.name().clone());
        names.filter(|it| !excused.contains_key(it)).collect()
    }

    /// Polls once more before nodes go down, because the last action may have replaced a final block.
    /// That is a violation in the journal of the cluster, as at any other time.
    ///
    /// Returns the running nodes for which that could not be checked, each with the reason.
    pub async fn check_finality(&self) -> Vec<String> {
        let mut unchecked = Vec::new();
        for _ in 0..LAST_POLLS_MAX {
            if self.running().is_empty() {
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

    /// Waits until each node has shown that it still has its final block. Those that do not count in the end, unless they show it by then.
    #[doc(hidden)]
    pub async fn settle_finality(&self) {
        let cluster = self.cluster();
        let failover = Excuses(&cluster.timeline().view()).failover();
        let within = self.silence_max().max(failover);
        let asked = self.answerable_nodes();
        let last = self.chain().latest();
        if asked.is_empty() || !last.is_some_and(|it| it.snapshot.has_final_blocks()) {
            return;
        }
        let mut open = asked.clone();
        let is_checked = |view: &ChainView| {
            self.finality().check(view);
            let answerable = self.answerable_nodes();
            open.retain(|it| answerable.contains(it) && view.hides_final_block(it.as_str()));
            open.is_empty()
        };
        let goal = "each node to show that it still has its final block";
        let waited = self.wait_for(Needs::Nothing, goal, within, is_checked);
        let waited = waited.await;
        let mut hidden = self.finality().hidden.lock();
        hidden.retain(|node, _| !asked.contains(node));
        let (Err(error), None) = (waited, background_failure(cluster.journal())) else {
            return;
        };
        let error = error.without_blame();
        for node in open {
            let context = format!("cannot tell whether {node} has replaced a final block");
            hidden.insert(node, error.clone().within(context));
        }
    }
}

fn unchecked_note(node: &str, when: &str) -> String {
    format!("the final blocks of {node} were not checked {when}")
}
