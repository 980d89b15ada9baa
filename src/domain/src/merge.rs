//! Merges sightings into nodes, independently of their order.
//!
//! Sightings with a common peer id or address are one node, and each field of a node combines those of its sightings. Contradicting fields are an error.
//! So are two managed nodes that would become one: they are known to be different processes.

use std::collections::{BTreeMap, BTreeSet};

use thiserror::Error;

use crate::{
    ClusterContext, Credential, Endpoint, HostPort, NetworkIdentity, NetworkMismatch, NodeIdentity,
    NodeName, NodeSighting, NodeState, Origin, Ownership, PeerId, node::NodeFacts,
};

/// Contradicting sightings.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum MergeError {
    /// A node without a peer id and an endpoint.
    #[error("{node} ({origin}) has neither a peer id nor an endpoint, so it cannot be identified")]
    NoIdentity {
        /// The node.
        node: NodeName,
        /// The source of the sighting.
        origin: Origin,
    },
    /// Two different nodes under one name.
    #[error("two different nodes are called {name}: {left} and {right}; rename one of them")]
    NameTaken {
        /// The shared name.
        name: NodeName,
        /// One of them.
        left: NodeIdentity,
        /// The other.
        right: NodeIdentity,
    },
    /// A node that is owned in one source and borrowed in another.
    #[error(
        "{node} ({identity}) is owned as {owned_by} and borrowed as {borrowed_from}; to treat it as owned, the feature must adopt {node} by name"
    )]
    OwnershipClash {
        /// The node.
        node: NodeName,
        /// The common identity.
        identity: NodeIdentity,
        /// The source that owns the node.
        owned_by: Origin,
        /// The source that borrows it.
        borrowed_from: Origin,
    },
    /// One address with two peer ids.
    #[error("{node} answers as peer {left} and as peer {right}")]
    TwoPeers {
        /// The node.
        node: NodeName,
        /// One id.
        left: PeerId,
        /// The other.
        right: PeerId,
    },
    /// Two credentials for one node. The message does not show them.
    #[error("{node} has one credential as {left} and another as {right}; give it only once")]
    TwoCredentials {
        /// The node.
        node: NodeName,
        /// The source of one.
        left: Origin,
        /// The source of the other.
        right: Origin,
    },
    /// Sightings of one node with different networks.
    #[error("sightings of {node} disagree about its network")]
    Network {
        /// The node.
        node: NodeName,
        /// The field and both values.
        #[source]
        source: NetworkMismatch,
    },
    /// Managed nodes that report one peer id.
    #[error(
        "{} are different nodes, but report the same id {id}; give each node its own key, or correct `identity.node` in the application file",
        readable::joined(nodes, ", ")
    )]
    SharedPeerId {
        /// The nodes.
        nodes: Vec<NodeName>,
        /// Their id.
        id: PeerId,
    },
    /// Managed nodes that are reached at one address.
    #[error(
        "{} are different nodes, but have the same address; give each node its own ports",
        readable::joined(nodes, ", ")
    )]
    SharedAddress {
        /// The nodes.
        nodes: Vec<NodeName>,
    },
}

