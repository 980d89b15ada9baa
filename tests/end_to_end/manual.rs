//! Clusters of `trellis up`, with the real command and real nodes.

use std::{fs, path::Path, sync::Arc};

use openraft_kv::OpenRaftKv;
use test_support::{
    test_folder::{TestFolder, node},
    trellis_command::{TrellisCommand, is_alive, signal},
};
use trellis::UpClusters;
use trellis_bootstrap::{AttachProvider as _, BootstrapRequest, PlannedOperation, in_one_line};
use trellis_domain::{
    AttachSpec, Capability, NodeName, NodeState, Operation, Origin, Ownership, ReadinessPolicy,
    ScenarioSources, ScenarioSpec,
};
use trellis_runtime::{Cluster, Journal};

const TOKEN: &str = "correct-horse-battery";

fn trellis() -> TrellisCommand {
    let trellis = TrellisCommand::new(env!("CARGO_BIN_EXE_trellis-command"));
    trellis.write("demo.toml", "nodes = 3\n");
    trellis.write("one.toml", "nodes = 1\n");
    trellis
}

fn name(text: &str) -> NodeName {
    text.parse().expect("tests use valid names")
}

#[test]
fn nodes_can_be_stopped_started_and_reconfigured() {
    let trellis = trellis();
    let mut up = trellis.up(&["demo.toml"]);
    up.wait_for("NODE_3");
    let status = trellis.ok(&["status"]);
    assert!(
        status.starts_with("demo is up (openraft-kv from demo.toml"),
        "{status}"
    );
    assert!(status.contains("NODE_2  managed (local)  owned      running  http=http://127.0.0.1:"));

    let first = trellis.pid("demo", "NODE_2");
    let stopped = trellis.ok(&["stop", "NODE_2"]);
    assert!(stopped.starts_with("NODE_2 stopped after"), "{stopped}");
    up.wait_for("): stop NODE_2");
    up.wait_for("NODE_2 is stopped");
    let while_stopped = &["cannot stop NODE_2 while it is stopped"];
    trellis.fails(&["stop", "NODE_2"], 1, while_stopped);
    let started = trellis.ok(&["start", "NODE_2"]);
    assert!(started.starts_with("NODE_2 started (pid "), "{started}");
    assert_ne!(trellis.pid("demo", "NODE_2"), first);

    trellis.ok(&["restart", "NODE_3", "--with", "heartbeat_ms=60"]);
    let wrong = ["restart", "NODE_3", "--with", "hartbeat_ms=60"];
    trellis.fails(&wrong, 1, &[r#"the nearest known path is "heartbeat_ms""#]);
    trellis.ok(&["stop", "--kill", "NODE_1"]);
    trellis.ok(&["restart", "NODE_1"]);
    assert_eq!(trellis.node("demo", "NODE_1")["incarnation"], 2);
    let log = trellis.ok(&["logs", "NODE_3", "-n", "2"]);
    assert_eq!(log.lines().count(), 2, "{log}");
    let known = &["NODE_9", "known nodes: NODE_1, NODE_2, NODE_3"];
    trellis.fails(&["logs", "NODE_9"], 1, known);

    let pid = trellis.pid("demo", "NODE_1");
    let down = trellis.ok(&["down"]);
    assert_eq!(down, "demo is down; ended NODE_1, NODE_2, NODE_3\n");
    assert!(!is_alive(&pid));
    trellis.assert_clean();
    assert_eq!(up.wait().0, Some(0));
    trellis.fails(&["down"], 3, &["no cluster is up", "trellis up SPEC"]);
}

#[test]
fn commands_succeed_with_a_closed_output() {
    let trellis = trellis();
    for (arguments, code) in [
        (&["status", "--json"][..], 0),
        (&["status"], 0),
        (&["clean"], 0),
        (&["--help"], 0),
        (&["down"], 3),
    ] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let mut command = trellis.command(arguments);
        command.stdout(writer.try_clone().unwrap()).stderr(writer);
        let status = command.status().unwrap();
        assert_eq!(status.code(), Some(code), "{arguments:?}");
    }
}

#[test]
fn the_example_in_the_documentation_works() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/src/how-to/manual-cluster.md");
    let page = fs::read_to_string(page).expect("the page exists");
    let (_, page) = page.split_once("## The file").expect("it has the section");
    let (_, file) = page.split_once("```toml\n").expect("the page shows a file");
    let (file, _) = file.split_once("```").expect("the file ends");
    let trellis = trellis();
    trellis.write("demo.toml", file);
    let up = trellis.up(&["demo.toml"]);
    trellis.ok(&["down"]);
    assert_eq!(up.wait().0, Some(0));
}

