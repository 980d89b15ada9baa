//! What a check has learnt about its nodes.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use parking_lot::{Mutex, MutexGuard};
use tokio::{
    sync::{Notify, watch},
    time::Instant,
};

use super::{
    SyncRules,
    compare::Relation,
    first_head::FirstHead,
    local::Local,
    pursuit::{Pursuit, Reach},
};
use crate::{
    Finality, Freshness,
    error::SourceError,
    graph::BlockRef,
    id::BlockId,
    position::{BlockPosition, NetworkIdentity},
    source::ChainSource,
};

/// How long the answer of a peer counts if no other follows. The answers of slow or limited peers rarely coincide.
pub(super) const VALID_FOR: Duration = Duration::from_secs(15);

/// The time in which a node must reach a head of a peer.
const HEAD_WITHIN: Duration = Duration::from_secs(5);
/// The same for a final block, once the peer has the next one. Nodes learn of finality at different times, and in steps as large as an epoch.
const FINAL_WITHIN: Duration = Duration::from_secs(15);

const NO_ANSWER: &str = "no answer yet";

/// The number of heads of a peer that are compared with those of other peers.
const HEADS_KEPT: usize = 64;

/// The facts, shared by the tasks that ask and the judge.
pub(super) struct SharedFacts {
    pub(super) rules: SyncRules,
    facts: Mutex<Facts>,
    /// The local nodes that are listed now, by their indices.
    locals: Mutex<BTreeMap<usize, Arc<Local>>>,
    news: Notify,
    pub(super) question: watch::Sender<Question>,
}

/// A wait for the nodes to be synced.
#[derive(Clone, Copy)]
pub(super) struct Question {
    pub(super) number: u64,
    pub(super) began: trellis_clock::Instant,
    pub(super) within: Duration,
}

pub(super) struct Facts {
    /// When the peers were first asked.
    pub(super) began: trellis_clock::Instant,
    /// The time limit of the last question.
    pub(super) within: Duration,
    /// A node keeps its index while it is not listed, since a peer may be comparing it.
    pub(super) locals: Vec<NodeFacts>,
    pub(super) peers: Vec<PeerFacts>,
}

pub(super) struct NodeFacts {
    pub(super) name: Arc<str>,
    is_listed: bool,
    /// `None` until it answers, and while it fails.
    pub(super) head: Option<BlockPosition>,
    /// Why there is no head, or why its last requests have failed.
    pub(super) problem: Arc<str>,
    pub(super) network: Option<NetworkIdentity>,
    /// Its last final block; `None` while it is unknown whether it reports one.
    pub(super) finality: Option<Finality>,
    /// The usual time between blocks, as a local node shows it. That spares the peers the requests.
    pub(super) interval: Option<Duration>,
    pub(super) is_failing: bool,
    /// Whether a local node has answered its last request for a head with a rate limit.
    pub(super) is_limited: bool,
    /// The head that only the last request has taken from it.
    before_error: Option<BlockPosition>,
    /// Whether its first requests have ended, with any result.
    pub(super) is_asked: bool,
    answered: Instant,
    /// When its tip last changed.
    moved: trellis_clock::Instant,
    /// The time and the height of its first answer.
    first: Option<(Instant, u64)>,
}

pub(super) struct PeerFacts {
    pub(super) node: NodeFacts,
    /// Why one of its headers is invalid.
    pub(super) forged: Option<Arc<str>>,
    /// That of its last head, with the age from another node if it gives none.
    pub(super) freshness: Freshness,
    /// The head whose age it has given itself.
    pub(super) dated: Option<BlockId>,
    /// Its height when the check began.
    pub(super) initial_height: u64,
    /// Whether it has given a row of heads. Before that, a current node behind its address may not have answered yet.
    pub(super) has_row: bool,
    pub(super) first_head: FirstHead,
    /// Whether it has answered requests that began at the time limit or later.
    pub(super) has_last_look: bool,
    /// Its last heads, newest first.
    pub(super) heads: VecDeque<BlockRef>,
    /// For each peer that gives a block another height: the block, and that height.
    pub(super) disputes: BTreeMap<usize, (BlockRef, u64)>,
    /// How each local node relates to it.
    pub(super) pairs: Vec<PairFacts>,
    /// Its comparison with each peer, made while that was not higher.
    pub(super) with_peers: Vec<Option<Comparison>>,
}

