//! Errors of queries.

use axum::http::StatusCode;
use thiserror::Error;

use crate::{http::ApiError, storage::StorageError};

/// Why a query has no answer.
#[derive(Debug, Error)]
pub enum QueryError {
    /// The query is not valid.
    #[error("invalid query: {0}")]
    Malformed(String),
    /// The manifest has no such view type.
    #[error("unknown view {view:?}; expected one of {}", known.join(", "))]
    UnknownView {
        /// The requested type.
        view: String,
        /// The types of the manifest.
        known: Vec<String>,
    },
    /// The cursor is damaged, or belongs to another filter or sort.
    #[error("the cursor does not belong to this query; leave it out to start again")]
    Cursor,
    /// Sorting needs all views of the filter, and there are too many.
    #[error(
        "cannot sort: read {scanned} views and reached the limit; restrict $id with prefix, or raise query_rows_max or query_timeout"
    )]
    TooManyViews {
        /// How many views were read.
        scanned: u64,
    },
    /// The requested event is not in the views.
    #[error("the views are at event {checkpoint}, not at {min_seq}")]
    Behind {
        /// The requested sequence.
        min_seq: u64,
        /// The sequence of the views.
        checkpoint: u64,
    },
    /// This node does not have the views (any more).
    #[error("the views of {0} are not stored here; try again")]
    NotStored(String),
    /// Too many queries run at the same time.
    #[error("too many queries at the same time; try again later")]
    Busy,
    /// The store failed.
    #[error("cannot read the views")]
    Storage(#[from] StorageError),
}

impl From<QueryError> for ApiError {
    fn from(error: QueryError) -> Self {
        let (status, code) = match &error {
            QueryError::Malformed(_) => (StatusCode::BAD_REQUEST, "malformed"),
            QueryError::Cursor => (StatusCode::BAD_REQUEST, "cursor"),
            QueryError::UnknownView { .. } => (StatusCode::NOT_FOUND, "unknown_view"),
            QueryError::TooManyViews { .. } => (StatusCode::UNPROCESSABLE_ENTITY, "too_many_views"),
            QueryError::Busy => (StatusCode::TOO_MANY_REQUESTS, "busy"),
            QueryError::NotStored(_) => (StatusCode::SERVICE_UNAVAILABLE, "not_stored"),
            QueryError::Behind { .. } => (StatusCode::SERVICE_UNAVAILABLE, "behind"),
            QueryError::Storage(_) => (StatusCode::SERVICE_UNAVAILABLE, "storage"),
        };
        Self::new(status, code, readable::in_one_line(&error))
    }
}
