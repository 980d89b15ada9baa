//! Logos nodes behind the port of chain applications: real ones, and devchain, which has the same interface.
//!
//! A scenario can change the values that the templates of the nodes use. The keys of devchain are known; real nodes get theirs in their configuration, if the templates ask for them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::SystemTime,
};

use devchain::{DevchainClient, Genesis};
use parking_lot::Mutex;
use trellis_apps::ChainProgram;
use trellis_bootstrap::Application;
use trellis_chain::{ChainObserverConfig, ChainSource, ReportedWallets, StartAt, http::HttpConfig};
use trellis_domain::{ExternalNode, KindName, NoEndpoint, NodeHandle};
use trellis_macros::async_trait;
use trellis_sessions::{
    ChainDriver, DriverWallets, SigningAudit, StepError, StepResult,
    chain::{
        ChainApp, ChainDeployment, ChainFeature, ChainOptions, ChainSession, ChainWallets, Faucet,
        Pace,
    },
    driver_lacks,
};

use super::{
    LogosApp,
    application::Ibd,
    blend, driver,
    generated::{self, Generated},
    genesis,
    keys::{KEYS, KeySupply},
    prices, release,
    wallets::{LogosWallets, has_no_notes},
};
use crate::devchain::{
    faucet::FaucetClient,
    wallets::{DevchainWallets, accounts, ledger},
};

/// Binds the chain steps to an application with the interface of Logos nodes.
pub struct LogosPort {
    app: LogosApp,
    is_devchain: bool,
    /// Set if the templates ask for keys.
    keys: Option<KeySupply>,
    /// The options and overrides that have passed [`Self::check`].
    accepted: Mutex<BTreeSet<String>>,
}

impl LogosPort {
    /// For real nodes.
    pub fn new(app: LogosApp) -> Self {
        Self {
            keys: app.file().uses_value(KEYS).then(KeySupply::default),
            app,
            is_devchain: false,
            accepted: Mutex::default(),
        }
    }

    /// For devchain nodes, whose keys are known.
    pub fn devchain(app: LogosApp) -> Self {
        Self {
            app,
            is_devchain: true,
            keys: None,
            accepted: Mutex::default(),
        }
    }

    fn makes_genesis(&self) -> bool {
        self.keys.is_some() && genesis::is_generated(self.app.file())
    }

    /// Refuses a driver whose genesis block no node would get.
    fn check_driver(&self, program: &ChainProgram) -> StepResult {
        let problem = match program.table().makes_genesis {
            true if self.is_devchain => {
                "devchain nodes compute their own genesis block; remove `genesis = true` from [chain_driver]"
            }
            true if self.makes_genesis() && !self.app.patches_deployment() => {
                "the genesis block of a chain driver goes into the deployment file of a release; set values.release_deployment instead of writing deployment.yaml"
            }
            _ => return Ok(()),
        };
        Err(StepError::mistake(problem))
    }

    /// The application for a chain with `options`.
    fn configure(&self, options: &ChainOptions) -> StepResult<LogosApp> {
        let genesis_time = SystemTime::now() + options.begins_in.unwrap_or_default();
        let mut app = self.app.clone().with_genesis_time(genesis_time);
        let names = [
            "genesis_time",
            "genesis_time_unix_ms",
            "genesis_inscription",
        ];
        let has_time = names.iter().any(|name| app.file().uses_value(name))
            || app.patches_deployment() && self.makes_genesis();
        if options.begins_in.is_some() && !has_time {
            return Err(not_used("genesis_time"));
        }
        for (name, value) in self.values(options)? {
            let is_patched = app.patches_deployment() && release::change_by(name, &value).is_some();
            if !is_patched && !app.file().uses_value(name) {
                return Err(not_used(name));
            }
            app = app.with_value(name, value);
        }
        app = app.with_ibd(match options.ibd_peers.clone() {
            _ if !options.uses_ibd => Ibd::Off,
            peers if self.is_devchain => Ibd::From(peers),
            peers => Ibd::FromEarlier(peers),
        });
        if let Some(existing) = &options.existing_deployment {
            app = app.continuing(generated::split(existing).0)?;
        }
        app = app.with_deployment_overrides(options.deployment_overrides.clone());
        if let Some(supply) = &self.keys {
            let costs = app.read_costs();
            let generated = Generated::new(app.file(), supply, options, genesis_time, costs)?;
            app.generated = Some(Arc::new(generated));
        }
        Ok(app.with_initial_peers(options.initial_peers.clone()))
    }

