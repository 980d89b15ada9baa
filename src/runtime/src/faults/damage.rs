//! Damage to the files of a node.

use std::fmt;

use parking_lot::MutexGuard;
use trellis_bootstrap::Damage;
use trellis_clock::Instant;
use trellis_domain::{NodeName, Operation};
use trellis_macros::async_trait;

use crate::{Cluster, ClusterSupervision, Fault, OperationError, supervision::state::Damaged};

/// Stops a node and damages its files; healing starts it with them.
#[derive(Debug, Clone)]
pub struct DamagedFiles {
    node: NodeName,
    damage: Damage,
    seed: u64,
}

impl DamagedFiles {
    /// The fault of `node`; see [`ClusterSupervision::damage`].
    pub fn of(node: NodeName, damage: Damage, seed: u64) -> Self {
        Self { node, damage, seed }
    }
}

impl fmt::Display for DamagedFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "damage of {}", self.node)
    }
}

#[async_trait]
impl Fault for DamagedFiles {
    async fn inject(&self, cluster: &Cluster) -> Result<(), OperationError> {
        cluster.stop(&self.node).await?;
        let Self { node, damage, seed } = self;
        cluster.supervision().damage(node, damage, *seed).await
    }

    /// Injecting it fails unless a file has changed.
    async fn confirm(&self, _: &Cluster) -> Result<(), OperationError> {
        Ok(())
    }

    async fn heal(&self, cluster: &Cluster) -> Result<(), OperationError> {
        cluster.start(&self.node).await.map(drop)
    }
}

impl<'a> ClusterSupervision<'a> {
    /// Damages the data of a stopped node. `seed` and the number of earlier calls decide among files and bytes.
    ///
    /// After a wipe, the next start initialises the node again.
    ///
    /// # Errors
    /// A refusal, or nothing to damage.
    pub async fn damage(
        self,
        name: &NodeName,
        damage: &Damage,
        seed: u64,
    ) -> Result<(), OperationError> {
        let cluster = self.cluster;
        let (permit, begun) = (cluster.permit(name, Operation::DamageData)?, Instant::now());
        let (fleet, name) = (cluster.fleet(&permit)?, permit.name());
        let seed = seed ^ self.damaged().count.rotate_right(16);
        let done = fleet.control().damage(&permit, damage, seed).await;
        let done = done.map_err(OperationError::provider(&permit))?;
        let is_wipe = matches!(damage, Damage::Wipe);
        if is_wipe {
            fleet.set_wiped(name, true);
            // The backend reports the end of each command of the new initialisation like that of the node.
            cluster.journal().close_incarnation(permit.node());
        }
        let mut damaged = self.damaged();
        damaged.count += 1;
        // A removed node without data is a new one, which has no reason to refuse.
        if is_wipe && cluster.membership().is_removed(name) {
            damaged.nodes.remove(name);
        } else {
            damaged.nodes.insert(name.clone());
            let cause = if is_wipe { "wipe" } else { "damage" };
            cluster.timeline().explain_downtime(name, cause);
        }
        cluster.progress().note(&format!("{name}: {done}"));
        cluster.record_operation(&permit, begun.elapsed(), &done);
        Ok(())
    }

    /// Whether the node has damaged data, and the scenario [allows](crate::Journal::allow_refusals) it to stay down for that.
    pub fn may_refuse(self, name: &NodeName) -> bool {
        self.cluster.journal().allows_refusals() && self.damaged().nodes.contains(name)
    }

    fn damaged(self) -> MutexGuard<'a, Damaged> {
        self.state.damaged.lock()
    }
}
