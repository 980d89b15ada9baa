//! The gas prices that a node reports, now and for the genesis block.

use serde::Deserialize;
use trellis_chain::{BlockId, ChainSource as _};
use trellis_domain::NodeHandle;
use trellis_sessions::{StepError, StepResult};

use super::{LogosApp, mantle::Prices, program::setting};

#[derive(Deserialize)]
struct Answer {
    tip: BlockId,
    #[serde(flatten)]
    prices: Prices,
}

#[derive(Deserialize)]
struct Time {
    current_epoch: Option<u64>,
}

/// The highest prices and costs that `node` can demand from now until so many `epochs` have begun.
pub(super) async fn highest(app: &LogosApp, node: &NodeHandle, epochs: u32) -> StepResult<Prices> {
    let source = app.source(node)?;
    let prices: Prices = source.get("/mantle/gas-prices").await?;
    let schedule = app.costs_of(node.kind.as_ref());
    let mut now = None;
    if schedule.varies() {
        let time: Time = source.get("/time/info").await?;
        now = time.current_epoch;
    }
    let costs = match now {
        Some(now) => schedule.during(now, now.saturating_add(epochs.into())),
        None => schedule.during(0, u64::MAX),
    };
    Ok(prices.with_costs(costs).after(epochs))
}

/// Compares the prices at the genesis block with those of the release.
pub(super) async fn confirm_at_genesis(app: &LogosApp, node: &NodeHandle) -> StepResult {
    let expected: Prices = setting(app.file(), Prices::OF_GENESIS)?;
    let (source, name) = (app.source(node)?, node.name());
    let forgotten = || {
        StepError::inconclusive(format!(
            "{name} no longer has the state of the genesis block; ask before a later block is final"
        ))
    };
    let genesis = source.identity().await?.genesis.ok_or_else(forgotten)?;
    let path = format!("/mantle/gas-prices?tip={genesis}");
    match source.get(&path).await {
        Err(error) if error.code() == Some(404) => Err(forgotten()),
        Err(error) => Err(error.into()),
        Ok(Answer { tip, .. }) if tip != genesis => Err(StepError::inconclusive(format!(
            "{name} gave the prices of block {} instead",
            tip.short()
        ))),
        Ok(Answer { prices, .. }) if prices != expected => Err(StepError::violation(format!(
            "the gas prices of {name} at the genesis block are {prices}; expected {expected}, or as values.{} says",
            Prices::OF_GENESIS
        ))),
        Ok(_) => Ok(()),
    }
}
