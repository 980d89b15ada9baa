//! Examples and property tests of the inventory.

use proptest::{collection::vec, prelude::*, sample::Index};

use super::*;
use crate::{CapabilitySet, Credential, NodeIdentity, Origin, Ownership};

fn name(text: &str) -> NodeName {
    text.parse().unwrap()
}

fn http(port: u16) -> Endpoint {
    Endpoint::new("http".parse().unwrap(), &format!("http://127.0.0.1:{port}")).unwrap()
}

fn managed(node: &str, port: u16) -> NodeSighting {
    let mut sighting = NodeSighting::new(
        name(node),
        Origin::Managed {
            deployer: "local".into(),
        },
    );
    sighting.endpoints.insert(http(port));
    sighting
}

fn external(node: &str, port: u16) -> NodeSighting {
    let mut sighting = NodeSighting::new(
        name(node),
        Origin::External {
            listed_in: "a.feature:1".into(),
        },
    );
    sighting.endpoints.insert(http(port));
    sighting.capabilities = CapabilitySet::BORROWED;
    sighting
}

#[test]
fn two_sightings_of_one_node_are_merged() {
    let mut inventory = NodeInventory::default();
    let attached = NodeSighting {
        origin: Origin::Attached {
            cluster: "static:x".into(),
        },
        ..external("B", 1)
    };
    inventory.merge([external("A", 1), attached]).unwrap();
    assert_eq!(inventory.len(), 1);
    let node = inventory.node(&name("A")).unwrap();
    assert_eq!(node.name().as_str(), "B", "the attached name wins");
    assert_eq!(node.origins.len(), 2);
    assert_eq!(inventory.node(&name("B")).unwrap(), node);
}

#[test]
fn path_and_query_distinguish_nodes_behind_a_gateway() {
    let at = |node: &str, url: &str| {
        let endpoint = Endpoint::new("http".parse().unwrap(), url).unwrap();
        NodeSighting {
            endpoints: [endpoint].into(),
            ..external(node, 1)
        }
    };
    let mut inventory = NodeInventory::default();
    let nodes = [
        at("A", "http://host/v2/KEY"),
        at("B", "http://host/v2/OTHER"),
        at("C", "http://host/v2/KEY?id=1"),
        at("D", "http://host/v2/KEY/"),
    ];
    inventory.merge(nodes).unwrap();
    assert_eq!(inventory.len(), 3);
    // With one node at an address, the path does not matter.
    inventory.merge([at("E", "http://host")]).unwrap();
    assert_eq!(inventory.len(), 1);
}

#[test]
fn sightings_with_one_peer_id_are_one_node() {
    let mut inventory = NodeInventory::default();
    let peer = Some(PeerId::new("p"));
    let left = NodeSighting {
        peer_id: peer.clone(),
        ..external("A", 1)
    };
    let right = NodeSighting {
        peer_id: peer,
        ..external("B", 2)
    };
    inventory.merge([left, right]).unwrap();
    let node = inventory.node(&name("A")).unwrap();
    assert_eq!(node.identity, NodeIdentity::Peer(PeerId::new("p")));
    assert_eq!(node.endpoints.len(), 2);
}

#[test]
fn a_udp_port_is_not_the_tcp_port_of_its_number() {
    let mut other = managed("B", 2);
    let udp = Endpoint::new("gossip".parse().unwrap(), "udp://127.0.0.1:1");
    other.endpoints.insert(udp.unwrap());
    let mut inventory = NodeInventory::default();
    inventory.merge([managed("A", 1), other]).unwrap();
    assert!(inventory.node(&name("B")).unwrap().aliases.is_empty());
}

#[test]
fn managed_nodes_are_never_merged() {
    let mut inventory = NodeInventory::default();
    let nodes = [managed("A", 1), managed("B", 2), managed("C", 3)];
    inventory.merge(nodes).unwrap();
    let (id, network) = (PeerId::new("key"), NetworkIdentity::default());
    inventory.identify(&name("A"), Some(&id), &network).unwrap();

    let same_id = inventory.identify(&name("C"), Some(&id), &network);
    let same_address = inventory.publish(&name("B"), &[http(3)].into());

    let [same_id, same_address] = [same_id, same_address].map(|it| it.unwrap_err().to_string());
    assert!(
        same_id.starts_with("A, C are different nodes, but report the same id key;"),
        "{same_id}"
    );
    assert!(
        same_address.starts_with("B, C are different nodes, but have the same address;"),
        "{same_address}"
    );
    assert_eq!(inventory.len(), 3);
}

