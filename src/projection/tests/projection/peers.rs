//! Requests that one node answers for a group of three.

use std::sync::Arc;

use projection::{http::Api, node::Node, settings::Settings, shards::SHARDS};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::group::{self, Group, WITHIN, poll, until};

/// A node whose HTTP server accepts connections, and answers after [`Peer::serve`].
struct Peer {
    node: Arc<Node>,
    listener: TcpListener,
    settings: Settings,
}

impl Peer {
    /// Returns the URL of the node.
    fn serve(self) -> String {
        tokio::spawn(Api::new(self.node).serve(self.listener, CancellationToken::new()));
        self.settings.node_address.unwrap()
    }
}

/// Starts three nodes of the same name, and waits until each of 101 views has two copies.
async fn start_three(group: &Group) -> Vec<Peer> {
    let last = group.publish_all(1..=101).await;
    let mut peers = Vec::new();
    for name in ["a", "b", "c"] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut settings = group::read(&group.settings(name, "copies: 2\nquery_timeout: 1s"));
        settings.node = "node".into();
        settings.node_address = Some(format!("http://{}", listener.local_addr().unwrap()));
        let node = group::start_with(&settings).await;
        until(&node, |status| status.has_reached(last)).await;
        peers.push(Peer {
            node,
            listener,
            settings,
        });
    }
    poll("each shard has two copies", async || {
        let members = peers[0].node.members().borrow().clone();
        let held = members
            .values()
            .filter_map(|member| member.holds.get("account@1"));
        let held: Vec<u32> = held.map(|held| held.caught_up.len()).collect();
        let is_shared = held.iter().all(|shards| (1..SHARDS).contains(shards));
        (is_shared && held.iter().sum::<u32>() == 2 * SHARDS).then_some(())
    })
    .await;
    peers
}

async fn post(url: String, body: Value) -> Value {
    let request = node_http::client().post(url).json(&body).timeout(WITHIN);
    request.send().await.unwrap().json().await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_uses_the_other_copy_when_a_node_does_not_answer() {
    let Some(group) = Group::new().await else {
        return;
    };
    let peers = start_three(&group).await;
    let (preferred, _) = peers[0].node.route(&"account".into(), &[]).there.remove(0);
    let is_preferred = |peer: &Peer| peer.settings.node_address == preferred.address;
    let (hanging, others): (Vec<_>, Vec<_>) = peers.into_iter().partition(is_preferred);
    let urls: Vec<_> = others.into_iter().map(Peer::serve).collect();
    let check = async || {
        let query = json!({"view": "account", "limit": 200, "min_seq": 101});
        let answer = post(format!("{}/v1/query", urls[0]), query).await;
        assert_eq!(
            answer["rows"].as_array().map(Vec::len),
            Some(101),
            "{answer}"
        );
    };
    check().await;
    // Its port is closed now, as after a kill.
    drop(hanging);
    check().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn verification_includes_nodes_of_the_same_name() {
    let Some(group) = Group::new().await else {
        return;
    };
    let peers = start_three(&group).await;
    let urls: Vec<_> = peers.into_iter().map(Peer::serve).collect();
    let results = post(format!("{}/v1/verify/account", urls[0]), Value::Null).await;
    assert_eq!(results.as_array().map(Vec::len), Some(3), "{results}");
}
