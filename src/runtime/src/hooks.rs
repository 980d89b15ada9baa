//! Hooks that run before each operation on a node, so that observers can take a last look and expect its silence.

use std::sync::Weak;

use parking_lot::Mutex;
use trellis_domain::{Impact, NodeName, Operation};
use trellis_macros::async_trait;

/// Is told of operations before they begin.
#[async_trait]
pub trait OperationHook: Send + Sync {
    /// The operation waits for this call, and drops its result when it has ended.
    async fn before(&self, operation: Operation, node: &NodeName) -> Box<dyn Send>;
}

/// The hooks of one cluster.
#[derive(Default)]
pub struct OperationHooks(Mutex<Vec<Weak<dyn OperationHook>>>);

impl OperationHooks {
    /// Calls `hook` before each operation, for as long as it exists.
    pub fn add(&self, hook: Weak<dyn OperationHook>) {
        let mut hooks = self.0.lock();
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
        let living: Vec<_> = self.0.lock().iter().filter_map(Weak::upgrade).collect();
        for hook in living {
            results.push(hook.before(announced, node).await);
        }
        results
    }
}
