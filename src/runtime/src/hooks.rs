//! Hooks that run before each operation on a node, so that observers can take a last look and expect its silence.

use std::sync::{Arc, Weak};

use trellis_domain::{Impact, NodeName, Operation};
use trellis_macros::async_trait;

use crate::Cluster;

/// Is told of operations before they begin.
#[async_trait]
pub trait OperationHook: Send + Sync {
    /// The operation waits for this call, and drops its result when it has ended.
    async fn before(&self, operation: Operation, node: &NodeName) -> Box<dyn Send>;
}

impl Cluster {
    /// Calls `hook` before each operation, for as long as it exists.
    #[doc(hidden)]
    pub fn add_hook(&self, hook: Weak<dyn OperationHook>) {
        let mut hooks = self.inner.hooks.lock();
        hooks.retain(|it| it.strong_count() > 0);
        hooks.push(hook);
    }

    pub(crate) async fn announce(
        &self,
        operation: Operation,
        node: &NodeName,
    ) -> Vec<Box<dyn Send>> {
        let announced = Impact::of(operation).announced_as;
        let mut results = Vec::new();
        for hook in self.hooks() {
            results.push(hook.before(announced, node).await);
        }
        results
    }

    fn hooks(&self) -> Vec<Arc<dyn OperationHook>> {
        let hooks = self.inner.hooks.lock();
        hooks.iter().filter_map(Weak::upgrade).collect()
    }
}
