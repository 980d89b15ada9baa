//! The phrases about requests, values, commands and logs.
//!
//! Querying nodes and evaluating conditions is the job of `trellis-watch`.

use std::time::Duration;

use trellis_harness::world::{TrellisWorld, Verdict};
use trellis_scenario::NodeValues;
use trellis_sessions::Needs;
use trellis_watch::Claim;

mod answers;
pub(crate) mod background;
mod commands;
mod comparisons;
mod effects;
mod exchanges;
pub(crate) mod invariants;
mod last_answer;
pub(crate) mod load;
mod logs;
mod monitoring;
pub(super) mod outgoing;
mod recording;
mod requests;
mod streams;
pub(crate) mod stubs;
mod waits;
mod watched;

pub(super) use recording::required_value;

/// Waits until a claim is true, and shows the values of the nodes meanwhile.
async fn await_claim(
    world: &TrellisWorld,
    values: &NodeValues,
    mut claim: Claim,
    within: Duration,
) -> Verdict {
    let within = world.time_left(within)?;
    let goal = claim.to_string();
    let readings = claim.readings().to_vec();
    let needs = claim.node().map_or(Needs::AnyNode, Needs::node);
    let seen = || values.watcher().describe(&readings);
    let wait = values.watcher().prove_within(&mut claim, within);
    let proof = world.watched(needs, &goal, within, seen, wait).await??;
    world.passed(proof.evidence)
}
