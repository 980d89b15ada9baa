//! What depends on how `cfgsync-server` was started, and the options of `cfgsync-client`.

use std::{fs, process::Command};

use reqwest::{Response, StatusCode};
use serde_json::{Value, json};

use super::support::{Program, SERVER, SOON, node, run};

const BUNDLE: &str = "nodes: [{identifier: a, files: [{path: x, content: '1'}, {path: y, content: '2'}]}, {identifier: b}]";

fn start(arguments: &str, source: &str) -> Program {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("bundle.yaml"), BUNDLE).unwrap();
    let config = format!("port: 0\nsource: {{{source}}}");
    fs::write(folder.path().join("server.yaml"), config).unwrap();
    let mut command = Command::new(SERVER);
    command.env_clear().current_dir(folder.path());
    Program::start(command.args(arguments.split(' ')))
}

/// Sends `POST /node` for a node whose metadata is its name.
async fn ask(server: &Program, name: &str, prefer: Option<&str>) -> Response {
    let mut request = node_http::client().post(format!("{}/node", server.url));
    if let Some(prefer) = prefer {
        request = request.header("prefer", prefer);
    }
    let node = node(name).with_metadata(&name).unwrap();
    request.timeout(SOON).json(&node).send().await.unwrap()
}

async fn overview(server: &Program) -> Value {
    let request = node_http::client().get(format!("{}/registrations", server.url));
    request.send().await.unwrap().json().await.unwrap()
}

#[tokio::test]
async fn with_a_bundle_argument_each_request_registers_its_node() {
    let server = start("bundle.yaml --wait-for-all --listen 127.0.0.1:0", "");
    let early = ask(&server, "a", None).await;
    assert_eq!(early.status(), StatusCode::TOO_EARLY);
    assert_eq!(early.headers()["retry-after"], "1");
    assert_eq!(
        overview(&server).await,
        json!({
            "missing": "1 of 2 registered, missing b",
            "registered": [{"identifier": "a", "ip": "10.0.0.1", "metadata": "a"}],
        })
    );
    assert_eq!(ask(&server, "b", None).await.status(), StatusCode::OK);
    assert_eq!(overview(&server).await["missing"], Value::Null);
}

#[tokio::test]
async fn a_bundle_argument_may_list_an_identifier_of_any_length() {
    let folder = tempfile::tempdir().unwrap();
    let bundle = folder.path().join("bundle.yaml");
    let name = "n".repeat(300);
    fs::write(&bundle, format!("nodes: [{{identifier: {name}}}]")).unwrap();
    let mut command = Command::new(SERVER);
    command.env_clear().arg(bundle);
    let server = Program::start(command.args(["--listen", "127.0.0.1:0"]));
    assert_eq!(ask(&server, &name, None).await.status(), StatusCode::OK);
    let longer = ask(&server, &(name + "n"), None).await;
    assert_eq!(longer.status(), StatusCode::PAYLOAD_TOO_LARGE);
}

#[tokio::test]
async fn with_a_configuration_only_a_request_with_prefer_registers_its_node() {
    let source = "kind: registration, artifacts_path: bundle.yaml, wait_for_all: true";
    let server = start("--config server.yaml", source);
    let unregistered = ask(&server, "a", None).await;
    assert_eq!(unregistered.status(), StatusCode::NOT_FOUND);
    let early = ask(&server, "a", Some("wait=0")).await;
    assert_eq!(early.status(), StatusCode::TOO_EARLY);
    let waiting = overview(&server).await;
    assert_eq!(waiting["ready"], false);
    assert_eq!(waiting["expected"], 2);
    assert_eq!(waiting["missing"], json!(["b"]));
    assert!(waiting["waiting_since"].is_u64());
    assert_eq!(waiting["registered"][0].get("metadata"), None);

    let last = ask(&server, "b", Some("wait=99")).await;
    assert_eq!(last.status(), StatusCode::OK);
    assert_eq!(last.headers()["preference-applied"], "wait=60");
    assert_eq!(overview(&server).await["missing"], json!([]));
}

#[tokio::test]
async fn a_source_of_kind_bundle_serves_nodes_that_have_not_registered() {
    let server = start(
        "--config server.yaml",
        "kind: bundle, bundle_path: bundle.yaml",
    );
    assert_eq!(ask(&server, "a", None).await.status(), StatusCode::OK);
    assert_eq!(
        ask(&server, "c", None).await.status(),
        StatusCode::NOT_FOUND
    );
    let overview = overview(&server).await;
    assert_eq!(overview["ready"], true);
    assert_eq!(overview["missing"], json!(["a", "b"]));
}

#[tokio::test]
async fn the_client_takes_its_settings_as_options() {
    let server = start("bundle.yaml --listen 127.0.0.1:0", "");
    let folder = tempfile::tempdir().unwrap();
    let client = |name: &str| {
        let options =
            "--ip 10.0.0.7 --metadata [7] --output-dir out --routes y=routed --deadline-secs 15";
        let mut command = Command::new(env!("CARGO_BIN_EXE_cfgsync-client"));
        command.env_clear().current_dir(folder.path());
        command.args(["--server", &server.url, "--identifier", name]);
        command.args(options.split(' '));
        command
    };
    assert_eq!(run(&mut client("a"), 0), "wrote out/x\nwrote routed\n");
    assert_eq!(
        overview(&server).await["registered"],
        json!([{"identifier": "a", "ip": "10.0.0.7", "metadata": [7]}])
    );
    let refusal = "404 Not Found: \"c\" is not a node of this deployment; known nodes: a, b";
    assert_eq!(
        run(&mut client("c"), 1),
        format!("error: {} answered {refusal}\n", server.url)
    );
}
