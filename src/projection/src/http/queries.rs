//! Queries: `POST /v1/query` and `GET /v1/views/{type}/{id}`, answered by the nodes that have the views.

use std::sync::Arc;

use axum::{
    Json, Router,
    body::Bytes,
    extract::{Path, Query as Parameters, State},
    http::{HeaderMap, Method},
    routing::{get, post},
};
use futures::future::{OptionFuture, join_all};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::{task::spawn_blocking, time::timeout};

use super::{
    Api, ApiError,
    peers::{Forwarded, forwarded_shards},
};
use crate::{
    node::{NodeStatus, Role},
    query::{Answer, Query, QueryError, QueryLimits, Row, read},
    shards::ShardSet,
    types::TenantId,
};

const QUERY: &str = "/v1/query";

pub(super) fn routes() -> Router<Api> {
    Router::new()
        .route(QUERY, post(query))
        .route("/v1/views/{view}/{id}", get(view))
}

async fn query(
    State(api): State<Api>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Json<Answer>, ApiError> {
    // Authenticate first, so that errors reveal nothing.
    let tenant = api.access.tenant(&headers)?;
    let body =
        serde_json::from_slice(&body).map_err(|error| QueryError::Malformed(error.to_string()))?;
    api.answer(&headers, tenant, body).await.map(Json)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ViewParameters {
    #[serde(default)]
    fields: String,
    #[serde(default)]
    min_seq: u64,
}

async fn view(
    State(api): State<Api>,
    headers: HeaderMap,
    Path((view, id)): Path<(String, String)>,
    Parameters(parameters): Parameters<ViewParameters>,
) -> Result<Json<Row>, ApiError> {
    let tenant = api.access.tenant(&headers)?;
    let fields = parameters.fields.split(',');
    let fields: Vec<_> = fields.filter(|field| !field.is_empty()).collect();
    let query = json!({
        "view": view,
        "filter": {"$id": id},
        "fields": fields,
        "min_seq": parameters.min_seq,
    });
    let answer = api.answer(&headers, tenant, query).await?;
    let checkpoint = answer.checkpoint;
    let row = answer.rows.into_iter().next();
    row.map(Json).ok_or_else(|| {
        ApiError::not_found(format!(
            "no view {id:?} of type {view} at event {checkpoint}"
        ))
    })
}

impl Api {
    async fn answer(
        &self,
        headers: &HeaderMap,
        tenant: TenantId,
        mut body: Value,
    ) -> Result<Answer, ApiError> {
        let query = Query::read(&body)?;
        query.check_view(&self.node.manifest)?;
        if let Some(shards) = forwarded_shards(headers) {
            return self.read(shards, &tenant, &query).await;
        }
        // Rows are merged by sort fields that the answer may omit.
        body["fields"] = json!([]);
        let answers = self.gather(headers, &tenant, &body).await?;
        Ok(Answer::merged(&query, answers)?)
    }

    /// Collects one answer for each shard. The shards of an unreachable node are read from another copy.
    async fn gather(
        &self,
        headers: &HeaderMap,
        tenant: &TenantId,
        body: &Value,
    ) -> Result<Vec<Answer>, ApiError> {
        let query = Query::read(body)?;
        let request = Forwarded {
            method: Method::POST,
            path: QUERY,
            headers,
            body: Some(body),
            timeout: Some(self.peer_timeout()),
        };
        let mut wanted = query.shards(tenant);
        let (mut answers, mut unreachable, mut failure) = (Vec::new(), Vec::new(), None);
        while !wanted.is_empty() {
            let mut route = self.node.route(&query.view_type(), &unreachable);
            let (missing, view) = (route.missing & wanted, &query.view);
            if !missing.is_empty() {
                let message = format!("no node has {missing} shards of {view} ready; try again");
                return Err(failure.unwrap_or_else(|| ApiError::unavailable(message)));
            }
            route
                .there
                .retain(|(_, shards)| !(*shards & wanted).is_empty());
            let there = route.there.iter();
            let there = there.map(|(peer, shards)| self.forward(peer, *shards & wanted, &request));
            let here = Some(route.here & wanted).filter(|shards| !shards.is_empty());
            let here = OptionFuture::from(here.map(|shards| self.read(shards, tenant, &query)));
            let (here, there) = tokio::join!(here, join_all(there));
            answers.extend(here.transpose()?);
            wanted = wanted - route.here;
            for ((peer, shards), answer) in route.there.into_iter().zip(there) {
                match answer {
                    Ok(answer) => {
                        answers.push(answer);
                        wanted = wanted - shards;
                    }
                    Err(error) if error.is_unavailable() => {
                        unreachable.push(peer);
                        failure = Some(error);
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(answers)
    }

    /// Answers from this node alone, as soon as the event that the query needs is in the views.
    async fn read(
        &self,
        shards: ShardSet,
        tenant: &TenantId,
        query: &Query,
    ) -> Result<Answer, ApiError> {
        let limits = QueryLimits {
            rows_max: self.node.settings.query_rows_max,
            timeout: self.node.settings.query_timeout,
        };
        if query.min_seq > 0 {
            let mut status = self.node.status();
            let settled = status.wait_for(|status| is_settled(status, shards, query));
            // After a timeout, the read reports the checkpoint.
            let _ = timeout(limits.timeout, settled).await;
        }
        let reader = Arc::clone(&self.readers).acquire_owned();
        let reader = timeout(limits.timeout, reader).await;
        let reader = reader.map_err(|_| QueryError::Busy)?;
        let reader = reader.expect("the semaphore is never closed");
        if let Some(reason) = self.node.failure() {
            // With this code, a node that has forwarded the query asks another copy.
            return Err(ApiError::unavailable(reason));
        }
        let (node, tenant, query) = (Arc::clone(&self.node), tenant.clone(), query.clone());
        // The permit is held until the read ends, even if the caller has gone.
        let reading = spawn_blocking(move || {
            let _reader = reader;
            let answer = read(&node.store(), shards, &tenant, &query, limits);
            if let Err(QueryError::Storage(error)) = &answer {
                node.fail_reading(error);
            }
            answer
        });
        Ok(reading.await.expect("reading does not panic")?)
    }
}

/// Whether the views have the event that the query needs, or will not get it.
fn is_settled(status: &NodeStatus, shards: ShardSet, query: &Query) -> bool {
    let view_type = query.view_type();
    let mut generations = status.generations.iter().filter(|of| {
        let is_queried = match query.generation() {
            Some(generation) => of.table.generation == generation,
            None => of.role == Role::Served,
        };
        is_queried && of.table.view_type == view_type && !(of.shards & shards).is_empty()
    });
    generations.all(|of| of.checkpoint >= query.min_seq || of.blocked.is_some())
}
