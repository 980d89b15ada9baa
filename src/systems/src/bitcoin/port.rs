//! Binds Bitcoin-family nodes to the chain steps.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::json;
use trellis_bootstrap::Application;
use trellis_chain::{
    ChainObserverConfig, ChainSource, LedgerConfig, Owner, StartAt,
    http::{HttpAuth, HttpConfig},
};
use trellis_clock::{Instant, sleep};
use trellis_domain::{Credential, ExternalNode, NodeHandle, NodeName};
use trellis_macros::async_trait;
use trellis_sessions::{
    StepError, StepResult,
    chain::{ChainApp, ChainDeployment, ChainFeature, ChainOptions, ChainWallets},
};

use super::{BitcoinApp, wallets::BitcoinWallets};
use crate::bitcoin::rpc::{BitcoinRpc, BitcoinSource};

/// The deadline for a connection to close.
const CLOSED_WITHIN: Duration = Duration::from_secs(10);
/// The interval of checks for it.
const POLL_EVERY: Duration = Duration::from_millis(20);

/// Binds the port to a Bitcoin-family application.
pub struct BitcoinPort {
    app: BitcoinApp,
}

impl BitcoinPort {
    /// The port of `app`.
    pub fn new(app: BitcoinApp) -> Self {
        Self { app }
    }
}

impl ChainApp for BitcoinPort {
    fn deploy(&self, options: &ChainOptions) -> StepResult<Arc<dyn ChainDeployment>> {
        if let Some(unsupported) = unsupported(options) {
            let text = format!("nodes on regtest do not support {unsupported}");
            return Err(StepError::mistake(text));
        }
        let mut app = self
            .app
            .clone()
            .with_initial_peers(options.initial_peers.iter().cloned());
        if let Some(k) = options.security_parameter {
            app = app.with_finality_depth(u64::from(k));
        }
        Ok(Arc::new(Bitcoin {
            app,
            refused: Mutex::default(),
        }))
    }

    fn public_source(&self, node: &ExternalNode) -> StepResult<Arc<dyn ChainSource>> {
        let endpoint = node.endpoints.first();
        let endpoint =
            endpoint.ok_or_else(|| StepError::mistake(format!("{} has no endpoint", node.name)))?;
        if let Some(Credential::Bearer(_)) = node.credential {
            let text = format!("{} needs a user and a password, not a token", node.name);
            return Err(StepError::mistake(text));
        }
        let auth = HttpAuth::of(node.credential.as_ref());
        let config = HttpConfig::new(node.name.as_str(), endpoint.url().clone(), auth);
        self.source_at(config)
    }

    fn source_at(&self, config: HttpConfig) -> StepResult<Arc<dyn ChainSource>> {
        Ok(Arc::new(BitcoinSource::new(config)?))
    }

    fn is_steady(&self) -> bool {
        false
    }

    fn lacks(&self, feature: ChainFeature) -> Option<String> {
        let reason = match feature {
            ChainFeature::Inscriptions => {
                "the Bitcoin binding has no inscriptions; send a payment instead"
            }
            ChainFeature::Slots | ChainFeature::Epochs => {
                "its chain has neither slots nor epochs; wait for a height instead"
            }
            ChainFeature::GasPrices => "its transactions need no gas",
            ChainFeature::NodeFunding => {
                "the Bitcoin binding funds payments only from named wallets; send from one of those"
            }
            ChainFeature::ExactFees | ChainFeature::RisingFees => {
                "the Bitcoin binding builds only complete transactions, with a fixed fee"
            }
            _ => return None,
        };
        Some(reason.to_owned())
    }
}

/// The first setting of the scenario that regtest does not have.
fn unsupported(options: &ChainOptions) -> Option<&'static str> {
    let settings = [
        (
            !options.resources.is_empty(),
            "wallet resources in the genesis block; mine blocks for a wallet instead",
        ),
        (
            options.sponsor.is_some(),
            "an account that pays the fees of others",
        ),
        (options.begins_in.is_some(), "a start time of the chain"),
        (
            options.prolonged_bootstrap.is_some(),
            "a bootstrap period after the download",
        ),
        (options.uses_ibd, "IBD peers; they download from all peers"),
        (
            !options.deployment_overrides.is_empty(),
            "deployment overrides",
        ),
    ];
    let found = settings.into_iter().find(|(is_set, _)| *is_set);
    found.map(|(_, name)| name)
}

