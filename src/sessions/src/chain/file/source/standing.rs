//! Which network the node of a `[chain]` table is on, and how current its tip is.

use std::{
    sync::{Arc, OnceLock},
    time::{Duration, UNIX_EPOCH},
};

use futures::TryFutureExt as _;
use trellis_chain::{
    __private::{OptionalCall, mean_block_time},
    BlockId, BlockPosition, Freshness, NetworkIdentity, optional,
};

use super::{Asked, FileSource, Header};

/// The number of blocks whose mean interval is measured, with and without `at_height`.
const MEASURED_BLOCKS: u64 = 32;
const WALKED_BLOCKS: usize = 8;
const SYNCING_EVERY: Duration = Duration::from_secs(5);
/// Some nodes say that they are syncing while they import the newest block.
const JUST_MADE: Duration = Duration::from_mins(1);

/// What comparisons have learnt of a node.
#[derive(Default)]
pub(super) struct Compared {
    chain_id: OptionalCall<Option<String>>,
    peer_id: OptionalCall<Option<String>>,
    is_syncing: OptionalCall<bool>,
    is_steady: OptionalCall<bool>,
    interval: OptionalCall<Option<Duration>>,
    genesis: OnceLock<BlockId>,
}

impl FileSource {
    pub(super) async fn network(&self) -> Asked<NetworkIdentity> {
        let Self {
            compared, headers, ..
        } = self;
        let chain_id = headers
            .client
            .chain_id()
            .map_err(|it| headers.error("chain_id", it));
        let chain_id = compared.chain_id.once(chain_id).await;
        let peer_id = headers
            .client
            .peer_id()
            .map_err(|it| trellis_chain::SourceError {
                call: "identity.node".to_owned(),
                ..headers.error("", it)
            });
        let peer_id = compared.peer_id.once(peer_id).await?.flatten();
        let chain_id = chain_id?.flatten().map(in_decimal);
        if compared.genesis.get().is_none()
            && let Ok(Some(id)) = self.genesis().await
        {
            compared.genesis.get_or_init(|| id);
        }
        Ok(NetworkIdentity {
            chain_id,
            genesis: compared.genesis.get().copied(),
            peer_id: peer_id.or_else(|| self.chain.loopback_id(&self.node)),
            genesis_time_unix_ms: None,
        })
    }

    pub(super) async fn freshness_of(
        &self,
        tip: &BlockPosition,
        recent: Duration,
    ) -> Asked<Freshness> {
        let Self {
            compared, headers, ..
        } = self;
        let tip = headers.known(&tip.id);
        let now = UNIX_EPOCH.elapsed().unwrap_or_default();
        let mut freshness = Freshness::default();
        freshness.age = tip
            .as_ref()
            .and_then(|it| Some(now.saturating_sub(it.time?)));
        if freshness.age.is_none_or(|age| age > JUST_MADE) {
            let is_syncing = headers
                .client
                .is_syncing()
                .map_err(|it| headers.error("syncing", it));
            if compared.is_syncing.every(SYNCING_EVERY, is_syncing).await? == Some(true) {
                freshness.blocks_to_download = u64::MAX;
            }
        }
        if let Some(tip) = tip.filter(|_| freshness.age > Some(recent)) {
            let is_steady = headers
                .client
                .is_steady()
                .map_err(|it| headers.error("steady", it));
            // A chain for development has no gateway that would refuse the question.
            freshness.is_steady = compared.is_steady.once(is_steady).await?.unwrap_or(true);
            freshness.has_own_clock = !freshness.is_steady;
            freshness.interval = match tip.number {
                0 | 1 => Some(Duration::ZERO),
                _ => compared
                    .interval
                    .once(self.block_time(tip))
                    .await?
                    .flatten()
                    .or(self.chain.table.block_time()),
            };
        }
        Ok(freshness)
    }

    /// The mean interval of the blocks before `tip`, except block 0, which may be years older than the next.
    async fn block_time(&self, tip: Arc<Header>) -> Asked<Option<Duration>> {
        let mean = |earlier: &Header, blocks| {
            Some(mean_block_time(
                tip.time?.saturating_sub(earlier.time?),
                blocks,
            ))
        };
        let blocks = MEASURED_BLOCKS.min(tip.number - 1);
        if let Some(Some(id)) = optional(self.at_height(tip.number - blocks).await)?
            && let Some(Some(earlier)) = optional(self.headers.fetch(id).await)?
        {
            return Ok(mean(&earlier, blocks));
        }
        let is_last = |it: &Header, length| it.number <= 1 || length > WALKED_BLOCKS;
        match &self.headers.walk(Arc::clone(&tip), None, is_last).await?[..] {
            chain @ [_, .., earlier] => Ok(mean(earlier, chain.len() as u64 - 1)),
            _ => Err(self
                .headers
                .invalid("block", "it gives no parent of the head")),
        }
    }
}

/// A chain id that is a number, in one notation. Clients differ in case, leading zeros and base.
fn in_decimal(chain_id: String) -> String {
    let number = match chain_id.strip_prefix("0x") {
        Some(digits) => u128::from_str_radix(digits, 16),
        None => chain_id.parse(),
    };
    number.map_or(chain_id, |number| number.to_string())
}

#[cfg(test)]
mod tests {
    use super::in_decimal;

    #[test]
    fn a_chain_id_is_the_same_in_each_notation() {
        for notation in ["0xA4B1", "0x00a4b1", "42161"] {
            assert_eq!(in_decimal(notation.to_owned()), "42161");
        }
        assert_eq!(in_decimal("hub-4".to_owned()), "hub-4");
    }
}
