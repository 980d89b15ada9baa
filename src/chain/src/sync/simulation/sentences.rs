//! Whether the last line of a check is true in its world.

use std::time::Duration;

use super::{node::SimulatedNode, truth::moments, world::World};
use crate::sync::{SyncProgress, observer::LAST_LOOK_WITHIN};

/// Each peer that is near and open has given its first row of heads by then.
const FIRST_ROW_BY: Duration = Duration::from_secs(15);
/// It is asked again within this time.
const ASKED_WITHIN: Duration = Duration::from_secs(5);

impl World {
    /// What is wrong with `text`, which tells of the `last` report.
    pub(super) fn false_sentence(&self, text: &str, last: &SyncProgress) -> Option<String> {
        let at = last.elapsed;
        if text.contains("the peers stall") && self.peers.iter().all(|it| is_seen_to_grow(it, at)) {
            return Some("the peers do not stall".to_owned());
        }
        // Two addresses of one node have one name.
        let is_unique =
            |peer: &SimulatedNode| self.nodes().filter(|it| it.id == peer.id).count() == 1;
        let mut peers = self.peers.iter().filter(|it| is_unique(it));
        peers.find_map(|peer| {
            let name = format!("node {}", peer.id);
            let clauses = text.split("; ").filter(|it| it.starts_with(&name));
            let about: String = clauses.collect();
            let wrong = self.false_clause(peer, &about, last)?;
            Some(format!("{name} {wrong}"))
        })
    }

    fn false_clause(&self, peer: &SimulatedNode, text: &str, last: &SyncProgress) -> Option<&str> {
        let at = last.elapsed;
        let chains = || {
            let moments = moments(at).step_by(10).chain([at + LAST_LOOK_WITHIN]);
            let moments = moments.chain(self.network.reorg.map(|it| it.0));
            moments.flat_map(|at| peer.backends.iter().map(move |it| it.at(&self.network, at)))
        };
        let target = last.verdict.target;
        let may_have_target =
            || chains().any(|it| target.is_some_and(|target| it.height_of(target.id).is_some()));
        // A reorg may have replaced a head that a slow peer gave earlier.
        let may_be_apart =
            || chains().any(|chain| self.nodes().any(|it| !it.best(at).is_with(&chain)));
        let is_on_longer_branch = || {
            chains().all(|theirs| {
                let ours = self.local.best(at);
                !theirs.is_with(&ours) && theirs.height > ours.height + self.lag()
            })
        };
        let says = |part| text.contains(part);
        if (says("no new block for") || says("without a new block")) && is_seen_to_grow(peer, at) {
            Some("has new blocks")
        } else if says("gets new blocks")
            && peer.best(at).height == peer.best(Duration::ZERO).height
            && peer.backends.len() == 1
        {
            Some("has no new blocks")
        } else if says("above the target") && !may_have_target() {
            Some("is not on the branch of the target")
        } else if says("another branch") && !may_be_apart() {
            Some("is on the branch of all others")
        } else if last.verdict.is_synced()
            && peer.is_quick()
            && peer.backends[0].network == self.local.backends[0].network
            && is_on_longer_branch()
            && !says("another branch")
        {
            Some("is on a longer branch")
        } else {
            None
        }
    }
}

fn is_seen_to_grow(peer: &SimulatedNode, at: Duration) -> bool {
    let earlier = FIRST_ROW_BY.max(at.saturating_sub(Duration::from_mins(1)));
    peer.is_quick() && peer.best(at.saturating_sub(ASKED_WITHIN)).height > peer.best(earlier).height
}
