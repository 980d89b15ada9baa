//! The state of the phrases about requests, values, commands and logs.
//!
//! Querying nodes and evaluating conditions is the job of `trellis-apps`.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use serde_json::Value;
use trellis_apps::{Answer, Claim, FileApp, LogMarks, ValuesView};
use trellis_runtime::Cluster;
use trellis_scenario::NodeValues;

use crate::{Extension, Needs, Port, StepError, StepResult, TrellisWorld};

mod commands;
mod comparisons;
mod effects;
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
        let secrets = self.0.file().secrets();
        world.extension_mut::<ValueState>().secrets.extend(secrets);
        world.add_session(NodeValues::new(self.0.clone(), cluster));
    }
}

impl Extension for NodeValues {}

/// The state of these phrases for the whole scenario.
#[derive(Default)]
pub(crate) struct ValueState {
    /// The last response, or output of a command.
    answer: Option<Answer>,
    /// The headers of requests from now on.
    headers: BTreeMap<String, String>,
    /// Recorded values, by name.
    recorded: BTreeMap<String, Value>,
    /// Texts that no message shows.
    secrets: Vec<String>,
    /// Where the logs ended when the last `When` step began.
    last_action: LogMarks,
}

impl Extension for ValueState {}

/// `text` with stars for each of `secrets`.
fn masked(text: &str, secrets: &[String]) -> String {
    let secrets = secrets.iter().filter(|secret| !secret.is_empty());
    secrets.fold(text.to_owned(), |text, secret| text.replace(secret, "***"))
}

impl TrellisWorld {
    /// `text` without the secrets of the scenario.
    fn masked(&self, text: &str) -> String {
        let state = self.extension::<ValueState>();
        masked(text, state.map_or(&[], |state| &state.secrets))
    }

    /// `result`, with no secrets in its error.
    fn mask_error<T>(&self, result: Result<T, impl Into<StepError>>) -> StepResult<T> {
        result.map_err(|error| StepError::new(self.masked(&error.into().to_string())))
    }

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
    ) -> StepResult<(Claim, Arc<ValuesView>)> {
        let goal = self.masked(&claim.to_string());
        let readings = claim.readings().to_vec();
        let is_true_without_nodes = claim.evaluate(&ValuesView::default()) == Some(true);
        let needs = match claim.node() {
            Some(node) => Needs::node(node),
            None if is_true_without_nodes => Needs::Nothing,
            None => Needs::AnyNode,
        };
        let seen = || self.masked(&values.watcher().describe(&readings));
        let wait = values.watcher().wait_until(&mut claim, within);
        let view = self.watched(needs, &goal, within, seen, wait).await?;
        Ok((claim, self.mask_error(view)?))
    }
}
