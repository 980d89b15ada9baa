//! Which network the node of a `[chain]` table is on, how current its tip is, and where its final block is.

use std::{
    sync::Arc,
    time::{Duration, UNIX_EPOCH},
};

use futures::TryFutureExt as _;
use trellis_chain::{
    BlockDate, BlockId, BlockInterval, BlockPosition, Finality, Freshness, NetworkIdentity,
    OptionalCall, SourceError, SourceErrorKind, optional,
};

use super::{Asked, FileSource, Header, first_block::FirstBlock};

/// A block without a time gets its age from one of so many ancestors.
const UNTIMED_MAX: usize = 64;
/// The number of these that one call requests; the next call continues.
const UNTIMED_REQUESTS_MAX: usize = 2;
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
    interval: BlockInterval,
    pub(super) genesis: FirstBlock,
}

impl Compared {
    pub(super) fn new(block_time: Option<Duration>) -> Self {
        Self {
            interval: BlockInterval::new(block_time),
            ..Self::default()
        }
    }
}

impl FileSource {
    pub(super) async fn network(&self) -> Asked<NetworkIdentity> {
        let compared = &self.compared;
        let headers = &self.headers;
        let chain_id = headers
            .client
            .chain_id()
            .map_err(|it| headers.error("chain_id", it));
        let chain_id = compared.chain_id.once(chain_id).await;
        let peer_id = headers.client.peer_id().map_err(|it| SourceError {
            call: "identity.node".to_owned(),
            ..headers.error("", it)
        });
        let peer_id = compared.peer_id.once(peer_id).await?.flatten();
        let chain_id = chain_id?.flatten().map(in_decimal);
        let genesis = match compared.genesis.of(self).await {
            // The next call continues the search.
            Err(error) if error.is_rate_limited() => return Err(error),
            found => found.unwrap_or_default(),
        };
        Ok(NetworkIdentity {
            chain_id,
            genesis,
            peer_id: peer_id.or_else(|| self.chain.loopback_id(&self.node)),
            genesis_time_unix_ms: None,
        })
    }

    pub(super) async fn freshness_of(
        &self,
        tip: &BlockPosition,
        recent: Duration,
    ) -> Asked<Freshness> {
        let compared = &self.compared;
        let headers = &self.headers;
        let timed = self.last_with_time(tip).await?;
        let now = UNIX_EPOCH.elapsed().unwrap_or_default();
        let mut freshness = Freshness::default();
        freshness.interval = self.chain.table.block_time();
        if let Some(made) = timed.as_ref().and_then(|(block, _)| block.time) {
            freshness.date_tip(made, now, recent);
        }
        if freshness.age.is_none_or(|age| age > JUST_MADE) {
            let is_syncing = headers
                .client
                .is_syncing()
                .map_err(|it| headers.error("syncing", it));
            if compared.is_syncing.every(SYNCING_EVERY, is_syncing).await? == Some(true) {
                freshness.blocks_to_download = u64::MAX;
            }
        }
        freshness.is_steady = self.is_steady().await;
        freshness.has_own_clock = !freshness.is_steady && !self.chain.table.is_always_steady();
        if let Some((block, above)) = timed.filter(|it| freshness.age > Some(recent) || it.1 > 0) {
            let interval = compared.interval.up_to(block.block.id, |id| self.date(id));
            freshness.interval = interval.await?;
            if above > 0 {
                let since = freshness.interval.map(|it| it.saturating_mul(above));
                freshness.age = freshness
                    .age
                    .and_then(|age| Some(age.saturating_sub(since?)));
            }
        }
        Ok(freshness)
    }

    pub(super) async fn final_position(&self) -> Asked<Finality> {
        if let Some(depth) = self.chain.depth {
            return Ok(Finality::Depth(depth.into()));
        }
        let Some(id) = self.finalized().await? else {
            return Ok(Finality::Unreported);
        };
        let missing = || {
            let problem = format!("it gives nothing for the final block {id}");
            self.headers.invalid("block", problem)
        };
        let header = self.headers.get(id).await?.ok_or_else(missing)?;
        Ok(header
            .block
            .slot
            .map_or(Finality::Height(header.number), Finality::Slot))
    }

    /// A chain is steady until its node shows otherwise, so no error holds up a check. Gateways have many ways to refuse a method.
    async fn is_steady(&self) -> bool {
        let asked = async {
            let answer = self.headers.client.is_steady().await;
            let answer = optional(answer.map_err(|it| self.headers.error("steady", it)))?;
            answer.ok_or_else(|| SourceError {
                kind: SourceErrorKind::Unsupported,
                ..self.headers.invalid("steady", "")
            })
        };
        !matches!(self.compared.is_steady.once(asked).await, Ok(Some(false)))
    }

    /// The newest block up to `tip` that has a time, and the number of blocks above it.
    async fn last_with_time(&self, tip: &BlockPosition) -> Asked<Option<(Arc<Header>, u32)>> {
        let Some(top) = self.headers.known(&tip.id) else {
            return Ok(None);
        };
        let is_last = |it: &Header, length| it.time.is_some() || length > UNTIMED_MAX;
        if top.has_time_key {
            self.descend(tip, UNTIMED_REQUESTS_MAX, is_last).await?;
        }
        let known = std::iter::successors(Some(top), |it| self.headers.known(&it.block.parent?));
        Ok(known
            .take(UNTIMED_MAX + 1)
            .zip(0..)
            .find(|(block, _)| block.time.is_some()))
    }

    async fn date(&self, id: BlockId) -> Asked<Option<BlockDate>> {
        Ok(self.headers.get(id).await?.map(|it| BlockDate {
            parent: it.block.parent,
            time: it.time,
        }))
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
