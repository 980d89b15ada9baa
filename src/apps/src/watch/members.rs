//! Members: the nodes of a cluster, and whether an answer is expected of each.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use trellis_bootstrap::SharedInventory;
use trellis_domain::{NodeInventory, NodeName, NodeState};

use super::host::WatchHost;
use crate::node::{application::FileApp, client::NodeClient};

/// Whether a node counts for a claim.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Presence {
    /// It must answer.
    Expected,
    /// It counts if it answers; its silence has this reason.
    Excused(String),
    /// It is not asked, for this reason.
    Absent(String),
}

/// All nodes of a cluster at one time.
#[derive(Default)]
pub(crate) struct Members(pub(crate) BTreeMap<NodeName, (NodeClient, Presence)>);

impl Members {
    /// The nodes that are asked.
    pub(super) fn polled(&self) -> impl Iterator<Item = (&NodeName, &NodeClient)> {
        let members = self.0.iter();
        members
            .filter(|(_, (_, presence))| !matches!(presence, Presence::Absent(_)))
            .map(|(name, (client, _))| (name, client))
    }
}

/// The nodes that may be silent, each with the reason.
type Excuses = BTreeMap<NodeName, String>;

/// The members of a cluster, from its inventory and the faults that its host knows.
pub(super) struct Membership {
    app: FileApp,
    inventory: SharedInventory,
    host: Arc<dyn WatchHost>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// A node for each [`Excuse`].
    busy: Vec<NodeName>,
    /// The members, and the inventory and the excuses that they were derived from.
    cached: Option<(Arc<NodeInventory>, Excuses, Arc<Members>)>,
}

/// Excuses the silence of a node until it is dropped.
#[must_use]
pub struct Excuse {
    membership: Arc<Membership>,
    node: NodeName,
}

impl Drop for Excuse {
    fn drop(&mut self) {
        let mut state = self.membership.state();
        if let Some(index) = state.busy.iter().position(|node| *node == self.node) {
            state.busy.remove(index);
        }
    }
}

impl Membership {
    pub(super) fn new(app: FileApp, inventory: SharedInventory, host: Arc<dyn WatchHost>) -> Self {
        Self {
            app,
            inventory,
            host,
            state: Mutex::default(),
        }
    }

    pub(super) fn excuse(self: Arc<Self>, node: NodeName) -> Excuse {
        self.state().busy.push(node.clone());
        Excuse {
            membership: self,
            node,
        }
    }

    /// The members as they are now, as the same `Arc` while they are unchanged.
    pub(super) fn current(&self) -> Arc<Members> {
        let mut state = self.state();
        let nodes = self.inventory.snapshot();
        let mut excuses = self.host.excuses();
        let busy = state.busy.iter();
        excuses.extend(busy.map(|node| (node.clone(), "under an operation".to_owned())));
        if let Some((source, known, members)) = &state.cached
            && Arc::ptr_eq(source, &nodes)
            && *known == excuses
        {
            return Arc::clone(members);
        }
        let members = nodes.nodes().map(|node| {
            let presence = presence(&node.state, excuses.get(node.name()));
            (node.name().clone(), (self.app.client(node), presence))
        });
        let members = Arc::new(Members(members.collect()));
        state.cached = Some((nodes, excuses, Arc::clone(&members)));
        members
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn presence(state: &NodeState, excuse: Option<&String>) -> Presence {
    match state {
        NodeState::Paused | NodeState::Stopped | NodeState::Exited(_) => {
            Presence::Absent(state.to_string())
        }
        NodeState::Starting => Presence::Excused(state.to_string()),
        // No step made a node unreachable, so it is unknown, not left out.
        NodeState::Running | NodeState::Unreachable => excuse
            .cloned()
            .map_or(Presence::Expected, Presence::Excused),
    }
}
