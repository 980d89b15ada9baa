//! Moves a random network fault from idle links to busy ones.
//!
//! Equal peers all talk to each other. The parts of a product do not, and a cut between two replicas would test nothing.

use trellis_domain::NodeName;
use trellis_network::Counters;
use trellis_runtime::Cluster;

use super::{Planned, Round};
use crate::StepResult;

/// The sender and the receiver of packets.
type Link<'a> = (&'a NodeName, &'a NodeName);

impl Round {
    /// The counters from which its traffic is measured, if it has a network fault that may move.
    pub(super) async fn traffic_baseline(&self, cluster: &Cluster) -> StepResult<Option<Counters>> {
        if !self.faults[0].kind.is_of_network() || self.role().is_some() {
            return Ok(None);
        }
        if !self.scope.is_default() {
            return Ok(Some(cluster.links()?.counters().await?));
        }
        let nodes = cluster.running();
        let is_product =
            !cluster.dependencies().is_empty() || nodes.iter().any(|it| it.kind != nodes[0].kind);
        // Only a fault whose links were never used moves, so that a stored seed keeps its faults.
        Ok(is_product.then(Counters::default))
    }

    /// Moves its network fault to other `victims` if its links have been idle since `baseline`. Returns whether it has.
    pub(super) async fn follow_traffic(
        &mut self,
        cluster: &Cluster,
        baseline: &Counters,
        victims: &[NodeName],
    ) -> StepResult<bool> {
        let counters = cluster.links()?.counters().await?;
        let busy = counters
            .links()
            .filter(|(from, to, link)| link.sent > baseline.link(from, to).sent);
        let busy: Vec<Link<'_>> = busy.map(|(from, to, _)| (from, to)).collect();
        Ok(self.move_to(&busy, victims, |node| cluster.node(node).is_ok()))
    }

    pub(super) fn move_to(
        &mut self,
        busy: &[Link<'_>],
        victims: &[NodeName],
        is_member: impl Fn(&NodeName) -> bool,
    ) -> bool {
        let (first, later) = self.faults.split_first_mut().expect("a round has a fault");
        if busy.iter().any(|link| first.touches(*link, &is_member)) {
            return false;
        }
        let is_free = |node: &NodeName| {
            victims.contains(node)
                && later
                    .iter()
                    .all(|it| !it.nodes.contains(node) && is_member(node))
        };
        let mut choices = busy.to_vec();
        choices.retain(|(from, to)| is_free(from) && (first.peer.is_none() || is_free(to)));
        // These times come from the seed.
        let mut random = fastrand::Rng::with_seed(self.quiet_ms * first.lasting_ms);
        let Some((from, to)) = random.choice(choices) else {
            return false;
        };
        first.nodes = vec![from.clone()];
        first.peer = first.peer.is_some().then(|| to.clone());
        first.role = None;
        true
    }
}

impl Planned {
    fn touches(&self, (from, to): Link<'_>, is_member: impl Fn(&NodeName) -> bool) -> bool {
        // A dependency that a split does not name is in both halves.
        let is_outside = |node| !self.nodes.contains(node) && (!self.is_split() || is_member(node));
        match &self.peer {
            Some(peer) => self.nodes.contains(from) && peer == to,
            None => {
                self.nodes.contains(from) && is_outside(to)
                    || self.nodes.contains(to) && is_outside(from)
            }
        }
    }
}
