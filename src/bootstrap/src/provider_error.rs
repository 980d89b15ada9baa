//! Errors of backends.

use std::{collections::BTreeMap, io, path::PathBuf, time::Duration};

use thiserror::Error;
use trellis_domain::{NodeName, Operation};

use crate::{Doing, LedgerError};

/// A failed operation of a deployer or its node control.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ProviderError {
    /// A failed file operation.
    #[error("cannot {doing} {node}: {path} failed", path = path.display())]
    File {
        /// The operation.
        doing: Doing,
        /// The node.
        node: NodeName,
        /// The file or folder.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// The program cannot be run.
    #[error("cannot launch {node}: {program} did not run; {hint}", program = program.display())]
    Program {
        /// The node.
        node: NodeName,
        /// The program.
        program: PathBuf,
        /// Advice for the user.
        hint: String,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// Another failed system call.
    #[error("cannot {doing} {node}: {detail}")]
    System {
        /// The operation.
        doing: Doing,
        /// The node.
        node: NodeName,
        /// The failed call.
        detail: String,
        /// The cause.
        #[source]
        source: io::Error,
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
    /// A killed node that has not ended.
    #[error("{node} ({instance}) is still running {waited:?} after it was killed")]
    StillThere {
        /// The node.
        node: NodeName,
        /// Its process or container.
        instance: String,
        /// The time since the kill.
        waited: Duration,
    },
    /// A node that did not reach the requested state.
    #[error("cannot {operation} {node}: {detail}")]
    Unfinished {
        /// The node.
        node: NodeName,
        /// The operation.
        operation: Operation,
        /// The last state.
        detail: String,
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
    /// An unknown node, or one in the wrong state.
    #[error("cannot {doing} {node}: {detail}")]
    Misplaced {
        /// The operation.
        doing: Doing,
        /// The node.
        node: NodeName,
        /// The reason.
        detail: String,
    },
    /// An unsupported operation.
    #[error("this backend cannot {operation} {node}")]
    Unsupported {
        /// The node.
        node: NodeName,
        /// The operation.
        operation: Operation,
    },
    /// A resource could not be recorded in the ledger, so it was not created.
    #[error("cannot {doing} {node}: cannot write the run ledger")]
    Ledger {
        /// The operation.
        doing: Doing,
        /// The node.
        node: NodeName,
        /// The cause.
        #[source]
        source: LedgerError,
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
}

impl ProviderError {
    /// The node `source` has no copy `label`. `known` lists all nodes with copies by label.
    pub fn unknown_copy(
        source: &NodeName,
        label: &str,
        known: BTreeMap<String, Vec<NodeName>>,
    ) -> Self {
        let saved = known.into_iter().filter(|(_, nodes)| !nodes.is_empty());
        let saved = saved.map(|(label, nodes)| {
            let nodes: Vec<&str> = nodes.iter().map(NodeName::as_str).collect();
            format!("{label:?} of {}", nodes.join(", "))
        });
        let saved: Vec<String> = saved.collect();
        Self::UnknownCopy {
            source_node: source.clone(),
            label: label.to_owned(),
            known: if saved.is_empty() {
                "nothing was saved yet".to_owned()
            } else {
                format!("saved are {}", saved.join("; "))
            },
        }
    }
}
