//! Stored bundles and configuration files, served by the command.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::Command,
};

use cfgsync_core::CfgsyncClient;

use super::support::{Program, SERVER, client_command, node, run, text};

fn sample(name: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    root.join("tests/stored/cfgsync/1").join(name)
}

fn with_bundle(name: &str) -> Program {
    let mut command = Command::new(SERVER);
    command.env_clear().arg(sample(name));
    Program::start(command.args(["--listen", "127.0.0.1:0"]))
}

/// Runs the client for `node-1`, and checks all its files.
fn assert_delivers(server: &Program, token: &str, key_path: &str, key: [u8; 4]) {
    let folder = tempfile::tempdir().unwrap();
    let mut client = client_command(&server.url, "node-1", folder.path());
    let errors = run(client.env("CFGSYNC_TOKEN", token), 0);
    let at = |path| folder.path().join(path);
    let mut paths = ["genesis.json", "node.yaml", key_path];
    paths.sort_unstable();
    let lines = paths.map(|path| format!("wrote {}\n", at(path).display()));
    assert_eq!(errors, lines.concat());
    assert_eq!(fs::read(at("node.yaml")).unwrap(), b"id: 1\n");
    assert_eq!(fs::read(at("genesis.json")).unwrap(), b"{}");
    assert_eq!(fs::read(at(key_path)).unwrap(), key);
    let mode = at(key_path).metadata().unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
}

#[test]
fn a_bundle_is_delivered() {
    assert_delivers(
        &with_bundle("0.0.2/bundle.yaml"),
        "",
        "node.key",
        [0, 1, 2, 3],
    );
}

#[tokio::test]
async fn a_bundle_that_repeats_a_shared_file_is_delivered_in_each_mode() {
    for (server, token) in [
        (with_bundle("0.0.1/bundle.yaml"), ""),
        (
            Program::with_config(&sample("0.0.1/bundle-server.yaml")),
            "",
        ),
        (
            Program::with_config(&sample("0.0.1/registration-server.yaml")),
            "sample-token",
        ),
    ] {
        let client = CfgsyncClient::new(&server.url).with_bearer_token(token);
        client.register_node(&node("node-2")).await.unwrap();
        assert_delivers(&server, token, "keys/node.key", [0xff, 0, 1, 2]);
        let payload = client.fetch_node_config(&node("node-2")).await.unwrap();
        assert_eq!(text(&payload, "node.yaml"), "id: 2\n");
        assert_eq!(text(&payload, "genesis.json"), "{}");
    }
}
