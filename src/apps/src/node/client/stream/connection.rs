//! What carries the messages of a stream: a command, a WebSocket, a gRPC call, or the body of a response.

use std::{future::pending, process::Stdio, time::Duration};

use futures::{SinkExt as _, StreamExt as _};
use node_http::{BodyError, OpenResponse};
use parking_lot::Mutex;
use readable::in_one_line;
use reqwest::{
    StatusCode,
    header::{ACCEPT_ENCODING, HeaderMap, HeaderValue},
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    process::Child,
    sync::{mpsc, oneshot},
};
use trellis_clock::timeout;
use trellis_os::Tether;
use trellis_requests::{Received, Request, RequestError, RequestKind, json, messages::Message};

use super::{
    Outgoing, Write,
    end::StreamEnd,
    log::{Carrier, Log},
    method::{self, OpenCall},
};
use crate::node::client::{
    NodeClient, Rendered, Route,
    command::Printed,
    exchange::{KeepOpen, Reply, copy},
    socket::{CLOSE_WITHIN, Socket, finish_close, frame, next_message},
};

const READ_BYTES: usize = 64 << 10;

/// What steps write to a stream.
pub(super) type Writes = mpsc::UnboundedReceiver<Write>;

/// The result of sending a request that may turn out to be a stream.
pub(in crate::node::client) enum Opening {
    /// An ordinary response, or the refusal of a stream.
    Whole(Box<Received>),
    Open(Box<Opened>),
}

pub(in crate::node::client) struct Opened {
    pub(super) connection: Connection,
    pub(super) log: Log,
    /// The first message to write, which is the body of the request.
    pub(super) greeting: Option<Outgoing>,
}

pub(super) enum Connection {
    Command {
        child: Box<Child>,
        /// Kills the command with its children.
        _tether: Tether,
    },
    Socket(Box<Socket>),
    Method(Box<OpenCall>),
    Body(Box<OpenResponse>),
}

/// Sends `rendered`, the rendered form of `own`, which has this `time_limit` for its response.
///
/// A gRPC server may send no head before it has the step's `message`, so a call takes that at once.
pub(in crate::node::client) async fn open(
    client: &NodeClient,
    own: &Request,
    rendered: &Rendered,
    message: &mut Option<Outgoing>,
    route: Route<'_>,
    time_limit: Duration,
) -> Result<Opening, RequestError> {
    let is_declared = own.stream.is_some();
    if !is_declared && !matches!(own.kind, RequestKind::Http { .. }) {
        let received = client
            .send_rendered(own, rendered, route, time_limit)
            .await?;
        return Ok(Opening::Whole(received.into()));
    }
    let greeting = Outgoing::from_body(own, rendered);
    let opening = async {
        match (&own.kind, rendered) {
            (RequestKind::Grpc { .. }, Rendered::Http(http)) => {
                let first = greeting.into_iter().chain(message.take());
                method::open(client, http, first.collect()).await
            }
            (RequestKind::WebSocket { .. }, Rendered::Http(http)) => {
                Ok(match client.open_socket(own, copy(http)).await? {
                    Ok((socket, headers)) => {
                        let log = Log::new(Carrier::Http(StatusCode::OK), headers);
                        Opening::open(Connection::Socket(socket), log, greeting)
                    }
                    Err(refusal) => Opening::Whole(refusal.into()),
                })
            }
            (_, Rendered::Http(http)) => open_response(client, own, http, route).await,
            (_, Rendered::Command(line, _) | Rendered::Driver(line)) => {
                let (child, tether) = client.spawn(line, Stdio::piped())?;
                let command = Connection::Command {
                    child: child.into(),
                    _tether: tether,
                };
                Ok(Opening::open(
                    command,
                    Log::new(Carrier::Command, HeaderMap::new()),
                    greeting,
                ))
            }
        }
    };
    timeout(time_limit, Box::pin(opening))
        .await
        .map_err(|_| RequestError::TimedOut(time_limit))?
}

async fn open_response(
    client: &NodeClient,
    own: &Request,
    http: &reqwest::Request,
    route: Route<'_>,
) -> Result<Opening, RequestError> {
    let mut http = copy(http);
    let mut keep_open = KeepOpen::Events;
    if own.stream.is_some() {
        keep_open = KeepOpen::Success;
        // Many servers hold back compressed data until a buffer is full, which would delay
        // messages.
        let identity = HeaderValue::from_static("identity");
        http.headers_mut()
            .entry(ACCEPT_ENCODING)
            .or_insert(identity);
    }
    match client.exchange(own, &http, route, keep_open).await? {
        Reply::Whole(received) => Ok(Opening::Whole(received)),
        Reply::Open(response) => {
            let log = Log::new(Carrier::Http(response.status), response.headers.clone());
            Ok(Opening::open(Connection::Body(response), log, None))
        }
        Reply::Upgraded(_) => unreachable!("only a WebSocket asks for an upgrade"),
    }
}

impl Opening {
    pub(super) fn open(connection: Connection, log: Log, greeting: Option<Outgoing>) -> Self {
        Self::Open(Box::new(Opened {
            connection,
            log,
            greeting,
        }))
    }
}

