//! Managed nodes that join a foreign cluster.

use std::collections::BTreeSet;

use openraft_kv::{ClientError, KvClient, OpenRaftKv};
use test_support::{
    sleeper::Sleeper,
    test_folder::{TestFolder, node},
};
use trellis_bootstrap::BootstrapRequest;
use trellis_domain::{NodeState, Ownership, UnknownIdentity};
use trellis_runtime::{Cluster, Journal};

use super::{
    READY_WITHIN, failure,
    foreign::{ForeignCluster, external},
    mixed, name, request,
};

/// Calls `call` with the leader of `foreign`, and retries after a change of the leader.
async fn with_leader<T, F>(foreign: &ForeignCluster, call: impl Fn(KvClient) -> F)
where
    F: Future<Output = Result<T, ClientError>>,
{
    let done = async {
        loop {
            for client in (1..=3).map(|id| foreign.client(id)) {
                if call(client).await.is_ok() {
                    return;
                }
            }
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(READY_WITHIN, done)
        .await
        .expect("the foreign cluster has a leader");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_managed_node_can_join_and_leave_a_foreign_raft_cluster() {
    let test_folder = TestFolder::new("joins");
    let mut foreign = ForeignCluster::start(3);
    let managed = vec![node("OURS_1", &[]), node("OURS_2", &[])];
    let request = request(&test_folder, mixed(managed, foreign.all()));
    let cluster = Cluster::boot(request, Journal::default()).await.unwrap();
    let app = OpenRaftKv::new("");
    let mut ids = BTreeSet::new();
    for joined in ["OURS_1", "OURS_2"] {
        let node = cluster.node(&name(joined)).unwrap();
        assert_eq!(
            (node.ownership, &node.state),
            (Ownership::Owned, &NodeState::Running)
        );
        assert_eq!(node.network.network.as_deref(), Some(foreign.name()));
        ids.insert(app.member(&node).await.unwrap().id);
    }
    assert!(
        ids.len() == 2 && ids.iter().all(|id| *id > 1 << 16),
        "{ids:?}"
    );

    let managed = cluster.node(&name("OURS_1")).unwrap();
    let member = &app.member(&managed).await.unwrap();
    with_leader(&foreign, |leader| async move {
        leader.add_learner(member).await
    })
    .await;
    with_leader(&foreign, |leader| async move {
        leader.set_voters([1, 2, 3, member.id]).await
    })
    .await;
    with_leader(&foreign, |leader| async move {
        leader.put("colour", "teal").await
    })
    .await;
    let client = app.client(&managed).unwrap();
    let replicated = async {
        while client.get_local("colour").await.unwrap().as_deref() != Some("teal") {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(READY_WITHIN, replicated)
        .await
        .expect("the managed node has the replicated key");

    with_leader(&foreign, |leader| async move {
        leader.set_voters([1, 2, 3]).await
    })
    .await;
    cluster.release().await.unwrap();
    foreign.assert_unaffected();
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_with_reserved_url_characters_are_distinct() {
    let foreign = ForeignCluster::start(3);
    with_leader(&foreign, |leader| async move {
        leader.put("a?1", "one").await?;
        leader.put("a?2", "two").await?;
        assert_eq!(leader.get("a?1").await?.as_deref(), Some("one"));
        Ok(())
    })
    .await;
}

/// Two managed nodes and two foreign ones, for an application that reports all nodes as ready.
fn sleepers(test_folder: &TestFolder, app: &Sleeper) -> BootstrapRequest {
    let mut request = test_folder.request(app.clone(), Vec::new());
    let foreign = vec![
        external("THEIRS_1", "http://10.0.0.1:1"),
        external("THEIRS_2", "http://10.0.0.2:1"),
    ];
    request.spec.sources = mixed(vec![node("OURS_1", &[]), node("OURS_2", &[])], foreign);
    request
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn managed_nodes_get_managed_and_foreign_peers() {
    let test_folder = TestFolder::new("seeds");
    let request = sleepers(&test_folder, &Sleeper::default());
    let cluster = Cluster::boot(request, Journal::default()).await.unwrap();
    let kept = tempfile::tempdir().unwrap();
    cluster.collect(kept.path()).await;
    let config = kept.path().join("OURS_1/config/sleeper.yaml");
    assert_eq!(
        std::fs::read_to_string(config).unwrap(),
        "peers: [OURS_2, THEIRS_1, THEIRS_2]\n"
    );
    assert!(!kept.path().join("THEIRS_1").exists());
    cluster.release().await.unwrap();
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn incomplete_network_identities_are_shown_or_rejected() {
    let test_folder = TestFolder::new("unknown-network");
    let app = Sleeper::default();
    app.on_network("THEIRS_1", "red");
    let wanted = r#"network is unknown on OURS_1, OURS_2, THEIRS_2 and "red" on THEIRS_1"#;
    let journal = Journal::default();
    let cluster = Cluster::boot(sleepers(&test_folder, &app), journal.clone())
        .await
        .unwrap();
    let shown: Vec<String> = cluster.unknown().iter().map(ToString::to_string).collect();
    assert_eq!(shown, [wanted]);
    let written = journal.entries();
    assert!(
        written
            .iter()
            .any(|entry| entry.to_string().ends_with(wanted)),
        "{written:?}"
    );
    cluster.release().await.unwrap();

    let mut strict = sleepers(&test_folder, &app);
    strict.spec.unknown_identity = UnknownIdentity::Refuse;
    let (_, text) = failure(strict).await;
    assert!(text.contains(wanted), "{text}");
    test_folder.assert_clean();
}
