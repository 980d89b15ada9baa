//! The placed nodes of a cluster of containers or pods, with their host names and ports. For backends.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use futures::future::{BoxFuture, join_all};
use tokio::sync::OwnedMutexGuard;
use trellis_domain::{EndpointName, NodeName, Permit};

use crate::{Address, Doing, NodePort, PortSpec, ProviderError};

/// The first port for ports without a fixed number.
const PORTS_FROM: u16 = 8000;

/// The host name of `node`: `node-1` for `NODE_1`, which is not a valid host name.
pub fn host_name(node: &NodeName) -> String {
    let name = node.as_str().to_ascii_lowercase();
    name.replace(['_', '.'], "-")
        .trim_end_matches('-')
        .to_owned()
}

/// The ports of a node that has its own address, which is `host` for other nodes.
pub fn container_ports(host: &str, ports: &[PortSpec]) -> BTreeMap<EndpointName, NodePort> {
    let numbered = ports.iter().zip(PORTS_FROM..);
    let port = |(spec, number): (&PortSpec, u16)| {
        let port = spec.container_port.unwrap_or(number);
        let address = Address {
            host: host.to_owned(),
            port,
            scheme: spec.scheme.into(),
        };
        let listen = SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), port);
        (spec.endpoint.clone(), NodePort { listen, address })
    };
    numbered.map(port).collect()
}

/// Finds the node of an operation, and serializes operations on the same node.
#[derive(Debug)]
pub struct PlacedNodes<N>(Mutex<Nodes<N>>);

#[derive(Debug)]
struct Nodes<N> {
    by_name: BTreeMap<NodeName, Entry<N>>,
    /// The shutdown has begun; nodes can no longer be placed or started.
    is_closed: bool,
}

#[derive(Debug)]
struct Entry<N> {
    node: Arc<N>,
    turn: Arc<tokio::sync::Mutex<()>>,
}

/// The lock that serializes operations on a node.
pub type Turn = OwnedMutexGuard<()>;

impl<N> Default for PlacedNodes<N> {
    fn default() -> Self {
        Self(Mutex::new(Nodes {
            by_name: BTreeMap::new(),
            is_closed: false,
        }))
    }
}

impl<N> Clone for Entry<N> {
    fn clone(&self) -> Self {
        Self {
            node: self.node.clone(),
            turn: self.turn.clone(),
        }
    }
}

impl<N> PlacedNodes<N> {
    fn nodes(&self) -> MutexGuard<'_, Nodes<N>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a node.
    ///
    /// # Errors
    /// A closed cluster, or a name or host name that is in use.
    pub fn insert(&self, name: &NodeName, node: N) -> Result<(), ProviderError> {
        let doing = Doing::Placing;
        let mut nodes = self.nodes();
        if nodes.is_closed {
            return Err(torn_down(doing, name));
        }
        if nodes.by_name.contains_key(name) {
            return Err(misplaced(doing, name, "it has a place already"));
        }
        let host = host_name(name);
        if let Some(other) = nodes.by_name.keys().find(|other| host_name(other) == host) {
            let detail = format!("{other} has the same host name, {host}; choose another name");
            return Err(misplaced(doing, name, &detail));
        }
        let place = Entry {
            node: Arc::new(node),
            turn: Arc::default(),
        };
        nodes.by_name.insert(name.clone(), place);
        Ok(())
    }

    /// All nodes, in the order of their names.
    pub fn all(&self) -> Vec<Arc<N>> {
        let nodes = self.nodes();
        nodes.by_name.values().map(|it| it.node.clone()).collect()
    }

    /// The node `name`, also while operations run and after the cluster was closed.
    ///
    /// # Errors
    /// It has no place.
    pub fn find(&self, doing: Doing, name: &NodeName) -> Result<Arc<N>, ProviderError> {
        let nodes = self.nodes();
        let found = nodes.by_name.get(name).map(|place| place.node.clone());
        found.ok_or_else(|| misplaced(doing, name, "it has no place in this cluster"))
    }

    /// The node `name`, after all earlier operations on it.
    ///
    /// # Errors
    /// It has no place, or the cluster is closed.
    pub async fn in_turn(
        &self,
        doing: Doing,
        name: &NodeName,
    ) -> Result<(Arc<N>, Turn), ProviderError> {
        self.find(doing, name)?;
        let place = self.nodes().by_name[name].clone();
        let turn = place.turn.lock_owned().await;
        // It may have been closed in the meantime.
        if self.nodes().is_closed {
            return Err(torn_down(doing, name));
        }
        Ok((place.node, turn))
    }

    /// The node of a permitted operation, see [`PlacedNodes::in_turn`].
    ///
    /// # Errors
    /// It has no place, or the cluster is closed.
    pub async fn operate(&self, permit: &Permit) -> Result<(Arc<N>, Turn), ProviderError> {
        let doing = Doing::Operating(permit.operation());
        self.in_turn(doing, permit.name()).await
    }

    /// Closes the cluster and ends all nodes with `end`. Returns the errors.
    pub async fn end_all(
        &self,
        end: impl for<'a> Fn(&'a N) -> BoxFuture<'a, Result<(), ProviderError>> + Send + Sync,
    ) -> Vec<String> {
        let places: Vec<Entry<N>> = {
            let mut nodes = self.nodes();
            nodes.is_closed = true;
            nodes.by_name.values().cloned().collect()
        };
        let ends = places.iter().map(|place| async {
            // First without a turn, to end an operation that waits for the node.
            let _ = end(&place.node).await;
            let _turn = place.turn.lock().await;
            end(&place.node).await.err()
        });
        let left = join_all(ends).await.into_iter().flatten();
        left.map(|error| error.to_string()).collect()
    }
}

fn torn_down(doing: Doing, node: &NodeName) -> ProviderError {
    misplaced(doing, node, "the cluster was torn down")
}

fn misplaced(doing: Doing, node: &NodeName, detail: &str) -> ProviderError {
    ProviderError::Misplaced {
        doing,
        node: node.clone(),
        detail: detail.to_owned(),
    }
}
