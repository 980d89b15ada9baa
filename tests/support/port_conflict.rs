//! An application for a port conflict: when its first node gets its port, another process already listens there.
//!
//! Otherwise it is openraft-kv. It tests that the harness then starts the node on another port.

use std::net::TcpListener;

use openraft_kv::OpenRaftKv;
use parking_lot::Mutex;
use trellis_bootstrap::{
    Application, ArtifactFile, DynError, NodePlan, PeerPlan, Probe, SelfDescription,
    delegate_application,
};
use trellis_domain::{AppName, NodeHandle};
use trellis_macros::async_trait;

/// openraft-kv with a conflict on the first port.
pub struct PortConflict {
    name: AppName,
    app: OpenRaftKv,
    /// Listens until the process ends.
    listener: Mutex<Option<TcpListener>>,
}

impl PortConflict {
    /// `app` under the name `openraft-kv-port-conflict`.
    pub fn new(app: OpenRaftKv) -> Self {
        let name = "openraft-kv-port-conflict"
            .parse()
            .expect("the name is a valid one");
        Self {
            name,
            app,
            listener: Mutex::default(),
        }
    }

    fn take_port(&self, node: &NodePlan) -> Result<(), DynError> {
        let mut listener = self.listener.lock();
        if listener.is_none() {
            let port = node.ports.values().next().ok_or("the node has no port")?;
            *listener = Some(TcpListener::bind(port.listen)?);
        }
        Ok(())
    }
}

#[async_trait]
impl Application for PortConflict {
    delegate_application!(app: capabilities, ports, command, config_artifact);

    fn name(&self) -> &AppName {
        &self.name
    }

    fn artifacts(
        &self,
        node: &NodePlan,
        peers: &[PeerPlan],
    ) -> Result<Vec<ArtifactFile>, DynError> {
        self.take_port(node)?;
        self.app.artifacts(node, peers)
    }

    async fn probe(&self, node: &NodeHandle) -> Result<Probe, DynError> {
        self.app.probe(node).await
    }

    async fn identify(&self, node: &NodeHandle) -> Result<SelfDescription, DynError> {
        self.app.identify(node).await
    }
}
