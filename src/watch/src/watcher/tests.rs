//! Waits and guards on a node that changes its answers.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicUsize, Ordering},
};

use futures::{
    FutureExt as _,
    future::{BoxFuture, join_all},
};
use parking_lot::Mutex;
use reqwest::{StatusCode, header::HeaderMap};
use tokio::{task::JoinHandle, time::sleep};
use trellis_domain::{Endpoint, NodeInventory, NodeName, NodeSighting, NodeState, Origin};
use trellis_requests::Request;

use super::*;
use crate::claim::tests::name;

const MINUTE: Duration = Duration::from_mins(1);
/// In place of a status: no answer.
const SILENT: u16 = 0;
/// In place of a status: 200 after one and a half seconds.
const SLOW: u16 = 1;

/// Simulated nodes, and their request counters.
struct Nodes {
    inventory: SharedInventory,
    requests: Arc<[AtomicUsize]>,
    app: FileApp,
    watcher: Watcher,
}

impl Nodes {
    /// Each node answers its request number `n` with `status(n)`.
    fn serve(statuses: &[fn(usize) -> u16]) -> Self {
        let mut inventory = NodeInventory::default();
        for node in 0..statuses.len() {
            let url = format!("http://127.0.0.1:{}", node + 1);
            let listed_in = "test".to_owned();
            let mut sighting = NodeSighting::new(name(node), Origin::External { listed_in });
            let endpoint = Endpoint::new("http".parse().unwrap(), &url).unwrap();
            sighting.endpoints.insert(endpoint);
            inventory.merge([sighting]).unwrap();
            inventory
                .set_state(&name(node), NodeState::Running)
                .unwrap();
        }
        let inventory = SharedInventory::new(inventory);
        let requests: Arc<[_]> = statuses.iter().map(|_| AtomicUsize::new(0)).collect();
        let app = app(statuses, Arc::clone(&requests));
        Self {
            watcher: Watcher::new(
                app.clone(),
                inventory.clone(),
                Arc::new(TestHost::default()),
            ),
            app,
            inventory,
            requests,
        }
    }

    fn requests(&self, node: usize) -> usize {
        self.requests[node].load(Ordering::Relaxed)
    }

    fn set_state(&self, node: usize, state: NodeState) {
        let set = |nodes: &mut NodeInventory| nodes.set_state(&name(node), state);
        self.inventory.update(set).unwrap();
    }
}

/// An application whose nodes, which have their numbers as ports, respond without sockets.
fn app(statuses: &[fn(usize) -> u16], requests: Arc<[AtomicUsize]>) -> FileApp {
    let statuses = statuses.to_vec();
    let transport = move |request: &reqwest::Request| {
        let node = usize::from(request.url().port().unwrap()) - 1;
        let status = statuses[node](requests[node].fetch_add(1, Ordering::Relaxed) + 1);
        let (delay, status) = match status {
            SILENT => (Duration::from_hours(1), 200),
            SLOW => (Duration::from_millis(1_500), 200),
            status => (Duration::from_millis(1), status),
        };
        let response = (
            StatusCode::from_u16(status).unwrap(),
            HeaderMap::new(),
            Vec::new(),
        );
        sleep(delay).map(|()| Ok(response)).boxed()
    };
    FileApp::without_file("app".parse().unwrap()).with_transport(Arc::new(transport))
}

/// `nodes` answer with status 200.
fn answer(nodes: &str) -> Claim {
    let request = Request::parse("GET /").unwrap();
    let variables = trellis_requests::template::Variables::new();
    Claim::answers(nodes.parse().unwrap(), request, variables, Some(200), 1)
}

#[tokio::test(start_paused = true)]
async fn requests_do_not_grow_with_the_number_of_waits() {
    for count in [1, 100] {
        let nodes = Nodes::serve(&[|_| 503]);
        let begun = Instant::now();
        let waits = (0..count).map(|_| async {
            let (mut claim, within) = (answer("every node"), 2 * POLL_EVERY);
            nodes
                .watcher
                .prove_within(&mut claim, within)
                .await
                .unwrap_err();
        });
        join_all(waits).await;
        // One at the start, one for the waits that began during it, and one in each interval.
        let intervals = begun.elapsed().as_millis() / POLL_EVERY.as_millis();
        let requests = nodes.requests(0) as u128;
        assert!(requests <= 2 + intervals, "{requests} for {count} waits");
    }
}

