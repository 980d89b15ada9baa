//! The stream: events in order, from a given sequence on.
//!
//! The client's own ordered consumer is not used: after a disconnection it resumes at its own position, without checking whether the stream is still the same.
//! Here every disconnection ends the subscription, and before the next one begins the checkpoints are compared with the stream (see `checks`).

mod checks;
mod order;
mod subscription;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use async_nats::{
    Client, ClientError, ConnectOptions, Event, ServerAddr, Subject,
    jetstream::{
        self, Context, ErrorCode,
        context::GetStreamErrorKind,
        message::StreamMessage,
        stream::{RawMessageErrorKind, RetentionPolicy, Stream},
    },
};
use bytes::Bytes;
use thiserror::Error;
use tokio::sync::Notify;

pub use self::checks::BlockedReason;
pub(crate) use self::{checks::examine, subscription::Subscription};
use crate::{
    nats::{authorised, without_password},
    settings::Settings,
};

/// The error of the client when the server refuses its credentials.
const REFUSED: &str = "authorization violation";

/// A message of the stream.
#[derive(Debug, Clone)]
pub(crate) struct Delivery {
    pub(crate) sequence: u64,
    /// When the stream got it, in nanoseconds since 1970.
    pub(crate) published: i128,
    pub(crate) subject: Subject,
    pub(crate) payload: Bytes,
    /// How many messages follow it.
    pub(crate) pending: u64,
}

/// The state of a stream.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct StreamState {
    /// When the stream was created, in nanoseconds since 1970.
    pub(crate) created: i128,
    pub(crate) first: u64,
    /// 0 if the stream never had a message.
    pub(crate) last: u64,
    /// When the requested messages were published, as far as they still exist.
    pub(crate) published: BTreeMap<u64, i128>,
}

/// Why a subscription ended. The next one begins after the last event that was folded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Interruption {
    /// A message is missing.
    Gap,
    /// A sequence did not rise, or was delivered again.
    Disorder,
    /// The server was silent for too long.
    MissedHeartbeat,
    /// The connection was lost.
    Reconnected,
    /// The consumer was deleted.
    Ended,
}

impl Interruption {
    /// The name in metrics and reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::Gap => "gap",
            Self::Disorder => "disorder",
            Self::MissedHeartbeat => "missed_heartbeat",
            Self::Reconnected => "reconnected",
            Self::Ended => "ended",
        }
    }
}

