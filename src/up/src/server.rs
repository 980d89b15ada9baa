//! The HTTP interface of a supervisor, on a Unix socket that only its user can open.

use std::{process, sync::Arc, time::Instant};

use axum::{
    Json, Router,
    extract::{Path, Query, State},
    http::{HeaderMap, StatusCode, header::USER_AGENT},
    routing::{get, post},
};
use serde::Deserialize;
use tokio::sync::{oneshot, watch};
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{Probe, Progress, in_one_line};
use trellis_domain::{
    AppName, CapabilitySet, ClusterName, NodeHandle, NodeKinds, NodeName, NodeState, Ownership,
};
use trellis_report::nodes_table;
use trellis_runtime::{Cluster, Fault as _, OperationError};

use crate::{
    Action, ActionReport, ClusterPart, ClusterStatus, NetworkAction, NodeStatus, Phase, Released,
    lending::{self, Lending},
};

/// The number of shown log lines of a node that ended by itself.
const LAST_LINES: usize = 5;
const LOG_LINES_MAX: usize = 10_000;
/// The number of shown links.
const LINKS_MAX: usize = 100;

/// The state of the handlers.
pub(crate) struct ClusterServer {
    pub(crate) name: ClusterName,
    pub(crate) spec: String,
    pub(crate) app: AppName,
    pub(crate) started_at: Instant,
    /// The cluster, once there is one.
    pub(crate) stage: watch::Sender<(Phase, Option<Cluster>)>,
    /// Set when the cluster has been ended.
    pub(crate) released: watch::Sender<Option<Released>>,
    /// Ends the cluster.
    pub(crate) end: CancellationToken,
    pub(crate) progress: Arc<dyn Progress>,
    pub(crate) lending: Arc<Lending>,
}

pub(crate) type Shared = State<Arc<ClusterServer>>;
pub(crate) type Refusal = (StatusCode, String);
/// A response, or the reason for a refusal.
pub(crate) type ApiResult<T> = Result<Json<T>, Refusal>;

pub(crate) fn router(server: Arc<ClusterServer>) -> Router {
    Router::new()
        .route("/status", get(status))
        .route("/nodes/{node}", post(act))
        .route("/nodes/{node}/log", get(log))
        .route("/nodes/{node}/probe", get(probe))
        .route("/parts", get(parts))
        .route("/network", post(network))
        .route("/down", post(down))
        .merge(lending::router())
        .with_state(server)
}

pub(crate) fn refuse(reason: impl ToString) -> Refusal {
    (StatusCode::CONFLICT, reason.to_string())
}

impl ClusterServer {
    /// The cluster, while it can be used.
    pub(crate) fn cluster(&self) -> Result<Cluster, Refusal> {
        match &*self.stage.borrow() {
            _ if self.end.is_cancelled() => Err(refuse(format!("{} is being ended", self.name))),
            (Phase::Running, Some(cluster)) => Ok(cluster.clone()),
            _ => Err(refuse(format!("{} is not ready yet", self.name))),
        }
    }

    /// The cluster that has `node`: that of the members, or that of a dependency.
    fn cluster_of(&self, node: &NodeName) -> Result<Cluster, Refusal> {
        let cluster = self.cluster()?;
        let found = cluster.of_node(node);
        found.node(node).map_err(|mut unknown| {
            unknown.known = cluster
                .all_nodes()
                .iter()
                .map(|it| it.name().clone())
                .collect();
            refuse(unknown)
        })?;
        Ok(found.clone())
    }

    /// Reports a request with the client that sent it.
    pub(crate) fn note_request(&self, headers: &HeaderMap, request: &str) {
        let client = headers.get(USER_AGENT);
        let client = client.and_then(|client| client.to_str().ok());
        let client = client.unwrap_or("unknown client");
        self.progress.note(&format!("{client}: {request}"));
    }
}

