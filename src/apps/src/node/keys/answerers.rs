//! Which nodes have really answered. The port of key-value stores has no place for that in its results, so it travels beside them.

use std::{cell::RefCell, collections::BTreeSet};

use trellis_domain::NodeName;

tokio::task_local! {
    static ANSWERERS: RefCell<BTreeSet<NodeName>>;
}

/// Awaits `operations` on the node `asked`. Also returns the nodes that have answered them, which are others after redirects.
pub async fn with_answerers<T>(
    asked: &NodeName,
    operations: impl Future<Output = T>,
) -> (T, BTreeSet<NodeName>) {
    let noted = async { (operations.await, ANSWERERS.with(RefCell::take)) };
    let (result, mut nodes) = ANSWERERS.scope(RefCell::default(), noted).await;
    nodes.iter().for_each(note);
    if nodes.is_empty() {
        nodes.insert(asked.clone());
    }
    (result, nodes)
}

/// Awaits requests that Trellis adds to an operation, whose nodes are no evidence for it.
pub(super) async fn unnoted<T>(requests: impl Future<Output = T>) -> T {
    ANSWERERS.scope(RefCell::default(), requests).await
}

pub(crate) fn note(node: &NodeName) {
    // Not every caller wants to know.
    let _ = ANSWERERS.try_with(|it| it.borrow_mut().insert(node.clone()));
}
