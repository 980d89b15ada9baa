//! Requests to a real server, and real commands.

mod background;
mod bad_answers;

use std::{net::SocketAddr, path::Path};

use axum::{
    Json, Router,
    http::{
        HeaderMap, StatusCode, Uri,
        header::{CONTENT_TYPE, LOCATION},
    },
    routing::any,
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpListener,
};
use trellis_domain::{Endpoint, NodeInventory, NodeSighting, Origin};
use trellis_requests::ValueRef;
use trellis_requests::{json::Value, value};

use super::*;
use crate::node::application::FileApp;

const WITHIN: Duration = Duration::from_secs(30);
const FILE: &str = "image = 'i'\nports = { http = 80, metrics = 81 }";

/// The client of a node with a server on each of these ports.
async fn node(ports: impl IntoIterator<Item = (&str, Router)>) -> NodeClient {
    let mut addresses = Vec::new();
    for (port, router) in ports {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        addresses.push((port, listener.local_addr().unwrap()));
        tokio::spawn(async move { axum::serve(listener, router).await });
    }
    node_at(&addresses)
}

fn node_at(addresses: &[(&str, SocketAddr)]) -> NodeClient {
    node_of(FILE, addresses)
}

fn node_of(file: &str, addresses: &[(&str, SocketAddr)]) -> NodeClient {
    let urls = addresses
        .iter()
        .map(|(port, address)| (*port, format!("http://{address}")));
    node_with_urls(file, &urls.collect::<Vec<_>>())
}

fn node_with_urls(file: &str, urls: &[(&str, String)]) -> NodeClient {
    let listed_in = "test".to_owned();
    let mut sighting = NodeSighting::new("A".parse().unwrap(), Origin::External { listed_in });
    for (port, url) in urls {
        sighting
            .endpoints
            .insert(Endpoint::new(port.parse().unwrap(), url).unwrap());
    }
    let mut inventory = NodeInventory::default();
    inventory.merge([sighting]).unwrap();
    let app = FileApp::new(AppFile::parse(Path::new("app.toml"), file).unwrap());
    app.client(inventory.nodes().next().unwrap())
}

fn answering(status: u16, content_type: &'static str, body: impl Into<Vec<u8>>) -> Router {
    let status = StatusCode::from_u16(status).unwrap();
    Router::new().fallback((status, [(CONTENT_TYPE, content_type)], body.into()))
}

fn echo() -> Router {
    Router::new().fallback(async |uri: Uri, headers: HeaderMap, body: String| {
        let header = |name| headers.get(name).map(|it| it.to_str().unwrap().to_owned());
        let (note, length) = (header("note"), header("content-length"));
        Json(value!({"uri": uri.to_string(), "note": note, "length": length, "body": body}))
    })
}

async fn send(node: &NodeClient, request: &Request) -> Result<Answer, String> {
    let answer = node.send(request, &Variables::new(), WITHIN).await;
    answer.map_err(|error| readable::in_one_line(&error))
}

async fn get(router: Router, request: &str) -> Result<Answer, String> {
    let node = node([("http", router)]).await;
    send(&node, &Request::parse(request).unwrap()).await
}

