//! Registration snapshot: the input of a materializer.

use std::sync::Arc;

use crate::{NodeRegistration, Nodes};

/// All registrations of one version, sorted by identifier. Cheap to clone.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RegistrationSnapshot {
    pub(crate) version: u64,
    pub(crate) registrations: Arc<Nodes<NodeRegistration>>,
}

impl RegistrationSnapshot {
    /// Increases with each new or changed registration.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// How many nodes have registered.
    pub fn len(&self) -> usize {
        self.registrations.len()
    }

    /// Whether no node has registered.
    pub fn is_empty(&self) -> bool {
        self.registrations.is_empty()
    }

    /// The registrations, sorted by identifier.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &NodeRegistration> {
        self.registrations.values()
    }

    /// The registration of one node.
    pub fn get(&self, identifier: &str) -> Option<&NodeRegistration> {
        self.registrations.get(identifier)
    }

    /// Whether this node has registered.
    pub fn contains(&self, identifier: &str) -> bool {
        self.get(identifier).is_some()
    }
}

/// For tests of an adapter. A later registration replaces an earlier one of the same node; the version is the number of registrations.
impl FromIterator<NodeRegistration> for RegistrationSnapshot {
    fn from_iter<I: IntoIterator<Item = NodeRegistration>>(registrations: I) -> Self {
        let mut version = 0;
        let sorted: Nodes<NodeRegistration> = registrations
            .into_iter()
            .inspect(|_| version += 1)
            .map(|registration| (registration.identifier.clone(), registration))
            .collect();
        Self {
            version,
            registrations: Arc::new(sorted),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};

    use super::*;

    fn node(name: &str, last: u8) -> NodeRegistration {
        NodeRegistration::new(name, IpAddr::V4(Ipv4Addr::new(10, 0, 0, last)))
    }

    #[test]
    fn a_snapshot_is_sorted_and_has_the_last_registration_of_each_node() {
        let given = [node("b", 1), node("a", 2), node("b", 3)];
        let snapshot: RegistrationSnapshot = given.into_iter().collect();
        let names: Vec<&str> = snapshot
            .iter()
            .map(|node| node.identifier.as_str())
            .collect();
        assert_eq!((names, snapshot.version()), (vec!["a", "b"], 3));
        assert_eq!(snapshot.get("b"), Some(&node("b", 3)));
        assert_eq!(snapshot.get("c"), None);
    }
}
