//! The draft: the cluster that the first steps of a scenario describe.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use trellis_bootstrap::DescribedCluster;
use trellis_domain::{
    AppName, AttachSpec, Credential, ExternalNode, ManagedNode, NodeKinds, NodeName, OptIns,
    ReadinessPolicy, ScenarioSources, ScenarioSpec, UnknownIdentity,
};
use trellis_sessions::{
    StepError,
    chain::{ChainOptions, WalletRegistry},
};

use super::snapshots::Chain;

/// The error for two attached clusters.
pub(crate) const TWO_CLUSTERS: &str = "the scenario is already attached to a cluster; list the nodes of another one as external nodes";
/// The error for managed nodes with an attached cluster.
pub(crate) const MANAGED_AND_ATTACHED: &str = "managed nodes cannot be combined with an attached cluster; list its nodes as external nodes instead";

/// The description of a cluster that has not started yet.
#[derive(Debug, Clone, Default)]
pub struct Draft {
    /// The application, if the scenario names one.
    pub app: Option<AppName>,
    /// The declared number of managed nodes, which is not a limit.
    pub capacity: Option<usize>,
    /// Nodes get only the peers that the scenario names for them.
    pub only_named_peers: bool,
    /// The external nodes.
    pub external: Vec<ExternalNode>,
    /// The running cluster whose nodes are to be discovered, if the scenario names one.
    pub attach: Option<AttachSpec>,
    /// The cluster that files describe, with the text that names them.
    pub described: Option<(String, DescribedCluster)>,
    /// The credential for attached nodes that have none from their provider.
    pub attached_credential: Option<Credential>,
    /// Nodes that are owned although a source lists them as borrowed.
    pub adopted: BTreeSet<NodeName>,
    /// The allowed operations on borrowed nodes, by name.
    pub opt_ins: OptIns,
    /// Whether nodes may omit parts of their network identity.
    pub unknown_identity: UnknownIdentity,
    /// Configuration overrides of every node that is started from now on.
    pub overrides: BTreeMap<String, String>,
    /// Configuration overrides of single nodes.
    pub node_overrides: BTreeMap<NodeName, BTreeMap<String, String>>,
    /// The kinds with which nodes first start.
    pub kinds: NodeKinds,
    /// The sizes of the disks of single nodes.
    pub disk_bytes: BTreeMap<NodeName, u64>,
    /// The peers that are named for single nodes.
    pub connections: BTreeMap<NodeName, BTreeSet<NodeName>>,
    /// The options of the chain.
    pub chain: ChainOptions,
    /// The nodes of a public chain that the scenario has listed.
    pub public_peers: Vec<ExternalNode>,
    /// The nodes of the local public chain, with the addresses of their proxies, if a step has made them rough.
    pub rough_peers: Option<trellis_domain::NodeInventory>,
    /// For how long the public chain may have no new block, if a step has said it.
    pub stall_after: Option<Duration>,
    /// Wallets and node groups that were declared before the cluster started.
    pub(crate) wallets: WalletRegistry,
    /// The deadline for a started node to be online.
    pub online_within: Option<Duration>,
    /// The readiness deadline of the current start, if its step sets one.
    pub start_within: Option<Duration>,
    /// The label under which the data of nodes is saved whenever they are stopped.
    pub save_when_stopping: Option<String>,
    /// The snapshot that new nodes start with: its label and its node.
    pub begin_from: Option<(String, NodeName)>,
    /// The chain of that snapshot, while the cluster starts from it.
    pub(crate) restored_chain: Option<Chain>,
    /// The readiness policy, if the scenario sets one.
    pub readiness: Option<ReadinessPolicy>,
    /// The readiness deadline, if the scenario sets one.
    pub ready_within: Option<Duration>,
}

impl Draft {
    /// The default names of the first `count` nodes.
    pub fn names(count: usize) -> impl Iterator<Item = NodeName> {
        (1..=count).map(|n| format!("NODE_{n}").parse().expect("NODE_n is a node name"))
    }

    /// The same for a number in a feature, which is checked against its limit first.
    ///
    /// # Errors
    /// Too many nodes.
    pub fn checked_names(count: usize) -> Result<Vec<NodeName>, String> {
        let count = trellis_settings::Limit::NODES.check(count);
        Ok(Self::names(count.map_err(|error| error.to_string())?).collect())
    }

    /// A managed node called `name`, with the overrides that it should have.
    pub fn node(&self, name: NodeName) -> ManagedNode {
        let mut overrides = self.overrides.clone();
        overrides.extend(self.node_overrides.get(&name).cloned().unwrap_or_default());
        let named = self.connections.get(&name).into_iter().flatten();
        let named: Vec<NodeName> = named.cloned().collect();
        ManagedNode {
            overrides,
            connected_to: (self.only_named_peers || !named.is_empty()).then_some(named),
            ..ManagedNode::new(name)
        }
    }

    /// The draft for the next cluster: everything except nodes and wallets.
    pub(crate) fn for_another_cluster(self) -> Self {
        Self {
            capacity: None,
            node_overrides: BTreeMap::new(),
            kinds: NodeKinds::new(),
            connections: BTreeMap::new(),
            wallets: WalletRegistry::default(),
            described: None,
            ..self
        }
    }

    /// Uses the nodes of `attach` instead of starting any.
    pub fn attach_to(
        &mut self,
        attach: AttachSpec,
        credential: Option<Credential>,
    ) -> Result<(), StepError> {
        if self.attach.is_some() {
            return Err(StepError::mistake(TWO_CLUSTERS));
        }
        self.attach = Some(attach);
        self.attached_credential = credential;
        Ok(())
    }

    /// The specification of a cluster that begins with the managed nodes `names`.
    ///
    /// # Errors
    /// Managed nodes together with an attached cluster.
    pub fn spec(&self, app: AppName, names: Vec<NodeName>) -> Result<ScenarioSpec, StepError> {
        let nodes: Vec<ManagedNode> = names.into_iter().map(|name| self.node(name)).collect();
        let external = self.external.clone();
        let sources = match (&self.attach, nodes.is_empty()) {
            (Some(_), false) => return Err(StepError::mistake(MANAGED_AND_ATTACHED)),
            (None, false) if let Some((file, _)) = &self.described => ScenarioSources::Composed {
                file: file.clone(),
                nodes,
                external,
            },
            (Some(attach), true) => ScenarioSources::Attached {
                attach: attach.clone(),
                external,
            },
            (None, true) => ScenarioSources::ExternalOnly { external },
            (None, false) => ScenarioSources::Managed { nodes, external },
        };
        let defaults = ScenarioSpec::new(app, sources);
        Ok(ScenarioSpec {
            readiness: self.readiness.unwrap_or(defaults.readiness),
            ready_within: self.ready_within.unwrap_or(defaults.ready_within),
            adopted: self.adopted.clone(),
            opt_ins: self.opt_ins.clone(),
            attached_credential: self.attached_credential.clone(),
            unknown_identity: self.unknown_identity,
            ..defaults
        })
    }
}
