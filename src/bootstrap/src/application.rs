//! The port to applications: how to configure, start, probe and identify one kind of node.
//!
//! The harness knows nothing else about a system under test. Its leaders, blocks or wallets are the subject of its client, its observer and its steps.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
};

use cfgsync_core::ArtifactFile;
use trellis_domain::{
    AppName, CapabilitySet, EndpointName, NetworkIdentity, NoEndpoint, NodeHandle, NodeName, PeerId,
};
use trellis_logs::LogAlarms;
use trellis_macros::async_trait;

use crate::{
    Address, ClusterHooks, Deployer, DynError, NodeCommand, NodePort, PortAccess, PortSpec, Probe,
    Provisioning,
};

/// One kind of node.
///
/// Methods are called concurrently and must not block.
#[async_trait]
pub trait Application: Send + Sync + 'static {
    /// The name in features and reports.
    fn name(&self) -> &AppName;

    /// The operations that the application supports. A node has those that its backend supports too.
    fn capabilities(&self) -> CapabilitySet;

    /// The ports that each node listens on.
    fn ports(&self) -> Vec<PortSpec>;

    /// The command for `node`. Its files are in place when it runs.
    fn command(&self, node: &NodePlan) -> NodeCommand;

    /// The files that `node` needs to start, for these `peers`. Paths are relative to the node's configuration folder, without `..`.
    ///
    /// May be called several times and must have no side effects.
    ///
    /// # Errors
    /// The files cannot be made. The harness adds the name of the node.
    fn artifacts(&self, node: &NodePlan, peers: &[PeerPlan])
    -> Result<Vec<ArtifactFile>, DynError>;

    /// The YAML or JSON artifact that accepts configuration overrides; `None` if there is none.
    fn config_artifact(&self) -> Option<&str>;

    /// Log lines that fail a scenario, in addition to panics, and lines that are allowed.
    fn log_alarms(&self) -> LogAlarms {
        LogAlarms::default()
    }

    /// The application for one cluster, if its probes need the folder of the logs (see [`log_file`](crate::log_file)) or the access to the ports. Called once for each cluster.
    fn for_cluster(&self, logs: &Path, access: PortAccess) -> Option<Arc<dyn Application>> {
        let _ = (logs, access);
        None
    }

    /// The application with the running nodes of its dependencies, each with the name of its dependency; `None` if it does not use their addresses.
    fn with_dependencies(&self, nodes: &[(String, NodeHandle)]) -> Option<Arc<dyn Application>> {
        let _ = nodes;
        None
    }

    /// The kinds, initialisation and setup of its nodes, if it has any. Called on the result of [`Application::for_cluster`].
    fn provisioning(&self) -> Option<Arc<dyn Provisioning>> {
        None
    }

    /// What it wants to learn of its cluster. Called on the result of [`Application::for_cluster`].
    fn hooks(&self) -> Option<&dyn ClusterHooks> {
        None
    }

    /// The deployer of an application that starts its nodes by itself, next to nodes on `backend`.
    fn own_deployer(&self, backend: &str) -> Option<Arc<dyn Deployer>> {
        let _ = backend;
        None
    }

    /// Checks once whether `node` is ready. The harness repeats the call, with a deadline for each.
    ///
    /// # Errors
    /// The node cannot be reached yet. If the wait fails, the harness shows the last error.
    async fn probe(&self, node: &NodeHandle) -> Result<Probe, DynError>;

    /// Requests the identity of a ready `node`.
    ///
    /// # Errors
    /// The node does not answer.
    async fn identify(&self, node: &NodeHandle) -> Result<SelfDescription, DynError>;
}

/// The properties of a node, decided before it has files or a process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodePlan {
    /// Its name.
    pub name: NodeName,
    /// Its number in the cluster, never reused. It begins at 1, or far higher if the node joins a foreign cluster.
    pub index: u64,
    /// The name of its network: unique for each cluster on this machine, or that of the foreign cluster it joins.
    pub network: String,
    /// Whether it is a founding node. Other nodes join a running cluster.
    pub founding: bool,
    /// Its ports, by endpoint name.
    pub ports: BTreeMap<EndpointName, NodePort>,
    /// The folder of its artifacts, as a path for the node.
    pub config_dir: PathBuf,
    /// Its data folder, as a path for the node. Survives restarts.
    pub data_dir: PathBuf,
}

/// The data of a node that its peers get.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerPlan {
    /// Its name.
    pub name: NodeName,
    /// Its number in the cluster; `None` for a borrowed node.
    pub index: Option<u64>,
    /// Whether it is a founding node.
    pub founding: bool,
    /// Its addresses for other nodes, by endpoint name.
    pub addresses: BTreeMap<EndpointName, Address>,
}

impl NodePlan {
    /// The port of the endpoint `name`.
    ///
    /// # Errors
    /// There is no such endpoint.
    pub fn port(&self, name: &str) -> Result<&NodePort, NoEndpoint> {
        let missing = || NoEndpoint::new(&self.name, name);
        named(&self.ports, name).ok_or_else(missing)
    }

    /// The data for its peers.
    pub fn as_peer(&self) -> PeerPlan {
        let ports = self.ports.iter();
        PeerPlan {
            name: self.name.clone(),
            index: Some(self.index),
            founding: self.founding,
            addresses: ports
                .map(|(name, port)| (name.clone(), port.address.clone()))
                .collect(),
        }
    }
}

impl PeerPlan {
    /// The address of the endpoint `name`.
    pub fn address(&self, name: &str) -> Option<&Address> {
        named(&self.addresses, name)
    }
}

fn named<'a, T>(ports: &'a BTreeMap<EndpointName, T>, name: &str) -> Option<&'a T> {
    let mut ports = ports.iter();
    let found = ports.find(|(key, _)| key.as_str() == name);
    found.map(|(_, port)| port)
}

/// The identity that a node reports.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SelfDescription {
    /// Its id on its own network, if it has one.
    pub peer_id: Option<PeerId>,
    /// Its network.
    pub network: NetworkIdentity,
}

/// The variable that makes a copy of this program the process of a node without a server.
pub const SERVERLESS: &str = "__TRELLIS_SERVERLESS";

/// The variable that tells a check by `1` or `0` whether the command that it is about had succeeded before the crash.
pub const SUCCEEDED: &str = "TRELLIS_SUCCEEDED";

/// The folder that all local nodes of a cluster share. It lies beside the folder of the node that has this `data`.
pub fn shared_folder(data: &Path) -> PathBuf {
    data.parent().unwrap_or(data).with_file_name(".shared")
}
