//! The responses to clients that Trellis may have misread. A failure that rests on one of them blames no node.

use trellis_clock::Instant;
use trellis_domain::NodeHandle;

use crate::node::cluster::ClusterState;

/// Why the write of `value` to `key` in the cluster of `node` may have been declined, although its status was a success.
pub fn doubt_of_write(node: &NodeHandle, key: &str, value: &str) -> Option<String> {
    let cluster = node.context.get::<ClusterState>()?;
    let guess = cluster.guess.lock();
    guess.writes.doubt(key, value, &cluster.padded(value))
}

/// The last operation in the cluster of `node` that was unknown because of a guess, unless that was before `since`.
pub fn unknown_since(node: &NodeHandle, since: Instant) -> Option<String> {
    let cluster = node.context.get::<ClusterState>()?;
    let (time, text) = cluster.guess.lock().last_unknown.clone()?;
    (time >= since).then_some(text)
}

/// Whether a node in the cluster of `node` has responded with 429 or 503 `since` this time.
pub fn has_asked_to_wait(node: &NodeHandle, since: Instant) -> bool {
    let cluster = node.context.get::<ClusterState>();
    cluster.is_some_and(|it| *it.last_busy.lock() >= Some(since))
}
