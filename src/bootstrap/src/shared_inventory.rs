//! An inventory that several tasks share. Watchers are notified of new versions.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use tokio::sync::watch;
use trellis_domain::{Endpoint, EndpointName, NodeHandle, NodeInventory, NodeName, UnknownNode};

use crate::{Address, BootstrapError, Instance};

/// A shared [`NodeInventory`]. Cheap to clone.
#[derive(Debug, Clone)]
pub struct SharedInventory {
    current: watch::Sender<Arc<NodeInventory>>,
}

impl SharedInventory {
    /// Shares `inventory`.
    pub fn new(inventory: NodeInventory) -> Self {
        Self {
            current: watch::Sender::new(Arc::new(inventory)),
        }
    }

    /// The current inventory.
    pub fn snapshot(&self) -> Arc<NodeInventory> {
        Arc::clone(&self.current.borrow())
    }

    /// The current state of the node with this name or alias.
    ///
    /// # Errors
    /// An unknown name.
    pub fn node(&self, name: &NodeName) -> Result<NodeHandle, UnknownNode> {
        self.snapshot().node(name).cloned()
    }

    /// Changes the inventory, and notifies watchers if its version has changed.
    ///
    /// `change` runs under a lock and must not block.
    ///
    /// # Errors
    /// The error of `change`.
    pub fn update<T, E>(
        &self,
        change: impl FnOnce(&mut NodeInventory) -> Result<T, E>,
    ) -> Result<T, E> {
        let mut result = None;
        self.current.send_if_modified(|current| {
            let before = current.version();
            result = Some(change(Arc::make_mut(current)));
            current.version() != before
        });
        result.expect("send_if_modified calls its closure once")
    }

    /// Records a start of a node: its new instance, and its addresses if they changed.
    ///
    /// # Errors
    /// The node is unknown, or an address is invalid or belongs to another node.
    pub fn started(&self, name: &NodeName, instance: Instance) -> Result<(), BootstrapError> {
        let endpoints = endpoints(name, &instance.addresses)?;
        self.update(|nodes| {
            if !endpoints.is_empty() {
                nodes.publish(name, &endpoints)?;
            }
            Ok(nodes.started(name, Some(instance.label))?)
        })
    }

    /// Watches for new versions; `wait_for` also checks the current one.
    pub fn watch(&self) -> watch::Receiver<Arc<NodeInventory>> {
        self.current.subscribe()
    }
}

/// The addresses of a node as endpoints.
pub(crate) fn endpoints(
    node: &NodeName,
    addresses: &BTreeMap<EndpointName, Address>,
) -> Result<BTreeSet<Endpoint>, BootstrapError> {
    let endpoints = addresses
        .iter()
        .map(|(name, address)| address.endpoint(name.clone()));
    endpoints
        .collect::<Result<_, _>>()
        .map_err(|source| BootstrapError::Address {
            node: node.clone(),
            source,
        })
}

#[cfg(test)]
mod tests {
    use super::*;
    use trellis_domain::{Endpoint, NodeSighting, NodeState, Origin};

    fn inventory() -> NodeInventory {
        let origin = Origin::Managed {
            deployer: "local".into(),
        };
        let mut sighting = NodeSighting::new("A".parse().unwrap(), origin);
        let endpoint = Endpoint::new("http".parse().unwrap(), "http://10.0.0.1:1").unwrap();
        sighting.endpoints.insert(endpoint);
        let mut inventory = NodeInventory::default();
        inventory.merge([sighting]).unwrap();
        inventory
    }

    #[tokio::test]
    async fn only_changes_notify_watchers() {
        let shared = SharedInventory::new(inventory());
        let name: NodeName = "A".parse().unwrap();
        let mut watch = shared.watch();
        watch.mark_unchanged();
        shared
            .update(|inventory| inventory.set_state(&name, NodeState::Running))
            .unwrap();
        assert!(!watch.has_changed().unwrap());
        shared
            .update(|inventory| inventory.set_state(&name, NodeState::Stopped))
            .unwrap();
        assert!(watch.has_changed().unwrap());
        let seen = watch
            .wait_for(|inventory| inventory.running().count() == 0)
            .await
            .unwrap();
        assert_eq!(seen.len(), 1);
    }

    #[test]
    fn a_snapshot_does_not_change() {
        let shared = SharedInventory::new(inventory());
        let name: NodeName = "A".parse().unwrap();
        let before = shared.snapshot();
        shared.update(|inventory| inventory.leave(&name)).unwrap();
        assert_eq!((before.len(), shared.snapshot().len()), (1, 0));
    }
}
