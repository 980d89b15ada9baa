//! Asks one peer at its own pace, and records its votes.

use std::time::Duration;

use futures::future::join_all;
use tokio::time::{Instant, sleep_until};

use super::{
    SyncCheck,
    compare::{Chain, ForkSearch, Relation, is_contradiction},
    facts::{Comparison, Confirmation, PeerFacts, SharedFacts, VALID_FOR, Vote},
    growth::Growth,
    heads::{Heads, Move, in_a_row, sample},
    local::{IdentityRequest, Local},
    pursuit::Pursuit,
};
use crate::{
    Freshness,
    error::{SourceError, SourceErrorKind},
    position::BlockPosition,
    source::ChainSource,
};

/// The time between the heads of a row.
const QUICK_INTERVAL: Duration = Duration::from_millis(200);
/// The time between comparisons that cannot confirm a node.
const COMPARE_EVERY: Duration = Duration::from_secs(5);
/// The number of steps of a fork search between two heads.
const SEARCH_STEPS: usize = 8;
/// The longest pause after errors, unless the peer or the interval asks for more.
const BACKOFF_MAX: Duration = Duration::from_secs(4);
/// The time in which a node must get the head of a single peer that is far ahead.
const CAUGHT_WITHIN: Duration = Duration::from_secs(5);

pub(super) struct Peer<'a> {
    check: &'a SyncCheck,
    facts: &'a SharedFacts,
    locals: &'a [Local<'a>],
    index: usize,
    identity: IdentityRequest,
    heads: Heads,
    growth: Growth,
    /// The last tip whose header was checked.
    checked: Option<BlockPosition>,
    pairs: Vec<Pair>,
}

/// The state of the comparison with one local node.
#[derive(Default)]
struct Pair {
    /// The number of heads in a row that were within the lag, and not on another branch.
    streak: usize,
    /// The higher of both heads when that row began, or when the peer ended its download. Blocks up to it may be of any age.
    met_at: u64,
    /// Of the peer after the node, and of the node after the peer.
    by_peer: Pursuit,
    by_node: Pursuit,
    /// The time of the last comparison, and the tips of the node and the peer.
    last: Option<(Instant, BlockPosition, BlockPosition, Relation)>,
    search: Option<ForkSearch>,
    /// When the peer last answered from the branch of the node, although it also has another one.
    torn: Option<Instant>,
}

