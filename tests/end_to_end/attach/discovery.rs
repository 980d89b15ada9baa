//! Discovery: found and missing nodes, and the result for the scenario.

use test_support::test_folder::TestFolder;
use trellis_bootstrap::{BootstrapError, bootstrap};
use trellis_domain::ReadinessPolicy;

use super::{attached, failure, foreign::ForeignCluster, request};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_attached_cluster_without_nodes_is_an_error() {
    let test_folder = TestFolder::new("empty");
    let foreign = ForeignCluster::prepare(0);
    let listing = foreign.listing(&["GONE"]);
    let (error, text) = failure(request(
        &test_folder,
        attached("static", &listing, Vec::new()),
    ))
    .await;
    std::assert_matches!(error, BootstrapError::NothingFound { .. }, "{text}");
    assert!(text.contains("no node was found in static:"), "{text}");
    assert!(text.contains("GONE (it is expected"), "{text}");
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_partial_cluster_is_accepted_if_the_policy_can_be_met() {
    let test_folder = TestFolder::new("partial");
    let foreign = ForeignCluster::start(2);
    let listing = foreign.listing(&["LISTED_1", "LISTED_3"]);
    for policy in [ReadinessPolicy::AllReady, ReadinessPolicy::Quorum(3)] {
        let mut request = request(&test_folder, attached("static", &listing, Vec::new()));
        request.spec.readiness = policy;
        let (error, text) = failure(request).await;
        std::assert_matches!(error, BootstrapError::TooFewFound { .. }, "{text}");
        assert!(text.contains("with the 2 nodes found in static:"), "{text}");
        assert!(text.contains("LISTED_3 (it is expected"), "{text}");
    }
    let mut enough = request(&test_folder, attached("static", &listing, Vec::new()));
    enough.spec.readiness = ReadinessPolicy::Quorum(2);
    let cluster = bootstrap(enough).await.unwrap();
    assert_eq!(cluster.inventory.snapshot().running().count(), 2);
    let missing: Vec<&str> = cluster
        .missing
        .iter()
        .map(|node| node.name.as_str())
        .collect();
    assert_eq!(missing, ["LISTED_3"]);
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unknown_provider_and_an_unknown_cluster_have_different_errors() {
    let test_folder = TestFolder::new("unknown");
    let (_, text) = failure(request(
        &test_folder,
        attached("statik", "shop", Vec::new()),
    ))
    .await;
    assert!(text.contains(r#"did you mean "static"?"#), "{text}");
    let (_, text) = failure(request(
        &test_folder,
        attached("static", "/nowhere", Vec::new()),
    ))
    .await;
    assert!(
        text.contains("cannot discover the nodes of static:/nowhere"),
        "{text}"
    );
    test_folder.assert_clean();
}
