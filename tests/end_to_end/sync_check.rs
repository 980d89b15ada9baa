//! `trellis sync-check` with real nodes: its output and exit codes.

mod credentials;
mod interfaces;
mod properties;
mod twins;

use std::{
    io::{BufRead as _, BufReader, Read as _},
    process::{Child, Command, Stdio},
    sync::atomic::{AtomicU16, Ordering},
    time::{Duration, Instant},
};

use devchain::DevchainClient;
use serde_json::Value;
use test_support::{
    machine::is_selected,
    test_folder::{TestFolder, node},
    trellis_command::Printed,
};
use tokio::time::timeout;
use trellis_bootstrap::in_one_line;
use trellis_domain::NodeHandle;
use trellis_runtime::{Cluster, Journal};

fn command(local: &[String], public: &[String], more: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_trellis-command"));
    command.arg("sync-check").arg("--local").args(local);
    command.arg("--public").args(public).args(more);
    command.stdin(Stdio::null());
    command
}

async fn check(local: &[String], public: &[String], more: &[&str]) -> Printed {
    let mut command = command(local, public, more);
    let ran = tokio::task::spawn_blocking(move || command.output());
    ran.await.unwrap().expect("the command runs").into()
}

/// The first report that `is_wanted`. A short time limit would depend on the speed of the machine.
async fn report_that(local: &[String], public: &[String], is_wanted: fn(&Value) -> bool) -> Value {
    let mut command = command(local, public, &["--json", "--within", "2m"]);
    let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
    let found = tokio::task::spawn_blocking(move || {
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let mut reports = lines.map(|it| serde_json::from_str::<Value>(&it.unwrap()).unwrap());
        let found = reports.find(|it| is_wanted(it) || it["done"] == true);
        child.kill().and_then(|()| child.wait()).unwrap();
        found
    });
    let found = found.await.unwrap().expect("the check reports");
    assert!(is_wanted(&found), "{found}");
    found
}

/// The lines of JSON, with the last one separate.
fn json_lines(printed: &Printed) -> (Vec<Value>, Value) {
    let line = |line: &str| serde_json::from_str(line).expect("each line is JSON");
    let mut lines: Vec<Value> = printed.out.lines().map(line).collect();
    let last = lines.pop().expect("there is a last line");
    (lines, last)
}

/// The deadline for changes of the network.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A devchain network. The command gets only its addresses.
struct Network {
    cluster: Cluster,
    test_folder: TestFolder,
}

async fn network(nodes: usize) -> Network {
    static NETWORKS: AtomicU16 = AtomicU16::new(0);
    let number = NETWORKS.fetch_add(1, Ordering::Relaxed);
    let app =
        trellis::systems::devchain::application("devchain", env!("CARGO_BIN_EXE_devchain-node"))
            .with_value("leaders", nodes)
            .with_value("security_parameter", 200);
    let test_folder = TestFolder::new(&format!("sync-check-{number}"));
    let names: Vec<String> = (1..=nodes).map(|number| format!("NODE_{number}")).collect();
    let nodes = names.iter().map(|name| node(name, &[])).collect();
    let mut request = test_folder.request(app, nodes);
    request.spec.ready_within = TIMEOUT;
    request.cluster.network = format!("network-{number}");
    let cluster = Cluster::boot(request, Journal::default()).await;
    let cluster = cluster.unwrap_or_else(|error| panic!("{}", in_one_line(&error)));
    let network = Network {
        cluster,
        test_folder,
    };
    // A node without blocks would be close enough to count as synced.
    network.reaches(5).await;
    network
}

impl Network {
    fn node(&self, index: usize) -> NodeHandle {
        let name = format!("NODE_{}", index + 1).parse().unwrap();
        self.cluster.node(&name).unwrap()
    }

    fn len(&self) -> usize {
        self.cluster.running().len()
    }

