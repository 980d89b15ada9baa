//! The removal of built images. In its own test program, because other tests use these images.

use std::{process::Command, sync::Arc};

use deployer_contract::{Backend, TestCluster};
use trellis_docker::DockerDeployer;

const PROGRAM: &str = env!("CARGO_BIN_EXE_contract-program");

#[tokio::test]
async fn built_images_can_be_removed() {
    // The name gives it an image of its own. A container that another test has left keeps that test's image in use.
    let folder = tempfile::tempdir().unwrap();
    let name = format!("program-{}", folder.path().file_name().unwrap().display());
    let program = folder.path().join(&name);
    std::os::unix::fs::symlink(PROGRAM, &program).unwrap();
    let filter = format!("label=trellis.program=/trellis/bin/{name}");
    let backend = Backend {
        deployer: Arc::new(DockerDeployer::default()),
        program,
    };
    if !backend.is_available().await {
        return;
    }
    let cluster = TestCluster::new(backend.clone()).await;
    cluster.launch("NODE_1", &[], "obedient").await;
    let made = || {
        let mut images = Command::new("docker");
        images.args(["images", "--quiet", "--filter", &filter]);
        String::from_utf8(images.output().unwrap().stdout).unwrap()
    };
    backend.deployer.remove_images().await.unwrap();
    assert!(!made().is_empty(), "it is in use");
    cluster.control.teardown().await.unwrap();
    backend.deployer.remove_images().await.unwrap();
    assert_eq!(made(), "");
}