#[test]
fn a_node_that_is_owned_and_borrowed_is_an_error() {
    let mut inventory = NodeInventory::default();
    inventory.merge([managed("NODE_1", 1)]).unwrap();
    let version = inventory.version();
    let error = inventory.merge([external("PUBLIC", 1)]).unwrap_err();
    assert_eq!(
        error.to_string(),
        "NODE_1 (127.0.0.1:1) is owned as managed (local) and borrowed as external (a.feature:1); to treat it as owned, the feature must adopt NODE_1 by name"
    );
    assert_eq!(inventory.version(), version);
    assert!(inventory.node(&name("PUBLIC")).is_err());
}

#[test]
fn two_credentials_for_one_node_are_an_error() {
    let bearer = |token: &str| Some(Credential::Bearer(token.parse().unwrap()));
    let listed = |credential| NodeSighting {
        credential,
        ..external("PUBLIC", 1)
    };
    let attached = |credential| NodeSighting {
        credential,
        origin: Origin::Attached {
            cluster: "static:shop".into(),
        },
        ..external("SHOP_1", 1)
    };
    for (left, right) in [("one", None), ("one", Some("one"))] {
        let mut inventory = NodeInventory::default();
        let right = right.and_then(bearer);
        inventory
            .merge([listed(bearer(left)), attached(right)])
            .unwrap();
        assert_eq!(
            inventory.node(&name("PUBLIC")).unwrap().credential,
            bearer("one")
        );
    }
    let mut inventory = NodeInventory::default();
    let error = inventory
        .merge([listed(bearer("one")), attached(bearer("two"))])
        .unwrap_err();
    assert_eq!(
        error.to_string(),
        "SHOP_1 has one credential as external (a.feature:1) and another as attached (static:shop); give it only once"
    );
}

#[test]
fn an_adopted_node_is_owned() {
    let mut inventory = NodeInventory::adopting([name("PUBLIC")].into());
    inventory
        .merge([managed("NODE_1", 1), external("PUBLIC", 1)])
        .unwrap();
    assert_eq!(
        inventory.node(&name("PUBLIC")).unwrap().ownership,
        Ownership::Owned
    );
}

#[test]
fn two_nodes_cannot_share_a_name() {
    let mut inventory = NodeInventory::default();
    let error = inventory
        .merge([external("A", 1), external("A", 2)])
        .unwrap_err();
    std::assert_matches!(error, MergeError::NameTaken { .. }, "{error}");
}

#[test]
fn an_unknown_name_lists_the_known_ones() {
    let mut inventory = NodeInventory::default();
    inventory
        .merge([managed("NODE_10", 1), managed("NODE_2", 2)])
        .unwrap();
    let error = inventory.node(&name("NODE_3")).unwrap_err();
    assert_eq!(
        error.to_string(),
        r#"there is no node "NODE_3"; known nodes: NODE_2, NODE_10"#
    );
}

#[test]
fn only_changes_raise_the_version() {
    let mut inventory = NodeInventory::default();
    inventory.merge([managed("A", 1)]).unwrap();
    let mut versions = vec![inventory.version()];
    inventory.started(&name("A"), Some("pid 1".into())).unwrap();
    versions.push(inventory.version());
    inventory.set_state(&name("A"), NodeState::Stopped).unwrap();
    versions.push(inventory.version());
    inventory.publish(&name("A"), &[http(9)].into()).unwrap();
    versions.push(inventory.version());
    assert!(versions.is_sorted_by(|a, b| a < b), "{versions:?}");
    inventory.set_state(&name("A"), NodeState::Stopped).unwrap();
    inventory.publish(&name("A"), &[http(9)].into()).unwrap();
    assert_eq!(inventory.version(), versions[3]);
    inventory.leave(&name("A")).unwrap();
    assert!(inventory.is_empty() && inventory.version() > versions[3]);
}

