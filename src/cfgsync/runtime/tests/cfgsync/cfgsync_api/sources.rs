//! The server and the client of `cfgsync-core`.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use cfgsync_artifacts::{ArtifactFile, ArtifactSet};
use cfgsync_core::{
    BearerToken, CfgsyncClient, CfgsyncServerState, ClientError, ClientLimits, ConfigResolution,
    DynCfgsyncError, NodeArtifactsPayload, NodeConfigSource, NodeRegistration, NotReady,
    RegisterError, RegisterOutcome, RegistrationOverview, RegistrationStore, ServerLimits,
    StaticConfigSource, WaitState, build_cfgsync_router, serve_cfgsync,
};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    sync::{oneshot, watch},
    time::timeout,
};
use trellis_macros::async_trait;

use super::support::{SOON, loopback, node, serve, text, until_held};

fn static_state() -> CfgsyncServerState {
    let files = ArtifactSet::new([ArtifactFile::new("x", "1")]).unwrap();
    let source = StaticConfigSource::new([("a".to_owned(), NodeArtifactsPayload::new(files))]);
    CfgsyncServerState::new(Arc::new(source))
}

/// Is never ready, and panics for the node `panic`.
#[derive(Default)]
struct NeverReady(RegistrationStore);

#[async_trait]
impl NodeConfigSource for NeverReady {
    async fn register(&self, node: NodeRegistration) -> Result<RegisterOutcome, RegisterError> {
        self.0.register(node)
    }

    async fn resolve(&self, node: &NodeRegistration) -> Result<ConfigResolution, DynCfgsyncError> {
        assert!(node.identifier != "panic", "a defect");
        Ok(ConfigResolution::NotReady(NotReady::default()))
    }

    fn changes(&self) -> watch::Receiver<u64> {
        self.0.changes()
    }

    fn overview(&self) -> RegistrationOverview {
        self.0.overview(false, None, Vec::new())
    }
}

fn never_ready() -> CfgsyncServerState {
    CfgsyncServerState::new(Arc::new(NeverReady::default()))
}

fn waiting_request(url: &str) -> impl Future<Output = reqwest::Result<reqwest::Response>> + use<> {
    let request = node_http::client().post(format!("{url}/node"));
    request
        .header("prefer", "wait=60")
        .timeout(SOON)
        .json(&node("a"))
        .send()
}

#[tokio::test]
async fn the_router_works_below_a_path_of_another_server() {
    let token = BearerToken::new("sesame");
    let routes = build_cfgsync_router(static_state().with_bearer_token(token.clone()));
    let listener = loopback();
    let client = CfgsyncClient::new(format!("http://{}/cfg/", listener.local_addr().unwrap()));
    tokio::spawn(axum::serve(listener, axum::Router::new().nest("/cfg", routes)).into_future());
    let error = client.fetch_node_config(&node("a")).await;
    std::assert_matches!(error, Err(ClientError::Refused { status, .. }) if status == 401);
    let client = client.with_bearer_token(token);
    assert_eq!(
        text(&client.fetch_node_config(&node("a")).await.unwrap(), "x"),
        "1"
    );
}

#[tokio::test]
async fn each_refusal_has_a_code() {
    let limits = ServerLimits {
        body_bytes_max: 500,
        headers_bytes_max: 500,
        ..ServerLimits::default()
    };
    let url = serve(static_state().with_limits(limits));
    let http = node_http::client();
    let post = || http.post(format!("{url}/node"));
    for (request, status, code) in [
        (
            post().header("content-type", "application/json").body("{"),
            400,
            "malformed_json",
        ),
        (post().json(&node("b")), 404, "unknown_node"),
        (http.get(format!("{url}/other")), 404, "not_found"),
        (http.get(format!("{url}/node")), 405, "method_not_allowed"),
        (post().json(&node(&"a".repeat(600))), 413, "body_too_large"),
        (
            post().json(&node(&"a".repeat(300))),
            413,
            "identifier_too_large",
        ),
        (
            post().header("x", "a".repeat(600)),
            413,
            "headers_too_large",
        ),
        (post().body("{}"), 415, "unsupported_media_type"),
        (post().json(&json!({})), 422, "invalid_registration"),
        (post().json(&node("")), 422, "invalid_identifier"),
    ] {
        let response = request.send().await.unwrap();
        assert_eq!(response.status(), status, "{code}");
        assert_eq!(response.json::<Value>().await.unwrap()["code"], code);
    }
}

#[tokio::test]
async fn the_overview_of_a_source_has_no_metadata() {
    let url = serve(static_state());
    let a = node("a").with_metadata(&"hunter2").unwrap();
    CfgsyncClient::new(&url).register_node(&a).await.unwrap();
    let response = node_http::client()
        .get(format!("{url}/registrations"))
        .send()
        .await;
    let overview: Value = response.unwrap().json().await.unwrap();
    assert_eq!(overview["registered"][0]["ip"], "10.0.0.1");
    assert_eq!(overview["missing"], json!([]));
    assert!(!overview.to_string().contains("hunter2"));
}

