//! A configured port range that is too narrow.
//!
//! In its own test program, because children of other tests would hold copies of its sockets for a moment (see `ports`).

mod support;

use deployer_contract::{http, node};
use support::TestCluster;
use trellis_bootstrap::PortSpec;
use trellis_local::LocalConfig;

#[tokio::test]
async fn an_exhausted_range_is_an_error_and_the_node_can_be_placed_later() {
    let config = LocalConfig {
        ports: Some(23_230..=23_231),
        ..LocalConfig::default()
    };
    let cluster = TestCluster::with(config).await;
    let ports = |count: usize| -> Vec<PortSpec> {
        let named = |index| PortSpec {
            endpoint: format!("port-{index}").parse().unwrap(),
            ..http()
        };
        (0..count).map(named).collect()
    };
    let error = cluster
        .control
        .place(&node("NODE_1"), &ports(3))
        .await
        .unwrap_err();
    let text = error.to_string();
    assert!(
        text.starts_with("cannot reserve a port-2 port for NODE_1: none of 23230-23231 is free"),
        "{text}"
    );
    cluster
        .control
        .place(&node("NODE_1"), &ports(2))
        .await
        .unwrap();
    cluster.control.teardown().await.unwrap();
    assert!(
        std::net::TcpListener::bind("127.0.0.1:23230").is_ok(),
        "the port was released"
    );
}
