//! Finds the block without a parent, which identifies the network of a node. A chain may begin at any height.

use std::ops::Range;

use tokio::sync::Mutex;
use trellis_chain::BlockId;

use super::{Asked, FileSource, unless_refused};

#[derive(Default)]
pub(super) struct FirstBlock(Mutex<Search>);

#[derive(Default)]
struct Search {
    found: Option<BlockId>,
    was_asked: bool,
    /// The node lacks the heights below this range, and has the one at its end. It outlasts an error.
    open: Option<Range<u64>>,
}

impl FirstBlock {
    /// `None` for a pruned node. The first call asks only for block 0, since a peer that shares a block with the node gets no second one.
    pub(super) async fn of(&self, source: &FileSource) -> Asked<Option<BlockId>> {
        let mut search = self.0.lock().await;
        let was_asked = std::mem::replace(&mut search.was_asked, true);
        if search.found.is_none() {
            search.found = source.genesis().await.unwrap_or_default();
        }
        let top = *source.last_height();
        if let Some(top) = top
            && was_asked
            && search.found.is_none()
            && source.chain.table.has_at_height()
        {
            let open = search.open.get_or_insert(1..top);
            search.found = bisect(source, open).await?;
        }
        Ok(search.found)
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
