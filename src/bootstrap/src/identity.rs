//! Requests the identities of nodes, concurrently and with a deadline for each.

use std::time::Duration;

use futures::{StreamExt, stream};
use trellis_clock::timeout;
use trellis_domain::{
    Credential, NetworkIdentity, NodeHandle, NodeInventory, NodeName, NodeSighting, Ownership,
};

use crate::{Application, BootstrapError, DynError, Progress, SelfDescription, in_one_line};

/// The deadline for a borrowed node that is ready. It may stay silent, so a scenario waits for this long.
const READY_WITHIN: Duration = Duration::from_secs(5);
/// The deadline for a node that may be dead; shorter, because a scenario waits for it.
const UNKNOWN_WITHIN: Duration = Duration::from_secs(2);
/// The maximum number of concurrent requests.
const REQUESTS_MAX: usize = 16;

/// Requests the identities of ready nodes; returns them in any order. An owned node must answer, so it has `start_within`, as for its start.
pub(crate) async fn identify_ready(
    app: &dyn Application,
    nodes: &[NodeHandle],
    start_within: Duration,
) -> Vec<(NodeHandle, Result<SelfDescription, DynError>)> {
    stream::iter(nodes.to_vec())
        .map(|node| async move {
            let within = match node.ownership {
                Ownership::Owned => start_within.max(READY_WITHIN),
                Ownership::Borrowed => READY_WITHIN,
            };
            let answer = identify(app, &node, within).await;
            (node, answer)
        })
        .buffer_unordered(REQUESTS_MAX)
        .collect()
        .await
}

/// A borrowed node, and whether it reported its identity.
pub(crate) struct BorrowedNode {
    /// The node, with the reported identity.
    pub(crate) sighting: NodeSighting,
    /// Whether it answered. Otherwise only its address is known.
    pub(crate) answered: bool,
}

/// Requests the identities of borrowed nodes, so that duplicates are detected before any operation. The readiness barrier handles nodes that do not answer.
///
/// # Errors
/// A node without an address.
pub(crate) async fn identify_borrowed(
    app: &dyn Application,
    sightings: Vec<NodeSighting>,
    progress: &dyn Progress,
) -> Result<Vec<BorrowedNode>, BootstrapError> {
    let requests = sightings
        .into_iter()
        .map(|sighting| Ok((standalone_handle(app, &sighting)?, sighting)))
        .collect::<Result<Vec<_>, BootstrapError>>()?;
    let queried = stream::iter(requests)
        .map(|(node, mut sighting)| async move {
            let answer = identify(app, &node, UNKNOWN_WITHIN).await;
            let answered = answer.is_ok();
            match answer {
                Ok(reported) => {
                    sighting.peer_id = reported.peer_id;
                    sighting.network = with_auth_class(reported.network, &node);
                }
                Err(error) => progress.note(&format!(
                    "{node} does not report its identity, so its address is used: {}",
                    in_one_line(&*error)
                )),
            }
            BorrowedNode { sighting, answered }
        })
        .buffered(REQUESTS_MAX)
        .collect()
        .await;
    Ok(queried)
}

/// Adds the kind of authentication to a reported network identity, from the credential that the node accepted.
pub(crate) fn with_auth_class(mut reported: NetworkIdentity, node: &NodeHandle) -> NetworkIdentity {
    let class = node.credential.as_ref().map(Credential::class);
    reported.auth = reported.auth.or_else(|| class.map(str::to_owned));
    reported
}

async fn identify(
    app: &dyn Application,
    node: &NodeHandle,
    within: Duration,
) -> Result<SelfDescription, DynError> {
    let answer = timeout(within, app.identify(node)).await;
    answer.unwrap_or_else(|_| Err(format!("no answer within {within:?}").into()))
}

/// The handle for a single entry.
fn standalone_handle(
    app: &dyn Application,
    sighting: &NodeSighting,
) -> Result<NodeHandle, BootstrapError> {
    let mut inventory = NodeInventory::default();
    inventory.merge([sighting.clone()])?;
    apply_kind(app, &sighting.name, &mut inventory)?;
    Ok(inventory.node(&sighting.name)?.clone())
}

/// Gives a borrowed node the kind that was assigned to it, if any.
pub(crate) fn apply_kind(
    app: &dyn Application,
    node: &NodeName,
    inventory: &mut NodeInventory,
) -> Result<(), BootstrapError> {
    if let Some(kind) = app.provisioning().and_then(|it| it.profile(node).kind) {
        inventory.set_kind(node, Some(kind))?;
    }
    Ok(())
}
