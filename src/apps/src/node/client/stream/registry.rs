//! The streams of a scenario, and the rules by which a step finds the stream of an earlier step.

use std::sync::Arc;

use parking_lot::Mutex;
use reqwest::header::{AUTHORIZATION, COOKIE};
use trellis_requests::Request;

use super::{CloseGuard, Stream};
use crate::node::client::{NodeClient, Rendered};

/// The streams of a scenario, the oldest first. Clones share them.
#[derive(Clone, Default)]
pub struct Streams(Arc<Mutex<Vec<Entry>>>);

struct Entry {
    stream: Arc<Stream>,
    /// `None` once a step has closed the stream, which reports still show.
    guard: Option<CloseGuard>,
}

/// What tells streams apart.
#[derive(Clone)]
pub(in crate::node::client) struct Identity {
    /// The node and the rendered request, with the headers that the application file gives it.
    target: String,
    body: Option<Vec<u8>>,
    /// The headers that may show who is listening.
    user: Vec<Vec<u8>>,
}

/// Whether a request that is not declared as a stream reads the events of an earlier step.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Reuse {
    /// The request is sent again, as for a new status or new headers.
    Never,
    /// The call reads a stream whose end no step has seen, and whose node has not restarted.
    Current,
    /// The call reads any earlier stream, since a new connection would hide a gap.
    Any,
}

/// The stream that an earlier step has left for a request.
pub(in crate::node::client) enum Earlier {
    None,
    Same(Arc<Stream>),
    /// The stream was opened with other credentials or, if it is not declared, with other headers.
    OtherUser(Arc<Stream>),
}

impl Identity {
    pub(in crate::node::client) fn new(
        client: &NodeClient,
        own: &Request,
        rendered: &Rendered,
    ) -> Self {
        let node = client.node.name();
        let body = rendered.body();
        let http = match rendered {
            Rendered::Http(http) => http,
            Rendered::Command(line, _) | Rendered::Driver(line) => {
                return Self {
                    target: format!("{node} {line}"),
                    body,
                    user: Vec::new(),
                };
            }
        };
        let header = |name: &str| {
            http.headers()
                .get(name)
                .map_or_default(|it| it.as_bytes().to_vec())
        };
        let names = own.stream.iter().flat_map(|it| &it.own_headers);
        let own_headers: Vec<_> = names.map(|name| header(name)).collect();
        // Without a declaration, any header may select a user, or the first event to send.
        let user = if own.stream.is_some() {
            vec![header(AUTHORIZATION.as_str()), header(COOKIE.as_str())]
        } else {
            http.headers()
                .iter()
                .flat_map(|(name, value)| [name.as_str().into(), value.as_bytes().into()])
                .collect()
        };
        Self {
            target: format!("{node} {} {} {own_headers:?}", http.method(), http.url()),
            body,
            user,
        }
    }

    fn is_same_request(&self, other: &Self) -> bool {
        self.target == other.target && self.body == other.body
    }
}

impl Streams {
    /// All streams, also those that have been closed.
    pub fn all(&self) -> Vec<Arc<Stream>> {
        self.0
            .lock()
            .iter()
            .map(|entry| Arc::clone(&entry.stream))
            .collect()
    }

    /// Closes the streams that no step has closed, and returns them.
    pub fn close_all(&self) -> Vec<Arc<Stream>> {
        self.0
            .lock()
            .iter_mut()
            .filter_map(|entry| entry.guard.take().map(|_| Arc::clone(&entry.stream)))
            .collect()
    }

    /// The stream that `own` means, unless a step has closed it.
    pub(in crate::node::client) fn find(
        &self,
        own: &Request,
        identity: &Identity,
    ) -> Option<Arc<Stream>> {
        // A step without a body means the last stream to which a doc string has given one.
        let takes_any_body =
            own.stream.is_some() && !own.takes_messages() && identity.body.is_none();
        let entries = self.0.lock();
        let entry = entries.iter().rfind(|entry| {
            let other = &entry.stream.identity;
            entry.guard.is_some()
                && (other.is_same_request(identity)
                    || takes_any_body && other.target == identity.target)
        });
        entry.map(|entry| Arc::clone(&entry.stream))
    }

    pub(in crate::node::client) fn earlier(
        &self,
        client: &NodeClient,
        own: &Request,
        identity: &Identity,
        reuse: Reuse,
    ) -> Earlier {
        let Some(stream) = self.find(own, identity) else {
            return Earlier::None;
        };
        let is_reused = match reuse {
            _ if own.stream.is_some() => true,
            Reuse::Never => false,
            Reuse::Current => !stream.has_seen_end() && !stream.has_restarted(client),
            Reuse::Any => true,
        };
        if !is_reused {
            Earlier::None
        } else if stream.identity.user == identity.user {
            Earlier::Same(stream)
        } else {
            Earlier::OtherUser(stream)
        }
    }

    /// Keeps a new `stream` open for later steps.
    ///
    /// Returns the guard instead if a live stream for the same request is already kept. The new
    /// stream then only lasts as long as the call that has opened it.
    pub(in crate::node::client) fn keep(
        &self,
        client: &NodeClient,
        stream: &Arc<Stream>,
        guard: CloseGuard,
    ) -> Option<CloseGuard> {
        let mut entries = self.0.lock();
        let same = entries.iter_mut().find(|entry| {
            entry.guard.is_some() && entry.stream.identity.is_same_request(&stream.identity)
        });
        if let Some(entry) = same {
            if entry.stream.end().is_none() && !entry.stream.has_restarted(client) {
                return Some(guard);
            }
            entry.guard = None;
        }
        entries.push(Entry {
            stream: Arc::clone(stream),
            guard: Some(guard),
        });
        None
    }

    /// Closes `stream`, so that the next step opens a new one.
    pub(in crate::node::client) fn close(&self, stream: &Arc<Stream>) {
        for entry in self.0.lock().iter_mut() {
            entry.guard.take_if(|_| Arc::ptr_eq(&entry.stream, stream));
        }
    }

    /// Forgets `stream`, which has turned out to be an ordinary response.
    pub(in crate::node::client) fn forget(&self, stream: &Arc<Stream>) {
        self.0
            .lock()
            .retain(|entry| !Arc::ptr_eq(&entry.stream, stream));
    }
}
