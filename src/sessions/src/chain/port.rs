//! The port: an application whose nodes keep a chain.
//!
//! `ChainApp::deploy` creates the application for one scenario, with its genesis and peers. The deployment provides a `ChainSource` for each node, the configuration of the observer, and the wallets.

use std::sync::Arc;

use readable::NodeUrl;
use trellis_bootstrap::Application;
use trellis_chain::{
    ChainObserverConfig, ChainSource, Owner,
    http::{HttpAuth, HttpConfig},
};
use trellis_domain::{Credential, Endpoint, ExternalNode, KindName, NodeHandle};
use trellis_macros::async_trait;

use super::{ChainFeature, ChainOptions, ChainSession, ChainWallets, Pace};
use crate::{StepError, StepResult};

/// An application that can run chains with different options.
#[async_trait]
pub trait ChainApp: Send + Sync + 'static {
    /// The application for a chain with these options.
    ///
    /// # Errors
    /// An option that it does not support.
    fn deploy(&self, options: &ChainOptions) -> StepResult<Arc<dyn ChainDeployment>>;

    /// The deployment settings of an existing chain, such as its genesis, from one of its `nodes`; `None` if nodes get them in another way. It becomes [`ChainOptions::existing_deployment`].
    ///
    /// # Errors
    /// No node that answers.
    async fn existing_deployment(&self, nodes: &[ExternalNode]) -> StepResult<Option<String>> {
        let _ = nodes;
        Ok(None)
    }

    /// The client of a node that is known by its endpoints only, such as a public peer.
    ///
    /// # Errors
    /// Endpoints that nodes of this application do not have.
    fn public_source(&self, node: &ExternalNode) -> StepResult<Arc<dyn ChainSource>>;

    /// The client of a node that is known by one URL, as for `trellis sync-check`. By default a [`public_source`](ChainApp::public_source).
    ///
    /// # Errors
    /// An address that nodes of this application cannot have.
    fn source_at(&self, config: HttpConfig) -> StepResult<Arc<dyn ChainSource>> {
        self.public_source(&node_at(config)?)
    }

    /// Whether its chains make blocks all the time. Otherwise a sync check asks the nodes.
    fn is_steady(&self) -> bool {
        true
    }

    /// Why it does not have `feature`, and what to do about it. The check refuses the steps that need it.
    fn lacks(&self, feature: ChainFeature) -> Option<String> {
        let _ = feature;
        None
    }

    /// Checks that nodes accept an override of their configuration, whose path exists.
    #[doc(hidden)]
    fn check_override(&self, path: &str, value: &str) -> StepResult {
        let _ = (path, value);
        Ok(())
    }

    /// Checks that nodes of `kinds`, which are all that a scenario names, accept a chain with `options`.
    fn check_kinds(&self, options: &ChainOptions, kinds: &[KindName]) -> StepResult {
        let _ = (options, kinds);
        Ok(())
    }

    /// How many outputs of wallets and the sponsor fit into the genesis block of a chain with this many managed nodes.
    #[doc(hidden)]
    fn genesis_outputs_max(&self, nodes: usize) -> u64 {
        let _ = nodes;
        u64::MAX
    }

    /// Whether its nodes have a Blend service, whose providers a scenario can declare.
    fn has_blend(&self) -> bool {
        false
    }

    /// The client for faucets of such chains, if there are any.
    fn faucet(&self) -> Option<Arc<dyn Faucet>> {
        None
    }
}

/// The node at the address of `config`.
pub(super) fn node_at(config: HttpConfig) -> StepResult<ExternalNode> {
    let name = config
        .name
        .replace(|c: char| !c.is_ascii_alphanumeric(), "_");
    Ok(ExternalNode {
        // The end has the port and the path, in which nodes differ.
        name: format!("AT_{}", &name[name.len().saturating_sub(40)..]).parse()?,
        endpoints: [Endpoint::new(
            "http".parse()?,
            config.url.expose().as_str(),
        )?]
        .into(),
        credential: match config.auth {
            HttpAuth::None => None,
            HttpAuth::Basic { user, password } => Some(Credential::Basic {
                user,
                password: password.into(),
            }),
            HttpAuth::Bearer(token) => Some(Credential::Bearer(token.into())),
        },
        listed_in: "the command line".to_owned(),
    })
}

