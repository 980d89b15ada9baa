//! Configuration files, variables and output maps.

use std::{env, fs, process::Command};

use cfgsync_core::{CfgsyncClient, NodeArtifactsBundle};
use cfgsync_runtime::{run_cfgsync_client_from_env, serve_cfgsync_from_config};
use tempfile::TempDir;

use super::support::{Program, SERVER, SOON, client_command, loopback, node, run, text};

const BUNDLE: &str = "nodes: [{identifier: a, files: [{path: x, content: '1'}]}]";
const SOURCE: &str = "source: {kind: bundle, bundle_path: bundle.yaml}";

fn folder(config: &str, bundle: &str) -> TempDir {
    let folder = TempDir::new().unwrap();
    fs::write(
        folder.path().join("server.yaml"),
        format!("{SOURCE}\n{config}"),
    )
    .unwrap();
    fs::write(folder.path().join("bundle.yaml"), bundle).unwrap();
    fs::write(folder.path().join("token"), "sesame\n").unwrap();
    fs::write(folder.path().join("empty"), "\n").unwrap();
    folder
}

fn server_in(folder: &TempDir, arguments: &str) -> Command {
    let mut command = Command::new(SERVER);
    command
        .env_clear()
        .current_dir(folder.path())
        .args(arguments.split(' '));
    command
}

#[tokio::test]
async fn a_configuration_file_is_served() {
    let port = loopback().local_addr().unwrap().port();
    let folder = folder(&format!("port: {port}\ntoken_file: token"), BUNDLE);
    tokio::spawn(serve_cfgsync_from_config(folder.path().join("server.yaml")));
    let client = CfgsyncClient::new(format!("http://127.0.0.1:{port}"));
    let error = client
        .wait_for_node_config(&node("a"), SOON)
        .await
        .unwrap_err();
    assert!(error.to_string().contains("401"), "{error}");
    let payload = client
        .with_bearer_token("sesame")
        .fetch_node_config(&node("a"))
        .await;
    assert_eq!(text(&payload.unwrap(), "x"), "1");
}

#[test]
fn check_reads_all_files_and_does_not_serve() {
    let current = format!("version: 1\n{BUNDLE}");
    for (config, bundle, code, reason) in [
        ("port: 0\nversion: 1", &*current, 0, ""),
        ("port: 0\nprot: 1", BUNDLE, 2, "server.yaml:3:1"),
        ("port: 0\ntoken_file: empty", BUNDLE, 2, "is empty"),
        (
            "port: 0\ntoken_file: absent",
            BUNDLE,
            2,
            "cannot read absent",
        ),
        (
            "port: 0",
            "nodes: [{identifier: a}, {identifier: a}]",
            2,
            "\"a\" is listed twice",
        ),
        (
            "port: 0\nfuture: 1\nversion: 2",
            BUNDLE,
            2,
            "has version 2, but this cfgsync reads version 1",
        ),
    ] {
        let errors = run(
            &mut server_in(&folder(config, bundle), "--config server.yaml --check"),
            code,
        );
        assert!(errors.contains(reason), "{errors}");
    }
    let valid = folder("port: 0", &current);
    run(&mut server_in(&valid, "bundle.yaml --check"), 0);
    let errors = run(
        &mut server_in(&valid, "--check --config server.yaml --wait-for-all"),
        2,
    );
    assert!(errors.contains("cannot be used with"), "{errors}");
}

#[test]
fn a_newer_bundle_is_refused_for_its_version() {
    for bundle in ["version: 2\nnodes: []", "groups: {}\nversion: 2"] {
        let folder = folder("port: 0", bundle);
        for arguments in ["--check bundle.yaml", "--check --config server.yaml"] {
            let errors = run(&mut server_in(&folder, arguments), 2);
            assert!(
                errors.contains("bundle.yaml") && errors.contains("upgrade cfgsync"),
                "{errors}"
            );
        }
    }
}

#[test]
fn a_written_bundle_is_read_back() {
    let bundle = NodeArtifactsBundle::from_yaml(BUNDLE).unwrap();
    let yaml = serde_saphyr::to_string(&bundle).unwrap();
    assert_eq!(NodeArtifactsBundle::from_yaml(&yaml).unwrap(), bundle);
}

#[tokio::test]
async fn token_and_metadata_can_be_files() {
    let folder = folder("port: 0", BUNDLE);
    let at = |name| folder.path().join(name);
    fs::write(at("metadata"), "{\"port\": 7}\n").unwrap();
    let mut url = String::new();
    let mut servers = Vec::new();
    for arguments in ["--config server.yaml", "bundle.yaml --listen 127.0.0.1:0"] {
        let server =
            Program::start(server_in(&folder, arguments).env("CFGSYNC_TOKEN_FILE", "token"));
        let client = || client_command(&server.url, "a", &at("out"));
        assert!(run(&mut client(), 1).contains("401"));
        assert!(run(client().env("CFGSYNC_TOKEN_FILE", at("empty")), 2).contains("is empty"));
        run(
            client()
                .env("CFGSYNC_TOKEN", "sesame")
                .env("CFGSYNC_TOKEN_FILE", at("absent")),
            0,
        );
        run(
            client()
                .env("CFGSYNC_TOKEN_FILE", at("token"))
                .env("CFGSYNC_METADATA_FILE", at("metadata")),
            0,
        );
        url.clone_from(&server.url);
        servers.push(server);
    }
    let request = node_http::client()
        .get(format!("{url}/registrations"))
        .bearer_auth("sesame");
    let overview: serde_json::Value = request.send().await.unwrap().json().await.unwrap();
    assert_eq!(overview["registered"][0]["metadata"]["port"], 7);
}

/// Starts itself again with the variables, which a test cannot set safely.
#[tokio::test]
async fn the_client_function_reads_the_variables() {
    if env::var_os("CFGSYNC_TEST_CHILD").is_some() {
        assert_eq!(run_cfgsync_client_from_env().await.unwrap().len(), 1);
        return;
    }
    let folder = folder("port: 0", BUNDLE);
    let server = Program::with_config(&folder.path().join("server.yaml"));
    let client = client_command(&server.url, "a", folder.path());
    let mut child = Command::new(env::current_exe().unwrap());
    child.env_clear().env("CFGSYNC_TEST_CHILD", "1");
    child.envs(
        client
            .get_envs()
            .map(|(name, value)| (name, value.unwrap())),
    );
    run(child.arg("the_client_function_reads_the_variables"), 0);
    assert_eq!(fs::read_to_string(folder.path().join("x")).unwrap(), "1");
}
