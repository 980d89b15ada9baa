//! What an application keeps for one cluster: kinds, outputs of `init`, and certificates.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64},
    },
};

use minijinja::Value;
use opaque::Opaque;
use parking_lot::{Mutex, MutexGuard};
use trellis_bootstrap::{DynError, NodePlan, SharedInventory};
use trellis_clock::Instant;
use trellis_domain::{ClusterContext, Endpoint, NodeHandle, NodeInventory, NodeName};
use trellis_requests::{Guess, ValueReader, Variables};

use crate::{
    file::{
        AppFile, SETUP, tls,
        variables::{self, Traits},
    },
    node::{
        client::grpc::Methods,
        driver::Drivers,
        evidence::RequestEvidence,
        keys::{missing::MissingKeys, padding::Padding},
        tls::ClusterTls,
    },
};

/// The state of one cluster. The handles of its nodes link to it.
pub(crate) struct ClusterState {
    pub(super) file: Opaque<Arc<AppFile>>,
    /// The nodes of the applications in `needs`, by their names in the file.
    pub(crate) needs: Vec<(String, NodeHandle)>,
    nodes: Mutex<BTreeMap<NodeName, NodeState>>,
    inventory: Mutex<Option<SharedInventory>>,
    /// The variables that all requests share, and the inventory that they were made from.
    shared: Mutex<Option<(Arc<NodeInventory>, Variables)>>,
    /// The lists of `setup` that have run, by their positions in the file.
    setups: Mutex<BTreeSet<Option<usize>>>,
    /// The named results of those.
    results: Mutex<Variables>,
    /// The sizes to which the values of keys are padded, once a step has set them.
    pub(crate) padding: OnceLock<Padding>,
    tls: OnceLock<Result<ClusterTls, String>>,
    /// The name of the cluster, if another process keeps it and has handed over its state.
    pub(crate) lent: OnceLock<String>,
    /// The drivers that answer watches.
    pub(crate) drivers: Drivers,
    /// Each rise replaces all drivers and consoles of the cluster.
    pub(crate) driver_renewals: AtomicU64,
    pub(crate) methods: Opaque<Methods>,
    pub(crate) reader: ValueReader,
    pub(crate) guess: Mutex<Guess>,
    /// Whether a response had the keys that the filter `error` reads, so that they are not misspelt.
    pub(crate) has_error_keys: AtomicBool,
    pub(crate) missing_keys: Mutex<MissingKeys>,
    /// Held while one client finds out how a missing key is reported, so that the others need not.
    pub(crate) learning: tokio::sync::Mutex<()>,
    /// The time of the last response to a client whose status says that its error is temporary.
    pub(crate) last_busy: Mutex<Option<Instant>>,
    /// The last value of `sequence`.
    pub(crate) sequence: AtomicU64,
    /// Whether each console that was tried ends at an error, by its command.
    pub(crate) strict_consoles: Mutex<BTreeMap<String, bool>>,
    /// The keys and values of the writes whose value looks like a refusal or like a missing key.
    pub(crate) lookalikes: Mutex<BTreeSet<(String, String)>>,
}

/// The state of a managed node.
#[derive(Clone, Default)]
pub(crate) struct NodeState {
    pub(crate) traits: Traits,
    /// Its plan and the variables with which its files were last rendered; its command uses the same.
    pub(crate) configured: Option<(NodePlan, Variables)>,
    /// The entries of `values` that its overrides replace.
    pub(crate) overridden: Variables,
    /// Its variable `cfgsync`, if the cluster has such a server.
    pub(crate) cfgsync: Option<Value>,
    /// What the `confirm` of each declared fault gave before it was last injected.
    pub(crate) before_faults: BTreeMap<String, Look>,
    /// One of its starts, and the number of the entries of `after_start` that have succeeded since.
    pub(crate) after_start: Option<(u32, usize)>,
    /// What `release` gave for each of the kinds that it has had.
    pub(crate) releases: Vec<String>,
    pub(crate) evidence: RequestEvidence,
}

