//! The facade: everything that a test crate needs to run features on its own application.
//!
//! Implement [`Application`], register it with a [`harness`], and call [`Harness::main`].
//! For the steps about keys and leaders, also bind [`kv::ReplicatedKv`].

mod backends;
pub mod command;

pub use backends::harness;
pub use trellis_apps::{AppFile, FileApp};
pub use trellis_bootstrap::{
    Address, Application, ArtifactFile, DynError, NodeCommand, NodePlan, NodePort, PeerPlan,
    PortSpec, Probe, SelfDescription, Transport,
};
#[cfg(feature = "docker")]
pub use trellis_docker::{
    ComposeFiles, ComposeProvider, ComposeServices, DockerConfig, DockerDeployer,
};
pub use trellis_domain::{
    AppName, Capability, CapabilitySet, NetworkIdentity, NodeHandle, NodeName, PeerId,
};
#[cfg(feature = "kubernetes")]
pub use trellis_kubernetes::{KubernetesConfig, KubernetesDeployer, KubernetesProvider};
pub use trellis_local::{LocalConfig, LocalDeployer};
pub use trellis_manual::UpClusters;
pub use trellis_observation as observation;
pub use trellis_runtime::Cluster;
pub use trellis_scenario::{self as scenario, kv};
pub use trellis_steps::{Harness, Program, StepError, StepResult, SuiteApp, TrellisWorld};
