//! Tests for Docker. Skipped without a Docker engine, except in CI.

use std::{env, process::Command, sync::Arc};

use deployer_contract::{
    Backend, TestCluster, ask_until_answered, contract_tests, http, node, owned, permit, serve,
    unique,
};
use futures::FutureExt as _;
use trellis_bootstrap::{ArtifactFile, NodeCommand};
use trellis_docker::{DockerConfig, DockerDeployer};
use trellis_domain::Operation;

const PROGRAM: &str = env!("CARGO_BIN_EXE_contract-program");

fn docker() -> Backend {
    limited(DockerConfig::default())
}

fn limited(config: DockerConfig) -> Backend {
    Backend {
        deployer: Arc::new(DockerDeployer::new(config)),
        program: PROGRAM.into(),
    }
}

contract_tests!(docker);
contract_tests!(docker: a_named_log_file_is_a_part_of_the_log,);

/// A supervisor replaces the entry point and the PID namespace of a node, which must not change its life.
mod supervised {
    use trellis_bootstrap::FaultSupport;

    use super::*;

    fn supervised() -> Backend {
        let (mut backend, mut support) = (docker(), FaultSupport::default());
        (support.syncs, support.clocks) = (true, true);
        backend.deployer = backend.deployer.with_faults(&support).unwrap();
        backend
    }

    contract_tests!(supervised);
}

/// Runs `docker` and returns its output.
fn command(args: &[&str]) -> String {
    let output = Command::new("docker").args(args).output().unwrap();
    let text = [output.stdout, output.stderr].concat();
    String::from_utf8(text).unwrap()
}

#[tokio::test]
async fn limits_apply_and_out_of_memory_is_reported() {
    let config = DockerConfig {
        memory_bytes: Some(64 << 20),
        cpus: Some(0.5),
        ..DockerConfig::default()
    };
    let backend = limited(config);
    if !backend.is_available().await {
        return;
    }
    let cluster = TestCluster::new(backend).await;
    let running = cluster.launch("NODE_1", &[], "obedient").await;
    let container = format!("{}-net-node-1-1", cluster.ledger.run());
    let cpus = command(&[
        "inspect",
        "--format",
        "{{.HostConfig.NanoCpus}}",
        &container,
    ]);
    assert_eq!(cpus, "500000000\n");
    let _ = running.try_ask("fill 1000000000").await;
    let report = cluster.control.exited(&node("NODE_1")).await;
    assert!(report.status.contains("out of memory"), "{report}");
    cluster.control.teardown().await.unwrap();
}

/// The engine accepts a kill for a container whose end it has not noticed yet.
#[tokio::test]
async fn an_exit_just_before_the_teardown_is_reported() {
    for _ in 0..3 {
        if !docker().is_available().await {
            return;
        }
        let cluster = TestCluster::new(docker()).await;
        let running = cluster.launch("NODE_1", &[], "obedient").await;
        running.ask("end 3").await;
        while running.try_ask("ping").await.is_ok_and(|it| !it.is_empty()) {}
        cluster.control.halt().await.unwrap();
        let report = cluster.control.exited(&node("NODE_1")).now_or_never();
        assert_eq!(report.expect("the exit was missed").status, "exit code 3");
        cluster.control.teardown().await.unwrap();
    }
}

#[tokio::test]
async fn docker_compose_shows_the_nodes_of_a_cluster() {
    if !docker().is_available().await {
        return;
    }
    let cluster = TestCluster::new(docker()).await;
    cluster.launch("NODE_1", &[], "obedient").await;
    let project = format!("{}-net", cluster.ledger.run());
    let shown = command(&["compose", "-p", &project, "ps"]);
    assert!(shown.contains("node-1"), "{shown}");
    let shown = command(&["compose", "-p", &project, "logs"]);
    assert!(shown.contains("up"), "{shown}");
    cluster.control.teardown().await.unwrap();
    let shown = command(&["compose", "ls", "--all", "--quiet"]);
    assert!(!shown.contains(&project), "{shown}");
}

