//! The arbiter gives each fault its nodes, so that no fault undoes or breaks another.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use parking_lot::Mutex;
use tokio::sync::{Mutex as NodeLock, OwnedMutexGuard};
use trellis_domain::NodeName;

/// The owner of all nodes that no fault holds. Faults that wait for a node get it in the order in which they asked.
#[derive(Debug, Default)]
pub(crate) struct Arbiter {
    locks: Mutex<HashMap<NodeName, Arc<NodeLock<()>>>>,
}

/// The nodes of one fault, from its injection until it is healed. Dropping it gives them back.
#[derive(Debug)]
pub(crate) struct Lease {
    pub(crate) nodes: Vec<NodeName>,
    _guards: Vec<OwnedMutexGuard<()>>,
}

impl Arbiter {
    /// One of `nodes`: the first free one from the index `preferred` on, or else the preferred one when it is free. Cancel-safe.
    pub(crate) async fn one_of(&self, nodes: &[NodeName], preferred: usize) -> Lease {
        let (before, from) = nodes.split_at(preferred);
        for node in from.iter().chain(before) {
            if let Ok(guard) = self.lock_of(node).try_lock_owned() {
                return Lease {
                    nodes: vec![node.clone()],
                    _guards: vec![guard],
                };
            }
        }
        self.all_of(&nodes[preferred..=preferred]).await
    }

    /// All of `nodes`, when they are free. Cancel-safe.
    pub(crate) async fn all_of(&self, nodes: &[NodeName]) -> Lease {
        // Always in the same order, so that two faults cannot wait for each other.
        let nodes: BTreeSet<&NodeName> = nodes.iter().collect();
        let mut guards = Vec::new();
        for node in &nodes {
            guards.push(self.lock_of(node).lock_owned().await);
        }
        Lease {
            nodes: nodes.into_iter().cloned().collect(),
            _guards: guards,
        }
    }

    /// All nodes that a fault has asked for, when they are free. Cancel-safe.
    pub(crate) async fn all(&self) -> Lease {
        let nodes: Vec<NodeName> = self.locks.lock().keys().cloned().collect();
        self.all_of(&nodes).await
    }

    fn lock_of(&self, node: &NodeName) -> Arc<NodeLock<()>> {
        let mut locks = self.locks.lock();
        Arc::clone(locks.entry(node.clone()).or_default())
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures::FutureExt as _;

    use super::*;

    fn names(names: &[&str]) -> Vec<NodeName> {
        names.iter().map(|name| name.parse().unwrap()).collect()
    }

    #[tokio::test]
    async fn a_fault_takes_a_free_node_or_waits_for_its_preferred_one() {
        let (arbiter, nodes) = (Arbiter::default(), names(&["A", "B"]));
        let first = arbiter.one_of(&nodes, 1).await;
        let second = arbiter.one_of(&nodes, 1).await;
        assert_eq!([&*first.nodes, &*second.nodes], [&nodes[1..], &nodes[..1]]);
        let mut third = pin!(arbiter.one_of(&nodes, 1));
        assert!(third.as_mut().now_or_never().is_none());
        drop((first, second));
        assert_eq!(third.await.nodes, &nodes[1..]);
    }

    #[tokio::test]
    async fn a_fault_of_all_nodes_is_not_overtaken() {
        let (arbiter, nodes) = (Arbiter::default(), names(&["A", "B"]));
        let single = arbiter.one_of(&nodes, 1).await;
        let mut all = pin!(arbiter.all_of(&nodes));
        assert!(all.as_mut().now_or_never().is_none());
        drop(single);
        assert!(arbiter.one_of(&nodes, 1).now_or_never().is_none());
        assert_eq!(all.await.nodes, nodes);
    }

    #[tokio::test]
    async fn faults_that_name_nodes_in_opposite_orders_do_not_deadlock() {
        let arbiter = Arbiter::default();
        let (forward, backward) = (names(&["A", "B"]), names(&["B", "A", "B"]));
        let held = arbiter.all_of(&forward).await;
        let mut first = pin!(arbiter.all_of(&forward));
        let mut second = pin!(arbiter.all_of(&backward));
        assert!(first.as_mut().now_or_never().is_none());
        assert!(second.as_mut().now_or_never().is_none());
        drop(held);
        drop(first.now_or_never().unwrap());
        assert_eq!(second.now_or_never().unwrap().nodes, forward);
    }
}
