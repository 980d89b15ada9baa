//! What the check tells a search about the steps of a scenario, so that the search need not read their words.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use trellis_scenario::FaultKind;

/// The kind of the fact that the cluster took no write with a bare majority, so that the peers of the victim may have refilled it.
pub const HELPED_BY_PEERS: &str = "helped_by_peers";
/// The kind of the fact that has, for each node, the words by which a search names it as a victim, and its kind if it has no role.
pub const VICTIMS: &str = "victims";

/// One line of JSON.
#[derive(Debug, Serialize, Deserialize)]
pub struct PlannedScenario {
    /// That of its `Scenario:`, or of its row in `Examples:`.
    pub line: usize,
    /// For each of its steps, including the backgrounds, the steps that it stands for.
    pub steps: Vec<Vec<PlannedStep>>,
}

/// A step that has a function.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedStep {
    /// With its arguments.
    pub text: String,
    /// `None` for any other action.
    pub role: Option<StepRole>,
    /// Set if it injects random faults.
    pub faults: Option<RandomFaults>,
}

/// What a step is to a search, which repeats claims after a further restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum StepRole {
    /// It starts the clients of a history.
    StartsClients,
    /// It starts the background writer.
    StartsWriter,
    /// It stops that writer.
    StopsWriter,
    /// It only writes.
    Writes,
    /// It reads all data, and can be repeated.
    ClaimsData,
    /// The same, but it stops the clients, and asks for their work during each fault.
    ClaimsWorkOfClients,
    /// It is any other assertion.
    Claims,
}

/// The arguments of a step that injects random faults.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RandomFaults {
    /// In the order of the step.
    pub kinds: Vec<FaultKind>,
    /// How long they go on.
    pub duration: Duration,
    /// Whether the step names the nodes that they may hit.
    pub has_scope: bool,
    /// Whether they hit a dependency that the step begins with, as in `in DB, `.
    pub is_in_dependency: bool,
    /// Whether a majority of the nodes always stays without a fault.
    pub spares_majority: bool,
}
