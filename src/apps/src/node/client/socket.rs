//! WebSockets: the handshake, and the exchange of one message for one reply, as load, watches, probes and `[client]` need it.

use std::time::Duration;

use futures::{FutureExt as _, SinkExt as _, Stream, StreamExt as _};
use readable::{in_one_line, shortened};
use reqwest::{
    StatusCode, Upgraded,
    header::{
        CONNECTION, CONTENT_TYPE, HeaderMap, HeaderValue, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY,
        SEC_WEBSOCKET_VERSION, UPGRADE,
    },
};
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        self, Bytes, Message,
        handshake::{client::generate_key, derive_accept_key},
        protocol::{Role, WebSocketConfig},
    },
};
use trellis_clock::timeout;
use trellis_requests::{
    DONE_WITHIN, Received, Request, RequestError, messages::decompressed,
    streams::MESSAGE_BYTES_MAX,
};

use super::{
    NodeClient, Resend, Route,
    exchange::{KeepOpen, Reply, copy},
    stream::end::StreamEnd,
};

/// The library clears this much before each read, and a larger message takes several reads.
const READ_BYTES: usize = 4 << 10;
/// The number of characters of a message in an error.
const SHOWN_CHARS_MAX: usize = 300;

/// How long a node may take for its part of the closing handshake.
pub(super) const CLOSE_WITHIN: Duration = Duration::from_secs(1);

pub(super) type Socket = WebSocketStream<Upgraded>;

impl NodeClient {
    /// Opens the WebSocket of `http`. The inner error is the response of a node that refuses it.
    pub(super) async fn open_socket(
        &self,
        own: &Request,
        mut http: reqwest::Request,
    ) -> Result<Result<(Box<Socket>, HeaderMap), Received>, RequestError> {
        let key = generate_key();
        *http.body_mut() = None;
        let headers = http.headers_mut();
        headers.remove(CONTENT_TYPE);
        headers.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
        headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
        headers.insert(SEC_WEBSOCKET_VERSION, 13.into());
        headers.insert(SEC_WEBSOCKET_KEY, key.parse().expect("it is Base64"));
        // Only the client can take over a connection for another protocol.
        let route = Route {
            connections: None,
            resend: Resend::Never,
        };
        let no_socket = |status: StatusCode| RequestError::Unreadable {
            status: status.as_u16().into(),
            problem: "the node serves no WebSocket at this path".to_owned(),
        };
        let (headers, upgraded) = match self.exchange(own, &http, route, KeepOpen::Upgrade).await? {
            Reply::Upgraded(upgraded) => *upgraded,
            Reply::Open(page) => return Err(no_socket(page.status)),
            Reply::Whole(refusal) => return Ok(Err(*refusal)),
        };
        let proof = headers.get(SEC_WEBSOCKET_ACCEPT);
        if proof.is_none_or(|it| *it != derive_accept_key(key.as_bytes())) {
            return Err(no_socket(StatusCode::SWITCHING_PROTOCOLS));
        }
        let config = WebSocketConfig::default()
            .read_buffer_size(READ_BYTES)
            .max_message_size(Some(MESSAGE_BYTES_MAX))
            .max_frame_size(Some(MESSAGE_BYTES_MAX));
        let socket = WebSocketStream::from_raw_socket(upgraded, Role::Client, Some(config)).await;
        Ok(Ok((socket.into(), headers)))
    }

    /// Sends the body of `http` as a message. The answer is the first message for which the filter of `own` has a result.
    pub(super) async fn exchange_message(
        &self,
        own: &Request,
        http: &reqwest::Request,
        route: Route<'_>,
        within: Duration,
    ) -> Result<Received, RequestError> {
        let mut skipped = None;
        let replied = timeout(within, self.await_reply(own, http, route, &mut skipped)).await;
        replied.unwrap_or_else(|_| {
            let Some(last) = skipped else {
                return Err(RequestError::TimedOut(within));
            };
            let last = shortened(&last, SHOWN_CHARS_MAX);
            Err(RequestError::Filter {
                request: own.text().to_owned(),
                problem: format!(
                    "it has no result for any message within {within:?}; the last one: {}",
                    readable::text(&last)
                ),
            })
        })
    }

