//! Roles: finds the node that a phrase names, or that has the role which it names.

use std::{
    sync::{Mutex, PoisonError},
    time::Duration,
};

use trellis_domain::NodeName;

use crate::{Extension, NodeRef, StepError, StepResult, TrellisWorld, kv};

/// How long a phrase with a role waits for a leader; much longer than an election.
const LEADER_WITHIN: Duration = Duration::from_secs(15);

/// The error for `the isolated node` without one.
pub(crate) const NONE_ISOLATED: &str =
    "there is no isolated node: no earlier step is `I isolate {node}`";

/// The last leader that a phrase named.
#[derive(Default)]
pub(crate) struct FormerLeader(Mutex<Option<NodeName>>);

impl Extension for FormerLeader {}

impl TrellisWorld {
    /// Resolves a node reference to a name. Waits for a leader if it is a role.
    ///
    /// # Errors
    /// An unknown name, with the known ones; or a role that no node has in time, with the last view.
    pub async fn resolve(&self, node: &NodeRef) -> StepResult<NodeName> {
        let former = || self.session::<FormerLeader>(kv::SUBJECT.name);
        match node {
            _ if node.is_isolated() => {
                let isolated = self.isolated_node().cloned();
                isolated.ok_or_else(|| StepError::new(NONE_ISOLATED))
            }
            NodeRef::Named(name) => Ok(self.cluster()?.node(name)?.name().clone()),
            NodeRef::Leader => {
                let leader = self.kv()?.leader(LEADER_WITHIN).await?;
                former()?.set(&leader);
                Ok(leader)
            }
            NodeRef::Follower => {
                let leader = self.kv()?.leader(LEADER_WITHIN).await?;
                let running = self.cluster()?.running();
                let others = running.iter().filter(|node| *node.name() != leader);
                let follower = others.min_by_key(|node| Some(node.name()) == self.isolated_node());
                follower.map(|node| node.name().clone()).ok_or_else(|| {
                    StepError::new(format!(
                        "there is no follower: only the leader {leader} is running"
                    ))
                })
            }
            NodeRef::FormerLeader => former()?.get().ok_or_else(|| {
                StepError::new("there is no former leader: no earlier step named the leader")
            }),
        }
    }
}

impl FormerLeader {
    fn set(&self, leader: &NodeName) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(leader.clone());
    }

    fn get(&self) -> Option<NodeName> {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}
