//! The comparison of a cluster with a public chain, as an observation of that cluster.

use std::{collections::BTreeSet, sync::Arc};

use parking_lot::Mutex;
use trellis_bootstrap::SharedInventory;
use trellis_chain::sync::{
    LapseCause, SyncLapse, SyncObserver, SyncRules, SyncSource, SyncView, SyncWatch,
};
use trellis_domain::{
    CapabilitySet, Endpoint, ExternalNode, NodeHandle, NodeInventory, NodeState, Origin,
    VerdictKind,
};
use trellis_macros::async_trait;
use trellis_observation::{DynError, ObservedSource, SourceProvider};
use trellis_report::{Fact, SyncFact};

use super::{
    ChainSession,
    comparison::PublicPeers,
    session::{ChainSources, sources},
};
use crate::{StepError, StepResult};

struct Sources {
    inventory: SharedInventory,
    clients: ChainSources,
    peers: Arc<Mutex<PublicPeers>>,
}

impl ChainSession {
    /// Sets the peers with which its nodes are compared, and the `rules` of their chain.
    pub fn set_public_peers(&self, peers: PublicPeers, rules: SyncRules) {
        self.comparison().observer.set_rules(rules);
        *self.comparison().peers.lock() = peers;
    }

    /// The comparison of its nodes with the public peers; it starts with the first call.
    ///
    /// # Errors
    /// No public peer, or a node without the necessary endpoints.
    pub fn sync(&self) -> StepResult<&SyncWatch> {
        let comparison = self.comparison();
        if comparison.peers.lock().clients.is_empty() {
            return Err(StepError::mistake(
                "no public peers are known; add the step `I have public cryptarchia endpoint peers:`",
            ));
        }
        for node in self.followers() {
            self.source(&node)?;
        }
        Ok(comparison.watch.get_or_init(|| {
            let observer = &comparison.observer;
            let cluster = self.cluster();
            let sources = Sources {
                inventory: cluster.inventory().clone(),
                clients: sources(cluster, self.deployment()),
                peers: Arc::clone(&comparison.peers),
            };
            let observation =
                cluster.observe_sources(observer.clone(), sources, SyncObserver::config());
            let known = Mutex::default();
            cluster.record(&observation, move |view, _| facts(view, &known));
            SyncWatch::new(observer.clone(), observation)
        }))
    }

    /// The nodes that should follow the public chain now.
    pub fn followers(&self) -> Vec<NodeHandle> {
        let nodes = self.cluster().inventory().snapshot();
        let peers = self.comparison().peers.lock();
        followers(&nodes, &peers.listed)
            .filter(|it| self.deployment().serves(it))
            .cloned()
            .collect()
    }
}

#[async_trait]
impl SourceProvider<SyncSource> for Sources {
    async fn sources(&self) -> Result<Vec<ObservedSource<SyncSource>>, DynError> {
        let nodes = self.inventory.snapshot();
        let peers = self.peers.lock();
        let local = followers(&nodes, &peers.listed).filter_map(|it| self.clients.client(it));
        Ok(SyncSource::all(local.collect(), peers.clients.clone()))
    }
}

impl StepError {
    /// The failure of a claim about the public chain.
    pub fn of_lapse(lapse: SyncLapse) -> Self {
        let kind = match lapse.cause {
            LapseCause::Left | LapseCause::OtherNetwork => VerdictKind::Violation,
            LapseCause::Silent | LapseCause::Unconfirmed => VerdictKind::Inconclusive,
            LapseCause::Ended => VerdictKind::Environment,
        };
        Self::of(kind, lapse.text)
    }
}

/// Whether two nodes have an address in common.
pub fn has_same_place(some: &BTreeSet<Endpoint>, others: &BTreeSet<Endpoint>) -> bool {
    // Two nodes may be behind one gateway, at paths or with keys of their own.
    let place = |endpoint: &Endpoint| {
        let url = endpoint.url().expose();
        let path = url.path().trim_end_matches('/').to_owned();
        (
            endpoint.address().clone(),
            path,
            url.query().map(str::to_owned),
        )
    };
    let places: Vec<_> = some.iter().map(place).collect();
    others.iter().any(|it| places.contains(&place(it)))
}

/// The nodes that are up, but not those that the others have only joined.
///
/// Such a node is among the listed `peers`, or is an external node of an attached cluster. It would pass in place of the others, and lose its vote as a peer.
fn followers<'a>(
    nodes: &'a NodeInventory,
    peers: &[ExternalNode],
) -> impl Iterator<Item = &'a NodeHandle> {
    let is_operated = |node: &NodeHandle| {
        node.capabilities.intersection(CapabilitySet::OPT_IN) != CapabilitySet::NONE
    };
    let is_public = |node: &NodeHandle| {
        node.origins
            .iter()
            .any(|it| matches!(it, Origin::Attached { .. }))
            || peers
                .iter()
                .any(|it| has_same_place(&it.endpoints, &node.endpoints))
    };
    let has_joined = nodes.nodes().any(is_operated);
    let up = nodes
        .nodes()
        .filter(|it| it.state.is_running() || it.state == NodeState::Unreachable);
    up.filter(move |node| !has_joined || is_operated(node) || !is_public(node))
}

/// The state of each node that was ever compared. `known` keeps their names.
fn facts(view: &SyncView, known: &Mutex<BTreeSet<Arc<str>>>) -> Vec<Fact> {
    let mut known = known.lock();
    known.extend(view.locals.iter().map(|it| Arc::clone(&it.name)));
    let fact = |name: &Arc<str>| {
        let node = view.locals.iter().find(|it| it.name == *name);
        let fact = SyncFact {
            state: node.map_or("down", |it| it.state.word()).to_owned(),
            lag: node.and_then(|it| it.behind),
        };
        Fact::new("sync", Some(name), fact)
    };
    known.iter().map(fact).collect()
}
