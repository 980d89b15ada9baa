//! Decisions on a node whose settings have no `operator_token`.

use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use serde_json::{Value, json};

use crate::{
    group::{Group, MANIFEST},
    nats::STREAM,
    node::Node,
};

const PROGRAM: &str = env!("CARGO_BIN_EXE_projection");

/// Starts a node with the `more` settings, and waits until it knows the plan of its views.
fn start(group: &Group, mut more: Value) -> Node {
    fs::write(group.path("manifest.yaml"), MANIFEST).unwrap();
    more["nats_url"] = json!(group.nats.url());
    more["stream"] = json!(*STREAM);
    more["group"] = json!(*STREAM);
    more["storage_path"] = json!(group.path("views"));
    more["manifest"] = json!(group.path("manifest.yaml"));
    let node = Node::start(Path::new(PROGRAM), group.folder.path(), more);
    node.until(Path::new(PROGRAM), &["status"], "ready, running");
    node
}

fn token_file(group: &Group) -> PathBuf {
    group.path("views/operator-token")
}

/// Sends a decision from the loopback address, as a proxy on the same machine would.
async fn status_of_decision(node: &Node, token: Option<&str>) -> u16 {
    let decision = json!({"decision": "drop", "projection": "account", "sequence": 1});
    let url = format!("{}/v1/decisions", node.url());
    let mut request = node_http::client().post(url).json(&decision);
    if let Some(token) = token {
        request = request.bearer_auth(token);
    }
    request.send().await.unwrap().status().as_u16()
}

#[tokio::test]
async fn a_decision_from_loopback_needs_the_token_that_the_command_finds() {
    for settings in [json!({}), json!({"query_tokens": {"of-north": "north"}})] {
        let Some(group) = Group::new().await else {
            return;
        };
        let node = start(&group, settings);
        for token in [None, Some(""), Some("of-north")] {
            assert_eq!(status_of_decision(&node, token).await, 401, "{token:?}");
        }
        let drop = ["drop", "account", "3"];
        node.until(Path::new(PROGRAM), &drop, "continues without event 3");

        let file = token_file(&group);
        assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        let token = fs::read_to_string(file).unwrap();
        assert_eq!(status_of_decision(&node, Some(&token)).await, 200);
        let info = node_http::client().get(format!("{}/info", node.url()));
        let info = info.send().await.unwrap().text().await.unwrap();
        assert!(!info.contains(&token), "{info}");
    }
}

#[tokio::test]
async fn the_token_survives_a_restart_unless_others_could_read_it() {
    let Some(group) = Group::new().await else {
        return;
    };
    let file = token_file(&group);
    start(&group, json!({})).stop();
    let token = fs::read_to_string(&file).unwrap();
    let node = start(&group, json!({}));
    assert_eq!(status_of_decision(&node, Some(&token)).await, 200);
    node.stop();

    fs::set_permissions(&file, Permissions::from_mode(0o644)).unwrap();
    let node = start(&group, json!({}));
    assert_eq!(status_of_decision(&node, Some(&token)).await, 401);
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    node.stop();

    let token = fs::read_to_string(&file).unwrap();
    let node = start(&group, json!({"operator_token": "configured"}));
    assert_eq!(status_of_decision(&node, Some(&token)).await, 401);
    assert_eq!(status_of_decision(&node, Some("configured")).await, 200);
}

#[tokio::test]
async fn the_command_says_what_to_do_if_it_cannot_use_the_token_file() {
    let Some(group) = Group::new().await else {
        return;
    };
    let node = start(&group, json!({}));
    let assert_refused = |reason: &str| {
        let output = node.run(Path::new(PROGRAM), &["drop", "account", "3"]);
        let message = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success(), "{output:?}");
        for part in [reason, "views/operator-token", "--token"] {
            assert!(message.contains(part), "{message}");
        }
    };
    // A node on another machine may have the same storage path as a local one.
    fs::write(token_file(&group), "the token of a local node").unwrap();
    assert_refused("belongs to another node");
    fs::remove_file(token_file(&group)).unwrap();
    assert_refused("No such file");
}
