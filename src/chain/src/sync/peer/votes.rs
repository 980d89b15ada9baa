//! Compares a peer with the other nodes by the ids of their blocks.

use tokio::time::Instant;

use super::{COMPARE_EVERY, Peer, row};
use crate::{
    error::SourceError,
    position::BlockPosition,
    sync::{
        compare::{Chain, ForkSearch, Relation, is_contradiction},
        facts::{Comparison, Confirmation, VALID_FOR, Vote},
    },
};

/// The number of steps of a fork search between two heads.
const SEARCH_STEPS: usize = 8;

impl Peer {
    /// Compares the peer with a node by ids, if that can confirm the node or is due. Only a head that is checked confirms.
    pub(super) async fn vote(
        &mut self,
        index: usize,
        local: Chain<'_>,
        peer: Chain<'_>,
        checked_at: Option<Instant>,
    ) -> Result<(), SourceError> {
        let is_near = self.pair(index).is_near;
        let can_confirm = is_near && self.streak(index) >= row(&local, &peer);
        let before = self.write(|peer| peer.pairs[index].vote.comparison);
        let is_unsettled = before.is_some_and(|it| it.is_new_difference());
        let relation = match self.pairs[&index].last {
            Some((_, its, ours, known @ (Relation::Same { .. } | Relation::Different { .. })))
                if (its.id, ours.id) == (local.tip.id, peer.tip.id) =>
            {
                Ok(known)
            }
            Some((at, ..)) if at.elapsed() < COMPARE_EVERY && !can_confirm && !is_unsettled => {
                return Ok(());
            }
            _ => match self.compare(index, local, peer).await {
                Ok(Relation::Unknown) => Ok(self.compare_ages(index, local, peer).await),
                compared => compared,
            },
        };
        let pair = self.pairs.entry(index).or_default();
        let found = *relation.as_ref().unwrap_or(&Relation::Unknown);
        match &relation {
            Ok(_) => pair.last = Some((Instant::now(), local.tip, peer.tip, found)),
            Err(error) if is_contradiction(error) => pair.torn = Some(Instant::now()),
            Err(_) => {}
        }
        let known = &mut self.facts.lock().peers[self.index].pairs[index];
        // A new question may have come during the requests.
        let can_confirm = can_confirm && known.streak > 0;
        let vote = &mut known.vote;
        vote.comparison = Some(Comparison::after(before, found));
        match found {
            Relation::Same { .. } => {
                let lead = lead(&peer, &local);
                vote.confirmation = checked_at.filter(|_| can_confirm).map(|at| Confirmation {
                    lead,
                    has_new_block: peer.tip.height.min(local.tip.height) > known.met_at,
                    at,
                });
                (vote.common, pair.search) = (None, None);
            }
            Relation::Different { height } => {
                vote.confirmation = None;
                pair.search.get_or_insert_with(|| ForkSearch::below(height));
            }
            Relation::Unknown => {}
        }
        if pair.torn.is_some_and(|at| at.elapsed() < VALID_FOR) {
            *vote = Vote::default();
        }
        if vote.confirmation.is_some() {
            self.facts.announce();
        }
        relation.map(drop)
    }

    async fn compare(
        &self,
        index: usize,
        local: Chain<'_>,
        peer: Chain<'_>,
    ) -> Result<Relation, SourceError> {
        // A new difference must be seen again, because all nodes may have changed their branch between two answers.
        let is_new = |is_shared| is_shared == Some(false) && self.pairs[&index].search.is_none();
        if local.tip.height > peer.tip.height {
            let is_shared = local.has(&peer.tip).await.ok().flatten();
            if is_new(is_shared) && peer.again().await?.insist_on(&peer.tip).await? != Some(true) {
                return Ok(Relation::Unknown);
            }
            return Ok(Relation::of(&peer.tip, is_shared));
        }
        let is_shared = peer.insist_on(&local.tip).await?;
        if is_new(is_shared) {
            let differs = peer.again().await?.insist_on(&local.tip).await? == Some(false);
            if !differs || self.has_still(index, &local.tip).await != Some(true) {
                return Ok(Relation::Unknown);
            }
        }
        Ok(Relation::of(&local.tip, is_shared))
    }

