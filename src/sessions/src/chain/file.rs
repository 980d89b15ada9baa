//! The chain port of an application file, from its `[chain]` table.

mod accounts;
mod genesis;
mod headers;
mod heights;
mod source;

use std::{sync::Arc, time::Duration};

use trellis_apps::{ChainProgram, ChainTable, FileApp, GENESIS_VALUE};
use trellis_bootstrap::Application;
use trellis_chain::{
    ChainObserverConfig, ChainSource, Head, NO_BLOCK, Owner,
    http::{HttpAuth, HttpConfig},
};
use trellis_domain::{Endpoint, ExternalNode, NodeHandle, NodeInventory, NodeSighting, Origin};
use trellis_macros::async_trait;

use self::{accounts::FileAccounts, heights::CountedHeights, source::FileSource};
use super::{
    ChainApp, ChainDeployment, ChainFeature, ChainOptions, ChainWallets, Pace,
    driver::{DriverWallets, driver_lacks},
    port::node_at,
    resending::until_admitted,
};
use crate::{StepError, StepResult};

/// The entry of `values` with the addresses of peers outside the cluster.
const INITIAL_PEERS: &str = "initial_peers";
/// The depth of final blocks that waits assume if a request gives those: three epochs of Ethereum.
const UNKNOWN_DEPTH: u32 = 96;
/// The advice for a table without transactions.
const LIST_TRANSACTIONS: &str =
    "let the filter of `block` give their ids as `transactions`, or add a request `transactions`";
/// The port of peers.
const P2P: &str = "p2p";

/// The chain port of an application file.
#[derive(Clone)]
pub struct FileChain {
    app: FileApp,
    table: Arc<ChainTable>,
    /// The depth of final blocks, if no request gives them.
    depth: Option<u32>,
    heights: CountedHeights,
    program: Option<ChainProgram>,
    /// Set in the deployment of a file with a driver.
    accounts: Option<Arc<FileAccounts>>,
    /// The time limit of a request, unless the file sets one.
    answer_within: Option<Duration>,
}

impl FileChain {
    /// The port of `app`; `None` if its file has no `[chain]`.
    pub fn of(app: &FileApp) -> Option<Self> {
        let table = Arc::clone(app.file().chain()?);
        Some(Self {
            app: app.clone(),
            depth: table.final_depth(),
            table,
            heights: CountedHeights::default(),
            program: ChainProgram::of(app),
            accounts: None,
            answer_within: None,
        })
    }

    fn makes_genesis(&self) -> bool {
        self.program
            .as_ref()
            .is_some_and(|it| it.table().makes_genesis)
    }

