//! What the owner of a kept cluster hands to a scenario, so that requests and commands have the same variables there.

use std::{collections::BTreeMap, path::PathBuf};

use minijinja::value::Serde;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use trellis_bootstrap::{InitOutputs, Provisioning as _};
use trellis_domain::NodeName;

use super::FileApp;
use crate::file::{tls::TlsSource, variables};

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct State {
    outputs: InitOutputs,
    /// The members of `node` that only its owner knows, such as `data`.
    placement: BTreeMap<String, Value>,
    cluster: String,
    /// The folder with generated certificates.
    certificates: Option<PathBuf>,
    /// What the logs and responses of the nodes must not show.
    secrets: Vec<String>,
    /// What has decided how the node runs.
    start: String,
}

impl FileApp {
    pub(super) fn lent_state(&self, node: &NodeName) -> Value {
        let mut state = State {
            outputs: self.outputs(node),
            secrets: self.file.secrets(),
            start: self.file.fields_of_start(),
            ..State::default()
        };
        if let Some((plan, _)) = self.cluster.with_node(node, |it| it.configured.clone()) {
            let placement = variables::placement(&plan, &self.cluster.traits(node));
            let as_json = |(name, value)| Some((name, serde_json::to_value(value).ok()?));
            state.placement = placement.into_iter().filter_map(as_json).collect();
            state.cluster = plan.network;
        }
        if let (Some(TlsSource::Generated), Ok(Some(tls))) = (&self.file.tls, self.cluster.tls()) {
            state.certificates = Some(tls.folder.clone());
        }
        serde_json::to_value(state).unwrap_or_default()
    }

    /// Returns whether the file still describes the node.
    pub(super) fn take_over_state(&self, node: &NodeName, state: &Value) -> bool {
        // Without the state, its secrets would not be masked.
        let Ok(state) = State::deserialize(state) else {
            return false;
        };
        for secret in &state.secrets {
            readable::conceal(secret);
        }
        self.inherit_outputs(node, &state.outputs);
        let placement = state.placement.into_iter();
        let placement = placement.map(|(name, value)| (name, Serde(value).into()));
        self.cluster
            .with_node(node, |it| it.traits.placement = placement.collect());
        self.cluster
            .take_over(state.cluster, state.certificates.as_deref());
        state.start == self.file.fields_of_start()
    }
}
