//! The watched values of a running cluster, for steps and expectations.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use trellis_apps::{AppFile, FileApp, NodeClient, nodes_variable};
use trellis_clock::timeout;
use trellis_domain::{Impact, KindName, NodeName, Operation};
use trellis_macros::async_trait;
use trellis_report::ClusterEvent;
use trellis_requests::{Condition, Variables};
use trellis_runtime::{Cluster, OperationHook};
use trellis_watch::{Awaited, Change, Claim, Guard, Quantifier, WatchHost, Watcher};

use crate::{StepError, StepResult};

/// How long an operation waits for the invariants to be checked. Only a node that does not answer takes that long.
const LAST_CHECK_WITHIN: Duration = Duration::from_secs(2);

/// The clients and watched values of a cluster. Cheap to clone; clones share one watcher.
#[derive(Clone)]
pub struct NodeValues {
    app: FileApp,
    cluster: Cluster,
    invariants: Arc<Invariants>,
    /// Those of each dependency.
    needed: Arc<[Self]>,
}

/// The invariants of a cluster, each with the name of its step or expectation.
struct Invariants {
    watcher: Watcher,
    guards: Mutex<Vec<(String, Guard)>>,
}

impl Invariants {
    async fn check(&self, within: Duration, awaited: &Awaited) {
        let guards = self.guards.lock().clone();
        let checks = guards
            .iter()
            .map(|(_, guard)| guard.look_before_action(awaited));
        let _ = timeout(within, join_all(checks)).await;
    }
}

#[async_trait]
impl OperationHook for Invariants {
    /// Checks the invariants while the node can still show a breach. Their owners report it.
    async fn before(&self, operation: Operation, node: &NodeName) -> Box<dyn Send> {
        if Impact::of(operation).silences() {
            let awaited = Awaited::Nodes(vec![node.clone()]);
            self.check(LAST_CHECK_WITHIN, &awaited).await;
        }
        Box::new(())
    }
}

/// Makes pollers and guards tasks of the cluster, and tells them its faults.
struct Host(Cluster);

impl WatchHost for Host {
    fn spawn(&self, name: String, task: BoxFuture<'static, ()>) {
        // Pollers only read. An invariant that outlasts its step has an ordinary task too, which reports its breach.
        self.0.tasks().rewindable().spawn(name, task);
    }

    fn excuses(&self) -> BTreeMap<NodeName, String> {
        self.0.excuses()
    }

    fn keep_trace(&self, value: String, node: NodeName, changes: Vec<Change>) {
        let aged = |(at, text): Change| {
            let age_us = at.elapsed().as_micros().try_into();
            (age_us.unwrap_or(u64::MAX), text)
        };
        self.0.journal().attach(ClusterEvent::Polled {
            value,
            node,
            changes: changes.into_iter().map(aged).collect(),
        });
    }
}

impl NodeValues {
    /// Starts observing `cluster`, whose nodes run `app`. Nodes are polled only while a claim needs their values.
    pub fn new(app: FileApp, cluster: &Cluster) -> Self {
        let host = Arc::new(Host(cluster.clone()));
        let invariants = Arc::new(Invariants {
            watcher: Watcher::new(app.clone(), cluster.inventory().clone(), host),
            guards: Mutex::default(),
        });
        let hook = Arc::downgrade(&invariants);
        cluster.hooks().add(hook);
        let needed = cluster.dependencies().iter().map(|needed| {
            let inventory = needed.inventory().snapshot();
            let described = inventory.nodes().find_map(|node| app.needed_app(node));
            let without_file = || FileApp::without_file(needed.app().name().clone());
            if let Some(app) = &described
                && let Some(within) = app.file().failover_within()
            {
                needed.allow_failover(within);
            }
            Self::new(described.unwrap_or_else(without_file), needed)
        });
        Self {
            needed: needed.collect(),
            app,
            cluster: cluster.clone(),
            invariants,
        }
    }

