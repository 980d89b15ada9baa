//! Errors of the start of a cluster.

use std::{fmt, path::PathBuf, time::Duration};

use thiserror::Error;
use trellis_clock::Stalled;
use trellis_domain::{
    EndpointError, InventoryError, KindName, MergeError, NodeName, ReadinessPolicy, Refusal,
    SourcesError, UnknownNode, VerdictKind,
};

use crate::{
    AttachError, DynError, ExitReport, ForeignListener, Missing, NodeReadiness, PatchError,
    ProviderError, ValidationError,
};

/// A failed start of a cluster. All started resources have been removed.
#[derive(Debug, Error)]
pub enum BootstrapError {
    /// Invalid sources.
    #[error("the sources of the scenario are invalid")]
    Sources(#[from] SourcesError),
    /// An unknown attach provider.
    #[error("cannot attach to {attach}: unknown attach provider; {hint}")]
    NoAttachProvider {
        /// Provider and cluster.
        attach: String,
        /// The known providers.
        hint: String,
    },
    /// A failed discovery.
    #[error("cannot discover the nodes of {attach}")]
    Attach {
        /// Provider and cluster.
        attach: String,
        /// The cause.
        #[source]
        source: AttachError,
    },
    /// A cluster without nodes.
    #[error("no node was found in {attach}; check that it runs, and its name; {missing}")]
    NothingFound {
        /// Provider and cluster.
        attach: String,
        /// The expected nodes.
        missing: Missing,
    },
    /// A cluster without enough nodes.
    #[error(
        "{policy} cannot be met with the {} found in {attach}; {missing}",
        count(*found)
    )]
    TooFewFound {
        /// Provider and cluster.
        attach: String,
        /// The policy.
        policy: ReadinessPolicy,
        /// The number of found nodes.
        found: usize,
        /// The expected nodes.
        missing: Missing,
    },
    /// A managed node for a cluster without managed nodes.
    #[error(
        "cannot start {node}: the cluster began without managed nodes; add one to the first step"
    )]
    NoFleet {
        /// The node.
        node: NodeName,
    },
    /// An operation that the start of a node needs is not allowed.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The backend failed.
    #[error("the backend cannot provide the managed nodes")]
    Provider(#[from] ProviderError),
    /// The application failed to make the files of a node.
    #[error("the application {app} cannot make the files of {node}")]
    Artifacts {
        /// The application.
        app: String,
        /// The node.
        node: NodeName,
        /// The cause.
        #[source]
        source: DynError,
    },
    /// An invalid configuration override.
    #[error("invalid configuration override for {node}")]
    Patch {
        /// The node.
        node: NodeName,
        /// The cause.
        #[source]
        source: PatchError,
    },
    /// The backend returned an invalid address.
    #[error("invalid address of {node}")]
    Address {
        /// The node.
        node: NodeName,
        /// The cause.
        #[source]
        source: EndpointError,
    },
    /// Contradicting entries for a node.
    #[error("the nodes cannot be merged into one inventory")]
    Merge(#[from] MergeError),
    /// An unknown node.
    #[error("a node is missing in the inventory")]
    Unknown(#[from] UnknownNode),
    /// A node ended before it was ready.
    #[error("{node} ended before it was ready: {report}")]
    Exited {
        /// The node.
        node: NodeName,
        /// Its exit status and the end of its log.
        report: Box<ExitReport>,
    },
    /// Another process answers in the place of a node.
    #[error(
        "port {} of {node} is taken by {}, which does not belong to the node; end that process, or choose other ports with --ports",
        listener.port,
        listener.process
    )]
    PortTaken {
        /// The node.
        node: NodeName,
        /// The port and the process.
        listener: ForeignListener,
    },
    /// Too few nodes became ready.
    #[error("not ready within {within:?} ({policy}):{}", lines(nodes, "\n"))]
    NotReady {
        /// The policy.
        policy: ReadinessPolicy,
        /// The deadline.
        within: Duration,
        /// The last state of each node.
        nodes: Vec<NodeReadiness>,
    },
    /// The policy cannot be met by waiting.
    #[error("{policy} cannot be met with {}:{}", count(nodes.len()), lines(nodes, "\n"))]
    NeverReady {
        /// The policy.
        policy: ReadinessPolicy,
        /// The last state of each node.
        nodes: Vec<NodeReadiness>,
    },
    /// The identity of a ready node is unknown.
    #[error("{node} is ready but cannot be identified")]
    Identify {
        /// The node.
        node: NodeName,
        /// The cause.
        #[source]
        source: DynError,
    },
    /// The cluster failed to start while its disk was full.
    #[error(
        "the disk of {} is full; free space on it, or choose another folder with --out",
        folder.display()
    )]
    DiskFull {
        /// A folder on that disk.
        folder: PathBuf,
        /// The failed start.
        #[source]
        source: Box<BootstrapError>,
    },
    /// Preflight found operations that are not possible, or incompatible nodes.
    #[error("preflight rejected the scenario")]
    Preflight(#[from] ValidationError),
    /// The run was interrupted.
    #[error("interrupted while {0}")]
    Cancelled(&'static str),
    /// A node cannot have a kind.
    #[error("{node} cannot run as {:?}", kind.as_str())]
    Kind {
        /// The node.
        node: NodeName,
        /// The kind.
        kind: KindName,
        /// The cause.
        source: DynError,
    },
    /// An initialisation command failed.
    #[error("cannot initialise {node}")]
    Init {
        /// The node.
        node: NodeName,
        /// The command and its output.
        source: DynError,
    },
    /// The setup of the ready nodes failed.
    #[error("cannot set up the cluster")]
    Setup {
        /// The request and its answer.
        source: DynError,
    },
    /// An application that this one needs did not start.
    #[error("{app} needs {name}")]
    Dependency {
        /// The application.
        app: String,
        /// The name of the dependency.
        name: String,
        /// The cause.
        source: DynError,
    },
    /// The members did not take in a node, or did not let it go.
    #[error("the members did not accept the change for {node}")]
    Membership {
        /// The node.
        node: NodeName,
        /// The last request and its answer.
        source: DynError,
    },
    /// A stall of the harness leaves it unknown whether the nodes were ready in time.
    #[error("the nodes are ready, but perhaps too late")]
    Stalled(#[from] Stalled),
    /// A readiness probe that can never succeed.
    #[error("cannot probe {node}")]
    Probe {
        /// The node.
        node: NodeName,
        /// The cause.
        source: DynError,
    },
    /// A command that migrates a node in an upgrade failed.
    #[error("cannot migrate {node} to {:?}", kind.as_str())]
    Migration {
        /// The node.
        node: NodeName,
        /// Its new kind.
        kind: KindName,
        /// The command and its output.
        source: DynError,
    },
    /// The environment ended a node before it was ready, as in an eviction.
    #[error("{node} ended before it was ready: {report}")]
    Disrupted {
        /// The node.
        node: NodeName,
        /// The reason and the end of its log.
        report: Box<ExitReport>,
    },
    /// A node logged a panic or an alarm while it was starting.
    #[error("{node} logged a panic or an alarm during its start: {line}")]
    Alarm {
        /// The node.
        node: NodeName,
        /// The first line of the alarm.
        line: String,
    },
}

impl BootstrapError {
    /// The kind of the failure of a scenario that it ends.
    pub fn verdict_kind(&self) -> VerdictKind {
        match self {
            Self::Provider(error) => error.verdict_kind(),
            Self::Dependency { source, .. } => source
                .downcast_ref()
                .map_or(VerdictKind::Mistake, Self::verdict_kind),
            Self::Membership { .. } | Self::Alarm { .. } => VerdictKind::Violation,
            // Until a cluster has run, a broken node looks the same as a wrong command line or probe.
            Self::Exited { .. }
            | Self::NotReady { .. }
            | Self::NeverReady { .. }
            | Self::Identify { .. }
            | Self::Init { .. }
            | Self::Migration { .. }
            | Self::Setup { .. } => VerdictKind::Inconclusive,
            Self::Sources(_)
            | Self::NoAttachProvider { .. }
            | Self::Attach {
                source: AttachError::UnknownCluster { .. },
                ..
            }
            | Self::NoFleet { .. }
            | Self::Refused(_)
            | Self::Artifacts { .. }
            | Self::Patch { .. }
            | Self::Merge(_)
            | Self::Unknown(_)
            | Self::Preflight(_)
            | Self::Probe { .. }
            | Self::Kind { .. } => VerdictKind::Mistake,
            Self::Attach { .. }
            | Self::NothingFound { .. }
            | Self::TooFewFound { .. }
            | Self::Address { .. }
            | Self::PortTaken { .. }
            | Self::DiskFull { .. }
            | Self::Disrupted { .. }
            | Self::Cancelled(_)
            | Self::Stalled(_) => VerdictKind::Environment,
        }
    }

    pub(crate) fn kind(node: &NodeName, kind: &KindName, source: impl Into<DynError>) -> Self {
        Self::Kind {
            node: node.clone(),
            kind: kind.clone(),
            source: source.into(),
        }
    }

    /// The error of a probe that can never succeed. It ends the wait for `node` at once.
    pub fn probe(node: NodeName, source: DynError) -> Self {
        Self::Probe { node, source }
    }

    /// The error of the dependency `name` of `app`.
    pub fn dependency(app: &str, name: &str, source: impl Into<DynError>) -> Self {
        Self::Dependency {
            app: app.to_owned(),
            name: name.to_owned(),
            source: source.into(),
        }
    }
}

impl From<InventoryError> for BootstrapError {
    fn from(error: InventoryError) -> Self {
        match error {
            InventoryError::Merge(error) => error.into(),
            InventoryError::Unknown(error) => error.into(),
        }
    }
}

fn count(nodes: usize) -> String {
    match nodes {
        0 => "no nodes".to_owned(),
        _ => readable::counted(nodes, "node"),
    }
}

/// Each item after a `start`, which begins with a line break.
pub(crate) fn lines(items: &[impl fmt::Display], start: &str) -> String {
    readable::joined(items.iter().map(|item| format!("{start}{item}")), "")
}
