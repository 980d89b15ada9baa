//! Publisher: messages to one stream, each stored once.

use std::time::Duration;

use async_nats::{
    ConnectError, ConnectOptions, HeaderMap, ServerAddr,
    connection::State,
    header::NATS_MESSAGE_ID,
    jetstream::{
        self, Context,
        context::{CreateStreamError, PublishError},
        stream,
    },
};
use percent_encoding::percent_decode_str;
use thiserror::Error;
use tokio::time::timeout;

const CONNECTED_WITHIN: Duration = Duration::from_secs(5);
/// The interval between attempts to reconnect.
const RECONNECT_INTERVAL: Duration = Duration::from_millis(50);
/// How long the server may take to store a message.
const STORED_WITHIN: Duration = Duration::from_secs(2);
/// How long the server recognises a message that is sent again; far longer than a restart takes.
const DUPLICATE_WINDOW: Duration = Duration::from_hours(1);

/// Why a publisher cannot be opened.
#[derive(Debug, Error)]
pub enum OpenError {
    /// No connection.
    #[error("cannot connect to the NATS server")]
    Connect(#[from] ConnectError),
    /// The stream does not exist and cannot be created.
    #[error("cannot create the stream {stream}; does the server run with JetStream?")]
    Stream {
        /// Its name.
        stream: String,
        /// The cause.
        source: CreateStreamError,
    },
}

/// Why a message is not known to be stored. Send it again under the same id.
#[derive(Debug, Error)]
pub enum StoreError {
    /// The connection is lost.
    #[error("the NATS server is not connected")]
    Disconnected,
    /// The server did not answer in time.
    #[error("the NATS server did not store the message within {STORED_WITHIN:?}")]
    TimedOut,
    /// The server refused it.
    #[error("the NATS server did not store the message")]
    Refused(#[from] PublishError),
}

/// Publishes to one stream. Cheap to clone; it reconnects by itself.
#[derive(Debug, Clone)]
pub struct Publisher(Context);

/// The client takes credentials only from its options.
fn with_credentials_of(url: &str) -> ConnectOptions {
    // The connection reports an invalid address.
    let Ok(address) = url.parse::<ServerAddr>() else {
        return ConnectOptions::new();
    };
    let decoded = |text| percent_decode_str(text).decode_utf8_lossy().into_owned();
    match (address.username(), address.password()) {
        (None, None) => ConnectOptions::new(),
        (Some(token), None) => ConnectOptions::with_token(decoded(token)),
        (user, Some(password)) => {
            let user = decoded(user.unwrap_or_default());
            ConnectOptions::with_user_and_password(user, decoded(password))
        }
    }
}

impl Publisher {
    /// Connects to the server at `url`, and creates `stream` for `subjects` if it does not exist.
    ///
    /// # Errors
    /// A server that cannot be used.
    pub async fn open(url: &str, stream: &str, subjects: &str) -> Result<Self, OpenError> {
        let options = with_credentials_of(url)
            .connection_timeout(CONNECTED_WITHIN)
            .reconnect_delay_callback(|_| RECONNECT_INTERVAL);
        let mut context = jetstream::new(options.connect(url).await?);
        context.set_timeout(STORED_WITHIN);
        let config = stream::Config {
            name: stream.to_owned(),
            subjects: vec![subjects.to_owned()],
            duplicate_window: DUPLICATE_WINDOW,
            ..stream::Config::default()
        };
        let created = context.get_or_create_stream(config).await;
        created.map_err(|source| OpenError::Stream {
            stream: stream.to_owned(),
            source,
        })?;
        Ok(Self(context))
    }

    /// Sends a message, and returns its sequence: the first one if a message with this `id` is stored already.
    ///
    /// # Errors
    /// No acknowledgement. The message may still have been stored.
    pub async fn publish(
        &self,
        subject: String,
        id: &str,
        body: Vec<u8>,
    ) -> Result<u64, StoreError> {
        // Without a connection, the client would queue the message and each repetition.
        if self.0.client().connection_state() != State::Connected {
            return Err(StoreError::Disconnected);
        }
        let mut headers = HeaderMap::new();
        headers.insert(NATS_MESSAGE_ID, id);
        let sent = self.0.publish_with_headers(subject, headers, body.into());
        let stored = timeout(STORED_WITHIN, async { sent.await?.await }).await;
        let acknowledged = stored.map_err(|_| StoreError::TimedOut)??;
        Ok(acknowledged.sequence)
    }
}
