//! One use of a stream by a step. The first one opens it, and a task then collects its messages.

mod connection;
mod method;
pub(crate) mod undeclared;

use std::{sync::Arc, time::Duration};

use node_http::EventStream;
use reqwest::header::{AUTHORIZATION, COOKIE};
use tokio::sync::{mpsc, oneshot, watch};
use trellis_clock::timeout;
use trellis_domain::NodeState;
use trellis_requests::{
    Extent, Protocol, Received, Request, RequestError, Variables,
    streams::{Input, Key, OpenStreams, Stream},
};

use self::connection::Opening;
use super::{NodeClient, Rendered, shown::Sent};

pub(super) struct StreamUse {
    pub(super) stream: Stream,
    open: Arc<OpenStreams>,
    /// Set unless an earlier use has opened it.
    first: Option<Box<FirstUse>>,
    has_other_user: bool,
    message: Option<String>,
}

struct FirstUse {
    rendered: Rendered,
    messages: watch::Sender<Option<EventStream>>,
    end: watch::Sender<Option<String>>,
    input: Input,
}

impl StreamUse {
    /// That of `own`, which is a stream.
    pub(super) fn new(
        client: &NodeClient,
        own: &Request,
        variables: &Variables,
    ) -> Result<(Self, Sent), RequestError> {
        let streaming = own.stream.as_ref().expect("it is a stream");
        let open = own.open.upgrade().ok_or(RequestError::NoStep)?;
        let (rendered, mut sent) = client.render_and_show(own, variables)?;
        let name = format!("{} to {}", sent.label, client.node.name());
        let mut message = None;
        if let Some(text) = &streaming.message {
            let (rendered, shown) =
                client.render_and_show(&own.clone().with_body(text), variables)?;
            (message, sent.body) = (rendered.body(), shown.body);
        }
        let user = match &rendered {
            Rendered::Http(http) => [AUTHORIZATION, COOKIE]
                .map(|it| header_of(http, it.as_str()).unwrap_or_default())
                .to_vec(),
            Rendered::Command(..) | Rendered::Driver(_) => Vec::new(),
        };
        let key = key_of(client, own, &rendered);
        let known = find(&open, own, &key);
        let has_other_user = known.as_ref().is_some_and(|it| it.user != user);
        let mut first = None;
        let stream = known.unwrap_or_else(|| {
            let (sender, input) = mpsc::unbounded_channel();
            let first = first.insert(Box::new(FirstUse {
                rendered,
                messages: watch::Sender::default(),
                end: watch::Sender::default(),
                input,
            }));
            Stream {
                name,
                key,
                is_command: own.port().is_none(),
                user,
                incarnation: client.node.incarnation,
                messages: first.messages.subscribe(),
                end: first.end.subscribe(),
                input: sender,
                progress: Arc::default(),
            }
        });
        let this = Self {
            stream,
            open,
            first,
            has_other_user,
            message,
        };
        Ok((this, sent))
    }

    /// Refuses a step that only opens a stream, if that is already open for another user.
    pub(super) fn require_own_user(&self) -> Result<(), RequestError> {
        if self.has_other_user && self.message.is_none() {
            Err(RequestError::OtherUser)
        } else {
            Ok(())
        }
    }

    /// Opens the stream if need be, and writes the message. Returns the response of a node that refuses it.
    pub(super) async fn run(
        mut self,
        client: &NodeClient,
        own: &Request,
        within: Duration,
    ) -> Result<Option<Received>, RequestError> {
        let late = |_| RequestError::TimedOut(within);
        if let Some(first) = self.first.map(|it| *it) {
            let mut greeting = first.rendered.body().filter(|_| own.takes_messages());
            let opening = async {
                match first.rendered {
                    // A server may send no head before it has these.
                    Rendered::Http(http) if own.protocol == Protocol::Grpc => {
                        let first = greeting.take().into_iter().chain(self.message.take());
                        method::open(client, &http, first.collect()).await
                    }
                    rendered => connection::open(client, own, rendered).await,
                }
            };
            let opening = timeout(within, opening);
            let (connection, head) = match opening.await.map_err(late)?? {
                Opening::Refused(received) => return Ok(Some(*received)),
                Opening::Open(connection, head) => (connection, head),
            };
            first.messages.send_replace(Some(*head));
            if let Some(greeting) = greeting {
                drop(self.stream.input.send((greeting, oneshot::channel().0)));
            }
            let (guard, closed) = oneshot::channel();
            let open = (self.stream.clone(), guard);
            self.open.open.lock().insert(self.stream.key.clone(), open);
            self.open.all.lock().push(self.stream.clone());
            tokio::spawn(async move {
                let end = connection
                    .follow(&first.messages, first.input, closed)
                    .await;
                first.end.send_replace(end);
            });
        }
        let Some(message) = self.message else {
            return Ok(None);
        };
        let (confirm, written) = oneshot::channel();
        drop(self.stream.input.send((message, confirm)));
        let outcome = async {
            match written.await {
                Ok(written) => written.map(|()| None),
                Err(_) => Err(end_of(&self.stream).await),
            }
        };
        timeout(within, outcome).await.map_err(late)?
    }

