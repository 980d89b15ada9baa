//! The chain side of a running cluster: its clients, its observation, and its wallets.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
    time::Duration,
};

use opaque::Opaque;
use parking_lot::{Mutex, MutexGuard};
use trellis_chain::{
    ChainEvent, ChainObserver, ChainSource, ChainView, NodeView, Owner, Reorg, Submitted,
    TransactionSearch,
};
use trellis_domain::{NodeHandle, NodeName, NodeState};
use trellis_observation::{Cursor, ObservationConfig, ObservationHandle};
use trellis_runtime::{Cluster, NodeSources};

use super::{
    AccountRef, ChainDeployment, ChainOptions, ChainWallets, NamedWallet, Pace, PeersObserver,
    SentTransaction, WalletRegistry, WalletView, describe_chain, driver::SigningAudit,
    facts::facts, funding_wallet,
};
use crate::{
    StepError, StepResult, Waiter,
    chain::{
        comparison::Comparison,
        guards::{FinalityGuard, last_restore},
        time_unit::TimeUnit,
    },
};

/// The interval between two polls.
const POLL_EVERY: Duration = Duration::from_millis(150);
/// How long a poll may take: the sum of the observer's deadlines for a distant node.
pub(super) const POLL_WITHIN: Duration = Duration::from_secs(20);
/// How long an invariant may be unknown by default. A busy machine or a distant node misses a few polls, not this many.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// One client for each node, shared by all observers.
pub(super) type ChainSources = NodeSources<Arc<dyn ChainSource>, MakeSource>;
type MakeSource = Box<dyn Fn(&NodeHandle) -> Option<Arc<dyn ChainSource>> + Send + Sync>;

/// The chain side of a running cluster. Cheap to clone; clones share it.
#[derive(Clone)]
pub struct ChainSession(
    Opaque<Inner>,
    /// How long the invariants of this handle may be unknown.
    Duration,
);

struct Inner {
    deployment: Arc<dyn ChainDeployment>,
    cluster: Cluster,
    options: ChainOptions,
    pace: Option<Pace>,
    waiter: Waiter,
    chain: ObservationHandle<ChainObserver>,
    /// The position of the first event of the chain.
    begun: Cursor,
    finality: FinalityGuard,
    search: TransactionSearch,
    peers: OnceLock<ObservationHandle<PeersObserver>>,
    comparison: Comparison,
    slots: OnceLock<ObservationHandle<TimeUnit>>,
    epochs: OnceLock<ObservationHandle<TimeUnit>>,
    sources: Arc<ChainSources>,
    signer: Option<Arc<dyn ChainWallets>>,
    /// Held while coins are selected, so that no two transactions spend the same.
    selecting: tokio::sync::Mutex<()>,
    state: Mutex<State>,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) wallets: WalletRegistry,
    owners: BTreeMap<AccountRef, Owner>,
    /// All submitted transactions, in that order.
    pub(super) sent: Vec<SentTransaction>,
    /// Their inputs, and those of transactions that are built, count as spent.
    pub(super) spent: Submitted,
    /// Whether a step has made nodes refuse each other as peers.
    pub(super) has_refusals: bool,
    /// What the program of `[chain_driver]` has signed, if there is one.
    pub(super) audit: Option<Arc<SigningAudit>>,
}

impl ChainSession {
    /// Starts observing the chain of `cluster`, which `deployment` runs with `options`.
    pub fn new(
        deployment: Arc<dyn ChainDeployment>,
        cluster: Cluster,
        options: ChainOptions,
        wallets: WalletRegistry,
    ) -> Self {
        let snapshot = cluster.inventory().snapshot();
        let mut networks = snapshot.nodes().map(|node| node.network.network.clone());
        let network = networks.find_map(|network| network).unwrap_or_default();
        let journal = cluster.journal().clone();
        let config = deployment.observer(&network).with_mempools();
        let inventory = cluster.inventory().clone();
        let history = move |name: &str| {
            let nodes = inventory.snapshot();
            let node = nodes.nodes().find(|node| node.name().as_str() == name);
            let starts = node.filter(|it| it.is_managed()).map(|it| it.incarnation);
            (starts, last_restore(&journal, name))
        };
        let mut config = config.with_restores(history);
        let search = TransactionSearch::add_to(&mut config);
        let observer = ChainObserver::new(config);
        let sources = Arc::new(sources(&cluster, &deployment));
        let chain = cluster.observe(observer, client(&sources), observation("chain"));
        cluster.record(&chain, facts);
        let state = State {
            wallets,
            ..State::default()
        };
        let inner = Opaque::new(Inner {
            signer: deployment.wallets(&network),
            pace: deployment.pace(),
            deployment,
            waiter: Waiter::of(&cluster),
            finality: FinalityGuard::new(cluster.journal().clone()),
            cluster,
            options,
            search,
            begun: chain.cursor(),
            chain,
            peers: OnceLock::new(),
            comparison: Comparison::default(),
            slots: OnceLock::new(),
            epochs: OnceLock::new(),
            sources,
            selecting: tokio::sync::Mutex::default(),
            state: Mutex::new(state),
        });
        let session = Self(inner, SILENCE_MAX);
        session.guard_finality();
        if let Some(signer) = &session.0.signer {
            signer.attach(&session);
        }
        session
    }

