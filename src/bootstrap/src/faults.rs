//! Faults that a backend must prepare for before the nodes start.

mod damage;
mod peers;

use std::{collections::BTreeMap, time::Duration};

use trellis_domain::{NodeName, Operation};

pub use damage::{Damage, FilePattern};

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
    /// Their files can be damaged.
    pub damage: bool,
    /// They can lose power, and their syncs can be delayed or fail.
    pub syncs: bool,
    /// With `syncs`: no node will lose power after all. Nodes then run faster, and a power loss fails.
    pub keeps_power: bool,
    /// Their wall clocks can be set.
    pub clocks: bool,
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
        self.damage |= operation == Operation::DamageData;
        self.syncs |= matches!(
            operation,
            Operation::CutPower | Operation::DisturbSyncs | Operation::TraceFiles
        );
        self.clocks |= operation == Operation::SetClock;
    }

    /// Whether the backend must prepare anything.
    pub fn is_needed(&self) -> bool {
        self.network || self.disks || self.damage || self.syncs || self.clocks
    }

    /// Refuses all faults but those of the network, for a backend that has no others.
    ///
    /// # Errors
    /// The first other kind, with the remedy.
    #[doc(hidden)]
    pub fn check_network_only(&self) -> Result<(), String> {
        let others = [
            (self.disks, "disk faults"),
            (self.damage, "damaged files"),
            (self.syncs, "power loss and sync faults"),
            (self.clocks, "wrong clocks"),
        ];
        match others.into_iter().find(|(is_needed, _)| *is_needed) {
            Some((_, faults)) => Err(format!(
                "it does not support {faults}; run the scenario with `--on local`"
            )),
            None => Ok(()),
        }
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

/// How the system calls of a node behave. It lasts across restarts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Interference {
    /// Each sync of its data waits this long.
    SlowSyncs(Duration),
    /// Each sync of its data fails.
    FailingSyncs,
    /// Syncs work.
    NormalSyncs,
    /// Its wall clock is this many nanoseconds ahead, or behind if the number is negative.
    ClockOffset(i64),
}