/// A local node and a peer.
#[derive(Clone)]
pub(super) struct PairFacts {
    pub(super) vote: Vote,
    /// How many blocks more the peer had at its last answer.
    pub(super) lead: u64,
    /// The number of heads in a row that did not speak against the node.
    pub(super) streak: usize,
    /// The higher of both heads when that row began, or when the peer ended its download. Blocks up to it may be of any age.
    pub(super) met_at: u64,
    /// Of the peer's head by the node.
    pub(super) head: Pursuit,
    /// Of its final block.
    pub(super) finality: Pursuit,
    /// Of the node's head by the peer.
    pub(super) by_peer: Pursuit,
}

/// What a peer says about a local node.
#[derive(Clone, Copy, Default)]
pub(super) struct Vote {
    pub(super) comparison: Option<Comparison>,
    pub(super) confirmation: Option<Confirmation>,
    /// The last block that both have, if they are on different branches and it was found.
    pub(super) common: Option<BlockRef>,
}

/// Proof that a node is on the chain of a peer, and keeps up with its head.
#[derive(Clone, Copy)]
pub(super) struct Confirmation {
    /// The number of blocks that the peer has more.
    pub(super) lead: i128,
    /// Whether both have got a block that neither had when they came to agree.
    pub(super) has_new_block: bool,
    pub(super) at: Instant,
}

/// The latest comparison of two nodes.
#[derive(Clone, Copy)]
pub(super) struct Comparison {
    pub(super) relation: Relation,
    /// Whether the one before had the same result. Heads differ for a moment on any chain.
    pub(super) is_repeated: bool,
    pub(super) at: Instant,
}

impl SharedFacts {
    pub(super) fn new(
        rules: SyncRules,
        question: Question,
        peers: &[Arc<dyn ChainSource>],
    ) -> Self {
        let peer = |source: &Arc<dyn ChainSource>| PeerFacts {
            node: NodeFacts::new(source.name().into()),
            forged: None,
            freshness: Freshness {
                is_steady: true,
                ..Freshness::default()
            },
            dated: None,
            initial_height: 0,
            has_row: false,
            first_head: FirstHead::default(),
            has_last_look: false,
            heads: VecDeque::new(),
            disputes: BTreeMap::new(),
            pairs: Vec::new(),
            with_peers: vec![None; peers.len()],
        };
        Self {
            rules,
            facts: Mutex::new(Facts {
                began: trellis_clock::Instant::now(),
                within: question.within,
                locals: Vec::new(),
                peers: peers.iter().map(peer).collect(),
            }),
            locals: Mutex::default(),
            news: Notify::new(),
            question: watch::Sender::new(question),
        }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Facts> {
        self.facts.lock()
    }

    pub(super) fn locals(&self) -> Vec<Arc<Local>> {
        self.listed().values().cloned().collect()
    }

    pub(super) fn add_local(&self, source: &Arc<dyn ChainSource>) -> Arc<Local> {
        let facts = &mut *self.lock();
        let is_its_own = |it: &NodeFacts| !it.is_listed && *it.name == *source.name();
        let index = facts.locals.iter().position(is_its_own);
        let index = index.unwrap_or(facts.locals.len());
        facts.reset_local(index, source.name().into());
        let local = Arc::new(Local::new(Arc::clone(source), index));
        self.listed().insert(index, Arc::clone(&local));
        local
    }

    pub(super) fn remove_local(&self, index: usize) {
        let facts = &mut *self.lock();
        facts.reset_local(index, Arc::clone(&facts.locals[index].name));
        facts.locals[index].is_listed = false;
        self.listed().remove(&index);
    }

    /// Withdraws the heads of the nodes and all confirmations, because a step may have changed anything since. What speaks against a node stays.
    pub(super) fn ask(&self, question: Question) {
        let facts = &mut *self.lock();
        facts.within = question.within;
        for node in &mut facts.locals {
            node.head = None;
            node.before_error = None;
            node.problem = NO_ANSWER.into();
            node.is_asked = false;
        }
        for peer in &mut facts.peers {
            peer.has_last_look = false;
            for pair in &mut peer.pairs {
                pair.streak = 0;
                pair.vote.confirmation = None;
                pair.head.doubt();
                pair.finality.doubt();
                pair.by_peer.doubt();
            }
        }
        self.question.send_replace(question);
    }

    fn listed(&self) -> MutexGuard<'_, BTreeMap<usize, Arc<Local>>> {
        self.locals.lock()
    }

