//! Identity: one node in two sources is one node, with one owner.

use std::{
    fmt::Write as _,
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
    time::Duration,
};

use test_support::test_folder::{TestFolder, node};
use trellis_bootstrap::{BootstrapError, BootstrapRequest, bootstrap, in_one_line};
use trellis_domain::{Credential, MergeError, Ownership};
use trellis_local::{LocalConfig, LocalDeployer};
use trellis_runtime::{Cluster, Journal};

use super::{
    attached, external_only, failure,
    foreign::{ForeignCluster, external, second_address},
    mixed, name, request,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_with_two_addresses_is_one_node_with_all_origins() {
    let test_folder = TestFolder::new("two-addresses");
    let foreign = ForeignCluster::start(1);
    let proxy = second_address(foreign.address(1)).await;
    let listing = foreign.listing(&[]);
    let others = vec![
        foreign.external("SAME_ADDRESS", 1),
        external("OTHER_ADDRESS", &format!("http://{proxy}")),
    ];
    let cluster = bootstrap(request(&test_folder, attached("static", &listing, others)))
        .await
        .unwrap();
    let inventory = cluster.inventory.snapshot();
    let [one] = &inventory.nodes().collect::<Vec<_>>()[..] else {
        panic!("{inventory:?}")
    };
    assert_eq!(one.name(), &name("LISTED_1"));
    assert_eq!(
        (one.origins.len(), one.endpoints.len(), one.ownership),
        (3, 2, Ownership::Borrowed)
    );
    assert_eq!(
        one.identity.to_string(),
        format!("peer {}/1", foreign.name())
    );
    for alias in ["SAME_ADDRESS", "OTHER_ADDRESS"] {
        assert_eq!(&inventory.node(&name(alias)).unwrap(), one);
    }
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_gets_only_its_own_credential() {
    const TOKEN: &str = "correct-horse";
    let test_folder = TestFolder::new("credential");
    let mut foreign = ForeignCluster::prepare(1).with_token(TOKEN);
    foreign.spawn(1);
    let listing = foreign.listing(&[]);
    for (token, wanted) in [
        (Some(TOKEN), true),
        (Some("wrong-horse"), false),
        (None, false),
    ] {
        let mut request = request(&test_folder, attached("static", &listing, Vec::new()));
        if !wanted {
            request.spec.ready_within = Duration::from_secs(1);
        }
        request.spec.attached_credential =
            token.map(|token| Credential::Bearer(token.parse().unwrap()));
        let journal = Journal::default();
        let cluster = Cluster::boot(request, journal.clone()).await;
        assert_eq!(cluster.is_ok(), wanted, "{token:?}");
        let mut shown = format!("{:?}", journal.entries());
        match cluster {
            Ok(cluster) => {
                let node = cluster.node(&name("LISTED_1")).unwrap();
                assert_eq!(node.network.auth.as_deref(), Some("bearer"));
                write!(shown, "{node:?} {:?}", cluster.inventory()).unwrap();
            }
            Err(error) => write!(shown, "{error:?} {}", in_one_line(&error)).unwrap(),
        }
        assert!(!shown.contains("horse"), "{shown}");
    }
    test_folder.assert_clean();
}

/// A request for one managed node with a known address: its host has only one port.
fn managed_node_request(test_folder: &TestFolder, number: u8) -> (BootstrapRequest, (IpAddr, u16)) {
    let [.., high, low] = std::process::id().to_be_bytes();
    let place = (
        IpAddr::from(Ipv4Addr::new(127, 90 + number, high, low)),
        7200,
    );
    let mut request = request(test_folder, mixed(vec![node("OURS", &[])], Vec::new()));
    request.deployer = Arc::new(LocalDeployer::new(LocalConfig {
        host: place.0,
        ports: Some(place.1..=place.1),
    }));
    (request, place)
}

/// Checks that one managed node, which is also listed as external at `url`, is rejected with both origins in the error.
async fn assert_ownership_clash(test_folder: TestFolder, mut request: BootstrapRequest, url: &str) {
    let listed = external("LISTED", url);
    request.spec.sources = mixed(vec![node("OURS", &[])], vec![listed]);
    let (error, text) = failure(request).await;
    std::assert_matches!(
        error,
        BootstrapError::Merge(MergeError::OwnershipClash { .. }),
        "{text}"
    );
    for origin in ["managed (local)", "external (the test's list of LISTED)"] {
        assert!(text.contains(origin), "{text}");
    }
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_managed_node_that_is_also_listed_as_external_is_rejected_before_it_starts() {
    let test_folder = TestFolder::new("clash-early");
    let (request, (host, port)) = managed_node_request(&test_folder, 1);
    assert_ownership_clash(test_folder, request, &format!("http://{host}:{port}")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_identity_conflict_is_detected_after_the_node_has_started() {
    let test_folder = TestFolder::new("clash-late");
    let (request, (host, port)) = managed_node_request(&test_folder, 2);
    let proxy = second_address((host, port).into()).await;
    assert_ownership_clash(test_folder, request, &format!("http://{proxy}")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_adopted_node_is_owned_under_both_names() {
    let test_folder = TestFolder::new("adopted");
    let (mut request, (host, port)) = managed_node_request(&test_folder, 3);
    let proxy = second_address((host, port).into()).await;
    let listed = external("LISTED", &format!("http://{proxy}"));
    request.spec.sources = mixed(vec![node("OURS", &[])], vec![listed]);
    request.spec.adopted = [name("OURS")].into();
    let cluster = Cluster::boot(request, Journal::default()).await.unwrap();
    let adopted = cluster.node(&name("LISTED")).unwrap();
    assert_eq!(
        (adopted.name(), adopted.ownership, adopted.origins.len()),
        (&name("OURS"), Ownership::Owned, 2)
    );
    cluster.kill(&name("LISTED")).await.unwrap();
    cluster.release().await.unwrap();
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_of_two_networks_are_rejected_with_both_values() {
    let test_folder = TestFolder::new("two-networks");
    let (left, right) = (ForeignCluster::start(1), ForeignCluster::start(1));
    let nodes = vec![left.external("LEFT", 1), right.external("RIGHT", 1)];
    let managed = node("OURS", &[]);
    for sources in [external_only(nodes.clone()), mixed(vec![managed], nodes)] {
        let (_, text) = failure(request(&test_folder, sources)).await;
        let (left, right) = (left.name(), right.name());
        let wanted = format!("network is {left:?} on LEFT and {right:?} on RIGHT");
        assert!(text.contains(&wanted), "{text}");
    }
    test_folder.assert_clean();
}
