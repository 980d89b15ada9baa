//! Which responses an action waits for. Waiting for a node that hangs would change the timing of the scenario, and could hide a race.

use std::time::Duration;

use trellis_clock::Instant;
use trellis_domain::NodeName;

use crate::{
    sampler::POLL_EVERY,
    timeline::{Timeline, Timelines},
};

/// A node counts as hanging when its response takes this much longer than twice the usual time.
const LATE_BY: Duration = Duration::from_millis(150);

/// The nodes that an action waits for even if they hang.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Awaited {
    /// Every node.
    All,
    /// These nodes. The others are awaited only while they respond at the usual pace.
    Nodes(Vec<NodeName>),
}

impl Awaited {
    /// Whether the action can go ahead without a response from each node that `is_missing`. The nodes were asked at `asked`.
    pub(super) fn can_leave_out(
        &self,
        is_missing: impl Fn(&Timeline) -> bool,
        timelines: &Timelines<'_>,
        asked: Instant,
    ) -> bool {
        let usual = usual_latency(timelines);
        let every = timelines.claim().watch_every.max(POLL_EVERY);
        let is_late =
            |since: Instant| usual.is_some_and(|usual| since.elapsed() > 2 * usual + LATE_BY);
        let hangs = |node: &Timeline| match &node.latest {
            None => is_late(asked),
            Some(last) if !last.finding.is_usable() => true,
            // A regular poll may have been waiting for longer.
            Some(last) => is_late(asked.min(last.asked + every).max(last.answered)),
        };
        let mut missing = timelines.asked().filter(|(_, node)| is_missing(node));
        missing.all(|(name, node)| !self.has(name) && hangs(node))
    }

    fn has(&self, node: &NodeName) -> bool {
        match self {
            Self::All => true,
            Self::Nodes(nodes) => nodes.contains(node),
        }
    }
}

/// The median over the last responses of the nodes.
fn usual_latency(timelines: &Timelines<'_>) -> Option<Duration> {
    let responses = timelines.asked().filter_map(|(_, node)| node.usable());
    let mut latencies: Vec<_> = responses.map(|it| it.answered - it.asked).collect();
    latencies.sort_unstable();
    Some(latencies[latencies.len().checked_sub(1)? / 2])
}