/// Why a stream could not be read. It is tried again; nothing is skipped.
#[derive(Debug, Error)]
pub enum StreamError {
    /// The subscription has to begin again.
    #[error("the subscription ended: {}", _0.name())]
    Interrupted(Interruption),
    /// The stream does not exist.
    #[error("the stream {stream} does not exist; create it, the node retries")]
    Missing {
        /// Its name.
        stream: String,
    },
    /// The stream removes acknowledged events.
    #[error(
        "the stream {stream} has {retention:?} retention and removes events that were read; use one with limits retention"
    )]
    Retention {
        /// Its name.
        stream: String,
        /// Its retention policy.
        retention: RetentionPolicy,
    },
    /// The server does not support several subjects.
    #[error("several subjects need a NATS server from 2.10 on, and this one is {version}")]
    OldServer {
        /// Its version.
        version: String,
    },
    /// There is no connection.
    #[error(
        "cannot connect to NATS at {url}; start it with JetStream (nats-server -js), or set nats_url"
    )]
    Unreachable {
        /// The address.
        url: String,
    },
    /// The server refuses the user, password or token.
    #[error(
        "{url} refuses the connection; correct the user and password, or the token, in nats_url"
    )]
    Refused {
        /// The address.
        url: String,
    },
    /// The address is not valid.
    #[error("invalid nats_url {url}")]
    Address {
        /// The address.
        url: String,
        /// The cause.
        #[source]
        source: std::io::Error,
    },
    /// A request to the server failed.
    #[error("the NATS server failed to {operation}")]
    Server {
        /// The request.
        operation: &'static str,
        /// The cause.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}

impl StreamError {
    pub(crate) fn server(
        operation: &'static str,
        source: impl Into<Box<dyn std::error::Error + Send + Sync>>,
    ) -> Self {
        Self::Server {
            operation,
            source: source.into(),
        }
    }
}

/// The connection of a node to its stream. Clones share it.
#[derive(Clone)]
pub(crate) struct StreamClient {
    client: Client,
    pub(crate) context: Context,
    stream: String,
    subjects: Vec<String>,
    /// Without credentials.
    url: String,
    notes: Arc<ConnectionState>,
}

#[derive(Debug, Default)]
struct ConnectionState {
    /// How often a connection was lost.
    disconnections: AtomicU64,
    refused: AtomicBool,
}

impl StreamClient {
    /// A client that connects as soon as the server is available, and notifies `connected` of each connection.
    pub(crate) async fn new(
        settings: &Settings,
        connected: Arc<Notify>,
    ) -> Result<Self, StreamError> {
        let url = without_password(&settings.nats_url);
        let invalid = |source| StreamError::Address {
            url: url.clone(),
            source,
        };
        let address: ServerAddr = settings.nats_url.parse().map_err(invalid)?;
        let notes = Arc::new(ConnectionState::default());
        let noted = Arc::clone(&notes);
        let options = ConnectOptions::new()
            .name(format!("{}-{}", settings.group, settings.node))
            .retry_on_initial_connect()
            .event_callback(move |event| {
                match event {
                    Event::Disconnected => {
                        noted.disconnections.fetch_add(1, Ordering::Relaxed);
                    }
                    Event::Connected => {
                        noted.refused.store(false, Ordering::Relaxed);
                        connected.notify_one();
                    }
                    Event::ClientError(ClientError::Other(reason)) => {
                        noted
                            .refused
                            .store(reason.contains(REFUSED), Ordering::Relaxed);
                    }
                    _ => {}
                }
                async {}
            });
        let connecting = authorised(options, &address).connect(address).await;
        let client = connecting.map_err(|error| invalid(std::io::Error::other(error)))?;
        Ok(Self {
            context: jetstream::new(client.clone()),
            client,
            stream: settings.stream.clone(),
            subjects: settings.subjects.clone(),
            url,
            notes,
        })
    }

    /// Whether there is a connection.
    ///
    /// # Errors
    /// Why there is none.
    pub(crate) fn connected(&self) -> Result<(), StreamError> {
        let url = self.url.clone();
        if self.client.connection_state() == async_nats::connection::State::Connected {
            Ok(())
        } else if self.notes.refused.load(Ordering::Relaxed) {
            Err(StreamError::Refused { url })
        } else {
            Err(StreamError::Unreachable { url })
        }
    }

    /// Waits until everything is sent to the server.
    pub(crate) async fn flush(&self) {
        if let Err(error) = self.client.flush().await {
            tracing::warn!(%error, "cannot send the last acknowledgements");
        }
    }

    pub(crate) async fn stream(&self) -> Result<Stream, StreamError> {
        let found = self.context.get_stream(&self.stream).await;
        found.map_err(|error| match error.kind() {
            GetStreamErrorKind::JetStream(found)
                if found.error_code() == ErrorCode::STREAM_NOT_FOUND =>
            {
                StreamError::Missing {
                    stream: self.stream.clone(),
                }
            }
            _ => StreamError::server("describe the stream", error),
        })
    }

    /// The state of the stream, and when the messages at `sequences` were published.
    pub(crate) async fn facts(
        &self,
        sequences: &BTreeSet<u64>,
    ) -> Result<StreamState, StreamError> {
        self.connected()?;
        let stream = self.stream().await?;
        let info = stream.cached_info();
        let retention = info.config.retention;
        if retention != RetentionPolicy::Limits {
            return Err(StreamError::Retention {
                stream: self.stream.clone(),
                retention,
            });
        }
        // Older servers take one subject, and some of them ignore the others.
        if self.subjects.len() > 1 && !self.client.is_server_compatible(2, 10, 0) {
            let version = self.client.server_info().version;
            return Err(StreamError::OldServer { version });
        }
        let mut facts = StreamState {
            created: info.created.unix_timestamp_nanos(),
            first: info.state.first_sequence,
            last: info.state.last_sequence,
            published: BTreeMap::new(),
        };
        for sequence in sequences {
            if let Some(published) = published_at(&stream, *sequence).await? {
                facts.published.insert(*sequence, published);
            }
        }
        Ok(facts)
    }
}

/// When a message was published; `None` if the stream does not have it.
///
/// A request that fails is an error, because then it is unknown whether the message is still the same.
async fn published_at(stream: &Stream, sequence: u64) -> Result<Option<i128>, StreamError> {
    let state = &stream.cached_info().state;
    if sequence == 0 || !(state.first_sequence..=state.last_sequence).contains(&sequence) {
        return Ok(None);
    }
    let message = message(stream, sequence).await?;
    Ok(message.map(|it| it.time.unix_timestamp_nanos()))
}

/// The message at `sequence`, unless the stream has removed it.
pub(crate) async fn message(
    stream: &Stream,
    sequence: u64,
) -> Result<Option<StreamMessage>, StreamError> {
    match stream.get_raw_message(sequence).await {
        Ok(message) => Ok(Some(message)),
        Err(error) if matches!(error.kind(), RawMessageErrorKind::NoMessageFound) => Ok(None),
        Err(error) => Err(StreamError::server("return a message", error)),
    }
}
