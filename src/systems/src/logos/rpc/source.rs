//! [`ChainSource`] for Logos nodes.

mod comparing;
pub(crate) mod standing;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json, value::RawValue};
use trellis_chain::{
    Block, BlockId, BlockPosition, ChainIdentity, ChainSource, Entry, Finality, Freshness, Head,
    NetworkIdentity, OutputId, Owner, Peers, SourceError, SourceErrorKind, TxId,
    http::{HttpClient, HttpConfig, HttpConfigError, NO_MESSAGE, decode},
};
use trellis_macros::async_trait;

use super::{block::RawBlock, info::LogosInfo};

/// The number of slots in one request for final blocks.
const SLOTS: u64 = 2_000;

/// A Logos node as a source.
#[derive(Clone, Debug)]
pub struct LogosSource {
    http: HttpClient,
    compared: Arc<standing::Compared>,
}

#[derive(Deserialize)]
struct NetworkInfo {
    /// Nodes of 2025 leave it out.
    peer_id: Option<String>,
    n_peers: usize,
    /// From 0.2.1 on.
    #[serde(default)]
    connected_peers: Vec<String>,
}

impl LogosSource {
    /// A source for one node.
    pub fn new(config: HttpConfig) -> Result<Self, HttpConfigError> {
        let http = HttpClient::new(config, usize::MAX)?;
        Ok(Self {
            http,
            compared: Arc::default(),
        })
    }

    /// The state of the node's chain.
    pub async fn info(&self) -> Result<LogosInfo, SourceError> {
        let call = "/cryptarchia/info";
        let info = LogosInfo::read(&self.send(call, None).await?);
        info.map_err(|kind| self.http.error(format!("GET {call}"), kind))
    }

    /// When the chain begins, in milliseconds since 1970; `None` on nodes that do not report it, such as those before 0.2.1.
    pub async fn genesis_time_unix_ms(&self) -> Result<Option<u64>, SourceError> {
        let time = if_supported(self.get::<standing::TimeInfo>("/time/info").await)?;
        Ok(time.and_then(|time| time.genesis_time_unix_ms))
    }

    /// The id of the genesis block; `None` if the node no longer has the blocks after it.
    async fn genesis(&self) -> Result<Option<BlockId>, SourceError> {
        let info = self.info().await?;
        if info.lib_slot == Some(0) {
            return Ok(Some(info.lib));
        }
        let mut to = 1;
        while to < info.slot {
            to = (to * 8).min(info.slot);
            if let Some(first) = self.final_blocks(0, to).await?.first() {
                // A parent that the node serves is not the genesis block.
                let parent = first.header.parent_block;
                return Ok(self.block(parent).await?.is_none().then_some(parent));
            }
        }
        // Until the first block becomes final, the last final block is the genesis block.
        let ids = self.ancestors(info.tip, None).await?;
        let is_whole = ids.len() as u64 == info.height.saturating_add(1);
        Ok(ids.last().copied().filter(|_| is_whole))
    }

    /// `None` if the node does not know the block.
    async fn served_block<T: DeserializeOwned>(
        &self,
        id: BlockId,
    ) -> Result<Option<T>, SourceError> {
        let path = format!("/cryptarchia/blocks/{id}");
        let found = match if_supported(self.send(&path, None).await) {
            // Nodes before 0.2.1 have another call, which answers null for unknown blocks.
            Ok(None) => {
                self.send("/storage/block", Some(format!("\"{id}\"")))
                    .await?
            }
            Ok(Some(found)) => found,
            Err(error) if error.code() == Some(404) => return Ok(None),
            Err(error) => return Err(error),
        };
        decode(&found).map_err(|kind| self.http.error(format!("GET {path}"), kind))
    }

    /// The final blocks in these slots, both included, oldest first.
    async fn final_blocks(&self, from: u64, to: u64) -> Result<Vec<RawBlock>, SourceError> {
        let call = format!("/cryptarchia/blocks?slot_from={from}&slot_to={to}");
        self.get(&call).await
    }

