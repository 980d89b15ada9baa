//! `/quarantine/...`: list, show, drop and retry.

use std::time::Duration;

use axum::{
    Json, Router,
    extract::{Path, Query, State},
    http::{HeaderMap, StatusCode},
    routing::{get, post},
};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::{POLL_INTERVAL, conflict, served};
use crate::{
    decisions::Decision,
    http::{Api, ApiError, Quarantined, operations},
    node::Role,
    quarantine::Fault,
    stream::BlockedReason,
    types::{ViewId, ViewType},
};

/// How long a drop waits until all nodes have followed it.
const DROPPED_WITHIN: Duration = Duration::from_secs(30);

pub(super) fn routes() -> Router<Api> {
    Router::new()
        .route("/quarantine/{projection}", get(list))
        .route("/quarantine/{projection}/retry", post(retry))
        .route(
            "/quarantine/{projection}/{sequence}",
            get(show).delete(drop_event),
        )
}

async fn events(
    api: &Api,
    headers: &HeaderMap,
    view_type: &ViewType,
) -> Result<Vec<Quarantined>, ApiError> {
    let (api, path) = (State(api.clone()), Path(view_type.clone()));
    Ok(operations::quarantine(api, headers.clone(), path).await?.0)
}

/// An event with `attempts`: one that waits was never tried, any other once.
fn listed(event: &Quarantined) -> Value {
    let mut listed = json!(event);
    listed["record"]["attempts"] = u8::from(event.record.fault != Fault::Waiting).into();
    listed
}

fn not_in_quarantine(sequence: u64) -> ApiError {
    ApiError::not_found(format!("event {sequence} is not in quarantine"))
}

async fn list(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(name): Path<String>,
) -> Result<Json<Vec<Value>>, ApiError> {
    let events = events(&api, &headers, &served(&api, &name)?).await?;
    Ok(Json(events.iter().map(listed).collect()))
}

async fn show(
    State(api): State<Api>,
    headers: HeaderMap,
    Path((name, sequence)): Path<(String, u64)>,
) -> Result<Json<Vec<Value>>, ApiError> {
    let mut events = events(&api, &headers, &served(&api, &name)?).await?;
    events.retain(|event| event.sequence == sequence);
    if events.is_empty() {
        return Err(not_in_quarantine(sequence));
    }
    Ok(Json(events.iter().map(listed).collect()))
}

/// Drops an event that failed, and answers when its record is gone.
async fn drop_event(
    State(api): State<Api>,
    headers: HeaderMap,
    Path((name, sequence)): Path<(String, u64)>,
) -> Result<StatusCode, ApiError> {
    let projection = served(&api, &name)?;
    // For each record of the event: whether it has failed, or only waits.
    let failed = async || -> Result<Vec<bool>, ApiError> {
        let events = events(&api, &headers, &projection).await?.into_iter();
        let events = events.filter(|event| event.sequence == sequence);
        Ok(events.map(|it| it.record.fault != Fault::Waiting).collect())
    };
    let records = failed().await?;
    if records.is_empty() && !has_halted(&api, &projection, sequence) {
        return Err(not_in_quarantine(sequence));
    }
    if records.contains(&false) {
        return Err(conflict(format!(
            "event {sequence} waits behind another event of its view, and only events that fail can be dropped; drop the first event of the view"
        )));
    }
    let decision = Decision::Drop {
        projection: projection.clone(),
        sequence,
    };
    api.node.decide(decision).await?;
    let deadline = Instant::now() + DROPPED_WITHIN;
    while failed().await?.contains(&true) || has_halted(&api, &projection, sequence) {
        if Instant::now() >= deadline {
            return Err(ApiError::unavailable(format!(
                "the drop of event {sequence} is stored, but not applied yet; see projection status"
            )));
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(StatusCode::NO_CONTENT)
}

fn has_halted(api: &Api, view_type: &ViewType, before: u64) -> bool {
    let status = api.node.status();
    let status = status.borrow();
    status.generations.iter().any(|it| {
        let is_served = it.role == Role::Served && it.table.view_type == *view_type;
        is_served
            && matches!(it.blocked, Some(BlockedReason::Poison { sequence, .. }) if sequence == before)
    })
}

#[derive(Deserialize)]
struct Retry {
    view: ViewId,
    #[serde(default)]
    tenant: String,
}

/// Reports the event that blocks a view. Nothing is left to apply: a drop applies the waiting events, and a failed event fails again in the same generation.
async fn retry(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(name): Path<String>,
    Query(Retry { view, tenant }): Query<Retry>,
) -> Result<Json<Value>, ApiError> {
    let tenant = match tenant.as_str() {
        "" => api.node.settings.default_tenant.as_str(),
        named => named,
    };
    let events = events(&api, &headers, &served(&api, &name)?).await?;
    let stuck = events.into_iter().find(|Quarantined { record, .. }| {
        record.view.as_ref() == Some(&view) && record.tenant.as_deref().unwrap_or("") == tenant
    });
    let stuck = stuck.map(|event| (event.sequence, event.record.reason));
    Ok(Json(json!({"applied": 0, "stuck": stuck})))
}
