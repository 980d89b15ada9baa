//! Applications that decide readiness and make files, served over HTTP.

use std::{
    fs,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use cfgsync_adapter::{
    CachedSnapshotMaterializer, DeploymentAdapter, DeploymentMaterializer, DynCfgsyncError,
    Expected, MaterializingConfigSource, NodeArtifacts, NodeArtifactsCatalog,
    NodeArtifactsMaterializer, RegistrationSnapshot, RegistrationSnapshotMaterializer,
    SnapshotConfigSource, TypedRegistration,
};
use cfgsync_artifacts::{ArtifactFile, ArtifactSet};
use cfgsync_core::{
    CfgsyncClient, CfgsyncServerState, ClientError, ConfigStatus, NodeRegistration,
};
use cfgsync_runtime::{
    ArtifactOutputMap, fetch_and_write_artifacts, register_and_fetch_artifacts,
    serve_snapshot_cfgsync,
};
use serde::{Deserialize, Serialize};
use tokio::{task::JoinSet, time::timeout};

use super::support::{SOON, client_of, loopback, node, serve, text, until_held};

/// Ready when a node named `seed` has registered. Each node but `omitted` gets the address of the seed.
struct NeedsSeed;

impl RegistrationSnapshotMaterializer for NeedsSeed {
    fn materialize_snapshot(
        &self,
        registrations: &RegistrationSnapshot,
    ) -> Result<Option<NodeArtifactsCatalog>, DynCfgsyncError> {
        let Some(seed) = registrations.get("seed") else {
            return Ok(None);
        };
        let nodes = registrations
            .iter()
            .filter(|node| node.identifier != "omitted");
        let nodes = nodes.map(|node| NodeArtifacts {
            identifier: node.identifier.clone(),
            files: vec![ArtifactFile::new(
                "/config.yaml",
                format!("seed: {}", seed.ip),
            )],
        });
        let shared = [ArtifactFile::new("size", registrations.len().to_string())];
        Ok(Some(
            NodeArtifactsCatalog::new(nodes.collect()).with_shared_files(shared),
        ))
    }
}

fn cached(materializer: impl RegistrationSnapshotMaterializer) -> Arc<SnapshotConfigSource> {
    Arc::new(SnapshotConfigSource::new(CachedSnapshotMaterializer::new(
        materializer,
    )))
}

#[tokio::test]
async fn the_helpers_serve_fetch_and_write() {
    let port = loopback().local_addr().unwrap().port();
    tokio::spawn(serve_snapshot_cfgsync(port, NeedsSeed));
    let url = format!("http://127.0.0.1:{port}");
    let folder = tempfile::tempdir().unwrap();
    let (config, size) = (
        folder.path().join("a/config.yaml"),
        folder.path().join("size"),
    );
    let outputs = ArtifactOutputMap::new()
        .route("/config.yaml", &config)
        .route("size", &size);
    let (a, seed) = (node("a"), node("seed"));
    let both = async {
        tokio::join!(
            fetch_and_write_artifacts(&a, &url, &outputs),
            register_and_fetch_artifacts(&seed, &url)
        )
    };
    let (written, fetched) = timeout(SOON, both).await.unwrap();
    assert_eq!(written.unwrap(), [config.clone(), size.clone()]);
    assert_eq!(fetched.unwrap().len(), 2);
    assert_eq!(fs::read_to_string(config).unwrap(), "seed: 10.0.0.1");
    assert_eq!(fs::read_to_string(size).unwrap(), "2");
}

#[tokio::test]
async fn the_materializer_decides_between_not_ready_ready_and_missing() {
    let client = client_of(cached(NeedsSeed));
    let status = async |name| client.fetch_node_config_status(&node(name)).await.unwrap();
    std::assert_matches!(status("a").await, ConfigStatus::Missing { .. });
    client.register_node(&node("a")).await.unwrap();
    let message = "not ready: 1 registered".to_owned();
    assert_eq!(status("a").await, ConfigStatus::NotReady { message });
    client.register_node(&node("seed")).await.unwrap();
    let payload = client.fetch_node_config(&node("a")).await.unwrap();
    assert_eq!(text(&payload, "/config.yaml"), "seed: 10.0.0.1");
    client.register_node(&node("omitted")).await.unwrap();
    std::assert_matches!(status("omitted").await, ConfigStatus::Missing { .. });
    let error = client.wait_for_node_config(&node("omitted"), SOON).await;
    std::assert_matches!(error, Err(ClientError::UnknownNode { .. }));
}

/// Counts the calls of a materializer.
struct Counted<M>(M, AtomicUsize);

impl<M> Counted<M> {
    fn new(materializer: M) -> Arc<Self> {
        Arc::new(Self(materializer, AtomicUsize::new(0)))
    }

    fn calls(&self) -> usize {
        self.1.load(Ordering::Relaxed)
    }
}

impl RegistrationSnapshotMaterializer for Counted<NeedsSeed> {
    fn materialize_snapshot(
        &self,
        registrations: &RegistrationSnapshot,
    ) -> Result<Option<NodeArtifactsCatalog>, DynCfgsyncError> {
        self.1.fetch_add(1, Ordering::Relaxed);
        self.0.materialize_snapshot(registrations)
    }
}

#[tokio::test]
async fn one_catalog_serves_all_requests_until_a_registration_changes() {
    let materializer = Counted::new(NeedsSeed);
    let client = client_of(cached(Arc::clone(&materializer)));
    let nodes = ["seed", "a", "b", "c"].map(node);
    for node in &nodes {
        client.register_node(node).await.unwrap();
    }
    let mut requests = JoinSet::new();
    for node in nodes.clone().into_iter().cycle().take(40) {
        let client = client.clone();
        requests.spawn(async move { client.fetch_node_config(&node).await.unwrap() });
    }
    assert!(
        requests
            .join_all()
            .await
            .iter()
            .all(|payload| text(payload, "size") == "4")
    );
    assert_eq!(materializer.calls(), 1);

    let moved = NodeRegistration::new("seed", [10, 0, 0, 9].into());
    client.register_node(&moved).await.unwrap();
    let payload = client.fetch_node_config(&nodes[1]).await.unwrap();
    assert_eq!(text(&payload, "/config.yaml"), "seed: 10.0.0.9");
    assert_eq!(materializer.calls(), 2);
}

/// `SOON` is shorter than the wait of a request, so only a wake-up passes.
#[tokio::test(flavor = "multi_thread")]
async fn a_registration_wakes_all_waiting_nodes() {
    let state = CfgsyncServerState::new(cached(NeedsSeed));
    let client = CfgsyncClient::new(serve(state.clone()));
    let mut waiting = JoinSet::new();
    for index in 0..120 {
        let (client, node) = (client.clone(), node(&format!("n{index}")));
        waiting.spawn(async move { client.wait_for_node_config(&node, SOON).await.unwrap() });
    }
    until_held(&state, 120).await;
    client.register_node(&node("seed")).await.unwrap();
    assert!(
        waiting
            .join_all()
            .await
            .iter()
            .all(|payload| text(payload, "size") == "121")
    );
    until_held(&state, 0).await;
}

/// Fails, then panics, then returns a conflict, then succeeds.
struct Unreliable(AtomicUsize);

impl RegistrationSnapshotMaterializer for Unreliable {
    fn materialize_snapshot(
        &self,
        registrations: &RegistrationSnapshot,
    ) -> Result<Option<NodeArtifactsCatalog>, DynCfgsyncError> {
        let catalog = NeedsSeed.materialize_snapshot(registrations)?;
        match self.0.fetch_add(1, Ordering::Relaxed) {
            0 => Err("no entropy".into()),
            1 => panic!("out of keys"),
            2 => Ok(catalog.map(|all| all.with_shared_files([ArtifactFile::new("size", "0")]))),
            _ => Ok(catalog),
        }
    }
}

#[tokio::test]
async fn failures_of_the_application_are_reported_and_not_cached() {
    let client = client_of(cached(Unreliable(AtomicUsize::new(0))));
    client.register_node(&node("seed")).await.unwrap();
    for reason in [
        "no entropy",
        "out of keys",
        "two artifacts have the path \"size\"",
    ] {
        let error = client.fetch_node_config(&node("seed")).await.unwrap_err();
        std::assert_matches!(error, ClientError::Refused { status, .. } if status == 500);
        assert!(error.to_string().contains(reason), "{error}");
    }
    client.fetch_node_config(&node("seed")).await.unwrap();
}

#[derive(Serialize, Deserialize)]
struct Port {
    port: u16,
}

struct Pair;

impl DeploymentAdapter for Pair {
    type Metadata = Port;

    fn expected(&self) -> Expected {
        Expected::nodes(["a", "b"])
    }

    fn artifacts(
        &self,
        node: &TypedRegistration<Port>,
        all: &[TypedRegistration<Port>],
    ) -> Result<Vec<ArtifactFile>, DynCfgsyncError> {
        let peer = all.iter().find(|peer| peer.identifier != node.identifier);
        let port = peer.ok_or("no peer")?.metadata.port;
        Ok(vec![ArtifactFile::new("peer", port.to_string())])
    }
}

#[tokio::test]
async fn a_deployment_adapter_gets_typed_metadata() {
    let client = client_of(cached(DeploymentMaterializer::new(Pair)));
    let with_port = |name, port| node(name).with_metadata(&Port { port }).unwrap();
    let a = with_port("a", 1);
    client.register_node(&a).await.unwrap();
    let error = async || client.fetch_node_config(&a).await.unwrap_err().to_string();
    assert!(error().await.ends_with("1 of 2 registered, missing b"));
    client.register_node(&node("b")).await.unwrap();
    assert!(error().await.contains("the metadata of \"b\""));
    client.register_node(&with_port("b", 2)).await.unwrap();
    assert_eq!(
        text(&client.fetch_node_config(&a).await.unwrap(), "peer"),
        "2"
    );
}

/// The seed is ready at once, and other nodes when it has registered.
struct SeedFirst;

impl NodeArtifactsMaterializer for SeedFirst {
    fn materialize(
        &self,
        node: &NodeRegistration,
        registrations: &RegistrationSnapshot,
    ) -> Result<Option<ArtifactSet>, DynCfgsyncError> {
        let files = ArtifactSet::new([ArtifactFile::new("id", node.identifier.clone())])?;
        Ok(registrations.contains("seed").then_some(files))
    }
}

impl NodeArtifactsMaterializer for Counted<SeedFirst> {
    fn materialize(
        &self,
        node: &NodeRegistration,
        registrations: &RegistrationSnapshot,
    ) -> Result<Option<ArtifactSet>, DynCfgsyncError> {
        self.1.fetch_add(1, Ordering::Relaxed);
        self.0.materialize(node, registrations)
    }
}

#[tokio::test]
async fn a_node_materializer_is_asked_again_after_a_registration() {
    let materializer = Counted::new(SeedFirst);
    let source = MaterializingConfigSource::new(Arc::clone(&materializer));
    let state = CfgsyncServerState::new(Arc::new(source));
    let client = CfgsyncClient::new(serve(state.clone()));
    let a = node("a");
    let (payload, ()) = tokio::join!(client.wait_for_node_config(&a, SOON), async {
        until_held(&state, 1).await;
        client.register_node(&node("seed")).await.unwrap();
    });
    assert_eq!(text(&payload.unwrap(), "id"), "a");
    client.fetch_node_config(&a).await.unwrap();
    assert_eq!(materializer.calls(), 2);
}
