//! The port to applications whose files depend on how their cluster is laid out.

use std::net::{IpAddr, SocketAddr};

use trellis_domain::NodeName;

use crate::{DynError, Placement};

/// What an [`Application`](crate::Application) learns of one cluster. Methods must not block.
pub trait ClusterHooks: Send + Sync {
    /// The nodes whose addresses all files need, as in a genesis block. They are placed with the first nodes, even if they start later.
    fn placed_early(&self) -> Vec<NodeName>;

    /// Called when `node` has its addresses. Returns those of the servers on this machine that it must reach. A container may reach those at the `gateway`.
    ///
    /// # Errors
    /// A server that cannot start.
    fn placed(
        &self,
        node: &NodeName,
        placement: &Placement,
        gateway: Option<IpAddr>,
    ) -> Result<Vec<SocketAddr>, DynError>;

    /// Called with the first nodes, before they get their files. Each wave starts when the one before is ready.
    fn starting(&self, waves: Vec<Vec<NodeName>>);

    /// Called when a fault has set or corrected the wall clock of `node`.
    fn clock_set(&self, node: &NodeName, offset_ns: i64);

    /// Whether `node` gets its time from the application, and has not asked for it since that call.
    fn has_old_time(&self, node: &NodeName) -> bool;

    /// Why `node` would keep a wrong time after a pause, and not notice a wrong clock; with what to try. It can still end by itself.
    fn lack_of_time(&self, node: &NodeName) -> Option<String>;
}
