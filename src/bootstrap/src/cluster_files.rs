//! The port to files that describe a whole cluster, such as Compose files: which nodes there are, and how they start.

use std::{fmt, path::PathBuf, sync::Arc};

use thiserror::Error;
use trellis_domain::{AppName, NodeName};

use crate::{Application, Deployer, DynError};

/// Reads files that describe a whole cluster.
pub trait ClusterFiles: fmt::Debug + Send + Sync + 'static {
    /// The application of these nodes where a scenario names none.
    fn application(&self) -> Arc<dyn Application>;

    /// Reads `files`; later ones amend earlier ones. Starts nothing, and blocks.
    ///
    /// # Errors
    /// Invalid files, or a missing program.
    fn read(&self, files: &[PathBuf]) -> Result<DescribedCluster, ClusterFileError>;
}

/// A cluster that files describe.
#[derive(Clone)]
pub struct DescribedCluster {
    /// The name of [`ClusterFiles::application`].
    pub app: AppName,
    /// Its nodes.
    pub nodes: Vec<NodeName>,
    /// Places, configures and starts them according to the files.
    pub deployer: Arc<dyn Deployer>,
}

impl fmt::Debug for DescribedCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("DescribedCluster")
            .field(&self.nodes)
            .finish()
    }
}

/// Files that cannot be used as a cluster.
#[derive(Debug, Error)]
pub enum ClusterFileError {
    /// This machine lacks a program for such files.
    #[error("{name} is not on this machine; {install}")]
    Unavailable {
        /// The program.
        name: String,
        /// The command that installs it.
        install: String,
    },
    /// The files are invalid.
    #[error(transparent)]
    Invalid(DynError),
}
