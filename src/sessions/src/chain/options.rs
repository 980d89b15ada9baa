//! Options of the chain that a cluster is to keep. The application's port applies them.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use trellis_domain::{ExternalNode, NodeName};

use super::{AccountRef, ChainApp, driver::FUNDS_OF_NODE};
use crate::StepResult;

/// The options of a chain. Unset options have the application's default.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ChainOptions {
    /// Outputs of wallets in the genesis block.
    pub resources: Vec<WalletResource>,
    /// The account that pays all fees, if there is one.
    pub sponsor: Option<FeeSponsor>,
    /// The time from the start of the cluster to the genesis time.
    pub begins_in: Option<Duration>,
    /// k: a block with this many blocks above it is final.
    pub security_parameter: Option<u32>,
    /// How long a node waits after its initial download before it takes part.
    pub prolonged_bootstrap: Option<Duration>,
    /// Whether nodes download the chain before they take part.
    pub uses_ibd: bool,
    /// The peers for that download; all known peers if it is empty.
    pub ibd_peers: BTreeSet<NodeName>,
    /// Addresses of peers outside the cluster, in the application's own form.
    pub initial_peers: Vec<String>,
    /// Values at dotted paths of the deployment settings, which all nodes share.
    pub deployment_overrides: BTreeMap<String, String>,
    /// Whether the nodes join an existing chain, for which no genesis is made.
    pub joins_existing: bool,
    /// The deployment settings of that chain, if the port could fetch them.
    pub existing_deployment: Option<String>,
    /// How many of the first nodes are providers of the Blend service.
    pub blend_providers: Option<usize>,
    /// The managed nodes of the scenario, including those that start later.
    pub nodes: BTreeSet<NodeName>,
}

impl ChainOptions {
    /// Makes the nodes join the chain of `nodes`, with its deployment settings if nodes of `app` serve them.
    ///
    /// # Errors
    /// No node that serves them answers.
    #[doc(hidden)]
    pub async fn join(&mut self, app: &dyn ChainApp, nodes: &[ExternalNode]) -> StepResult {
        self.joins_existing = true;
        self.existing_deployment = app.existing_deployment(nodes).await?;
        Ok(())
    }
}

/// The funds that `options` ask for in a genesis block: each account with the number of its outputs and the value of each.
pub fn genesis_funds(options: &ChainOptions) -> impl Iterator<Item = (AccountRef, u64, u64)> {
    let users = options.resources.iter().map(|it| {
        let account = AccountRef::Index(it.account_index);
        (account, it.token_count, it.token_amount)
    });
    let sponsor = options.sponsor.iter();
    let sponsor = sponsor.map(|it| (AccountRef::Sponsor, it.tokens, it.value));
    let nodes = options.nodes.iter();
    let nodes = nodes.map(|node| (AccountRef::Node(node.clone()), 1, FUNDS_OF_NODE));
    users.chain(sponsor).chain(nodes)
}

/// Outputs of one account in the genesis block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WalletResource {
    /// The number of the account.
    pub account_index: u64,
    /// The number of outputs.
    pub token_count: u64,
    /// The value of each, in the smallest unit.
    pub token_amount: u64,
}

/// The outputs of the account that pays all fees.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FeeSponsor {
    /// The number of outputs.
    pub tokens: u64,
    /// The value of each.
    pub value: u64,
}
