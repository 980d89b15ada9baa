//! The HTTP API of a node of the store.

use std::{collections::BTreeMap, time::Duration};

use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;
use trellis::{NodeHandle, NodeName, kv::KvError};

pub(super) const HTTP: &str = "http";
pub(super) const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// What a node reports about itself.
#[derive(Deserialize)]
pub(super) struct State {
    pub(super) node_id: u64,
    pub(super) name: NodeName,
    pub(super) cluster: String,
    pub(super) role: String,
    pub(super) term: u64,
    pub(super) leader: Option<u64>,
    pub(super) applied: Option<u64>,
    pub(super) voters: BTreeMap<u64, NodeName>,
    pub(super) keys: u64,
    pub(super) digest: String,
}

pub(super) async fn get<T: DeserializeOwned>(node: &NodeHandle, path: &str) -> Result<T, KvError> {
    call(node, "GET", path, None).await
}

/// Sends a request, and gives each error the kind that the steps depend on.
pub(super) async fn call<T: DeserializeOwned>(
    node: &NodeHandle,
    method: &str,
    path: &str,
    body: Option<Value>,
) -> Result<T, KvError> {
    let url = node.required_endpoint(HTTP).map_err(other)?.url().at(path);
    let method = method.parse().map_err(other)?;
    let mut request = trellis::http::client().request(method, url.expose());
    if let Some(body) = body {
        request = request.json(&body);
    }
    let response = request.timeout(ANSWER_WITHIN).send().await;
    let response = response.map_err(|error| KvError::Unreachable(error.to_string()))?;
    if response.status().is_success() {
        return response.json().await.map_err(other);
    }
    let error: Value = response.json().await.map_err(other)?;
    let text = error["message"].to_string();
    Err(match error["reason"].as_str() {
        Some("not_leader") => {
            let leader = error["leader"].as_str().and_then(|name| name.parse().ok());
            KvError::NotLeader { leader, text }
        }
        Some("no_quorum") => KvError::NoQuorum(text),
        _ => KvError::Other(text),
    })
}

pub(super) fn other(error: impl std::fmt::Display) -> KvError {
    KvError::Other(error.to_string())
}
