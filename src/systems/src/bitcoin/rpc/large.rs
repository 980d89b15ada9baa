//! Fetches large blocks: one at a time, and across the deadlines of callers.
//!
//! A full block of a main network is about ten megabytes of JSON, and may take a node seconds.

use std::{fmt, sync::Arc};

use futures::future::BoxFuture;
use tokio::sync::Mutex;
use trellis_chain::{Block, BlockId, SourceError};

type Fetched = Result<Option<Block>, SourceError>;
type Fetch = BoxFuture<'static, Fetched>;

/// The one request for a large block that a node is working on. Clones share it.
#[derive(Clone, Default)]
pub(super) struct LargeBlocks(Arc<Mutex<Option<(BlockId, Fetch)>>>);

impl LargeBlocks {
    /// Awaits `fetch`, or the unfinished request for the same block.
    ///
    /// # Cancel safety
    /// The request stays open until the next call, which continues or replaces it.
    pub(super) async fn fetch(&self, id: BlockId, fetch: Fetch) -> Fetched {
        let mut open = self.0.lock().await;
        open.take_if(|(other, _)| *other != id);
        let fetched = (&mut open.get_or_insert((id, fetch)).1).await;
        *open = None;
        fetched
    }

    /// Whether the request for this block is unfinished.
    pub(super) fn is_open(&self, id: BlockId) -> bool {
        let open = self.0.try_lock();
        open.is_ok_and(|open| open.as_ref().is_some_and(|(other, _)| *other == id))
    }
}

impl fmt::Debug for LargeBlocks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LargeBlocks")
    }
}
