//! Errors of starting or reaching a cluster.

use std::{io, path::PathBuf};

use thiserror::Error;
use trellis_bootstrap::{AbandonedRun, BootstrapError, DynError, LedgerError};
use trellis_domain::{ClusterName, NameError};

/// Why `trellis up` did not start a cluster.
#[derive(Debug, Error)]
pub enum UpError {
    /// A running cluster has this name.
    #[error(
        "a cluster {name} is up already; end it with `trellis down --cluster {name}`, or choose another name with --name"
    )]
    AlreadyUp {
        /// The name.
        name: ClusterName,
    },
    /// The name is too long for a run.
    #[error("the name of the cluster cannot be used")]
    Name(#[from] NameError),
    /// The run ledger cannot be written.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// The folder of the run cannot be used.
    #[error("cannot use the folder {}", folder.display())]
    Folder {
        /// The folder.
        folder: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The cluster did not become ready.
    #[error("{name} did not start; logs and configurations of its nodes are in {}", logs.display())]
    Bootstrap {
        /// The name.
        name: ClusterName,
        /// The folder with the logs.
        logs: PathBuf,
        /// The cause.
        source: Box<BootstrapError>,
    },
    /// An application or backend panicked.
    #[error("the start of the cluster panicked")]
    Panicked(#[from] tokio::task::JoinError),
    /// The backend is not available, or the run cannot be recorded.
    #[error(transparent)]
    Run(#[from] trellis_runtime::RunError),
}

/// A failed request to a supervisor.
#[derive(Debug, Error)]
pub enum ClientError {
    /// There is no such cluster.
    #[error("no cluster {}is up; {}", name.as_ref().map_or_default(|name| format!("{name} ")), alternatives(up))]
    NotUp {
        /// The name, if one was given.
        name: Option<ClusterName>,
        /// Clusters that are up.
        up: Vec<ClusterName>,
    },
    /// There are several clusters, and none was named.
    #[error("several clusters are up; choose one with --cluster: {}", list(up))]
    Ambiguous {
        /// Clusters that are up.
        up: Vec<ClusterName>,
    },
    /// No cluster was named, and only other projects have one.
    #[error(
        "no cluster of this project is up; name that of another one with --cluster: {}",
        list(up)
    )]
    OfOtherProjects {
        /// Clusters that are up.
        up: Vec<ClusterName>,
    },
    /// The supervisor was killed.
    #[error(
        "the supervisor of {name} was killed, and its nodes with it; `trellis clean` removes the leftovers"
    )]
    Killed {
        /// The name.
        name: ClusterName,
        /// The leftovers.
        run: AbandonedRun,
    },
    /// The supervisor does not answer, or is of another version.
    #[error("the supervisor of {name} did not answer; it may be starting or ending")]
    Unreachable {
        /// The name.
        name: ClusterName,
        /// The cause.
        source: DynError,
    },
    /// The supervisor refused a request.
    #[error("{reason}")]
    Refused {
        /// The reason.
        reason: String,
    },
    /// A later release wrote the folder of the cluster.
    #[error("the cluster in {} has format version {found}, but this program reads up to version {known}; upgrade Trellis", folder.display())]
    Newer {
        /// The folder.
        folder: PathBuf,
        /// Its version.
        found: String,
        /// The newest version that this program reads.
        known: u64,
    },
    /// The run ledgers cannot be read.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
}

fn alternatives(up: &[ClusterName]) -> String {
    if up.is_empty() {
        "start one with `trellis up SPEC`".to_owned()
    } else {
        format!("clusters that are up: {}", list(up))
    }
}

fn list(names: &[ClusterName]) -> String {
    let names: Vec<&str> = names.iter().map(ClusterName::as_str).collect();
    names.join(", ")
}
