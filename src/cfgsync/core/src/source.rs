//! Config source: the port through which a server registers nodes and gets their files.

use std::{fmt, sync::Arc, time::SystemTime};

use serde::Serialize;
use thiserror::Error;
use tokio::sync::watch;
use trellis_macros::async_trait;

use crate::{NodeArtifactsPayload, NodeRegistration};

/// Any error of an application.
pub type DynCfgsyncError = Box<dyn std::error::Error + Send + Sync>;

/// Accepts registrations and provides the files of each node. Many requests call it at once.
#[async_trait]
pub trait NodeConfigSource: Send + Sync + 'static {
    /// Registers a node, in place of an earlier registration with the same identifier.
    ///
    /// # Errors
    /// The source does not serve this node, or has reached a limit.
    ///
    /// # Cancel safety
    /// A dropped call may have registered the node; it can be repeated.
    async fn register(
        &self,
        registration: NodeRegistration,
    ) -> Result<RegisterOutcome, RegisterError>;

    /// The current state of a node's files. It must not wait for other nodes: the server does that, with [`NodeConfigSource::changes`].
    ///
    /// # Errors
    /// The files cannot be made; the node gets status 500.
    ///
    /// # Cancel safety
    /// Dropping loses nothing.
    async fn resolve(
        &self,
        registration: &NodeRegistration,
    ) -> Result<ConfigResolution, DynCfgsyncError>;

    /// A counter that increases whenever [`NodeConfigSource::resolve`] may have a new result.
    fn changes(&self) -> watch::Receiver<u64>;

    /// The registered and the missing nodes.
    fn overview(&self) -> RegistrationOverview;
}

/// The state of a node's files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConfigResolution {
    /// The files; many nodes can share one payload.
    Ready(Arc<NodeArtifactsPayload>),
    /// The files are not ready yet.
    NotReady(NotReady),
    /// The source has no files for this node; the text is the reason.
    Missing(String),
}

impl ConfigResolution {
    /// The state of a node that must register first.
    pub fn unregistered(identifier: &str) -> Self {
        Self::Missing(format!(
            "{identifier:?} has not registered; register the node before requesting its files"
        ))
    }
}

/// Why files are not ready.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NotReady {
    /// How many nodes have registered.
    pub registered: usize,
    /// How many nodes are expected; `None` if only the application knows.
    pub expected: Option<usize>,
    /// The expected nodes that have not registered, if their names are known. The first ten are enough for the message.
    pub missing: Vec<String>,
}

/// How many names a message lists.
pub(crate) const NAMED_MAX: usize = 10;

impl NotReady {
    /// `3 of 5 registered, missing node-4, node-5`.
    pub(crate) fn summary(&self) -> String {
        let registered = self.registered;
        let count = match self.expected {
            Some(expected) => format!("{registered} of {expected} registered"),
            None => format!("{registered} registered"),
        };
        if self.missing.is_empty() {
            return count;
        }
        let named = self.missing.len().min(NAMED_MAX);
        let names = self.missing[..named].join(", ");
        let absent = self.expected.unwrap_or(0).saturating_sub(registered);
        match absent.max(self.missing.len()) - named {
            0 => format!("{count}, missing {names}"),
            more => format!("{count}, missing {names} and {more} more"),
        }
    }
}

impl From<RegistrationOverview> for NotReady {
    fn from(overview: RegistrationOverview) -> Self {
        Self {
            registered: overview.registered.len(),
            expected: overview.expected,
            missing: overview.missing,
        }
    }
}

/// `not ready: 3 of 5 registered, missing node-4, node-5`.
impl fmt::Display for NotReady {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "not ready: {}", self.summary())
    }
}

/// The effect of a registration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RegisterOutcome {
    /// The node was not known before.
    New,
    /// The node had another address or other metadata.
    Changed,
    /// The node had the same registration.
    Unchanged,
}

/// Why a registration is refused.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RegisterError {
    /// The node is not among those that the source serves.
    #[error("{identifier:?} is not a node of this deployment; known nodes: {known}")]
    Unknown {
        /// The node.
        identifier: String,
        /// Some of the nodes that it serves.
        known: String,
    },
    /// The maximum number of nodes has registered.
    #[error("{limit} nodes are registered, which is the limit of this server")]
    Full {
        /// The limit.
        limit: usize,
    },
    /// The registrations would exceed their memory limit.
    #[error(
        "the metadata of {identifier:?} do not fit into the {limit} bytes that this server keeps for all registrations"
    )]
    TooLarge {
        /// The node.
        identifier: String,
        /// The limit.
        limit: usize,
    },
}

impl RegisterError {
    /// The error for a node that is not among the `known` ones.
    pub fn unknown<'a>(identifier: &str, known: impl IntoIterator<Item = &'a String>) -> Self {
        let known = readable::abridged(known, ", ", NAMED_MAX);
        Self::Unknown {
            identifier: identifier.to_owned(),
            known: if known.is_empty() {
                "none".to_owned()
            } else {
                known
            },
        }
    }
}

/// The registered and the missing nodes: the body of `GET /registrations`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RegistrationOverview {
    /// Increases with each new or changed registration.
    pub version: u64,
    /// Whether the files are ready.
    pub ready: bool,
    /// The nodes that have registered, by identifier.
    pub registered: Vec<RegistrationRecord>,
    /// How many nodes are expected; absent if only the application knows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expected: Option<usize>,
    /// The expected nodes that have not registered, if their names are known.
    pub missing: Vec<String>,
    /// Since when a node has been missing, in JSON as seconds since 1970; absent if none is missing.
    #[serde(
        skip_serializing_if = "Option::is_none",
        serialize_with = "seconds::some"
    )]
    pub waiting_since: Option<SystemTime>,
}

/// A node in the overview. It has no metadata, because they may contain keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RegistrationRecord {
    /// The node.
    pub identifier: String,
    /// Its address.
    pub ip: std::net::IpAddr,
    /// The version of its last change.
    pub version: u64,
    /// The time of its first registration, in JSON as seconds since 1970.
    #[serde(serialize_with = "seconds::of")]
    pub since: SystemTime,
}

/// Serializes times as whole seconds since 1970.
mod seconds {
    use std::time::{SystemTime, UNIX_EPOCH};

    use serde::Serializer;

    pub(super) fn of<S: Serializer>(time: &SystemTime, serializer: S) -> Result<S::Ok, S::Error> {
        let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
        serializer.serialize_u64(since.as_secs())
    }

    #[expect(clippy::ref_option, reason = "serde passes the field as it is")]
    pub(super) fn some<S: Serializer>(
        time: &Option<SystemTime>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        match time {
            Some(time) => of(time, serializer),
            None => serializer.serialize_none(),
        }
    }
}
