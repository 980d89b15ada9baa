//! Which peers have a vote, and which of them are on one branch.

use std::{cmp::Reverse, sync::Arc};

use super::{
    compare::Relation,
    facts::{Comparison, Facts, NodeFacts, PeerFacts, VALID_FOR, Vote},
};
use crate::{
    graph::BlockRef,
    position::{Difference, NetworkIdentity},
};

/// A peer that answers, and whose answers count.
#[derive(Clone, Copy)]
pub(super) struct Voter<'a> {
    pub(super) index: usize,
    pub(super) head: BlockRef,
    pub(super) facts: &'a PeerFacts,
}

impl Voter<'_> {
    pub(super) fn votes(&self) -> impl Iterator<Item = &Vote> {
        self.facts.pairs.iter().map(|it| &it.vote)
    }

    /// How the network of `local`, which has this `index`, differs from its own.
    pub(super) fn differs_from(&self, index: usize, local: &NodeFacts) -> Option<Difference> {
        let (its, own) = (local.network.as_ref()?, self.facts.node.network.as_ref()?);
        match self.facts.relation_to(index) {
            // The oldest block of a pruned node can be mistaken for its first one.
            None | Some(Relation::Same { .. }) => its.difference(&NetworkIdentity {
                genesis: None,
                ..own.clone()
            }),
            Some(_) => its.difference(own),
        }
    }
}

/// The voters in groups that are not known to be apart: the largest first, and in each the lowest.
/// One that is below a fork is on both of its branches.
pub(super) fn branches<'a>(voters: &[Voter<'a>]) -> Vec<Vec<Voter<'a>>> {
    let mut branches: Vec<Vec<Voter>> = Vec::new();
    for first in voters.iter().rev() {
        if branches.iter().flatten().any(|it| it.index == first.index) {
            continue;
        }
        let mut branch = vec![*first];
        for other in voters.iter().filter(|it| it.index != first.index) {
            if !branch.iter().any(|it| are_apart(it, other)) {
                branch.push(*other);
            }
        }
        branch.sort_by_key(|voter| voter.head.height);
        branches.push(branch);
    }
    branches.sort_by_key(|branch| Reverse(branch.len()));
    branches
}

/// Why the answers of a peer do not count.
pub(super) fn objection(facts: &Facts, index: usize, quorum: usize) -> Option<Arc<str>> {
    let peer = &facts.peers[index];
    if peer.forged.is_some() {
        return peer.forged.clone();
    }
    let nodes = || facts.peers.iter().map(|peer| &peer.node);
    // The peers that it does not contradict are no majority.
    if facts.peers.len() - peer.disputes.len() < quorum {
        let (other, (block, height)) = peer.disputes.first_key_value()?;
        let other = &facts.peers[*other].node.name;
        return Some(format!("it reports {block}, which {other} has at height {height}").into());
    }
    let network = peer.node.network.as_ref()?;
    // A peer that is listed twice, or is a local node, would count twice.
    let has_its_id = |node: &&NodeFacts| {
        let id = node.network.as_ref().and_then(|it| it.peer_id.as_ref());
        id.is_some() && id == network.peer_id.as_ref()
    };
    let locals = facts.listed().map(|(_, local)| local);
    if let Some(same) = locals.chain(nodes().take(index)).find(has_its_id) {
        return Some(format!("it is the same node as {}", same.name).into());
    }
    let others = nodes().filter_map(|it| it.network.as_ref());
    let others: Vec<_> = others.filter_map(|it| network.difference(it)).collect();
    let has_majority = |one: &&_| others.iter().filter(|it| it == one).count() >= quorum;
    let (what, its, theirs) = others.iter().find(has_majority)?;
    Some(format!("its {what} is {its}, that of the network is {theirs}").into())
}

pub(super) fn are_on_two_networks(one: &NodeFacts, other: &NodeFacts) -> bool {
    let networks = one.network.as_ref().zip(other.network.as_ref());
    networks.is_some_and(|(one, other)| one.difference(other).is_some())
}

/// Whether two peers have had different blocks at one height for a while: by their own comparison, or by those with a node.
pub(super) fn are_apart(one: &Voter<'_>, other: &Voter<'_>) -> bool {
    let by_node = |one: &Voter<'_>, other: &Voter<'_>| {
        let mut votes = one.votes().zip(other.votes());
        votes.any(|(one, other)| {
            let differs_at = other.comparison.and_then(|it| it.lasting_difference());
            differs_at.is_some() && shared_height(one) >= differs_at
        })
    };
    let is_apart = direct(one, other).is_some_and(|it| it.lasting_difference().is_some());
    one.head.id != other.head.id && (is_apart || by_node(one, other) || by_node(other, one))
}

/// Whether two peers are known to share a block of at least this `height`: the tip of one of them, or that of a node.
pub(super) fn are_together(one: &Voter<'_>, other: &Voter<'_>, height: u64) -> bool {
    let mut votes = one.votes().zip(other.votes());
    one.head == other.head
        || direct(one, other)
            .is_some_and(|it| matches!(it.relation, Relation::Same { height: at } if at >= height))
        || votes.any(|(one, other)| shared_height(one).min(shared_height(other)) >= Some(height))
}

/// The latest comparison of two peers with each other.
fn direct(one: &Voter<'_>, other: &Voter<'_>) -> Option<Comparison> {
    let both = [
        one.facts.with_peers[other.index],
        other.facts.with_peers[one.index],
    ];
    let recent = both
        .into_iter()
        .flatten()
        .filter(|it| it.at.elapsed() < VALID_FOR);
    recent.max_by_key(|it| it.at)
}

fn shared_height(vote: &Vote) -> Option<u64> {
    match vote.comparison?.relation {
        Relation::Same { height } => Some(height),
        _ => None,
    }
}