#[test]
fn a_published_node_keeps_its_address_for_other_nodes() {
    let mut inventory = NodeInventory::default();
    inventory.merge([managed("A", 1)]).unwrap();
    for port in [8, 9] {
        let published = [http(port)].into();
        inventory.publish(&name("A"), &published).unwrap();
        let node = inventory.node(&name("A")).unwrap();
        let endpoint = node.endpoint("http").unwrap();
        assert_eq!(endpoint.address(), http(port).address());
        assert_eq!(endpoint.peer_address(), http(1).address());
    }
}

#[test]
fn a_merge_keeps_the_state_of_running_instances() {
    let mut inventory = NodeInventory::default();
    inventory.merge([managed("A", 1)]).unwrap();
    inventory.started(&name("A"), Some("pid 7".into())).unwrap();
    inventory.set_state(&name("A"), NodeState::Paused).unwrap();
    inventory.merge([managed("B", 2)]).unwrap();
    let node = inventory.node(&name("A")).unwrap();
    assert_eq!((node.incarnation, &node.state), (1, &NodeState::Paused));
    assert_eq!(node.instance.as_deref(), Some("pid 7"));
}

/// Sightings that overlap often: few names, addresses and peers.
fn sighting() -> impl Strategy<Value = NodeSighting> {
    let origin = prop_oneof![
        Just(Origin::Managed {
            deployer: "local".into()
        }),
        (0..2u8).prop_map(|n| Origin::Attached {
            cluster: format!("static:{n}")
        }),
        (0..2u8).prop_map(|n| Origin::External {
            listed_in: format!("f{n}.feature:1")
        }),
    ];
    let network = proptest::option::weighted(0.3, 0..2u8).prop_map(|network| NetworkIdentity {
        network: network.map(|n| n.to_string()),
        ..NetworkIdentity::default()
    });
    (
        0..6u8,
        origin,
        proptest::option::weighted(0.4, 0..4u8),
        vec(1..7u16, 0..3),
        network,
    )
        .prop_map(|(node, origin, peer, ports, network)| NodeSighting {
            peer_id: peer.map(|p| PeerId::new(p.to_string())),
            endpoints: ports.into_iter().map(http).collect(),
            network,
            ..NodeSighting::new(name(&format!("N{node}")), origin)
        })
}

/// Sightings without contradictions.
fn agreeing_sightings() -> impl Strategy<Value = Vec<NodeSighting>> {
    vec((0..4u16, 0..3u8, any::<bool>(), any::<bool>()), 1..12).prop_map(|seeds| {
        let sightings = seeds
            .into_iter()
            .map(|(node, origin, with_peer, second_place)| {
                let origin = match (node % 2, origin) {
                    (0, _) => Origin::Managed {
                        deployer: format!("d{origin}"),
                    },
                    (_, origin) => Origin::External {
                        listed_in: format!("f{origin}"),
                    },
                };
                let mut sighting = NodeSighting::new(name(&format!("N{node}")), origin);
                sighting.peer_id = with_peer.then(|| PeerId::new(node.to_string()));
                sighting.endpoints.insert(http(10 + node));
                if second_place {
                    sighting.endpoints.insert(http(20 + node));
                }
                sighting
            });
        sightings.collect()
    })
}

fn shuffled<T: Clone>(items: &[T], order: &[Index]) -> Vec<T> {
    let mut left = items.to_vec();
    let picks = order.iter().take(items.len());
    let mut out: Vec<T> = picks
        .map(|index| left.swap_remove(index.index(left.len())))
        .collect();
    out.append(&mut left);
    out
}

/// Merges all in one call; `None` if they are rejected.
fn merge_at_once(
    sightings: &[NodeSighting],
    adopted: &BTreeSet<NodeName>,
) -> Option<BTreeMap<NodeName, NodeHandle>> {
    let mut inventory = NodeInventory::adopting(adopted.clone());
    inventory.merge(sightings.iter().cloned()).ok()?;
    Some(inventory.nodes)
}

