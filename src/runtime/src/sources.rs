//! The running nodes of a cluster as sources of an observer.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use trellis_bootstrap::SharedInventory;
use trellis_domain::{NodeHandle, NodeName};
use trellis_macros::async_trait;
use trellis_observation::{DynError, ObservedSource, SourceProvider};

/// Provides a client for each running node. Changes of the cluster show in the observer's next cycle.
pub struct NodeSources<S, F> {
    inventory: SharedInventory,
    client: F,
    clients: Mutex<BTreeMap<NodeName, CachedClient<S>>>,
}

/// A client, and the node for which it was created.
struct CachedClient<S> {
    node: NodeHandle,
    client: S,
}

impl<S, F> NodeSources<S, F>
where
    S: Clone,
    F: Fn(&NodeHandle) -> Option<S>,
{
    /// `client` creates a client after each start of a node and after each change of its endpoints. `None` skips the node.
    pub fn new(inventory: SharedInventory, client: F) -> Self {
        Self {
            inventory,
            client,
            clients: Mutex::default(),
        }
    }

    /// The client of `node`. It is reused while the node has the same process and endpoints.
    pub fn client(&self, node: &NodeHandle) -> Option<S> {
        let mut clients = self.clients.lock();
        if let Some(clients) = clients.get(node.name())
            && is_same(&clients.node, node)
        {
            return Some(clients.client.clone());
        }
        let client = (self.client)(node)?;
        let new = CachedClient {
            node: node.clone(),
            client: client.clone(),
        };
        clients.insert(node.name().clone(), new);
        Some(client)
    }
}

fn is_same(one: &NodeHandle, other: &NodeHandle) -> bool {
    one.incarnation == other.incarnation
        && one.endpoints == other.endpoints
        && one.credential == other.credential
}

#[async_trait]
impl<S, F> SourceProvider<S> for NodeSources<S, F>
where
    S: Clone + Send + Sync + 'static,
    F: Fn(&NodeHandle) -> Option<S> + Send + Sync + 'static,
{
    async fn sources(&self) -> Result<Vec<ObservedSource<S>>, DynError> {
        let inventory = self.inventory.snapshot();
        let running: Vec<&NodeHandle> = inventory.running().collect();
        // Drop the clients of nodes that are gone, to close their connections.
        self.clients
            .lock()
            .retain(|name, _| running.iter().any(|node| node.name() == name));
        let sources = running.into_iter().filter_map(|node| {
            let source = self.client(node)?;
            Some(ObservedSource::new(node.name().as_str(), source))
        });
        Ok(sources.collect())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use trellis_domain::{Endpoint, NodeInventory, NodeSighting, NodeState, Origin};

    use super::*;

    fn inventory(name: &NodeName) -> SharedInventory {
        let origin = Origin::Managed {
            deployer: "local".into(),
        };
        let mut sighting = NodeSighting::new(name.clone(), origin);
        let endpoint = Endpoint::new("http".parse().unwrap(), "http://10.0.0.1:1").unwrap();
        sighting.endpoints.insert(endpoint);
        let mut inventory = NodeInventory::default();
        inventory.merge([sighting]).unwrap();
        inventory.set_state(name, NodeState::Running).unwrap();
        SharedInventory::new(inventory)
    }

    #[tokio::test]
    async fn each_start_of_a_node_gets_a_client() {
        let name: NodeName = "NODE_1".parse().unwrap();
        let inventory = inventory(&name);
        let clients = AtomicUsize::new(0);
        let client = move |_: &NodeHandle| Some(clients.fetch_add(1, Ordering::Relaxed));
        let sources = NodeSources::new(inventory.clone(), client);
        let listed = async || {
            let listed = sources.sources().await.unwrap();
            listed.into_iter().map(|listed| listed.source).collect()
        };
        let first: Vec<usize> = listed().await;
        assert_eq!((first, listed().await), (vec![0], vec![0]));

        let running = |nodes: &mut NodeInventory| nodes.set_state(&name, NodeState::Running);
        inventory
            .update(|nodes| nodes.started(&name, None).and_then(|()| running(nodes)))
            .unwrap();
        assert_eq!(listed().await, [1]);

        inventory
            .update(|nodes| nodes.set_state(&name, NodeState::Stopped))
            .unwrap();
        assert_eq!(listed().await, [0; 0]);
        inventory.update(running).unwrap();
        assert_eq!(
            listed().await,
            [2],
            "the client of a stopped node is dropped"
        );
    }
}