    /// The same session, whose invariants may be unknown for `silence_max` instead of 10 seconds.
    #[must_use]
    pub fn with_silence_max(&self, silence_max: Duration) -> Self {
        Self(self.0.clone(), silence_max)
    }

    /// How long its invariants may be unknown.
    pub fn silence_max(&self) -> Duration {
        self.1
    }

    /// The application of its nodes.
    pub fn deployment(&self) -> &Arc<dyn ChainDeployment> {
        &self.0.deployment
    }

    /// The cluster.
    pub fn cluster(&self) -> &Cluster {
        &self.0.cluster
    }

    /// The running nodes that keep the chain.
    pub fn running(&self) -> Vec<NodeHandle> {
        let mut nodes = self.0.cluster.running();
        nodes.retain(|it| self.0.deployment.serves(it));
        nodes
    }

    /// Why a claim about all nodes has not asked `node`.
    pub(super) fn reason_to_leave_out(&self, node: &NodeHandle) -> String {
        if self.0.deployment.serves(node) {
            return node.state.to_string();
        }
        "it serves no chain".to_owned()
    }

    /// The options of its chain.
    pub fn options(&self) -> &ChainOptions {
        &self.0.options
    }

    pub(super) fn pace(&self) -> Option<Pace> {
        self.0.pace
    }

    pub(super) fn waiter(&self) -> &Waiter {
        &self.0.waiter
    }

    pub(super) fn search(&self) -> &TransactionSearch {
        &self.0.search
    }

    pub(super) fn comparison(&self) -> &Comparison {
        &self.0.comparison
    }

    pub(super) fn finality(&self) -> &FinalityGuard {
        &self.0.finality
    }

    /// The observation of its chain.
    pub fn chain(&self) -> &ObservationHandle<ChainObserver> {
        &self.0.chain
    }

    /// The observation of the peers of each node; it starts with the first call.
    pub fn peers(&self) -> &ObservationHandle<PeersObserver> {
        self.0.peers.get_or_init(|| {
            let client = client(&self.0.sources);
            let config = observation("peers");
            self.0.cluster.observe(PeersObserver, client, config)
        })
    }

    /// The observation of the slot or the epoch of each node; it starts with the first call.
    pub(super) fn times(&self, unit: TimeUnit) -> &ObservationHandle<TimeUnit> {
        let handle = match unit {
            TimeUnit::Slot => &self.0.slots,
            TimeUnit::Epoch => &self.0.epochs,
        };
        handle.get_or_init(|| {
            let config = observation(&unit.to_string());
            self.0
                .cluster
                .observe(unit, client(&self.0.sources), config)
        })
    }

    /// The client of `node`.
    ///
    /// # Errors
    /// A node without the necessary endpoints.
    pub fn source(&self, node: &NodeHandle) -> StepResult<Arc<dyn ChainSource>> {
        match self.0.sources.client(node) {
            Some(source) => Ok(source),
            None => self.0.deployment.source(node),
        }
    }

    /// Fails if a running node cannot be observed; a check of all nodes would skip it.
    pub fn check_all_observed(&self) -> StepResult {
        for node in self.running() {
            let source = self.source(&node).map(drop);
            source.map_err(|error| error.within(format!("cannot observe {}", node.name())))?;
        }
        Ok(())
    }

    /// The view of a poll that begins after this call.
    ///
    /// # Errors
    /// The poll timed out.
    pub async fn now(&self) -> StepResult<ChainView> {
        match self.0.chain.refresh().await {
            Ok(seen) => Ok(self.for_step(&seen.snapshot)),
            Err(error) => Err(StepError::inconclusive(error.describe_with(describe_chain))),
        }
    }

    /// `view` as a step judges it. What it shows precedes the fault of the next step, even if the task of the guard is late.
    pub(super) fn for_step(&self, view: &ChainView) -> ChainView {
        let journal = self.cluster().journal();
        self.finality().ledger.note_times(view, journal);
        self.with_unpolled(view)
    }

    /// `view` with the nodes that should answer but were not polled, as failing ones. Without them a claim about all nodes would skip them.
    pub(super) fn with_unpolled(&self, view: &ChainView) -> ChainView {
        let mut view = view.clone();
        for node in self.0.cluster.inventory().snapshot().nodes() {
            let name = node.name().as_str();
            let why = match &node.state {
                _ if view.node(name).is_some_and(|node| node.observed) => continue,
                _ if !self.0.deployment.serves(node) => continue,
                NodeState::Unreachable => "unreachable since the cluster started",
                state if state.is_running() => "not polled",
                _ => continue,
            };
            let unknown = NodeView {
                name: name.into(),
                observed: true,
                failing: Some(why.into()),
                reported: None,
                head: None,
                finalised: None,
                mempool: None,
            };
            Arc::make_mut(&mut view.nodes).insert(name.into(), unknown);
        }
        view
    }

