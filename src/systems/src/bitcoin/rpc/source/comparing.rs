//! The requests with which a node of the Bitcoin family is compared with others.

use std::time::{Duration, UNIX_EPOCH};

use parking_lot::Mutex;
use serde_json::json;
use trellis_chain::{
    BlockDate, BlockId, BlockInterval, BlockPosition, Freshness, OptionalCall, SourceError,
};

use crate::bitcoin::rpc::{
    shapes::{BlockHeader, BlockchainInfo},
    source::BitcoinSource,
};

/// The consensus rules let a miner date a block this far ahead.
const DATED_AHEAD_MAX: Duration = Duration::from_hours(2);

/// What comparisons have learnt of a node.
#[derive(Debug, Default)]
pub(super) struct Compared {
    pub(super) genesis: OptionalCall<BlockId>,
    pub(super) raw_header: OptionalCall<String>,
    header: OptionalCall<BlockHeader>,
    interval: BlockInterval,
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
        let last = self.compared.last.lock().clone();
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
        *self.compared.last.lock() = Some(Tip { info, header });
        Ok(tip)
    }

    pub(super) async fn freshness_of(
        &self,
        tip: &BlockPosition,
        recent: Duration,
    ) -> Result<Freshness, SourceError> {
        let Some(Tip { info, header }) = self.compared.last.lock().clone() else {
            return Ok(Freshness::default());
        };
        let made = header?.and_then(|it| it.time);
        let now = UNIX_EPOCH.elapsed().unwrap_or_default();
        let mut dated = Freshness::default();
        if let Some(made) = made {
            dated.date_tip(Duration::from_secs(made), now, recent.max(DATED_AHEAD_MAX));
        }
        if dated.age > Some(recent) {
            let interval = self.compared.interval.up_to(tip.id, |id| self.date(id));
            dated.interval = interval.await?;
        }
        dated.is_steady = info.chain != "regtest";
        // On regtest, `initialblockdownload` says only that the tip is old.
        dated.blocks_to_download = info.headers.saturating_sub(info.blocks);
        Ok(dated)
    }

    async fn date(&self, id: BlockId) -> Result<Option<BlockDate>, SourceError> {
        let header = self.known_header(id).await?;
        Ok(Some(BlockDate {
            parent: header.previousblockhash,
            time: header.time.map(Duration::from_secs),
        }))
    }

    pub(super) async fn known_header(&self, id: BlockId) -> Result<BlockHeader, SourceError> {
        self.rpc
            .call("getblockheader", json!([id.to_string()]))
            .await
    }
}