    /// Checks the files of a node of `kind` in such a chain, with these overrides of its own.
    fn check(
        &self,
        options: &ChainOptions,
        kind: Option<&KindName>,
        overrides: &BTreeMap<String, String>,
    ) -> StepResult {
        let key = format!("{options:?} {kind:?} {overrides:?}");
        let accepted = || self.accepted.lock();
        if accepted().contains(&key) {
            return Ok(());
        }
        // Its sample node may take a spare key, so this application starts no nodes.
        let app = self.configure(options)?.for_kind(kind);
        let node = options.nodes.first().cloned();
        app.check_release(node.map_or_else(|| "NODE_1".parse(), Ok)?, overrides)?;
        // The genesis of devchain is parsed as a whole, with a more exact error.
        if !self.is_devchain {
            app.check_pace()?;
        }
        accepted().insert(key);
        Ok(())
    }

    /// The names that the options change, with their values.
    fn values(&self, options: &ChainOptions) -> StepResult<Vec<(&'static str, String)>> {
        let mut values = Vec::new();
        let mut add = |name, value: Option<String>| values.extend(value.map(|value| (name, value)));
        let k = options.security_parameter;
        add("security_parameter", k.map(|k| k.to_string()));
        let period = options.prolonged_bootstrap;
        let period = period.map(|period| period.as_millis().to_string());
        add("prolonged_bootstrap_ms", period);
        let providers = options.blend_providers;
        let providers = providers.filter(|count| {
            *count > 0
                && !self.is_devchain
                && !(self.makes_genesis() && blend::is_declared_by_trellis(self.app.file()))
        });
        add("blend_providers", providers.map(|count| count.to_string()));
        if self.is_devchain {
            add("leaders", Some(options.nodes.len().max(1).to_string()));
            add("accounts", Some(serde_json::to_string(&accounts(options))?));
        } else if !self.makes_genesis() {
            let is_funded = options.resources.iter().any(|it| it.token_count > 0);
            if is_funded || options.sponsor.is_some() {
                return Err(StepError::mistake(
                    "cannot fund wallets on these nodes: their application file defines the genesis block; see values.release_deployment in the file of `trellis init logos`",
                ));
            }
        }
        Ok(values)
    }
}

/// The scenario sets a value that no template uses.
fn not_used(name: &str) -> StepError {
    StepError::mistake(format!(
        "cannot configure the nodes: their application file does not use values.{name}"
    ))
}

#[async_trait]
impl ChainApp for LogosPort {
    fn deploy(&self, options: &ChainOptions) -> StepResult<Arc<dyn ChainDeployment>> {
        let program = ChainProgram::of(self.app.file_app());
        program.iter().try_for_each(|it| self.check_driver(it))?;
        let app = self.configure(options)?;
        // Nodes that already run need no files.
        if !options.nodes.is_empty() || !options.deployment_overrides.is_empty() {
            self.check(options, None, &BTreeMap::new())?;
        }
        let is_devchain = self.is_devchain;
        if is_devchain {
            let genesis = serde_saphyr::from_str::<Genesis>(&app.deployment("")?);
            genesis.map_err(|error| {
                StepError::from(error).within("deployment.yaml is not a genesis of devchain")
            })?;
        }
        let with_keys = program.zip(app.generated.clone());
        Ok(Arc::new(Logos {
            driver: with_keys.map(|(program, generated)| {
                Arc::new(driver::with_keys(program, app.clone(), generated)) as _
            }),
            app,
            is_devchain,
            reported: ReportedWallets::default(),
            audit: Arc::default(),
        }))
    }

