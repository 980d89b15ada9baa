//! Observations: the one place that starts and finishes everything that watches a cluster.

use std::{path::PathBuf, sync::Arc};

use trellis_apps::FileApp;
use trellis_chain::sync::SyncObserver;
use trellis_observation::ObservationHandle;
use trellis_runtime::{Cluster, Excuses};
use trellis_sessions::{StepError, StepResult, fail_in_background};
use trellis_settings::RunSettings;
use trellis_watch::Awaited;

use crate::{
    Context, Monitoring, NodeValues, ScenarioApp,
    chain::{ChainDeployment, ChainOptions, ChainSession, WalletRegistry},
    checkpoint::Checkpoints,
    kv::{KvSession, ReplicatedKv},
};

/// The parts of a cluster that its application lets Trellis observe.
#[derive(Default)]
pub struct Observable {
    /// The file with its watched values. Without one, nodes are queried at their port `http`.
    pub file: Option<FileApp>,
    /// Its key-value port.
    pub kv: Option<Arc<dyn ReplicatedKv>>,
    /// The deployment of its chain, and the options that this was made with.
    pub chain: Option<(Arc<dyn ChainDeployment>, ChainOptions)>,
    /// The names of the wallets on that chain.
    pub wallets: WalletRegistry,
}

impl Observable {
    /// The values and keys of `app`. Its chain is observable only when it is deployed.
    pub fn of(app: &ScenarioApp) -> Self {
        Self {
            file: app.file.clone(),
            kv: app.kv.clone(),
            ..Self::default()
        }
    }

    /// The same parts for a user that has no steps about keys. The replicas of a file without a leader are observed by reads of `[client]`, which would show nothing.
    #[must_use]
    pub fn without_keys(mut self) -> Self {
        let file = self.file.as_ref().map(FileApp::file);
        if file.is_some_and(|it| it.has_client() && !it.has_leader()) {
            self.kv = None;
        }
        self
    }
}

/// The handles of everything that watches one cluster. Cheap to clone; clones share the observers.
///
/// The observers are tasks of the cluster, so they run until it ends, whether or not this is kept.
#[derive(Clone)]
pub struct Observations {
    values: NodeValues,
    kv: Option<KvSession>,
    chain: Option<ChainSession>,
    monitoring: Monitoring,
    checkpoints: Checkpoints,
}

/// What follows a [checkpoint](Observations::checkpoint).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Upcoming {
    /// Anything that acts on the system, such as a request, or a fault that is healed later.
    Action,
    /// A fault that is never healed.
    LastingFault,
    /// All nodes go down for good.
    Shutdown,
}

impl Observations {
    /// Starts to observe `parts` of `cluster`, and the monitoring that `settings` ask for.
    pub fn start(cluster: &Cluster, parts: Observable, settings: &RunSettings) -> Self {
        let without_file = || FileApp::without_file(cluster.app().name().clone());
        let file = parts.file.as_ref().map(FileApp::file);
        if let Some(within) = file.and_then(|it| it.failover_within()) {
            cluster.allow_failover(within);
        }
        for text in file.iter().flat_map(|it| it.implied_key_notes()) {
            cluster.progress().note(&format!("note: {text}"));
            cluster.journal().note(text);
        }
        // Hooks run in this order, so that invariants get the last look at a node.
        let chain = parts.chain.map(|(deployment, options)| {
            ChainSession::new(deployment, cluster.clone(), options, parts.wallets)
        });
        Self {
            values: NodeValues::new(parts.file.unwrap_or_else(without_file), cluster),
            kv: parts.kv.map(|port| KvSession::new(port, cluster.clone())),
            chain,
            monitoring: Monitoring::start(cluster, settings),
            checkpoints: Checkpoints::default(),
        }
    }

    /// Starts to observe the keys and the chain among `parts` of a `dependency`. Its values and the monitoring are shared with these observations.
    #[doc(hidden)]
    #[must_use]
    pub fn of_dependency(&self, dependency: &Cluster, parts: Observable) -> Self {
        let chain = parts.chain.map(|(deployment, options)| {
            ChainSession::new(deployment, dependency.clone(), options, parts.wallets)
        });
        Self {
            values: self.values.of_cluster(dependency).clone(),
            kv: parts
                .kv
                .map(|port| KvSession::new(port, dependency.clone())),
            chain,
            monitoring: self.monitoring.clone(),
            checkpoints: Checkpoints::default(),
        }
    }

    /// Uses sessions that the caller has started in place of its own.
    #[doc(hidden)]
    pub fn set_sessions(&mut self, kv: Option<KvSession>, chain: Option<ChainSession>) {
        (self.kv, self.chain) = (kv, chain);
    }

