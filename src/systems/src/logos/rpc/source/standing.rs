//! Which network a Logos node is on, and how current its tip is.

use std::{
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::Duration,
};

use serde::Deserialize;
use serde_json::Value;
use tokio::time::Instant;
use trellis_chain::{
    BlockDate, BlockId, BlockInterval, BlockPosition, ChainSource as _, Freshness, NetworkIdentity,
    OptionalCall, SourceError,
};

use super::{LogosSource, NetworkInfo};

/// The first block is expected within this many mean intervals between blocks.
const FIRST_BLOCK_WITHIN: u64 = 8;
/// How often a node that does not give the length of its slots is asked for the current one.
const SLOT_EVERY: Duration = Duration::from_secs(3);

/// What comparisons have learnt of a node.
#[derive(Debug, Default)]
pub(super) struct Compared {
    chain_id: OptionalCall<String>,
    peer_id: OptionalCall<Option<String>>,
    genesis: OptionalCall<Option<BlockId>>,
    /// With the moment of the answer.
    time: OptionalCall<(TimeInfo, Instant)>,
    later_time: OptionalCall<(TimeInfo, Instant)>,
    interval: BlockInterval,
    /// For a node that does not give the length of a slot, as if that were a second.
    interval_in_slots: BlockInterval,
    is_downloading: AtomicBool,
}

/// Releases differ in these fields, so each is read by itself.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(try_from = "Value")]
pub(super) struct TimeInfo {
    pub(super) genesis_time_unix_ms: Option<u64>,
    slot_duration_ms: Option<u64>,
    current_slot: Option<u64>,
}

impl TryFrom<Value> for TimeInfo {
    type Error = &'static str;

    fn try_from(answer: Value) -> Result<Self, Self::Error> {
        let info = Self {
            genesis_time_unix_ms: answer["genesis_time_unix_ms"].as_u64(),
            slot_duration_ms: answer["slot_duration_ms"].as_u64(),
            current_slot: answer["current_slot"].as_u64(),
        };
        match (info.genesis_time_unix_ms, info.current_slot) {
            (None, None) => Err("expected a number as `current_slot` or `genesis_time_unix_ms`"),
            _ => Ok(info),
        }
    }
}

impl LogosSource {
    /// Sets the time between blocks that the user has `stated`.
    #[must_use]
    pub fn with_block_time(self, stated: Option<Duration>) -> Self {
        let compared = Compared {
            interval: BlockInterval::new(stated),
            ..Compared::default()
        };
        Self {
            compared: compared.into(),
            ..self
        }
    }

    pub(super) async fn chain_id(&self) -> Result<String, SourceError> {
        #[derive(Deserialize)]
        struct ChainId {
            chain_id: String,
        }
        Ok(self.get::<ChainId>("/chain/id").await?.chain_id)
    }

    pub(super) async fn network(&self) -> Result<NetworkIdentity, SourceError> {
        // All are asked before the first error ends it, so that several missing routes take no longer than one.
        let chain_id = self.compared.chain_id.once(self.chain_id()).await;
        let peer_id = async { Ok(self.get::<NetworkInfo>("/network/info").await?.peer_id) };
        let peer_id = self.compared.peer_id.once(peer_id).await;
        let time = self
            .time()
            .await?
            .and_then(|(info, _)| info.genesis_time_unix_ms);
        let genesis = self.compared.genesis.once(self.first_block(time.is_some()));
        Ok(NetworkIdentity {
            chain_id: chain_id?,
            peer_id: peer_id?.flatten(),
            genesis_time_unix_ms: time,
            genesis: genesis.await.unwrap_or_default().flatten(),
        })
    }

    pub(super) async fn position(&self) -> Result<BlockPosition, SourceError> {
        let info = self.info().await?;
        // The state `Bootstrapping` lasts long after the download.
        let is_downloading = info.phase.as_deref() == Some("InitialBlockDownload");
        self.compared.is_downloading.store(is_downloading, Relaxed);
        Ok(BlockPosition {
            slot: Some(info.slot),
            ..BlockPosition::new(info.tip, info.height)
        })
    }

