//! Settings, manifests, programs, command lines and requests of release 9009a13, against the current program.

mod files;
mod session;
#[cfg(feature = "wasm")]
mod wasm;

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Output},
    time::{Duration, Instant},
};

use async_nats::jetstream::stream::RetentionPolicy;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    nats::{Nats, STREAM, servers, subject},
    node::{Node, WITHIN},
};

const PROGRAM: &str = env!("CARGO_BIN_EXE_projection");
const OPERATOR: &str = "operator-token";

fn sample(name: &str) -> PathBuf {
    let samples = "../../tests/released/9009a13/projection";
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join(samples)
        .join(name)
}

fn read(name: &str) -> String {
    fs::read_to_string(sample(name)).unwrap()
}

/// The program in the folder of the samples, without inherited variables.
fn projection(line: &str) -> Command {
    let mut command = Command::new(PROGRAM);
    command.env_clear().current_dir(sample(""));
    command.args(line.split_whitespace());
    command
}

#[track_caller]
fn assert_fails(output: &Output, wanted: &str) {
    let message = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success(), "{output:?}");
    assert!(message.contains(wanted), "no {wanted:?} in {message}");
}

/// Repeats `check` until it passes, or fails with its last error.
async fn eventually(mut check: impl AsyncFnMut() -> Result<(), String>) {
    let deadline = Instant::now() + WITHIN;
    while let Err(error) = check().await {
        assert!(Instant::now() < deadline, "{error}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// A server whose stream has `events`, one a line.
async fn server_with(events: &str) -> Option<Nats> {
    let nats = Nats::start(servers().first()?);
    let context = nats.stream(RetentionPolicy::Limits).await;
    for line in events.lines() {
        let event: Value = serde_json::from_str(line).unwrap();
        let subject = subject(format!("0.{}", event["tenant_id"].as_str().unwrap()));
        let sent = context.publish(subject, line.to_owned().into());
        sent.await.unwrap().await.unwrap();
    }
    Some(nats)
}

/// A node with sample settings, and its server.
struct Running {
    node: Node,
    _nats: Nats,
    folder: TempDir,
}

impl Running {
    /// Returns when all events are in the views of `view_type`.
    async fn start(file: &str, changes: Value, events: &str, view_type: &str) -> Option<Self> {
        let nats = server_with(events).await?;
        let folder = tempfile::tempdir().unwrap();
        let mut settings: Value = serde_saphyr::from_str(&read(file)).unwrap();
        settings["nats_url"] = nats.url().into();
        settings["stream"] = STREAM.as_str().into();
        settings["group"] = STREAM.as_str().into();
        settings["storage_path"] = json!(folder.path().join("views"));
        settings["manifest"] = json!(sample("manifest.yaml"));
        for (key, value) in changes.as_object().unwrap() {
            settings[key] = value.clone();
        }
        let running = Self {
            node: Node::start(Path::new(PROGRAM), folder.path(), settings),
            _nats: nats,
            folder,
        };
        let query = json!({"view": view_type, "min_seq": events.lines().count()});
        eventually(async || {
            let answer = running.send("POST /v1/query", "north-token", &query).await;
            (answer.0 == 200).then_some(()).ok_or(answer.1)
        })
        .await;
        Some(running)
    }

    /// The node of the recorded session.
    async fn recorded() -> Option<Self> {
        Self::start("node.yaml", json!({}), &read("events.ndjson"), "account").await
    }

    /// Runs a command line, which finds the node by its settings or by `$URL`.
    fn run(&self, line: &str) -> Output {
        let url = self.node.url();
        let mut command = projection(&line.replace("$URL", url));
        command.env("PROJECTION_HTTP_LISTEN", url.trim_start_matches("http://"));
        command.output().unwrap()
    }

    /// Sends a request such as `GET /status`. Returns the status and the body.
    async fn send(&self, request: &str, token: &str, body: &Value) -> (u16, String) {
        let (method, path) = request.split_once(' ').unwrap();
        let url = format!("{}{path}", self.node.url());
        let mut request = node_http::client().request(method.parse().unwrap(), url);
        if !body.is_null() {
            request = request.json(body);
        }
        let response = request.bearer_auth(token).send().await.unwrap();
        (response.status().as_u16(), response.text().await.unwrap())
    }

    async fn get(&self, path: &str) -> Value {
        let request = format!("GET {path}");
        let (status, body) = self.send(&request, OPERATOR, &Value::Null).await;
        assert_eq!(status, 200, "{path}: {body}");
        serde_json::from_str(&body).unwrap()
    }
}
