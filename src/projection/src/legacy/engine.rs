//! `QueryEngine`: queries on one store, over [`read`].
//!
//! Its methods take and return the current types, such as `QueryLimits`, `NodeStatus` and `Answer`; fields are strings.
#![expect(deprecated, reason = "this module defines the deprecated items")]

use std::{sync::Arc, time::Duration};

use serde::Serialize;
use serde_json::{Value, json};
use tokio::{sync::watch, task::spawn_blocking, time::timeout};

use crate::{
    http::is_settled,
    manifest::ProjectionManifest,
    node::NodeStatus,
    query::{Answer, Query, QueryError, QueryLimits, Row, read},
    settings::Settings,
    shards::ShardSet,
    storage::ViewStore,
    types::{TenantId, ViewId},
};

/// Answers queries from a store that has all shards. Cheap to clone.
#[deprecated(note = "use `query::read`")]
#[derive(Clone)]
pub struct QueryEngine {
    manifest: ProjectionManifest,
    store: Arc<ViewStore>,
    limits: QueryLimits,
    status: Option<watch::Receiver<NodeStatus>>,
}

/// The key that signed cursors. It has no effect: a cursor is only a position among the views of the caller's tenant.
#[deprecated(note = "cursors are not signed")]
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct CursorKey;

impl CursorKey {
    /// The key of a secret.
    pub fn of_secret(_secret: &str) -> Self {
        Self
    }

    /// The key of a node.
    pub fn of(_settings: &Settings) -> Self {
        Self
    }

    /// The key of a process.
    pub fn random() -> Self {
        Self
    }
}

/// How recent the views of an answer must be.
#[deprecated(note = "use `Query::min_seq`")]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Consistency {
    /// The event that must be in the views.
    pub min_seq: Option<u64>,
    /// How long to wait for it; at most the timeout of the limits.
    pub within: Option<Duration>,
}

/// The answer for one view.
#[deprecated(note = "use `Answer`")]
#[derive(Debug, Clone, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Got {
    /// The view, if it exists.
    #[serde(flatten)]
    pub row: Option<Row>,
    /// The sequence up to which all events are in the views.
    pub checkpoint: u64,
}

impl QueryEngine {
    /// An engine for the projections of `manifest`.
    pub fn new(
        manifest: ProjectionManifest,
        store: Arc<ViewStore>,
        limits: QueryLimits,
        _key: CursorKey,
    ) -> Self {
        Self {
            manifest,
            store,
            limits,
            status: None,
        }
    }

    /// The same with the status of the node that writes the store, so that queries can wait for events.
    pub fn watching(
        manifest: ProjectionManifest,
        store: Arc<ViewStore>,
        limits: QueryLimits,
        key: CursorKey,
        status: watch::Receiver<NodeStatus>,
    ) -> Self {
        Self {
            status: Some(status),
            ..Self::new(manifest, store, limits, key)
        }
    }

    /// Answers `query` from the views of `tenant`, after waiting for its `min_seq`.
    pub async fn query(&self, tenant: &TenantId, query: &Query) -> Result<Answer, QueryError> {
        if let Some(mut status) = self.status.clone().filter(|_| query.min_seq > 0) {
            let settled = status.wait_for(|status| is_settled(status, ShardSet::ALL, query));
            // After a timeout, the read reports the checkpoint.
            let _ = timeout(query.budget.wait(self.limits), settled).await;
        }
        let (engine, tenant, query) = (self.clone(), tenant.clone(), query.clone());
        let reading = spawn_blocking(move || engine.query_now(&tenant, &query));
        reading.await.expect("reading does not panic")
    }

    /// Answers at once, on this thread.
    pub fn query_now(&self, tenant: &TenantId, query: &Query) -> Result<Answer, QueryError> {
        query.check_view(&self.manifest)?;
        read(&self.store, ShardSet::ALL, tenant, query, self.limits)
    }

    /// The view `id` of `tenant`, or only its `fields`.
    pub async fn get(
        &self,
        tenant: &TenantId,
        view: &str,
        id: &ViewId,
        fields: Option<Vec<String>>,
        consistency: &Consistency,
    ) -> Result<Got, QueryError> {
        let mut query =
            Query::read(&json!({"view": view, "filter": {"$id": id}, "fields": fields}))?;
        query.min_seq = consistency.min_seq.unwrap_or(0);
        query.budget.wait = consistency.within;
        let mut answer = self.query(tenant, &query).await?;
        Ok(Got {
            row: answer.rows.pop(),
            checkpoint: answer.checkpoint,
        })
    }
}

impl Query {
    /// Reads a query from JSON.
    #[deprecated(note = "use `Query::read`")]
    pub fn from_json(bytes: &[u8]) -> Result<Self, QueryError> {
        let value = serde_json::from_slice(bytes);
        Self::read(&value.map_err(|error| QueryError::Malformed(error.to_string()))?)
    }

    /// Reads a query from a value.
    #[deprecated(note = "use `Query::read`")]
    pub fn from_value(value: &Value) -> Result<Self, QueryError> {
        Self::read(value)
    }
}
