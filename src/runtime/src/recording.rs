//! Records observed facts in the journal, and node states in the journal and the timeline.

use trellis_observation::{Backlog, Cursor, ObservationHandle, Observer};
use trellis_report::{ClusterEvent, Fact};

use crate::Cluster;

impl Cluster {
    /// Records the facts that `facts` derives from each snapshot, until the observation ends.
    pub fn record<O: Observer>(
        &self,
        observation: &ObservationHandle<O>,
        facts: impl Fn(&O::Snapshot, &Backlog<O::Event>) -> Vec<Fact> + Send + Sync + 'static,
    ) {
        let (journal, observation) = (self.journal().clone(), observation.clone());
        let dependency = self.name().cloned();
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
                journal.observe(|| {
                    let mut facts = facts(&seen.snapshot, &events);
                    // Otherwise the leaders of two clusters would look like one that keeps changing.
                    if let Some(dependency) = &dependency {
                        for fact in facts.iter_mut().filter(|it| it.node.is_none()) {
                            fact.kind = format!("{} of {dependency}", fact.kind);
                        }
                    }
                    facts
                });
            }
        });
    }
}