/// Merges `sightings` into nodes, in order of their names.
///
/// The `adopted` nodes count as owned, even if some sources call them borrowed.
pub(crate) fn merge(
    sightings: &BTreeSet<NodeSighting>,
    adopted: &BTreeSet<NodeName>,
) -> Result<BTreeMap<NodeName, NodeFacts>, MergeError> {
    let mut nodes = BTreeMap::new();
    let mut taken: BTreeMap<NodeName, NodeIdentity> = BTreeMap::new();
    for group in groups(sightings)? {
        let node = join(&group, adopted)?;
        for name in node.aliases.iter().chain([&node.name]) {
            if let Some(other) = taken.insert(name.clone(), node.identity.clone()) {
                return Err(MergeError::NameTaken {
                    name: name.clone(),
                    left: other,
                    right: node.identity,
                });
            }
        }
        nodes.insert(node.name.clone(), node);
    }
    Ok(nodes)
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Key<'a> {
    Peer(&'a PeerId),
    /// Host and port, with the path and query that distinguish nodes behind a gateway.
    Address(&'a HostPort, String),
    /// UDP has port numbers of its own.
    Udp(&'a HostPort),
}

/// The keys of a sighting. For an address in `whole`, the path does not matter: only one node is there.
fn keys<'a>(
    sighting: &'a NodeSighting,
    whole: &BTreeSet<&HostPort>,
) -> impl Iterator<Item = Key<'a>> {
    let addresses = sighting.endpoints.iter().map(move |endpoint| {
        if endpoint.url().expose().scheme() == "udp" {
            return Key::Udp(endpoint.address());
        }
        let is_whole = whole.contains(endpoint.address());
        let behind = (!is_whole).then(|| endpoint.path_and_query());
        Key::Address(endpoint.address(), behind.unwrap_or_default())
    });
    sighting.peer_id.iter().map(Key::Peer).chain(addresses)
}

/// Groups sightings that share a key, directly or through others.
fn groups(sightings: &BTreeSet<NodeSighting>) -> Result<Vec<Vec<&NodeSighting>>, MergeError> {
    let endpoints = sightings.iter().flat_map(|sighting| &sighting.endpoints);
    let whole = endpoints
        .filter(|endpoint| endpoint.path_and_query().is_empty())
        .map(Endpoint::address)
        .collect();
    let mut group_of: BTreeMap<Key<'_>, usize> = BTreeMap::new();
    let mut groups: Vec<Vec<&NodeSighting>> = Vec::new();
    for sighting in sightings {
        let current = groups.len();
        groups.push(vec![sighting]);
        let mut identified = false;
        for key in keys(sighting, &whole) {
            identified = true;
            let Some(other) = group_of
                .insert(key, current)
                .filter(|other| *other != current)
            else {
                continue;
            };
            let absorbed = std::mem::take(&mut groups[other]);
            groups[current].extend(absorbed);
            for group in group_of.values_mut().filter(|group| **group == other) {
                *group = current;
            }
        }
        if !identified {
            return Err(MergeError::NoIdentity {
                node: sighting.name.clone(),
                origin: sighting.origin.clone(),
            });
        }
    }
    groups.retain(|group| !group.is_empty());
    Ok(groups)
}

fn join(group: &[&NodeSighting], adopted: &BTreeSet<NodeName>) -> Result<NodeFacts, MergeError> {
    let mut names: BTreeSet<(&Origin, &NodeName)> = group
        .iter()
        .map(|sighting| (&sighting.origin, &sighting.name))
        .collect();
    let (_, name) = names
        .pop_first()
        .expect("a group has at least one sighting");
    let aliases = names
        .into_iter()
        .filter(|(_, alias)| *alias != name)
        .map(|(_, alias)| alias.clone())
        .collect();
    check_one_managed(group)?;
    let identity = identity(name, group)?;
    let mut network = NetworkIdentity::default();
    for sighting in group {
        network = network
            .joined(&sighting.network)
            .map_err(|source| MergeError::Network {
                node: name.clone(),
                source,
            })?;
    }
    Ok(NodeFacts {
        name: name.clone(),
        aliases,
        ownership: ownership(name, &identity, group, adopted)?,
        identity,
        origins: group.iter().map(|it| it.origin.clone()).collect(),
        capabilities: group.iter().flat_map(|it| it.capabilities.iter()).collect(),
        endpoints: group.iter().flat_map(|it| it.endpoints.clone()).collect(),
        kind: None,
        context: ClusterContext::default(),
        credential: credential(name, group)?,
        network,
        state: NodeState::default(),
        incarnation: 0,
        instance: None,
    })
}

/// Rejects a group with several managed nodes.
fn check_one_managed(group: &[&NodeSighting]) -> Result<(), MergeError> {
    let managed = group.iter();
    let managed = managed.filter(|it| matches!(it.origin, Origin::Managed { .. }));
    let several_with = |id: Option<&PeerId>| {
        let with_id = managed.clone();
        let with_id = with_id.filter(|it| id.is_none() || it.peer_id.as_ref() == id);
        let names: BTreeSet<&NodeName> = with_id.map(|it| &it.name).collect();
        (names.len() > 1).then(|| names.into_iter().cloned().collect())
    };
    let Some(nodes) = several_with(None) else {
        return Ok(());
    };
    let mut ids = managed.clone().filter_map(|it| it.peer_id.as_ref());
    let shared = ids.find_map(|id| Some((several_with(Some(id))?, id.clone())));
    Err(match shared {
        Some((nodes, id)) => MergeError::SharedPeerId { nodes, id },
        None => MergeError::SharedAddress { nodes },
    })
}

fn identity(name: &NodeName, group: &[&NodeSighting]) -> Result<NodeIdentity, MergeError> {
    let mut peers: BTreeSet<&PeerId> = group.iter().filter_map(|s| s.peer_id.as_ref()).collect();
    if let Some(left) = peers.pop_first() {
        return match peers.pop_first() {
            None => Ok(NodeIdentity::Peer(left.clone())),
            Some(right) => Err(MergeError::TwoPeers {
                node: name.clone(),
                left: left.clone(),
                right: right.clone(),
            }),
        };
    }
    let addresses = group.iter().flat_map(|sighting| &sighting.endpoints);
    let address = addresses
        .min()
        .expect("a sighting without peer id and endpoint is rejected before");
    Ok(NodeIdentity::Address(address.address().clone()))
}

/// The credential of the node, if a sighting has one.
fn credential(name: &NodeName, group: &[&NodeSighting]) -> Result<Option<Credential>, MergeError> {
    let given = |sighting: &&&NodeSighting| sighting.credential.is_some();
    let Some(first) = group.iter().filter(given).min() else {
        return Ok(None);
    };
    let others = group.iter().filter(given);
    match others.filter(|s| s.credential != first.credential).min() {
        None => Ok(first.credential.clone()),
        Some(other) => Err(MergeError::TwoCredentials {
            node: name.clone(),
            left: first.origin.clone(),
            right: other.origin.clone(),
        }),
    }
}

fn ownership(
    name: &NodeName,
    identity: &NodeIdentity,
    group: &[&NodeSighting],
    adopted: &BTreeSet<NodeName>,
) -> Result<Ownership, MergeError> {
    let is_adopted = group.iter().any(|it| adopted.contains(&it.name));
    let first_as = |ownership| group.iter().filter(|s| s.ownership == ownership).min();
    match (first_as(Ownership::Owned), first_as(Ownership::Borrowed)) {
        (Some(owned), Some(borrowed)) if !is_adopted => Err(MergeError::OwnershipClash {
            node: name.clone(),
            identity: identity.clone(),
            owned_by: owned.origin.clone(),
            borrowed_from: borrowed.origin.clone(),
        }),
        (Some(_), _) => Ok(Ownership::Owned),
        (None, _) => Ok(Ownership::Borrowed),
    }
}
