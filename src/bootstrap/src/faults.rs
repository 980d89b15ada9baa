//! Faults that a backend must prepare for before the nodes start.

mod peers;

use std::collections::BTreeMap;

use trellis_domain::{NodeName, Operation};

/// What the nodes of a scenario need for its faults. The default needs nothing; such nodes run without namespaces and helpers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct FaultSupport {
    /// Their links can be cut and impaired.
    pub network: bool,
    /// Their disks can be limited and filled.
    pub disks: bool,
    /// The sizes that disks have from the first start of their node.
    pub disk_bytes: BTreeMap<NodeName, u64>,
    /// Hosts and ports that the nodes must reach, other than those of borrowed nodes.
    pub outside: Vec<(String, u16)>,
}

impl FaultSupport {
    /// Lets nodes whose links can be disturbed reach these `peers`: multiaddrs, URLs or `HOST:PORT`.
    ///
    /// # Errors
    /// A peer without a host and a port.
    #[doc(hidden)]
    pub fn set_outside_peers(&mut self, peers: &[String]) -> Result<(), String> {
        if self.network {
            let peers = peers.iter().map(|peer| peers::host_and_port(peer));
            self.outside = peers.collect::<Result<_, _>>()?;
        }
        Ok(())
    }

    /// Adds what `operation` needs.
    pub fn add(&mut self, operation: Operation) {
        self.network |= operation == Operation::DisturbNetwork;
        self.disks |= operation == Operation::LimitDisk;
    }

    /// Whether the backend must prepare anything.
    pub fn is_needed(&self) -> bool {
        self.network || self.disks
    }
}

/// A change of the disk with the data folder of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum DiskChange {
    /// Sets its size in bytes.
    Limit(u64),
    /// Takes all its free space.
    Fill,
    /// Gives that space back.
    Free,
}
