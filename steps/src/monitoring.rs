//! Monitoring: phrases about the metrics that a Prometheus server has collected.

use cucumber::then;
use trellis_scenario::{Monitoring, Query};

use crate::{Effect, Extension, StepResult, TrellisWorld, effects, parameters::unescape};

impl Extension for Monitoring {}

effects! {
    "the query {string} stays below {float}" => |_| Ok(vec![Effect::QueriesMetrics]),
    "the query {string} stays below {float} for {int} % of the time" => |step| {
        step.percent(2).map(|_| vec![Effect::QueriesMetrics])
    },
}

/// Fails if a series of the PromQL query has reached the threshold since the cluster was ready, or if there is no data. Waits for the next scrape first. For example `the query "rate(errors{cluster='$cluster'}[10s])" stays below 5`.
#[then(expr = "the query {string} stays below {float}")]
async fn stays_below(world: &mut TrellisWorld, query: String, threshold: f64) -> StepResult {
    mostly_stays_below(world, query, threshold, 100).await
}

/// The same, but the threshold may be breached for the rest of the time.
#[then(expr = "the query {string} stays below {float} for {int} % of the time")]
async fn mostly_stays_below(
    world: &mut TrellisWorld,
    query: String,
    threshold: f64,
    percent: u8,
) -> StepResult {
    let query = Query::stays_below(unescape(&query), threshold).for_percent(percent.into());
    world
        .interruptible(query.check(world.session("monitoring")?))
        .await?
}
