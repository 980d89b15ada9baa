//! Streams: requests that stay open from step to step, and whose answer is the list of their messages so far.

use std::{collections::BTreeMap, sync::Arc};

use node_http::{Event, EventStream};
use parking_lot::Mutex;
use readable::shortened;
use tokio::sync::{mpsc, oneshot, watch};

use super::{Protocol, Request, RequestKind, error::RequestError, received::Received};
use crate::data::{json, text::has_text};

/// The size of the largest message.
pub const MESSAGE_BYTES_MAX: usize = 4 << 20;

/// A message to write, and where to report that.
pub type Outgoing = (String, oneshot::Sender<Result<(), RequestError>>);
/// The messages that steps write to a stream.
pub type Input = mpsc::UnboundedReceiver<Outgoing>;

/// What a request has if it is a stream.
#[derive(Debug, Clone, Default)]
pub struct Streaming {
    /// The headers that its file gives it. Unlike those of the scenario, they tell streams apart.
    pub own_headers: Vec<String>,
    /// The template of what this use writes to it.
    pub message: Option<String>,
}

/// The streams of a scenario.
#[derive(Default)]
pub struct OpenStreams {
    /// Each with a guard, whose drop closes it.
    pub open: Mutex<BTreeMap<Key, (Stream, oneshot::Sender<()>)>>,
    /// Also those that a step has closed, the oldest first.
    pub all: Mutex<Vec<Stream>>,
}

/// A stream that has begun. Cheap to clone.
#[derive(Clone)]
pub struct Stream {
    /// Such as `ws /feed to NODE_1`.
    pub name: String,
    /// Its identity.
    pub key: Key,
    /// Whether another program is its client.
    pub is_command: bool,
    /// The credentials and cookies with which it was opened.
    pub user: Vec<Vec<u8>>,
    /// The number of starts of its node when it was opened.
    pub incarnation: u32,
    /// Its head and its messages.
    pub messages: watch::Receiver<Option<EventStream>>,
    /// How it has ended by itself.
    pub end: watch::Receiver<Option<String>>,
    /// Takes each message to write, and confirms it.
    pub input: mpsc::UnboundedSender<Outgoing>,
    /// What its steps have had of it.
    pub progress: Arc<Mutex<Progress>>,
}

/// What tells streams apart.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    /// The node and the rendered request, with the headers that its file gives it.
    pub target: String,
    /// The rendered body.
    pub body: Option<String>,
}

/// What the steps have had of a stream.
#[derive(Default)]
pub struct Progress {
    /// The number of messages that they had read before its node started again.
    pub read: usize,
    /// Whether one has read it after its end.
    pub has_seen_end: bool,
    /// For a request that is not declared as a stream: its whole response, from its end until a step takes it.
    pub outcome: Option<Result<Received, RequestError>>,
}

impl Request {
    /// The same request as a stream, as far as it speaks `protocol`.
    #[doc(hidden)]
    #[must_use]
    pub fn into_stream(self, protocol: Protocol) -> Self {
        self.changed(|it| {
            if it.protocol == protocol {
                let stream = it.stream.get_or_insert_default();
                if let RequestKind::Http { headers, .. } = &it.kind {
                    stream.own_headers = headers.keys().cloned().collect();
                }
            }
        })
    }

    /// Whether it is a stream for any kind of node.
    #[doc(hidden)]
    pub fn is_stream(&self) -> bool {
        self.forms().any(|it| it.stream.is_some())
    }

    /// Whether steps can write messages to it, if it is a stream.
    #[doc(hidden)]
    pub fn takes_messages(&self) -> bool {
        self.port().is_none() || self.protocol != Protocol::Plain
    }

    /// The same request in a scenario with these `open` streams.
    #[doc(hidden)]
    #[must_use]
    pub fn among(self, open: &Arc<OpenStreams>) -> Self {
        self.changed(|it| it.open = Arc::downgrade(open))
    }

    /// The same request with the doc string of a step: a message for a stream that takes some, and else the body.
    #[doc(hidden)]
    #[must_use]
    pub fn with_doc_string(self, text: &str) -> Self {
        self.changed(|it| {
            let takes_messages = it.takes_messages();
            match &mut it.stream {
                Some(stream) if takes_messages => {
                    stream.message = Some(text.to_owned());
                }
                _ => it.set_body(text),
            }
        })
    }
}

/// The JSON list of `messages`. Server-sent events are objects, since they have a type and an id.
pub(crate) fn list_of(messages: &[Event], are_events: bool) -> String {
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let typed = |text: &str| match json::check_syntax(text) {
        Ok(()) => text.to_owned(),
        Err(_) => quoted(text),
    };
    let items = messages.iter().filter(|it| !it.is_comment).map(|message| {
        let data = typed(&message.data);
        if !are_events {
            return data;
        }
        let kind = quoted(message.kind.as_deref().unwrap_or("message"));
        let id = message.id.as_deref().map_or("null".to_owned(), typed);
        format!(r#"{{"event":{kind},"id":{id},"data":{data}}}"#)
    });
    format!("[{}]", readable::joined(items, ","))
}

/// Whether one of the `messages` has the text `part`.
pub fn contain(messages: &[Event], part: &str) -> bool {
    messages.iter().any(|it| has_text(&it.data, part))
}

/// The type and the data of `message`, without line breaks.
pub fn in_one_line(message: &Event) -> String {
    let kind = message.kind.as_ref().map_or_default(|it| format!("{it}: "));
    kind + &readable::joined(message.data.lines().map(str::trim), " ")
}

/// The last `messages`, in about `chars_max` characters.
pub fn shown(messages: &[Event], chars_max: usize) -> String {
    let mut length = 0;
    let first = messages.iter().rposition(|it| {
        length += it.data.len() + 2;
        length > chars_max
    });
    // Masking would not recognise the end of a secret, so no message loses its beginning.
    let first = first.map_or(0, |it| (it + 1).min(messages.len() - 1));
    let last = messages[first..].iter().filter(|it| !it.is_comment);
    let last = last.map(in_one_line);
    let mark = if first > 0 { ".., " } else { "" };
    format!(
        "[{mark}{}]",
        shortened(&readable::joined(last, ", "), chars_max)
    )
}