    /// Whether an earlier use has opened the stream.
    pub(super) fn is_known(&self) -> bool {
        self.first.is_none()
    }
}

/// Closes the stream of `own`. `None` if no step has opened it.
pub(super) async fn close(
    client: &NodeClient,
    own: &Request,
) -> Result<Option<(Stream, Sent)>, RequestError> {
    let (rendered, sent) = client.render_and_show(own, &Variables::new())?;
    let open = own.open.upgrade().ok_or(RequestError::NoStep)?;
    let known = find(&open, own, &key_of(client, own, &rendered));
    let Some((stream, guard)) = known.and_then(|it| open.open.lock().remove(&it.key)) else {
        return Ok(None);
    };
    drop(guard);
    // Its task has the sender, and may still get the result of a gRPC call.
    let mut end = stream.end.clone();
    while end.changed().await.is_ok() {}
    Ok(Some((stream, sent)))
}

fn key_of(client: &NodeClient, own: &Request, rendered: &Rendered) -> Key {
    let target = match rendered {
        Rendered::Http(http) => {
            let names = own.stream.iter().flat_map(|it| &it.own_headers);
            let headers: Vec<_> = names.map(|it| header_of(http, it)).collect();
            format!("{} {} {headers:?}", http.method(), http.url())
        }
        Rendered::Command(line, _) | Rendered::Driver(line) => line.clone(),
    };
    Key {
        target: format!("{} {target}", client.node.name()),
        body: rendered.body(),
    }
}

/// The open stream with this `key`. A step without a body means the last one to which a doc string has given one.
fn find(streams: &OpenStreams, own: &Request, key: &Key) -> Option<Stream> {
    let takes_any_body = own.stream.is_some() && !own.takes_messages() && key.body.is_none();
    let open = streams.open.lock();
    let all = streams.all.lock();
    let keys = all.iter().rev().map(|it| &it.key);
    let mut meant = keys.filter(|it| *it == key || takes_any_body && it.target == key.target);
    meant.find_map(|it| Some(open.get(it)?.0.clone()))
}

fn header_of(http: &reqwest::Request, name: &str) -> Option<Vec<u8>> {
    Some(http.headers().get(name)?.as_bytes().to_vec())
}

/// Whether the node of `stream` has started again since that was opened.
pub(super) fn has_restarted(client: &NodeClient, stream: &Stream) -> bool {
    client.node.incarnation != stream.incarnation
}

impl Rendered {
    /// The body, or the input of a command.
    pub(super) fn body(&self) -> Option<String> {
        match self {
            Self::Http(http) => {
                Some(String::from_utf8_lossy(http.body()?.as_bytes()?).into_owned())
            }
            Self::Command(_, input) => input.clone(),
            Self::Driver(_) => None,
        }
    }
}

/// Why `stream` may lack messages that its node would have sent. A client may outlive its connection, and make a new one.
pub(super) fn gap_of(client: &NodeClient, stream: &Stream) -> Option<Extent> {
    if let Some(end) = stream.end.borrow().clone() {
        return Some(Extent::Ended(end));
    }
    let inventory = client.cluster.inventory()?;
    let node = inventory
        .nodes()
        .find(|it| it.name() == client.node.name())?;
    let is_steady = node.incarnation == stream.incarnation
        && !node.state.is_down()
        && node.state != NodeState::Paused;
    (!is_steady).then_some(Extent::Interrupted)
}

/// Waits for the end of `stream`.
pub(super) async fn end_of(stream: &Stream) -> RequestError {
    let mut end = stream.end.clone();
    let end = end.wait_for(Option::is_some).await.ok();
    let end = end.and_then(|it| it.clone());
    RequestError::StreamEnded(end.unwrap_or_else(|| "a step has closed it".to_owned()))
}
