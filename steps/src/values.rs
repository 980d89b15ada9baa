//! The state of the phrases about requests, values, commands and logs.
//!
//! Querying nodes and evaluating conditions is the job of `trellis-apps`.

use std::{collections::BTreeMap, time::Duration};

use serde_json::Value;
use trellis_apps::{Claim, FileApp, LogMarks};
use trellis_runtime::Cluster;
use trellis_scenario::NodeValues;

use crate::{Extension, Needs, Port, StepResult, TrellisWorld, Verdict};

mod commands;
mod comparisons;
mod effects;
mod exchanges;
mod invariants;
mod last_answer;
mod load;
mod logs;
mod names;
mod parameters;
mod requests;
mod watched;

pub use effects::Reads;

/// The name of these steps in messages. Every application supports them.
const SUBJECT: &str = "value";

/// Connects the phrases to an application that a file describes.
pub(crate) struct FilePort(pub(crate) FileApp);

impl Port for FilePort {
    fn subjects(&self) -> Vec<&'static str> {
        Vec::new()
    }

    fn connect(&self, world: &mut TrellisWorld, cluster: &Cluster) {
        world.add_session(NodeValues::new(self.0.clone(), cluster));
    }
}

impl Extension for NodeValues {}

/// The state of these phrases for the whole scenario.
#[derive(Default)]
pub(crate) struct ValueState {
    /// The headers of requests from now on.
    headers: BTreeMap<String, String>,
    /// Recorded values, by name.
    recorded: BTreeMap<String, Value>,
    /// Where the logs ended when the last `When` step began.
    last_action: LogMarks,
}

impl Extension for ValueState {}

impl TrellisWorld {
    /// The clients and watched values of the nodes. An application without a file is queried at its port `http`.
    pub(crate) fn values(&mut self) -> StepResult<NodeValues> {
        if let Ok(values) = self.session::<NodeValues>(SUBJECT) {
            return Ok(values.clone());
        }
        let cluster = self.cluster()?.clone();
        let app = FileApp::without_file(cluster.app().name().clone());
        let values = NodeValues::new(app, &cluster);
        self.add_session(values.clone());
        Ok(values)
    }

    /// Waits until a claim is true, and shows the values of the nodes meanwhile.
    async fn await_claim(
        &self,
        values: &NodeValues,
        mut claim: Claim,
        within: Duration,
    ) -> Verdict {
        let within = self.time_left(within)?;
        let goal = claim.to_string();
        let readings = claim.readings().to_vec();
        let needs = claim.node().map_or(Needs::AnyNode, Needs::node);
        let seen = || values.watcher().describe(&readings);
        let wait = values.watcher().prove_within(&mut claim, within);
        let proof = self.watched(needs, &goal, within, seen, wait).await??;
        self.passed(proof.evidence)
    }
}
