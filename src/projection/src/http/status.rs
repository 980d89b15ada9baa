//! Status endpoints for orchestrators, Prometheus and browsers.

use axum::{
    Json, Router,
    extract::State,
    http::{StatusCode, header},
    response::{Html, IntoResponse},
    routing::get,
};

use super::Api;
use crate::{
    health::{COMMIT, Info, Report},
    metrics,
};

/// The page reads `/status` and `/info`.
const PAGE: &str = include_str!("page.html");

pub(super) fn routes() -> Router<Api> {
    Router::new()
        .route("/", get(async || Html(PAGE)))
        .route("/health", get(health))
        .route("/ready", get(ready))
        .route("/info", get(info))
        .route("/status", get(status))
        .route("/metrics", get(metrics))
}

fn code(is_right: bool) -> StatusCode {
    if is_right {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    }
}

async fn health(State(api): State<Api>) -> impl IntoResponse {
    let report = api.health.report();
    (code(report.healthy), Json(report))
}

async fn ready(State(api): State<Api>) -> impl IntoResponse {
    let report = api.health.report();
    (code(report.ready), Json(report))
}

async fn info(State(api): State<Api>) -> Json<Info> {
    let projections = api.node.manifest.projections().iter();
    let hashes = projections.map(|it| (it.table.view_type.to_string(), it.program.hash().into()));
    Json(Info {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        commit: COMMIT.to_owned(),
        stream: api.node.settings.stream.clone(),
        projections: hashes.collect(),
        token_file: api.token_file.as_deref().cloned(),
    })
}

async fn status(State(api): State<Api>) -> Json<Report> {
    Json(api.health.report())
}

async fn metrics(State(api): State<Api>) -> impl IntoResponse {
    let text = api.node.metrics.text(&api.health.report());
    ([(header::CONTENT_TYPE, metrics::CONTENT_TYPE)], text)
}