    fn url(&self, index: usize) -> String {
        let node = self.node(index);
        let url = node.endpoint("http").unwrap().url().expose();
        url.as_str().trim_end_matches('/').to_owned()
    }

    fn client(&self, index: usize) -> DevchainClient {
        DevchainClient::new(self.url(index))
    }

    async fn height(&self, index: usize) -> u64 {
        self.client(index).height().await.unwrap()
    }

    async fn reaches(&self, height: u64) {
        self.reaches_of(0..self.len(), height).await;
    }

    /// Waits until the nodes in `which` have reached `height`.
    async fn reaches_of(&self, which: impl IntoIterator<Item = usize>, height: u64) {
        for index in which {
            let reached = async {
                while self.height(index).await < height {
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
            };
            let reached = timeout(TIMEOUT, reached).await;
            reached.unwrap_or_else(|_| panic!("node {index} did not get to height {height}"));
        }
    }

    /// Stops all nodes and checks that nothing is left.
    async fn end(self) {
        self.cluster.release().await.unwrap();
        self.test_folder.assert_clean();
    }
}

fn urls(network: &Network, which: impl IntoIterator<Item = usize>) -> Vec<String> {
    which.into_iter().map(|index| network.url(index)).collect()
}

/// An address without a server.
fn unused_url(number: u8) -> String {
    format!("http://127.0.255.{number}:9")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_follows_the_peers_is_synced() {
    let network = network(4).await;
    let (local, public) = (urls(&network, [3]), urls(&network, 0..3));

    let printed = check(&local, &public, &["--json", "--within", "30s"]).await;
    let (checks, last) = json_lines(&printed);
    assert_eq!(printed.code, Some(0), "{printed:?}");
    assert_eq!(printed.err, "");
    assert!(
        checks
            .iter()
            .zip(1..)
            .all(|(line, number)| line["look"] == number),
        "{printed:?}"
    );
    assert_eq!(last["done"], true);
    assert_eq!(
        (&last["verdict"], &last["exit_code"]),
        (&"synced".into(), &0.into())
    );
    assert_eq!(last["looks"], checks.len());
    assert_eq!(last["peers"].as_array().map(Vec::len), Some(3));
    assert!(last["target"]["height"].as_u64() > Some(0), "{last}");

    // Text output, and an explicit interface.
    let printed = check(&local, &public, &["--wire", "logos", "--within", "30s"]).await;
    assert_eq!(printed.code, Some(0), "{printed:?}");
    assert!(
        printed.out.contains("all nodes follow the chain of"),
        "{printed:?}"
    );

    // All nodes of a running cluster.
    let listing = tempfile::NamedTempFile::new().unwrap();
    let text = format!("nodes:\n- {{ name: THEIRS, url: '{}' }}\n", local[0]);
    std::fs::write(&listing, text).unwrap();
    let cluster = format!("static:{}", listing.path().display());
    let printed = check(&[cluster], &public, &["--within", "30s"]).await;
    assert_eq!(printed.code, Some(0), "{printed:?}");
    network.end().await;
}

#[tokio::test]
async fn a_local_cluster_without_nodes_is_an_error() {
    let listing = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&listing, "nodes: []\n").unwrap();
    let empty = format!("static:{}", listing.path().display());
    let peers = [unused_url(1), unused_url(2)];
    let printed = check(&[empty, unused_url(3)], &peers, &["--within", "1s"]).await;
    printed.assert(2, &["has no nodes"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_of_another_network_fails_at_once_and_such_a_peer_does_not_count() {
    let (main, other) = (network(3).await, network(1).await);

    let begun = Instant::now();
    let public = urls(&main, 0..3);
    let printed = check(&urls(&other, [0]), &public, &["--json", "--within", "2m"]).await;
    let (_, last) = json_lines(&printed);
    assert_eq!(printed.code, Some(4), "{printed:?}");
    assert_eq!(last["verdict"], "other_network");
    assert_ne!(
        last["other_network"]["its"],
        last["other_network"]["theirs"]
    );
    assert!(printed.err.contains("is on another network"), "{printed:?}");
    assert!(begun.elapsed() < Duration::from_mins(1), "not at once");

    // One of three peers is invalid; the other two are still a majority.
    let public = [urls(&main, [0, 1]), urls(&other, [0])].concat();
    let printed = check(&urls(&main, [2]), &public, &["--json", "--within", "30s"]).await;
    let (_, last) = json_lines(&printed);
    assert_eq!(printed.code, Some(0), "{printed:?}");
    assert_eq!(last["peers"][2]["state"], "lying");
    // Keys differ between clusters.
    assert!(!printed.out.contains("the same node"), "{printed:?}");
    main.end().await;
    other.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn too_few_peers_are_no_target() {
    let network = network(2).await;
    let public = [urls(&network, [0]), vec![unused_url(1), unused_url(2)]].concat();

    let local = urls(&network, [1]);
    let report = report_that(&local, &public, |it| it["no_target"]["usable"] == 1).await;
    assert_eq!(report["no_target"]["why"], "too_few");
    assert_eq!(report["peers"][1]["state"], "unreachable");

    let printed = check(&local, &public[1..], &["--json", "--within", "1s"]).await;
    printed.assert(
        3,
        &["not synced within 1s: only 0 peers give valid answers"],
    );
    assert_eq!(json_lines(&printed).1["timed_out"], true);
    network.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_on_the_smaller_branch_of_split_peers_is_forked() {
    let network = network(5).await;
    // Nodes 0 and 1 are on one side, the other three on the other.
    for index in 0..5 {
        let others = if index < 2 { 3..=5 } else { 1..=2 };
        let others = others.map(|number| format!("NODE_{number}"));
        network.client(index).block_peers(others).await.unwrap();
    }
    network.reaches(network.height(0).await + 8).await;

    let public = urls(&network, [0, 1, 2, 3]);
    let is_split = |it: &Value| it["no_target"]["why"] == "split";
    let report = report_that(&urls(&network, [4]), &public, is_split).await;
    assert_eq!(report["no_target"]["branches"][0]["peers"], 2);

    let (local, public) = (urls(&network, [1]), urls(&network, [2, 3, 4]));
    let report = report_that(&local, &public, |it| it["verdict"] == "forked").await;
    assert_eq!(report["locals"][0]["state"], "forked");
    network.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn peers_without_new_blocks_confirm_neither_a_node_behind_them_nor_one_ahead() {
    if !is_selected() {
        return;
    }
    let network = network(5).await;
    // Only node 4 makes blocks, so that there are no other branches.
    let follow = [("leads".to_owned(), "false".to_owned())].into();
    for index in 0..4 {
        let name = network.node(index).name().clone();
        network.cluster.restart_with(&name, &follow).await.unwrap();
    }
    let mut highest = 0;
    for node in 0..5 {
        highest = highest.max(network.height(node).await);
    }
    network.reaches(highest + 1).await;
    // Node 3 stops here, because it has no peers.
    network.client(3).block_peers(["*"]).await.unwrap();
    let low = network.height(3).await;
    network.reaches_of([0, 1, 2, 4], low + 5).await;
    // Node 4 continues alone, on top of the others.
    for peer in 0..3 {
        network.client(peer).block_peers(["*"]).await.unwrap();
    }
    let high = network.height(0).await;
    network.reaches_of([4], high + 4).await;

    let public = urls(&network, 0..3);
    let stall = ["--json", "--within", "6s", "--stall-after", "2s"];
    let printed = check(&urls(&network, [3]), &public, &stall).await;
    let (checks, last) = json_lines(&printed);
    assert_eq!(printed.code, Some(3), "{printed:?}");
    assert_eq!(checks[0]["verdict"], "not_yet");
    assert_eq!(last["no_target"]["why"], "stalled");
    assert!(printed.err.contains("the peers stall at"), "{printed:?}");

    // With a short limit, a random gap between its blocks would be reported as a stall.
    let printed = check(&urls(&network, [4]), &public, &["--json", "--within", "6s"]).await;
    printed.assert(3, &["cannot tell whether", "to tell, "]);
    network.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interrupt_has_its_own_exit_code() {
    let network = network(1).await;
    let public = [urls(&network, [0]), vec![unused_url(1), unused_url(2)]].concat();
    let mut command = command(&[unused_url(3)], &public, &["--json"]);
    let child = command
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let ended = tokio::task::spawn_blocking(move || interrupted(child));
    let printed = ended.await.unwrap();
    let (_, last) = json_lines(&printed);
    assert_eq!(printed.code, Some(130), "{printed:?}");
    assert_eq!(last["verdict"], "interrupted");
    network.end().await;
}

/// Interrupts a call after its first check.
fn interrupted(mut child: Child) -> Printed {
    let mut out = BufReader::new(child.stdout.take().unwrap());
    let mut text = String::new();
    out.read_line(&mut text).unwrap();
    test_support::trellis_command::signal(&child.id().to_string(), "INT");
    out.read_to_string(&mut text).unwrap();
    Printed {
        out: text,
        ..child.wait_with_output().unwrap().into()
    }
}

#[tokio::test]
async fn invalid_arguments_are_rejected_before_any_request() {
    let peers = [unused_url(1), unused_url(2)];
    let local = [unused_url(3)];
    for (local, public, more, part) in [
        (&local[..], &peers[..], &["--lag", "few"][..], "--lag"),
        (&local, &peers, &["--wire", "smoke"], "smoke"),
        (&local, &local, &[], "given twice"),
        (
            &local,
            &peers,
            &["--public-user-env", "USER"],
            "--public-password-env",
        ),
        (
            &local,
            &peers,
            &[
                "--public-user-env",
                "NO_SUCH_USER",
                "--public-password-env",
                "NO_SUCH_WORD",
            ],
            "NO_SUCH_USER",
        ),
        (&["env(NO_SUCH_URL)".to_owned()], &peers, &[], "NO_SUCH_URL"),
        (&["ftp://127.0.0.1".to_owned()], &peers, &[], "ftp"),
        (
            &["http://me:hidden@127.0.0.1".to_owned()],
            &peers,
            &[],
            "contains a credential",
        ),
    ] {
        let printed = check(local, public, more).await;
        assert_eq!(printed.code, Some(2), "{printed:?}");
        assert!(printed.err.contains(part), "{part:?} is not in {printed:?}");
        assert!(!printed.err.contains("hidden"), "{printed:?}");
    }
}

#[tokio::test]
async fn the_help_lists_the_exit_codes() {
    let printed = Command::new(env!("CARGO_BIN_EXE_trellis-command"))
        .args(["sync-check", "--help"])
        .output()
        .unwrap();
    let help = String::from_utf8(printed.stdout).unwrap();
    for part in [
        "0 synced",
        "1 not synced",
        "2 the check cannot start",
        "3 no chain",
        "4 a node",
        "130",
    ] {
        assert!(help.contains(part), "{part:?} is not in {help}");
    }
}

#[tokio::test]
async fn bitcoin_nodes_are_recognized_unless_the_wire_is_named() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let starting = r#"{"result":null,"error":{"code":-28,"message":"Loading block index"}}"#;
    let router = axum::Router::new().fallback(axum::routing::post(move || async move { starting }));
    let server = tokio::spawn(async { axum::serve(listener, router).await });
    let public = [format!("{url}/peer")];
    let local = [url];

    let found = check(&local, &public, &["--within=2s", "--json"]).await.out;
    assert!(found.contains("Loading block index"), "{found}");

    let as_logos = ["--within=2s", "--json", "--wire=logos"];
    let named = check(&local, &public, &as_logos).await.out;
    assert!(
        named.contains("verdict") && !named.contains("Loading"),
        "{named}"
    );
    server.abort();
}
