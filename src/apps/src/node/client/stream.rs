//! A stream: a request that stays open from step to step, while a task collects its messages.
//!
//! Every stream takes the same path. [`connection::open`] sends the request like any other, and
//! returns a connection if the response stays open. [`Stream::start`] gives that connection to a
//! task, which adds what arrives to a log. Each step then reads a snapshot of the log, and later
//! steps find the stream in the [`registry`] of their scenario.

pub(super) mod connection;
pub(super) mod end;
mod log;
mod method;
pub(crate) mod registry;

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};
use trellis_clock::Instant;
use trellis_domain::NodeState;
use trellis_requests::{
    Condition, Extent, Received, Request, RequestError,
    messages::{Message, Messages},
};

use self::{
    connection::Opened,
    end::StreamEnd,
    log::{Carrier, Log},
    registry::Identity,
};
use super::{NodeClient, Rendered};

/// Closes its stream when it is dropped.
pub(super) type CloseGuard = oneshot::Sender<()>;

/// A stream whose head has arrived.
pub struct Stream {
    /// Such as `ws /feed to NODE_1`.
    pub name: String,
    identity: Identity,
    /// The number of starts of its node when it was opened.
    incarnation: u32,
    /// When an assertion has opened it. `None` if a step has done so on purpose, such as `I send`.
    opened_by_assertion: Option<Instant>,
    log: Mutex<Log>,
    end: watch::Sender<Option<StreamEnd>>,
    input: mpsc::UnboundedSender<Write>,
    progress: Mutex<Progress>,
}

/// What a step writes to a stream.
pub(super) enum Outgoing {
    Message {
        content: Vec<u8>,
        is_binary: bool,
    },
    /// The end of the messages of a gRPC call.
    End,
}

/// Something to write, and where to confirm that.
type Write = (Outgoing, oneshot::Sender<Result<(), RequestError>>);

/// What the steps have read of a stream.
#[derive(Default)]
struct Progress {
    /// The number of messages that they had read before the node started again.
    read: usize,
    has_seen_end: bool,
    /// The conditions of the waits that have passed.
    awaited: Vec<Condition>,
}

impl Stream {
    /// Begins to collect the messages of a connection, until the guard is dropped.
    pub(super) fn start(
        client: &NodeClient,
        label: &str,
        identity: Identity,
        opened: Opened,
        is_for_assertion: bool,
    ) -> (Arc<Self>, CloseGuard) {
        let (input, writes) = mpsc::unbounded_channel();
        if let Some(greeting) = opened.greeting {
            drop(input.send((greeting, oneshot::channel().0)));
        }
        let stream = Arc::new(Self {
            name: format!("{label} to {}", client.node.name()),
            identity,
            incarnation: client.node.incarnation,
            opened_by_assertion: is_for_assertion.then(Instant::now),
            log: Mutex::new(opened.log),
            end: watch::Sender::default(),
            input,
            progress: Mutex::default(),
        });
        let (guard, closed) = oneshot::channel();
        let followed = Arc::clone(&stream);
        tokio::spawn(async move {
            let end = opened
                .connection
                .follow(&followed.log, writes, closed)
                .await;
            followed.end.send_replace(Some(end));
        });
        (stream, guard)
    }

    /// The messages so far, with the comments of server-sent events.
    pub fn messages(&self) -> Vec<Arc<Message>> {
        self.log.lock().messages.clone()
    }

    /// How its client has ended, if that is a command which no step has closed.
    pub fn end_of_command(&self) -> Option<String> {
        let is_command = self.log.lock().carrier == Carrier::Command;
        let end = self.end()?;
        (is_command && end != StreamEnd::ClosedByStep).then(|| end.to_string())
    }

    /// Whether an assertion has opened it after `time`, so that it may lack earlier messages.
    pub(super) fn is_later_than(&self, time: Instant) -> bool {
        self.opened_by_assertion
            .is_some_and(|opened| opened >= time)
    }

    /// The status of its head. Only HTTP can begin with another status than a success.
    pub(super) fn status(&self) -> u16 {
        match self.log.lock().carrier {
            Carrier::Http(status) => status.as_u16(),
            Carrier::Grpc | Carrier::Command => 200,
        }
    }

    /// The number of messages so far, and a number that grows with every change.
    pub(super) fn size(&self) -> (usize, usize) {
        let log = self.log.lock();
        (log.messages.len(), log.revision)
    }

