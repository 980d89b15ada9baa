//! Members: the nodes of a cluster, and whether an answer is expected of each.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use trellis_apps::{FileApp, NodeClient};
use trellis_bootstrap::SharedInventory;
use trellis_domain::{NodeInventory, NodeName, NodeState};

use crate::host::WatchHost;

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
    pub(super) host: Arc<dyn WatchHost>,
    cached: Mutex<Option<Cached>>,
}

/// The members, and the inventory and the excuses that they were derived from.
type Cached = (Arc<NodeInventory>, Excuses, Arc<Members>);

impl Membership {
    pub(super) fn new(app: FileApp, inventory: SharedInventory, host: Arc<dyn WatchHost>) -> Self {
        Self {
            app,
            inventory,
            host,
            cached: Mutex::default(),
        }
    }

    /// The members as they are now, as the same `Arc` while they are unchanged.
    pub(super) fn current(&self) -> Arc<Members> {
        let mut cached = self.cached.lock();
        let nodes = self.inventory.snapshot();
        let excuses = self.host.excuses();
        if let Some((source, known, members)) = &*cached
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
        *cached = Some((nodes, excuses, Arc::clone(&members)));
        members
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
