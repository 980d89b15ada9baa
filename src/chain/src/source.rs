//! The interface to a node, for the observer, the sync check and the steps.

use std::time::Duration;

use trellis_macros::async_trait;

use crate::{
    Freshness,
    error::{SourceError, SourceErrorKind},
    graph::Entry,
    id::{BlockId, OutputId, Owner, TxId},
    model::{Block, ChainIdentity, Head, Peers},
    position::{BlockPosition, Finality, LISTS_MAX, NetworkIdentity, id_in, listed_ids},
};

/// A client for one node.
///
/// Each request has a time limit and a size limit, and fails with an error that
/// names the node and the call.
#[async_trait]
pub trait ChainSource: Send + Sync + 'static {
    /// The name of the node in errors and events.
    fn name(&self) -> &str;

    /// The identity of the node and of its chain.
    async fn identity(&self) -> Result<ChainIdentity, SourceError>;

    /// The current head of the node.
    async fn head(&self) -> Result<Head, SourceError>;

    /// The ids of the chain that ends with `from`, newest first, up to and including `until`. The
    /// list may end earlier if the node limits it. Empty if the node does not know `from`.
    async fn ancestors(
        &self,
        from: BlockId,
        until: Option<BlockId>,
    ) -> Result<Vec<BlockId>, SourceError>;

    /// The block with this id, with its transactions; `None` if the node cannot serve it.
    async fn block(&self, id: BlockId) -> Result<Option<Block>, SourceError>;

    /// The next batch of blocks above `after` on the node's chain, oldest first. A node with
    /// finality serves only final blocks. Empty if there are none.
    async fn blocks_after(&self, after: &Entry) -> Result<Vec<Block>, SourceError>;

    /// The block with which an observation of the chain of `head` begins. By default it is the
    /// last one of [`ancestors`](ChainSource::ancestors).
    async fn lowest_block(&self, head: &Head) -> Result<Option<Entry>, SourceError> {
        let ids = self.ancestors(head.tip, None).await?;
        let Some(&lowest) = ids.last() else {
            return Ok(None);
        };
        let block = self.block(lowest).await?;
        Ok(Some(Entry {
            height: head.height.saturating_sub(ids.len() as u64 - 1),
            block: block.unwrap_or_else(|| Block::header(lowest, None)),
        }))
    }

    /// The ids of the transactions in `block`; `None` if the node cannot serve them.
    ///
    /// It is called only during the search for a named transaction, so [`block`](ChainSource::block) may leave out transactions that are costly to fetch.
    async fn transaction_ids(&self, block: BlockId) -> Result<Option<Vec<TxId>>, SourceError> {
        Ok(self.block(block).await?.and_then(|it| it.transaction_ids()))
    }

    /// The block as the node serves it, with all of its operations; `None` if the node cannot serve it.
    async fn block_json(&self, id: BlockId) -> Result<Option<String>, SourceError> {
        let _ = id;
        Err(unsupported(self.name(), "a block as JSON"))
    }

    /// The ids of the pending transactions.
    async fn mempool(&self) -> Result<Vec<TxId>, SourceError>;

    /// Submits a signed transaction, as JSON or in hexadecimal digits. Success means that the node
    /// accepted it, not that it is valid.
    async fn submit(&self, transaction: &str) -> Result<(), SourceError>;

    /// The slot in which the node is now. It may have no block yet.
    async fn slot(&self) -> Result<u64, SourceError> {
        Err(unsupported(self.name(), "its slot"))
    }

    /// The epoch in which the node is now.
    async fn epoch(&self) -> Result<u64, SourceError> {
        Err(unsupported(self.name(), "its epoch"))
    }

    /// The peers that the node is connected to.
    async fn peers(&self) -> Result<Peers, SourceError>;

    /// Connects the node to the peer at `address`.
    async fn connect(&self, address: &str) -> Result<(), SourceError>;

    /// The unspent outputs of `owner` after the block `at`, with their values.
    async fn outputs(
        &self,
        owner: &Owner,
        at: BlockId,
    ) -> Result<Vec<(OutputId, u64)>, SourceError> {
        let _ = (owner, at);
        Err(unsupported(self.name(), "the outputs of a wallet"))
    }

    /// Has the wallet of the node fund, sign and submit a payment. The first of `funding` gets the change.
    async fn transfer(
        &self,
        funding: &[Owner],
        to: &Owner,
        value: u64,
    ) -> Result<TxId, SourceError> {
        let _ = (funding, to, value);
        Err(unsupported(self.name(), "a payment by its wallet"))
    }

    /// Checks whether the header of `id` hashes to that id and names `parent`, and returns the
    /// problem. `None` if it is valid, or if this kind of node does not support the check.
    async fn forged_header(
        &self,
        id: BlockId,
        parent: BlockId,
    ) -> Result<Option<String>, SourceError> {
        let _ = (id, parent);
        Ok(None)
    }

    /// Tells it that its node is a public peer, whose unknown errors may be limits, and so should slow its requests.
    fn treat_as_public(&self) {}

    /// The tip of the node, in fewer requests than its [`head`](ChainSource::head) where that is possible.
    #[doc(hidden)]
    async fn tip_position(&self) -> Result<BlockPosition, SourceError> {
        let head = self.head().await?;
        let ids = self.ancestors(head.tip, None).await?;
        Ok(BlockPosition {
            parent: ids.get(1).copied(),
            ..BlockPosition::new(head.tip, head.height)
        })
    }

    /// How current `tip` is, which it has just reported. A sync check calls it for each tip, so it should rarely send a request.
    ///
    /// For a tip that is younger than `recent`, the age and the download suffice.
    async fn freshness(
        &self,
        tip: &BlockPosition,
        recent: Duration,
    ) -> Result<Freshness, SourceError> {
        let _ = (tip, recent);
        Ok(Freshness::default())
    }

    /// Where its last final block is, for a sync check. By default it is not compared.
    async fn finality(&self) -> Result<Finality, SourceError> {
        Ok(Finality::Unreported)
    }

    /// What the node reveals of its network. It fails while that is still unknown, except for the genesis block, which a later call may add.
    #[doc(hidden)]
    async fn network_identity(&self) -> Result<NetworkIdentity, SourceError> {
        let identity = self.identity().await?;
        Ok(NetworkIdentity {
            chain_id: identity.chain_id,
            genesis_time_unix_ms: None,
            genesis: identity.genesis,
            peer_id: identity.peer_id,
        })
    }

    /// Whether it still searches for the genesis block, so that asking for its network again may reveal more.
    fn is_searching_genesis(&self) -> bool {
        false
    }

    /// The id at `height` on the chain of the node, whose tip was `tip`; `None` if it does not tell.
    #[doc(hidden)]
    async fn id_at_height(
        &self,
        tip: &BlockPosition,
        height: u64,
    ) -> Result<Option<BlockId>, SourceError> {
        let ids = listed_ids(self, tip, height, LISTS_MAX).await?;
        Ok(id_in(&ids, tip, height))
    }

    /// Whether `block` is on that chain; `None` if the node does not tell.
    #[doc(hidden)]
    async fn has_block(
        &self,
        tip: &BlockPosition,
        block: &BlockPosition,
    ) -> Result<Option<bool>, SourceError> {
        let id = self.id_at_height(tip, block.height).await?;
        Ok(id.map(|id| id == block.id))
    }
}

fn unsupported(node: &str, call: &str) -> SourceError {
    SourceError {
        node: node.into(),
        call: call.to_owned(),
        kind: SourceErrorKind::Unsupported,
    }
}
