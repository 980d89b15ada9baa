//! Benchmark: nodes that register and fetch their files, against a bare handler with the same bodies.
//!
//! Both servers get the same requests from the same clients, in turns, so that a busy machine slows both.
//! `cargo bench` measures 1,000 and 10,000 nodes; without its argument `--bench` there is one short pass.

use std::{
    convert::Infallible,
    error::Error,
    future::pending,
    net::Ipv4Addr,
    sync::Arc,
    time::{Duration, Instant},
};

use axum::{Router, body::Bytes, http::StatusCode, routing::post};
use cfgsync_adapter::{
    CachedSnapshotMaterializer, DeploymentAdapter, DeploymentMaterializer, Expected,
    SnapshotConfigSource, TypedRegistration,
};
use cfgsync_core::{ArtifactFile, CfgsyncServerState, Deployment, NodeRegistration, Nodes};
use cfgsync_runtime::serve_cfgsync;
use reqwest::Client;
use serde::de::IgnoredAny;
use serde_json::json;
use tokio::{net::TcpListener, task::JoinSet};

type Outcome<T = ()> = Result<T, Box<dyn Error + Send + Sync>>;

/// Each client has one connection and one request at a time.
const CLIENTS: usize = 64;
const FILE_BYTES: usize = 2_000;

#[tokio::main]
async fn main() -> Outcome {
    let is_full = std::env::args().any(|argument| argument == "--bench");
    let (counts, rounds): (&[usize], _) = if is_full {
        (&[1_000, 10_000], 11)
    } else {
        (&[10], 1)
    };
    println!(
        "server       nodes   cfgsync      bare   ratio (median of {rounds} rounds, goal >= 0.8)"
    );
    for server in [Server::Deployment, Server::Adapter] {
        for &count in counts {
            compare(server, count, rounds).await?;
        }
    }
    Ok(())
}

/// The ways in which an application provides files.
#[derive(Debug, Clone, Copy)]
enum Server {
    /// A `Deployment`, which makes the files for each request.
    Deployment,
    /// A `DeploymentAdapter` with the cache. The time includes its one materialization.
    Adapter,
}

async fn compare(server: Server, count: usize, rounds: usize) -> Outcome {
    let requests: Arc<[Bytes]> = (0..count).map(request).collect::<Result<_, _>>()?;
    let clients: Vec<Client> = (0..CLIENTS).map(|_| node_http::client()).collect();
    let bare = serve_bare().await?;
    let mut results = Vec::new();
    for round in 0..rounds {
        // A new server, so that every node registers for the first time.
        let cfgsync = serve(server, count).await?;
        for url in [&cfgsync, &bare] {
            connect(&clients, url).await?;
        }
        let measure = async |url: &str| register_and_fetch(&clients, url, &requests).await;
        let (cfgsync_time, bare_time) = if round % 2 == 0 {
            let cfgsync_time = measure(&cfgsync).await?;
            (cfgsync_time, measure(&bare).await?)
        } else {
            let bare_time = measure(&bare).await?;
            (measure(&cfgsync).await?, bare_time)
        };
        results.push((
            bare_time.as_secs_f64() / cfgsync_time.as_secs_f64(),
            cfgsync_time,
            bare_time,
        ));
    }
    results.sort_by(|a, b| a.0.total_cmp(&b.0));
    let (ratio, cfgsync_time, bare_time) = results[rounds / 2];
    let server = format!("{server:?}");
    println!("{server:<10}   {count:>5}   {cfgsync_time:>7.2?}   {bare_time:>7.2?}   {ratio:.2}");
    Ok(())
}

/// Opens the connection that each client keeps.
async fn connect(clients: &[Client], url: &str) -> Outcome {
    for client in clients {
        let response = client.get(format!("{url}/healthz")).send().await?;
        response.bytes().await?;
    }
    Ok(())
}

/// Registers all nodes, then fetches the files of all.
async fn register_and_fetch(
    clients: &[Client],
    url: &str,
    requests: &Arc<[Bytes]>,
) -> Outcome<Duration> {
    let started = Instant::now();
    for path in ["register", "node"] {
        let mut tasks = JoinSet::new();
        for (index, client) in clients.iter().enumerate() {
            let (client, requests) = (client.clone(), Arc::clone(requests));
            let url = format!("{url}/{path}");
            tasks.spawn(async move {
                for request in requests.iter().skip(index).step_by(CLIENTS) {
                    let request = client.post(&url).body(request.clone());
                    let request = request.header("content-type", "application/json");
                    let response = request.send().await?.error_for_status()?;
                    response.bytes().await?;
                }
                Outcome::Ok(())
            });
        }
        while let Some(done) = tasks.join_next().await {
            done??;
        }
    }
    Ok(started.elapsed())
}

/// A node's file depends on its registration.
struct Application {
    nodes: usize,
}

impl Deployment for Application {
    type Node = NodeRegistration;
    type Error = Infallible;

    fn expected(&self) -> usize {
        self.nodes
    }

    fn files(
        &self,
        node: &NodeRegistration,
        _: &Nodes<NodeRegistration>,
    ) -> Result<Vec<ArtifactFile>, Infallible> {
        Ok(vec![file(&node.identifier)])
    }
}

impl DeploymentAdapter for Application {
    type Metadata = IgnoredAny;

    fn expected(&self) -> Expected {
        Expected::Count(self.nodes)
    }

    fn artifacts(
        &self,
        node: &TypedRegistration<IgnoredAny>,
        _: &[TypedRegistration<IgnoredAny>],
    ) -> Outcome<Vec<ArtifactFile>> {
        Ok(vec![file(&node.identifier)])
    }
}

async fn serve(server: Server, nodes: usize) -> Outcome<String> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("http://{}", listener.local_addr()?);
    let application = Application { nodes };
    match server {
        Server::Deployment => tokio::spawn(serve_cfgsync(listener, application, None)),
        Server::Adapter => {
            let cache = CachedSnapshotMaterializer::new(DeploymentMaterializer::new(application));
            let state = CfgsyncServerState::new(Arc::new(SnapshotConfigSource::new(cache)));
            tokio::spawn(cfgsync_core::serve_cfgsync(listener, state, pending()))
        }
    };
    Ok(url)
}

/// Reads each request and sends a body that it has ready.
async fn serve_bare() -> Outcome<String> {
    let body = Bytes::from(json!({"schema_version": 1, "files": [file("node-00000")]}).to_string());
    let node = async move |_: Bytes| ([("content-type", "application/json")], body.clone());
    let router = Router::new()
        .route("/register", post(async |_: Bytes| StatusCode::ACCEPTED))
        .route("/node", post(node));
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("http://{}", listener.local_addr()?);
    tokio::spawn(async move { axum::serve(listener, router).await });
    Ok(url)
}

fn request(index: usize) -> Outcome<Bytes> {
    let [.., high, low] = index.to_be_bytes();
    let ip = Ipv4Addr::new(10, 0, high, low).into();
    let metadata = json!({"network_port": 3000, "api_port": 18080});
    let node = NodeRegistration::new(format!("node-{index:05}"), ip).with_metadata(&metadata)?;
    Ok(serde_json::to_vec(&node)?.into())
}

fn file(node: &str) -> ArtifactFile {
    let line = format!("id: {node}\n");
    ArtifactFile::new("node.yaml", line.repeat(FILE_BYTES / line.len()))
}
