//! A node with tenants and tokens as a process, and its server.

use std::path::Path;

use async_nats::jetstream::stream::RetentionPolicy;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    nats::{Nats, STREAM, servers, subject},
    node::Node,
};

const PROGRAM: &str = env!("CARGO_BIN_EXE_projection");
pub(crate) const OPERATOR: &str = "operator-token";
/// The token of the tenant `north`.
pub(crate) const TENANT: &str = "north-token";

pub(crate) struct Running {
    node: Node,
    _nats: Nats,
    _folder: TempDir,
}

impl Running {
    /// Publishes `events`, and starts a node on them. `None` where there is no server.
    pub(crate) async fn start(manifest: &Path, events: &[Value]) -> Option<Self> {
        let nats = Nats::start(servers().first()?);
        let context = nats.stream(RetentionPolicy::Limits).await;
        for event in events {
            let sent = context.publish(subject('x'), event.to_string().into());
            sent.await.unwrap().await.unwrap();
        }
        let folder = tempfile::tempdir().unwrap();
        let settings = json!({
            "nats_url": nats.url(),
            "stream": &*STREAM,
            "group": &*STREAM,
            "storage_path": folder.path().join("views"),
            "manifest": manifest,
            "multi_tenant": true,
            "query_tokens": {TENANT: "north", "south-token": "south"},
            "operator_token": OPERATOR,
        });
        Some(Self {
            node: Node::start(Path::new(PROGRAM), folder.path(), settings),
            _nats: nats,
            _folder: folder,
        })
    }

    /// Runs a command until its output has `wanted` in it.
    #[track_caller]
    pub(crate) fn until(&self, arguments: &[&str], wanted: &str) -> String {
        self.node.until(Path::new(PROGRAM), arguments, wanted)
    }

    /// Sends a request such as `GET /status`. Returns the status and the body.
    pub(crate) async fn send(&self, request: &str, token: &str, body: &Value) -> (u16, String) {
        let (method, path) = request.split_once(' ').unwrap();
        let url = format!("{}{path}", self.node.url());
        let mut request = node_http::client().request(method.parse().unwrap(), url);
        if !body.is_null() {
            request = request.json(body);
        }
        let response = request.bearer_auth(token).send().await.unwrap();
        (response.status().as_u16(), response.text().await.unwrap())
    }

    /// The response to the operator at `path`.
    pub(crate) async fn get(&self, path: &str) -> Value {
        let request = format!("GET {path}");
        let (status, body) = self.send(&request, OPERATOR, &Value::Null).await;
        assert_eq!(status, 200, "{path}: {body}");
        serde_json::from_str(&body).unwrap()
    }
}
