//! Feeds: which subscription reads which shares. The live feed has the shares that are furthest in the stream; others catch up by feeds of their own until they are near.

use std::collections::{BTreeMap, VecDeque};

use super::{
    Chunk,
    generation::{Generation, Share},
};
use crate::{stream::StreamState, types::ViewTable};

/// Shares that are at most this many events apart are read together, from the lower checkpoint on.
const NEAR: u64 = 10_000;
/// How many chunks of the live feed are folded before one of another feed.
const LIVE_TURNS: u32 = 3;

type Generations = BTreeMap<ViewTable, Generation>;

/// A subscription that the node must have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Feed {
    pub(crate) id: u64,
    /// The first sequence.
    pub(crate) from: u64,
    /// When the stream was created.
    pub(crate) created: i128,
    pub(crate) is_live: bool,
}

#[derive(Default)]
pub(super) struct Feeds {
    open: BTreeMap<u64, (Feed, VecDeque<Chunk>)>,
    last: u64,
    turns: u32,
}

impl Feeds {
    /// Queues a chunk. Those of a feed that has ended are dropped, since they are read again.
    pub(super) fn push(&mut self, chunk: Chunk) {
        if let Some((_, queue)) = self.open.get_mut(&chunk.feed) {
            queue.push_back(chunk);
        }
    }

    /// The chunk that is folded next.
    pub(super) fn next(&mut self) -> Option<Chunk> {
        let waits = |live: bool| {
            let mut feeds = self.open.values();
            let found = feeds.find(|(feed, queue)| feed.is_live == live && !queue.is_empty());
            found.map(|(feed, _)| feed.id)
        };
        let (live, other) = (waits(true), waits(false));
        self.turns += 1;
        let id = if self.turns > LIVE_TURNS {
            self.turns = 0;
            other.or(live)
        } else {
            live.or(other)
        };
        self.next_of(id?)
    }

    pub(super) fn next_of(&mut self, feed: u64) -> Option<Chunk> {
        self.open.get_mut(&feed)?.1.pop_front()
    }

    pub(super) fn is_live(&self, feed: u64) -> bool {
        self.open.get(&feed).is_some_and(|(feed, _)| feed.is_live)
    }

    fn live(&self) -> Option<u64> {
        let mut feeds = self.open.values().map(|(feed, _)| feed);
        feeds.find(|feed| feed.is_live).map(|feed| feed.id)
    }

    /// The last event that all shares of the live feed have folded.
    pub(super) fn position(&self, generations: &Generations) -> Option<u64> {
        lowest(generations, self.live()?)
    }

    pub(super) fn detach(&mut self, generations: &mut Generations, feed: u64) {
        self.open.remove(&feed);
        let shares = generations.values_mut().flat_map(|it| &mut it.shares);
        for share in shares.filter(|share| share.feed == Some(feed)) {
            share.feed = None;
        }
    }

    /// Whether a share has no feed, two feeds could be joined, or a feed has no share.
    pub(super) fn must_attach(&self, generations: &Generations) -> bool {
        let mut idle = generations.values().flat_map(Generation::idle);
        if idle.any(|share| share.blocked.is_none()) {
            return true;
        }
        let front = front(generations);
        self.open.values().any(|(feed, _)| {
            lowest(generations, feed.id).is_none_or(|at| !feed.is_live && is_near(at, front))
        })
    }

    /// Gives every share that is not blocked a feed, by the state of the stream. Returns all feeds; unchanged ones keep their numbers.
    pub(super) fn attach(
        &mut self,
        generations: &mut Generations,
        facts: &StreamState,
    ) -> Vec<Feed> {
        for generation in generations.values_mut() {
            generation.examine(facts);
        }
        self.open
            .retain(|feed, _| lowest(generations, *feed).is_some());
        let ready = |share: &Share| share.blocked.is_none();
        let idle = generations.values().flat_map(Generation::idle);
        let idle = idle.filter(|share| ready(share));
        let idle = idle.map(|share| share.checkpoint.sequence).max();
        let front = front(generations).max(idle);
        // Shares near the front are read together, from the lowest of their checkpoints on.
        let near = self.open.values().filter(|(feed, _)| {
            feed.is_live || lowest(generations, feed.id).is_some_and(|at| is_near(at, front))
        });
        let near: Vec<u64> = near.map(|(feed, _)| feed.id).collect();
        let live = self.open.values().find(|(feed, _)| feed.is_live);
        if idle.is_some_and(|at| is_near(at, front)) || near.len() > 1 || live.is_none() {
            let id = self.next_id();
            for generation in generations.values_mut() {
                let idle = generation.idle_mut().filter(|share| ready(share));
                idle.filter(|share| is_near(share.checkpoint.sequence, front))
                    .for_each(|share| share.feed = Some(id));
                let shares = generation.shares.iter_mut();
                shares
                    .filter(|share| share.feed.is_some_and(|feed| near.contains(&feed)))
                    .for_each(|share| share.feed = Some(id));
            }
            self.open.retain(|feed, _| !near.contains(feed));
            self.add(generations, id, true, facts);
        }
        let id = self.next_id();
        for generation in generations.values_mut() {
            let idle = generation.idle_mut().filter(|share| ready(share));
            idle.for_each(|share| share.feed = Some(id));
        }
        self.add(generations, id, false, facts);
        self.open.values().map(|(feed, _)| feed.clone()).collect()
    }

    fn next_id(&mut self) -> u64 {
        self.last += 1;
        self.last
    }

    /// Adds the feed `id`, if it has shares.
    fn add(&mut self, generations: &Generations, id: u64, is_live: bool, facts: &StreamState) {
        if let Some(at) = lowest(generations, id) {
            let feed = Feed {
                id,
                // Events before the first one were removed, and an operator has accepted that.
                from: facts.first.max(at + 1),
                created: facts.created,
                is_live,
            };
            self.open.insert(id, (feed, VecDeque::new()));
        }
    }
}

fn is_near(at: u64, front: Option<u64>) -> bool {
    front.is_none_or(|front| at + NEAR >= front)
}

/// The highest checkpoint of the shares that have a feed.
fn front(generations: &Generations) -> Option<u64> {
    let shares = generations.values().flat_map(|it| &it.shares);
    let read = shares.filter(|share| share.feed.is_some());
    read.map(|share| share.checkpoint.sequence).max()
}

/// The lowest checkpoint of the shares of `feed`; `None` if it has none.
fn lowest(generations: &Generations, feed: u64) -> Option<u64> {
    let shares = generations.values().flat_map(|it| &it.shares);
    let read = shares.filter(|share| share.feed == Some(feed));
    read.map(|share| share.checkpoint.sequence).min()
}
