//! Clients and servers of both releases, from their recorded requests and responses.

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use axum::{
    Router,
    http::{HeaderMap, StatusCode, Uri},
};
use cfgsync_core::{CfgsyncClient, ClientError, ConfigStatus};
use serde::Deserialize;
use serde_json::{Value, json};

use super::support::{Program, SERVER, SOON, client_command, loopback, node, run, text};

#[derive(Clone, Deserialize)]
struct Exchange {
    request: Request,
    response: Response,
}

#[derive(Clone, Deserialize)]
struct Request {
    path: String,
    headers: BTreeMap<String, String>,
    body: String,
}

#[derive(Clone, Deserialize)]
struct Response {
    status: u16,
    headers: BTreeMap<String, String>,
    body: String,
}

fn sample(name: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    root.join("tests/released/9009a13/cfgsync").join(name)
}

fn exchanges(name: &str) -> Vec<Exchange> {
    let text = fs::read_to_string(sample(name)).unwrap();
    text.lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

fn header_map(headers: &BTreeMap<String, String>) -> HeaderMap {
    let parse = |(name, value): (&String, &String)| (name.parse().unwrap(), value.parse().unwrap());
    headers.iter().map(parse).collect()
}

async fn send(url: &str, request: &Request) -> reqwest::Response {
    let post = node_http::client().post(format!("{url}{}", request.path));
    let post = post
        .headers(header_map(&request.headers))
        .body(request.body.clone());
    post.timeout(SOON).send().await.unwrap()
}

/// Checks that the response has the recorded status, headers, error code and files.
async fn replay(url: String, Exchange { request, response }: Exchange) {
    let actual = send(&url, &request).await;
    assert_eq!(actual.status(), response.status, "{}", request.body);
    for (name, value) in &response.headers {
        assert_eq!(actual.headers()[name], value);
    }
    let json = |text: &str| serde_json::from_str(text).unwrap_or(Value::Null);
    let (actual, recorded) = (json(&actual.text().await.unwrap()), json(&response.body));
    for key in ["code", "schema_version", "files"] {
        assert_eq!(actual[key], recorded[key], "{key} for {}", request.body);
    }
    assert_eq!(
        actual["message"].is_string(),
        recorded["message"].is_string()
    );
}

#[tokio::test]
async fn clients_of_9009a13_get_the_recorded_responses() {
    // A bundle argument must not repeat a shared file.
    let folder = tempfile::tempdir().unwrap();
    let bundle = fs::read_to_string(sample("bundle.yaml")).unwrap();
    let own_copy = "      - path: genesis.json\n        content: \"{}\"\n";
    fs::write(
        folder.path().join("bundle.yaml"),
        bundle.replace(own_copy, ""),
    )
    .unwrap();
    let mut command = std::process::Command::new(SERVER);
    command
        .arg(folder.path().join("bundle.yaml"))
        .env("CFGSYNC_TOKEN", "sample-token");
    command.args(["--wait-for-all", "--listen", "127.0.0.1:0"]);

    for server in [
        Program::with_config(&sample("registration-server.yaml")),
        Program::start(&mut command),
    ] {
        let mut waiting = Vec::new();
        for exchange in exchanges("exchanges.ndjson") {
            if exchange.request.headers.contains_key("prefer") {
                waiting.push(tokio::spawn(replay(server.url.clone(), exchange)));
            } else {
                replay(server.url.clone(), exchange).await;
            }
        }
        assert_eq!(waiting.len(), 1);
        waiting.remove(0).await.unwrap();
    }
}

/// Clients of e283cb3 send only `POST /node`, which a server of 9009a13 refused.
#[tokio::test]
async fn a_request_of_an_e283cb3_client_registers_its_node() {
    let server = Program::with_config(&sample("registration-server.yaml"));
    let mut request = exchanges("unregistered.ndjson").remove(0).request;
    assert_eq!(send(&server.url, &request).await.status(), 425);
    request.body = request.body.replace("node-1", "node-2");
    assert_eq!(send(&server.url, &request).await.status(), 200);
}

/// Answers like the recorded server: 404 until the node registers, then 425, then its files.
fn recorded_server() -> String {
    let all = exchanges("exchanges.ndjson");
    let first = |status| {
        let mut of_node = all.iter().filter(|it| it.request.body.contains("node-1"));
        of_node
            .find(|it| it.response.status == status)
            .unwrap()
            .response
            .clone()
    };
    let (accepted, early, ready) = (first(202), first(425), first(200));
    let next = Arc::new(Mutex::new(
        exchanges("unregistered.ndjson").remove(0).response,
    ));
    let answer = async move |uri: Uri, _body: String| {
        let mut next = next.lock().unwrap();
        let response = match (uri.path(), next.status) {
            ("/register", 404) => {
                *next = early;
                accepted
            }
            ("/register", _) => accepted,
            (_, 425) => std::mem::replace(&mut *next, ready),
            _ => next.clone(),
        };
        let status = StatusCode::from_u16(response.status).unwrap();
        (status, header_map(&response.headers), response.body)
    };
    serve(Router::new().fallback(answer))
}

fn serve(router: Router) -> String {
    let listener = loopback();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, router).into_future());
    url
}

#[tokio::test(flavor = "multi_thread")]
async fn the_client_gets_its_files_from_a_server_of_9009a13() {
    let folder = tempfile::tempdir().unwrap();
    let errors = run(
        &mut client_command(&recorded_server(), "node-1", folder.path()),
        0,
    );
    assert!(
        errors.contains("1 of 2 registered, missing node-2"),
        "{errors}"
    );
    let key = folder.path().join("keys/node.key");
    assert_eq!(fs::read(&key).unwrap(), [0xff, 0, 1, 2]);
    assert_eq!(key.metadata().unwrap().permissions().mode() & 0o777, 0o600);
}

#[tokio::test]
async fn the_client_understands_errors_without_a_code() {
    let status = async |status: StatusCode| {
        let body = axum::Json(json!({"message": "text"}));
        let client = CfgsyncClient::new(serve(Router::new().fallback((status, body))));
        client.fetch_node_config_status(&node("a")).await
    };
    let message = || "text".to_owned();
    assert_eq!(
        status(StatusCode::TOO_EARLY).await.unwrap(),
        ConfigStatus::NotReady { message: message() }
    );
    assert_eq!(
        status(StatusCode::NOT_FOUND).await.unwrap(),
        ConfigStatus::Missing { message: message() }
    );
    let refused = status(StatusCode::UNAUTHORIZED).await;
    assert!(
        matches!(refused, Err(ClientError::Refused { status: 401, .. })),
        "{refused:?}"
    );
}

#[tokio::test]
async fn the_bundle_configuration_of_9009a13_is_served() {
    let server = Program::with_config(&sample("bundle-server.yaml"));
    let payload = CfgsyncClient::new(&server.url)
        .fetch_node_config(&node("node-2"))
        .await
        .unwrap();
    assert_eq!(
        (text(&payload, "node.yaml"), text(&payload, "genesis.json")),
        ("id: 2\n", "{}")
    );
}
