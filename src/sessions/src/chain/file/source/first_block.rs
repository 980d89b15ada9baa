//! Finds the block without a parent, which identifies the network of a node. A chain may begin at any height.

use std::ops::Range;

use tokio::sync::Mutex;
use trellis_chain::BlockId;
use trellis_clock::Instant;

use super::{Asked, FileSource, WALK_WITHIN, unless_refused};

/// Without `at_height`, each block on the way to the first one costs a request, so the search ends after this many.
const WALKED_MAX: u64 = 10_000;

#[derive(Default)]
pub(super) struct FirstBlock(Mutex<Search>);

#[derive(Default)]
struct Search {
    found: Option<BlockId>,
    was_asked: bool,
    /// The node lacks the heights below this range, and has the one at its end. It outlasts an error.
    open: Option<Range<u64>>,
    walk: Option<Walk>,
}

/// A search along the parents, from the head down.
struct Walk {
    /// `None` when it has ended.
    next: Option<BlockId>,
    requests: u64,
}

impl FirstBlock {
    /// `None` for a pruned node. The first call asks only for block 0, since a peer that shares a block with the node gets no second one.
    pub(super) async fn of(&self, source: &FileSource) -> Asked<Option<BlockId>> {
        let mut search = self.0.lock().await;
        let was_asked = std::mem::replace(&mut search.was_asked, true);
        if search.found.is_none() {
            search.found = source.genesis().await.unwrap_or_default();
        }
        let top = *source.height.lock();
        let Some(top) = top.filter(|_| was_asked && search.found.is_none()) else {
            return Ok(search.found);
        };
        if source.chain.table.has_at_height() {
            let open = search.open.get_or_insert(1..top);
            search.found = bisect(source, open).await?;
        } else {
            let walk = match &mut search.walk {
                Some(walk) => walk,
                none => none.insert(Walk {
                    next: source.tip().await?.map(|tip| tip.block.id),
                    requests: 0,
                }),
            };
            search.found = walk.advance(source).await;
        }
        Ok(search.found)
    }

    /// Whether the next call continues a walk.
    pub(super) fn is_walking(&self) -> bool {
        let Ok(search) = self.0.try_lock() else {
            return false;
        };
        search.walk.as_ref().is_some_and(|it| it.next.is_some())
    }
}

impl Walk {
    /// Goes on for a moment, so that the requests for heads need not wait. Returns the first block if it gets there.
    async fn advance(&mut self, source: &FileSource) -> Option<BlockId> {
        let deadline = Instant::now() + WALK_WITHIN;
        while Instant::now() < deadline {
            let id = self.next.take().filter(|_| self.requests < WALKED_MAX)?;
            self.requests += 1;
            match unless_refused(source.headers.fetch(id).await) {
                Ok(header) => self.next = header?.block.parent,
                Err(error) => {
                    // The other verdicts need the quota of a limited peer more.
                    self.next = (!error.is_rate_limited()).then_some(id);
                    return None;
                }
            }
            if self.next.is_none() {
                return Some(id);
            }
        }
        None
    }
}

/// The oldest block of the node, if that has no parent.
async fn bisect(source: &FileSource, open: &mut Range<u64>) -> Asked<Option<BlockId>> {
    while open.start < open.end {
        let height = match open.start {
            // Most of these chains begin there.
            1 => 1,
            start => start.midpoint(open.end),
        };
        match unless_refused(source.at_height(height).await)? {
            Some(_) => open.end = height,
            None => open.start = height + 1,
        }
    }
    let Some(id) = unless_refused(source.at_height(open.end).await)? else {
        return Ok(None);
    };
    let oldest = unless_refused(source.headers.fetch(id).await)?;
    Ok(oldest.filter(|it| it.block.parent.is_none()).map(|_| id))
}
