//! Gateways in front of nodes: compression, redirects and errors.

use axum::{
    Router,
    body::Bytes,
    http::{HeaderMap, Method, StatusCode, header},
    response::{IntoResponse as _, Response},
    routing::any,
};
use node_http::{BodyError, HttpError, body, client};
use tokio::net::TcpListener;

const ANSWER: &str = r#"{"chain":"regtest"}"#;
/// `ANSWER`, compressed.
const GZIPPED: &[u8] = &[
    31, 139, 8, 0, 0, 0, 0, 0, 2, 3, 171, 86, 74, 206, 72, 204, 204, 83, 178, 82, 42, 74, 77, 47,
    73, 45, 46, 81, 170, 5, 0, 72, 135, 232, 8, 19, 0, 0, 0,
];

async fn serve(router: Router) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move { axum::serve(listener, router).await });
    format!("http://{address}")
}

fn encoded(encoding: &'static str) -> Response {
    ([(header::CONTENT_ENCODING, encoding)], GZIPPED).into_response()
}

#[tokio::test]
async fn gzip_is_decompressed_and_other_compression_is_an_error() {
    let router = Router::new()
        .route("/gzip", any(async || encoded("gzip")))
        .route("/br", any(async || encoded("br")));
    let node = serve(router).await;
    let answer = |path: &str| client().get(format!("{node}{path}")).send();

    let read = body(answer("/gzip").await.unwrap(), 100).await.unwrap();
    assert_eq!(read, ANSWER.as_bytes());
    let error = body(answer("/br").await.unwrap(), 100).await.unwrap_err();
    std::assert_matches!(&error, BodyError::Compressed { encoding } if encoding == "br");
    // The limit applies to the decompressed body.
    let error = body(answer("/gzip").await.unwrap(), 10).await.unwrap_err();
    std::assert_matches!(error, BodyError::TooLarge { bytes_max: 10 });
}

#[tokio::test]
async fn a_redirect_must_keep_the_request_and_the_host() {
    let elsewhere = serve(Router::new().route("/", any(async || "elsewhere"))).await;
    let redirect = |status: u16, to: String| {
        any(async move || {
            let status = StatusCode::from_u16(status).unwrap();
            (status, [(header::LOCATION, to.clone())])
        })
    };
    let echo = async |method: Method, headers: HeaderMap, body: Bytes| {
        let token = headers[header::AUTHORIZATION].to_str().unwrap().to_owned();
        format!("{method} {token} {}", String::from_utf8_lossy(&body))
    };
    let router = Router::new()
        .route("/rpc", redirect(308, "/rpc/".to_owned()))
        .route("/rpc/", any(echo))
        .route("/moved", redirect(301, "/rpc/".to_owned()))
        .route("/away", redirect(307, elsewhere))
        .route("/round", redirect(307, "/round".to_owned()));
    let node = serve(router).await;
    let post = |path: &str| {
        let request = client().post(format!("{node}{path}"));
        request.bearer_auth("token").body("question").send()
    };

    let answer = post("/rpc").await.unwrap().text().await.unwrap();
    assert_eq!(answer, "POST Bearer token question");
    for (path, status) in [("/moved", 301), ("/away", 307), ("/round", 307)] {
        assert_eq!(post(path).await.unwrap().status().as_u16(), status);
    }
}

#[tokio::test]
async fn errors_show_no_address() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/MY-KEY", listener.local_addr().unwrap());
    drop(listener);
    let error = HttpError::from(client().get(url).send().await.unwrap_err());
    let shown = readable::in_one_line(&error);
    assert!(shown.contains("Connection refused"), "{shown}");
    assert!(
        !shown.contains("MY-KEY") && !shown.contains("127.0.0.1"),
        "{shown}"
    );
}