async fn status(State(server): Shared) -> Json<ClusterStatus> {
    let (phase, cluster) = server.stage.borrow().clone();
    let mut nodes = Vec::new();
    let mut table = String::new();
    if let Some(cluster) = &cluster {
        table = nodes_table(&cluster.all_nodes());
        nodes = part(cluster).await.nodes;
    }
    Json(ClusterStatus {
        name: server.name.clone(),
        phase,
        pid: process::id(),
        up_for_seconds: server.started_at.elapsed().as_secs(),
        spec: server.spec.clone(),
        app: server.app.clone(),
        nodes,
        table,
    })
}

async fn parts(State(server): Shared) -> ApiResult<Vec<ClusterPart>> {
    let cluster = server.cluster()?;
    let mut parts = Vec::new();
    for cluster in cluster.all_clusters() {
        parts.push(part(cluster).await);
    }
    Ok(Json(parts))
}

async fn part(cluster: &Cluster) -> ClusterPart {
    let mut nodes = Vec::new();
    let mut kinds = NodeKinds::new();
    for node in cluster.inventory().snapshot().nodes() {
        nodes.push(node_status(cluster, node).await);
        kinds.extend(node.kind.clone().map(|kind| (node.name().clone(), kind)));
    }
    let app = cluster.spec().app.clone();
    ClusterPart { app, nodes, kinds }
}

/// Why a node that answers is not ready; nothing if it is.
async fn probe(State(server): Shared, Path(node): Path<NodeName>) -> ApiResult<Option<String>> {
    let cluster = server.cluster_of(&node)?;
    let node = cluster.node(&node).map_err(refuse)?;
    if !node.state.is_running() {
        return Err(refuse(format!("{node} is {}", node.state)));
    }
    match cluster.app().probe(&node).await {
        Ok(Probe::Ready) => Ok(Json(None)),
        Ok(Probe::NotYet(seen)) => Ok(Json(Some(seen))),
        Err(error) => Err(refuse(in_one_line(&*error))),
    }
}

async fn node_status(cluster: &Cluster, node: &NodeHandle) -> NodeStatus {
    NodeStatus {
        name: node.name().clone(),
        ownership: node.ownership.to_string(),
        state: node.state.to_string(),
        is_running: node.state.is_running(),
        capabilities: match node.ownership {
            Ownership::Owned => node.capabilities,
            Ownership::Borrowed => CapabilitySet::NONE,
        },
        endpoints: node.endpoints.iter().cloned().collect(),
        instance: node.instance.clone(),
        incarnation: node.incarnation,
        log: last_lines(cluster, node).await,
    }
}

/// The last log lines of a node that ended by itself.
pub(crate) async fn last_lines(cluster: &Cluster, node: &NodeHandle) -> Vec<String> {
    if !matches!(node.state, NodeState::Exited(_)) {
        return Vec::new();
    }
    let tail = cluster.log_tail(node.name(), LAST_LINES).await;
    tail.map_or_default(|tail| tail.lines)
}

#[derive(Deserialize)]
struct LogQuery {
    lines: usize,
}

/// The file of a log, and its last lines.
async fn log(
    State(server): Shared,
    Path(node): Path<NodeName>,
    Query(query): Query<LogQuery>,
) -> ApiResult<(String, Vec<String>)> {
    let cluster = server.cluster_of(&node)?;
    let lines = query.lines.min(LOG_LINES_MAX);
    let tail = cluster.log_tail(&node, lines).await;
    let tail = tail.map_err(|error| refuse(in_one_line(&error)))?;
    Ok(Json((tail.source, tail.lines)))
}

async fn act(
    State(server): Shared,
    Path(node): Path<NodeName>,
    headers: HeaderMap,
    Json(action): Json<Action>,
) -> ApiResult<ActionReport> {
    let cluster = server.cluster_of(&node)?;
    let operation = action.operation();
    let changes = match &action {
        Action::Restart { with } if !with.is_empty() => format!(" with {with:?}"),
        _ => String::new(),
    };
    server.note_request(&headers, &format!("{operation} {node}{changes}"));
    let work = execute(cluster.clone(), node, action);
    complete(&server, &cluster, &operation.to_string(), work).await
}