    pub(super) fn end(&self) -> Option<StreamEnd> {
        self.end.borrow().clone()
    }

    pub(super) async fn wait_for_end(&self) -> StreamEnd {
        let mut end = self.end.subscribe();
        drop(end.wait_for(Option::is_some).await);
        self.end().expect("self owns the sender")
    }

    pub(super) fn note_awaited(&self, condition: &Condition) {
        let awaited = &mut self.progress.lock().awaited;
        if !awaited
            .iter()
            .any(|other| other.to_string() == condition.to_string())
        {
            awaited.push(condition.clone());
        }
    }

    pub(super) fn awaited(&self) -> Vec<Condition> {
        self.progress.lock().awaited.clone()
    }

    pub(super) fn has_seen_end(&self) -> bool {
        self.progress.lock().has_seen_end
    }

    /// Whether the node has started again since the stream was opened.
    pub(super) fn has_restarted(&self, client: &NodeClient) -> bool {
        client.node.incarnation != self.incarnation
    }

    /// Returns when the connection has taken `outgoing`.
    pub(super) async fn write(&self, outgoing: Outgoing) -> Result<(), RequestError> {
        let (confirm, written) = oneshot::channel();
        drop(self.input.send((outgoing, confirm)));
        match written.await {
            Ok(result) => result,
            Err(_) => Err(self.wait_for_end().await.into()),
        }
    }

    /// Why the stream may lack messages that its node would have sent.
    ///
    /// The state of the node matters too, because a client may outlive its connection.
    pub(super) fn gap(&self, client: &NodeClient) -> Option<Extent> {
        if let Some(end) = self.end()
            && end != StreamEnd::ClosedByStep
        {
            return Some(Extent::Ended(end.to_string()));
        }
        let inventory = client.cluster.inventory()?;
        let node = inventory
            .nodes()
            .find(|it| it.name() == client.node.name())?;
        let is_steady = node.incarnation == self.incarnation
            && !node.state.is_down()
            && node.state != NodeState::Paused;
        (!is_steady).then_some(Extent::Interrupted)
    }

    /// The response with the `select`ed messages so far. It has this `extent`, unless it has a gap.
    pub(super) fn read(
        &self,
        client: &NodeClient,
        extent: Extent,
        select: impl FnOnce(Messages) -> Messages,
    ) -> Received {
        // Before the messages, so that none is missing from a stream that has ended.
        let gap = self.gap(client);
        let log = self.log.lock();
        let mut received = log.received(select(log.snapshot()));
        let mut progress = self.progress.lock();
        if self.has_restarted(client) {
            received.outdated = Some(progress.read);
        } else {
            progress.read = log.messages.len();
            progress.has_seen_end = matches!(gap, Some(Extent::Ended(_)));
        }
        let is_silent_command = log.carrier == Carrier::Command && log.messages.is_empty();
        match gap {
            // The result of a gRPC call is complete.
            _ if received.messages.is_none() => {}
            Some(gap) => received.extent = gap,
            None if is_silent_command => received.extent = Extent::Unconnected,
            None => received.extent = extent,
        }
        received
    }

    /// The whole response of a request that is not declared as a stream, once that has ended.
    pub(super) async fn whole_response(&self) -> Result<Received, RequestError> {
        let end = self.wait_for_end().await;
        self.progress.lock().has_seen_end = true;
        match end {
            StreamEnd::Completed => Ok(self.log.lock().whole_response()),
            StreamEnd::Broken(cause) => Err(RequestError::Disconnected(cause)),
            end => Err(end.into()),
        }
    }
}

impl Outgoing {
    /// The body of `rendered`, which is the rendered form of `own`.
    pub(super) fn from_body(own: &Request, rendered: &Rendered) -> Option<Self> {
        Some(Self::Message {
            content: rendered.body()?,
            is_binary: own.kind.has_binary_message(),
        })
    }
}

impl From<StreamEnd> for RequestError {
    fn from(end: StreamEnd) -> Self {
        Self::StreamEnded(end.to_string())
    }
}

impl Rendered {
    /// The body, or the input of a command.
    pub(super) fn body(&self) -> Option<Vec<u8>> {
        match self {
            Self::Http(http) => Some(http.body()?.as_bytes()?.to_vec()),
            Self::Command(_, input) => input.clone().map(String::into_bytes),
            Self::Driver(_) => None,
        }
    }
}
