//! The supervisor's side of a lease: one scenario at a time has the cluster, and its faults are undone afterwards.
//!
//! A lease lasts as long as the response that grants it, so it also ends when the scenario's process is killed.

use std::{collections::BTreeMap, convert::Infallible, fs, sync::Arc, time::Duration};

use axum::{Json, Router, body::Body, extract::State, http::HeaderMap, routing::post};
use futures::{StreamExt as _, stream};
use parking_lot::Mutex;
use tokio::{
    sync::{RwLock, oneshot},
    time::timeout,
};
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{DynError, LentNode, NetworkControl, Terms, in_one_line, log_file};
use trellis_domain::{NodeHandle, NodeName, NodeState, ReadinessPolicy};
use trellis_network::{Counters, NetworkState};
use trellis_runtime::{Cluster, OperationError};

use crate::server::{ApiResult, ClusterServer, Refusal, Shared, refuse};

/// The numbers of `sequence` that are left out after a scenario that has not said how many it used.
const SEQUENCE_GAP: u64 = 10_000_000;
/// How long the report of a node's end may take.
const REPORTED_WITHIN: Duration = Duration::from_secs(5);

type Restored = Result<(), String>;
/// The last number that the scenario has used, and where to say whether its changes are undone.
type Ending = (u64, oneshot::Sender<Restored>);

/// The leases of one cluster.
#[derive(Default)]
pub(crate) struct Lending {
    /// Held during a lease. It has the last number of `sequence` that may have been used.
    turn: tokio::sync::Mutex<u64>,
    /// Each operation reads it, so that those of a killed scenario end before its faults are undone.
    pub(crate) operations: RwLock<()>,
    /// Ends the current lease.
    end: Mutex<Option<oneshot::Sender<Ending>>>,
    /// The links, once the scenario has changed them.
    network: Mutex<Option<Arc<dyn NetworkControl>>>,
}

pub(crate) fn router() -> Router<Arc<ClusterServer>> {
    Router::new()
        .route("/lease", post(lend).get(has_network))
        .route("/lease/ended", post(ended))
        .route("/lease/network", post(apply).get(look_at_network))
        .route("/lease/end", post(end))
}

async fn has_network(State(server): Shared) -> ApiResult<bool> {
    Ok(Json(server.cluster()?.links().is_ok()))
}

/// Responds with a line that has the terms, and keeps the response open.
async fn lend(
    State(server): Shared,
    headers: HeaderMap,
    Json(may_change): Json<bool>,
) -> Result<Body, Refusal> {
    let cluster = server.cluster()?;
    server.note_request(&headers, "run a scenario");
    let (grant, granted) = oneshot::channel();
    let over = CancellationToken::new();
    let is_held = over.clone().drop_guard();
    let ending = refuse(format!("{} is being ended", server.name));
    let held = hold(server, cluster.clone(), may_change, grant, over.clone());
    cluster.tasks().spawn("lease", held);
    let terms = granted.await.map_err(|_| ending)?.map_err(refuse)?;
    let rest = async move {
        over.cancelled().await;
        drop(is_held);
        String::new()
    };
    let lines = stream::iter([terms + "\n"]).chain(stream::once(rest));
    Ok(Body::from_stream(lines.map(Ok::<_, Infallible>)))
}

/// The life of one lease. Both sides cancel `over` when they are gone.
async fn hold(
    server: Arc<ClusterServer>,
    cluster: Cluster,
    may_change: bool,
    grant: oneshot::Sender<Result<String, String>>,
    over: CancellationToken,
) {
    let _is_held = over.clone().drop_guard();
    let lending = &server.lending;
    let Some(mut sequence) = over.run_until_cancelled(lending.turn.lock()).await else {
        return;
    };
    // A node that the user has stopped or paused stays so.
    let mut wanted = cluster.all_nodes();
    wanted.retain(|it| may_change && !matches!(it.state, NodeState::Stopped | NodeState::Paused));
    let wanted: Vec<NodeName> = wanted.iter().map(|it| it.name().clone()).collect();
    let terms = prepare(&cluster, &wanted, may_change, *sequence).await;
    let (end, ended) = oneshot::channel();
    *lending.end.lock() = Some(end);
    let terms = terms.map_err(|error| in_one_line(&*error));
    let is_lent = terms.is_ok();
    // The scenario may be gone.
    let _ = grant.send(terms);
    if !is_lent {
        return;
    }
    let ended = over.run_until_cancelled(ended).await.and_then(Result::ok);
    let _no_operations = lending.operations.write().await;
    let network = lending.network.lock().take();
    let restored = async {
        if let Some(network) = network {
            network.apply(&NetworkState::default()).await?;
        }
        restore(&cluster, &wanted).await?;
        for part in in_order_of_start(&cluster) {
            if let Some(provisioning) = part.app().provisioning() {
                provisioning
                    .end_lease(&managed(part), part.spec().ready_within)
                    .await?;
            }
        }
        Ok::<_, DynError>(())
    };
    let restored = restored.await.map_err(|error| in_one_line(&*error));
    if let Err(error) = &restored {
        server
            .progress
            .note(&format!("cannot undo the faults of a scenario: {error}"));
    }
    match ended {
        Some((last, report)) => {
            *sequence = last.max(*sequence);
            let _ = report.send(restored);
        }
        None => *sequence += SEQUENCE_GAP,
    }
}

