//! Crashes that a fault explains: for a correct node, ending or panicking may be the right reaction.

use std::time::Duration;

use trellis_clock::timeout;
use trellis_domain::{NodeHandle, NodeName, NodeState};
use trellis_report::ClusterEvent;

use crate::{
    Cluster, OperationError,
    excuses::{Excuses, Symptom},
};

/// How long the report of a node's own end may take.
const REPORTED_WITHIN: Duration = Duration::from_secs(5);

impl Cluster {
    /// Whether an open fault excuses crashes of `node`.
    pub(crate) fn may_crash(&self, node: &NodeName) -> bool {
        Excuses(&self.timeline().view())
            .of(node, Symptom::Crash)
            .is_some()
    }

    /// Sets whether `node` may end by itself and log alarms. Taking that back applies from its next start, so it must be down then.
    pub(crate) async fn expect_crashes(&self, node: &NodeHandle, are_expected: bool) {
        let name = node.name();
        if self.journal().excuses_later_ends(name) != are_expected {
            let last = if are_expected {
                u32::MAX
            } else {
                node.incarnation
            };
            self.journal().excuse_ends(name, last);
            // A line is excused by the time at which it is read.
            self.read_log_files_of(std::slice::from_ref(name)).await;
            self.inner.logs.excuse(name, are_expected).await;
        }
    }

    /// Shows each excused end, since its cause may be another one than the fault.
    pub(crate) fn show_excused_ends(&self) {
        for end in self.journal().excused_ends() {
            if let ClusterEvent::NodeEnded { node, status, .. } = end
                && self.node(&node).is_ok()
            {
                self.progress().note(&format!(
                    "{node} ended by itself ({status}), which a fault allows"
                ));
            }
        }
    }

    /// Kills a node that may be ending by itself. It is stopped afterwards in any case.
    pub(crate) async fn take_down(&self, name: &NodeName) -> Result<(), OperationError> {
        if !self.node(name)?.state.is_down()
            && let Err(error) = self.kill(name).await
        {
            self.await_own_end(name, error).await?;
        }
        self.inventory()
            .update(|nodes| nodes.set_state(name, NodeState::Stopped))?;
        self.record_nodes();
        Ok(())
    }

    /// Fails with the `error` of a kill, unless the node has ended by itself.
    pub(crate) async fn await_own_end(
        &self,
        name: &NodeName,
        error: OperationError,
    ) -> Result<(), OperationError> {
        let mut changes = self.inventory().watch();
        let ended = changes.wait_for(|nodes| nodes.node(name).is_ok_and(|it| it.state.is_down()));
        timeout(REPORTED_WITHIN, ended)
            .await
            .map(drop)
            .map_err(|_| error)
    }

    /// Shows `text` below the step, and keeps it in the journal.
    pub(crate) fn tell(&self, text: String) {
        self.progress().note(&text);
        self.journal().note(text);
    }
}