#[test]
fn a_log_is_followed_until_the_cluster_ends() {
    let trellis = trellis();
    let _up = trellis.up(&["one.toml"]);
    let mut logs = trellis.start(&["logs", "NODE_1", "--follow"]);
    logs.wait_for("node is up");
    trellis.ok(&["restart", "NODE_1"]);
    logs.wait_for("--- start 2 ---");
    logs.wait_for("node is up");
    trellis.ok(&["down"]);
    assert_eq!(logs.wait().0, Some(0));
}

#[test]
fn several_clusters_have_different_names() {
    let trellis = trellis();
    let _one = trellis.up(&["one.toml"]);
    let again = &["a cluster one is up already", "trellis down --cluster one"];
    trellis.fails(&["up", "one.toml"], 1, again);
    let _two = trellis.up(&["one.toml", "--name", "two"]);

    let status = trellis.ok(&["status"]);
    assert!(status.contains("one is up") && status.contains("two is up"));
    trellis.fails(&["stop", "NODE_1"], 2, &["--cluster: one, two"]);
    let unknown = ["down", "-c", "tree"];
    trellis.fails(&unknown, 3, &["no cluster tree is up", "one, two"]);
    trellis.ok(&["stop", "NODE_1", "--cluster", "two"]);
    assert_eq!(trellis.node("one", "NODE_1")["state"], "running");
    trellis.ok(&["down", "--cluster", "two"]);
    trellis.ok(&["down"]);
    trellis.assert_clean();
}

#[test]
fn a_signal_ends_the_cluster_and_a_second_one_kills_it() {
    let trellis = trellis();
    for name in ["INT", "TERM", "HUP"] {
        let up = trellis.up(&["one.toml"]);
        let pid = trellis.pid("one", "NODE_1");
        up.signal(name);
        let (code, text) = up.wait();
        assert_eq!(code, Some(0), "{name}: {text}");
        assert!(text.contains("one is down; ended NODE_1"), "{name}: {text}");
        assert!(!is_alive(&pid), "{name} left the node");
        trellis.assert_clean();
    }
    // This node ignores a stop request, so the first signal has to wait.
    let deaf = r#"program = "sh"
        args = ["-c", "trap '' TERM; echo up; exec sleep 1000"]
        ready = ["log up"]
        stop.within = "10m""#;
    trellis.write("apps/deaf.toml", deaf);
    let mut up = trellis.up(&["deaf", "--nodes", "1"]);
    up.signal("INT");
    up.wait_for("at once");
    up.signal_until_end("INT");
    assert_eq!(up.wait().0, Some(130));
    trellis.ok(&["clean"]);
    trellis.assert_clean();
}

#[test]
fn leftovers_of_a_killed_supervisor_are_removed() {
    let trellis = trellis();
    for clean in ["clean", "down"] {
        let up = trellis.up(&["one.toml"]);
        let pid = trellis.pid("one", "NODE_1");
        up.signal("KILL");
        up.wait();
        let status = trellis.ok(&["status"]);
        assert!(status.contains("was killed"), "{status}");
        trellis.fails(&["stop", "NODE_1"], 3, &["was killed", "trellis clean"]);
        let cleaned = trellis.ok(&[clean]);
        assert!(cleaned.contains("removed"), "{cleaned}");
        assert!(!is_alive(&pid));
        trellis.assert_clean();
    }

    let up = trellis.up(&["one.toml"]);
    up.signal("KILL");
    up.wait();
    let mut again = trellis.start(&["up", "one.toml"]);
    again.wait_for("an earlier supervisor of one was killed");
    again.wait_for("one is up");
    trellis.ok(&["clean"]);
    assert_eq!(trellis.node("one", "NODE_1")["state"], "running");
    trellis.ok(&["down"]);
    trellis.assert_clean();
}

#[test]
fn an_exited_node_is_reported_with_its_last_log_lines() {
    let trellis = trellis();
    let mut up = trellis.up(&["demo.toml"]);
    signal(&trellis.pid("demo", "NODE_2"), "KILL");
    up.wait_for("NODE_2 ended by itself: killed by signal 9 (SIGKILL)");
    up.wait_for("  | ");
    let status = trellis.ok(&["status"]);
    assert!(status.contains("exited (killed by signal 9 (SIGKILL))"));
    assert!(
        status.contains("last log lines of NODE_2:\n  | "),
        "{status}"
    );
    trellis.ok(&["start", "NODE_2"]);
    trellis.ok(&["down"]);
}

