//! Applications as 9009a13 named and described them.

#![allow(deprecated)]

pub(crate) mod logos_file;
mod placeholders;

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use quick_async_trait::async_trait;
use trellis_bootstrap::{
    Application, ArtifactFile, DynError, NodePlan, PeerPlan, PortAccess, Probe, SelfDescription,
    delegate_application,
};
use trellis_domain::{NodeHandle, Secret};

use crate::{bitcoin::BitcoinApp, devchain, logos::LogosApp};

/// The application `devchain`.
#[derive(Clone)]
#[deprecated = "use `devchain::application`"]
pub struct DevchainApp {
    app: LogosApp,
}

impl DevchainApp {
    /// The application for the node program at `program`.
    pub fn new(program: impl Into<PathBuf>) -> Self {
        let app = devchain::application("devchain", program);
        Self { app }
    }
}

#[async_trait]
impl Application for DevchainApp {
    delegate_application!(app: name, capabilities, ports, command, config_artifact, log_alarms, provisioning);

    fn artifacts(
        &self,
        node: &NodePlan,
        peers: &[PeerPlan],
    ) -> Result<Vec<ArtifactFile>, DynError> {
        self.app.artifacts(node, peers)
    }

    fn for_cluster(&self, logs: &Path, access: PortAccess) -> Option<Arc<dyn Application>> {
        self.app.for_cluster(logs, access)
    }

    async fn probe(&self, node: &NodeHandle) -> Result<Probe, DynError> {
        self.app.probe(node).await
    }

    async fn identify(&self, node: &NodeHandle) -> Result<SelfDescription, DynError> {
        self.app.identify(node).await
    }
}

/// A chain of the Bitcoin family.
#[derive(Clone, Copy, Debug)]
#[deprecated = "use `BitcoinApp::litecoin`, or an application file with `binding = \"bitcoin\"`"]
pub struct Flavour(fn(Secret) -> BitcoinApp);

impl Flavour {
    /// Litecoin.
    pub fn litecoin() -> Self {
        Self(BitcoinApp::litecoin)
    }

    /// Its application, whose nodes require `password`.
    pub fn application(self, password: Secret) -> BitcoinApp {
        self.0(password)
    }
}
