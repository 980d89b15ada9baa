//! The puppet: a node whose values and log lines the scenario sets, and its client.

mod lists;

use std::{
    future::ready,
    io::{Read as _, Write as _},
    net::TcpStream,
    process::ExitCode,
    sync::Arc,
    time::{Duration, Instant},
};

use axum::{
    Json, Router,
    extract::{Path, State},
    routing::get,
};
use serde_json::{Value, json};
use tokio::{net::TcpListener, sync::Mutex};

/// How long `/slow` takes.
const SLOW: Duration = Duration::from_millis(300);

type Values = State<Arc<Mutex<Value>>>;

/// Runs the node until it is killed.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn serve(address: &str, name: &str) -> ExitCode {
    let values = json!({ "name": name, "role": "follower", "height": 5 });
    let began = Instant::now();
    let router = Router::new()
        .route("/state", get(state))
        .route("/set/{key}/{value}", get(set))
        .route("/log/{text}", get(log))
        .route("/metrics", get(metrics))
        .route("/clock", get(move || ready(clock(began))))
        .route("/slow", get(|| tokio::time::sleep(SLOW)))
        .with_state(Arc::new(Mutex::new(values)))
        .merge(lists::router());
    let listener = TcpListener::bind(address).await.expect("the port is free");
    axum::serve(listener, router).await.expect("it serves");
    ExitCode::SUCCESS
}

async fn state(State(values): Values) -> Json<Value> {
    Json(values.lock().await.clone())
}

async fn set(State(values): Values, Path((key, value)): Path<(String, String)>) {
    values.lock().await[key] = value.parse().unwrap_or(Value::String(value));
}

async fn log(Path(text): Path<String>) {
    println!("{text}");
}

async fn metrics(State(values): Values) -> String {
    format!("height {}\n", values.lock().await["height"])
}

fn clock(began: Instant) -> String {
    format!("{{\"ms\": {}}}", began.elapsed().as_millis())
}

/// Sends a request, and succeeds if its status is 200.
pub(crate) fn ask(address: &str, path: &str) -> ExitCode {
    let mut answer = String::new();
    let read = send(address, path).read_to_string(&mut answer);
    ExitCode::from(u8::from(read.is_err() || !answer.contains(" 200 OK")))
}

/// Sends a request without waiting for its answer. The kernel accepts it even if the node hangs.
pub(crate) fn tell(address: &str, path: &str) -> ExitCode {
    send(address, path);
    ExitCode::SUCCESS
}

fn send(address: &str, path: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).expect("the node listens");
    let request = format!("GET {path} HTTP/1.0\r\n\r\n");
    stream.write_all(request.as_bytes()).expect("it is short");
    stream
}