#[tokio::test]
async fn an_inserted_value_arrives_unchanged_in_every_place() {
    let text = "it's \"{{ node.name }}\" | a+b&c/";
    let value = data::placeholder(&value!(text));
    let node = node([("http", echo())]).await;
    let body = data::without_comments(&format!(r#"["{{{{ node.name }}}} {{#1}}", "{value}"]"#));
    let request = Request::parse(&format!("PUT /{value}?v={value}")).unwrap();
    let request = request
        .with_body(body)
        .with_headers([("note".to_owned(), value.clone())].into());
    let seen = send(&node, &request).await.unwrap().value;
    let encoded = "it%27s%20%22%7B%7B%20node.name%20%7D%7D%22%20%7C%20a%2Bb%26c%2F";
    assert_eq!(seen["uri"], value!(format!("/{encoded}?v={encoded}")));
    assert_eq!(seen["note"], value!(text));
    let body: Value = serde_json::from_str(seen["body"].as_str().unwrap()).unwrap();
    assert_eq!(body, value!(["A {#1}", text]));
    assert_eq!(request.text(), format!("PUT /{text}?v={text}"));

    let command = Request::command(&format!("printf <%s> {value} '{value}' \"{value}\""));
    let output = send(&node, &command).await.unwrap().text;
    assert_eq!(output, format!("<{text}>").repeat(3));
}

#[tokio::test]
async fn a_method_that_expects_a_body_has_a_length() {
    for (method, length) in [
        ("POST", value!("0")),
        ("PUT", value!("0")),
        ("PATCH", value!("0")),
        ("GET", value!(null)),
    ] {
        let answer = get(echo(), &format!("{method} /")).await.unwrap();
        assert_eq!(answer.value["length"], length, "{method}");
    }
}

#[tokio::test]
async fn a_redirect_is_followed_unless_it_is_expected() {
    let moved = any(async || (StatusCode::PERMANENT_REDIRECT, [(LOCATION, "/b")]));
    let node = node([("http", echo().route("/a", moved))]).await;
    for (expected, was_redirected) in [(308, false), (200, true)] {
        let request = Request::parse("GET /a").unwrap().expecting(expected);
        let response = as_step(&node, &request).await.unwrap();
        assert_eq!(response.answer.status, expected);
        assert_eq!(response.was_redirected(), was_redirected);
    }
}

async fn as_step(node: &NodeClient, request: &Request) -> Result<response::Response, RequestError> {
    let (_, ending) = call::Call::new(
        node,
        request,
        &Variables::new(),
        &crate::Streams::default(),
        WITHIN,
    )?;
    ending.await
}

async fn repeat(node: &NodeClient, request: Request) -> Result<Answer, String> {
    let request = RepeatedRequest::new(node.clone(), request.into(), Arc::default());
    drop(request.send(WITHIN).await);
    let answer = async { request.send(WITHIN).await?.read(WITHIN).await };
    answer.await.map_err(|error| readable::in_one_line(&error))
}

#[tokio::test]
async fn a_repeated_request_is_rendered_and_redirected_like_any_other() {
    let to = |place| any(async move || (StatusCode::TEMPORARY_REDIRECT, [(LOCATION, place)]));
    let router = echo().route("/a", to("/b"));
    let node = node([("http", router.route("/away", to("http://127.0.0.1:1/")))]).await;
    for (text, expected) in [
        ("PUT /{{ node.name }}", 200),
        ("PUT /a", 200),
        ("PUT /a", 307),
        ("PUT /away", 200),
    ] {
        let request = Request::parse(text).unwrap().with_body("{{ node.name }}");
        let request = request.expecting(expected);
        let once = send(&node, &request).await.unwrap();
        let again = repeat(&node, request).await.unwrap();
        assert_eq!((again.status, again.text), (once.status, once.text));
    }
}

#[tokio::test]
async fn a_repeated_success_is_parsed_only_for_a_filter_but_must_not_be_broken() {
    for (body, text, expected) in [
        ("[1]", "GET /", Ok(value!(null))),
        ("[1]", "GET / | length", Ok(value!(1))),
        ("[1", "GET /", Err("not valid JSON")),
        ("[1]", "rpc height", Err("not an answer of JSON-RPC")),
    ] {
        let node = node([("http", answering(200, "application/json", body))]).await;
        let answer = repeat(&node, Request::parse(text).unwrap()).await;
        match expected {
            Ok(value) => assert_eq!(answer.unwrap().value, value),
            Err(part) => assert!(answer.unwrap_err().contains(part), "{text}"),
        }
    }
}

#[tokio::test]
async fn a_repeated_request_is_sent_again_only_if_it_met_a_closed_connection() {
    for is_kept in [true, false] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let node = node_at(&[("http", listener.local_addr().unwrap())]);
        let request = Request::parse("POST /").unwrap();
        let request = RepeatedRequest::new(node, request.into(), Arc::default());
        let served = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            assert!(stream.read(&mut [0; 1024]).await.unwrap() > 0);
            tokio::spawn(async move { axum::serve(listener, echo()).await });
            if is_kept {
                stream.write_all(b"HTTP/1.1 204 \r\n\r\n").await.unwrap();
            }
            is_kept.then_some(stream)
        };
        let (first, stream) = tokio::join!(request.send(WITHIN), served);
        assert_eq!(first.is_ok(), is_kept);
        // The connection becomes idle. Then the first poll takes it.
        tokio::time::sleep(Duration::from_millis(20)).await;
        let mut sent = Box::pin(request.send(WITHIN));
        assert!(futures::FutureExt::now_or_never(&mut sent).is_none());
        // A drop would not close it while a process that another test starts has a copy.
        if let Some(stream) = stream {
            let stream = stream.into_std().unwrap();
            stream.shutdown(std::net::Shutdown::Both).unwrap();
        }
        sent.await.unwrap();
    }
}

