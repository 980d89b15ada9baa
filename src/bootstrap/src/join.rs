//! Adds a managed node to a running cluster, with the same steps as `orchestrator`.

use trellis_domain::{ManagedNode, NodeHandle, NodeName, Operation, OptIns, Permit};

use crate::{
    AdminRequest, BootstrapError, Fleet, InitStage, PlannedOperation, ReadinessBarrier,
    orchestrator::{PORT_ATTEMPTS, taken_port},
    preflight,
};

/// A node to add to a running cluster.
pub struct JoinRequest<'a> {
    /// The managed nodes.
    pub fleet: &'a Fleet,
    /// The barrier of the cluster.
    pub barrier: ReadinessBarrier<'a>,
    /// The node.
    pub node: &'a ManagedNode,
    /// Saved data that the node starts with: the label, and the node that saved it.
    pub data: Option<(&'a str, &'a NodeName)>,
    /// The known operations of later steps.
    pub planned: &'a [PlannedOperation],
    /// The operations that the feature allows on borrowed nodes.
    pub opt_ins: &'a OptIns,
}

/// Adds a managed node to a running cluster.
///
/// # Errors
/// See [`crate::bootstrap`]. A node that could not be placed is not in the inventory. A started node stays in it, so that its log can be read, and is removed with the cluster.
pub async fn join(request: JoinRequest<'_>) -> Result<NodeHandle, BootstrapError> {
    let (fleet, node, inventory) = (request.fleet, request.node, request.barrier.inventory);
    let mut sightings = fleet.place(std::slice::from_ref(node), false).await?;
    let mut attempt = 1;
    loop {
        inventory.update(|nodes| nodes.merge(sightings))?;
        inventory.update(|nodes| nodes.set_kind(&node.name, fleet.profile(&node.name).kind))?;
        preflight::check_operations(&inventory.snapshot(), request.planned, request.opt_ins)?;
        if attempt == 1 {
            initialize(&request).await?;
        }
        fleet
            .announce(&node.name, inventory, request.opt_ins)
            .await?;
        let started = start(&request).await;
        let conflict = started.as_ref().err().and_then(taken_port);
        // The members know an announced node by its ports.
        let conflict = conflict.filter(|_| {
            !fleet.declares(AdminRequest::Announce, &node.name)
                && !fleet.placed_early().contains(&node.name)
        });
        let Some((name, port)) = conflict.filter(|_| attempt < PORT_ATTEMPTS) else {
            return started;
        };
        if matches!(started, Err(BootstrapError::PortTaken { .. })) {
            let running = inventory.node(name)?;
            let Ok(permit) = Permit::check(&running, Operation::Kill, request.opt_ins) else {
                return started;
            };
            // It may have ended by itself meanwhile. If it still runs, its ports are not replaced.
            let _ = fleet.control().kill(&permit).await;
        }
        request.barrier.progress.note(&format!(
            "another process listens on port {port} of {name}; starting the node with other ports"
        ));
        inventory.update(|nodes| nodes.leave(name))?;
        sightings = vec![fleet.replace_ports(name).await?];
        attempt += 1;
    }
}

/// Initialises the data of the node, unless it begins with saved data.
async fn initialize(request: &JoinRequest<'_>) -> Result<(), BootstrapError> {
    let (fleet, name) = (request.fleet, &request.node.name);
    if let Some((label, source)) = request.data {
        fleet.inherit(name, label, source);
        return Ok(());
    }
    fleet
        .initialize(name, InitStage::BeforeConfiguration)
        .await?;
    fleet.initialize(name, InitStage::BeforeStart).await
}

async fn start(request: &JoinRequest<'_>) -> Result<NodeHandle, BootstrapError> {
    let (fleet, node, inventory) = (request.fleet, request.node, request.barrier.inventory);
    if let Some(data) = request.data {
        let restored = fleet.begin_with(&node.name, data, inventory, request.opt_ins);
        restored.await?;
    }
    let instance = fleet.launch(&node.name).await?;
    inventory.started(&node.name, instance)?;
    let ready = request.barrier.admit_one(&node.name).await?;
    let nodes = std::slice::from_ref(&ready);
    fleet.set_up(nodes, &inventory.snapshot()).await?;
    Ok(ready)
}
