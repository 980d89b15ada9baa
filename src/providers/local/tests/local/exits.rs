//! Ends that were not requested: their reports, and port conflicts. Tests for all backends are in `deployer-contract`.

use std::net::TcpListener;

use deployer_contract::{command, http, node, permit};
use trellis_bootstrap::Transport;
use trellis_domain::Operation;

use crate::support::{self, TESTBED, TestCluster, is_alive};

#[tokio::test]
async fn children_of_a_crashed_node_are_ended_before_the_report() {
    let cluster = TestCluster::new().await;
    cluster.sh(
        "NODE_1",
        "sleep 621 & echo $! > data/child; setsid sh -c 'echo $$ > data/stray; exec sleep 622' & \
         while [ ! -s data/stray ]; do sleep 0.01; done; exit 1",
    )
    .await;
    cluster.control.exited(&node("NODE_1")).await;
    for file in ["child", "stray"] {
        let pid = cluster.file("NODE_1", file).await;
        assert!(!is_alive(&pid), "the {file} still exists");
    }
    cluster.control.teardown().await.unwrap();
}

#[tokio::test]
async fn a_program_that_goes_to_the_background_is_ended_and_named() {
    let cluster = TestCluster::new().await;
    let script = "setsid env -i /bin/sh -c 'echo $$ > data/daemon; exec sleep 623' & \
         while [ ! -s data/daemon ]; do sleep 0.01; done";
    cluster.sh("NODE_1", script).await;
    let status = cluster.control.exited(&node("NODE_1")).await.status;
    let daemon = cluster.file("NODE_1", "daemon").await;
    assert!(!is_alive(&daemon));
    let named = format!("exit code 0; it left process {daemon} ");
    assert!(status.starts_with(&named), "{status}");
    assert!(status.ends_with("must stay in the foreground"), "{status}");
    cluster.control.teardown().await.unwrap();
}

#[tokio::test]
async fn a_server_that_cannot_share_the_reservation_is_told_why() {
    let cluster = TestCluster::new().await;
    let name = node("NODE_1");
    let placement = cluster.control.place(&name, &[http()]).await.unwrap();
    let address = placement.ports[&http().endpoint].listen.to_string();
    let bind = command(TESTBED, &["bind-without-reuse", &address]);
    cluster.control.launch(&name, &bind).await.unwrap();
    let report = cluster.control.exited(&name).await;
    assert!(report.status.contains("SO_REUSEADDR"), "{report}");
    assert_eq!(report.taken_port, None);
    cluster.control.teardown().await.unwrap();
}

#[tokio::test]
async fn only_a_listener_outside_of_the_node_is_foreign() {
    let cluster = TestCluster::new().await;
    let [wrapped, idle] = ["NODE_1", "NODE_2"].map(node);
    let placement = cluster.control.place(&wrapped, &[http()]).await.unwrap();
    let address = placement.ports[&http().endpoint].listen;
    let script = format!("setsid env -i '{TESTBED}' serve {address} & wait");
    let script = support::sh(&script);
    cluster.control.launch(&wrapped, &script).await.unwrap();
    let connect = || std::net::TcpStream::connect(address).ok();
    deployer_contract::until("the node to listen", connect).await;
    assert_eq!(cluster.control.foreign_listener(&wrapped).await, None);

    let placement = cluster.sh("NODE_2", "exec sleep 624").await;
    assert_eq!(cluster.control.foreign_listener(&idle).await, None);
    let address = placement.ports[&http().endpoint].listen;
    let _other = TcpListener::bind(address).unwrap();
    let found = cluster.control.foreign_listener(&idle).await.unwrap();
    assert_eq!(found.port, address.port());
    let this = format!("process {} (", std::process::id());
    assert!(found.process.starts_with(&this), "{found:?}");
    cluster.control.teardown().await.unwrap();
}

#[tokio::test]
async fn a_port_conflict_is_detected_and_resolved() {
    let cluster = TestCluster::new().await;
    let name = node("NODE_1");
    let address = |placement: &trellis_bootstrap::Placement| {
        placement.ports[&http().endpoint].address.clone()
    };
    let first = address(&cluster.control.place(&name, &[http()]).await.unwrap());
    let thief = TcpListener::bind(first.to_string()).unwrap();
    let serve = |address: String| command(TESTBED, &["serve", &address]);
    cluster
        .control
        .launch(&name, &serve(first.to_string()))
        .await
        .unwrap();
    let report = cluster.control.exited(&name).await;
    assert_eq!(
        (report.status.as_str(), report.taken_port),
        ("exit code 1", Some(first.port))
    );
    let second = address(
        &cluster
            .control
            .replace_ports(&name, &[http()])
            .await
            .unwrap(),
    );
    assert_ne!(first, second);
    cluster
        .control
        .launch(&name, &serve(second.to_string()))
        .await
        .unwrap();
    deployer_contract::until("the node to listen", || {
        std::net::TcpStream::connect(second.to_string()).ok()
    })
    .await;
    drop(thief);
    cluster.control.teardown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_port_survives_many_restarts_while_other_processes_use_ports() {
    let cluster = TestCluster::new().await;
    let name = node("NODE_1");
    let udp = trellis_bootstrap::PortSpec {
        transport: Transport::Udp,
        ..trellis_bootstrap::PortSpec::tcp("p2p", "udp")
    };
    let placement = cluster.control.place(&name, &[http(), udp]).await.unwrap();
    let address = placement.ports[&http().endpoint].address.to_string();
    let is_over = std::sync::atomic::AtomicBool::new(false);
    let (order, port) = (
        std::sync::atomic::Ordering::Relaxed,
        placement.ports[&http().endpoint].address.port,
    );
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_over.load(order) {
                let other = TcpListener::bind("127.0.0.1:0").unwrap();
                assert_ne!(other.local_addr().unwrap().port(), port);
            }
        });
        let runtime = tokio::runtime::Handle::current();
        let restarts = async {
            cluster
                .control
                .launch(&name, &command(TESTBED, &["serve", &address]))
                .await
                .unwrap();
            for _ in 0..10 {
                deployer_contract::until("the node to listen", || {
                    std::net::TcpStream::connect(&address).ok()
                })
                .await;
                cluster
                    .control
                    .kill(&permit("NODE_1", Operation::Kill))
                    .await
                    .unwrap();
                cluster
                    .control
                    .start(&permit("NODE_1", Operation::Start))
                    .await
                    .unwrap();
            }
        };
        tokio::task::block_in_place(|| runtime.block_on(restarts));
        is_over.store(true, order);
    });
    cluster.control.teardown().await.unwrap();
}