    /// By the slots of the node, so the clock of this machine may be wrong.
    pub(super) async fn freshness_of(
        &self,
        tip: &BlockPosition,
        recent: Duration,
    ) -> Result<Freshness, SourceError> {
        let mut freshness = Freshness::default();
        freshness.is_steady = true;
        if self.compared.is_downloading.load(Relaxed) {
            freshness.blocks_to_download = u64::MAX;
        }
        let Some(((time, answered), slot)) = self.time().await?.zip(tip.slot) else {
            return Ok(freshness);
        };
        let Some(current) = time.current_slot else {
            return Ok(freshness);
        };
        let mut slot_ms = time.slot_duration_ms;
        if slot_ms.is_none() {
            let later = self
                .compared
                .later_time
                .every(SLOT_EVERY, self.ask_time())
                .await?;
            let Some((now, at)) = later.and_then(|(info, at)| Some((info.current_slot?, at)))
            else {
                return Ok(freshness);
            };
            if self.is_early_in_slots(tip, now.abs_diff(slot)).await? {
                freshness.is_early_in_slots = true;
                return Ok(freshness);
            }
            // The chain may be slow, or a stall allowed, so the slots are measured. Only whole ones count, which never makes a tip too young.
            let passed_ms = u64::try_from((at - answered).as_millis()).unwrap_or(u64::MAX);
            slot_ms = passed_ms
                .checked_div(now.saturating_sub(current).saturating_sub(1))
                .filter(|it| *it > 0);
        }
        let Some(slot_ms) = slot_ms else {
            return Ok(freshness);
        };
        let length = |slots: u64| Duration::from_millis(slots.saturating_mul(slot_ms));
        let now = length(current) + answered.elapsed();
        freshness.date_tip(length(slot), now, recent);
        if freshness.age > Some(recent) {
            let interval = &self.compared.interval;
            freshness.interval = interval.up_to(tip.id, |id| self.date(id, slot_ms)).await?;
        }
        Ok(freshness)
    }

    /// Whether the block after a tip of so many `slots` ago is not due yet. A stated interval is a time, so it needs the length of a slot.
    async fn is_early_in_slots(
        &self,
        tip: &BlockPosition,
        slots: u64,
    ) -> Result<bool, SourceError> {
        if self.compared.interval.is_stated() {
            return Ok(false);
        }
        let in_slots = &self.compared.interval_in_slots;
        let usual = in_slots.up_to(tip.id, |id| self.date(id, 1_000)).await?;
        let usual = usual.unwrap_or_default().as_secs();
        Ok(slots <= usual)
    }

    async fn time(&self) -> Result<Option<(TimeInfo, Instant)>, SourceError> {
        self.compared.time.once(self.ask_time()).await
    }

    async fn ask_time(&self) -> Result<(TimeInfo, Instant), SourceError> {
        Ok((self.get("/time/info").await?, Instant::now()))
    }

    async fn date(&self, id: BlockId, slot_ms: u64) -> Result<Option<BlockDate>, SourceError> {
        let time = |slot: u64| Duration::from_millis(slot.saturating_mul(slot_ms));
        Ok(self.block(id).await?.map(|block| BlockDate {
            parent: block.parent,
            time: block.slot.map(time),
        }))
    }

    async fn first_block(&self, has_genesis_time: bool) -> Result<Option<BlockId>, SourceError> {
        let info = self.info().await?;
        if info.lib_slot == Some(0) || info.height == 0 {
            return Ok(Some(info.lib));
        }
        if has_genesis_time {
            return Ok(None);
        }
        // No block has a height, so the oldest one of a pruned node could pass for the first.
        let last = (info.slot / info.height).saturating_mul(FIRST_BLOCK_WITHIN);
        let blocks = self.final_blocks(0, last).await?;
        Ok(blocks.first().map(|it| it.header.parent_block))
    }
}
