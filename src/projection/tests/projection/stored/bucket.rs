//! A node follows the decisions in a stored bucket of format 1.

use std::{fs, path::Path, process::Command};

use serde_json::{Value, json};
use tempfile::tempdir;

use super::PROGRAM;
use crate::{
    nats::{self, Nats},
    node::Node,
};

#[tokio::test]
async fn a_node_without_views_follows_every_stored_decision() {
    let Some(server) = nats::servers().into_iter().find(|it| it.is_file()) else {
        nats::skip_without_process();
        return;
    };
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/stored/decision-bucket/1");
    let read = |name| fs::read_to_string(sample.join(name)).unwrap();
    let folder = tempdir().unwrap();
    let mut tar = Command::new("tar");
    tar.arg("-xzf").arg(sample.join("nats.tar.gz"));
    assert!(tar.arg("-C").arg(folder.path()).status().unwrap().success());
    let nats = Nats::start_with(&server, &["-sd", folder.path().to_str().unwrap()]);
    let settings = json!({
        "nats_url": nats.url(),
        "stream": "EVENTS",
        "group": "sample",
        "storage_path": folder.path().join("views"),
        "manifest": sample.join("manifest.yaml"),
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
