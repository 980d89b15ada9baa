//! `/verify`: one verification at a time, which runs in the background while its client polls.

use std::sync::Arc;

use axum::{
    Extension, Json, Router,
    extract::{Path, State},
    http::HeaderMap,
    routing::get,
};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::{Mutex, watch};
use tokio_util::task::AbortOnDropHandle;

use super::{conflict, served};
use crate::{
    http::{Api, ApiError, operations},
    node::Verified,
};

/// The last verification. It is cancelled when the server ends.
type Last = Arc<Mutex<Option<Verification>>>;

#[derive(Deserialize)]
struct Asked {
    projection: String,
    id: String,
}

struct Verification {
    asked: Asked,
    /// Null while it runs.
    outcome: watch::Receiver<Value>,
    _task: AbortOnDropHandle<()>,
}

impl Verification {
    fn shown(&self) -> Value {
        let Asked { projection, id } = &self.asked;
        let outcome = self.outcome.borrow().clone();
        json!({"projection": projection, "id": id, "progress": null, "outcome": outcome})
    }
}

pub(super) fn routes() -> Router<Api> {
    Router::new()
        .route("/verify", get(show).post(begin))
        .layer(Extension(Last::default()))
}

async fn show(Extension(last): Extension<Last>) -> Json<Option<Value>> {
    Json(last.lock().await.as_ref().map(Verification::shown))
}

async fn begin(
    State(api): State<Api>,
    Extension(last): Extension<Last>,
    headers: HeaderMap,
    Json(asked): Json<Asked>,
) -> Result<Json<Value>, ApiError> {
    let mut last = last.lock().await;
    if let Some(known) = &*last {
        if known.asked.id == asked.id {
            return Ok(Json(known.shown()));
        }
        if known.outcome.borrow().is_null() {
            let projection = &known.asked.projection;
            return Err(conflict(format!(
                "{projection} is being verified; wait for it"
            )));
        }
    }
    let view_type = served(&api, &asked.projection)?;
    let (ended, outcome) = watch::channel(Value::Null);
    let task = tokio::spawn(async move {
        let verified = operations::verify(State(api), headers, Path(view_type)).await;
        ended.send_replace(match verified {
            Ok(Json(nodes)) => json!({"verified": total(&nodes)}),
            Err(error) => json!({"failed": {"why": json!(error)["message"]}}),
        });
    });
    let begun = last.insert(Verification {
        asked,
        outcome,
        _task: AbortOnDropHandle::new(task),
    });
    Ok(Json(begun.shown()))
}

/// The sum over all nodes. No difference is excused, because a replay follows the decisions of operators.
fn total(nodes: &[Verified]) -> Value {
    let keys = nodes.iter().flat_map(|it| &it.differences);
    let differences = keys.map(|key| json!({"key": key, "quarantined": false}));
    // A node without shards reports 0.
    let checkpoints = nodes.iter().map(|it| it.checkpoint).filter(|at| *at > 0);
    json!({
        "generation": nodes.first().map(|it| it.table.to_string()),
        "floor": checkpoints.min().unwrap_or(0),
        "views": nodes.iter().map(|it| it.compared).sum::<u64>(),
        "different": nodes.iter().map(|it| it.different).sum::<u64>(),
        "excused": 0,
        "differences": differences.collect::<Vec<_>>(),
    })
}
