//! The state of the phrases about requests, values, commands and logs.
//!
//! Querying nodes and evaluating conditions is the job of `trellis-apps`.

use std::{collections::BTreeMap, time::Duration};

use serde_json::Value;
use trellis_apps::Claim;
use trellis_scenario::NodeValues;
use trellis_sessions::{Needs, StepResult};

use crate::world::{Extension, TrellisWorld, Verdict};

mod commands;
mod comparisons;
mod effects;
mod exchanges;
pub(super) mod invariants;
mod last_answer;
pub(super) mod load;
mod logs;
pub(crate) mod marks;
mod monitoring;
mod names;
mod parameters;
mod requests;
mod watched;

pub(crate) use effects::{recalls, visible};
pub(crate) use parameters::NodesRef;

/// The state of these phrases for the whole scenario.
#[derive(Default)]
pub(crate) struct ValueState {
    /// The headers of requests from now on.
    headers: BTreeMap<String, String>,
    /// Recorded values, by name.
    recorded: BTreeMap<String, Value>,
}

impl Extension for ValueState {}

/// Records `value` as `name`. A text gets the recorded values that it uses.
pub(crate) fn record_argument(world: &mut TrellisWorld, name: &str, value: &Value) -> StepResult {
    let state = world.extension_mut::<ValueState>();
    let value = match value {
        Value::String(text) => state.fill(text)?.into(),
        other => other.clone(),
    };
    state.recorded.insert(name.to_owned(), value);
    Ok(())
}

/// `text` with the recorded values that it names. If one is unknown, it stays as it is.
pub(crate) fn filled(world: &TrellisWorld, text: &str) -> String {
    let empty = ValueState::default();
    let state = world.extension::<ValueState>().unwrap_or(&empty);
    state.fill(text).unwrap_or_else(|_| text.to_owned())
}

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