#[tokio::test]
async fn a_shutdown_answers_waiting_requests() {
    let state = never_ready().with_limits(ServerLimits {
        held_max: 1,
        ..ServerLimits::default()
    });
    let listener = loopback();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let (stop, stopped) = oneshot::channel::<()>();
    let server = tokio::spawn(serve_cfgsync(listener, state.clone(), async {
        drop(stopped.await);
    }));
    let waiting = tokio::spawn(waiting_request(&url));
    until_held(&state, 1).await;
    let above_the_limit = waiting_request(&url).await.unwrap();
    assert_eq!(above_the_limit.status(), 425);
    assert!(!above_the_limit.headers().contains_key("preference-applied"));
    drop(stop);
    assert_eq!(waiting.await.unwrap().unwrap().status(), 425);
    timeout(SOON, server).await.unwrap().unwrap().unwrap();
}

#[tokio::test]
async fn a_stalled_body_gives_up_its_connection() {
    let limits = ServerLimits {
        connections_max: 1,
        read_within: Duration::from_millis(300),
        ..ServerLimits::default()
    };
    let url = serve(static_state().with_limits(limits));
    let started = std::time::Instant::now();
    let mut stalled = TcpStream::connect(url.trim_start_matches("http://"))
        .await
        .unwrap();
    let head = "POST /node HTTP/1.1\r\ncontent-type: application/json\r\ncontent-length: 9\r\n\r\n";
    stalled.write_all(head.as_bytes()).await.unwrap();
    CfgsyncClient::new(url)
        .fetch_node_config(&node("a"))
        .await
        .unwrap();
    assert!(
        started.elapsed() >= Duration::from_millis(300),
        "the second connection did not wait"
    );
    let mut response = String::new();
    timeout(SOON, stalled.read_to_string(&mut response))
        .await
        .unwrap()
        .unwrap();
    assert!(response.starts_with("HTTP/1.1 408"), "{response}");
}

#[tokio::test]
async fn a_wait_reports_its_states_and_ends_with_the_last() {
    let states = Arc::new(Mutex::new(Vec::new()));
    let client = CfgsyncClient::new(serve(never_ready())).with_progress({
        let states = Arc::clone(&states);
        move |progress| states.lock().unwrap().push(progress.state.clone())
    });
    let waited = client
        .wait_for_node_config(&node("panic"), Duration::from_secs(2))
        .await;
    let Err(ClientError::TimedOut { last, .. }) = waited else {
        panic!("{waited:?}");
    };
    std::assert_matches!(&last, WaitState::ServerError { message } if message.ends_with("panic: a defect"),
        "{last}");
    assert_eq!(*states.lock().unwrap(), [last]);
}

#[tokio::test]
async fn invalid_settings_of_a_client_fail_its_first_request() {
    let url = serve(static_state());
    let small = ClientLimits {
        body_bytes_max: 5,
        ..ClientLimits::default()
    };
    for (client, reason) in [
        (
            CfgsyncClient::new("localhost:4400"),
            "does not start with http://",
        ),
        (
            CfgsyncClient::new(format!("{url}/other").replace("//", "//qa:hunter2@")),
            "answered 404",
        ),
        (CfgsyncClient::new("http://qa:hunter2@"), "invalid URL"),
        (
            CfgsyncClient::new(&url).with_bearer_token("hunter2\n"),
            "a header cannot have",
        ),
        (
            CfgsyncClient::new(&url).with_limits(small),
            "larger than 5 bytes",
        ),
    ] {
        let error = client
            .wait_for_node_config(&node("a"), SOON)
            .await
            .unwrap_err();
        assert!(readable::in_one_line(&error).contains(reason), "{error}");
        assert!(!format!("{client:?} {error:?}").contains("hunter2"));
    }
}

#[tokio::test]
async fn a_response_without_a_schema_version_is_no_payload() {
    let listener = loopback();
    let client = CfgsyncClient::new(format!("http://{}", listener.local_addr().unwrap()));
    let router = axum::Router::new().fallback(r#"{"files": []}"#);
    tokio::spawn(axum::serve(listener, router).into_future());
    let error = client.fetch_node_config(&node("a")).await.unwrap_err();
    let reason = "not a cfgsync response: missing field `schema_version`";
    assert!(error.to_string().contains(reason), "{error}");
}

#[tokio::test]
async fn a_newer_payload_is_refused() {
    for body in [
        r#"{"schema_version": 2, "files": []}"#,
        r#"{"schema_version": 2}"#,
    ] {
        let listener = loopback();
        let client = CfgsyncClient::new(format!("http://{}", listener.local_addr().unwrap()));
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(body)).into_future());
        let error = client.wait_for_node_config(&node("a"), SOON).await;
        std::assert_matches!(error, Err(ClientError::Schema { version: 2, .. }));
    }
}