    /// Makes `claim` an invariant called `name`: it is checked all the time, and before each node is taken down.
    pub fn add_invariant(&self, name: String, claim: Claim, silence_max: Duration) -> Guard {
        let guard = self.watcher().guard(claim, silence_max);
        self.invariants.guards.lock().push((name, guard.clone()));
        guard
    }

    /// If this `is_last`, it waits for a silent node that is `awaited` for as long as the invariants allow.
    pub(crate) async fn check_invariants(&self, is_last: bool, awaited: &Awaited) {
        let within = if is_last {
            Duration::MAX
        } else {
            LAST_CHECK_WITHIN
        };
        let all = self.needed.iter().chain([self]);
        let checks: Vec<_> = all.map(|it| it.invariants.check(within, awaited)).collect();
        join_all(checks).await;
    }

    /// Removes the first invariant called `name`. It is checked until its last guard is dropped.
    pub fn take_invariant(&self, name: &str) -> Option<Guard> {
        let mut guards = self.invariants.guards.lock();
        let index = guards.iter().position(|(known, _)| known == name)?;
        Some(guards.remove(index).1)
    }

    /// The cluster.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// The application file.
    pub fn file(&self) -> &AppFile {
        self.app.file()
    }

    /// Evaluates claims on the nodes.
    pub fn watcher(&self) -> &Watcher {
        &self.invariants.watcher
    }

    /// The client of one node.
    ///
    /// # Errors
    /// An unknown node.
    pub fn client(&self, name: &NodeName) -> StepResult<NodeClient> {
        Ok(self.app.client(&self.cluster.node(name)?))
    }

    /// Template variables for commands, in addition to those of their node.
    pub fn names(&self) -> Variables {
        nodes_variable(self.cluster.inventory().snapshot().nodes())
    }

    /// The clients of all nodes, in any state.
    pub(crate) fn clients(&self) -> Vec<NodeClient> {
        let inventory = self.cluster.inventory().snapshot();
        inventory
            .nodes()
            .map(|node| self.app.client(node))
            .collect()
    }

    /// Parses a statement such as `at most 1 node has status/role = leader`.
    pub(crate) fn claim(&self, statement: &str) -> StepResult<Claim> {
        parse_claim(statement, self.file(), self.size()).map_err(StepError::mistake)
    }

    /// The number of nodes, stopped ones included.
    pub fn size(&self) -> usize {
        self.cluster.inventory().snapshot().len()
    }

    /// The values of the cluster that has the node `name`, which may be that of a dependency.
    #[doc(hidden)]
    pub fn of_node(&self, name: &NodeName) -> &Self {
        self.of_cluster(self.cluster.of_node(name))
    }

    /// The values of `cluster`, which is its own or a dependency.
    pub(crate) fn of_cluster(&self, cluster: &Cluster) -> &Self {
        let id = cluster.id();
        self.needed
            .iter()
            .find(|it| it.cluster.id() == id)
            .unwrap_or(self)
    }
}

/// The claim of a statement, for a cluster of `size` nodes.
pub(crate) fn parse_claim(text: &str, file: &AppFile, size: usize) -> Result<Claim, String> {
    let (nodes, kind, condition) = parse_statement(text)?;
    kind.as_ref().map(|kind| file.kind(kind)).transpose()?;
    Ok(Claim::has(file, nodes, vec![condition], size)?.among(kind))
}

pub(crate) fn parse_statement(
    text: &str,
) -> Result<(Quantifier, Option<KindName>, Condition), String> {
    let parts = text
        .split_once(" has ")
        .or_else(|| text.split_once(" have "));
    let (nodes, condition) = parts.ok_or_else(|| {
        format!("{text:?} is not a statement such as \"every node has status/height >= 10\"")
    })?;
    let (nodes, kind) = Quantifier::split_kind(nodes.trim());
    Ok((nodes.parse()?, kind, condition.parse()?))
}