    /// The JSON answer of any route.
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, SourceError> {
        let answer = self.send(path, None).await?;
        decode(&answer).map_err(|kind| self.http.error(format!("GET {path}"), kind))
    }

    /// The same for a POST request.
    pub async fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &Value,
    ) -> Result<T, SourceError> {
        let answer = self.send(path, Some(body.to_string())).await?;
        decode(&answer).map_err(|kind| self.http.error(format!("POST {path}"), kind))
    }

    /// Sends a GET request, or a POST request with `json`.
    async fn send(&self, path: &str, json: Option<String>) -> Result<Vec<u8>, SourceError> {
        let method = if json.is_some() { "POST" } else { "GET" };
        let error = |kind| self.http.error(format!("{method} {path}"), kind);
        let within = self.http.config().within;
        let answer = self.http.send(path, json, within).await;
        answer.map_err(|kind| match kind {
            SourceErrorKind::Node { code, message }
                if code == 405 || code == 404 && message == NO_MESSAGE =>
            {
                error(SourceErrorKind::Unsupported)
            }
            kind => error(kind),
        })
    }
}

/// `None` if the node has no such call.
fn if_supported<T>(result: Result<T, SourceError>) -> Result<Option<T>, SourceError> {
    match result {
        Err(error) if matches!(error.kind, SourceErrorKind::Unsupported) => Ok(None),
        result => result.map(Some),
    }
}

#[async_trait]
impl ChainSource for LogosSource {
    fn name(&self) -> &str {
        &self.http.config().name
    }

    async fn identity(&self) -> Result<ChainIdentity, SourceError> {
        let genesis = self.genesis().await?;
        // Gateways hide some of these calls.
        let chain_id = self.chain_id().await.ok();
        let network: Option<NetworkInfo> = self.get("/network/info").await.ok();
        Ok(ChainIdentity {
            chain_id,
            genesis,
            protocol: None,
            peer_id: network.and_then(|network| network.peer_id),
        })
    }

    async fn head(&self) -> Result<Head, SourceError> {
        Ok(self.info().await?.head())
    }

    async fn ancestors(
        &self,
        from: BlockId,
        until: Option<BlockId>,
    ) -> Result<Vec<BlockId>, SourceError> {
        let until = until.map_or_else(String::new, |until| format!("&to={until}"));
        self.get(&format!("/cryptarchia/headers?from={from}{until}"))
            .await
    }

    async fn block(&self, id: BlockId) -> Result<Option<Block>, SourceError> {
        let block = self.served_block::<RawBlock>(id).await?;
        let block = block.map(|block| block.read(id)).transpose();
        block.map_err(|kind| {
            self.http
                .error(format!("GET /cryptarchia/blocks/{id}"), kind)
        })
    }

    async fn block_json(&self, id: BlockId) -> Result<Option<String>, SourceError> {
        let block = self.served_block::<Box<RawValue>>(id).await?;
        Ok(block.map(|it| it.get().to_owned()))
    }

    async fn blocks_after(&self, after: &Entry) -> Result<Vec<Block>, SourceError> {
        let end = self.info().await?.slot;
        let from = after.block.slot.unwrap_or(0).saturating_add(1);
        let mut to = from;
        while to < end {
            to = to.saturating_add(SLOTS).min(end);
            let blocks = self.final_blocks(from, to).await?;
            // Old nodes leave the ids out; each is the parent of the next block.
            let parents = blocks
                .iter()
                .skip(1)
                .map(|next| Some(next.header.parent_block));
            let ids: Vec<_> = parents.chain([None]).collect();
            let blocks = blocks.into_iter().zip(ids);
            let blocks = blocks.filter_map(|(block, id)| Some((block.header.id.or(id)?, block)));
            let blocks: Result<Vec<_>, _> = blocks.map(|(id, block)| block.read(id)).collect();
            let blocks = blocks.map_err(|kind| self.http.error("GET /cryptarchia/blocks", kind))?;
            if !blocks.is_empty() {
                return Ok(blocks);
            }
        }
        Ok(Vec::new())
    }

