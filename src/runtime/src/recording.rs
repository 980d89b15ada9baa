//! Records observed facts in the journal, and node states in the journal and the timeline.

use trellis_bootstrap::SharedInventory;
use trellis_domain::NodeHandle;
use trellis_observation::{Backlog, Cursor, ObservationHandle, Observer};
use trellis_report::{ClusterEvent, Fact, NodeFact};

use crate::{Cluster, Journal, Timeline};

impl Cluster {
    /// Records the facts that `facts` derives from each snapshot, until the observation ends.
    pub fn record<O: Observer>(
        &self,
        observation: &ObservationHandle<O>,
        facts: impl Fn(&O::Snapshot, &Backlog<O::Event>) -> Vec<Fact> + Send + Sync + 'static,
    ) {
        let (journal, observation) = (self.journal().clone(), observation.clone());
        let name = format!("record of {}", observation.name());
        // Runs to the end, so that the last snapshot is recorded too.
        self.tasks().rewindable().spawn_to_end(name, async move {
            let mut snapshots = observation.snapshots();
            let mut cursor = Cursor::START;
            while let Some(seen) = snapshots.changed().await {
                let events = observation.events_since(cursor);
                cursor = events.next;
                if events.dropped > 0 {
                    journal.record(ClusterEvent::NotKept {
                        subject: format!("{} events of {}", events.dropped, observation.name()),
                        error: "there were too many at once".to_owned(),
                    });
                }
                journal.observe(|| facts(&seen.snapshot, &events));
            }
        });
    }
}

/// Records the states of the nodes of a cluster. It does not keep the cluster alive.
#[derive(Clone)]
pub(crate) struct NodeRecord {
    pub(crate) inventory: SharedInventory,
    pub(crate) journal: Journal,
    timeline: Timeline,
}

impl NodeRecord {
    pub(crate) fn of(cluster: &Cluster) -> Self {
        Self {
            inventory: cluster.inventory().clone(),
            journal: cluster.journal().clone(),
            timeline: cluster.timeline().clone(),
        }
    }

    /// Records them after each change, until the future is dropped.
    pub(crate) async fn follow(self) {
        let mut changes = self.inventory.watch();
        loop {
            self.update();
            if changes.changed().await.is_err() {
                return;
            }
        }
    }

    /// Records the current states.
    pub(crate) fn update(&self) {
        self.timeline.follow(&self.inventory);
        let fact = |node: &NodeHandle| {
            let fact = NodeFact {
                state: node.state.to_string(),
                starts: node.incarnation,
                instance: node.instance.clone(),
            };
            let mut fact = Fact::new("node", Some(node.name().as_str()), fact);
            if let Some(kind) = &node.kind {
                fact.value["kind"] = kind.as_str().into();
            }
            fact
        };
        let facts = || self.inventory.snapshot().nodes().map(fact).collect();
        self.journal.observe(facts);
    }
}
