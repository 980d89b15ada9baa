//! What carries the messages of a stream: a command, a WebSocket, a gRPC call, or the body of a response.

use std::{convert::Infallible, future::pending, process::Stdio, time::Duration};

use futures::{FutureExt as _, SinkExt as _, StreamExt as _};
use node_http::{EventStream, LastWord, Splitter};
use readable::in_one_line;
use reqwest::{StatusCode, header::HeaderMap};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    process::Child,
    sync::{oneshot, watch},
};
use tokio_tungstenite::tungstenite::Message;
use trellis_clock::timeout;
use trellis_os::Tether;
use trellis_requests::{
    BYTES_MAX, Protocol, Received, Request, RequestError, json,
    streams::{Input, MESSAGE_BYTES_MAX},
};

use super::method::OpenCall;
use crate::node::client::{
    NodeClient, Rendered,
    command::Printed,
    socket::{Socket, next_message},
};

/// The number of messages of one stream.
const MESSAGES_MAX: usize = 500_000;
/// How long a node may take to accept the close of a WebSocket.
const CLOSE_WITHIN: Duration = Duration::from_secs(1);
/// The end of a stream whose response is complete.
pub(super) const RESPONSE_ENDED: &str = "the node has ended its response";

/// The error says how a stream has ended.
pub(super) type Ended<T = Infallible> = Result<T, String>;

pub(super) enum Opening {
    Open(Connection, Box<EventStream>),
    Refused(Box<Received>),
}

pub(super) enum Connection {
    Command {
        child: Box<Child>,
        /// Kills it with its children.
        _tether: Tether,
    },
    Socket(Box<Socket>),
    Method(OpenCall),
    Body(Box<reqwest::Response>),
}

/// Adds messages to a stream, up to its limits.
pub(super) struct Collector<'a> {
    stream: &'a watch::Sender<Option<EventStream>>,
    splitter: Splitter,
    bytes: usize,
}

pub(super) async fn open(
    client: &NodeClient,
    own: &Request,
    rendered: Rendered,
) -> Result<Opening, RequestError> {
    let (connection, status, headers) = match rendered {
        Rendered::Http(http) if own.protocol == Protocol::Socket => {
            match client.open_socket(own, *http).await? {
                Ok((socket, headers)) => (Connection::Socket(socket), StatusCode::OK, headers),
                Err(refusal) => return Ok(Opening::Refused(refusal.into())),
            }
        }
        Rendered::Http(http) => match client.begin_response(own, *http).await? {
            Ok(response) => {
                let (status, headers) = (response.status(), response.headers().clone());
                (Connection::Body(response.into()), status, headers)
            }
            Err(refusal) => return Ok(Opening::Refused(refusal.into())),
        },
        Rendered::Command(line, _) | Rendered::Driver(line) => {
            let (child, tether) = client.spawn(&line, Stdio::piped())?;
            let command = Connection::Command {
                child: child.into(),
                _tether: tether,
            };
            (command, StatusCode::OK, HeaderMap::new())
        }
    };
    let head = EventStream::of_messages(status, headers);
    Ok(Opening::Open(connection, head.into()))
}

impl Connection {
    /// Adds its messages to `stream`, and writes its `input`. Returns how it has ended, unless it is `closed` first.
    pub(super) async fn follow(
        mut self,
        stream: &watch::Sender<Option<EventStream>>,
        input: Input,
        closed: oneshot::Receiver<()>,
    ) -> Option<String> {
        let collector = &mut Collector {
            stream,
            splitter: Splitter::default(),
            bytes: 0,
        };
        let followed = async {
            match &mut self {
                Self::Command { child, .. } => follow_command(child, collector, input).await,
                Self::Socket(socket) => follow_socket(socket, collector, input).await,
                Self::Method(call) => call.follow(collector, input).await,
                Self::Body(response) => follow_body(response, collector).await,
            }
        };
        tokio::select! {
            Err(end) = followed => return Some(end),
            _ = closed => {}
        }
        match &mut self {
            Self::Socket(socket) => {
                drop(timeout(CLOSE_WITHIN, close_socket(socket, collector)).await);
            }
            Self::Method(call) => return call.close(collector).await.err(),
            Self::Command { .. } | Self::Body(_) => {}
        }
        None
    }
}

