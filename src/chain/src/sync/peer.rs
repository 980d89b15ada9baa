//! Asks one peer at its own pace, and records its votes.

mod votes;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use node_http::on_a_new_connection;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::{
    compare::{Chain, ForkSearch, Relation},
    facts::{PeerFacts, SharedFacts, VALID_FOR},
    growth::Growth,
    heads::{Heads, Move, in_a_row, sample},
    local::{FinalityRequest, IdentityRequest, Local},
    pursuit::Reach,
};
use crate::{
    Freshness,
    error::{SourceError, SourceErrorKind},
    position::BlockPosition,
    source::ChainSource,
};

/// The time between the heads of a row.
const QUICK_INTERVAL: Duration = Duration::from_millis(200);
/// The time between comparisons that cannot confirm a node, and between requests for the final block.
const COMPARE_EVERY: Duration = Duration::from_secs(5);
/// The longest pause after errors, unless the peer or the interval asks for more.
const BACKOFF_MAX: Duration = Duration::from_secs(4);

pub(super) struct Peer {
    facts: Arc<SharedFacts>,
    source: Arc<dyn ChainSource>,
    index: usize,
    identity: IdentityRequest,
    finality: FinalityRequest,
    /// When its final block was last requested; `None` if that is due.
    finalized_at: Option<Instant>,
    heads: Heads,
    growth: Growth,
    /// The last tip whose header was checked.
    checked: Option<BlockPosition>,
    /// By the index of the local node.
    pairs: BTreeMap<usize, Pair>,
}

/// The state of the comparison of ids with one local node.
#[derive(Default)]
struct Pair {
    /// Whether the heights of the last heads let the peer confirm the node.
    is_near: bool,
    /// The time of the last comparison, and the tips of the node and the peer.
    last: Option<(Instant, BlockPosition, BlockPosition, Relation)>,
    search: Option<ForkSearch>,
    /// When the peer last answered from the branch of the node, although it also has another one.
    torn: Option<Instant>,
}

impl Peer {
    pub(super) fn new(facts: Arc<SharedFacts>, source: Arc<dyn ChainSource>, index: usize) -> Self {
        Self {
            facts,
            source,
            index,
            identity: IdentityRequest::default(),
            finality: FinalityRequest::default(),
            finalized_at: None,
            heads: Heads::default(),
            growth: Growth::default(),
            checked: None,
            pairs: BTreeMap::new(),
        }
    }