#[test]
fn a_cluster_can_be_ended_during_its_start() {
    let trellis = trellis();
    // No process listens at this address.
    let text = "ready_within = \"1h\"\n[external.P]\nurl = \"http://127.0.0.1:1\"\n";
    trellis.write("slow.toml", text);
    let mut up = trellis.start(&["up", "slow.toml"]);
    up.wait_for("waiting for");
    assert_eq!(trellis.status("slow")["phase"], "starting");
    trellis.fails(&["stop", "P"], 1, &["slow is not ready yet"]);
    assert_eq!(trellis.ok(&["down"]), "slow is down\n");
    assert_eq!(up.wait().0, Some(130));
    trellis.assert_clean();
}

#[test]
fn borrowed_nodes_are_only_probed() {
    let trellis = trellis();
    let _theirs = trellis.up(&["one.toml", "--name", "theirs"]);
    write_external(&trellis, "theirs");
    let mut up = trellis.up(&["seen.toml"]);

    let stop = ["stop", "PUBLIC_1", "--cluster", "seen"];
    trellis.fails(&stop, 1, &["refused to stop PUBLIC_1", "borrowed"]);
    trellis.ok(&["stop", "NODE_1", "--cluster", "theirs"]);
    up.wait_for("PUBLIC_1 is unreachable");
    trellis.ok(&["start", "NODE_1", "--cluster", "theirs"]);
    up.wait_for("PUBLIC_1 is running");

    let pid = trellis.pid("theirs", "NODE_1");
    let down = trellis.ok(&["down", "--cluster", "seen"]);
    assert_eq!(down, "seen is down; not touched PUBLIC_1\n");
    assert_eq!(trellis.pid("theirs", "NODE_1"), pid);
}

/// Writes `seen.toml`, in which the node of `cluster` is external.
fn write_external(trellis: &TrellisCommand, cluster: &str) {
    let url = trellis.node(cluster, "NODE_1")["endpoints"]["http"].clone();
    trellis.write("seen.toml", &format!("[external.PUBLIC_1]\nurl = {url}\n"));
}

#[test]
fn an_invalid_file_is_explained() {
    let trellis = trellis();
    trellis.write("bad.toml", "nodes = 3\nready_witin = \"3s\"\n");
    let printed = trellis.call(&["up", "bad.toml"]);
    assert_eq!(printed.code, Some(2), "{printed:?}");
    assert!(printed.err.contains("bad.toml:2"), "{printed:?}");
    trellis.fails(&["up", "none.toml"], 2, &["cannot read none.toml"]);
    trellis.write("other.toml", "app = \"kv\"\nnodes = 1\n");
    let unknown = &["unknown application", "openraft-kv"];
    trellis.fails(&["up", "other.toml"], 2, unknown);
    trellis.assert_clean();
}