#[tokio::test(start_paused = true)]
async fn one_false_poll_is_a_breach() {
    let nodes = Nodes::serve(&[|number| if number == 3 { 503 } else { 200 }]);
    let mut guard = nodes.watcher.guard(answer("every node"), SILENCE_MAX);
    let breach = guard.hold(MINUTE, false).await.unwrap_err().to_string();
    assert!(
        breach.contains("every node to answer GET / with 200"),
        "{breach}"
    );
    assert!(breach.contains("GET / is 503"), "{breach}");
    assert_eq!(guard.breached().await.to_string(), breach);
    let mut later = nodes.watcher.guard(answer("every node"), SILENCE_MAX);
    later.hold(Duration::ZERO, true).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_node_that_hangs_does_not_delay_the_others() {
    let nodes = Nodes::serve(&[|_| SILENT, |number| if number < 3 { 503 } else { 200 }]);
    let mut claim = answer("at least 1 node");
    let proof = nodes
        .watcher
        .prove_within(&mut claim, MINUTE)
        .await
        .unwrap();
    assert_eq!((nodes.requests(0), proof.evidence.samples()), (1, 3));
    let left_out: Vec<_> = proof.evidence.left_out().collect();
    assert_eq!(left_out, [("NODE_1", "no usable answer")]);
}

#[tokio::test(start_paused = true)]
async fn a_claim_about_one_node_asks_no_other() {
    let nodes = Nodes::serve(&[|_| 200, |_| 200]);
    let proof = nodes.watcher.prove(&mut answer("NODE_2")).await.unwrap();
    assert_eq!((nodes.requests(0), nodes.requests(1)), (0, 1));
    assert_eq!(proof.evidence.left_out().count(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_wait_does_not_combine_answers_of_different_times() {
    let first_only = |number| if number == 1 { 200 } else { 503 };
    let nodes = Nodes::serve(&[first_only, |_| 200]);
    let unmet = nodes.watcher.prove(&mut answer("every node")).await;
    let unmet = unmet.unwrap_err().to_string();
    assert!(unmet.contains("NODE_1: GET / is 503"), "{unmet}");
}

#[tokio::test(start_paused = true)]
async fn a_result_from_before_the_deadline_may_be_confirmed_after_it() {
    let slow_to_confirm = |number| if number > 1 { SLOW } else { 200 };
    let nodes = Nodes::serve(&[slow_to_confirm, |_| 200]);
    let (mut claim, within) = (answer("every node"), Duration::from_secs(1));
    let proof = nodes.watcher.prove_within(&mut claim, within).await;
    assert!(proof.unwrap().evidence.duration() > within);
}

#[tokio::test(start_paused = true)]
async fn stopped_nodes_are_left_out_and_unreachable_ones_count() {
    let nodes = Nodes::serve(&[|_| 200, |_| 503]);
    nodes.set_state(1, NodeState::Stopped);
    let proof = nodes
        .watcher
        .prove(&mut answer("every node"))
        .await
        .unwrap();
    let left_out: Vec<_> = proof.evidence.left_out().collect();
    assert_eq!(
        (left_out, nodes.requests(1)),
        (vec![("NODE_2", "stopped")], 0)
    );
    nodes.set_state(1, NodeState::Unreachable);
    nodes
        .watcher
        .prove(&mut answer("every node"))
        .await
        .unwrap_err();
    nodes.set_state(0, NodeState::Stopped);
    nodes.set_state(1, NodeState::Paused);
    let unmet = nodes
        .watcher
        .prove(&mut answer("no node"))
        .await
        .unwrap_err();
    assert!(unmet.to_string().starts_with("no node to ask"), "{unmet}");
    let mut guard = nodes.watcher.guard(answer("no node"), SILENCE_MAX);
    guard.hold(Duration::ZERO, false).await.unwrap();
    guard.hold(Duration::ZERO, true).await.unwrap_err();
}

/// Keeps the tasks of a watcher, and excuses the nodes that a test names.
#[derive(Default)]
struct TestHost {
    tasks: Mutex<Vec<JoinHandle<()>>>,
    excuses: Mutex<BTreeMap<NodeName, String>>,
}

impl WatchHost for TestHost {
    fn spawn(&self, _: String, task: BoxFuture<'static, ()>) {
        self.tasks.lock().push(tokio::spawn(task));
    }

    fn excuses(&self) -> BTreeMap<NodeName, String> {
        self.excuses.lock().clone()
    }

    fn keep_trace(&self, _: String, _: NodeName, _: Vec<crate::Change>) {}
}

#[tokio::test(start_paused = true)]
async fn a_fault_excuses_its_node_only_and_only_while_it_lasts() {
    for is_other_silent in [false, true] {
        let other: fn(usize) -> u16 = if is_other_silent { |_| SILENT } else { |_| 200 };
        let nodes = Nodes::serve(&[|_| SILENT, other]);
        let host = Arc::new(TestHost::default());
        *host.excuses.lock() = [(name(0), "full disk".to_owned())].into();
        let watcher = Watcher::new(nodes.app, nodes.inventory, Arc::clone(&host) as _);
        let limit = Duration::from_secs(1);
        let mut guard = watcher.guard(answer("every node"), limit);
        if !is_other_silent {
            guard.hold(limit + 2 * POLL_EVERY, false).await.unwrap();
            host.excuses.lock().clear();
        }
        let gap = guard.breached().await.to_string();
        let silent = name(usize::from(is_other_silent));
        assert!(gap.contains(&format!("answer from {silent}, and")), "{gap}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_guard_whose_host_has_ended_proves_nothing_and_reports_no_breach() {
    let (nodes, host) = (Nodes::serve(&[|_| 200]), Arc::new(TestHost::default()));
    let watcher = Watcher::new(nodes.app, nodes.inventory, Arc::clone(&host) as _);
    let mut guard = watcher.guard(answer("every node"), SILENCE_MAX);
    let tasks = std::mem::take(&mut *host.tasks.lock());
    assert_eq!(tasks.len(), 2, "a poller and the guard");
    for task in tasks {
        task.abort();
    }
    let ended = guard.prove(Duration::ZERO).await.unwrap_err().to_string();
    assert!(ended.contains("monitor has ended"), "{ended}");
    assert_eq!(guard.breached().now_or_never(), None);
}

#[tokio::test(start_paused = true)]
async fn polls_end_with_the_last_claim() {
    let nodes = Nodes::serve(&[|_| 200]);
    let claim = answer("every node");
    let readings = claim.readings().to_vec();
    let guard = nodes.watcher.guard(claim, SILENCE_MAX);
    let _ = guard.prove(Duration::ZERO).await.unwrap();
    assert!(nodes.watcher.describe(&readings).contains("GET / is 200"));
    drop(guard);
    sleep(POLL_EVERY).await;
    let before = nodes.requests(0);
    sleep(2 * POLL_EVERY).await;
    // A request that was on its way may arrive late.
    assert!(nodes.requests(0) <= before + 1);
    assert_eq!(nodes.watcher.describe(&readings), "nothing yet");
}
