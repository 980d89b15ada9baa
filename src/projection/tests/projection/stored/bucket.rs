//! A node follows the decisions in a stored bucket of format 1.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::{Value, json};
use tempfile::tempdir;

use super::PROGRAM;
use crate::{
    nats::{self, Nats},
    node::Node,
};

fn sample(name: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    root.join("tests/stored/decision-bucket/1").join(name)
}

/// Starts `server` on a copy in `folder` of the data in the sample `archive`.
fn start_server(server: &Path, archive: &str, folder: &Path) -> Nats {
    let mut tar = Command::new("tar");
    tar.arg("-xzf").arg(sample(archive));
    assert!(tar.arg("-C").arg(folder).status().unwrap().success());
    Nats::start_with(server, &["-sd", folder.to_str().unwrap()])
}

#[tokio::test]
async fn a_node_without_views_follows_every_stored_decision() {
    let Some(server) = nats::servers().into_iter().find(|it| it.is_file()) else {
        nats::skip_without_process();
        return;
    };
    let read = |name| fs::read_to_string(sample(name)).unwrap();
    let folder = tempdir().unwrap();
    let nats = start_server(&server, "nats.tar.gz", folder.path());
    let settings = json!({
        "nats_url": nats.url(),
        "stream": "EVENTS",
        "group": "sample",
        "storage_path": folder.path().join("views"),
        "manifest": sample("manifest.yaml"),
        // Otherwise the node would make a cutover or retire a generation by itself.
        "cutover": "command",
        "keep_old": "1000000h",
    });
    let program = Path::new(PROGRAM);
    let node = Node::start(program, folder.path(), settings);

    let answers = read("answers.txt");
    let answers: Vec<_> = answers.split("$ projection ").skip(1).collect();
    assert_eq!(answers.len(), 5);
    for answer in answers {
        let (line, wanted) = answer.split_once('\n').unwrap();
        let arguments: Vec<_> = line.split(' ').collect();
        assert_eq!(node.until(program, &arguments, wanted), wanted);
    }
    let request = node_http::client().get(format!("{}/v1/projections", node.url()));
    let plans: Value = request.send().await.unwrap().json().await.unwrap();
    let stored: Value = serde_json::from_str(&read("projections.json")).unwrap();
    assert_eq!(plans, stored);
}

#[tokio::test]
async fn a_stored_source_admits_only_the_nodes_that_read_it() {
    let Some(server) = nats::servers().into_iter().find(|it| it.is_file()) else {
        nats::skip_without_process();
        return;
    };
    let folder = tempdir().unwrap();
    let nats = start_server(&server, "0.3.0/nats.tar.gz", folder.path());
    let program = Path::new(PROGRAM);
    let start = |name: &str, subjects: &str| {
        let settings = json!({
            "nats_url": nats.url(),
            "stream": "EVENTS",
            "subjects": subjects,
            "group": "sample",
            "storage_path": folder.path().join(name),
            "manifest": sample("manifest.yaml"),
        });
        Node::start(program, folder.path(), settings)
    };
    let refusal = "the group sample reads events.account of the stream EVENTS, but";
    start("other", "events.order").until(program, &["status"], refusal);
    // The third event is applied only because the second one was dropped.
    start("same", "events.account").until(program, &["query", "account"], r#""balance":12"#);
}