    fn check_override(&self, path: &str, value: &str) -> StepResult {
        let plain = ChainOptions::default();
        // Files that are refused without the override are reported with the options of the chain.
        if self.check(&plain, None, &BTreeMap::new()).is_err() {
            return Ok(());
        }
        self.check(&plain, None, &[(path.to_owned(), value.to_owned())].into())
    }

    fn check_kinds(&self, options: &ChainOptions, kinds: &[KindName]) -> StepResult {
        let used = || self.app.release_kinds().filter(|kind| kinds.contains(kind));
        for kind in used() {
            let checked = self.check(options, Some(kind), &BTreeMap::new());
            checked.map_err(|error| error.within(format!("as the kind {kind}")))?;
        }
        let has_unused = used().count() < self.app.release_kinds().count();
        if has_unused && !options.deployment_overrides.is_empty() {
            self.configure(options)?.deployment_among("", used())?;
        }
        Ok(())
    }

    fn lacks(&self, feature: ChainFeature) -> Option<String> {
        use ChainFeature::{
            ExactFees, Inscriptions, Mining, NodeFunding, RefusingPeers, RisingFees, Wallets,
        };
        let program = ChainProgram::of(self.app.file_app());
        if let Some(why) = program.and_then(|it| driver_lacks(&it, feature)) {
            return Some(why);
        }
        let why = match feature {
            Mining => "its nodes make blocks by themselves",
            RisingFees if self.is_devchain => "its fees are fixed",
            _ if self.is_devchain => return None,
            RefusingPeers => "its nodes cannot refuse peers; partition the network instead",
            Wallets | Inscriptions | NodeFunding | ExactFees if self.keys.is_none() => {
                "its nodes get no keys; see values.zk_keys in the file of `trellis init logos`"
            }
            _ => return None,
        };
        Some(why.to_owned())
    }

    async fn existing_deployment(&self, nodes: &[ExternalNode]) -> StepResult<Option<String>> {
        if !self.is_devchain {
            return Ok(None);
        }
        let mut failures = Vec::new();
        for node in nodes {
            let missing = || NoEndpoint::new(&node.name, "http");
            let endpoint = node.endpoints.first().ok_or_else(missing)?;
            match DevchainClient::new(endpoint.url().expose()).genesis().await {
                Ok(genesis) => return Ok(Some(serde_saphyr::to_string(&genesis)?)),
                Err(error) => failures.push(format!("; {}: {error}", node.name)),
            }
        }
        Err(StepError::inconclusive(format!(
            "no node of the chain to join answered with its genesis; list its nodes as external nodes or public peers{}",
            failures.concat()
        )))
    }

    fn public_source(&self, node: &ExternalNode) -> StepResult<Arc<dyn ChainSource>> {
        Ok(Arc::new(self.app.public_source(node)?))
    }

    fn source_at(&self, config: HttpConfig) -> StepResult<Arc<dyn ChainSource>> {
        Ok(Arc::new(self.app.source_at(config)?))
    }

    fn genesis_outputs_max(&self, nodes: usize) -> u64 {
        if self.makes_genesis() {
            genesis::outputs_left(nodes)
        } else {
            u64::MAX
        }
    }

    fn has_blend(&self) -> bool {
        !self.is_devchain
    }

    fn faucet(&self) -> Option<Arc<dyn Faucet>> {
        (self.is_devchain || self.keys.is_some()).then(|| Arc::new(FaucetClient) as _)
    }
}

/// The nodes of one scenario.
struct Logos {
    app: LogosApp,
    is_devchain: bool,
    reported: ReportedWallets,
    /// That of the built-in driver.
    audit: Arc<SigningAudit>,
    /// Replaces the built-in driver of real nodes.
    driver: Option<Arc<dyn ChainDriver>>,
}

impl Logos {
    fn real_wallets(&self) -> Option<LogosWallets> {
        Some(LogosWallets {
            generated: self.app.generated.clone()?,
            app: self.app.clone(),
            reported: self.reported.clone(),
            audit: Arc::clone(&self.audit),
        })
    }

