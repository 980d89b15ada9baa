//! The operator endpoints. Any node answers for the whole cluster.

use std::collections::BTreeMap;

use axum::{
    Json, Router,
    extract::{Path, Request, State},
    http::{HeaderMap, Method},
    middleware::{self, Next},
    response::Response,
    routing::{get, post},
};
use futures::future::try_join_all;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::task::spawn_blocking;

use super::{
    Api, ApiError,
    peers::{Forwarded, forwarded_shards},
};
use crate::{
    decisions::{Decision, ViewPlan},
    node::{Member, Verified},
    quarantine::Record,
    shards::ShardSet,
    types::ViewType,
};

/// An event that is not in the views.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quarantined {
    /// The sequence of the event.
    pub sequence: u64,
    /// Its quarantine record.
    pub record: Record,
}

pub(super) fn routes(api: &Api) -> Router<Api> {
    let decisions = Router::new()
        .route("/v1/decisions", post(decide))
        .route_layer(middleware::from_fn_with_state(api.clone(), guard_decision));
    Router::new()
        .route("/v1/nodes", get(nodes))
        .route("/v1/projections", get(projections))
        .route("/v1/quarantine/{view_type}", get(quarantine))
        .route("/v1/verify/{view_type}", post(verify))
        .route_layer(middleware::from_fn_with_state(api.clone(), guard))
        .merge(decisions)
}

async fn guard_decision(
    State(api): State<Api>,
    request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    api.access.decider(request.headers())?;
    Ok(next.run(request).await)
}

async fn guard(State(api): State<Api>, request: Request, next: Next) -> Result<Response, ApiError> {
    api.access.operator(request.headers())?;
    Ok(next.run(request).await)
}

async fn nodes(State(api): State<Api>) -> Json<Vec<Member>> {
    Json(api.node.members().borrow().values().cloned().collect())
}

async fn projections(State(api): State<Api>) -> Json<BTreeMap<ViewType, ViewPlan>> {
    let plans = api.node.plans().into_iter();
    Json(plans.map(|(name, (plan, _))| (name, plan)).collect())
}

async fn decide(
    State(api): State<Api>,
    Json(decision): Json<Decision>,
) -> Result<Json<ViewPlan>, ApiError> {
    Ok(Json(api.node.decide(decision).await?))
}

async fn quarantine(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(view_type): Path<ViewType>,
) -> Result<Json<Vec<Quarantined>>, ApiError> {
    let node = api.node.clone();
    let of = view_type.clone();
    let reading = spawn_blocking(move || {
        node.read_store(|snapshot| match snapshot.served(&of)? {
            Some(table) => snapshot.records(&table),
            None => Ok(Vec::new()),
        })
    });
    let records = reading.await.expect("reading does not panic");
    let records = records.map_err(|error| ApiError::unavailable(error.to_string()))?;
    let here = records.into_iter().map(|(key, record)| Quarantined {
        sequence: key.sequence,
        record,
    });
    let path = format!("/v1/quarantine/{view_type}");
    let there: Vec<Vec<_>> = api.forward_to_peers(&headers, Method::GET, &path).await?;
    // Copies of a view have the same records.
    let mut all = BTreeMap::new();
    for event in there.into_iter().flatten().chain(here) {
        let Record { tenant, view, .. } = &event.record;
        all.insert((event.sequence, tenant.clone(), view.clone()), event);
    }
    Ok(Json(all.into_values().collect()))
}

async fn verify(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(view_type): Path<ViewType>,
) -> Result<Json<Vec<Verified>>, ApiError> {
    let path = format!("/v1/verify/{view_type}");
    let here = async { Ok(api.node.verify(&view_type).await?) };
    let there = api.forward_to_peers(&headers, Method::POST, &path);
    let (here, there): (_, Vec<Vec<_>>) = tokio::try_join!(here, there)?;
    let all = std::iter::once(here).chain(there.into_iter().flatten());
    Ok(Json(all.collect()))
}

impl Api {
    /// The answers of all other nodes; none for a forwarded request.
    async fn forward_to_peers<T: DeserializeOwned>(
        &self,
        headers: &HeaderMap,
        method: Method,
        path: &str,
    ) -> Result<Vec<T>, ApiError> {
        if forwarded_shards(headers).is_some() {
            return Ok(Vec::new());
        }
        // Only reads have a timeout: a verification replays the whole stream.
        let timeout = (method == Method::GET).then(|| self.peer_timeout());
        let request = Forwarded {
            method,
            path,
            headers,
            body: None,
            timeout,
        };
        let peers = self.node.peers();
        let forward = |peer| self.forward(peer, ShardSet::ALL, &request);
        try_join_all(peers.iter().map(forward)).await
    }
}
