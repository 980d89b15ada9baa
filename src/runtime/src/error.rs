//! Errors of operations on the nodes of a running cluster.

use std::fmt;

use thiserror::Error;
use trellis_bootstrap::{BootstrapError, LogTail, ProviderError, in_one_line};
use trellis_domain::{NodeName, Operation, Permit, Refusal, UnknownNode, VerdictKind};
use trellis_network::{InvalidFault, NetworkError};

/// A failed or rejected operation.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum OperationError {
    /// An unknown node.
    #[error(transparent)]
    Unknown(#[from] UnknownNode),
    /// The operation is not allowed on this node.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The provider of the node does not support any operations.
    #[error("cannot {operation} {node}: its provider does not support operations")]
    NoOperations {
        /// The operation.
        operation: Operation,
        /// The node.
        node: NodeName,
    },
    /// The backend failed.
    #[error("could not {operation} {node}{}", tail(log.as_ref()))]
    Provider {
        /// The operation.
        operation: Operation,
        /// The node.
        node: NodeName,
        /// The last lines of the node's log, if it could be read.
        log: Option<LogTail>,
        /// The error of the backend.
        #[source]
        source: Box<ProviderError>,
    },
    /// The node could not be configured, or did not become ready.
    #[error("could not {operation} {node}")]
    Bootstrap {
        /// The operation.
        operation: Operation,
        /// The node.
        node: NodeName,
        /// The cause.
        #[source]
        source: Box<BootstrapError>,
    },
    /// Operations on several nodes failed.
    #[error("{} nodes failed:{}", .0.len(), lines(.0))]
    Several(Vec<OperationError>),
    /// A fault that cannot be injected or healed as it is written.
    #[error(transparent)]
    Invalid(#[from] InvalidFault),
    /// A fault without an effect.
    #[error("the {fault} had no effect: {seen}")]
    Unconfirmed {
        /// The fault.
        fault: String,
        /// What was seen instead, and what to try.
        seen: String,
    },
    /// The router or a helper failed.
    #[error(transparent)]
    Network(#[from] NetworkError),
    /// The nodes were started without a network for faults.
    #[error(
        "the cluster was started without support for network faults; `trellis up` needs --network-faults, and a step or workload in Rust must declare Operation::DisturbNetwork"
    )]
    NoNetwork,
    /// A request of the application failed, or cannot be made.
    #[error("could not {action}: {problem}")]
    #[non_exhaustive]
    Request {
        /// What it was for.
        action: String,
        /// What was seen.
        problem: String,
        /// Whether the request has failed, or should not have been made.
        kind: VerdictKind,
    },
}

impl OperationError {
    /// The error of a request for `action`, such as `remove NODE_1`.
    #[doc(hidden)]
    pub fn request(action: String, problem: impl fmt::Display) -> Self {
        let problem = problem.to_string();
        Self::Request {
            action,
            problem,
            kind: VerdictKind::Inconclusive,
        }
    }

    /// The error of an `action` that makes no sense after the earlier steps.
    pub(crate) fn pointless(action: String, problem: &str) -> Self {
        Self::Request {
            action,
            problem: problem.to_owned(),
            kind: VerdictKind::Mistake,
        }
    }

    /// The kind of the failure of a scenario that it ends.
    pub fn verdict_kind(&self) -> VerdictKind {
        match self {
            Self::Unknown(_)
            | Self::Refused(_)
            | Self::NoOperations { .. }
            | Self::Invalid(_)
            | Self::NoNetwork => VerdictKind::Mistake,
            Self::Unconfirmed { .. } => VerdictKind::Inconclusive,
            Self::Network(_) => VerdictKind::Environment,
            Self::Request { kind, .. } => *kind,
            Self::Provider { source, .. } => source.verdict_kind(),
            Self::Bootstrap { source, .. } => match **source {
                // The cluster runs, so its application file can start a node.
                BootstrapError::Exited { .. } | BootstrapError::NotReady { .. }
                    if source.verdict_kind() == VerdictKind::Inconclusive =>
                {
                    VerdictKind::Violation
                }
                _ => source.verdict_kind(),
            },
            Self::Several(errors) => {
                let kinds = errors.iter().map(|it| Some(it.verdict_kind()));
                VerdictKind::of_all(kinds).unwrap_or(VerdictKind::Environment)
            }
        }
    }

    /// Wraps an error of the backend, without the log of the node.
    pub(crate) fn provider(permit: &Permit) -> impl Fn(ProviderError) -> Self {
        |source| Self::Provider {
            operation: permit.operation(),
            node: permit.name().clone(),
            log: None,
            source: Box::new(source),
        }
    }

    pub(crate) fn no_operations(permit: &Permit) -> Self {
        Self::NoOperations {
            operation: permit.operation(),
            node: permit.name().clone(),
        }
    }

    /// Wraps errors of `operation` on `node`.
    pub(crate) fn bootstrap(
        operation: Operation,
        node: &NodeName,
    ) -> impl Fn(BootstrapError) -> Self + Copy {
        move |source| Self::Bootstrap {
            operation,
            node: node.clone(),
            source: Box::new(source),
        }
    }
}

fn tail(log: Option<&LogTail>) -> String {
    let log = log.filter(|it| !it.lines.is_empty());
    log.map_or_default(|log| format!("; its log:\n{log}"))
}

fn lines(errors: &[OperationError]) -> String {
    let line = |error: &OperationError| format!("\n  {}", in_one_line(error));
    errors.iter().map(line).collect()
}
