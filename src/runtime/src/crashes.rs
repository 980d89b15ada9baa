//! Crashes that a fault explains: for a correct node, ending or panicking may be the right reaction.

use std::time::Duration;

use trellis_clock::timeout;
use trellis_domain::{NodeHandle, NodeName, NodeState};
use trellis_report::ClusterEvent;

use crate::{
    ClusterSupervision, OperationError,
    excuses::{Excuses, Symptom},
};

/// How long the report of a node's own end may take.
const REPORTED_WITHIN: Duration = Duration::from_secs(5);

impl ClusterSupervision<'_> {
    /// Whether an open fault excuses crashes of `node`.
    pub(crate) fn may_crash(self, node: &NodeName) -> bool {
        let view = self.cluster.timeline().view();
        Excuses(&view).of(node, Symptom::Crash).is_some()
    }

    /// Sets whether `node` may end by itself and log alarms. Taking that back applies from its next start, so it must be down then.
    pub(crate) async fn expect_crashes(self, node: &NodeHandle, are_expected: bool) {
        let cluster = self.cluster;
        let name = node.name();
        if cluster.journal().excuses_later_ends(name) != are_expected {
            let last = if are_expected {
                u32::MAX
            } else {
                node.incarnation
            };
            cluster.journal().excuse_ends(name, last);
            // A line is excused by the time at which it is read.
            cluster.read_log_files_of(std::slice::from_ref(name)).await;
            cluster.inner.logs.excuse(name, are_expected).await;
        }
    }

    /// Shows each excused end, since its cause may be another one than the fault.
    pub(crate) fn show_excused_ends(self) {
        let cluster = self.cluster;
        for end in cluster.journal().excused_ends() {
            if let ClusterEvent::NodeEnded { node, status, .. } = end
                && cluster.node(&node).is_ok()
            {
                cluster.progress().note(&format!(
                    "{node} ended by itself ({status}), which a fault allows"
                ));
            }
        }
    }

    /// Kills a node that may be ending by itself. It is stopped afterwards in any case.
    pub(crate) async fn take_down(self, name: &NodeName) -> Result<(), OperationError> {
        let cluster = self.cluster;
        if !cluster.node(name)?.state.is_down()
            && let Err(error) = cluster.kill(name).await
        {
            self.await_own_end(name, error).await?;
        }
        cluster
            .inventory()
            .update(|nodes| nodes.set_state(name, NodeState::Stopped))?;
        cluster.record_nodes();
        Ok(())
    }

    /// Fails with the `error` of a kill, unless the node has ended by itself.
    pub(crate) async fn await_own_end(
        self,
        name: &NodeName,
        error: OperationError,
    ) -> Result<(), OperationError> {
        let mut changes = self.cluster.inventory().watch();
        let ended = changes.wait_for(|nodes| nodes.node(name).is_ok_and(|it| it.state.is_down()));
        timeout(REPORTED_WITHIN, ended)
            .await
            .map(drop)
            .map_err(|_| error)
    }
}
