//! The requests with which a node of the Bitcoin family is compared with others.

use std::{
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, UNIX_EPOCH},
};

use serde_json::json;

use super::BitcoinSource;
use crate::{
    BlockId, BlockPosition, Freshness, SourceError,
    bitcoin::shapes::{BlockHeader, BlockchainInfo},
    freshness::{date_tip, mean_block_time},
    optional_call::OptionalCall,
};

/// The number of blocks whose mean interval is measured. Miners set their times only roughly.
const MEASURED_BLOCKS: u64 = 100;
/// That of Bitcoin, for a node that serves no earlier header.
const USUAL_INTERVAL: Duration = Duration::from_mins(10);
/// The consensus rules let a miner date a block this far ahead.
const DATED_AHEAD_MAX: Duration = Duration::from_hours(2);

/// What comparisons have learnt of a node.
#[derive(Debug, Default)]
pub(super) struct Compared {
    pub(super) genesis: OptionalCall<BlockId>,
    pub(super) raw_header: OptionalCall<String>,
    header: OptionalCall<BlockHeader>,
    interval: OptionalCall<Option<Duration>>,
    last: Mutex<Option<Tip>>,
}

#[derive(Debug, Clone)]
struct Tip {
    info: BlockchainInfo,
    /// The node still has a tip while its header is unknown.
    header: Result<Option<BlockHeader>, SourceError>,
}

impl BitcoinSource {
    pub(super) async fn position(&self) -> Result<BlockPosition, SourceError> {
        let info = self.rpc.blockchain_info().await?;
        let mut tip = BlockPosition::new(info.bestblockhash, info.blocks);
        let last = self.last_tip().clone();
        let header = match last.filter(|it| it.info.bestblockhash == tip.id && it.header.is_ok()) {
            Some(last) => last.header,
            None => {
                self.compared
                    .header
                    .every(Duration::ZERO, self.known_header(tip.id))
                    .await
            }
        };
        tip.parent = header.iter().flatten().find_map(|it| it.previousblockhash);
        *self.last_tip() = Some(Tip { info, header });
        Ok(tip)
    }

    pub(super) async fn freshness_of(
        &self,
        tip: &BlockPosition,
        recent: Duration,
    ) -> Result<Freshness, SourceError> {
        let Some(Tip { info, header }) = self.last_tip().clone() else {
            return Ok(Freshness::default());
        };
        let made = header?.and_then(|it| it.time);
        let now = UNIX_EPOCH.elapsed().unwrap_or_default();
        let mut dated = Freshness::default();
        if let Some(made) = made {
            date_tip(
                &mut dated,
                Duration::from_secs(made),
                now,
                recent.max(DATED_AHEAD_MAX),
            );
        }
        let interval = match made.filter(|_| dated.age > Some(recent)) {
            Some(_) if tip.height < 2 => Some(Duration::ZERO),
            Some(made) => self
                .compared
                .interval
                .once(self.interval(tip.height, made))
                .await?
                .flatten()
                .or(Some(USUAL_INTERVAL)),
            None => None,
        };
        Ok(Freshness {
            interval,
            is_steady: info.chain != "regtest",
            // On regtest, `initialblockdownload` says only that the tip is old.
            blocks_to_download: info.headers.saturating_sub(info.blocks),
            ..dated
        })
    }

    async fn interval(&self, height: u64, made: u64) -> Result<Option<Duration>, SourceError> {
        // The genesis block may be years older than the next one.
        let blocks = MEASURED_BLOCKS.min(height - 1);
        let id = self
            .rpc
            .call("getblockhash", json!([height - blocks]))
            .await?;
        let earlier = self.known_header(id).await?.time;
        Ok(earlier.map(|it| mean_block_time(Duration::from_secs(made.saturating_sub(it)), blocks)))
    }

    async fn known_header(&self, id: BlockId) -> Result<BlockHeader, SourceError> {
        self.rpc
            .call("getblockheader", json!([id.to_string()]))
            .await
    }

    fn last_tip(&self) -> MutexGuard<'_, Option<Tip>> {
        self.compared
            .last
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}
