//! The tests of network faults for all backends.

#![expect(clippy::missing_panics_doc, reason = "they are tests")]

use std::time::{Duration, Instant};

use trellis_bootstrap::FaultSupport;
use trellis_domain::Operation;
use trellis_network::{Impairment, NamedPort, NetworkFault, NetworkState};

use crate::{Backend, SOON, TestCluster, TestNode, node, permit};

/// The backend with network faults; `None` where the machine denies them.
pub(crate) async fn with_faults(backend: Backend) -> Option<Backend> {
    let mut support = FaultSupport::default();
    support.add(Operation::DisturbNetwork);
    let deployer = backend.deployer.with_faults(&support).unwrap();
    let backend = Backend {
        deployer,
        ..backend
    };
    backend.is_available().await.then_some(backend)
}

/// A cluster with network faults and three nodes.
async fn cluster(backend: Backend) -> Option<(TestCluster, [TestNode; 3])> {
    let cluster = TestCluster::new(with_faults(backend).await?).await;
    let launch = |name| cluster.launch(name, &[], "obedient");
    let nodes = tokio::join!(launch("NODE_1"), launch("NODE_2"), launch("NODE_3"));
    Some((cluster, nodes.into()))
}

async fn apply(cluster: &TestCluster, faults: impl IntoIterator<Item = NetworkFault>) {
    let (network, state) = (cluster.control.network(), NetworkState::from_iter(faults));
    network.unwrap().apply(&state).await.unwrap();
}

/// Waits until `from` gets an answer of `to`.
pub(crate) async fn assert_reaches(from: &TestNode, to: &TestNode) {
    let (request, deadline) = (format!("try {}", to.peer_address), Instant::now() + SOON);
    while from.ask(&request).await != "pong" {
        assert!(Instant::now() < deadline, "no answer to {request}");
    }
}

/// The packets must be lost, not refused.
async fn assert_cut(from: &TestNode, to: &TestNode) {
    let request = format!("try {}", to.peer_address);
    assert_eq!(from.ask(&request).await, "timed out");
}

/// The harness reaches the node all the time.
pub async fn an_isolation_holds_across_a_restart_until_it_is_healed(backend: Backend) {
    let Some((cluster, [one, two, three])) = cluster(backend).await else {
        return;
    };
    assert_reaches(&one, &two).await;
    apply(&cluster, [NetworkFault::Isolate(node("NODE_1"))]).await;
    assert_cut(&one, &two).await;
    assert_reaches(&two, &three).await;
    let kill = permit("NODE_1", Operation::Kill);
    cluster.control.kill(&kill).await.unwrap();
    let one = cluster.start("NODE_1", &one).await;
    assert_cut(&one, &three).await;
    assert_cut(&three, &one).await;
    let counters = cluster.control.network().unwrap().counters().await.unwrap();
    let cut = |from, to| counters.link(&node(from), &node(to)).cut;
    assert!(
        cut("NODE_1", "NODE_2") > 0 && cut("NODE_1", "NODE_3") > 0,
        "{counters:?}"
    );
    assert!(
        cut("NODE_3", "NODE_1") > 0 && cut("NODE_2", "NODE_3") == 0,
        "{counters:?}"
    );
    apply(&cluster, []).await;
    assert_reaches(&one, &two).await;
    assert_reaches(&three, &one).await;
    cluster.control.teardown().await.unwrap();
}

/// A cut of the answers is as good as one of the requests.
pub async fn a_delay_and_a_cut_apply_to_their_directions(backend: Backend) {
    let Some((cluster, [one, two, three])) = cluster(backend).await else {
        return;
    };
    assert_reaches(&one, &two).await;
    assert_reaches(&one, &three).await;
    let (delay, jitter) = (Duration::from_millis(100), Duration::ZERO);
    let slow = NetworkFault::Impair(node("NODE_2"), Impairment::Delay { delay, jitter });
    let (from, to) = (node("NODE_3"), node("NODE_1"));
    apply(&cluster, [slow, NetworkFault::Cut { from, to }]).await;
    let begun = Instant::now();
    assert_eq!(
        one.ask(&format!("ask {} ping", two.peer_address)).await,
        "pong"
    );
    // The handshake and the request are a round trip each.
    assert!(begun.elapsed() >= 4 * delay, "{:?}", begun.elapsed());
    assert_cut(&one, &three).await;
    let counters = cluster.control.network().unwrap().counters().await.unwrap();
    let cut = |from, to| counters.link(&node(from), &node(to)).cut;
    assert!(
        cut("NODE_3", "NODE_1") > 0 && cut("NODE_1", "NODE_3") == 0,
        "{counters:?}"
    );
    cluster.control.teardown().await.unwrap();
}

/// Only the port of the second node has the name of the fault.
pub async fn a_fault_on_one_port_spares_the_others(backend: Backend) {
    let Some((cluster, [one, two, _])) = cluster(backend).await else {
        return;
    };
    assert_reaches(&one, &two).await;
    let network = cluster.control.network().unwrap();
    let fault = NetworkFault::Isolate(node("NODE_1")).on_port("p2p".parse().ok());
    apply(&cluster, [fault.clone()]).await;
    let port = NamedPort::new("p2p".parse().unwrap(), two.peer_address.port, false);
    network
        .name_ports(&node("NODE_2"), vec![port])
        .await
        .unwrap();
    assert_cut(&one, &two).await;
    assert_reaches(&two, &one).await;
    let counters = network.counters().await.unwrap();
    let credited = NetworkState::default().counters_of(&fault, &counters);
    assert!(credited.cut > 0, "{counters:?}");
    cluster.control.teardown().await.unwrap();
}

/// QUIC sends batches. In containers, only the packets of a disturbed link pass the router.
pub async fn batches_of_datagrams_cross_a_healthy_and_a_disturbed_link(backend: Backend) {
    let Some((cluster, [one, two, _])) = cluster(backend).await else {
        return;
    };
    assert_reaches(&one, &two).await;
    let request = format!("receive-batches {}", two.peer_address);
    assert_eq!(one.ask(&request).await, "50 datagrams");
    let (delay, jitter) = (Duration::from_millis(1), Duration::ZERO);
    let slow = NetworkFault::Impair(node("NODE_2"), Impairment::Delay { delay, jitter });
    apply(&cluster, [slow]).await;
    assert_eq!(one.ask(&request).await, "50 datagrams");
    let counters = cluster.control.network().unwrap().counters().await.unwrap();
    let delayed = counters.link(&node("NODE_2"), &node("NODE_1")).delayed;
    assert!(delayed > 0, "{counters:?}");
    cluster.control.teardown().await.unwrap();
}