impl<'a> Peer<'a> {
    pub(super) fn new(
        check: &'a SyncCheck,
        facts: &'a SharedFacts,
        locals: &'a [Local<'a>],
        index: usize,
    ) -> Self {
        Self {
            check,
            facts,
            locals,
            index,
            identity: IdentityRequest::default(),
            heads: Heads::default(),
            growth: Growth::default(),
            checked: None,
            pairs: locals.iter().map(|_| Pair::default()).collect(),
        }
    }

    /// Never returns.
    pub(super) async fn watch(mut self) {
        let interval = self.check.interval;
        let mut backoff = QUICK_INTERVAL.min(interval);
        loop {
            let elapsed = self.facts.lock().began.elapsed();
            let left = self.check.within.saturating_sub(elapsed);
            let began = Instant::now();
            let next = match self.look().await {
                Ok(is_counting) => {
                    self.write(|peer| peer.node.is_failing = false);
                    backoff = QUICK_INTERVAL.min(interval);
                    let pause = if is_counting { backoff } else { interval };
                    if left.is_zero() {
                        self.write(|peer| peer.has_last_look = true);
                        self.facts.announce();
                        began + pause
                    } else {
                        began + pause.min(left)
                    }
                }
                Err(error) => {
                    self.write(|peer| peer.node.failed(&error, VALID_FOR));
                    backoff = (2 * backoff).min(BACKOFF_MAX.max(interval));
                    let next = match error.kind {
                        SourceErrorKind::RateLimited { retry_after } => {
                            Instant::now() + retry_after.min(super::WAIT_MAX)
                        }
                        _ => began + backoff,
                    };
                    self.write(|peer| peer.first_head.failed(&error.kind, next));
                    next
                }
            };
            if !self.write(|peer| std::mem::replace(&mut peer.node.is_asked, true)) {
                self.facts.announce();
            }
            sleep_until(next).await;
        }
    }

    /// Asks for its head, and for what else is due. Returns whether it is in its first row of heads, or in one that may confirm a node.
    async fn look(&mut self) -> Result<bool, SourceError> {
        let (peer, moved) = self.ask_head().await?;
        // After the peer, so that the time of its answer does not count as lag.
        let answered = Instant::now();
        let locals = self.locals.iter().map(|local| local.chain_after(answered));
        let locals = join_all(locals).await;
        let locals = locals.into_iter().enumerate();
        let locals: Vec<_> = locals.filter_map(|(at, it)| Some((at, it?))).collect();
        let interval = self.write(|peer| peer.freshness.interval);
        let was_downloading = self.write(|peer| self.check.is_downloading(peer));
        let may_be_old = moved != Move::Lower
            && self
                .growth
                .may_be_old(peer.tip.height, interval, was_downloading);
        // This comes first, because it can withdraw a confirmation, and later requests can fail.
        for (index, local) in &locals {
            let pair = &mut self.pairs[*index];
            if pair.streak == 0 || may_be_old {
                pair.met_at = peer.tip.height.max(local.tip.height);
            }
            self.count(*index, local, &peer, moved).await;
        }
        let is_in_row = |(index, local): &(usize, Chain<'_>)| {
            (1..row(local, &peer)).contains(&self.pairs[*index].streak)
        };
        let is_counting = !self.heads.has_row() || locals.iter().any(is_in_row);
        if moved == Move::Lower {
            return Ok(is_counting);
        }
        let mut voted = self.check_head(&peer, &locals).await;
        let is_checked = voted.is_ok();
        for (index, local) in &locals {
            voted = voted.and(
                self.vote(*index, *local, peer, is_checked.then_some(answered))
                    .await,
            );
        }
        // A peer of another network may answer every comparison with an error.
        let is_apart = self
            .pairs
            .iter()
            .any(|it| it.streak == 0 || it.search.is_some());
        let shares_a_block = |pair: &Pair| matches!(pair.last, Some((.., Relation::Same { .. })));
        let needs_genesis = is_apart && !self.pairs.iter().all(shares_a_block);
        if let Some(network) = self.identity.send(peer.source, needs_genesis).await? {
            self.write(|peer| peer.node.network = Some(network));
            self.facts.announce();
        }
        voted?;
        for (index, local) in locals {
            self.search(index, local, peer).await?;
        }
        if is_apart {
            self.compare_with_a_peer(peer).await?;
        }
        Ok(is_counting)
    }

    async fn ask_head(&mut self) -> Result<(Chain<'a>, Move), SourceError> {
        let source: &'a dyn ChainSource = &*self.check.public[self.index];
        let tip = sample(source).await?;
        let was_uneven = self.heads.is_uneven;
        let moved = self.heads.add(&tip);
        self.write(|peer| {
            peer.initial_height = self.heads.initial_height;
            peer.has_row = self.heads.has_row();
        });
        if moved != Move::Lower {
            self.facts.lock().peer_answered(self.index, tip);
        }
        if self.heads.is_uneven && !was_uneven {
            // These comparisons have asked only one of its nodes.
            for pair in &mut self.pairs {
                pair.last = None;
            }
        }
        let is_uneven = self.heads.is_uneven;
        Ok((
            Chain {
                source,
                tip,
                is_uneven,
            },
            moved,
        ))
    }

    /// Counts the heads that do not speak against a node. It sends no request to the peer.
    async fn count(&mut self, index: usize, local: &Chain<'_>, peer: &Chain<'_>, moved: Move) {
        let is_shared = match peer.tip.id_at(local.tip.height) {
            Some(id) => Some(id == local.tip.id),
            None => local.has(&peer.tip).await.ok().flatten(),
        };
        let is_near =
            moved == Move::Lower && lead(peer, local) < 0 || self.is_near(index, local, peer);
        let is_against = !is_near || is_shared == Some(false);
        let pair = &mut self.pairs[index];
        // One of its nodes is on the branch of the local one, and another is not.
        let search = pair
            .search
            .as_ref()
            .filter(|_| moved != Move::Forward && is_shared == Some(true));
        let is_torn =
            search.is_some_and(|it| it.differs_at <= peer.tip.height.min(local.tip.height));
        if is_torn {
            pair.torn = Some(Instant::now());
        }
        if is_against || is_torn {
            pair.streak = 0;
            self.write(|peer| {
                let vote = &mut peer.votes[index];
                (vote.confirmation, vote.comparison) = (None, vote.comparison.filter(|_| !is_torn));
            });
        } else if moved != Move::Lower || pair.streak > 0 {
            pair.streak += 1;
        }
    }

    /// Whether the heights let the peer confirm the node.
    fn is_near(&mut self, index: usize, local: &Chain<'_>, peer: &Chain<'_>) -> bool {
        let [own, theirs] = [peer, local].map(|it| it.tip.height);
        self.write(|peer| peer.leads[index] = own.saturating_sub(theirs));
        let pair = &mut self.pairs[index];
        if self.check.is_far_above(own, theirs) {
            let is_caught = pair.by_node.keeps_up(theirs, own, CAUGHT_WITHIN);
            self.write(|peer| {
                peer.caught_until[index] = is_caught.then(|| Instant::now() + CAUGHT_WITHIN);
            });
            return false;
        }
        // Each node has the genesis block, and the one that makes a block has it first.
        own > 0
            && !local.tip.is_empty()
            && (theirs <= own.saturating_add(self.check.lag_max.max(1))
                || pair.by_peer.keeps_up(own, theirs, VALID_FOR))
    }

    /// Learns whether its head is current and genuine.
    async fn check_head(
        &mut self,
        peer: &Chain<'_>,
        locals: &[(usize, Chain<'_>)],
    ) -> Result<(), SourceError> {
        let mut freshness = peer
            .source
            .freshness(&peer.tip, self.check.recent())
            .await?;
        let dated = freshness.is_dated().then_some(peer.tip.id);
        self.write(|peer| peer.dated = dated);
        if dated.is_none()
            && let Some(known) = self.age_from_others(&peer.tip, locals).await
        {
            freshness = Freshness {
                is_steady: freshness.is_steady,
                blocks_to_download: freshness.blocks_to_download,
                ..known
            };
        }
        self.write(|peer| peer.freshness = freshness);
        if let Some(parent) = peer.tip.parent.filter(|_| self.checked != Some(peer.tip)) {
            if let Some(why) = peer.source.forged_header(peer.tip.id, parent).await? {
                self.write(|peer| peer.forged = Some(why.into()));
            }
            self.checked = Some(peer.tip);
        }
        Ok(())
    }

    /// The highest age that another node with this `tip` gives it.
    async fn age_from_others(
        &self,
        tip: &BlockPosition,
        locals: &[(usize, Chain<'_>)],
    ) -> Option<Freshness> {
        let mut known = self.facts.lock().ages_of(tip.id);
        for (_, local) in locals {
            if local.tip.id == tip.id {
                let answer = local
                    .source
                    .freshness(&local.tip, self.check.recent())
                    .await;
                known.extend(answer.ok().filter(Freshness::is_dated));
            }
        }
        known.into_iter().max_by_key(|it| it.age)
    }

    /// Compares the peer with a node by ids, if that can confirm the node or is due. Only a head that is checked confirms.
    async fn vote(
        &mut self,
        index: usize,
        local: Chain<'_>,
        peer: Chain<'_>,
        checked_at: Option<Instant>,
    ) -> Result<(), SourceError> {
        let can_confirm = self.pairs[index].streak >= row(&local, &peer);
        let before = self.write(|peer| peer.votes[index].comparison);
        let is_unsettled = before
            .is_some_and(|it| matches!(it.relation, Relation::Different { .. }) && !it.is_repeated);
        let relation = match self.pairs[index].last {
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
        let pair = &mut self.pairs[index];
        let found = *relation.as_ref().unwrap_or(&Relation::Unknown);
        match &relation {
            Ok(_) => pair.last = Some((Instant::now(), local.tip, peer.tip, found)),
            Err(error) if is_contradiction(error) => pair.torn = Some(Instant::now()),
            Err(_) => {}
        }
        let mut vote = self.facts.lock().peers[self.index].votes[index];
        vote.comparison = Some(Comparison::after(before, found));
        match found {
            Relation::Same { .. } => {
                let lead = lead(&peer, &local);
                vote.confirmation = checked_at.filter(|_| can_confirm).map(|at| Confirmation {
                    lead,
                    has_new_block: peer.tip.height > pair.met_at,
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
            vote = Vote::default();
        }
        self.write(|peer| peer.votes[index] = vote);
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
        let is_new = |is_shared| is_shared == Some(false) && self.pairs[index].search.is_none();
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
        let own = local.source.freshness(&local.tip, self.check.recent());
        let Ok(own) = own.await else {
            return Relation::Unknown;
        };
        let facts = self.facts.lock();
        let PeerFacts {
            dated,
            freshness: theirs,
            ..
        } = facts.peers[self.index];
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
        let local = self.locals[index].chain_after(Instant::now()).await?;
        local.has(block).await.ok()?
    }

    /// Continues to search for the block after which a node has left the chain of the peer.
    async fn search(
        &mut self,
        index: usize,
        local: Chain<'_>,
        peer: Chain<'_>,
    ) -> Result<(), SourceError> {
        let Some(mut search) = self.pairs[index].search.take() else {
            return Ok(());
        };
        if let Some(own) = &search.own
            && matches!(local.has(own).await, Ok(Some(false)))
        {
            // The node has changed its branch.
            self.write(|peer| peer.votes[index].common = None);
            return Ok(());
        }
        let mut goes_on = Ok(true);
        for _ in 0..SEARCH_STEPS {
            if matches!(goes_on, Ok(true)) {
                goes_on = search.step(local, peer).await;
            }
        }
        self.write(|peer| {
            let Vote {
                comparison, common, ..
            } = &mut peer.votes[index];
            *common = search.common();
            if let Some(Relation::Different { height }) =
                comparison.as_mut().map(|it| &mut it.relation)
            {
                *height = search.differs_at.min(*height);
            }
        });
        self.pairs[index].search = Some(search);
        goes_on.map(drop)
    }

    /// Compares the peer with one that is not higher, which tells a split from a node that is behind or forked.
    async fn compare_with_a_peer(&self, peer: Chain<'_>) -> Result<(), SourceError> {
        let other = {
            let peers = &self.facts.lock().peers;
            let compared = &peers[self.index].with_peers;
            let is_due = |it: Comparison| {
                let is_new = matches!(it.relation, Relation::Different { .. }) && !it.is_repeated;
                is_new || it.at.elapsed() >= COMPARE_EVERY
            };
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

    fn write<T>(&self, change: impl FnOnce(&mut PeerFacts) -> T) -> T {
        change(&mut self.facts.lock().peers[self.index])
    }
}

/// The number of heads in a row after which `peer` confirms `local`.
fn row(local: &Chain<'_>, peer: &Chain<'_>) -> usize {
    in_a_row(local.is_uneven || peer.is_uneven)
}

/// The number of blocks that `peer` has more than `local`.
fn lead(peer: &Chain<'_>, local: &Chain<'_>) -> i128 {
    i128::from(peer.tip.height) - i128::from(local.tip.height)
}