/// A feature that attaches to `cluster`, with opt-ins for stopping and starting some nodes.
fn attach_request(
    trellis: &TrellisCommand,
    test_folder: &TestFolder,
    cluster: &str,
    opted_in: &[&str],
) -> BootstrapRequest {
    let attach = AttachSpec {
        provider: "up".to_owned(),
        cluster: cluster.to_owned(),
    };
    let external = Vec::new();
    let sources = ScenarioSources::Attached { attach, external };
    let mut spec = ScenarioSpec::new("openraft-kv".parse().unwrap(), sources);
    for node in opted_in {
        spec.opt_ins.allow(name(node), Capability::Lifecycle);
        spec.opt_ins.allow(name(node), Capability::Logs);
    }
    let provider = UpClusters::new(trellis.state()).with_client("run-7");
    let app = OpenRaftKv::new(env!("CARGO_BIN_EXE_openraft-kv-node"));
    BootstrapRequest {
        spec,
        attach: vec![Arc::new(provider)],
        ..test_folder.request(app, Vec::new())
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn features_can_use_the_operations_that_they_opt_in_to() {
    let trellis = trellis();
    let mut up = trellis.up(&["demo.toml"]);
    let test_folder = TestFolder::new("attach");
    let request = attach_request(&trellis, &test_folder, "demo", &["NODE_2"]);
    let cluster = Cluster::boot(request, Journal::default()).await.unwrap();
    assert_eq!(cluster.running().len(), 3);
    for node in cluster.running() {
        assert_eq!(node.ownership, Ownership::Borrowed);
        let cluster = "up:demo".to_owned();
        assert!(node.origins.contains(&Origin::Attached { cluster }));
    }
    let refused = cluster.restart(&name("NODE_1")).await.unwrap_err();
    assert!(refused.to_string().contains("refused to restart NODE_1"));

    let before = trellis.pid("demo", "NODE_2");
    cluster.restart(&name("NODE_2")).await.unwrap();
    up.wait_for("run-7 (pid ");
    assert_ne!(trellis.pid("demo", "NODE_2"), before);
    let tail = cluster.log_tail(&name("NODE_2"), 1).await.unwrap();
    assert_eq!(tail.lines.len(), 1);
    cluster.stop(&name("NODE_2")).await.unwrap();
    let node = cluster.node(&name("NODE_2")).unwrap();
    assert_eq!(node.state, NodeState::Stopped);

    cluster.release().await.unwrap();
    test_folder.assert_clean();
    // The changes of the feature remain.
    assert_eq!(trellis.status("demo")["phase"], "running");
    assert_eq!(trellis.node("demo", "NODE_2")["state"], "stopped");
    trellis.ok(&["down"]);
    trellis.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stopped_node_is_missing_and_an_opt_in_for_it_is_valid() {
    let trellis = trellis();
    let clusters = UpClusters::new(trellis.state());
    let unknown = clusters.discover("demo").await.unwrap_err();
    assert!(unknown.to_string().contains("trellis up SPEC"), "{unknown}");
    let _up = trellis.up(&["demo.toml"]);
    trellis.ok(&["stop", "NODE_3"]);
    let test_folder = TestFolder::new("down");
    let mut request = attach_request(&trellis, &test_folder, "demo", &["NODE_3"]);
    request.spec.readiness = ReadinessPolicy::Quorum(2);
    let cluster = Cluster::boot(request, Journal::default()).await.unwrap();
    assert_eq!(cluster.running().len(), 2);
    assert_eq!(cluster.missing()[0].to_string(), "NODE_3 (stopped)");
    cluster.release().await.unwrap();

    let mut mistaken = attach_request(&trellis, &test_folder, "demo", &["NODE_9"]);
    mistaken.spec.readiness = ReadinessPolicy::Quorum(2);
    let error = Cluster::boot(mistaken, Journal::default()).await.err();
    assert!(in_one_line(&error.unwrap()).contains("NODE_9"));
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_feature_cannot_change_nodes_that_the_supervisor_borrows() {
    let trellis = trellis();
    let _theirs = trellis.up(&["one.toml", "--name", "theirs"]);
    write_external(&trellis, "theirs");
    let _seen = trellis.up(&["seen.toml"]);
    let test_folder = TestFolder::new("twice");
    let mut request = attach_request(&trellis, &test_folder, "seen", &["PUBLIC_1"]);
    request.planned.push(PlannedOperation {
        node: name("PUBLIC_1"),
        operation: Operation::Restart,
        step: "a.feature:5: I restart PUBLIC_1".to_owned(),
    });
    let error = Cluster::boot(request, Journal::default()).await.err();
    let error = in_one_line(&error.unwrap());
    let expected = "cannot restart PUBLIC_1: it would need the capability lifecycle";
    assert!(error.contains(expected), "{error}");
    test_folder.assert_clean();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn attached_nodes_are_accessed_with_the_credential_of_their_cluster() {
    let trellis = trellis();
    let test_folder = TestFolder::new("with-a-token");
    let app = OpenRaftKv::new(env!("CARGO_BIN_EXE_openraft-kv-node"));
    let app = app.with_token(TOKEN.parse().unwrap());
    let request = test_folder.request(app, vec![node("LAB_1", &[])]);
    let theirs = Cluster::boot(request, Journal::default()).await.unwrap();
    let lab = theirs.node(&name("LAB_1")).unwrap();
    let url = lab.endpoint("http").unwrap().url().expose();
    let listing = format!("nodes:\n- {{ name: LAB_1, url: '{url}' }}\n");
    trellis.write("listing.yaml", &listing);
    trellis.write("token", TOKEN);
    let attach = "ready_within = \"5s\"\n[attach]\nprovider = \"static\"\ncluster = \"listing.yaml\"\ncredential.bearer.token_file = \"token\"\n";
    trellis.write("lab.toml", attach);
    let _up = trellis.up(&["lab.toml"]);
    assert_eq!(trellis.node("lab", "LAB_1")["state"], "running");
    theirs.release().await.unwrap();
    test_folder.assert_clean();
}
