//! Owned nodes. Backends collect files only for an [`OwnedNode`], never for a borrowed node.

use thiserror::Error;

use crate::{NodeHandle, NodeName, Ownership};

/// A node that the harness owns. Can only be made from the handle of an owned node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnedNode(NodeName);

/// A borrowed node where an owned one is required.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{node} is borrowed ({origins}); only owned nodes can be stopped, removed or collected")]
pub struct NotOwned {
    /// The node.
    pub node: NodeName,
    /// Its origins.
    pub origins: String,
}

impl TryFrom<&NodeHandle> for OwnedNode {
    type Error = NotOwned;

    fn try_from(node: &NodeHandle) -> Result<Self, NotOwned> {
        match node.ownership {
            Ownership::Owned => Ok(Self(node.name().clone())),
            Ownership::Borrowed => Err(NotOwned {
                node: node.name().clone(),
                origins: node.shown_origins(),
            }),
        }
    }
}

impl OwnedNode {
    /// Its name.
    pub fn name(&self) -> &NodeName {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Endpoint, NodeInventory, NodeSighting, Origin};

    fn inventory(origins: Vec<Origin>) -> NodeInventory {
        let sightings = origins.into_iter().map(|origin| {
            let mut sighting = NodeSighting::new("N".parse().unwrap(), origin);
            let endpoint = Endpoint::new("http".parse().unwrap(), "http://10.0.0.1:1").unwrap();
            sighting.endpoints.insert(endpoint);
            sighting
        });
        let mut inventory = NodeInventory::adopting(["N".parse().unwrap()].into());
        inventory.merge(sightings).unwrap();
        inventory
    }

    fn managed() -> Origin {
        Origin::Managed {
            deployer: "local".into(),
        }
    }

    fn attached() -> Origin {
        Origin::Attached {
            cluster: "static:shop".into(),
        }
    }

    #[test]
    fn adopted_nodes_are_owned_and_an_error_names_the_origin_of_a_borrowed_one() {
        for origins in [vec![managed()], vec![managed(), attached()]] {
            let inventory = inventory(origins);
            let node = inventory.nodes().next().unwrap();
            assert_eq!(OwnedNode::try_from(node).unwrap().name(), node.name());
        }
        let borrowed = inventory(vec![attached()]);
        let error = OwnedNode::try_from(borrowed.nodes().next().unwrap()).unwrap_err();
        assert_eq!(
            error.to_string(),
            "N is borrowed (attached (static:shop)); only owned nodes can be stopped, removed or collected"
        );
    }
}
