//! A proxy that falsifies the answers of a node.

use std::{net::SocketAddr, sync::Arc};

use axum::{
    Router,
    body::{Body, Bytes},
    extract::State,
    http::{HeaderName, Method, StatusCode, Uri, header},
    response::{IntoResponse, Response},
};
use serde_json::Value;
use tokio::{net::TcpListener, task::JoinHandle};
use trellis_sessions::StepResult;

/// The number of hexadecimal digits of a Bitcoin-family header.
const HEADER_DIGITS: usize = 160;
/// The position of a digit in the time of the header.
const TIME_DIGIT: usize = 140;
/// The forwarded headers of a request.
const FORWARDED: [HeaderName; 2] = [header::AUTHORIZATION, header::CONTENT_TYPE];

/// A falsification.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Falsification {
    /// The reported height is this much too high.
    HigherBy(u64),
    /// Headers do not hash to their ids.
    ForgedHeaders,
}

/// A proxy that falsifies answers. It ends when it is dropped.
#[derive(Debug)]
pub(crate) struct FalsifyingProxy {
    address: SocketAddr,
    serving: JoinHandle<()>,
}

struct Proxy {
    http: reqwest::Client,
    node: String,
    falsification: Falsification,
}

impl FalsifyingProxy {
    /// Starts a proxy for the node at `node`, an address without a trailing slash.
    pub(crate) async fn start(node: String, falsification: Falsification) -> StepResult<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?;
        let proxy = Proxy {
            http: node_http::client(),
            node,
            falsification,
        };
        let router = Router::new().fallback(forward).with_state(Arc::new(proxy));
        let serving = tokio::spawn(async move {
            // It serves until it is aborted.
            let _ = axum::serve(listener, router).await;
        });
        Ok(Self { address, serving })
    }

    pub(crate) fn url(&self) -> String {
        format!("http://{}", self.address)
    }
}

impl Drop for FalsifyingProxy {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

async fn forward(
    State(proxy): State<Arc<Proxy>>,
    method: Method,
    uri: Uri,
    headers: axum::http::HeaderMap,
    body: Bytes,
) -> Response {
    // Streams never end, and clients work without them.
    if uri.path().contains("stream") {
        return StatusCode::NOT_FOUND.into_response();
    }
    let mut request = proxy.http.request(method, format!("{}{uri}", proxy.node));
    for name in FORWARDED {
        if let Some(value) = headers.get(&name) {
            request = request.header(name, value);
        }
    }
    let answered = async {
        let answer = request.body(body).send().await?;
        let status = answer.status();
        Ok::<_, reqwest::Error>((status, answer.bytes().await?))
    };
    match answered.await {
        Ok((status, body)) => (status, Body::from(proxy.falsify(&body))).into_response(),
        Err(_) => StatusCode::BAD_GATEWAY.into_response(),
    }
}

impl Proxy {
    fn falsify(&self, body: &Bytes) -> Bytes {
        let Ok(mut json) = serde_json::from_slice::<Value>(body) else {
            return body.clone();
        };
        change(self.falsification, &mut json);
        json.to_string().into()
    }
}

fn change(falsification: Falsification, body: &mut Value) {
    match body {
        Value::Object(members) => {
            if let Falsification::HigherBy(blocks) = falsification {
                let (logos, bitcoin) = (
                    members.contains_key("tip"),
                    members.contains_key("bestblockhash"),
                );
                for (name, is_head) in [("height", logos), ("blocks", bitcoin)] {
                    let height = members.get(name).and_then(Value::as_u64);
                    if let Some(height) = height.filter(|_| is_head) {
                        members.insert(name.to_owned(), (height + blocks).into());
                    }
                }
            }
            members
                .values_mut()
                .for_each(|value| change(falsification, value));
        }
        Value::Array(items) => items
            .iter_mut()
            .for_each(|item| change(falsification, item)),
        Value::String(text)
            if falsification == Falsification::ForgedHeaders && text.len() == HEADER_DIGITS =>
        {
            let other = if text[TIME_DIGIT..].starts_with('0') {
                "1"
            } else {
                "0"
            };
            text.replace_range(TIME_DIGIT..=TIME_DIGIT, other);
        }
        _ => {}
    }
}