    /// Wakes the judge, because the check may be decided before its next report.
    pub(super) fn announce(&self) {
        self.news.notify_one();
    }

    pub(super) async fn decisive_news(&self) {
        self.news.notified().await;
    }
}

impl Facts {
    /// The local nodes that are listed now, with their indices.
    pub(super) fn listed(&self) -> impl Iterator<Item = (usize, &NodeFacts)> + Clone {
        self.locals.iter().enumerate().filter(|it| it.1.is_listed)
    }

    fn reset_local(&mut self, index: usize, name: Arc<str>) {
        let replaced = index..self.locals.len().min(index + 1);
        self.locals.splice(replaced.clone(), [NodeFacts::new(name)]);
        for peer in &mut self.peers {
            peer.pairs.splice(replaced.clone(), [PairFacts::default()]);
        }
    }

    /// Notes the head of a local node, by a request that began at `asked`.
    pub(super) fn local_answered(
        &mut self,
        rules: &SyncRules,
        index: usize,
        head: BlockPosition,
        asked: trellis_clock::Instant,
    ) {
        self.locals[index].answered(head);
        for peer in &mut self.peers {
            let reached = head.height.saturating_add(rules.allowed_lag(peer));
            peer.pairs[index].head.follower_at(reached, asked);
        }
    }

    /// The same for its final block.
    pub(super) fn local_finalized(
        &mut self,
        rules: &SyncRules,
        index: usize,
        finality: Finality,
        asked: trellis_clock::Instant,
    ) {
        // A node that no longer gives a final block stays at its last one.
        let known = &mut self.locals[index].finality;
        let kept = known.filter(|_| finality == Finality::Unreported);
        let Some(position) = known.insert(kept.unwrap_or(finality)).position() else {
            return;
        };
        for peer in &mut self.peers {
            let reached = position.saturating_add(rules.allowed_lag(peer));
            peer.pairs[index].finality.follower_at(reached, asked);
        }
    }

    /// Notes the final block of a peer. A lower one is that of a stale node behind its address.
    pub(super) fn peer_finalized(&mut self, index: usize, finality: Finality) {
        let peer = &mut self.peers[index];
        let known = peer
            .node
            .finality
            .filter(|it| it.position() >= finality.position());
        let highest = peer.node.finality.insert(known.unwrap_or(finality));
        if let Some(position) = highest.position() {
            let pursuits = peer.pairs.iter_mut().map(|it| &mut it.finality);
            pursuits.for_each(|it| it.leader_at(position));
        }
    }

    /// How the local node with this `index` keeps up with the final block of `peer`; `None` unless both report one.
    pub(super) fn finality_of(&self, index: usize, peer: &PeerFacts) -> Option<Reach> {
        self.locals[index].finality?.position()?;
        peer.node.finality?.position()?;
        Some(peer.pairs[index].finality.reach())
    }

    /// Notes the head of a peer, and whether other peers have reported that block at the same height.
    pub(super) fn peer_answered(&mut self, index: usize, head: BlockPosition) {
        let own = head.block_ref();
        for other in (0..self.peers.len()).filter(|other| *other != index) {
            let mut heads = self.peers[other].heads.iter().copied();
            let Some(theirs) = heads.find(|it| it.id == own.id) else {
                continue;
            };
            for (one, other, block, height) in [
                (index, other, own, theirs.height),
                (other, index, theirs, own.height),
            ] {
                let disputes = &mut self.peers[one].disputes;
                if block.height == height {
                    disputes.remove(&other);
                } else {
                    disputes.insert(other, (block, height));
                }
            }
        }
        let peer = &mut self.peers[index];
        peer.node.answered(head);
        for pair in &mut peer.pairs {
            pair.head.leader_at(head.height);
        }
        peer.heads.push_front(own);
        peer.heads.truncate(HEADS_KEPT);
    }

