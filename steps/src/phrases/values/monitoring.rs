//! Monitoring: These steps check the metrics that [a Prometheus server](../how-to/monitoring.md) has collected.

use trellis_harness::{
    phrase::{Declaration, Effect::QueriesMetrics, Percent, Topic, unescape},
    world::{TrellisWorld, Verdict},
};
use trellis_macros::phrase;
use trellis_scenario::Query;

const PHRASE: Declaration = Topic::Values.phrase();

/// Asserts that no series of the PromQL query has reached the threshold since the cluster became ready.
/// The step fails if the query has no data.
/// It first waits for the next successful scrape of every running node, and a node that stays silent counts as a breach.
///
/// ```gherkin
/// Then the query "rate(errors{cluster='$cluster'}[10s])" stays below 5
/// ```
#[phrase(effect = QueriesMetrics)]
#[then(expr = "the query {string} stays below {float}")]
async fn stays_below(world: &mut TrellisWorld, query: String, threshold: f64) -> Verdict {
    mostly_stays_below(world, query, threshold, Percent(100.0)).await
}

/// Asserts that the PromQL query has stayed below the threshold for at least this share of the time.
///
/// ```gherkin
/// Then the query "queue_length{cluster='$cluster'}" stays below 100 for 95 % of the time
/// ```
#[phrase(effect = QueriesMetrics)]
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
