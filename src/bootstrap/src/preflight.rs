//! Preflight: rejects a scenario with impossible operations or incompatible nodes before its steps run. `compatibility` compares the nodes.

use std::net::IpAddr;

use tracing::debug;
use trellis_domain::{
    Endpoint, NodeHandle, NodeInventory, NodeName, Operation, OptIns, Ownership, Permit,
    UnknownIdentity,
};

use crate::{
    BootstrapError, PlannedRefusal, ReadinessBarrier, UnknownField, ValidationError,
    compatibility::{incompatibilities, unknown_fields},
    identity::{identify_ready, with_auth_class},
};

/// An operation of a later step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedOperation {
    /// The node, by the name in the step.
    pub node: NodeName,
    /// The operation.
    pub operation: Operation,
    /// The step: file, line and text.
    pub step: String,
}

/// Checks the planned operations on nodes in the inventory. Later nodes are checked when they join.
pub(crate) fn check_operations(
    inventory: &NodeInventory,
    planned: &[PlannedOperation],
    opt_ins: &OptIns,
) -> Result<(), ValidationError> {
    let refusals: Vec<PlannedRefusal> = planned
        .iter()
        .filter_map(|planned| {
            let node = inventory.node(&planned.node).ok()?;
            let refusal = Permit::check_in_any_state(node, planned.operation, opt_ins).err()?;
            Some(PlannedRefusal {
                step: planned.step.clone(),
                refusal,
            })
        })
        .collect();
    refusals
        .is_empty()
        .ok_or(ValidationError::Refused(refusals))
}

/// Checks that all nodes are compatible.
pub(crate) fn check_compatible(nodes: &[NodeHandle]) -> Result<(), ValidationError> {
    let found = incompatibilities(nodes);
    found.is_empty().ok_or(ValidationError::Incompatible(found))
}

/// Checks that managed nodes can reach the borrowed ones, which may only listen on loopback addresses.
pub(crate) fn check_reachable(nodes: &[NodeHandle]) -> Result<(), ValidationError> {
    let (own, foreign): (Vec<_>, Vec<_>) = nodes.iter().partition(|node| node.is_managed());
    let is_local = |endpoint: &&Endpoint| {
        let address: Result<IpAddr, _> = endpoint.peer_address().host().parse();
        address.is_ok_and(|address| address.is_loopback())
    };
    let isolated = own
        .iter()
        .find(|node| !node.endpoints.iter().any(|endpoint| is_local(&endpoint)));
    let local = foreign.iter().find_map(|node| {
        let endpoint = node.endpoints.iter().find(is_local)?;
        Some((node, endpoint))
    });
    match (isolated, local) {
        (Some(node), Some((peer, endpoint))) => Err(ValidationError::Loopback {
            node: node.name().clone(),
            peer: peer.name().clone(),
            address: endpoint.address().to_string(),
        }),
        _ => Ok(()),
    }
}