    /// The first option that a file cannot apply.
    fn unsupported(&self, options: &ChainOptions) -> Option<&'static str> {
        let depth = options.security_parameter;
        let settings = [
            (
                !options.resources.is_empty() && !self.makes_genesis(),
                "wallet resources in the genesis block, unless [chain_driver] has `genesis = true`",
            ),
            (
                options.sponsor.is_some() && !self.makes_genesis(),
                "an account that pays fees, unless [chain_driver] has `genesis = true`",
            ),
            (
                options.begins_in.is_some() && !self.makes_genesis(),
                "a start time of the chain, unless [chain_driver] has `genesis = true`",
            ),
            (
                options.prolonged_bootstrap.is_some(),
                "a bootstrap period after the download",
            ),
            (
                options.uses_ibd || !options.ibd_peers.is_empty(),
                "IBD peers",
            ),
            (
                !options.deployment_overrides.is_empty(),
                "deployment overrides",
            ),
            (
                options.blend_providers.is_some_and(|count| count > 0),
                "Blend providers",
            ),
            (
                depth.is_some() && self.depth.is_none(),
                "a security parameter, unless `chain.finalized` is a depth",
            ),
            (
                depth > Some(ChainTable::DEPTH_MAX),
                "a security parameter above 10000",
            ),
            (
                !options.initial_peers.is_empty() && !self.app.file().uses_value(INITIAL_PEERS),
                "initial peers, unless a template passes `values.initial_peers` to the node",
            ),
        ];
        let found = settings.into_iter().find(|(is_set, _)| *is_set);
        found.map(|(_, name)| name)
    }

    /// The client of a node outside of a cluster. Its first address stands for all ports that it lacks.
    fn outside(&self, node: &ExternalNode, name: &str) -> StepResult<Arc<dyn ChainSource>> {
        let no_address = || StepError::mistake(format!("{name} has no endpoint"));
        let url = node.endpoints.first().ok_or_else(no_address)?.url();
        let exposed = url.expose();
        if !matches!(exposed.scheme(), "http" | "https") {
            let text = format!("unknown scheme {:?}; use http or https", exposed.scheme());
            return Err(StepError::mistake(text));
        }
        let listed_in = node.listed_in.clone();
        let mut sighting = NodeSighting::new(node.name.clone(), Origin::External { listed_in });
        sighting.endpoints.clone_from(&node.endpoints);
        sighting.credential.clone_from(&node.credential);
        for port in self.table.ports() {
            let mut known = sighting.endpoints.iter();
            if !known.any(|it| it.name().as_str() == port) {
                let endpoint = Endpoint::new(port.parse()?, exposed.as_str())?;
                sighting.endpoints.insert(endpoint);
            }
        }
        let mut inventory = NodeInventory::default();
        inventory.merge([sighting])?;
        let source = FileSource::new(self, inventory.node(&node.name)?, name);
        Ok(Arc::new(source))
    }

    fn source_of(&self, node: &NodeHandle) -> FileSource {
        FileSource::new(self, node, node.name().as_str())
    }

    /// The id of a node on this machine, by the port of its requests.
    fn loopback_id(&self, node: &NodeHandle) -> Option<String> {
        let url = node.endpoint(self.table.ports().next()?)?.url().clone();
        HttpConfig::new("", url, HttpAuth::None).loopback_id()
    }
}

impl ChainApp for FileChain {
    fn deploy(&self, options: &ChainOptions) -> StepResult<Arc<dyn ChainDeployment>> {
        if let Some(unsupported) = self.unsupported(options) {
            return Err(StepError::mistake(format!(
                "the [chain] table of {} does not support {unsupported}",
                self.app.name()
            )));
        }
        let mut app = self.app.clone();
        if !options.initial_peers.is_empty() {
            app = app.with_value(INITIAL_PEERS, &options.initial_peers);
        }
        let accounts = self
            .program
            .as_ref()
            .map(|it| FileAccounts::new(it, options));
        let accounts = accounts.transpose()?.map(Arc::new);
        if let Some(genesis) = accounts.as_ref().and_then(|it| it.genesis.as_ref()) {
            app = app.with_value(GENESIS_VALUE, &genesis.block);
        }
        Ok(Arc::new(Self {
            app,
            accounts,
            depth: options.security_parameter.or(self.depth),
            heights: CountedHeights::default(),
            ..self.clone()
        }))
    }

    fn public_source(&self, node: &ExternalNode) -> StepResult<Arc<dyn ChainSource>> {
        self.outside(node, node.name.as_str())
    }

    fn source_at(&self, config: HttpConfig) -> StepResult<Arc<dyn ChainSource>> {
        let name = Arc::clone(&config.name);
        let limited = Self {
            answer_within: Some(config.within),
            ..self.clone()
        };
        limited.outside(&node_at(config)?, &name)
    }

    fn is_steady(&self) -> bool {
        self.table.is_always_steady()
    }

    fn genesis_outputs_max(&self, nodes: usize) -> u64 {
        genesis::OUTPUTS_MAX.saturating_sub(nodes as u64)
    }

    fn lacks(&self, feature: ChainFeature) -> Option<String> {
        let entry = |has: bool, key: &str| {
            (!has).then(|| format!("its [chain] table has no `{key}`; add that to its file"))
        };
        let needs_binding = match feature {
            ChainFeature::Finality => return entry(self.table.has_finalized(), "finalized"),
            ChainFeature::Slots => return entry(self.table.has_slot(), "slot"),
            ChainFeature::Epochs => return entry(self.table.has_epoch(), "epoch"),
            ChainFeature::Transactions => {
                let problem = "its [chain] table does not list the transactions of a block";
                let is_lacking = !self.table.may_list_transactions();
                return is_lacking.then(|| format!("{problem}; {LIST_TRANSACTIONS}"));
            }
            ChainFeature::Peers => return entry(self.table.has_peers(), "peers"),
            ChainFeature::Mining => return entry(self.table.has_mine(), "mine"),
            ChainFeature::Mempool => return entry(self.table.has_mempool(), "mempool"),
            ChainFeature::NodeFunding => "payments that a node funds",
            ChainFeature::GasPrices => "gas prices",
            ChainFeature::Dialing | ChainFeature::RefusingPeers => "changes of peers",
            ChainFeature::Wallets
            | ChainFeature::Inscriptions
            | ChainFeature::ExactFees
            | ChainFeature::RisingFees => {
                let Some(program) = &self.program else {
                    return Some("a [chain] table does not describe wallets and transactions; add a [chain_driver] that signs them".to_owned());
                };
                return driver_lacks(program, feature);
            }
        };
        Some(format!(
            "a [chain] table does not describe {needs_binding}; use `I send`, or a binding in Rust"
        ))
    }
}

