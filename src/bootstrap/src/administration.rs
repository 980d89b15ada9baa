//! Requests that change a running cluster, as its application declares them: its own faults, and changes of its members.

use trellis_domain::{NodeHandle, NodeInventory, Operation, OptIns, Permit};

use crate::{BootstrapError, Provisioning};

/// A request that an application may declare, about one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AdminRequest<'a> {
    /// Causes the fault of this name.
    Inject(&'a str),
    /// Ends it.
    Heal(&'a str),
    /// Tells the members about a node before it starts to join them.
    Announce,
    /// Makes a running node a voter.
    Add,
    /// Takes a node out of the cluster.
    Remove,
}

/// Asks the other running nodes of `cluster` for a change of the membership of `member`.
///
/// # Errors
/// Borrowed nodes without an opt-in, or a change that did not happen in time.
pub async fn change_membership(
    app: &dyn Provisioning,
    request: AdminRequest<'_>,
    member: &NodeHandle,
    cluster: &NodeInventory,
    opt_ins: &OptIns,
) -> Result<(), BootstrapError> {
    let permit = |node: &NodeHandle| Permit::check(node, Operation::ChangeMembership, opt_ins);
    // Also a request to a managed node changes the borrowed ones of its cluster.
    let borrowed = || cluster.nodes().filter(|node| !node.is_managed());
    if let Some(first) = borrowed().next()
        && borrowed().all(|node| permit(node).is_err())
    {
        permit(first)?;
    }
    let others = cluster.running().filter(|it| it.name() != member.name());
    let others: Vec<NodeHandle> = others.filter(|it| permit(it).is_ok()).cloned().collect();
    let changed = app.administer(request, member, &others).await;
    changed.map_err(|source| BootstrapError::Membership {
        node: member.name().clone(),
        source,
    })
}
