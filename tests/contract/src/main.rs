//! The test program with all backends.

use std::process::ExitCode;

use trellis_docker::DockerDeployer;
use trellis_kubernetes::KubernetesDeployer;
use trellis_local::{LocalConfig, LocalDeployer};

fn main() -> ExitCode {
    let local = LocalDeployer::new(LocalConfig::default());
    deployer_contract::program(&[
        &local,
        &DockerDeployer::default(),
        &KubernetesDeployer::default(),
    ])
}