impl ClusterState {
    pub(crate) fn new(file: &Arc<AppFile>, needs: Vec<(String, NodeHandle)>) -> Arc<Self> {
        Arc::new(Self {
            file: Opaque::new(Arc::clone(file)),
            needs,
            nodes: Mutex::default(),
            inventory: Mutex::default(),
            shared: Mutex::default(),
            setups: Mutex::default(),
            results: Mutex::default(),
            padding: OnceLock::new(),
            tls: OnceLock::new(),
            lent: OnceLock::new(),
            drivers: Drivers::default(),
            driver_renewals: AtomicU64::default(),
            methods: Opaque::new(Methods::default()),
            reader: ValueReader::default(),
            guess: Mutex::default(),
            has_error_keys: AtomicBool::default(),
            missing_keys: Mutex::default(),
            learning: tokio::sync::Mutex::default(),
            last_busy: Mutex::default(),
            sequence: AtomicU64::default(),
            strict_consoles: Mutex::default(),
            lookalikes: Mutex::default(),
        })
    }

    /// Links the nodes of `inventory` to this state.
    pub(crate) fn attach(self: &Arc<Self>, inventory: &SharedInventory) {
        let linked = inventory.update(|nodes| {
            nodes.set_context(ClusterContext::of(self));
            Ok::<_, std::convert::Infallible>(())
        });
        let Ok(()) = linked;
        *self.inventory.lock() = Some(inventory.clone());
        if self.lent.get().is_some() {
            return;
        }
        // An earlier attempt to start the cluster may have set them.
        self.setups.lock().clear();
        self.results.lock().clear();
        for node in self.nodes.lock().values_mut() {
            node.after_start = None;
        }
    }

    /// Continues the cluster `name` of another process, whose generated `certificates` are in this folder.
    pub(crate) fn take_over(&self, name: String, certificates: Option<&Path>) {
        self.lent.get_or_init(|| name);
        if let Some(folder) = certificates {
            self.tls.get_or_init(|| {
                ClusterTls::of_folder(folder).map_err(|error| {
                    format!("cannot read the certificates of the cluster: {error}")
                })
            });
        }
    }

