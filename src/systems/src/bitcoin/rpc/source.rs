//! [`ChainSource`] for nodes of the Bitcoin family.

mod address;
mod comparing;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use serde_json::{json, value::RawValue};
use trellis_chain::{
    Block, BlockId, BlockPosition, ChainIdentity, ChainSource, Entry, Finality, Freshness, Head,
    Mode, NetworkIdentity, Peers, SourceError, TxId,
    http::{HttpConfig, HttpConfigError},
    optional,
};
use trellis_macros::async_trait;

use self::address::address_id;
use super::{
    client::{BitcoinRpc, code, unless},
    header,
    large::LargeBlocks,
    shapes::{BlockHeader, NetworkInfo, RawBlock},
};

/// The default depth of final blocks; nodes allow rewards to be spent at this depth.
pub const FINALITY_DEPTH: u64 = 100;
/// The number of ids and of blocks in one batch.
const IDS_MAX: u64 = 200;
const BLOCKS_MAX: u64 = 50;
/// The number of transactions in one batch; each is about 3 kB of JSON.
const BATCH_TRANSACTIONS_MAX: u64 = 500;
/// The number of transactions of a block that is requested together with others.
const SMALL_TRANSACTIONS_MAX: u64 = 30;

/// A Bitcoin-family node as a source.
#[derive(Clone, Debug)]
pub struct BitcoinSource {
    rpc: BitcoinRpc,
    finality_depth: u64,
    /// Nodes report no peer id. This stands in for it, so that no node counts twice.
    address_id: Option<String>,
    large: LargeBlocks,
    has_batch_failed: Arc<AtomicBool>,
    compared: Arc<comparing::Compared>,
}

impl BitcoinSource {
    /// A source whose blocks are final at [`FINALITY_DEPTH`].
    pub fn new(config: HttpConfig) -> Result<Self, HttpConfigError> {
        Ok(Self {
            address_id: address_id(&config),
            large: LargeBlocks::default(),
            has_batch_failed: Arc::default(),
            compared: Arc::default(),
            rpc: BitcoinRpc::new(config)?,
            finality_depth: FINALITY_DEPTH,
        })
    }

    /// The same source with another depth of final blocks.
    #[must_use]
    pub fn with_finality_depth(self, finality_depth: u64) -> Self {
        Self {
            finality_depth,
            ..self
        }
    }

    /// The JSON-RPC of the node.
    pub fn rpc(&self) -> &BitcoinRpc {
        &self.rpc
    }

    async fn header(&self, id: BlockId) -> Result<Option<BlockHeader>, SourceError> {
        unless(code::NOT_FOUND, self.known_header(id).await)
    }

    async fn large_block(&self, id: BlockId) -> Result<Option<Block>, SourceError> {
        let fetch = Box::pin(body(self.rpc.clone(), id));
        self.large.fetch(id, fetch).await
    }

    async fn id_at(&self, height: u64) -> Result<BlockId, SourceError> {
        self.rpc.call("getblockhash", json!([height])).await
    }

    /// The ids on the best chain at these heights, as far as it reaches.
    async fn ids(&self, heights: impl Iterator<Item = u64>) -> Result<Vec<BlockId>, SourceError> {
        let heights = heights.map(|height| json!([height]));
        self.rpc.batch("getblockhash", heights).await
    }
}

#[async_trait]
impl ChainSource for BitcoinSource {
    fn name(&self) -> &str {
        self.rpc.name()
    }

    async fn identity(&self) -> Result<ChainIdentity, SourceError> {
        let info = self.rpc.blockchain_info().await?;
        let network = self.rpc.call::<NetworkInfo>("getnetworkinfo", json!([]));
        let network = optional(network.await)?;
        Ok(ChainIdentity {
            chain_id: Some(info.chain),
            genesis: Some(self.id_at(0).await?),
            protocol: network.map(|it| format!("{} {}", it.protocolversion, it.subversion)),
            peer_id: self.address_id.clone(),
        })
    }

    async fn head(&self) -> Result<Head, SourceError> {
        let info = self.rpc.blockchain_info().await?;
        let final_height = info.blocks.saturating_sub(self.finality_depth);
        Ok(Head {
            tip: info.bestblockhash,
            height: info.blocks,
            finalised: self.id_at(final_height).await?,
            // The download state that nodes report is wrong on regtest.
            mode: if info.blocks >= info.headers {
                Mode::Online
            } else {
                Mode::Bootstrapping
            },
        })
    }

    async fn ancestors(
        &self,
        from: BlockId,
        until: Option<BlockId>,
    ) -> Result<Vec<BlockId>, SourceError> {
        let Some(header) = self.header(from).await? else {
            return Ok(Vec::new());
        };
        let mut ids = vec![from];
        ids.extend(header.previousblockhash);
        if header.previousblockhash == until || header.height < 2 {
            return Ok(ids);
        }
        let top = header.height - 1;
        let below = self.ids((top.saturating_sub(IDS_MAX)..top).rev()).await?;
        // The ids by height are those of the best chain, which may have left `from` meanwhile.
        let header = self.header(from).await?;
        if header.is_some_and(|header| header.confirmations > 0) {
            let end = below.iter().position(|id| Some(*id) == until);
            ids.extend(&below[..end.map_or(below.len(), |end| end + 1)]);
        }
        Ok(ids)
    }