/// Restarts the nodes of an older build, runs `reset`, and returns the terms as JSON.
async fn prepare(
    cluster: &Cluster,
    wanted: &[NodeName],
    may_change: bool,
    sequence: u64,
) -> Result<String, DynError> {
    restore(cluster, wanted).await?;
    for part in in_order_of_start(cluster) {
        let within = part.spec().ready_within;
        if part.renew_programs(may_change).await? {
            part.await_ready(ReadinessPolicy::AllReady, within).await?;
        }
        if let Some(provisioning) = part.app().provisioning() {
            provisioning
                .reset(&managed(part), may_change, within)
                .await?;
        }
    }
    let mut nodes = BTreeMap::new();
    for part in cluster.all_clusters() {
        part.read_log_files().await;
        let provisioning = part.app().provisioning();
        for node in managed(part) {
            let log = std::path::absolute(log_file(part.logs_folder(), node.name()))?;
            let lent = LentNode {
                log_bytes: fs::metadata(&log)?.len(),
                log,
                state: provisioning
                    .as_ref()
                    .map_or_default(|it| it.lend(node.name())),
            };
            nodes.insert(node.name().clone(), lent);
        }
    }
    Ok(serde_json::to_string(&Terms {
        may_change,
        sequence,
        nodes,
    })?)
}

/// Resumes or starts each of the `wanted` nodes that does not run.
async fn restore(cluster: &Cluster, wanted: &[NodeName]) -> Result<(), DynError> {
    let mut has_changed = false;
    for part in in_order_of_start(cluster) {
        let nodes = part.inventory().snapshot();
        let idle = nodes
            .nodes()
            .filter(|it| it.is_managed() && !it.state.is_running());
        let mut idle: Vec<NodeName> = idle.map(|it| it.name().clone()).collect();
        idle.retain(|name| wanted.contains(name));
        has_changed |= !idle.is_empty();
        // All at once, since a node may need a quorum to become ready.
        part.on_all(&idle, revive).await?;
    }
    if has_changed {
        cluster
            .await_ready(ReadinessPolicy::AllReady, cluster.spec().ready_within)
            .await?;
    }
    Ok(())
}

async fn revive(cluster: Cluster, node: NodeName) -> Result<(), OperationError> {
    match cluster.node(&node)?.state {
        NodeState::Paused => cluster.resume(&node).await,
        _ => cluster.start(&node).await.map(drop),
    }
}

/// Its own running nodes.
fn managed(cluster: &Cluster) -> Vec<NodeHandle> {
    let mut nodes = cluster.running();
    nodes.retain(NodeHandle::is_managed);
    nodes
}

fn in_order_of_start(cluster: &Cluster) -> Vec<&Cluster> {
    cluster.dependencies().iter().chain([cluster]).collect()
}

async fn ended(
    State(server): Shared,
    Json(reads_files): Json<bool>,
) -> ApiResult<BTreeMap<NodeName, String>> {
    let cluster = server.cluster()?;
    let mut ended = BTreeMap::new();
    for part in in_order_of_start(&cluster) {
        if reads_files {
            part.read_log_files().await;
            let mut changes = part.inventory().watch();
            let is_reported =
                changes.wait_for(|nodes| nodes.running().all(|it| !part.is_ending(it.name())));
            drop(timeout(REPORTED_WITHIN, is_reported).await);
        }
        for node in part.inventory().snapshot().nodes() {
            if let NodeState::Exited(status) = &node.state {
                ended.insert(node.name().clone(), status.clone());
            }
        }
    }
    Ok(Json(ended))
}

fn network_of(server: &ClusterServer) -> Result<Arc<dyn NetworkControl>, Refusal> {
    let cluster = server.cluster()?;
    let network = cluster.links().ok().map(|it| it.control().clone());
    network.ok_or_else(|| refuse("it was started without --network-faults"))
}

async fn look_at_network(State(server): Shared) -> ApiResult<(Vec<NodeName>, Counters)> {
    let network = network_of(&server)?;
    let counters = network.counters().await.map_err(refuse)?;
    Ok(Json((network.nodes().await, counters)))
}

async fn apply(State(server): Shared, Json(state): Json<NetworkState>) -> ApiResult<()> {
    let lending = &server.lending;
    let _operation = lending.operations.read().await;
    let network = network_of(&server)?;
    let cluster = server.cluster()?;
    if cluster.links().is_ok_and(|it| !it.faults().is_empty()) {
        return Err(refuse(
            "it has a fault of `trellis network`, which this one would replace; heal that first",
        ));
    }
    *lending.network.lock() = Some(Arc::clone(&network));
    network.apply(&state).await.map(Json).map_err(refuse)
}

async fn end(State(server): Shared, Json(sequence): Json<u64>) -> ApiResult<()> {
    let (report, restored) = oneshot::channel();
    let end = server.lending.end.lock().take();
    // Without a lease, the report is dropped.
    let _ = end.map(|end| end.send((sequence, report)));
    let restored = restored.await.map_err(|_| refuse("its lease has ended"))?;
    restored.map(Json).map_err(refuse)
}