/// Merges one by one; `None` if one is rejected.
fn merge_one_by_one(
    sightings: &[NodeSighting],
    adopted: &BTreeSet<NodeName>,
) -> Option<BTreeMap<NodeName, NodeHandle>> {
    let mut inventory = NodeInventory::adopting(adopted.clone());
    for sighting in sightings {
        inventory.merge([sighting.clone()]).ok()?;
    }
    Some(inventory.nodes)
}

fn all_names() -> BTreeSet<NodeName> {
    (0..6).map(|n| name(&format!("N{n}"))).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn the_order_of_merges_does_not_matter(
        sightings in prop_oneof![vec(sighting(), 0..10), agreeing_sightings()],
        order in vec(any::<Index>(), 12),
        adopt in any::<bool>(),
    ) {
        let adopted = if adopt { all_names() } else { BTreeSet::new() };
        let at_once = merge_at_once(&sightings, &adopted);
        let other_way = shuffled(&sightings, &order);
        prop_assert_eq!(&at_once, &merge_at_once(&other_way, &adopted));
        // A single merge may be rejected where a later sighting would resolve the contradiction.
        // An accepted sequence gives the same result as one merge of all.
        for way in [&sightings, &other_way] {
            if let Some(accepted) = merge_one_by_one(way, &adopted) {
                prop_assert_eq!(at_once.as_ref(), Some(&accepted));
            }
        }
    }

    #[test]
    fn agreeing_sightings_are_accepted_one_by_one_in_any_order(
        sightings in agreeing_sightings(),
        order in vec(any::<Index>(), 12),
    ) {
        let none = BTreeSet::new();
        let expected = merge_at_once(&sightings, &none);
        prop_assert!(expected.is_some());
        prop_assert_eq!(expected, merge_one_by_one(&shuffled(&sightings, &order), &none));
    }

    #[test]
    fn every_origin_name_and_address_is_kept(sightings in agreeing_sightings()) {
        let mut inventory = NodeInventory::default();
        inventory.merge(sightings.clone()).unwrap();
        for sighting in sightings {
            let node = inventory.node(&sighting.name).unwrap();
            prop_assert!(node.origins.contains(&sighting.origin));
            prop_assert!(sighting.endpoints.is_subset(&node.endpoints));
        }
    }

    #[test]
    fn contradicting_ownership_is_an_error_unless_adopted(
        sightings in agreeing_sightings(),
        which in any::<Index>(),
        at in any::<Index>(),
    ) {
        let victim = sightings[which.index(sightings.len())].clone();
        let clash = NodeSighting {
            ownership: match victim.ownership {
                Ownership::Owned => Ownership::Borrowed,
                Ownership::Borrowed => Ownership::Owned,
            },
            ..victim.clone()
        };
        let mut all = sightings;
        all.insert(at.index(all.len() + 1), clash);
        prop_assert!(merge_one_by_one(&all, &BTreeSet::new()).is_none());
        let settled = merge_one_by_one(&all, &[victim.name.clone()].into());
        let settled = settled.expect("adoption resolves the contradiction");
        prop_assert_eq!(settled[&victim.name].ownership, Ownership::Owned);
    }
}

#[test]
fn many_reports_give_the_same_nodes_as_single_ones() {
    let mut single = NodeInventory::default();
    let sightings = [external("A", 1), external("B", 2), external("C", 3)];
    single.merge(sightings).unwrap();
    single.started(&name("A"), Some("first".into())).unwrap();
    let mut together = single.clone();
    let (names, network) = (["A", "B", "C"].map(name), NetworkIdentity::default());
    // A and C are one node.
    let ids = ["one", "two", "one"].map(PeerId::new);
    let reports = names.iter().zip(&ids);
    let reports = reports.map(|(name, id)| (name, Some(id), &network));

    for (name, id, network) in reports.clone() {
        single.identify(name, id, network).unwrap();
    }
    together.identify_all(reports).unwrap();

    assert!(together.nodes().eq(single.nodes()));
    assert_eq!(together.len(), 2);
    let merged = together.node(&name("C")).unwrap();
    assert_eq!(merged.instance.as_deref(), Some("first"));
}
