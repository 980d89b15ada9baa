//! A server without a token refuses an address that other machines can reach.
//!
//! No test here listens on such an address, even if the refusal is broken: it passes `--check`,
//! names a port that is already taken, or uses a socket that was never bound.

use std::{
    fs,
    future::ready,
    net::TcpListener,
    os::fd::AsFd as _,
    process::{Command, Output},
    sync::Arc,
};

use cfgsync_core::{BundleConfigSource, CfgsyncServerState, NodeArtifactsBundle, serve_cfgsync};
use cfgsync_runtime::serve_cfgsync_from_config;
use readable::in_one_line;
use tempfile::TempDir;
use tokio::net::TcpSocket;

const SERVER: &str = env!("CARGO_BIN_EXE_cfgsync-server");
const REFUSED: &str = "without a token";

/// A folder with a bundle, a token file, and a configuration file that has these `settings`.
fn folder(settings: &str) -> TempDir {
    let folder = TempDir::new().unwrap();
    let write = |name, text: &str| fs::write(folder.path().join(name), text).unwrap();
    write(
        "bundle.yaml",
        "nodes: [{identifier: a, files: [{path: node.key, content: secret}]}]",
    );
    write("token", "sesame\n");
    let source = "source: {kind: bundle, bundle_path: bundle.yaml}";
    write("server.yaml", &format!("{source}\n{settings}"));
    folder
}

fn server(folder: &TempDir, arguments: &str, token: &str) -> Output {
    let mut command = Command::new(SERVER);
    command.env_clear().env("CFGSYNC_TOKEN", token);
    command
        .current_dir(folder.path())
        .args(arguments.split(' '));
    command.output().unwrap()
}

#[track_caller]
fn assert_refused(output: &Output, advice: &str) {
    let message = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{output:?}");
    for part in [REFUSED, "CFGSYNC_TOKEN", advice] {
        assert!(message.contains(part), "{message}");
    }
}

#[test]
fn the_command_needs_a_token_or_public_files_beyond_loopback() {
    let folder = folder("");
    let check = |options: &str, token| {
        let arguments = format!("bundle.yaml --check --listen {options}");
        server(&folder, &arguments, token)
    };
    for address in ["0.0.0.0:0", "[::]:0"] {
        assert_refused(&check(address, ""), "--public");
        assert!(check(address, "sesame").status.success());
        assert!(check(&format!("{address} --public"), "").status.success());
    }
    for address in ["127.0.0.2:0", "[::1]:0", "[::ffff:127.0.0.1]:0"] {
        assert!(check(address, "").status.success(), "{address}");
    }
}

#[test]
fn a_configuration_file_needs_a_token_or_public_files_beyond_loopback() {
    let check = |more: &str, token| {
        let folder = folder(&format!("port: 0\nbind: 0.0.0.0\n{more}"));
        server(&folder, "--check --config server.yaml", token)
    };
    assert_refused(&check("", ""), "public: true");
    assert_refused(&check("public: false", ""), "public: true");
    for (more, token) in [
        ("public: true", ""),
        ("token_file: token", ""),
        ("", "sesame"),
    ] {
        let output = check(more, token);
        assert!(output.status.success(), "{output:?}");
    }
}

#[tokio::test]
async fn the_refusal_comes_before_the_server_binds_its_address() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port();
    let folder = folder(&format!("port: {port}\nbind: 0.0.0.0"));
    let served = serve_cfgsync_from_config(folder.path().join("server.yaml")).await;
    let message = in_one_line(&served.unwrap_err());
    assert!(message.contains(REFUSED), "{message}");
    let arguments = format!("bundle.yaml --listen 0.0.0.0:{port}");
    assert_refused(&server(&folder, &arguments, ""), "--public");
}

/// Serves `state` on a socket that was never bound, and so reports the address 0.0.0.0.
async fn serve_unbound(state: CfgsyncServerState) -> std::io::Result<()> {
    let socket = TcpSocket::new_v4()?.as_fd().try_clone_to_owned()?;
    let listener = tokio::net::TcpListener::from_std(socket.into())?;
    serve_cfgsync(listener, state, ready(())).await
}

#[tokio::test]
async fn the_library_needs_a_token_or_public_files_beyond_loopback() {
    let bundle = NodeArtifactsBundle::from_file(folder("").path().join("bundle.yaml")).unwrap();
    let state = || CfgsyncServerState::new(Arc::new(BundleConfigSource::new(&bundle)));
    for unprotected in [state(), state().with_bearer_token("")] {
        let message = serve_unbound(unprotected).await.unwrap_err().to_string();
        assert!(message.contains(REFUSED), "{message}");
    }
    for allowed in [
        state().with_bearer_token("sesame"),
        state().with_node_tokens(|_| None),
        state().with_public_files(),
    ] {
        serve_unbound(allowed).await.unwrap();
    }
}
