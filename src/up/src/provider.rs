//! Attach provider `up`: attaches features to clusters of `trellis up`. The supervisor executes the operations that a feature allows.

use std::{path::PathBuf, sync::Arc, time::Duration};

use tokio::time::timeout;
use trellis_bootstrap::{
    Address, AttachError, AttachProvider, ClusterLayout, Discovery, DynError, Instance, LogTail,
    MissingNode, NodeAction, NodeOperations, Probe, ProviderError, StopReport, in_one_line,
};
use trellis_domain::{Capability, CapabilitySet, NodeName, Operation, Permit};
use trellis_macros::async_trait;

use crate::{
    Action, ActionReport, ClientError, ClusterClient, ClusterPart, NodeStatus, Phase,
    lease::UpLender,
};

/// The deadline for a supervisor, whose process may be suspended.
const ANSWER_WITHIN: Duration = Duration::from_secs(30);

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

    /// The client for `NAME` or `NAME/DEPENDENCY`.
    fn find(&self, cluster: &str) -> Result<ClusterClient, AttachError> {
        let name = cluster.split('/').next().unwrap_or(cluster).parse();
        let name = name.map_err(|error| unknown(cluster, in_one_line(&error)))?;
        ClusterClient::find(&self.state, Some(&name), &self.client).map_err(|error| match error {
            ClientError::NotUp { .. } | ClientError::Killed { .. } => {
                unknown(cluster, error.to_string())
            }
            error => inaccessible(cluster, error),
        })
    }
}

/// The part that `cluster` names.
fn part_of<'a>(cluster: &str, parts: &'a [ClusterPart]) -> Option<&'a ClusterPart> {
    let (members, dependencies) = parts.split_first()?;
    let Some((_, name)) = cluster.rsplit_once('/') else {
        return Some(members);
    };
    dependencies
        .iter()
        .find(|part| part.nodes.iter().any(|node| node.name.as_str() == name))
}

fn unknown(cluster: &str, hint: String) -> AttachError {
    AttachError::UnknownCluster {
        cluster: cluster.to_owned(),
        hint,
    }
}

fn inaccessible(cluster: &str, error: impl Into<DynError>) -> AttachError {
    AttachError::Failed {
        cluster: cluster.to_owned(),
        source: error.into(),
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
        let failed = |error: ClientError| inaccessible(cluster, error);
        let client = self.find(cluster)?;
        let name = client.name();
        let status = client.status().await.map_err(failed)?;
        if status.phase != Phase::Running {
            return Err(unknown(cluster, format!("{name} is starting or ending")));
        }
        let nodes = if cluster.contains('/') {
            let parts = client.parts().await.map_err(failed)?;
            let lacking = || unknown(cluster, format!("{name} has no such dependency"));
            part_of(cluster, &parts).ok_or_else(lacking)?.nodes.clone()
        } else {
            status.nodes
        };
        let (running, down): (Vec<_>, Vec<_>) = nodes.into_iter().partition(|node| node.is_running);
        let missing = |node: NodeStatus| MissingNode {
            name: node.name,
            why: node.state,
        };
        Ok(Discovery {
            nodes: running.into_iter().map(Into::into).collect(),
            missing: down.into_iter().map(missing).collect(),
            operations: Some(Arc::new(UpOperations(client))),
        })
    }

    async fn layout(&self, cluster: &str) -> Result<Option<ClusterLayout>, AttachError> {
        let client = self.find(cluster)?;
        let parts = timeout(ANSWER_WITHIN, client.parts())
            .await
            .map_err(|_| inaccessible(cluster, format!("no answer within {ANSWER_WITHIN:?}")))?
            .map_err(|error| inaccessible(cluster, error))?;
        let Some(part) = part_of(cluster, &parts) else {
            return Ok(None);
        };
        let with_kind =
            |node: &NodeStatus| (node.name.clone(), part.kinds.get(&node.name).cloned());
        let mut layout =
            ClusterLayout::new(part.app.clone(), part.nodes.iter().map(with_kind).collect());
        let needed = parts[1..].iter().flat_map(|it| &it.nodes);
        let needed =
            needed.filter(|node| node.is_running && !layout.nodes.contains_key(&node.name));
        layout.dependencies = needed.map(|node| node.name.clone()).collect();
        let has_network = client.get("lease").await;
        let lender = UpLender {
            state: self.state.clone(),
            name: client.name().clone(),
            client: self.client.clone(),
            has_network: has_network.map_err(|error| inaccessible(cluster, error))?,
        };
        Ok(Some(layout.with_lender(Arc::new(lender))))
    }

    async fn probe(&self, cluster: &str, node: &NodeName) -> Result<Probe, DynError> {
        let client = self.find(cluster)?;
        Ok(client.probe(node).await?)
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
        // A published port may be another one after each start.
        let parts = self.0.parts().await;
        let parts = parts.map_err(|error| failed(permit.name(), permit.operation(), &error))?;
        let mut nodes = parts.iter().flat_map(|it| &it.nodes);
        let node = nodes.find(|it| it.name == *permit.name());
        let endpoints = node.into_iter().flat_map(|it| &it.endpoints);
        let addresses = endpoints.map(|it| {
            let address = Address {
                host: it.address().host().to_owned(),
                port: it.address().port(),
                scheme: it.url().expose().scheme().to_owned().into(),
            };
            (it.name().clone(), address)
        });
        Ok(Instance {
            label: done.instance.unwrap_or_default(),
            addresses: addresses.collect(),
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
