//! The link from a node to the state that its application keeps for the cluster.

use std::{
    any::Any,
    sync::{Arc, Weak},
};

/// State of an application for one cluster, such as its certificates. With it, a [`NodeHandle`](crate::NodeHandle) is all that a client needs. It does not keep the state alive.
#[derive(Debug, Clone, Default)]
pub struct ClusterContext(Option<Weak<dyn Any + Send + Sync>>);

impl ClusterContext {
    /// A link to `state`.
    pub fn of(state: &Arc<impl Any + Send + Sync>) -> Self {
        Self(Some(Arc::downgrade(state) as _))
    }

    /// The state, if it has this type and its cluster still exists.
    pub fn get<T: Any + Send + Sync>(&self) -> Option<Arc<T>> {
        self.0.as_ref()?.upgrade()?.downcast().ok()
    }
}

impl PartialEq for ClusterContext {
    fn eq(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (Some(one), Some(other)) => one.ptr_eq(other),
            (one, other) => one.is_none() && other.is_none(),
        }
    }
}

impl Eq for ClusterContext {}
