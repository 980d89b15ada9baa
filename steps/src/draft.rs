//! The draft: what a scenario's first steps say about the cluster that it wants, until there is one.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use trellis_bootstrap::DescribedCluster;
use trellis_domain::{
    AppName, AttachSpec, Credential, ExternalNode, ManagedNode, NodeName, OptIns, ReadinessPolicy,
    ScenarioSources, ScenarioSpec, UnknownIdentity,
};
use trellis_scenario::chain::{ChainOptions, WalletRegistry};

use crate::StepError;

/// The error for two attached clusters.
pub(crate) const TWO_CLUSTERS: &str =
    "the scenario attaches to a cluster already; list the nodes of another one as external nodes";
/// The error for managed nodes with an attached cluster.
pub(crate) const MANAGED_AND_ATTACHED: &str = "nodes of ours cannot be started beside an attached cluster; list its nodes as external nodes instead";

/// The description of a cluster that has not started yet.
#[derive(Debug, Clone, Default)]
pub struct Draft {
    /// The application, where one was named.
    pub app: Option<AppName>,
    /// The most nodes that there may be, where that was said.
    pub capacity: Option<usize>,
    /// Nodes are told only of the peers that the scenario names for them.
    pub only_named_peers: bool,
    /// Nodes that run already.
    pub external: Vec<ExternalNode>,
    /// The running cluster whose nodes are to be discovered, where one was named.
    pub attach: Option<AttachSpec>,
    /// The cluster that files describe, where the scenario names some.
    pub(crate) described: Option<(String, DescribedCluster)>,
    /// How to prove oneself to those of its nodes for which the provider knows nothing of their own.
    pub attached_credential: Option<Credential>,
    /// Nodes whose ownership clash is settled as owned.
    pub adopted: BTreeSet<NodeName>,
    /// The allowed operations on borrowed nodes, by name.
    pub opt_ins: OptIns,
    /// Whether nodes may keep parts of their network identity to themselves.
    pub unknown_identity: UnknownIdentity,
    /// Configuration overrides of every node that is started from now on.
    pub overrides: BTreeMap<String, String>,
    /// Configuration overrides of single nodes.
    pub node_overrides: BTreeMap<NodeName, BTreeMap<String, String>>,
    /// The peers that are named for single nodes.
    pub connections: BTreeMap<NodeName, BTreeSet<NodeName>>,
    /// The options of the chain.
    pub chain: ChainOptions,
    /// Wallets and groups of nodes that it spoke of before there was a cluster.
    pub(crate) wallets: WalletRegistry,
    /// How long a node may take to take part in the chain after a start that waits for it.
    pub online_within: Option<Duration>,
    /// How long the start that is under way may take, where it was said for this one.
    pub(crate) start_within: Option<Duration>,
    /// The label under which the data of nodes is saved whenever they are stopped.
    pub save_when_stopping: Option<String>,
    /// The copy of data that new nodes begin with: its label and its node.
    pub begin_from: Option<(String, NodeName)>,
    /// When the cluster counts as ready, where that was said.
    pub readiness: Option<ReadinessPolicy>,
    /// How long that may take, where that was said.
    pub ready_within: Option<Duration>,
}

impl Draft {
    /// The usual names of the first `count` nodes.
    pub fn names(count: usize) -> impl Iterator<Item = NodeName> {
        (1..=count).map(|n| format!("NODE_{n}").parse().expect("NODE_n is a node name"))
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
            connections: BTreeMap::new(),
            wallets: WalletRegistry::default(),
            begin_from: None,
            described: None,
            ..self
        }
    }

    /// Takes the nodes of `attach` instead of starting any.
    pub(crate) fn attach_to(
        &mut self,
        attach: AttachSpec,
        credential: Option<Credential>,
    ) -> Result<(), StepError> {
        if self.attach.is_some() {
            return Err(StepError::new(TWO_CLUSTERS));
        }
        self.attach = Some(attach);
        self.attached_credential = credential;
        Ok(())
    }

    /// The specification of a cluster that begins with the managed nodes `names`.
    ///
    /// # Errors
    /// Managed nodes beside an attached cluster.
    pub(crate) fn spec(
        &self,
        app: AppName,
        names: Vec<NodeName>,
    ) -> Result<ScenarioSpec, StepError> {
        let nodes: Vec<ManagedNode> = names.into_iter().map(|name| self.node(name)).collect();
        let external = self.external.clone();
        let sources = match (&self.attach, nodes.is_empty()) {
            (Some(_), false) => return Err(StepError::new(MANAGED_AND_ATTACHED)),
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

/// Checks that `capacity` has room for the node `new` in addition to `present` managed nodes.
pub(crate) fn check_capacity(
    capacity: Option<usize>,
    present: usize,
    new: &NodeName,
) -> Result<(), StepError> {
    match capacity {
        Some(capacity) if present >= capacity => Err(StepError::new(format!(
            "cannot start {new}: the cluster has a capacity of {capacity} nodes and {present} are in it already"
        ))),
        _ => Ok(()),
    }
}
