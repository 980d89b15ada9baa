//! The namespaces of nodes whose network or disk can fail. The clusters of one scenario share them.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
};

use parking_lot::{Mutex, MutexGuard};
use trellis_bootstrap::{DiskChange, DynError, FaultSupport, NodePort, PortSpec, ProviderError};
use trellis_domain::{EndpointName, NodeName};
use trellis_network::{Disk, Host, LocalNetwork, Namespaces, NetworkControl, NetworkError};

use crate::{
    errors::{no_namespaces, unusable},
    ports::{HeldPort, PortPool},
};

/// The namespaces of a scenario. Its methods block.
#[derive(Debug)]
pub(crate) struct Sandbox {
    support: FaultSupport,
    namespaces: Arc<Namespaces>,
    network: Option<LocalNetwork>,
}

/// The namespaces of one node. They outlive its processes.
#[derive(Debug)]
pub(crate) struct NodeSandbox {
    namespaces: Arc<Namespaces>,
    host: Option<Arc<Host>>,
    disk: Option<Mutex<Disk>>,
}

impl Sandbox {
    pub(crate) fn create(support: FaultSupport) -> Result<Self, ProviderError> {
        if trellis_os::is_portable() {
            return Err(no_namespaces());
        }
        let namespaces = Namespaces::create().map_err(denied)?;
        let network = support.network.then(|| LocalNetwork::create(&namespaces));
        Ok(Self {
            network: network.transpose().map_err(denied)?,
            namespaces,
            support,
        })
    }

    /// Tries everything that a node needs, since a system may grant a namespace and deny its use.
    pub(crate) fn check(support: FaultSupport) -> Result<(), ProviderError> {
        let name = "TRIAL".parse().expect("it is a node name");
        // The mount hides the folder only in a namespace that no node uses.
        let node = Self::create(support)?.add(&name, &std::env::temp_dir());
        node.map(drop).map_err(denied)
    }

    pub(crate) fn network(&self) -> Option<Arc<dyn NetworkControl>> {
        Some(Arc::new(self.network.clone()?))
    }

    /// Creates the network namespace and the disk of a node, as far as the scenario needs them.
    pub(crate) fn add(&self, name: &NodeName, data: &Path) -> Result<NodeSandbox, NetworkError> {
        let host = self.network.as_ref().map(|network| network.add(name));
        let disk = self.support.disks.then(|| {
            let mut disk = Disk::mount(&self.namespaces, data)?;
            if let Some(bytes) = self.support.disk_bytes.get(name) {
                disk.limit(*bytes)?;
            }
            Ok(Mutex::new(disk))
        });
        Ok(NodeSandbox {
            namespaces: Arc::clone(&self.namespaces),
            host: host.transpose()?,
            disk: disk.transpose()?,
        })
    }
}

impl NodeSandbox {
    /// Makes `command` run as the node.
    pub(crate) fn enter(&self, command: &mut Command) -> std::io::Result<()> {
        self.namespaces.enter(command, self.host.as_deref())
    }

    /// Chooses ports at the node's own address, and relays them from this machine. `None` if it has no such address.
    pub(crate) fn publish(
        &self,
        pool: &PortPool,
        ports: &[PortSpec],
    ) -> Option<Result<BTreeMap<EndpointName, NodePort>, DynError>> {
        let host = self.host.as_ref()?;
        let pool = pool.at(host.address().into());
        let publish = |(spec, port): (&PortSpec, HeldPort)| {
            let listen = SocketAddr::new(pool.host, port.number());
            host.publish(port.into_socket())?;
            Ok((spec.endpoint.clone(), NodePort::at(listen, spec.scheme)))
        };
        let held = pool.reserve_all(ports).map_err(|(_, detail)| detail.into());
        Some(held.and_then(|held| held.into_iter().map(publish).collect()))
    }

    /// The data folder as a path for the harness, if it is on a disk of its own.
    pub(crate) fn data(&self) -> Option<PathBuf> {
        Some(self.disk()?.path())
    }

    /// Whether it has a disk of its own that refuses `O_DIRECT`.
    pub(crate) fn refuses_direct_io(&self) -> bool {
        self.disk().is_some_and(|disk| disk.refuses_direct_io())
    }

    /// Changes its disk; `None` if it has none.
    pub(crate) fn change_disk(&self, change: DiskChange) -> Option<Result<(), NetworkError>> {
        let mut disk = self.disk()?;
        match change {
            DiskChange::Limit(bytes) => Some(disk.limit(bytes)),
            DiskChange::Fill => Some(disk.fill()),
            DiskChange::Free => Some(disk.free()),
            _ => None,
        }
    }

    fn disk(&self) -> Option<MutexGuard<'_, Disk>> {
        Some(self.disk.as_ref()?.lock())
    }
}

fn denied(error: NetworkError) -> ProviderError {
    unusable(format!("{error}; {}", Namespaces::REMEDY))
}
