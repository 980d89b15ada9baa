//! Errors of backends.

use std::fmt;

use thiserror::Error;
use trellis_domain::{NodeName, Operation, VerdictKind};
use trellis_network::NetworkError;

use crate::{DynError, in_one_line};

/// A failed operation of a deployer or its node control.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ProviderError {
    /// A failed or rejected action on a node.
    #[error("cannot {action} {node}: {detail}")]
    Failed {
        /// The action.
        action: NodeAction,
        /// The node.
        node: NodeName,
        /// The reason, with its causes.
        detail: String,
    },
    /// A failure of the server from which nodes fetch their files.
    #[error("the cfgsync server of the cluster has failed: {detail}")]
    ConfigServer {
        /// The reason.
        detail: String,
    },
    /// No free port.
    #[error("cannot reserve a {endpoint} port for {node}: {detail}")]
    NoPort {
        /// The node.
        node: NodeName,
        /// The endpoint.
        endpoint: String,
        /// The tried ports, and what to change.
        detail: String,
    },
    /// An artifact path outside of the configuration folder.
    #[error("cannot configure {node}: the artifact path {path:?} leaves its configuration folder")]
    PathEscape {
        /// The node.
        node: NodeName,
        /// The path.
        path: String,
    },
    /// An unknown copy of data.
    #[error("{source_node} has no data saved as {label:?}; {known}")]
    UnknownCopy {
        /// The node that should have saved it.
        source_node: NodeName,
        /// The label.
        label: String,
        /// The known copies.
        known: String,
    },
    /// An unsupported operation.
    #[error("this backend cannot {operation} {node}")]
    Unsupported {
        /// The node.
        node: NodeName,
        /// The operation.
        operation: Operation,
    },
    /// The backend itself cannot be used.
    #[error("the backend {backend} cannot be used: {detail}")]
    Backend {
        /// The backend.
        backend: &'static str,
        /// The reason, and what to try.
        detail: String,
    },
    /// A teardown that could not remove all resources.
    #[error("cannot remove everything: {}; run `trellis clean`", left.join("; "))]
    LeftBehind {
        /// The remaining resources.
        left: Vec<String>,
    },
    /// A network for faults that cannot be set up.
    #[error(transparent)]
    Network(#[from] NetworkError),
    /// A fault that has nothing to act on.
    #[error("cannot {operation} {node}: {detail}")]
    #[non_exhaustive]
    NoEffect {
        /// The operation.
        operation: Operation,
        /// The node.
        node: NodeName,
        /// What is missing, and what to try.
        detail: String,
    },
}

impl ProviderError {
    /// The kind of the failure of a scenario that it ends.
    pub fn verdict_kind(&self) -> VerdictKind {
        match self {
            Self::NoEffect { .. } => VerdictKind::Inconclusive,
            Self::PathEscape { .. } | Self::UnknownCopy { .. } | Self::Unsupported { .. } => {
                VerdictKind::Mistake
            }
            Self::Failed { .. }
            | Self::ConfigServer { .. }
            | Self::NoPort { .. }
            | Self::Backend { .. }
            | Self::LeftBehind { .. }
            | Self::Network(_) => VerdictKind::Environment,
        }
    }

    /// The error of an `operation` that has nothing to act on.
    pub fn no_effect(operation: Operation, node: NodeName, detail: String) -> Self {
        Self::NoEffect {
            operation,
            node,
            detail,
        }
    }

    /// Fails if a cleanup has `left` resources.
    pub fn check_nothing_left(left: Vec<String>) -> Result<(), Self> {
        left.is_empty().ok_or(Self::LeftBehind { left })
    }
}

/// An action of a backend on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeAction {
    /// Reserve its ports and folders.
    Place,
    /// Write its artifacts.
    Configure,
    /// Start it for the first time.
    Launch,
    /// Execute an operation of a step.
    Operate(Operation),
    /// Copy its configuration.
    Collect,
}

impl NodeAction {
    /// The error of this action on `node`. A cause that is a [`ProviderError`] already names its node, and is returned unchanged.
    pub fn failed(self, node: &NodeName, cause: impl Into<DynError>) -> ProviderError {
        match cause.into().downcast::<ProviderError>() {
            Ok(error) => *error,
            Err(cause) => ProviderError::Failed {
                action: self,
                node: node.clone(),
                detail: in_one_line(&*cause),
            },
        }
    }
}

impl fmt::Display for NodeAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Place => f.write_str("reserve ports and folders for"),
            Self::Configure => f.write_str("configure"),
            Self::Launch => f.write_str("launch"),
            Self::Operate(operation) => operation.fmt(f),
            Self::Collect => f.write_str("collect the configuration of"),
        }
    }
}
