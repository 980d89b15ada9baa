//! Monitoring: phrases about the metrics that a Prometheus server has collected.

use cucumber::then;
use trellis_scenario::Query;

use crate::{
    phrase::{Effect, Percent, Topic, declare, unescape},
    world::{TrellisWorld, Verdict},
};

declare! {
    Topic::Values.phrase();
    "the query {string} stays below {float}" => effects(|_| Ok(vec![Effect::QueriesMetrics])),
    "the query {string} stays below {float} for {percent} of the time" => effects(|step| {
        step.get::<Percent>(2).map(|_| vec![Effect::QueriesMetrics])
    }),
}

/// Fails if a series of the PromQL query has reached the threshold since the cluster was ready, or if there is no data. Waits for the next successful scrape of every running node first; a node that stays silent counts as a breach. For example `the query "rate(errors{cluster='$cluster'}[10s])" stays below 5`.
#[then(expr = "the query {string} stays below {float}")]
async fn stays_below(world: &mut TrellisWorld, query: String, threshold: f64) -> Verdict {
    mostly_stays_below(world, query, threshold, Percent(100.0)).await
}

/// The same, but the threshold may be breached for the rest of the time.
#[then(expr = "the query {string} stays below {float} for {percent} of the time")]
async fn mostly_stays_below(
    world: &mut TrellisWorld,
    query: String,
    threshold: f64,
    percent: Percent,
) -> Verdict {
    let query = Query::stays_below(unescape(&query), threshold).for_percent(percent.0);
    let evidence = query.confirm(world.observations()?.monitoring());
    world.passed(world.interruptible(evidence).await??)
}
