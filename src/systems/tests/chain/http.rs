//! Credentials, time limits, and gateways of public nodes.

use std::{
    mem,
    os::fd::AsFd as _,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use axum::{
    Router,
    http::{HeaderMap, StatusCode, Uri, header},
    response::IntoResponse as _,
    routing::{MethodRouter, any},
};
use serde_json::json;
use tokio::net::TcpListener;
use trellis_chain::{
    SourceError, SourceErrorKind,
    http::{HttpAuth, HttpConfig, HttpConfigError},
};
use trellis_systems::bitcoin::rpc::BitcoinRpc;

const ANSWER: &str = r#"{"id":0,"result":"here","error":null}"#;

async fn serve(answer: MethodRouter) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    // A rate limit stays with its address after its test, so no later server may get this port.
    mem::forget(listener.as_fd().try_clone_to_owned().unwrap());
    let router = Router::new().fallback(answer);
    tokio::spawn(async { axum::serve(listener, router).await });
    url
}

fn config(url: &str, auth: HttpAuth) -> HttpConfig {
    HttpConfig::new("PEER", url.parse().unwrap(), auth)
}

async fn ask(config: HttpConfig) -> Result<String, SourceError> {
    let rpc = BitcoinRpc::new(config).unwrap();
    rpc.call("getbestblockhash", json!([])).await
}

#[tokio::test]
async fn credentials_are_sent_and_never_shown() {
    let url = serve(any(async |headers: HeaderMap| {
        let sent = headers.get(header::AUTHORIZATION);
        match sent.map(|sent| sent.to_str().unwrap()) {
            // user:hidden
            Some("Basic dXNlcjpoaWRkZW4=" | "Bearer hidden") => ANSWER.into_response(),
            _ => StatusCode::UNAUTHORIZED.into_response(),
        }
    }))
    .await;
    let basic = |password: &str| HttpAuth::Basic {
        user: "user".to_owned(),
        password: password.to_owned(),
    };

    for auth in [basic("hidden"), HttpAuth::Bearer("hidden".to_owned())] {
        assert_eq!(ask(config(&url, auth)).await.unwrap(), "here");
    }
    for auth in [HttpAuth::None, basic("wrong")] {
        let error = ask(config(&url, auth)).await.unwrap_err();
        std::assert_matches!(error.kind, SourceErrorKind::Unauthorised { status: 401 });
        assert!(!format!("{error} {error:?}").contains("wrong"));
    }
    for (url, expected) in [
        (
            "http://me:hidden@127.0.0.1",
            HttpConfigError::CredentialInUrl,
        ),
        (
            "ftp://127.0.0.1",
            HttpConfigError::Scheme {
                scheme: "ftp".to_owned(),
            },
        ),
    ] {
        let error = BitcoinRpc::new(config(url, HttpAuth::None)).unwrap_err();
        assert_eq!(error, expected);
    }
}

#[tokio::test]
async fn calls_to_unreachable_and_hanging_nodes_end() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let mut silent = config(&url, HttpAuth::None);
    silent.within = Duration::from_millis(50);
    let error = ask(silent.clone()).await.unwrap_err();
    std::assert_matches!(error.kind, SourceErrorKind::TimedOut { within } if within == silent.within);

    drop(listener);
    let error = ask(config(&url, HttpAuth::None)).await.unwrap_err();
    assert!(
        error
            .to_string()
            .contains("getbestblockhash: connection failed"),
        "{error}"
    );
    assert!(!error.is_answer());
}

#[tokio::test]
async fn redirects_to_the_same_host_are_followed_and_keys_are_not_shown() {
    let url = serve(any(async |uri: Uri| match uri.to_string().as_str() {
        "/rpc/" | "/v2/KEY/?apikey=KEY" => ANSWER.into_response(),
        "/rpc" => (
            StatusCode::PERMANENT_REDIRECT,
            [(header::LOCATION, "/rpc/")],
        )
            .into_response(),
        _ => (StatusCode::FOUND, [(header::LOCATION, "/v2/KEY")]).into_response(),
    }))
    .await;
    for path in ["/rpc/", "/rpc", "/v2/KEY/?apikey=KEY"] {
        let answer = ask(config(&format!("{url}{path}"), HttpAuth::None)).await;
        assert_eq!(answer.unwrap(), "here", "{path}");
    }
    let error = ask(config(&url, HttpAuth::None))
        .await
        .unwrap_err()
        .to_string();
    assert!(
        error.contains(&format!("redirected to {url}/v2/*** (HTTP 302)")),
        "{error}"
    );
}

#[tokio::test]
async fn a_rate_limit_applies_to_all_clients() {
    let asked = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&asked);
    let url = serve(any(async move || {
        count.fetch_add(1, Ordering::Relaxed);
        (StatusCode::TOO_MANY_REQUESTS, [(header::RETRY_AFTER, "60")])
    }))
    .await;
    for _ in 0..3 {
        let error = ask(config(&url, HttpAuth::None)).await.unwrap_err();
        assert!(
            error
                .to_string()
                .contains("the peer limits the rate of requests"),
            "{error}"
        );
    }
    assert_eq!(asked.load(Ordering::Relaxed), 1);
}