    /// The named results of `setup` so far.
    pub(crate) fn results(&self) -> MutexGuard<'_, Variables> {
        self.results.lock()
    }

    /// `setup` in requests, once it has a result.
    pub(crate) fn setup_variable(&self) -> Option<(String, Value)> {
        let results = Some(self.results().clone()).filter(|it| !it.is_empty());
        Some((SETUP.to_owned(), results?.into()))
    }

    /// Whether this is the first call for a list of `setup`.
    pub(crate) fn begin_setup(&self, origin: Option<usize>) -> bool {
        self.setups.lock().insert(origin)
    }

    /// Reads or changes the state of `node`.
    pub(crate) fn with_node<T>(
        &self,
        node: &NodeName,
        work: impl FnOnce(&mut NodeState) -> T,
    ) -> T {
        work(self.nodes.lock().entry(node.clone()).or_default())
    }

    pub(crate) fn traits(&self, node: &NodeName) -> Traits {
        self.with_node(node, |node| node.traits.clone())
    }

    /// Its certificates, if the application uses TLS. They are made at the first call.
    pub(crate) fn tls(&self) -> Result<Option<&ClusterTls>, DynError> {
        let Some(source) = &self.file.tls else {
            return Ok(None);
        };
        let tls = self.tls.get_or_init(|| {
            ClusterTls::new(source)
                .map_err(|error| format!("cannot prepare the certificates: {error}"))
        });
        Ok(Some(tls.as_ref().map_err(Clone::clone)?))
    }

    /// Its nodes as they are now, once it has started.
    pub(crate) fn inventory(&self) -> Option<Arc<NodeInventory>> {
        self.inventory
            .lock()
            .as_ref()
            .map(SharedInventory::snapshot)
    }

    pub(crate) fn release(&self) {
        self.drivers.end();
        if let Some(Ok(tls)) = self.tls.get() {
            tls.release();
        }
    }

    /// `tls` in templates: the files of the harness.
    pub(crate) fn tls_variable(&self) -> Option<(String, Value)> {
        let tls = self.tls().ok()??;
        Some(("tls".to_owned(), tls::paths(&tls.folder)))
    }

    /// `node` in requests and commands, with the addresses that the harness uses.
    pub(crate) fn node_variable(&self, node: &NodeHandle) -> Value {
        self.with_node(node.name(), |state| {
            let plan = state.configured.as_ref().map(|(plan, _)| plan);
            let plan = plan.filter(|_| node.is_managed());
            let traits = Traits {
                kind: node.kind.clone(),
                ..state.traits.clone()
            };
            variables::of_running(node, plan, &traits, Endpoint::address)
        })
    }

    /// `values` as the files of `node` got them, with those that a binding has generated.
    pub(crate) fn configured_values(&self, node: &NodeHandle) -> Option<(String, Value)> {
        let values = self.with_node(node.name(), |it| {
            it.configured.as_ref()?.1.get("values").cloned()
        })?;
        Some(("values".to_owned(), values))
    }

    /// `needs`, in which each node is what `variable` makes of it.
    pub(crate) fn needs_variable(&self, variable: fn(&NodeHandle) -> Value) -> Value {
        let mut clusters = BTreeMap::<&String, Vec<_>>::new();
        for (name, node) in &self.needs {
            clusters
                .entry(name)
                .or_default()
                .push((node.kind.clone(), variable(node)));
        }
        let clusters = clusters.into_iter();
        variables::table(
            clusters.map(|(name, nodes)| (name, crate::file::needed::variable(&nodes))),
        )
    }

    /// The variables of requests and commands that are the same for all nodes.
    pub(crate) fn shared_variables(&self) -> Variables {
        let Some(inventory) = self.inventory() else {
            return self.tls_variable().into_iter().collect();
        };
        let mut shared = self.shared.lock();
        if let Some((source, variables)) = &*shared
            && Arc::ptr_eq(source, &inventory)
        {
            return variables.clone();
        }
        let nodes = inventory.nodes();
        let nodes: Vec<_> = nodes
            .map(|it| (it.kind.clone(), self.node_variable(it)))
            .collect();
        let mut variables = variables::of_cluster(&nodes, self.file.kinds());
        variables.insert("needs".to_owned(), self.needs_variable(node_variable));
        variables.extend(self.tls_variable());
        let states = self.nodes.lock();
        let mut plans = states.values().filter_map(|it| it.configured.as_ref());
        let cluster = plans
            .next()
            .map(|(plan, _)| &plan.network)
            .or(self.lent.get());
        variables.extend(cluster.map(|name| ("cluster".to_owned(), name.as_str().into())));
        *shared = Some((inventory, variables.clone()));
        variables
    }
}

/// A node of any cluster, with the addresses that the harness uses.
pub(crate) fn node_variable(node: &NodeHandle) -> Value {
    match node.context.get::<ClusterState>() {
        Some(cluster) => cluster.node_variable(node),
        None => variables::of_running(node, None, &Traits::default(), Endpoint::address),
    }
}

/// A node of `needs`, with the addresses that other nodes use.
pub(crate) fn needed_variable(node: &NodeHandle) -> Value {
    let cluster = node.context.get::<ClusterState>();
    let traits = cluster.map_or_default(|it| it.traits(node.name()));
    variables::of_running(node, None, &traits, Endpoint::peer_address)
}

/// What the `confirm` of a fault has given.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Look {
    Holds,
    Denies,
    /// An error status, or an exit code, in place of the value for its filter.
    Error(i32),
    /// A success on which its filter fails.
    Unreadable,
    NoAnswer,
}