    async fn mempool(&self) -> Result<Vec<TxId>, SourceError> {
        self.get("/mempool/view").await
    }

    async fn submit(&self, transaction: &str) -> Result<(), SourceError> {
        let accepted = self.send("/mempool/add/tx", Some(transaction.to_owned()));
        accepted.await.map(drop)
    }

    async fn slot(&self) -> Result<u64, SourceError> {
        #[derive(Deserialize)]
        struct Time {
            current_slot: u64,
        }
        Ok(self.get::<Time>("/time/info").await?.current_slot)
    }

    async fn epoch(&self) -> Result<u64, SourceError> {
        #[derive(Deserialize)]
        struct Time {
            current_epoch: u64,
        }
        Ok(self.get::<Time>("/time/info").await?.current_epoch)
    }

    async fn peers(&self) -> Result<Peers, SourceError> {
        let network: NetworkInfo = self.get("/network/info").await?;
        Ok(Peers {
            count: network.n_peers,
            ids: network.connected_peers,
        })
    }

    async fn outputs(
        &self,
        owner: &Owner,
        at: BlockId,
    ) -> Result<Vec<(OutputId, u64)>, SourceError> {
        #[derive(Deserialize)]
        struct Balance {
            tip: BlockId,
            notes: BTreeMap<OutputId, u64>,
        }
        let path = format!("/wallet/{owner}/balance?tip={at}");
        let Balance { tip, notes } = self.get(&path).await?;
        if tip != at {
            let kind = SourceErrorKind::UnexpectedAnswer {
                path: "tip".to_owned(),
                reason: format!("the balance is that of block {}", tip.short()),
            };
            return Err(self.http.error(format!("GET {path}"), kind));
        }
        Ok(notes.into_iter().collect())
    }

    async fn transfer(
        &self,
        funding: &[Owner],
        to: &Owner,
        value: u64,
    ) -> Result<TxId, SourceError> {
        #[derive(Deserialize)]
        struct Submitted {
            hash: TxId,
        }
        let funding: Vec<&str> = funding.iter().map(Owner::as_str).collect();
        let body = json!({
            "tip": null,
            "funding_public_keys": funding,
            "change_public_key": funding.first(),
            "recipient_public_key": to.as_str(),
            "amount": value,
        });
        let submitted = self.post("/wallet/transactions/transfer-funds", &body);
        submitted.await.map(|Submitted { hash }| hash)
    }

    async fn connect(&self, address: &str) -> Result<(), SourceError> {
        let body = json!({ "addr": address }).to_string();
        self.send("/network/dial_peer", Some(body)).await.map(drop)
    }

    fn treat_as_public(&self) {
        self.http.treat_as_public();
    }

    async fn tip_position(&self) -> Result<BlockPosition, SourceError> {
        self.position().await
    }

    async fn finality(&self) -> Result<Finality, SourceError> {
        let slot = self.info().await?.lib_slot;
        Ok(slot.map_or(Finality::Unreported, Finality::Slot))
    }

    async fn freshness(
        &self,
        tip: &BlockPosition,
        recent: Duration,
    ) -> Result<Freshness, SourceError> {
        self.freshness_of(tip, recent).await
    }

    async fn network_identity(&self) -> Result<NetworkIdentity, SourceError> {
        self.network().await
    }

    async fn id_at_height(
        &self,
        tip: &BlockPosition,
        height: u64,
    ) -> Result<Option<BlockId>, SourceError> {
        self.recent_id(tip, height).await
    }

    async fn has_block(
        &self,
        tip: &BlockPosition,
        block: &BlockPosition,
    ) -> Result<Option<bool>, SourceError> {
        self.has(tip, block).await
    }
}