/// The preflight checks that need ready nodes.
impl ReadinessBarrier<'_> {
    /// Identifies the `ready` nodes and compares them. Returns fields that only some of them report.
    ///
    /// # Errors
    /// A managed node that does not answer, incompatible nodes, or one identity for a managed and a borrowed node. A borrowed node that does not answer keeps its address as identity.
    pub(crate) async fn check_identities(
        &self,
        ready: &[NodeHandle],
    ) -> Result<Vec<UnknownField>, BootstrapError> {
        let mut reports = Vec::new();
        for (node, answer) in identify_ready(self.app, ready, self.within).await {
            match answer {
                Ok(reported) => {
                    let network = with_auth_class(reported.network, &node);
                    reports.push((node, reported.peer_id, network));
                }
                Err(source) if node.ownership == Ownership::Owned => {
                    let node = node.name().clone();
                    return Err(BootstrapError::Identify { node, source });
                }
                Err(error) => debug!(%node, %error, "a borrowed node does not report its identity"),
            }
        }
        let reports = reports.iter();
        let reports = reports.map(|(node, id, network)| (node.name(), id.as_ref(), network));
        self.inventory.update(|nodes| nodes.identify_all(reports))?;
        let nodes: Vec<NodeHandle> = self.inventory.snapshot().nodes().cloned().collect();
        check_compatible(&nodes)?;
        self.check_known(&nodes, ready)
    }

    /// Reports the unknown fields of `queried` nodes, or rejects them.
    fn check_known(
        &self,
        nodes: &[NodeHandle],
        queried: &[NodeHandle],
    ) -> Result<Vec<UnknownField>, BootstrapError> {
        let mut unknown = unknown_fields(nodes);
        unknown.retain(|field| {
            let mut involved = field.nodes.iter().chain([&field.reported_by]);
            involved.any(|name| queried.iter().any(|node| node.has_name(name)))
        });
        if self.unknown == UnknownIdentity::Refuse && !unknown.is_empty() {
            return Err(ValidationError::Unknown(unknown).into());
        }
        for field in &unknown {
            self.progress.note(&field.to_string());
        }
        Ok(unknown)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use trellis_domain::{Capability, NodeSighting, Origin};

    fn inventory() -> NodeInventory {
        let origin = Origin::External {
            listed_in: "a.feature:2".into(),
        };
        let mut sighting = NodeSighting::new("A".parse().unwrap(), origin);
        let endpoint = Endpoint::new("http".parse().unwrap(), "http://10.0.0.1:1").unwrap();
        sighting.endpoints.insert(endpoint);
        sighting.capabilities = Capability::ALL.into_iter().collect();
        let mut inventory = NodeInventory::default();
        inventory.merge([sighting]).unwrap();
        inventory
    }

    #[test]
    fn all_rejected_steps_are_named() {
        let planned = |operation, line: u32| PlannedOperation {
            node: "A".parse().unwrap(),
            operation,
            step: format!("a.feature:{line}: a step"),
        };
        let planned = [
            planned(Operation::Stop, 4),
            planned(Operation::Query, 5),
            planned(Operation::Kill, 6),
        ];
        let error = check_operations(&inventory(), &planned, &OptIns::default()).unwrap_err();
        let text = error.to_string();
        assert!(text.starts_with("2 steps cannot be carried out:"), "{text}");
        assert!(
            text.contains("a.feature:4: a step: refused to stop A"),
            "{text}"
        );
        assert!(
            text.contains("a.feature:6: a step: refused to kill A"),
            "{text}"
        );
    }
    #[test]
    fn a_node_with_its_own_network_cannot_join_a_loopback_address() {
        let nodes = |own: &str, foreign: &str| {
            let managed = Origin::Managed {
                deployer: "containers".to_owned(),
            };
            let external = Origin::External {
                listed_in: "a.feature:2".to_owned(),
            };
            let sighting = |name: &str, origin, url| {
                let mut sighting = NodeSighting::new(name.parse().unwrap(), origin);
                let endpoint = Endpoint::new("http".parse().unwrap(), url).unwrap();
                sighting.endpoints.insert(endpoint);
                sighting
            };
            let mut inventory = NodeInventory::default();
            let both = [
                sighting("OURS", managed, own),
                sighting("THEIRS", external, foreign),
            ];
            inventory.merge(both).unwrap();
            let nodes: Vec<NodeHandle> = inventory.nodes().cloned().collect();
            nodes
        };
        let error = check_reachable(&nodes("http://own:80", "http://[::1]:81")).unwrap_err();
        let text = error.to_string();
        assert!(text.contains("OURS has its own network") && text.contains("THEIRS at "));
        for (own, foreign) in [
            ("http://127.0.0.1:80", "http://127.0.0.1:81"),
            ("http://own:80", "http://10.0.0.1:81"),
        ] {
            assert_eq!(check_reachable(&nodes(own, foreign)), Ok(()));
        }
    }
}