#[tokio::test]
async fn a_missing_image_is_an_error_with_advice() {
    if !docker().is_available().await {
        return;
    }
    let cluster = TestCluster::new(docker()).await;
    // A registry that closes each connection. It ends with the test program.
    let registry = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let image = format!("{}/nothing:1", registry.local_addr().unwrap());
    std::thread::spawn(move || registry.incoming().for_each(drop));
    let advice = format!("try `docker pull {image}`");
    let no_image = NodeCommand {
        image: Some(image),
        // The program may be another version, so it must not replace the image.
        ..NodeCommand::program(PROGRAM)
    };
    let script = cluster.home.path().join("script");
    std::fs::write(&script, "#!/bin/sh\n").unwrap();
    let executable = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(&script, executable).unwrap();
    let program = NodeCommand::program;
    for (command, part) in [
        (no_image, advice.as_str()),
        (program(script), "scripts need an image"),
        (
            program("no-such-program-here".into()),
            "add its folder to PATH",
        ),
    ] {
        let name = node(&unique("N"));
        cluster.control.place(&name, &[]).await.unwrap();
        let error = cluster
            .control
            .launch(&name, &command)
            .await
            .unwrap_err()
            .to_string();
        assert!(error.contains(part), "{error}");
    }
    cluster.control.teardown().await.unwrap();
}

#[tokio::test]
async fn a_collected_cluster_can_be_started_with_compose() {
    if !docker().is_available().await {
        return;
    }
    let cluster = TestCluster::new(docker()).await;
    let folder = cluster.home.path().join("kept");
    for name in ["NODE_1", "NODE_2"] {
        let files = [ArtifactFile::new("name", name)];
        cluster.launch(name, &files, "obedient").await;
        let (node, target) = (owned(name), folder.join(name));
        cluster.control.collect(&node, &target).await.unwrap();
    }
    cluster.control.teardown().await.unwrap();
    let (project, file) = (unique("by-hand"), folder.join("compose.yaml"));
    let compose = ["compose", "-p", &project, "-f", file.to_str().unwrap()];
    let compose = |args: &[&str]| command(&[&compose, args].concat());
    let up = compose(&["up", "--detach"]);
    let address = compose(&["port", "node-1", "8000"]);
    assert!(address.starts_with("127.0.0.1:"), "{address}{up}");
    let address = address.trim();
    let name = ask_until_answered(address, "config name").await;
    // The other one may still start.
    let answered = "ask node-2:8000 ping";
    let peer = ask_until_answered(address, answered).await;
    compose(&["down", "--volumes", "--timeout", "0"]);
    assert_eq!([&*name, &*peer], ["NODE_1", "pong"]);
}

#[tokio::test]
async fn a_restart_leaves_no_anonymous_volume() {
    if !docker().is_available().await {
        return;
    }
    let cluster = TestCluster::new(docker()).await;
    cluster.launch("NODE_1", &[], "obedient").await;
    let container = |number: u8| format!("{}-net-node-{number}-1", cluster.ledger.run());
    // The image inherits the labels of the cluster, so the teardown removes it.
    let image = unique("with-volume");
    command(&["commit", "--change", "VOLUME /extra", &container(1), &image]);
    let (control, name) = (&cluster.control, node("NODE_2"));
    let placement = control.place(&name, &[http()]).await.unwrap();
    let with_volume = NodeCommand {
        program: None,
        image: Some(image),
        ..serve(PROGRAM.as_ref(), &placement, "obedient")
    };
    control.launch(&name, &with_volume).await.unwrap();
    let format = "{{range .Mounts}}{{.Name}} {{end}}";
    let volumes = command(&["inspect", "--format", format, &container(2)]);
    control
        .kill(&permit("NODE_2", Operation::Kill))
        .await
        .unwrap();
    control
        .start(&permit("NODE_2", Operation::Start))
        .await
        .unwrap();
    control.teardown().await.unwrap();
    let left = command(&["volume", "ls", "--quiet"]);
    let are_left = volumes.split_whitespace().map(|name| left.contains(name));
    assert_eq!(are_left.collect::<Vec<_>>(), [false; 2], "{volumes}");
}