    /// What the peers that answer say about the age of `block`.
    pub(super) fn ages_of(&self, block: BlockId) -> Vec<Freshness> {
        let knowing = self
            .peers
            .iter()
            .filter(|it| it.dated == Some(block) && !it.node.is_failing);
        knowing.map(|it| it.freshness).collect()
    }

    pub(super) fn is_each_node_asked(&self) -> bool {
        let peers = self.peers.iter().map(|peer| &peer.node);
        peers
            .chain(self.listed().map(|it| it.1))
            .all(|node| node.is_asked)
    }
}

impl Default for PairFacts {
    fn default() -> Self {
        Self {
            vote: Vote::default(),
            lead: 0,
            streak: 0,
            met_at: 0,
            head: Pursuit::new(HEAD_WITHIN, 0),
            finality: Pursuit::new(FINAL_WITHIN, 1),
            by_peer: Pursuit::new(VALID_FOR, 0),
        }
    }
}

impl NodeFacts {
    fn new(name: Arc<str>) -> Self {
        Self {
            name,
            is_listed: true,
            head: None,
            problem: NO_ANSWER.into(),
            network: None,
            finality: None,
            interval: None,
            is_failing: false,
            is_limited: false,
            before_error: None,
            is_asked: false,
            answered: Instant::now(),
            moved: trellis_clock::Instant::now(),
            first: None,
        }
    }

    fn answered(&mut self, head: BlockPosition) {
        let now = Instant::now();
        let old = self.head.or(self.before_error.take());
        if old.is_none_or(|old| old.id != head.id) {
            self.moved = trellis_clock::Instant::now();
        }
        self.first.get_or_insert((now, head.height));
        (self.head, self.answered) = (Some(head), now);
    }

    /// Notes an error. The head is kept if it is younger than `grace`.
    pub(super) fn failed(&mut self, error: &SourceError, grace: Duration) {
        let text = readable::in_one_line(error);
        self.problem = text.trim_prefix(&format!("{}: ", self.name)).into();
        self.is_failing = true;
        self.before_error = self.head.take_if(|_| self.answered.elapsed() >= grace);
    }

    /// Gives it back the head from before a single error.
    pub(super) fn ignore_error(&mut self) {
        self.head = self.head.or(self.before_error);
    }

    pub(super) fn restore_error(&mut self) {
        self.head.take_if(|_| self.before_error.is_some());
    }

    pub(super) fn has_no_block(&self) -> bool {
        self.head.is_some_and(|it| it.is_empty())
    }

    pub(super) fn unchanged_for(&self) -> Duration {
        self.moved.elapsed()
    }

    pub(super) fn blocks_per_second(&self) -> f64 {
        let Some(((began, height), head)) = self.first.zip(self.head) else {
            return 0.0;
        };
        let blocks = u32::try_from(head.height.saturating_sub(height)).unwrap_or(u32::MAX);
        f64::from(blocks) / (self.answered - began).as_secs_f64().max(1.0)
    }
}

impl Comparison {
    /// The comparison that follows `last`. What was learnt outlasts an unknown result for a while.
    pub(super) fn after(last: Option<Self>, relation: Relation) -> Self {
        match (last, relation) {
            (Some(last), Relation::Unknown) if last.at.elapsed() < VALID_FOR => last,
            _ => Self {
                relation,
                is_repeated: last.is_some_and(|last| {
                    std::mem::discriminant(&last.relation) == std::mem::discriminant(&relation)
                }),
                at: Instant::now(),
            },
        }
    }

    /// Whether the nodes differ, and that was seen only once.
    pub(super) fn is_new_difference(&self) -> bool {
        matches!(self.relation, Relation::Different { .. }) && !self.is_repeated
    }

    /// The height at which the nodes differ, if that was seen twice.
    pub(super) fn lasting_difference(&self) -> Option<u64> {
        match self.relation {
            Relation::Different { height } if self.is_repeated => Some(height),
            _ => None,
        }
    }
}