async fn follow_command(
    child: &mut Child,
    collector: &mut Collector<'_>,
    mut input: Input,
) -> Ended {
    let mut output = child.stdout.take().expect("it is piped");
    let mut pipe = child.stdin.take().expect("it is piped");
    let errors = Printed::default();
    let read = async {
        let mut buffer = vec![0; 64 << 10];
        while let Ok(count @ 1..) = output.read(&mut buffer).await {
            collector.add_bytes(&buffer[..count])?;
        }
        collector.finish()
    };
    let read_errors = errors.follow(child.stderr.take().expect("it is piped"));
    let write = async {
        while let Some((mut message, written)) = input.recv().await {
            if json::check_syntax(&message).is_ok() {
                message = readable::joined(message.lines().map(str::trim), " ");
            }
            message.push('\n');
            if pipe.write_all(message.as_bytes()).await.is_ok() {
                drop(written.send(Ok(())));
            }
        }
        pending::<Infallible>().await
    };
    let end = async {
        tokio::try_join!(read, read_errors.map(Ok))?;
        let status = child.wait().await.map_err(|it| it.to_string())?;
        Err(format!(
            "the command has ended ({status}){}",
            errors.quoted()
        ))
    };
    tokio::select! {
        end = end => end,
        never = write => Ok(never),
    }
}

async fn follow_socket(
    socket: &mut Socket,
    collector: &mut Collector<'_>,
    mut input: Input,
) -> Ended {
    let (mut sink, mut source) = socket.split();
    let read = async {
        loop {
            let message = next_message(&mut source).await.map_err(|end| {
                end.code
                    .inspect(|code| collector.end_with((*code).into(), None));
                end.text
            })?;
            collector.add(String::from_utf8_lossy(&message).into())?;
        }
    };
    let write = async {
        while let Some((message, written)) = input.recv().await {
            if sink.send(Message::text(message)).await.is_ok() {
                drop(written.send(Ok(())));
            }
        }
        pending::<Infallible>().await
    };
    tokio::select! {
        end = read => end,
        never = write => Ok(never),
    }
}

/// The messages up to the node's own close were sent while the socket was open.
async fn close_socket(socket: &mut Socket, collector: &mut Collector<'_>) -> Ended<()> {
    drop(Socket::close(socket, None).await);
    while let Ok(message) = next_message(socket).await {
        collector.add(String::from_utf8_lossy(&message).into())?;
    }
    Ok(())
}

async fn follow_body(response: &mut reqwest::Response, collector: &mut Collector<'_>) -> Ended {
    let broken = |error: reqwest::Error| in_one_line(&error.without_url());
    while let Some(chunk) = response.chunk().await.map_err(broken)? {
        collector.add_bytes(&chunk)?;
    }
    collector.finish()?;
    Err(RESPONSE_ENDED.to_owned())
}

impl Collector<'_> {
    pub(super) fn add(&mut self, message: String) -> Ended<()> {
        self.keep(message.len(), |stream| stream.add(message))
    }

    pub(super) fn end_with(&mut self, status: i32, result: Option<String>) {
        let word = LastWord { status, result };
        self.stream
            .send_modify(|it| it.as_mut().expect("it has begun").last_word = Some(word));
    }

    fn add_bytes(&mut self, bytes: &[u8]) -> Ended<()> {
        let has_events = |stream: &EventStream| EventStream::are_events(&stream.headers);
        if self.stream.borrow().as_ref().is_some_and(has_events) {
            return self.keep(bytes.len(), |stream| stream.push(bytes));
        }
        for message in self.splitter.push(bytes) {
            self.add(message)?;
        }
        if self.splitter.pending_bytes() > MESSAGE_BYTES_MAX {
            return Err(format!(
                "a message has more than {} MiB",
                MESSAGE_BYTES_MAX >> 20
            ));
        }
        Ok(())
    }

    fn finish(&mut self) -> Ended<()> {
        let last = std::mem::take(&mut self.splitter).finish();
        last.map_or(Ok(()), |it| self.add(it))
    }

    fn keep(&mut self, bytes: usize, add: impl FnOnce(&mut EventStream)) -> Ended<()> {
        self.bytes += bytes;
        let count = self
            .stream
            .borrow()
            .as_ref()
            .map_or(0, |it| it.events.len());
        if self.bytes > BYTES_MAX || count >= MESSAGES_MAX {
            let mib = BYTES_MAX >> 20;
            return Err(format!(
                "it has passed {mib} MiB or {MESSAGES_MAX} messages"
            ));
        }
        self.stream
            .send_modify(|it| add(it.as_mut().expect("it has begun")));
        Ok(())
    }
}