/// The nodes of one scenario.
struct Bitcoin {
    app: BitcoinApp,
    /// The peers of each node before it began to refuse them.
    refused: Mutex<BTreeMap<NodeName, BTreeSet<String>>>,
}

#[async_trait]
impl ChainDeployment for Bitcoin {
    fn application(&self) -> Arc<dyn Application> {
        Arc::new(self.app.clone())
    }

    fn source(&self, node: &NodeHandle) -> StepResult<Arc<dyn ChainSource>> {
        Ok(Arc::new(self.app.source(node)?))
    }

    fn serves(&self, node: &NodeHandle) -> bool {
        self.app.serves(node)
    }

    async fn makes_blocks(&self, _: &NodeHandle) -> StepResult<bool> {
        Ok(false)
    }

    fn observer(&self, _: &str) -> ChainObserverConfig {
        // The output of the genesis block cannot be spent.
        ChainObserverConfig::default()
            .with_start(StartAt::Genesis)
            .with_ledger(LedgerConfig::default())
    }

    fn peer_address(&self, node: &NodeHandle) -> StepResult<String> {
        Ok(self.app.peer_address(node)?)
    }

    fn wallets(&self, _: &str) -> Option<Arc<dyn ChainWallets>> {
        Some(Arc::new(BitcoinWallets(self.app.clone())))
    }

    /// Closes the connections that the node opened. Inbound peers have to close theirs, because their addresses do not identify them.
    async fn refuse_peers(&self, node: &NodeHandle, others: &[NodeHandle]) -> StepResult {
        let source = self.app.source(node)?;
        let rpc = source.rpc();
        if others.is_empty() {
            let again = self.refused.lock().remove(node.name()).unwrap_or_default();
            for address in again {
                rpc.keep_connected(&address).await?;
                // The node itself would reconnect much later.
                rpc.connect_once(&address).await?;
            }
            return Ok(());
        }
        let others: BTreeSet<String> = others
            .iter()
            .map(|other| self.peer_address(other))
            .collect::<StepResult<_>>()?;
        let added: Vec<AddedNode> = rpc.call("getaddednodeinfo", json!([])).await?;
        let added = added.into_iter().map(|added| added.addednode);
        for address in added.filter(|address| others.contains(address)) {
            rpc.forget_peer(&address).await?;
            let mut refused = self.refused.lock();
            let refused = refused.entry(node.name().clone()).or_default();
            refused.insert(address);
        }
        disconnect(node.name(), rpc, &others).await
    }

    async fn mine(&self, node: &NodeHandle, blocks: u32, owner: &Owner) -> StepResult {
        let source = self.app.source(node)?;
        let mined = source.rpc().generate_to_address(blocks, owner.as_str());
        mined.await?;
        Ok(())
    }

    async fn chain_info(&self, node: &NodeHandle) -> StepResult<String> {
        let info = self.app.source(node)?.rpc().blockchain_info().await?;
        Ok(format!("{info:?}"))
    }
}

/// `getaddednodeinfo`: a configured peer.
#[derive(Deserialize)]
struct AddedNode {
    addednode: String,
}

/// Closes the connections that the node opened to `others`, and waits until they are closed.
async fn disconnect(name: &NodeName, rpc: &BitcoinRpc, others: &BTreeSet<String>) -> StepResult {
    let deadline = Instant::now() + CLOSED_WITHIN;
    let mut closing = BTreeSet::new();
    loop {
        let peers = rpc.peer_info().await?;
        let opened = peers.into_iter().filter(|peer| !peer.inbound);
        let open: Vec<u64> = opened
            .filter(|peer| others.contains(&peer.addr))
            .map(|peer| peer.id)
            .collect();
        if open.is_empty() {
            return Ok(());
        }
        if Instant::now() > deadline {
            let text = format!("{name} did not close its connections within {CLOSED_WITHIN:?}");
            return Err(StepError::violation(text));
        }
        for id in open {
            if closing.insert(id) {
                // An error means that the connection is closed already, which the next check shows.
                let _ = rpc.call::<()>("disconnectnode", json!(["", id])).await;
            }
        }
        sleep(POLL_EVERY).await;
    }
}
