//! Routes of release 9009a13, as adapters of the operator endpoints. All of them need the operator's access.
//!
//! | Route | Difference |
//! | --- | --- |
//! | `/quarantine/...` | Only for the served generation; `retry` answers `applied: 0` |
//! | `GET /rebuild` | No `history` or `rejected`; `rate` is 0 and `seconds_to_go` null; no progress of old generations |
//! | `POST /rebuild` | 410 for `rebuild-in-place` and `rebuild-part`; a node remembers only its last `id` for each type, until it restarts |
//! | `/verify` | Only for the served generation; `progress` is null; a difference has no `stored` or `replayed`; every copy of a view is counted |
//! | `GET /v1/shards` | 64 shards; an owner has no `epoch` or `since_ms` |
//! | `/shards/{n}/...`, `/v1/shards/{n}/...` | 410; send the request without the shard to any node |
//!
//! `/status`, `/health`, `/ready` and `/info` have their current form.

mod quarantine;
mod rebuild;
mod verify;

use std::time::Duration;

use axum::{
    Json, Router,
    extract::State,
    http::StatusCode,
    routing::{any, get},
};
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::NO_SHARDS;
use crate::{
    decisions::{Decision, DecisionError, ViewPlan},
    http::{Api, ApiError},
    shards::ShardSet,
    types::{ViewTable, ViewType},
};

const POLL_INTERVAL: Duration = Duration::from_millis(20);
const SEEN_WITHIN: Duration = Duration::from_secs(5);

pub(crate) fn routes() -> Router<Api> {
    let removed = any(async || gone(NO_SHARDS));
    Router::new()
        .merge(quarantine::routes())
        .merge(rebuild::routes())
        .merge(verify::routes())
        .route("/v1/shards", get(shards))
        .route("/shards/{shard}", removed.clone())
        .route("/shards/{shard}/{*rest}", removed.clone())
        .route("/v1/shards/{shard}/{*rest}", removed)
}

/// Each shard with one node that serves all projections from it; this node if it does.
async fn shards(State(api): State<Api>) -> Json<Vec<Value>> {
    let plans = api.node.plans().into_iter();
    let plans = plans.filter(|(name, _)| api.node.manifest.find(name.as_str()).is_some());
    let served: Vec<_> = plans
        .map(|(name, (plan, _))| ViewTable::new(&name, plan.served).to_string())
        .collect();
    let (members, store) = (api.node.members().borrow().clone(), api.node.store());
    let state = api.health.report().state;
    // The state was written with a capital.
    let state = state[..1].to_uppercase() + &state[1..];
    let shards = ShardSet::ALL.iter().map(|shard| {
        let owners = members.iter().filter(|(_, member)| {
            let held = |table| member.holds.get(table);
            let has = |table| held(table).is_some_and(|held| held.complete.contains(shard));
            !served.is_empty() && served.iter().all(has)
        });
        let owner = owners.min_by_key(|(id, _)| *id != store.id());
        let here = owner.is_some_and(|(id, _)| id == store.id());
        let owner = owner.map(|(id, it)| json!({"id": id, "node": it.node, "address": it.address}));
        json!({"shard": shard, "owner": owner, "here": here, "state": here.then_some(&state)})
    });
    Json(shards.collect())
}

/// The type, generation and plan of a name such as `account` or `account@2`.
fn resolve(api: &Api, name: &str) -> Result<(ViewType, Option<u32>, ViewPlan), ApiError> {
    let numbered = name.rsplit_once('@');
    let numbered = numbered.and_then(|(name, number)| Some((name, Some(number.parse().ok()?))));
    let (view_type, generation) = numbered.unwrap_or((name, None));
    let projection = api.node.manifest.find(view_type);
    let projection =
        projection.ok_or_else(|| ApiError::not_found(format!("unknown projection {name}")))?;
    let view_type = projection.table.view_type.clone();
    let plan = api.node.plans().remove(&view_type);
    let (plan, _) = plan.ok_or(DecisionError::Late)?;
    Ok((view_type, generation, plan))
}

/// The type of `name`, which must not name a generation other than the served one.
fn served(api: &Api, name: &str) -> Result<ViewType, ApiError> {
    // Without a generation no plan is needed, so this works while NATS is unreachable.
    if let Some(projection) = api.node.manifest.find(name) {
        return Ok(projection.table.view_type.clone());
    }
    let (view_type, generation, plan) = resolve(api, name)?;
    if generation != Some(plan.served) {
        return Err(conflict(format!(
            "{name} is not served; use {view_type}, which is generation {}",
            plan.served
        )));
    }
    Ok(view_type)
}

/// Stores a decision, and waits until this node has the new plan, from which the next request is resolved.
async fn decide(api: &Api, decision: Decision) -> Result<ViewPlan, ApiError> {
    let view_type = decision.projection().clone();
    let revision = || {
        api.node
            .plans()
            .remove(&view_type)
            .map(|(_, revision)| revision)
    };
    let before = revision();
    let plan = api.node.decide(decision).await?;
    let seen = async {
        while revision() == before {
            sleep(POLL_INTERVAL).await;
        }
    };
    // The decision holds in either case.
    let _ = timeout(SEEN_WITHIN, seen).await;
    Ok(plan)
}

fn conflict(message: String) -> ApiError {
    ApiError::new(StatusCode::CONFLICT, "conflict", message)
}

fn gone(advice: &str) -> ApiError {
    ApiError::new(StatusCode::GONE, "gone", advice)
}