    async fn await_reply(
        &self,
        own: &Request,
        http: &reqwest::Request,
        route: Route<'_>,
        skipped: &mut Option<String>,
    ) -> Result<Received, RequestError> {
        let message = http.body().and_then(|it| it.as_bytes());
        let pool = route.connections.filter(|_| message.is_some());
        let key = key_of(http);
        let mut kept = None;
        while kept.is_none()
            && let Some(mut socket) = pool.and_then(|it| it.take_other::<Socket>(&key))
        {
            kept = is_still_open(&mut socket, own)?.then_some(socket);
        }
        let is_new = kept.is_none();
        let mut socket = match kept {
            Some(socket) => socket,
            None => match Box::pin(self.open_socket(own, copy(http))).await? {
                Ok((socket, _)) => socket,
                Err(refusal) => return Ok(refusal),
            },
        };
        if let Some(message) = message {
            if is_new && !own.has_filter() {
                refuse_greeting(&mut socket).await?;
            }
            send(
                &mut socket,
                frame(message.to_vec(), own.kind.has_binary_message()),
            )
            .await?;
        } else if !own.has_filter() && (own.is_bare_probe || matches!(route.resend, Resend::AsLoad))
        {
            drop(Socket::close(&mut socket, None).await);
            return Ok(answer_of(b""));
        }
        let reply = loop {
            let message = match next_message(&mut socket).await {
                Ok(message) => message,
                Err(end) => return Err(disconnected(&mut socket, &end).await),
            };
            let received = answer_of(&message);
            if !own.has_filter() {
                break received;
            }
            match Box::pin(received.value(own, DONE_WITHIN)).await {
                Ok(result) if !result.has_missing() => break received,
                _ => *skipped = Some(received.answer.text),
            }
        };
        match pool {
            Some(pool) => pool.keep_other(key, socket),
            None => drop(Socket::close(&mut socket, None).await),
        }
        Ok(reply)
    }
}

/// The frame that carries `content`.
pub(super) fn frame(content: Vec<u8>, is_binary: bool) -> Message {
    if is_binary {
        return Message::binary(content);
    }
    Message::text(String::from_utf8_lossy_owned(content))
}

/// Sends the reply to the node's close frame, which the library has only queued.
///
/// Without that reply, the node would see an abnormal close.
pub(super) async fn finish_close(socket: &mut Socket) {
    drop(timeout(CLOSE_WITHIN, socket.flush()).await);
}

async fn disconnected(socket: &mut Socket, end: &StreamEnd) -> RequestError {
    finish_close(socket).await;
    RequestError::Disconnected(end.to_string())
}

/// The content of the next message.
pub(super) async fn next_message(
    socket: &mut (impl Stream<Item = tungstenite::Result<Message>> + Unpin),
) -> Result<Bytes, StreamEnd> {
    loop {
        if let Some(content) = next_frame(socket).await? {
            return Ok(content);
        }
    }
}

/// The same, but `None` for a pong.
async fn next_frame(
    socket: &mut (impl Stream<Item = tungstenite::Result<Message>> + Unpin),
) -> Result<Option<Bytes>, StreamEnd> {
    loop {
        return match socket.next().await {
            Some(Ok(message @ (Message::Text(_) | Message::Binary(_)))) => {
                Ok(Some(message.into_data()))
            }
            Some(Ok(Message::Pong(_))) => Ok(None),
            Some(Ok(Message::Ping(_) | Message::Frame(_))) => continue,
            Some(Ok(Message::Close(Some(frame)))) => Err(StreamEnd::Closed {
                code: Some(frame.code.into()),
                reason: frame.reason.to_string(),
            }),
            Some(Ok(Message::Close(None))) | None => Err(StreamEnd::Closed {
                code: None,
                reason: String::new(),
            }),
            Some(Err(tungstenite::Error::Capacity(_))) => Err(StreamEnd::MessageTooLarge),
            Some(Err(error)) => Err(StreamEnd::Broken(in_one_line(&error))),
        };
    }
}

async fn send(socket: &mut Socket, message: Message) -> Result<(), RequestError> {
    let sent = socket.send(message).await;
    sent.map_err(|error| RequestError::Disconnected(in_one_line(&error)))
}

/// Refuses a node that speaks first, since each reply would then be taken for that to the next request. A greeting comes before a pong.
async fn refuse_greeting(socket: &mut Socket) -> Result<(), RequestError> {
    send(socket, Message::Ping(Bytes::new())).await?;
    match next_frame(socket).await {
        Ok(None) => Ok(()),
        Ok(Some(_)) => Err(RequestError::Unasked),
        Err(end) => Err(disconnected(socket, &end).await),
    }
}

/// Drops the messages that have come since the last reply. Without a filter, any of those could be taken for a reply.
fn is_still_open(socket: &mut Socket, own: &Request) -> Result<bool, RequestError> {
    loop {
        match next_message(socket).now_or_never() {
            None => return Ok(true),
            Some(Err(_)) => return Ok(false),
            Some(Ok(_)) if own.has_filter() => {}
            Some(Ok(_)) => return Err(RequestError::Unasked),
        }
    }
}

fn answer_of(message: &[u8]) -> Received {
    // Damaged gzip data is no text, and is marked as undecoded like any other binary body.
    let plain = decompressed(message).unwrap_or(message.into());
    Received::of_response(StatusCode::OK, HeaderMap::new(), &plain)
}

/// Sockets with the same key belong to the same user.
fn key_of(http: &reqwest::Request) -> String {
    let mut key = http.url().as_str().to_owned();
    for value in http.headers().values() {
        key.push('\n');
        key += &String::from_utf8_lossy(value.as_bytes());
    }
    key
}
