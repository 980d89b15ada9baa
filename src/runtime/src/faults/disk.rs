//! Faults of the disk with the data folder of a node.

use std::fmt;

use trellis_bootstrap::DiskChange;
use trellis_clock::Instant;
use trellis_domain::{NodeName, Operation};
use trellis_macros::async_trait;

use crate::{Cluster, ClusterSupervision, Fault, FaultKind, OperationError};

/// Takes all free space of the disk of a node; healing gives it back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FullDisk(NodeName);

impl FullDisk {
    /// The fault of `node`.
    pub fn of(node: NodeName) -> Self {
        Self(node)
    }
}

impl fmt::Display for FullDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "full disk of {}", self.0)
    }
}

#[async_trait]
impl Fault for FullDisk {
    async fn inject(&self, cluster: &Cluster) -> Result<(), OperationError> {
        change_disk(cluster, &self.0, DiskChange::Fill, "no space is left").await
    }

    /// The node may have deleted files meanwhile, so their space is taken too.
    async fn confirm(&self, cluster: &Cluster) -> Result<(), OperationError> {
        self.inject(cluster).await
    }

    async fn heal(&self, cluster: &Cluster) -> Result<(), OperationError> {
        let result = "its space is free again";
        change_disk(cluster, &self.0, DiskChange::Free, result).await
    }
}

impl ClusterSupervision<'_> {
    /// Sets the size of the disk of a node.
    ///
    /// # Errors
    /// A refusal, a cluster that was started without such disks, or a size below the data of the node.
    pub async fn limit_disk(self, name: &NodeName, mebibytes: u32) -> Result<(), OperationError> {
        let change = DiskChange::Limit(u64::from(mebibytes) << 20);
        change_disk(self.cluster, name, change, &format!("{mebibytes} MiB")).await
    }
}

async fn change_disk(
    cluster: &Cluster,
    name: &NodeName,
    change: DiskChange,
    result: &str,
) -> Result<(), OperationError> {
    let (permit, begun) = (cluster.permit(name, Operation::LimitDisk)?, Instant::now());
    let (control, timeline) = (cluster.fleet(&permit)?.control(), cluster.timeline());
    let (fills, frees) = (change == DiskChange::Fill, change == DiskChange::Free);
    if fills {
        cluster.hooks().announce(Operation::LimitDisk, name).await;
        timeline.set(FaultKind::FullDisk, permit.name(), true);
    }
    let changed = control.change_disk(&permit, change).await;
    if (frees && changed.is_ok()) || (fills && changed.is_err()) {
        timeline.set(FaultKind::FullDisk, permit.name(), false);
    }
    changed.map_err(OperationError::provider(&permit))?;
    cluster.record_operation(&permit, begun.elapsed(), result);
    Ok(())
}
