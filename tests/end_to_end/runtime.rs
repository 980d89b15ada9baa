//! A running cluster with real processes: operations, refusals, and nodes that end by themselves.

use std::{
    collections::BTreeMap,
    net::TcpListener,
    path::Path,
    sync::{Arc, Mutex},
    time::Duration,
};

use test_support::{
    sleeper::Sleeper,
    test_folder::{TestFolder, node},
    trellis_command::{is_alive, signal},
};
use trellis_bootstrap::{
    Application, ArtifactFile, DynError, NodePlan, PeerPlan, Probe, SelfDescription,
    delegate_application, in_one_line,
};
use trellis_domain::{NodeHandle, NodeName, NodeState, Operation, Refusal};
use trellis_report::{Attempt, ClusterEvent, Event, EventLog, History};
use trellis_runtime::{Cluster, Journal, OperationError};

async fn cluster(test_folder: &TestFolder, app: &Sleeper, names: &[&str]) -> Cluster {
    let nodes = names.iter().map(|name| node(name, &[])).collect();
    let request = test_folder.request(app.clone(), nodes);
    Cluster::boot(request, Journal::default())
        .await
        .expect("the cluster comes up")
}

fn name(text: &str) -> NodeName {
    text.parse().unwrap()
}

/// Whether a file `file` below `folder` contains `text`.
fn contains(folder: &Path, file: &str, text: &str) -> bool {
    std::fs::read_dir(folder).unwrap().any(|entry| {
        let path = entry.unwrap().path();
        if path.is_dir() {
            return contains(&path, file, text);
        }
        path.ends_with(file) && std::fs::read_to_string(&path).unwrap().contains(text)
    })
}