    /// The last view of the chain, as text.
    pub fn last_seen(&self) -> String {
        let latest = self.0.chain.latest();
        latest.map_or_else(
            || "the chain was not observed yet".to_owned(),
            |seen| describe_chain(&self.with_unpolled(&seen.snapshot)),
        )
    }

    /// The first reorg that satisfies `predicate`, past or future; `None` when the observation has ended.
    pub async fn reorg(&self, predicate: impl Fn(&Reorg) -> bool) -> Option<Reorg> {
        let mut events = self.0.chain.subscribe_from(self.0.begun);
        while let Some(backlog) = events.next().await {
            let mut reorgs = backlog.events().filter_map(ChainEvent::reorg);
            if let Some(reorg) = reorgs.find(|reorg| predicate(reorg)) {
                return Some(reorg.clone());
            }
        }
        None
    }

    /// The deepest reorg so far.
    pub(super) fn deepest_reorg(&self) -> Option<Reorg> {
        let backlog = self.0.chain.events_since(self.0.begun);
        backlog
            .events()
            .filter_map(ChainEvent::reorg)
            .max_by_key(|reorg| reorg.depth())
            .cloned()
    }

    /// The accounts of the chain.
    ///
    /// # Errors
    /// A chain without wallets.
    pub fn signer(&self) -> StepResult<&dyn ChainWallets> {
        let signer = self.0.signer.as_deref();
        signer.ok_or_else(|| StepError::mistake("the chain of this application has no wallets"))
    }

    /// The owner of the rewards that `node` mines: its funding wallet, or nobody on a chain without wallets.
    ///
    /// # Errors
    /// The node does not return the owner.
    pub async fn miner(&self, node: &NodeName) -> StepResult<Owner> {
        if self.0.signer.is_none() {
            return Ok("".into());
        }
        Ok(self.open(funding_wallet(node)).await?.owner)
    }

    /// The wallet called `name`.
    ///
    /// # Errors
    /// An unknown name, or a home node that does not give the owner.
    pub async fn wallet(&self, name: &str) -> StepResult<WalletView> {
        let wallet = self.state().wallets.get(name, &self.node_names())?;
        self.open(wallet).await
    }

    /// The named wallets if `named`, and the funding wallets of all nodes if `funding`.
    ///
    /// # Errors
    /// The home node does not return the owner.
    pub async fn wallets(&self, named: bool, funding: bool) -> StepResult<Vec<WalletView>> {
        let mut wallets = Vec::new();
        if named {
            wallets.extend(self.state().wallets.all());
        }
        if funding {
            wallets.extend(self.node_names().iter().map(funding_wallet));
        }
        let mut views = Vec::with_capacity(wallets.len());
        for wallet in wallets {
            views.push(self.open(wallet).await?);
        }
        Ok(views)
    }

    /// The view of `wallet`.
    ///
    /// # Errors
    /// The home node does not return the owner.
    pub async fn open(&self, wallet: NamedWallet) -> StepResult<WalletView> {
        let known = self.state().owners.get(&wallet.account).cloned();
        let owner = if let Some(owner) = known {
            owner
        } else {
            let home = self.0.cluster.node(&wallet.home)?;
            let owner = self.signer()?.owner(&wallet.account, &home).await?;
            let account = wallet.account.clone();
            self.state().owners.insert(account, owner.clone());
            owner
        };
        let group = self.state().wallets.group_of(&wallet.home);
        Ok(WalletView {
            wallet,
            owner,
            group,
        })
    }

    /// Changes the names of wallets and the groups of nodes.
    pub fn with_registry<T>(&self, change: impl FnOnce(&mut WalletRegistry) -> T) -> T {
        change(&mut self.state().wallets)
    }

    pub(super) async fn selecting(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.0.selecting.lock().await
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock()
    }

    fn node_names(&self) -> Vec<NodeName> {
        let nodes = self.0.cluster.inventory().snapshot();
        nodes.nodes().map(|node| node.name().clone()).collect()
    }
}

fn observation(name: &str) -> ObservationConfig {
    ObservationConfig::default()
        .with_name(name)
        .with_interval(POLL_EVERY)
        .with_poll_timeout(POLL_WITHIN)
}

pub(super) fn sources(cluster: &Cluster, deployment: &Arc<dyn ChainDeployment>) -> ChainSources {
    let deployment = Arc::clone(deployment);
    let source: MakeSource = Box::new(move |node| deployment.source(node).ok());
    NodeSources::new(cluster.inventory().clone(), source)
}

fn client(
    sources: &Arc<ChainSources>,
) -> impl Fn(&NodeHandle) -> Option<Arc<dyn ChainSource>> + Send + Sync + 'static {
    let sources = Arc::clone(sources);
    move |node| sources.client(node)
}