    /// Compares nodes that have pruned the same heights. On one chain, a higher block is not much older than a lower one.
    async fn compare_ages(&self, index: usize, local: Chain<'_>, peer: Chain<'_>) -> Relation {
        let Ok(own) = self.freshness_of(&local).await else {
            return Relation::Unknown;
        };
        let facts = self.facts.lock();
        let dated = facts.peers[self.index].dated;
        let theirs = facts.peers[self.index].freshness;
        // A source may give the age of a later tip, with which a node that catches up may have passed the peer.
        let is_higher = |tip: BlockPosition| tip.height > peer.tip.height;
        let is_higher_now = facts.locals[index].head.map(is_higher);
        if dated != Some(peer.tip.id) || is_higher_now != Some(is_higher(local.tip)) {
            return Relation::Unknown;
        }
        let (higher, lower, height) = if is_higher(local.tip) {
            (own, theirs, peer.tip.height)
        } else {
            (theirs, own, local.tip.height)
        };
        if higher.is_much_older_than(&lower) {
            Relation::Different { height }
        } else {
            Relation::Unknown
        }
    }

    /// Whether a node has `block` now.
    async fn has_still(&self, index: usize, block: &BlockPosition) -> Option<bool> {
        let listed = self.facts.locals();
        let local = listed.iter().find(|it| it.index == index)?;
        let local = local.chain_after(&self.facts, Instant::now()).await?;
        local.has(block).await.ok()?
    }

    /// Continues to search for the block after which a node has left the chain of the peer.
    pub(super) async fn search(
        &mut self,
        index: usize,
        local: Chain<'_>,
        peer: Chain<'_>,
    ) -> Result<(), SourceError> {
        let Some(mut search) = self.pair(index).search.take() else {
            return Ok(());
        };
        if let Some(own) = &search.own
            && matches!(local.has(own).await, Ok(Some(false)))
        {
            // The node has changed its branch.
            self.write(|peer| peer.pairs[index].vote.common = None);
            return Ok(());
        }
        let mut goes_on = Ok(true);
        for _ in 0..SEARCH_STEPS {
            if matches!(goes_on, Ok(true)) {
                goes_on = search.step(local, peer).await;
            }
        }
        self.write(|peer| {
            let vote = &mut peer.pairs[index].vote;
            vote.common = search.common();
            if let Some(comparison) = &mut vote.comparison
                && let Relation::Different { height } = &mut comparison.relation
            {
                *height = search.differs_at.min(*height);
            }
        });
        self.pair(index).search = Some(search);
        goes_on.map(drop)
    }

    /// Compares the peer with one that is not higher, which tells a split from a node that is behind or forked.
    pub(super) async fn compare_with_a_peer(&self, peer: Chain<'_>) -> Result<(), SourceError> {
        let other = {
            let peers = &self.facts.lock().peers;
            let compared = &peers[self.index].with_peers;
            let is_due =
                |it: Comparison| it.is_new_difference() || it.at.elapsed() >= COMPARE_EVERY;
            let heads = peers.iter().enumerate();
            let heads = heads.filter_map(|(index, it)| Some((index, it.node.head?)));
            heads
                .filter(|(index, head)| *index != self.index && head.height <= peer.tip.height)
                .filter(|(index, _)| compared[*index].is_none_or(is_due))
                .min_by_key(|(index, _)| compared[*index].map(|it| it.at))
        };
        let Some((index, head)) = other else {
            return Ok(());
        };
        let relation = Relation::of(&head, peer.has(&head).await?);
        self.write(|peer| {
            let compared = &mut peer.with_peers[index];
            let at = Instant::now();
            let last = compared.filter(|_| relation != Relation::Unknown);
            *compared = Some(Comparison {
                at,
                ..Comparison::after(last, relation)
            });
        });
        Ok(())
    }
}

/// The number of blocks that `peer` has more than `local`.
fn lead(peer: &Chain<'_>, local: &Chain<'_>) -> i128 {
    i128::from(peer.tip.height) - i128::from(local.tip.height)
}