    async fn block(&self, id: BlockId) -> Result<Option<Block>, SourceError> {
        if !self.large.is_open(id) {
            match self.header(id).await? {
                None => return Ok(None),
                Some(header) if header.transactions <= SMALL_TRANSACTIONS_MAX => {
                    return body(self.rpc.clone(), id).await;
                }
                Some(_) => {}
            }
        }
        self.large_block(id).await
    }

    async fn block_json(&self, id: BlockId) -> Result<Option<String>, SourceError> {
        let block = self
            .rpc
            .call::<Box<RawValue>>("getblock", json!([id.to_string(), 2]));
        Ok(unless(code::NOT_FOUND, block.await)?.map(|it| it.get().to_owned()))
    }

    async fn blocks_after(&self, after: &Entry) -> Result<Vec<Block>, SourceError> {
        let first = after.height.saturating_add(1);
        let mut ids = self.ids(first..first.saturating_add(BLOCKS_MAX)).await?;
        let params = ids.iter().map(|id| json!([id.to_string()]));
        let headers: Vec<BlockHeader> = self.rpc.batch("getblockheader", params).await?;
        let mut transactions = 0_u64;
        let fitting = headers.iter().take_while(|header| {
            transactions = transactions.saturating_add(header.transactions);
            transactions <= BATCH_TRANSACTIONS_MAX
        });
        let fitting = fitting.count();
        let Some(&next) = ids.first() else {
            return Ok(Vec::new());
        };
        // A few transactions can be large, too. The flag stays set if the batch is cancelled.
        if fitting < 2 || self.has_batch_failed.swap(true, Ordering::Relaxed) {
            let block = self.large_block(next).await?;
            self.has_batch_failed.store(false, Ordering::Relaxed);
            return Ok(block.into_iter().collect());
        }
        ids.truncate(fitting);
        let params = ids.iter().map(|id| json!([id.to_string(), 2]));
        let blocks: Vec<RawBlock> = self.rpc.batch("getblock", params).await?;
        self.has_batch_failed.store(false, Ordering::Relaxed);
        Ok(blocks.into_iter().map(Block::from).collect())
    }

    async fn mempool(&self) -> Result<Vec<TxId>, SourceError> {
        self.rpc.call("getrawmempool", json!([])).await
    }

    async fn submit(&self, transaction: &str) -> Result<(), SourceError> {
        let sent = self
            .rpc
            .call::<TxId>("sendrawtransaction", json!([transaction]));
        sent.await.map(drop)
    }

    async fn peers(&self) -> Result<Peers, SourceError> {
        let peers = self.rpc.peer_info().await?;
        Ok(Peers {
            count: peers.len(),
            ids: peers.into_iter().map(|peer| peer.addr).collect(),
        })
    }

    async fn connect(&self, address: &str) -> Result<(), SourceError> {
        self.rpc.connect_once(address).await
    }

    async fn forged_header(
        &self,
        id: BlockId,
        parent: BlockId,
    ) -> Result<Option<String>, SourceError> {
        let raw = self
            .rpc
            .call::<String>("getblockheader", json!([id.to_string(), false]));
        let raw = self.compared.raw_header.every(Duration::ZERO, raw).await?;
        Ok(raw.and_then(|raw| header::forged(id, parent, &raw)))
    }

    fn treat_as_public(&self) {
        self.rpc.http.treat_as_public();
    }

    async fn tip_position(&self) -> Result<BlockPosition, SourceError> {
        self.position().await
    }

    async fn finality(&self) -> Result<Finality, SourceError> {
        Ok(Finality::Depth(self.finality_depth))
    }

    async fn freshness(
        &self,
        tip: &BlockPosition,
        recent: Duration,
    ) -> Result<Freshness, SourceError> {
        self.freshness_of(tip, recent).await
    }

    async fn network_identity(&self) -> Result<NetworkIdentity, SourceError> {
        let genesis = self.compared.genesis.once(self.id_at(0));
        Ok(NetworkIdentity {
            genesis: genesis.await.unwrap_or_default(),
            peer_id: self.address_id.clone(),
            ..NetworkIdentity::default()
        })
    }

    async fn id_at_height(
        &self,
        _: &BlockPosition,
        height: u64,
    ) -> Result<Option<BlockId>, SourceError> {
        optional(self.id_at(height).await)
    }
}

/// The block with its transactions.
async fn body(rpc: BitcoinRpc, id: BlockId) -> Result<Option<Block>, SourceError> {
    let found = rpc.call::<RawBlock>("getblock", json!([id.to_string(), 2]));
    match found.await {
        // For some branches nodes have only headers; they report that with one of two codes.
        Err(error) if matches!(error.code(), Some(code::NOT_FOUND | code::MISC)) => Ok(None),
        found => Ok(Some(found?.into())),
    }
}