    /// The clients and watched values of the nodes.
    pub fn values(&self) -> &NodeValues {
        &self.values
    }

    /// The replicas and the history of their keys, if the application has a key-value port.
    pub fn kv(&self) -> Option<&KvSession> {
        self.kv.as_ref()
    }

    /// The chain, if the application has one.
    pub fn chain(&self) -> Option<&ChainSession> {
        self.chain.as_ref()
    }

    /// The heads of the nodes and of their public peers, with the target of the majority. The first call starts to ask them.
    ///
    /// # Errors
    /// No chain, or no public peers.
    pub fn sync(&self) -> StepResult<&ObservationHandle<SyncObserver>> {
        let chain = self.chain.as_ref();
        let chain = chain.ok_or_else(|| StepError::mistake("the application keeps no chain"))?;
        Ok(chain.sync()?.observation())
    }

    /// The metrics and the dashboard.
    pub fn monitoring(&self) -> &Monitoring {
        &self.monitoring
    }

    /// A new context for workloads and expectations that use these observers.
    pub fn context(&self, seed: u64) -> Context {
        let cluster = self.values.cluster().clone();
        let context = Context::new(cluster, self.kv.clone(), self.chain.clone(), seed);
        let mut context = context.with_values(self.values.clone());
        context.monitoring = self.monitoring.clone();
        context.checkpoints = self.checkpoints.clone();
        context
    }

    /// Those that the workloads of `context` use.
    pub(crate) fn of(context: &Context) -> Self {
        Self {
            values: context.values().clone(),
            kv: context.kv.clone(),
            chain: context.chain.clone(),
            monitoring: context.monitoring.clone(),
            checkpoints: context.checkpoints.clone(),
        }
    }

    /// Settles the background work, so that what is `upcoming` hides nothing. The owners of that work report its failures.
    pub async fn checkpoint(&self, upcoming: Upcoming) {
        let is_last = upcoming == Upcoming::Shutdown;
        self.settle(upcoming, is_last, &Awaited::All).await;
    }

    /// The same. If `is_last`, the chain gets the checks of the end.
    pub(crate) async fn settle(&self, upcoming: Upcoming, is_last: bool, awaited: &Awaited) {
        let settles = match upcoming {
            Upcoming::Action => return self.values.check_invariants(false, awaited).await,
            // Nodes may be taken down one after the other.
            Upcoming::LastingFault => {
                Excuses(&self.values.cluster().timeline().view()).leave_majority()
            }
            Upcoming::Shutdown => true,
        };
        let others = Box::pin(async {
            if let Some(kv) = self.kv.as_ref().filter(|_| settles) {
                kv.settle().await;
            }
            if let Some(chain) = &self.chain {
                chain.confirm_sync(false).await;
            }
            match &self.chain {
                Some(chain) if is_last => chain.finish_finality().await,
                Some(chain) => chain.settle_finality().await,
                None => {}
            }
            self.values.check_invariants(settles, awaited).await;
        });
        if settles {
            self.checkpoints.hold(others).await;
        } else {
            others.await;
        }
    }

    /// Takes the last look while the nodes still run: stops the clients, writes their history to `history`, and checks the background writer, the sync and the final blocks of a scenario that `has_passed` so far.
    ///
    /// Whatever fails the scenario is an incident in the journal. Returns the link to the dashboard, if there is one.
    pub async fn finish(&self, history: PathBuf, has_passed: bool) -> Option<String> {
        if let Some(kv) = &self.kv {
            if has_passed && let Err(error) = kv.confirm_writer_works().await {
                fail_in_background(kv.cluster().journal(), &error);
            }
            if has_passed {
                kv.stop_writing().await;
            }
            kv.save_history(history).await;
        }
        if let Some(chain) = self.chain.as_ref().filter(|_| has_passed) {
            chain.confirm_sync(true).await;
            chain.finish_finality().await;
        }
        let is_dependency = self.values.cluster().name().is_some();
        (!is_dependency).then(|| self.monitoring.note_dashboard())?
    }

    /// A [checkpoint](Observations::checkpoint) before a step that concerns only the `awaited` nodes.
    #[doc(hidden)]
    pub async fn checkpoint_for(&self, upcoming: Upcoming, awaited: &Awaited) {
        let values = &self.values;
        let awaited = match (upcoming, awaited) {
            (Upcoming::Action, _) => awaited,
            // Without a majority, the other nodes may never answer again.
            (Upcoming::LastingFault, Awaited::Nodes(victims))
                if values.cluster().running().len() > victims.len() + values.size() / 2 =>
            {
                awaited
            }
            _ => &Awaited::All,
        };
        self.settle(upcoming, upcoming == Upcoming::Shutdown, awaited)
            .await;
    }
}