impl Connection {
    /// Adds its messages to `log`, and performs the `writes`, until it ends or is `closed`.
    pub(super) async fn follow(
        mut self,
        log: &Mutex<Log>,
        writes: Writes,
        closed: oneshot::Receiver<()>,
    ) -> StreamEnd {
        let followed = async {
            match &mut self {
                Self::Command { child, .. } => follow_command(child, log, writes).await,
                Self::Socket(socket) => follow_socket(socket, log, writes).await,
                Self::Method(call) => call.follow(log, writes).await,
                Self::Body(response) => follow_body(response, log).await,
            }
        };
        let end = tokio::select! {
            Err(end) = followed => Some(end),
            _ = closed => None,
        };
        let closing = match (&mut self, end) {
            (Self::Socket(socket), Some(end)) => {
                finish_close(socket).await;
                Err(end)
            }
            (_, Some(end)) => Err(end),
            (Self::Socket(socket), None) => timeout(CLOSE_WITHIN, close_socket(socket, log))
                .await
                .unwrap_or(Ok(())),
            (Self::Method(call), None) => call.close(log).await,
            (Self::Command { .. } | Self::Body(_), None) => Ok(()),
        };
        closing.err().unwrap_or(StreamEnd::ClosedByStep)
    }
}

async fn follow_command(
    child: &mut Child,
    log: &Mutex<Log>,
    mut writes: Writes,
) -> Result<!, StreamEnd> {
    let mut output = child.stdout.take().expect("it is piped");
    let mut errors = child.stderr.take().expect("it is piped");
    let mut input = child.stdin.take().expect("it is piped");
    let printed = Printed::default();
    let read = async {
        let mut buffer = vec![0; READ_BYTES];
        while let Ok(count @ 1..) = output.read(&mut buffer).await {
            log.lock().add_bytes(&buffer[..count])?;
        }
        log.lock().finish()
    };
    let read_errors = async {
        let mut buffer = vec![0; READ_BYTES];
        while let Ok(count @ 1..) = errors.read(&mut buffer).await {
            printed.push(&buffer[..count]);
            log.lock().add_errors(&buffer[..count]);
        }
        Ok(())
    };
    let write = async {
        while let Some((outgoing, written)) = writes.recv().await {
            let Outgoing::Message { content, .. } = outgoing else {
                continue;
            };
            let mut line = String::from_utf8_lossy_owned(content);
            if json::check_syntax(&line).is_ok() {
                line = readable::joined(line.lines().map(str::trim), " ");
            }
            line.push('\n');
            if input.write_all(line.as_bytes()).await.is_ok() {
                drop(written.send(Ok(())));
            }
        }
        pending().await
    };
    let end = async {
        tokio::try_join!(read, read_errors)?;
        let status = child
            .wait()
            .await
            .map_err(|error| StreamEnd::Broken(error.to_string()))?;
        let printed = printed.quoted();
        Err(StreamEnd::Exited { status, printed })
    };
    tokio::select! {
        end = end => end,
        never = write => never,
    }
}

async fn follow_socket(
    socket: &mut Socket,
    log: &Mutex<Log>,
    mut writes: Writes,
) -> Result<!, StreamEnd> {
    let (mut sink, mut source) = socket.split();
    let read = async {
        loop {
            let content = next_message(&mut source).await.inspect_err(|end| {
                if let StreamEnd::Closed {
                    code: Some(code),
                    reason,
                } = end
                {
                    log.lock().close_socket(*code, reason.clone());
                }
            })?;
            let message = Message::from_bytes(&content);
            log.lock().add(message)?;
        }
    };
    let write = async {
        while let Some((outgoing, written)) = writes.recv().await {
            if let Outgoing::Message { content, is_binary } = outgoing
                && sink.send(frame(content, is_binary)).await.is_ok()
            {
                drop(written.send(Ok(())));
            }
        }
        pending().await
    };
    tokio::select! {
        end = read => end,
        never = write => never,
    }
}

/// The messages up to the node's own close frame were sent while the socket was open.
async fn close_socket(socket: &mut Socket, log: &Mutex<Log>) -> Result<(), StreamEnd> {
    drop(Socket::close(socket, None).await);
    loop {
        match next_message(socket).await {
            Ok(content) => log.lock().add(Message::from_bytes(&content))?,
            Err(end @ StreamEnd::MessageTooLarge) => return Err(end),
            Err(_) => return Ok(()),
        }
    }
}

async fn follow_body(response: &mut OpenResponse, log: &Mutex<Log>) -> Result<!, StreamEnd> {
    let end_of = |error: BodyError| match error {
        BodyError::TooLarge { .. } => StreamEnd::TooLarge,
        error => StreamEnd::Broken(in_one_line(&error)),
    };
    while let Some(chunk) = response.chunk().await.map_err(end_of)? {
        log.lock().add_bytes(&chunk)?;
    }
    let mut log = log.lock();
    log.trailers = std::mem::take(&mut response.trailers);
    log.finish()?;
    Err(StreamEnd::Completed)
}