/// The application of one cluster, with the options of its chain.
#[async_trait]
pub trait ChainDeployment: Send + Sync + 'static {
    /// The application that runs the nodes.
    fn application(&self) -> Arc<dyn Application>;

    /// The client of `node`.
    ///
    /// # Errors
    /// A node without the necessary endpoints.
    fn source(&self, node: &NodeHandle) -> StepResult<Arc<dyn ChainSource>>;

    /// Whether `node` keeps the chain. A signer or a relayer does not, and the chain steps leave it out.
    fn serves(&self, node: &NodeHandle) -> bool {
        let _ = node;
        true
    }

    /// The configuration of the observer. `network` is that of the cluster.
    fn observer(&self, network: &str) -> ChainObserverConfig;

    /// The pace of the chain, if it makes blocks by itself and that is known.
    fn pace(&self) -> Option<Pace> {
        None
    }

    /// The address of `node` for its peers, in the form that [`ChainSource::connect`] takes.
    ///
    /// # Errors
    /// A node without such an address.
    fn peer_address(&self, node: &NodeHandle) -> StepResult<String>;

    /// The wallets of the chain, if it has any. `network` is that of the cluster.
    fn wallets(&self, network: &str) -> Option<Arc<dyn ChainWallets>>;

    /// The [`ChainOptions::existing_deployment`] with which other nodes join the chain of the cluster `cluster`; `None` if they need none.
    fn shared_settings(&self, cluster: &str) -> Option<String> {
        let _ = cluster;
        None
    }

    /// Called when the first nodes are ready. Pays the wallets what the genesis block had no room for.
    ///
    /// # Errors
    /// Transactions that are refused, or get into no block.
    async fn complete_genesis(&self, chain: &ChainSession) -> StepResult {
        let _ = chain;
        Ok(())
    }

    /// Checks that `node` reports the gas prices with which such a chain begins for its genesis block.
    ///
    /// # Errors
    /// Other prices, or none.
    async fn confirm_genesis_prices(&self, node: &NodeHandle) -> StepResult {
        Err(StepError::mistake(format!(
            "{} has no gas prices",
            node.name()
        )))
    }

    /// Makes `node` refuse exactly `others` as peers. Its data is kept.
    ///
    /// # Errors
    /// Nodes that do not support it.
    async fn refuse_peers(&self, node: &NodeHandle, others: &[NodeHandle]) -> StepResult {
        let _ = others;
        Err(StepError::mistake(format!(
            "{} does not support refusing peers",
            node.name()
        )))
    }

    /// Mines `blocks` blocks on the head of `node`. `owner` gets the reward; it is empty on a chain without wallets.
    ///
    /// # Errors
    /// Nodes that make blocks by themselves only.
    async fn mine(&self, node: &NodeHandle, blocks: u32, owner: &Owner) -> StepResult {
        let _ = (blocks, owner);
        Err(StepError::mistake(format!(
            "{} does not support mining on request",
            node.name()
        )))
    }

    /// As [`mine`](ChainDeployment::mine), and returns the last answer of the node if that could explain missing blocks.
    #[doc(hidden)]
    async fn mine_with_answer(
        &self,
        node: &NodeHandle,
        blocks: u32,
        owner: &Owner,
    ) -> StepResult<Option<String>> {
        self.mine(node, blocks, owner).await.map(|()| None)
    }

    /// Whether [`mine`](ChainDeployment::mine) works even if nodes may also make blocks by themselves.
    fn mines_on_request(&self) -> bool {
        false
    }

    /// Whether `node` makes blocks by itself.
    ///
    /// # Errors
    /// A node that does not answer.
    async fn makes_blocks(&self, node: &NodeHandle) -> StepResult<bool> {
        let _ = node;
        Ok(true)
    }

    /// Whether blocks pay wallets besides their transactions, such as rewards.
    fn pays_rewards(&self) -> bool {
        true
    }

    /// The state of the chain as `node` reports it, for display.
    ///
    /// # Errors
    /// A node that does not answer.
    async fn chain_info(&self, node: &NodeHandle) -> StepResult<String>;
}

/// A client for faucets.
#[async_trait]
pub trait Faucet: Send + Sync + 'static {
    /// Requests funds for `owner` from the faucet at `url`, once.
    ///
    /// # Errors
    /// A refusal, or no answer.
    async fn request(
        &self,
        url: &NodeUrl,
        credential: Option<&Credential>,
        owner: &Owner,
    ) -> StepResult;
}
