//! [`ChainSource`] for nodes of the Bitcoin family.

use async_trait::async_trait;
use serde_json::json;

use super::{
    client::{BitcoinRpc, code, unless},
    header,
    shapes::{BlockHeader, NetworkInfo, RawBlock},
};
use crate::{
    error::{SourceError, SourceErrorKind},
    graph::Entry,
    http::{HttpConfig, HttpConfigError},
    id::{BlockId, TxId},
    model::{Block, ChainIdentity, Head, Mode, Peers},
    source::ChainSource,
};

/// The default depth of final blocks; nodes allow rewards to be spent at this depth.
pub const FINALITY_DEPTH: u64 = 100;
/// The number of ids and of blocks in one batch.
const IDS_MAX: u64 = 200;
const BLOCKS_MAX: u64 = 50;

/// A Bitcoin-family node as a source.
#[derive(Clone, Debug)]
pub struct BitcoinSource {
    rpc: BitcoinRpc,
    finality_depth: u64,
    /// Nodes report no peer id. One on this machine is known by its port, under any name of the loopback.
    local_id: Option<String>,
}

impl BitcoinSource {
    /// A source whose blocks are final at [`FINALITY_DEPTH`].
    pub fn new(config: HttpConfig) -> Result<Self, HttpConfigError> {
        let url = config.url.expose();
        let is_local = matches!(url.host_str(), Some("localhost" | "127.0.0.1" | "[::1]"));
        // A gateway can have several nodes behind one port.
        let is_direct = url.path() == "/" && url.query().is_none();
        let port = url
            .port_or_known_default()
            .filter(|_| is_local && is_direct);
        Ok(Self {
            local_id: port.map(|port| format!("localhost:{port}")),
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
        let header = self.rpc.call("getblockheader", json!([id.to_string()]));
        unless(code::NOT_FOUND, header.await)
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
        let network: NetworkInfo = self.rpc.call("getnetworkinfo", json!([])).await?;
        let protocol = format!("{} {}", network.protocolversion, network.subversion);
        Ok(ChainIdentity {
            chain_id: Some(info.chain),
            genesis: Some(self.rpc.call("getblockhash", json!([0])).await?),
            protocol: Some(protocol),
            peer_id: self.local_id.clone(),
        })
    }

    async fn head(&self) -> Result<Head, SourceError> {
        let info = self.rpc.blockchain_info().await?;
        let final_height = info.blocks.saturating_sub(self.finality_depth);
        Ok(Head {
            tip: info.bestblockhash,
            height: info.blocks,
            finalised: self.rpc.call("getblockhash", json!([final_height])).await?,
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
        let found = self
            .rpc
            .call::<RawBlock>("getblock", json!([id.to_string(), 2]));
        match found.await {
            // For some branches nodes have only headers; they report that with one of two codes.
            Err(SourceError {
                kind:
                    SourceErrorKind::Node {
                        code: code::NOT_FOUND | code::MISC,
                        ..
                    },
                ..
            }) => Ok(None),
            found => Ok(Some(found?.into())),
        }
    }

    async fn blocks_after(&self, after: &Entry) -> Result<Vec<Block>, SourceError> {
        let first = after.height.saturating_add(1);
        let ids = self.ids(first..first.saturating_add(BLOCKS_MAX)).await?;
        let params = ids.iter().map(|id| json!([id.to_string(), 2]));
        let blocks: Vec<RawBlock> = self.rpc.batch("getblock", params).await?;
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
        let raw = unless(code::NOT_FOUND, raw.await)?;
        Ok(raw.and_then(|raw| header::forged(id, parent, &raw)))
    }
}
