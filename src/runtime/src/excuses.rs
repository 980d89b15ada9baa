//! Excuses: the faults that explain why a node does not answer Trellis.

use std::collections::BTreeMap;

use trellis_domain::NodeName;

use crate::{Cluster, FaultKind, FaultPeriod};

impl Cluster {
    /// The nodes that may be silent now, each with the open fault that explains it: one of its own process or disk, or of a dependency.
    ///
    /// A fault of links explains nothing, since Trellis reaches the nodes on other paths. Nor does a wrong clock.
    #[doc(hidden)]
    pub fn excuses(&self) -> BTreeMap<NodeName, String> {
        let (timeline, nodes) = (self.timeline().view(), self.inventory().snapshot());
        let explains_silence =
            |fault: &&FaultPeriod| !fault.kind.is_of_links() && fault.kind != FaultKind::WrongClock;
        let mut excuses = BTreeMap::new();
        for fault in timeline.open().filter(explains_silence) {
            for node in nodes.nodes().filter(|node| fault.affects(node.name())) {
                let excuse = excuses.entry(node.name().clone());
                excuse.or_insert_with(|| fault.to_string());
            }
        }
        excuses
    }
}
