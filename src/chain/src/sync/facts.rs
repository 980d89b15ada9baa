//! What a check has learnt about its nodes.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tokio::{sync::Notify, time::Instant};

use super::{compare::Relation, first_head::FirstHead};
use crate::{
    Freshness,
    error::SourceError,
    graph::BlockRef,
    id::BlockId,
    position::{BlockPosition, NetworkIdentity},
    source::ChainSource,
};

/// How long the answer of a peer counts if no other follows. The answers of slow or limited peers rarely coincide.
pub(super) const VALID_FOR: Duration = Duration::from_secs(15);

/// The number of heads of a peer that are compared with those of other peers.
const HEADS_KEPT: usize = 64;

/// The facts, shared by the tasks that ask and the judge.
pub(super) struct SharedFacts {
    facts: Mutex<Facts>,
    news: Notify,
}

pub(super) struct Facts {
    pub(super) began: trellis_clock::Instant,
    pub(super) locals: Vec<NodeFacts>,
    pub(super) peers: Vec<PeerFacts>,
}

pub(super) struct NodeFacts {
    pub(super) name: Arc<str>,
    /// `None` until it answers, and while it fails.
    pub(super) head: Option<BlockPosition>,
    /// Why there is no head, or why its last requests have failed.
    pub(super) problem: Arc<str>,
    pub(super) network: Option<NetworkIdentity>,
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
    /// For each local node, until when it counts as merely the faster of the two.
    pub(super) caught_until: Vec<Option<Instant>>,
    /// For each local node, how many blocks more it had at its last answer.
    pub(super) leads: Vec<u64>,
    /// Its last heads, newest first.
    pub(super) heads: VecDeque<BlockRef>,
    /// For each peer that gives a block another height: the block, and that height.
    pub(super) disputes: BTreeMap<usize, (BlockRef, u64)>,
    /// Its vote on each local node.
    pub(super) votes: Vec<Vote>,
    /// Its comparison with each peer, made while that was not higher.
    pub(super) with_peers: Vec<Option<Comparison>>,
}

/// What a peer says about a local node.
#[derive(Clone, Copy, Default)]
pub(super) struct Vote {
    pub(super) comparison: Option<Comparison>,
    pub(super) confirmation: Option<Confirmation>,
    /// The last block that both have, if they are on different branches and it was found.
    pub(super) common: Option<BlockRef>,
}

/// Proof that a node is on the chain of a peer, and within the lag.
#[derive(Clone, Copy)]
pub(super) struct Confirmation {
    /// The number of blocks that the peer has more.
    pub(super) lead: i128,
    /// Whether the peer has got a block that neither had when they came to agree.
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
    pub(super) fn new(locals: &[Arc<dyn ChainSource>], peers: &[Arc<dyn ChainSource>]) -> Self {
        let peer = |source| PeerFacts {
            node: NodeFacts::new(source),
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
            caught_until: vec![None; locals.len()],
            leads: vec![0; locals.len()],
            heads: VecDeque::new(),
            disputes: BTreeMap::new(),
            votes: vec![Vote::default(); locals.len()],
            with_peers: vec![None; peers.len()],
        };
        Self {
            facts: Mutex::new(Facts {
                began: trellis_clock::Instant::now(),
                locals: locals.iter().map(NodeFacts::new).collect(),
                peers: peers.iter().map(peer).collect(),
            }),
            news: Notify::new(),
        }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Facts> {
        self.facts.lock().unwrap_or_else(PoisonError::into_inner)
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
        peers.chain(&self.locals).all(|node| node.is_asked)
    }
}

impl NodeFacts {
    fn new(source: &Arc<dyn ChainSource>) -> Self {
        Self {
            name: source.name().into(),
            head: None,
            problem: "no answer yet".into(),
            network: None,
            is_failing: false,
            is_limited: false,
            before_error: None,
            is_asked: false,
            answered: Instant::now(),
            moved: trellis_clock::Instant::now(),
            first: None,
        }
    }

    pub(super) fn answered(&mut self, head: BlockPosition) {
        let now = Instant::now();
        if self
            .head
            .or(self.before_error.take())
            .is_none_or(|old| old.id != head.id)
        {
            self.moved = trellis_clock::Instant::now();
        }
        self.first.get_or_insert((now, head.height));
        (self.head, self.answered) = (Some(head), now);
    }

    /// Notes an error. The head is kept if it is younger than `grace`.
    pub(super) fn failed(&mut self, error: &SourceError, grace: Duration) {
        let text = readable::in_one_line(error);
        let text = text
            .strip_prefix(&format!("{}: ", self.name))
            .unwrap_or(&text);
        self.problem = text.into();
        self.is_failing = true;
        self.before_error = self.head.take_if(|_| self.answered.elapsed() >= grace);
    }

    /// Gives it back the head from before a single error. A second call undoes that.
    pub(super) fn toggle_last_error(&mut self) {
        self.head = self.head.xor(self.before_error);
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

    /// The height at which the nodes differ, if that was seen twice.
    pub(super) fn lasting_difference(&self) -> Option<u64> {
        match self.relation {
            Relation::Different { height } if self.is_repeated => Some(height),
            _ => None,
        }
    }
}