async fn network(
    State(server): Shared,
    headers: HeaderMap,
    Json(action): Json<NetworkAction>,
) -> ApiResult<String> {
    let cluster = server.cluster()?;
    match &action {
        NetworkAction::Show => {}
        NetworkAction::Inject(fault) => server.note_request(&headers, &fault.to_string()),
        NetworkAction::Heal => server.note_request(&headers, "heal the network"),
    }
    let work = change_network(cluster.clone(), action);
    complete(&server, &cluster, "network", work).await
}

async fn change_network(cluster: Cluster, action: NetworkAction) -> Result<String, OperationError> {
    match action {
        NetworkAction::Show => {}
        NetworkAction::Inject(fault) => fault.inject(&cluster).await?,
        NetworkAction::Heal => cluster.links()?.heal_all().await?,
    }
    let described = cluster.links().ok().and_then(|it| it.describe(LINKS_MAX));
    Ok(described.unwrap_or_else(|| "network: no fault so far".to_owned()))
}

/// Runs `work` as a task of the cluster, so that it does not stop halfway when the client goes away.
async fn complete<T: Send + 'static>(
    server: &ClusterServer,
    cluster: &Cluster,
    name: &str,
    work: impl Future<Output = Result<T, OperationError>> + Send + 'static,
) -> ApiResult<T> {
    let (sender, result) = oneshot::channel();
    let lending = Arc::clone(&server.lending);
    let task = async move {
        let _operation = lending.operations.read().await;
        // The client may be gone.
        drop(sender.send(work.await));
    };
    cluster.tasks().spawn(name, task);
    match result.await {
        Ok(Ok(done)) => Ok(Json(done)),
        Ok(Err(error)) => {
            let reason = in_one_line(&error);
            server.progress.note(&reason);
            Err(refuse(reason))
        }
        Err(_) => Err(refuse(format!("{} is being ended", server.name))),
    }
}

async fn execute(
    cluster: Cluster,
    node: NodeName,
    action: Action,
) -> Result<ActionReport, OperationError> {
    let node = &node;
    let mut report = ActionReport::default();
    let mut started = |node: NodeHandle, verb: &str| {
        report.instance.clone_from(&node.instance);
        let instance = node.instance.as_deref().unwrap_or("unknown process");
        format!("{verb} ({instance}) and ready")
    };
    let result = match action {
        Action::Start => started(cluster.start(node).await?, "started"),
        Action::Restart { with } if with.is_empty() => {
            started(cluster.restart(node).await?, "restarted")
        }
        Action::Restart { with } => {
            let node = cluster.restart_with(node, &with).await?;
            started(node, "restarted with the new configuration")
        }
        Action::Stop => {
            let stop = cluster.stop(node).await?;
            (report.took, report.forced) = (stop.took, stop.forced);
            let verb = if stop.forced { "killed" } else { "stopped" };
            format!("{verb} after {:.1?}", stop.took)
        }
        Action::Kill => cluster.kill(node).await.map(|()| "killed".into())?,
        Action::Pause => cluster.pause(node).await.map(|()| "paused".into())?,
        Action::Resume => cluster.resume(node).await.map(|()| "resumed".into())?,
        Action::SaveData { label } => {
            cluster.data_copies().save_data(node, &label).await?;
            format!("saved as {label:?}")
        }
        Action::RestoreData { label, source } => {
            cluster
                .data_copies()
                .restore_data(node, &label, &source)
                .await?;
            format!("restored from {label:?}")
        }
    };
    report.message = format!("{node} {result}");
    Ok(report)
}

async fn down(State(server): Shared, headers: HeaderMap) -> Json<Released> {
    if !server.end.is_cancelled() {
        server.note_request(&headers, &format!("end {}", server.name));
        server.end.cancel();
    }
    let mut released = server.released.subscribe();
    let released = released.wait_for(Option::is_some).await;
    let released = released.expect("the supervisor owns the sender").clone();
    Json(released.unwrap_or_default())
}
