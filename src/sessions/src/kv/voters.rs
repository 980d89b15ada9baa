//! Changes of the voters: by the requests of `[membership]`, or through a port in Rust.

use std::{fmt, time::Duration};

use trellis_bootstrap::{AdminRequest, Damage};
use trellis_domain::{NodeHandle, NodeName};
use trellis_macros::async_trait;
use trellis_runtime::{Cluster, Fault, OperationError};

use super::KvSession;
use crate::{StepError, StepResult};

/// How long a port in Rust may take for a change; much longer than an election.
const CHANGE_WITHIN: Duration = Duration::from_secs(30);

/// Removes a node from the voters; healing adds it again, as a new node without data.
#[derive(Clone)]
pub struct MemberChange {
    kv: KvSession,
    node: NodeName,
}

impl KvSession {
    /// Makes a running node a voter.
    ///
    /// # Errors
    /// A change that did not happen in time.
    pub async fn make_voter(&self, name: &NodeName) -> StepResult {
        let change = self.change_voters(AdminRequest::Add, name);
        self.cluster().membership().add_member(name, change).await
    }

    /// Removes a node from the voters, and kills it unless it ends by itself. Its next start makes it join again.
    ///
    /// # Errors
    /// A refusal, or a change that did not happen in time.
    pub async fn remove_voter(&self, name: &NodeName) -> StepResult {
        let change = self.change_voters(AdminRequest::Remove, name);
        self.cluster()
            .membership()
            .remove_member(name, change)
            .await
    }

    async fn change_voters(&self, request: AdminRequest<'_>, name: &NodeName) -> StepResult {
        let cluster = self.cluster();
        if cluster.membership().declares(AdminRequest::Remove, name) {
            let change = Box::pin(cluster.membership().request_change(request, name));
            return Ok(self.store.waiter.interruptible(change).await??);
        }
        let (node, votes) = (cluster.node(name)?, request == AdminRequest::Add);
        let goal = format!("{name} to be {} voter", if votes { "a" } else { "no" });
        let change = Box::pin(self.set_voter(&node, votes));
        self.complete_within(&goal, CHANGE_WITHIN, change).await
    }

    async fn set_voter(&self, node: &NodeHandle, votes: bool) {
        while let Err(error) = self.try_set_voter(node, votes).await {
            self.pause_after(&error).await;
        }
    }

    async fn try_set_voter(&self, node: &NodeHandle, votes: bool) -> StepResult {
        let (leader, mut names) = self.store.current_voters().await?;
        if votes {
            self.port().add_learner(&leader, node).await?;
            names.insert(node.name().clone());
        } else {
            names.remove(node.name());
        }
        let voters = names.iter().map(|name| self.cluster().node(name));
        let voters: Vec<NodeHandle> = voters.collect::<Result<_, _>>()?;
        Ok(self.port().set_voters(&leader, &voters).await?)
    }
}

impl MemberChange {
    /// The fault of `node` in the cluster of `kv`.
    pub fn of(kv: KvSession, node: NodeName) -> Self {
        Self { kv, node }
    }

    fn failed(&self, verb: &str) -> impl Fn(StepError) -> OperationError {
        move |error| OperationError::request(format!("{verb} {}", self.node), error)
    }
}

impl fmt::Display for MemberChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "removal of {}", self.node)
    }
}

#[async_trait]
impl Fault for MemberChange {
    async fn inject(&self, _: &Cluster) -> Result<(), OperationError> {
        self.kv
            .remove_voter(&self.node)
            .await
            .map_err(self.failed("remove"))
    }

    /// Injecting it has waited for the change.
    async fn confirm(&self, _: &Cluster) -> Result<(), OperationError> {
        Ok(())
    }

    async fn heal(&self, cluster: &Cluster) -> Result<(), OperationError> {
        cluster
            .supervision()
            .damage(&self.node, &Damage::Wipe, 0)
            .await?;
        cluster.start(&self.node).await?;
        self.kv
            .make_voter(&self.node)
            .await
            .map_err(self.failed("add"))
    }
}