    /// The genesis of a devchain cluster on `network`.
    fn genesis(&self, network: &str) -> Genesis {
        let text = self.app.deployment(network);
        let text = text.expect("the port has rendered it before");
        serde_saphyr::from_str(&text).expect("the port has parsed it before")
    }
}

fn client(node: &NodeHandle) -> StepResult<DevchainClient> {
    let endpoint = node.required_endpoint("http")?;
    Ok(DevchainClient::new(endpoint.url().expose()))
}

#[async_trait]
impl ChainDeployment for Logos {
    fn application(&self) -> Arc<dyn Application> {
        Arc::new(self.app.clone())
    }

    fn source(&self, node: &NodeHandle) -> StepResult<Arc<dyn ChainSource>> {
        // A borrowed node has other keys.
        if node.is_managed() {
            self.reported.add_keeper(node.name().as_str(), has_no_notes);
        }
        Ok(Arc::new(self.app.source(node)?))
    }

    fn serves(&self, node: &NodeHandle) -> bool {
        self.app.serves(node)
    }

    fn observer(&self, network: &str) -> ChainObserverConfig {
        let config = ChainObserverConfig::default();
        if self.is_devchain {
            let ledger = ledger(&self.genesis(network));
            return config.with_start(StartAt::Genesis).with_ledger(ledger);
        }
        // A public chain may be long, and no step uses its old blocks.
        let config = config.with_start(StartAt::Lib).with_young_chains_whole();
        match self.app.generated {
            Some(_) => config.with_reported_wallets(self.reported.clone()),
            None => config,
        }
    }

    fn pace(&self) -> Option<Pace> {
        self.app.pace()
    }

    fn peer_address(&self, node: &NodeHandle) -> StepResult<String> {
        Ok(self.app.peer_address(node)?)
    }

    fn wallets(&self, network: &str) -> Option<Arc<dyn ChainWallets>> {
        if self.is_devchain {
            let wallets = DevchainWallets(self.genesis(network));
            let program = ChainProgram::of(self.app.file_app());
            return Some(Arc::new(wallets.signed_by(program)));
        }
        let built_in = Arc::new(self.real_wallets()?);
        Some(Arc::new(DriverWallets {
            accounts: built_in.clone(),
            driver: self.driver.clone().unwrap_or(built_in),
        }))
    }

    async fn complete_genesis(&self, chain: &ChainSession) -> StepResult {
        let wallets = self.real_wallets();
        let Some(wallets) = wallets.filter(|it| !it.generated.paid_later.is_empty()) else {
            return Ok(());
        };
        let driver = self.driver.as_deref().unwrap_or(&wallets);
        wallets.fund(chain, driver).await.map_err(|error| {
            error.within("cannot pay the outputs that do not fit into the genesis block")
        })
    }

    async fn confirm_genesis_prices(&self, node: &NodeHandle) -> StepResult {
        prices::confirm_at_genesis(&self.app, node).await
    }

    fn shared_settings(&self, cluster: &str) -> Option<String> {
        let deployment = self.app.all_deployments(cluster)?;
        match &self.app.generated {
            Some(generated) => generated.shared_settings(&deployment),
            None => Some(deployment),
        }
    }

    async fn refuse_peers(&self, node: &NodeHandle, others: &[NodeHandle]) -> StepResult {
        if !self.is_devchain {
            let text = format!("{} does not support refusing peers", node.name());
            return Err(StepError::mistake(text));
        }
        let names = others.iter().map(|other| other.name().to_string());
        Ok(client(node)?.block_peers(names).await?)
    }

    async fn makes_blocks(&self, node: &NodeHandle) -> StepResult<bool> {
        Ok(!self.is_devchain || client(node)?.config().await?.leads)
    }

    fn pays_rewards(&self) -> bool {
        !self.is_devchain
    }

    async fn chain_info(&self, node: &NodeHandle) -> StepResult<String> {
        let info = self.app.source(node)?.info().await?;
        Ok(format!("{info:?}"))
    }
}
