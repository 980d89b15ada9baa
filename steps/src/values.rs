//! The state of the phrases about requests, values, commands and logs.
//!
//! Querying nodes and evaluating conditions is the job of `trellis-apps`.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use async_trait::async_trait;
use serde_json::Value;
use trellis_apps::{Answer, Claim, FileApp, LogMarks, ValuesView};
use trellis_bootstrap::Application;
use trellis_domain::NodeName;
use trellis_runtime::Cluster;
use trellis_scenario::NodeValues;

use crate::{
    Extension, Needs, Port, StepError, StepResult, TrellisWorld, kv::SUBJECT as KV,
    roles::FormerLeader,
};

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

/// The subject of applications whose file defines a leader.
pub(crate) const LEADER: &str = "leader";

/// Connects the phrases to an application that a file describes.
pub(crate) struct FilePort(pub(crate) FileApp);

#[async_trait]
impl Port for FilePort {
    fn subjects(&self) -> Vec<&'static str> {
        let leads = self.0.file().has_leader();
        leads.then_some(LEADER).into_iter().collect()
    }

    /// Starts a node of every application that the file needs, and passes their addresses to this one.
    async fn application(
        &self,
        world: &mut TrellisWorld,
    ) -> StepResult<Option<Arc<dyn Application>>> {
        let file = self.0.file();
        if file.needs.is_empty() {
            return Ok(None);
        }
        let mut needed = Vec::new();
        for (name, path) in &file.needs {
            let failed = |error: StepError| error.within(format!("{} needs {name}", file.name));
            let node: NodeName = name.to_uppercase().parse()?;
            let folder = world.folder().join("needs").join(name);
            let mut dependency = world.foreign(folder)?;
            // Its crashes and alarms fail the scenario, too.
            dependency.journal = world.journal.clone();
            dependency.title = format!("{name} for {}", world.title);
            let app = path.file_stem().unwrap_or_default().to_string_lossy();
            dependency.draft.app = Some(app.parse()?);
            // Boxed, since a needed application could need others.
            let booted = Box::pin(dependency.boot([node.clone()])).await;
            let handle = booted.and_then(|()| Ok(dependency.cluster()?.node(&node)?));
            world.needed.push(dependency);
            let handle = handle.map_err(failed)?;
            needed.push((name.clone(), handle));
        }
        Ok(Some(Arc::new(self.0.with_needs(needed))))
    }

    fn connect(&self, world: &mut TrellisWorld, cluster: &Cluster) {
        let secrets = self.0.file().secrets();
        world.extension_mut::<ValueState>().secrets.extend(secrets);
        world.add_session(NodeValues::new(self.0.clone(), cluster));
        world.add_session(FormerLeader::default());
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
        if let Ok(values) = self.session::<NodeValues>(LEADER) {
            return Ok(values.clone());
        }
        let cluster = self.cluster()?.clone();
        let app = FileApp::without_file(cluster.app().name().clone());
        let values = NodeValues::new(app, &cluster);
        self.add_session(values.clone());
        Ok(values)
    }

    /// Waits for the leader as the application file defines it; `None` if it defines none.
    pub(crate) async fn described_leader(&self, within: Duration) -> Option<StepResult<NodeName>> {
        if self
            .session::<trellis_sessions::kv::KvSession>(KV.name)
            .is_ok()
        {
            return None;
        }
        let values = self.session::<NodeValues>(LEADER).ok()?.clone();
        let claim = Claim::leads(values.file())?;
        let found = self.await_claim(&values, claim, within).await;
        Some(found.and_then(|(claim, view)| {
            let leader = claim.leader_in(&view);
            leader.ok_or_else(|| StepError::new("no node leads"))
        }))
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
