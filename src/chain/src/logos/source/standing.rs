//! Which network a Logos node is on, and how current its tip is.

use std::{
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::Duration,
};

use serde::Deserialize;
use tokio::time::Instant;

use super::{LogosSource, NetworkInfo};
use crate::{
    BlockId, BlockPosition, ChainSource as _, Freshness, NetworkIdentity, SourceError,
    freshness::mean_block_time, optional_call::OptionalCall,
};

/// The first block is expected within this many mean intervals between blocks.
const FIRST_BLOCK_WITHIN: u64 = 8;

/// What comparisons have learnt of a node.
#[derive(Debug, Default)]
pub(super) struct Compared {
    chain_id: OptionalCall<String>,
    peer_id: OptionalCall<Option<String>>,
    genesis: OptionalCall<Option<BlockId>>,
    /// With the moment of the answer.
    time: OptionalCall<(TimeInfo, Instant)>,
    /// The number of some recent blocks, and of their slots.
    pace: OptionalCall<Option<(u64, u64)>>,
    is_downloading: AtomicBool,
}

#[derive(Debug, Clone, Copy, Deserialize)]
pub(super) struct TimeInfo {
    pub(super) genesis_time_unix_ms: u64,
    slot_duration_ms: Option<u64>,
    current_slot: Option<u64>,
}

impl LogosSource {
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
        let time = self.time().await?;
        Ok(NetworkIdentity {
            chain_id: chain_id?,
            peer_id: peer_id?.flatten(),
            genesis_time_unix_ms: time.map(|(it, _)| it.genesis_time_unix_ms),
            genesis: self
                .compared
                .genesis
                .once(self.first_block(time.is_some()))
                .await
                .unwrap_or_default()
                .flatten(),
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
        let mut freshness = Freshness {
            is_steady: true,
            ..Freshness::default()
        };
        if self.compared.is_downloading.load(Relaxed) {
            freshness.blocks_to_download = u64::MAX;
        }
        let Some((
            (
                TimeInfo {
                    slot_duration_ms: Some(slot_ms),
                    current_slot: Some(current),
                    ..
                },
                answered,
            ),
            slot,
        )) = self.time().await?.zip(tip.slot)
        else {
            return Ok(freshness);
        };
        let length = |slots: u64| Duration::from_millis(slots.saturating_mul(slot_ms));
        freshness.age = Some((length(current) + answered.elapsed()).saturating_sub(length(slot)));
        if freshness.age > Some(recent) {
            let pace = self.compared.pace.once(self.recent_pace(tip, slot)).await?;
            let (blocks, slots) = pace.flatten().unwrap_or((tip.height, slot));
            freshness.interval = Some(mean_block_time(length(slots), blocks));
        }
        Ok(freshness)
    }

    async fn time(&self) -> Result<Option<(TimeInfo, Instant)>, SourceError> {
        self.compared
            .time
            .once(async { Ok((self.get("/time/info").await?, Instant::now())) })
            .await
    }

    async fn recent_pace(
        &self,
        tip: &BlockPosition,
        slot: u64,
    ) -> Result<Option<(u64, u64)>, SourceError> {
        let ids = self.ancestors(tip.id, None).await?;
        // The last one may be the genesis block, which can be much older than the next.
        let [_, .., earlier, _] = ids[..] else {
            return Ok(None);
        };
        let earlier = self.block(earlier).await?.and_then(|it| it.slot);
        Ok(earlier.map(|it| (ids.len() as u64 - 2, slot.saturating_sub(it))))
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
        Ok(self
            .final_blocks(0, last)
            .await?
            .first()
            .map(|it| it.header.parent_block))
    }
}