    /// Never returns.
    pub(super) async fn watch(mut self) {
        let interval = self.facts.rules.interval;
        let mut backoff = QUICK_INTERVAL.min(interval);
        let mut questions = self.facts.question.subscribe();
        loop {
            let question = *questions.borrow_and_update();
            let left = question.within.saturating_sub(question.began.elapsed());
            let began = Instant::now();
            let (next, is_resting) = match self.look().await {
                Ok(is_counting) => {
                    self.write(|peer| peer.node.is_failing = false);
                    backoff = QUICK_INTERVAL.min(interval);
                    let pause = if is_counting { backoff } else { interval };
                    if left.is_zero() && !questions.has_changed().unwrap_or_default() {
                        self.write(|peer| peer.has_last_look = true);
                        self.facts.announce();
                        (began + pause, true)
                    } else {
                        (began + pause.min(left), true)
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
                    (next, false)
                }
            };
            if !self.write(|peer| std::mem::replace(&mut peer.node.is_asked, true)) {
                self.facts.announce();
            }
            if is_resting {
                let _ = timeout_at(next, questions.changed()).await;
            } else {
                sleep_until(next).await;
            }
        }
    }

    /// Asks for its head, and for what else is due. Returns whether it is in its first row of heads, or in one that may confirm a node.
    async fn look(&mut self) -> Result<bool, SourceError> {
        let source = Arc::clone(&self.source);
        let (peer, moved) = self.ask_head(&*source).await?;
        // After the peer, so that the time of its answer does not count as lag.
        let answered = Instant::now();
        let listed = self.facts.locals();
        let mut requests = Vec::new();
        for local in &listed {
            requests.push(local.chain_after(&self.facts, answered));
        }
        let chains = listed.iter().zip(join_all(requests).await);
        let locals: Vec<_> = chains
            .filter_map(|(local, it)| Some((local.index, it?)))
            .collect();
        let interval = self.write(|peer| peer.freshness.interval);
        let was_downloading = self.write(|peer| self.facts.rules.is_downloading(peer));
        let may_be_old = moved != Move::Lower
            && self
                .growth
                .may_be_old(peer.tip.height, interval, was_downloading);
        // This comes first, because it can withdraw a confirmation, and later requests can fail.
        for (index, local) in &locals {
            self.count(*index, local, &peer, moved, may_be_old).await;
        }
        let is_in_row = |(index, local): &(usize, Chain<'_>)| {
            (1..row(local, &peer)).contains(&self.streak(*index))
        };
        let is_counting = !self.heads.has_row() || locals.iter().any(is_in_row);
        if moved == Move::Lower {
            return Ok(is_counting);
        }
        let mut voted = self.check_head(&peer, &locals).await;
        let checked_at = voted.is_ok().then_some(answered);
        for (index, local) in &locals {
            voted = voted.and(self.vote(*index, *local, peer, checked_at).await);
        }
        // A peer of another network may answer every comparison with an error.
        let pair = |local: &Arc<Local>| self.pairs.get(&local.index);
        let is_apart = listed.iter().any(|local| {
            self.streak(local.index) == 0 || pair(local).is_some_and(|it| it.search.is_some())
        });
        let last = |local| pair(local).and_then(|it| it.last);
        let shares_a_block = |local| matches!(last(local), Some((.., Relation::Same { .. })));
        let needs_genesis = is_apart && !listed.iter().all(shares_a_block);
        let identified = self.identity.send(peer.source, needs_genesis).await;
        if let Ok(Some(network)) = &identified {
            self.write(|peer| peer.node.network = Some(network.clone()));
            self.facts.announce();
        }
        // Both are asked before the first error ends it, so that several refused calls take no longer than one.
        let finalized = self.ask_finality(&peer, &listed, is_counting).await;
        identified.and(voted).and(finalized)?;
        for (index, local) in locals {
            self.search(index, local, peer).await?;
        }
        if is_apart {
            self.compare_with_a_peer(peer).await?;
        }
        Ok(is_counting)
    }

    async fn ask_head<'a>(
        &mut self,
        source: &'a dyn ChainSource,
    ) -> Result<(Chain<'a>, Move), SourceError> {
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
            // These requests have asked only one of its nodes.
            self.finalized_at = None;
            for pair in self.pairs.values_mut() {
                pair.last = None;
            }
        }
        let chain = Chain {
            source,
            tip,
            is_uneven: self.heads.is_uneven,
        };
        Ok((chain, moved))
    }

    /// Counts the heads that do not speak against a node. It sends no request to the peer.
    async fn count(
        &mut self,
        index: usize,
        local: &Chain<'_>,
        peer: &Chain<'_>,
        moved: Move,
        may_be_old: bool,
    ) {
        let is_shared = match peer.tip.id_at(local.tip.height) {
            Some(id) => Some(id == local.tip.id),
            None => local.has(&peer.tip).await.ok().flatten(),
        };
        let reach = self.reach(index, local, peer, moved);
        let pair = self.pairs.entry(index).or_default();
        pair.is_near = reach == Reach::KeepsUp;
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
        let is_against =
            is_torn || is_shared == Some(false) || matches!(reach, Reach::Behind | Reach::Late);
        let known = &mut self.facts.lock().peers[self.index].pairs[index];
        if known.streak == 0 || may_be_old {
            known.met_at = peer.tip.height.max(local.tip.height);
        }
        if is_against || !pair.is_near {
            known.vote.confirmation = None;
        }
        if is_against {
            known.streak = 0;
            known.vote.comparison.take_if(|_| is_torn);
        } else if known.streak > 0 {
            known.streak += 1;
        } else if moved != Move::Lower && pair.is_near {
            known.streak = 1;
            self.finalized_at = None;
        }
    }

    /// What the heights say about the node.
    fn reach(&self, index: usize, local: &Chain<'_>, peer: &Chain<'_>, moved: Move) -> Reach {
        let rules = &self.facts.rules;
        let [own, theirs] = [peer, local].map(|it| it.tip.height);
        self.write(|known| {
            let reach = rules.reach(known, index, theirs);
            if moved == Move::Lower && own < theirs {
                return reach;
            }
            let pair = &mut known.pairs[index];
            pair.lead = own.saturating_sub(theirs);
            pair.by_peer.leader_at(theirs);
            pair.by_peer.follower_at(own, trellis_clock::Instant::now());
            // The node that makes a block has it first.
            let is_private = theirs > own.saturating_add(rules.lag().max(1))
                && pair.by_peer.reach() != Reach::KeepsUp;
            // Each node has the genesis block.
            if is_private || own == 0 || local.tip.is_empty() {
                return Reach::Behind;
            }
            reach
        })
    }

    /// Learns its final block while a node is near its head, and then those of the nodes.
    async fn ask_finality(
        &mut self,
        peer: &Chain<'_>,
        listed: &[Arc<Local>],
        is_counting: bool,
    ) -> Result<(), SourceError> {
        // Once in a row of heads is enough, which takes long with a distant peer.
        let is_due = self
            .finalized_at
            .is_none_or(|it| it.elapsed() >= COMPARE_EVERY && !is_counting);
        if !is_due || listed.iter().all(|it| self.streak(it.index) == 0) {
            return Ok(());
        }
        let mut asked = Ok(());
        for _ in 0..peer.attempts() {
            if asked.is_ok() {
                let answer = on_a_new_connection(self.finality.send(peer.source)).await;
                asked = answer.map(|it| self.facts.lock().peer_finalized(self.index, it));
            }
        }
        for local in listed {
            if self.streak(local.index) > 0 {
                local.ask_finality(&self.facts).await;
            }
        }
        self.facts.announce();
        asked.map(|()| self.finalized_at = Some(Instant::now()))
    }

    fn streak(&self, index: usize) -> usize {
        self.write(|peer| peer.pairs[index].streak)
    }

    fn pair(&mut self, index: usize) -> &mut Pair {
        self.pairs.entry(index).or_default()
    }

    /// Learns whether its head is current and genuine.
    async fn check_head(
        &mut self,
        peer: &Chain<'_>,
        locals: &[(usize, Chain<'_>)],
    ) -> Result<(), SourceError> {
        let mut freshness = self.freshness_of(peer).await?;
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
                let answer = self.freshness_of(local).await;
                known.extend(answer.ok().filter(Freshness::is_dated));
            }
        }
        known.into_iter().max_by_key(|it| it.age)
    }

    async fn freshness_of(&self, chain: &Chain<'_>) -> Result<Freshness, SourceError> {
        let recent = self.facts.rules.recent();
        chain.source.freshness(&chain.tip, recent).await
    }

    fn write<T>(&self, change: impl FnOnce(&mut PeerFacts) -> T) -> T {
        change(&mut self.facts.lock().peers[self.index])
    }
}

/// The number of heads in a row after which `peer` confirms `local`.
fn row(local: &Chain<'_>, peer: &Chain<'_>) -> usize {
    in_a_row(local.is_uneven || peer.is_uneven)
}
