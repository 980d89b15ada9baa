//! The stub: a stand-in for an outside service. It responds as it is told, and keeps what it has received.
//!
//! Steps use the paths below `/_stub`, which are not counted as requests.

mod record;

use std::{
    collections::BTreeMap,
    env,
    io::{Write as _, stderr, stdout},
    path::Path,
    process::ExitCode,
    sync::Arc,
    time::Duration,
};

use axum::{
    Json, Router,
    body::{Body, Bytes},
    extract::{DefaultBodyLimit, Query, State},
    http::{HeaderMap, Method, StatusCode, Uri},
    response::{IntoResponse as _, Response},
    routing::{get, put},
};
use serde::Deserialize;
use serde_json::json;
use tokio::{net::TcpListener, sync::watch};
use trellis_apps::{AppFile, FileApp, RECEIVED_HEADERS};
use trellis_bootstrap::DynError;
use trellis_clock::{sleep, timeout};
use trellis_sessions::ScenarioApp;

use self::record::{Entry, Received, Record, Rule};
use crate::node_program;

const BODY_BYTES_MAX: usize = 16 << 20;

type Shared = State<Arc<watch::Sender<Record>>>;

pub(crate) fn bind(file: &FileApp) -> ScenarioApp {
    let mut file = AppFile::clone(file.file());
    file.program = Some(node_program::program());
    FileApp::new(file).into()
}

/// Runs a stub with the arguments `ADDRESS FOLDER`.
pub(crate) fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let ended = match &arguments[..] {
        [address, folder] => run(address, folder.as_ref()),
        _ => Err("expected the arguments ADDRESS FOLDER".into()),
    };
    ended.map_or_else(
        |error| {
            let _ = writeln!(stderr(), "error: {error}");
            ExitCode::FAILURE
        },
        |()| ExitCode::SUCCESS,
    )
}

fn run(address: &str, folder: &Path) -> Result<(), DynError> {
    let record = Arc::new(watch::Sender::new(Record::open(folder)?));
    let router = Router::new()
        .route("/_stub", get(async || "stub").delete(clear))
        .route("/_stub/responses", put(add_rule))
        .route("/_stub/requests", get(requests).delete(forget_requests))
        .route("/_stub/scenario", put(begin).delete(end))
        .route("/_stub/recent", get(recent))
        .fallback(respond)
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .with_state(record);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    Ok(runtime.block_on(async { axum::serve(TcpListener::bind(address).await?, router).await })?)
}

/// A stub that cannot keep its record would miscount, so it ends.
fn enter(record: &watch::Sender<Record>, entry: Entry) {
    record.send_modify(|record| {
        if let Err(error) = record.add(entry) {
            let _ = writeln!(stderr(), "error: cannot keep the record: {error}");
            std::process::exit(1);
        }
    });
}

async fn clear(State(record): Shared) {
    enter(&record, Entry::Clear);
}

async fn begin(State(record): Shared) {
    enter(&record, Entry::Begin);
}

async fn end(State(record): Shared) {
    enter(&record, Entry::End);
}

async fn forget_requests(State(record): Shared) {
    let rules = record.borrow().own_rules().to_vec();
    let entries = [Entry::End, Entry::Clear].into_iter();
    for entry in entries.chain(rules.into_iter().map(Entry::Rule)) {
        enter(&record, entry);
    }
}

async fn add_rule(State(record): Shared, Json(rule): Json<Rule>) -> Response {
    if let Err(error) = response_of(&rule) {
        return (StatusCode::BAD_REQUEST, error.to_string()).into_response();
    }
    enter(&record, Entry::Rule(rule));
    StatusCode::NO_CONTENT.into_response()
}

#[derive(Deserialize)]
struct Question {
    /// A method and a path; all requests without it.
    like: Option<String>,
    /// The response waits until there are so many, or the time is over.
    #[serde(default)]
    until: usize,
    #[serde(default)]
    within_ms: u64,
}

/// The last matching request and the `count` of those.
async fn requests(State(record): Shared, Query(question): Query<Question>) -> Response {
    let like = question.like.as_deref();
    let mut changes = record.subscribe();
    let enough = changes.wait_for(|it| it.matching(like).count() >= question.until);
    drop(timeout(Duration::from_millis(question.within_ms), enough).await);
    let record = record.borrow();
    let (headers, mut answer) = match record.matching(like).last() {
        Some(last) => last.report(),
        None => (String::new(), json!({})),
    };
    answer["count"] = record.matching(like).count().into();
    ([(RECEIVED_HEADERS, headers)], Json(answer)).into_response()
}

async fn recent(State(record): Shared) -> Json<Vec<String>> {
    Json(record.borrow().recent())
}

async fn respond(
    State(record): Shared,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let received = Received::new(&method, &uri, &headers, &body);
    let rule = record.borrow().rule_for(&received).cloned();
    let rule = rule.unwrap_or_else(|| Rule {
        like: String::new(),
        status: 200,
        headers: BTreeMap::from([("content-type".to_owned(), "application/json".to_owned())]),
        body: "{}".to_owned(),
        after_ms: 0,
    });
    let _ = writeln!(stdout(), "{method} {}: {}", uri.path(), rule.status);
    enter(&record, Entry::Request(received));
    sleep(Duration::from_millis(rule.after_ms)).await;
    response_of(&rule).expect("the rule has been checked")
}

fn response_of(rule: &Rule) -> Result<Response, axum::http::Error> {
    let mut response = Response::builder().status(rule.status);
    for (name, value) in &rule.headers {
        response = response.header(name, value.as_bytes());
    }
    response.body(Body::from(rule.body.clone()))
}
