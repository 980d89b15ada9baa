//! Attach provider `up`: attaches features to clusters of `trellis up`. The supervisor executes the operations that a feature allows.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use quick_async_trait::async_trait;
use trellis_bootstrap::{
    AttachError, AttachProvider, DiscoveredNode, Discovery, Instance, LogTail, MissingNode,
    NodeAction, NodeOperations, ProviderError, StopReport, in_one_line,
};
use trellis_domain::{Capability, CapabilitySet, NodeName, Operation, Permit};

use crate::{Action, ActionReport, ClientError, ClusterClient, NodeStatus, Phase};

/// Attaches to clusters that `trellis up` keeps. Their nodes are borrowed; only `trellis down` ends them.
#[derive(Debug, Clone)]
pub struct UpClusters {
    state: PathBuf,
    client: String,
}

impl UpClusters {
    /// Its name in features.
    pub const NAME: &str = "up";

    /// A provider for the clusters in the state folder `state`.
    pub fn new(state: impl Into<PathBuf>) -> Self {
        Self {
            state: state.into(),
            client: "feature run".to_owned(),
        }
    }

    /// Makes supervisors report requests as those of `client`.
    #[must_use]
    pub fn with_client(mut self, client: impl Into<String>) -> Self {
        self.client = client.into();
        self
    }
}

#[async_trait]
impl AttachProvider for UpClusters {
    fn name(&self) -> &'static str {
        Self::NAME
    }

    fn capabilities(&self) -> CapabilitySet {
        let capabilities = [
            Capability::Lifecycle,
            Capability::Pause,
            Capability::Logs,
            Capability::Snapshot,
        ];
        capabilities.into_iter().collect()
    }

    async fn discover(&self, cluster: &str) -> Result<Discovery, AttachError> {
        let unknown = |hint: String| AttachError::UnknownCluster {
            cluster: cluster.to_owned(),
            hint,
        };
        let failed = |error: ClientError| AttachError::Failed {
            cluster: cluster.to_owned(),
            source: error.into(),
        };
        let name = cluster.parse();
        let name = name.map_err(|error| unknown(in_one_line(&error)))?;
        let client = match ClusterClient::find(&self.state, Some(&name), &self.client) {
            Err(error @ (ClientError::NotUp { .. } | ClientError::Killed { .. })) => {
                return Err(unknown(error.to_string()));
            }
            found => found.map_err(failed)?,
        };
        let status = client.status().await.map_err(failed)?;
        if status.phase != Phase::Running {
            return Err(unknown(format!("{name} is starting or ending")));
        }
        let nodes = status.nodes.into_iter();
        let (running, down): (Vec<_>, Vec<_>) = nodes.partition(|node| node.is_running);
        let discovered = |node: NodeStatus| DiscoveredNode {
            name: node.name,
            endpoints: node.endpoints.into_iter().collect(),
            credential: None,
            capabilities: node.capabilities,
        };
        let missing = |node: NodeStatus| MissingNode {
            name: node.name,
            why: node.state,
        };
        Ok(Discovery {
            nodes: running.into_iter().map(discovered).collect(),
            missing: down.into_iter().map(missing).collect(),
            operations: Some(Arc::new(UpOperations(client))),
        })
    }
}

/// Operations that the supervisor executes.
#[derive(Debug)]
struct UpOperations(ClusterClient);

impl UpOperations {
    async fn act(&self, permit: &Permit, action: Action) -> Result<ActionReport, ProviderError> {
        let done = self.0.act(permit.name(), &action).await;
        done.map_err(|error| failed(permit.name(), permit.operation(), &error))
    }
}

fn failed(node: &NodeName, operation: Operation, error: &ClientError) -> ProviderError {
    NodeAction::Operate(operation).failed(node, in_one_line(error))
}

#[async_trait]
impl NodeOperations for UpOperations {
    async fn start(&self, permit: &Permit) -> Result<Instance, ProviderError> {
        let done = self.act(permit, Action::Start).await?;
        Ok(Instance {
            label: done.instance.unwrap_or_default(),
            addresses: BTreeMap::new(),
        })
    }

    /// The grace period is that of the supervisor.
    async fn stop(&self, permit: &Permit, _grace: Duration) -> Result<StopReport, ProviderError> {
        let done = self.act(permit, Action::Stop).await?;
        Ok(StopReport {
            took: done.took,
            forced: done.forced,
            crash: None,
        })
    }

    async fn kill(&self, permit: &Permit) -> Result<(), ProviderError> {
        self.act(permit, Action::Kill).await.map(drop)
    }

    async fn pause(&self, permit: &Permit) -> Result<(), ProviderError> {
        self.act(permit, Action::Pause).await.map(drop)
    }

    async fn resume(&self, permit: &Permit) -> Result<(), ProviderError> {
        self.act(permit, Action::Resume).await.map(drop)
    }

    async fn save_data(&self, permit: &Permit, label: &str) -> Result<(), ProviderError> {
        let label = label.to_owned();
        self.act(permit, Action::SaveData { label }).await.map(drop)
    }

    async fn restore_data(
        &self,
        permit: &Permit,
        label: &str,
        source: &NodeName,
    ) -> Result<(), ProviderError> {
        let (label, source) = (label.to_owned(), source.clone());
        let action = Action::RestoreData { label, source };
        self.act(permit, action).await.map(drop)
    }

    async fn log_tail(&self, node: &NodeName, lines: usize) -> Result<LogTail, ProviderError> {
        let tail = self.0.log(node, lines).await;
        tail.map_err(|error| failed(node, Operation::ReadLogs, &error))
    }
}
