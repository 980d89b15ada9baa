//! The lists of the puppet, for transactions and as logs. A scenario can make it forget or double their values.

use std::{collections::HashMap, sync::Arc};

use axum::{
    Json, Router,
    extract::{Path, State},
    routing::post,
};
use serde_json::{Value, json};
use tokio::sync::Mutex;

type Lists = State<Arc<Mutex<HashMap<String, Vec<Value>>>>>;

pub(super) fn router() -> Router {
    Router::new()
        .route("/transaction", post(transact))
        .route("/logs/{log}/{value}", post(send).get(poll))
        .route("/forget", post(forget))
        .route("/double", post(double))
        .with_state(Arc::default())
}

async fn transact(State(lists): Lists, Json(ops): Json<Vec<Value>>) -> Json<Value> {
    let mut lists = lists.lock().await;
    let results = ops.iter().map(|op| {
        let list = lists.entry(op["key"].to_string()).or_default();
        list.extend(op.get("value").cloned());
        json!(list)
    });
    Json(results.collect())
}

/// The offsets count from 1.
async fn send(State(lists): Lists, Path((log, value)): Path<(String, String)>) -> Json<usize> {
    let mut lists = lists.lock().await;
    let list = lists.entry(log).or_default();
    list.push(value.into());
    Json(list.len())
}

async fn poll(State(lists): Lists, Path((log, after)): Path<(String, usize)>) -> Json<Value> {
    let mut lists = lists.lock().await;
    let messages = (1..).zip(&*lists.entry(log).or_default());
    Json(messages.skip(after).take(100).map(|it| json!(it)).collect())
}

async fn forget(State(lists): Lists) {
    lists.lock().await.clear();
}

async fn double(State(lists): Lists) {
    for list in lists.lock().await.values_mut() {
        list.extend(list.first().cloned());
    }
}