#[tokio::test]
async fn a_repeated_error_of_json_rpc_is_no_success() {
    for (body, is_success) in [
        (r#"{"jsonrpc":"2.0","id":1,"error": {"code":1}}"#, false),
        (r#"{"result":null,"id":1,"error":{"code":1}}"#, false),
        (r#"{"result":1,"id":1,"error":null}"#, true),
        (r#"{"error":{"count":0}}"#, true),
    ] {
        let node = node([("http", answering(200, "application/json", body))]).await;
        for text in ["POST /", "POST / | keys"] {
            let answer = repeat(&node, Request::parse(text).unwrap()).await;
            assert_eq!(answer.unwrap().is_success, is_success, "{text}: {body}");
        }
    }
}

#[tokio::test]
async fn the_wait_for_a_busy_filter_is_an_error_of_this_machine() {
    let node = node([("http", echo())]).await;
    let request = Request::parse("GET / | last(repeat(1))").unwrap();
    let request = RepeatedRequest::new(node, request.into(), Arc::default());
    let mut reads = Vec::new();
    for millis in [500, 500, 500, 500, 50] {
        let answer = request.send(WITHIN).await.unwrap();
        reads.push(answer.read(Duration::from_millis(millis)));
    }
    let errors = futures::future::join_all(reads).await.into_iter();
    let are_local: Vec<_> = errors.map(|it| it.unwrap_err().is_local()).collect();
    assert_eq!(are_local, [false, false, false, false, true]);
}

#[tokio::test]
async fn a_body_is_decoded_and_parsed() {
    let bodies: [(_, &[u8], _); 7] = [
        ("application/json", b"\xef\xbb\xbf[1]", value!([1])),
        ("text/plain", b"\xff\xfe[\x001\x00]\x00", value!([1])),
        (
            "text/plain; Charset=\"latin1\"",
            b"Z\xfcrich",
            value!("Zürich"),
        ),
        ("application/json", b"ready\r\n", value!("ready")),
        (
            "text/plain",
            b"state=up\npeers=2\n",
            value!({"state": "up", "peers": 2}),
        ),
        ("application/json", b"[1]\n[2]\n", value!("[1]\n[2]")),
        ("image/png", b"\x89PNG", value!("\\x89PNG")),
    ];
    for (content_type, body, expected) in bodies {
        let answer = get(answering(200, content_type, body), "GET /").await;
        assert_eq!(answer.unwrap().value, expected);
    }
}

#[tokio::test]
async fn unreadable_json_is_an_error_and_not_a_text() {
    let deep = "[".repeat(200) + &"]".repeat(200);
    for (body, expected) in [
        (deep.as_bytes(), "128 levels"),
        (b"{\"a\": ", "not valid JSON"),
        (b"[\"Z\xfcrich\"]", "not valid UTF-8"),
    ] {
        let error = get(answering(200, "application/json", body), "GET /")
            .await
            .unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[tokio::test]
async fn an_error_status_is_an_answer_whatever_the_filter_makes_of_it() {
    for body in ["starting", r#"{"error":"starting"}"#] {
        let answer = get(answering(503, "text/plain", body), "GET / | .peers").await;
        assert_eq!(answer.unwrap().to_string(), format!("503: {body}"));
    }
}

#[tokio::test]
async fn metrics_come_from_their_own_port_if_the_node_has_one() {
    let value: ValueRef = "metric job:up".parse().unwrap();
    let port = |name, text| (name, answering(200, "text/plain", text));
    for (ports, expected) in [
        (
            vec![port("http", "job:up 1"), port("metrics", "job:up 2")],
            2,
        ),
        (vec![port("http", "job:up 1")], 1),
    ] {
        let node = node(ports).await;
        let answer = send(&node, &node.file.request_for(&value).unwrap()).await;
        assert_eq!(value.find(&answer.unwrap().value), Some(value!(expected)));
    }
}

#[tokio::test]
async fn endless_output_ends_the_command() {
    for command in ["run yes", "run sh -c 'exec yes >&2'"] {
        let error = get(echo(), command).await.unwrap_err();
        assert!(error.contains("larger than the limit"), "{error}");
    }
}