#[async_trait]
impl ChainDeployment for FileChain {
    fn application(&self) -> Arc<dyn Application> {
        Arc::new(self.app.clone())
    }

    fn source(&self, node: &NodeHandle) -> StepResult<Arc<dyn ChainSource>> {
        if !self.serves(node) {
            return Err(StepError::mistake(format!(
                "{} serves no chain",
                node.name()
            )));
        }
        Ok(Arc::new(self.source_of(node)))
    }

    fn serves(&self, node: &NodeHandle) -> bool {
        !self.app.file().is_beside_chain(node.kind.as_ref())
    }

    fn observer(&self, _: &str) -> ChainObserverConfig {
        let config = ChainObserverConfig::default();
        match self.accounts.as_ref().and_then(|it| it.ledger()) {
            Some(ledger) => config.with_ledger(ledger),
            None => config,
        }
    }

    fn pace(&self) -> Option<Pace> {
        Some(Pace::new(
            self.table.block_time()?,
            self.depth.unwrap_or(UNKNOWN_DEPTH),
        ))
    }

    fn peer_address(&self, node: &NodeHandle) -> StepResult<String> {
        Ok(node.required_endpoint(P2P)?.peer_address().to_string())
    }

    fn wallets(&self, _: &str) -> Option<Arc<dyn ChainWallets>> {
        let accounts = self.accounts.clone()?;
        let driver = Arc::clone(&accounts.driver);
        Some(Arc::new(DriverWallets { accounts, driver }))
    }

    fn shared_settings(&self, _: &str) -> Option<String> {
        serde_json::to_string(self.accounts.as_ref()?.genesis.as_ref()?).ok()
    }

    async fn mine(&self, node: &NodeHandle, blocks: u32, owner: &Owner) -> StepResult {
        self.mine_with_answer(node, blocks, owner).await.map(drop)
    }

    async fn mine_with_answer(
        &self,
        node: &NodeHandle,
        blocks: u32,
        owner: &Owner,
    ) -> StepResult<Option<String>> {
        let pays_owner = self.table.mines_for_owner();
        if !pays_owner
            && let Some(accounts) = &self.accounts
            && !accounts.is_wallet_of(node, owner)
        {
            return Err(StepError::mistake(
                "cannot mine for a wallet: `chain.mine` does not use `owner`; write {{ owner }} into it",
            ));
        }
        let source = self.source_of(node);
        let answer = source.mine(blocks, owner.as_str()).await?;
        if let Some(accounts) = self.accounts.as_ref().filter(|_| pays_owner && blocks > 0)
            && !self.table.is_always_steady()
            && let Some(tip) = until_admitted(|| source.tip()).await?
            && tip.block.parent.is_some()
        {
            accounts.check_reward(&tip.block, owner)?;
        }
        Ok(answer)
    }

    fn mines_on_request(&self) -> bool {
        self.table.has_mine()
    }

    async fn chain_info(&self, node: &NodeHandle) -> StepResult<String> {
        let head = self.source_of(node).head().await?;
        if head.tip == NO_BLOCK {
            return Ok(format!("{}, no block yet", head.mode));
        }
        let last = match head.finalised {
            Head::NOTHING_FINAL => "nothing final".to_owned(),
            id => format!("final {id}"),
        };
        let (mode, tip, height) = (head.mode, head.tip, head.height);
        Ok(format!("{mode}, head {tip} (height {height}), {last}"))
    }
}
