//! The nodes of a cluster, each with a lock that serializes its operations.

use std::{collections::BTreeMap, sync::Arc};

use futures::{StreamExt as _, stream};
use parking_lot::Mutex;
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};
use trellis_domain::{NodeName, Permit};

use crate::{DynError, NodeAction, ProviderError, in_one_line};

/// The maximum number of nodes that are ended concurrently. Small clusters end at once, so that no node fails because its peers are gone.
pub(super) const CONCURRENT_ENDS_MAX: usize = 64;

const CLOSED: &str = "the cluster was torn down";

/// The lock of a node. Work that continues after its caller was cancelled must keep it, so that the teardown waits for that work.
pub type NodeLock = Arc<OwnedMutexGuard<()>>;

/// Finds the node of an operation, and serializes operations on the same node.
#[derive(Debug)]
pub struct PlacedNodes<N>(Mutex<Nodes<N>>);

#[derive(Debug)]
struct Nodes<N> {
    by_name: BTreeMap<NodeName, Entry<N>>,
    /// The shutdown has begun; nodes can no longer be placed or started.
    is_closed: bool,
}

type Entry<N> = (Arc<N>, Arc<AsyncMutex<()>>);

impl<N> Default for PlacedNodes<N> {
    fn default() -> Self {
        Self(Mutex::new(Nodes {
            by_name: BTreeMap::new(),
            is_closed: false,
        }))
    }
}

impl<N> PlacedNodes<N> {
    /// Adds a node.
    ///
    /// # Errors
    /// A closed cluster, or a name that is in use.
    pub fn insert(&self, name: &NodeName, node: N) -> Result<(), ProviderError> {
        let mut nodes = self.0.lock();
        if nodes.is_closed {
            return Err(NodeAction::Place.failed(name, CLOSED));
        }
        if nodes.by_name.contains_key(name) {
            return Err(NodeAction::Place.failed(name, "it is already part of the cluster"));
        }
        let entry = (Arc::new(node), Arc::default());
        nodes.by_name.insert(name.clone(), entry);
        Ok(())
    }

    /// Removes a node whose placement has failed.
    pub fn remove(&self, name: &NodeName) {
        self.0.lock().by_name.remove(name);
    }

    /// All nodes, in the order of their names.
    pub fn all(&self) -> Vec<Arc<N>> {
        let nodes = &self.0.lock().by_name;
        nodes.values().map(|(node, _)| node.clone()).collect()
    }

    /// The node `name`, also while operations run and after the cluster was closed.
    pub fn find(&self, action: NodeAction, name: &NodeName) -> Result<Arc<N>, ProviderError> {
        self.entry(action, name).map(|(node, _)| node)
    }

    /// Runs `work` on the node `name` under its lock.
    ///
    /// # Errors
    /// An unknown node, a closed cluster, or the error of `work`.
    pub async fn locked<T, F: Future<Output = Result<T, DynError>>>(
        &self,
        action: NodeAction,
        name: &NodeName,
        work: impl FnOnce(Arc<N>, NodeLock) -> F,
    ) -> Result<T, ProviderError> {
        let (node, lock) = self.entry(action, name)?;
        let lock = Arc::new(lock.lock_owned().await);
        // After the lock, because the cluster may have been closed in the meantime.
        if self.0.lock().is_closed {
            return Err(action.failed(name, CLOSED));
        }
        let result = work(node, lock.clone()).await;
        result.map_err(|error| action.failed(name, error))
    }

    /// Like [`Self::locked`], for a permitted operation.
    pub async fn operate<T, F: Future<Output = Result<T, DynError>>>(
        &self,
        permit: &Permit,
        work: impl FnOnce(Arc<N>, NodeLock) -> F,
    ) -> Result<T, ProviderError> {
        let action = NodeAction::Operate(permit.operation());
        self.locked(action, permit.name(), work).await
    }

    /// Closes the cluster, ends all nodes with `end`, and waits for their operations. Returns the errors.
    pub async fn end_all<F: Future<Output = Result<(), DynError>>>(
        &self,
        end: impl Fn(Arc<N>) -> F + Copy,
    ) -> Vec<String> {
        self.0.lock().is_closed = true;
        let entries = self.0.lock().by_name.clone();
        let mut ends = Vec::new();
        for (name, (node, lock)) in entries {
            ends.push(async move {
                // First without the lock, to end an operation that waits for the node.
                let _ = end(node.clone()).await;
                let _lock = lock.lock().await;
                let error = end(node).await.err()?;
                Some(format!("{name}: {}", in_one_line(&*error)))
            });
        }
        let ends = stream::iter(ends).buffer_unordered(CONCURRENT_ENDS_MAX);
        let errors: Vec<_> = ends.collect().await;
        errors.into_iter().flatten().collect()
    }

    fn entry(&self, action: NodeAction, name: &NodeName) -> Result<Entry<N>, ProviderError> {
        let found = self.0.lock().by_name.get(name).cloned();
        found.ok_or_else(|| action.failed(name, "it is not part of this cluster"))
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use tokio::sync::Semaphore;

    use super::*;

    #[tokio::test]
    async fn a_teardown_reaches_all_nodes_with_limited_concurrency() {
        let nodes = PlacedNodes::default();
        for number in 0..CONCURRENT_ENDS_MAX * 3 {
            nodes
                .insert(&format!("N{number}").parse().unwrap(), ())
                .unwrap();
        }
        let limit = &Semaphore::new(CONCURRENT_ENDS_MAX);
        let ending = nodes.end_all(|_| async move {
            let _permit = limit.try_acquire().expect("the limit is kept");
            tokio::task::yield_now().await;
            Err("it is stuck".into())
        });
        assert_eq!(ending.await.len(), CONCURRENT_ENDS_MAX * 3);
    }

    #[tokio::test]
    async fn a_teardown_waits_for_work_that_keeps_the_lock() {
        let (nodes, name) = (PlacedNodes::default(), "N".parse().unwrap());
        nodes.insert(&name, ()).unwrap();
        let launch = || nodes.locked(NodeAction::Launch, &name, |_, lock| async { Ok(lock) });
        let lock = launch().await.unwrap();
        let mut ending = Box::pin(nodes.end_all(|_| async { Ok(()) }));
        assert_eq!(ending.as_mut().now_or_never(), None);
        drop(lock);
        assert!(ending.await.is_empty());
        assert!(launch().await.unwrap_err().to_string().ends_with(CLOSED));
    }
}