fn state(cluster: &Cluster, node: &str) -> NodeState {
    cluster.node(&name(node)).unwrap().state.clone()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_keeps_its_address_in_all_states() {
    let test_folder = TestFolder::new("states");
    let cluster = cluster(&test_folder, &Sleeper::default(), &["A", "B"]).await;
    let a = name("A");
    let before = cluster.node(&a).unwrap();

    cluster.pause(&a).await.unwrap();
    assert_eq!(state(&cluster, "A"), NodeState::Paused);
    assert_eq!(cluster.running().len(), 1);
    cluster.resume(&a).await.unwrap();
    assert_eq!(state(&cluster, "A"), NodeState::Running);
    cluster.stop(&a).await.unwrap();
    assert_eq!(state(&cluster, "A"), NodeState::Stopped);
    cluster.start(&a).await.unwrap();
    cluster.kill(&a).await.unwrap();
    let after = cluster.restart(&a).await.unwrap();

    assert_eq!(after.state, NodeState::Running);
    assert_eq!(after.incarnation, before.incarnation + 2);
    assert_eq!(after.endpoints, before.endpoints);
    assert_ne!(after.instance, before.instance);
    cluster.release().await.unwrap();
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refusals_name_node_operation_and_requirement() {
    let test_folder = TestFolder::new("refusals");
    let cluster = cluster(&test_folder, &Sleeper::default(), &["A"]).await;
    let a = name("A");

    let unknown = cluster.stop(&name("Z")).await.unwrap_err();
    assert_eq!(
        unknown.to_string(),
        r#"there is no node "Z"; known nodes: A"#
    );
    let resumed = cluster.resume(&a).await.unwrap_err();
    std::assert_matches!(&resumed,
            OperationError::Refused(Refusal::WrongState { node, operation: Operation::Resume, .. })
                if *node == a,
        "{resumed}");
    let isolation = trellis::network::NetworkFault::Isolate(a);
    let disturbed = trellis_runtime::Fault::inject(&isolation, &cluster).await;
    std::assert_matches!(disturbed, Err(OperationError::NoNetwork));
    cluster.release().await.unwrap();
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_exited_node_is_detected_and_can_be_started_again() {
    let test_folder = TestFolder::new("exits");
    let cluster = cluster(&test_folder, &Sleeper::default(), &["A"]).await;
    let a = name("A");
    for round in 1..=2 {
        let pid = cluster
            .node(&a)
            .unwrap()
            .instance
            .clone()
            .unwrap()
            .replace("pid ", "");
        signal(&pid, "KILL");
        let mut changes = cluster.inventory().watch();
        let exited =
            changes.wait_for(|nodes| matches!(nodes.node(&a).unwrap().state, NodeState::Exited(_)));
        tokio::time::timeout(Duration::from_secs(10), exited)
            .await
            .expect("the exit is noticed")
            .unwrap();
        let started = cluster.start(&a).await.unwrap();
        assert_eq!(
            (started.incarnation, &started.state),
            (1 + round, &NodeState::Running)
        );
    }
    let journal = cluster.journal().entries();
    assert!(
        journal
            .iter()
            .any(|entry| entry.to_string().contains("ended by itself")),
        "{journal:?}"
    );
    cluster.release().await.unwrap();
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_late_exit_is_an_incident_and_a_stop_is_not() {
    let test_folder = TestFolder::new("late-exit");
    let cluster = cluster(&test_folder, &Sleeper::default(), &["A", "B", "C"]).await;
    cluster.kill(&name("B")).await.unwrap();
    let instance = cluster.node(&name("A")).unwrap().instance.clone().unwrap();
    let pid = instance.replace("pid ", "");
    signal(&pid, "KILL");
    while is_alive(&pid) {
        std::thread::yield_now();
    }
    cluster.halt().await;
    let incidents = cluster.journal().incidents();
    let [ClusterEvent::NodeEnded { node, status, .. }] = incidents.as_slice() else {
        panic!("{incidents:?}");
    };
    assert_eq!(*node, name("A"));
    assert_eq!(status, "killed by signal 9 (SIGKILL)");
    cluster.release().await.unwrap();
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_history_of_a_run_contains_node_states() {
    let test_folder = TestFolder::new("history");
    let folder = tempfile::tempdir().unwrap();
    let log = EventLog::create(folder.path()).unwrap();
    let attempt = Attempt {
        scenario: "a.feature:1".to_owned(),
        attempt: 1,
    };
    log.record(Some(&attempt), Event::AttemptStarted);
    let request = test_folder.request(Sleeper::default(), vec![node("A", &[])]);
    let cluster = Cluster::boot(request, Journal::new(log, attempt))
        .await
        .unwrap();
    cluster.kill(&name("A")).await.unwrap();
    cluster.start(&name("A")).await.unwrap();
    cluster.kill(&name("A")).await.unwrap();
    cluster.halt().await;
    let history = History::read(folder.path()).unwrap();
    let states = &history.attempts[0].facts["node"]["A"];
    let states: Vec<&str> = states
        .iter()
        .filter_map(|span| span.value["state"].as_str())
        .filter(|state| *state != "starting")
        .collect();
    assert_eq!(states, ["running", "stopped", "running", "stopped"]);
    cluster.release().await.unwrap();
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_joining_node_gets_its_peers() {
    let test_folder = TestFolder::new("joins-running");
    let app = Sleeper::default();
    let cluster = cluster(&test_folder, &app, &["A"]).await;
    let ready = cluster.spec().ready_within;
    let joined = cluster.join(&node("B", &[]), ready).await.unwrap();
    assert_eq!(joined.state, NodeState::Running);
    let again = cluster.join(&node("B", &[]), ready).await.unwrap_err();
    assert!(again.to_string().contains("the backend"), "{again}");
    assert_eq!(cluster.running().len(), 2);
    assert_eq!(
        cluster.tasks().names(),
        ["logs", "node states", "monitor of A", "monitor of B"],
        "a second join must not watch the node twice"
    );

    app.never_ready("C");
    let error = cluster
        .join(&node("C", &[]), Duration::from_millis(300))
        .await
        .unwrap_err();
    assert!(
        error
            .to_string()
            .contains("C: not ready; last seen: not initialised"),
        "{error}"
    );
    cluster.release().await.unwrap();
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_operation_on_several_nodes_reports_every_failure() {
    let test_folder = TestFolder::new("several");
    let cluster = cluster(&test_folder, &Sleeper::default(), &["A", "B", "C"]).await;
    cluster.stop(&name("A")).await.unwrap();
    cluster.stop(&name("C")).await.unwrap();
    let all = [name("A"), name("B"), name("C")];
    let error = cluster
        .on_all(
            &all,
            |cluster, node| async move { cluster.stop(&node).await },
        )
        .await
        .unwrap_err();
    let text = error.to_string();
    assert!(
        text.starts_with("2 nodes failed:") && text.contains("stop A") && text.contains("stop C"),
        "{text}"
    );
    assert_eq!(state(&cluster, "B"), NodeState::Stopped);
    cluster.release().await.unwrap();
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn data_can_be_saved_and_restored_only_on_a_stopped_node() {
    let test_folder = TestFolder::new("data");
    let cluster = cluster(&test_folder, &Sleeper::default(), &["A"]).await;
    let a = name("A");
    assert!(cluster.data_copies().save_data(&a, "early").await.is_err());
    cluster.stop(&a).await.unwrap();
    cluster.data_copies().save_data(&a, "early").await.unwrap();
    let unknown = cluster
        .data_copies()
        .restore_data(&a, "late", &a)
        .await
        .unwrap_err();
    let reason = std::error::Error::source(&unknown).map_or_default(ToString::to_string);
    assert!(
        reason.contains("late") && reason.contains("early"),
        "{unknown}: {reason}"
    );
    cluster
        .data_copies()
        .restore_data(&a, "early", &a)
        .await
        .unwrap();
    cluster.release().await.unwrap();
    cluster
        .release()
        .await
        .expect("releasing twice is no error");
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invalid_override_leaves_the_node_running() {
    let test_folder = TestFolder::new("patch");
    let cluster = cluster(&test_folder, &Sleeper::default(), &["A"]).await;
    let a = name("A");
    let before = cluster.node(&a).unwrap();
    let bad = [("pears".to_owned(), "[]".to_owned())].into();
    assert!(cluster.restart_with(&a, &bad).await.is_err());
    assert_eq!(cluster.node(&a).unwrap(), before);
    let good = [("peers".to_owned(), "[X]".to_owned())].into();
    assert_eq!(
        cluster.restart_with(&a, &good).await.unwrap().incarnation,
        2
    );
    let kept = tempfile::tempdir().unwrap();
    cluster.collect(kept.path()).await;
    assert!(
        contains(kept.path(), "sleeper.yaml", "X"),
        "the override is in the node's configuration"
    );
    cluster.release().await.unwrap();
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_process_on_the_port_of_a_stopped_node_does_not_pass_as_the_node() {
    let test_folder = TestFolder::new("impostor");
    let cluster = cluster(&test_folder, &Sleeper::default(), &["A"]).await;
    let a = name("A");
    cluster.stop(&a).await.unwrap();
    let stopped = cluster.node(&a).unwrap();
    let address = stopped.endpoints.first().unwrap().address();
    let _other = TcpListener::bind(address.to_string()).unwrap();

    let error = in_one_line(&cluster.start(&a).await.unwrap_err());
    let (port, pid) = (address.port(), std::process::id());
    let expected = format!("port {port} of A is taken by process {pid} (");
    assert!(error.contains(&expected), "{error}");
    assert_ne!(state(&cluster, "A"), NodeState::Running);
    cluster.release().await.unwrap();
    test_folder.assert_clean();
}

/// Listens on the first port that each node gets. The nodes keep running, and their probes succeed.
#[derive(Default)]
struct PortTaker {
    app: Sleeper,
    taken: Arc<Mutex<BTreeMap<NodeName, TcpListener>>>,
}

#[trellis_macros::async_trait]
impl Application for PortTaker {
    delegate_application!(app: name, capabilities, ports, command, config_artifact);

    fn artifacts(&self, node: &NodePlan, _: &[PeerPlan]) -> Result<Vec<ArtifactFile>, DynError> {
        let listen = node.ports.values().next().unwrap().listen;
        let mut taken = self.taken.lock().unwrap();
        let first = taken.entry(node.name.clone());
        first.or_insert_with(|| TcpListener::bind(listen).unwrap());
        Ok(Vec::new())
    }

    async fn probe(&self, node: &NodeHandle) -> Result<Probe, DynError> {
        self.app.probe(node).await
    }

    async fn identify(&self, node: &NodeHandle) -> Result<SelfDescription, DynError> {
        self.app.identify(node).await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_node_gets_other_ports_if_another_process_answers_for_it() {
    let test_folder = TestFolder::new("taken");
    let app = PortTaker::default();
    let taken = app.taken.clone();
    let request = test_folder.request(app, vec![node("A", &[])]);
    let cluster = Cluster::boot(request, Journal::default()).await.unwrap();
    let ready = Duration::from_secs(20);
    cluster.join(&node("B", &[]), ready).await.unwrap();

    assert_eq!(cluster.running().len(), 2);
    for node in cluster.running() {
        let foreign = taken.lock().unwrap()[node.name()].local_addr().unwrap();
        let own = node.endpoints.first().unwrap().address();
        assert_ne!(own.port(), foreign.port(), "{node}");
    }
    cluster.release().await.unwrap();
    test_folder.assert_clean();
}
