//! The facade: everything that a test crate needs to run features on its own application.
//!
//! A test program calls [`harness`] and then [`Harness::main`]. To extend it:
//!
//! | with | implement | and register it by |
//! | --- | --- | --- |
//! | an application | [`Application`] | [`Harness::app`] |
//! | key-value steps | [`kv::ReplicatedKv`] | [`SuiteApp::with_kv`] |
//! | a chain binding | [`scenario::chain::ChainApp`], [`ChainSource`] | [`AppRegistry::add_binding`] |
//! | a backend | [`Deployer`], [`NodeControl`] | [`Harness::deployer`] |
//! | steps | functions with [`given`], [`when`] or [`then`] | `extern crate trellis as cucumber;` |

mod backends;
pub mod builder;
pub mod command;
mod legacy;

pub use async_trait::async_trait;
pub use backends::harness;
pub use builder::ScenarioBuilderExt;
pub use cucumber::{Parameter, gherkin, given, then, when};
// The step attributes expand to these paths.
#[doc(hidden)]
pub use cucumber::{World, codegen, step};
#[doc(hidden)]
pub use legacy::record;
pub use node_http as http;
pub use readable::NodeUrl;
pub use trellis_apps::{self as apps, AppFile, FileApp};
pub use trellis_bootstrap::{
    self as bootstrap, Address, Application, ArtifactFile, AttachProvider, Deployer, DynError,
    FileMode, NodeCommand, NodeControl, NodePlan, NodePort, PeerPlan, PortSpec, Probe,
    SelfDescription, Transport, delegate_application,
};
pub use trellis_chain::{self as chain, ChainSource};
#[cfg(feature = "docker")]
pub use trellis_docker::{
    ComposeFiles, ComposeProvider, ComposeServices, DockerConfig, DockerDeployer,
};
#[cfg(feature = "testcontainers")]
pub use trellis_docker::{TestcontainersService, testcontainers};
pub use trellis_domain::{
    self as domain, AppName, Capability, CapabilitySet, NetworkIdentity, NodeHandle, NodeName,
    PeerId,
};
#[cfg(feature = "kubernetes")]
pub use trellis_kubernetes::{KubernetesConfig, KubernetesDeployer, KubernetesProvider};
pub use trellis_local::{LocalConfig, LocalDeployer};
pub use trellis_manual::UpClusters;
pub use trellis_network as network;
pub use trellis_observation as observation;
pub use trellis_runtime::{self as runtime, Cluster};
pub use trellis_scenario::{self as scenario, kv};
pub use trellis_sessions::{AppRegistry, AppSource, FindError, ScenarioApp};
pub use trellis_settings::{self as settings, RunSettings};
pub use trellis_static::StaticProvider;
#[doc(hidden)]
#[expect(deprecated)]
pub use trellis_steps::CfgsyncCommands;
pub use trellis_steps::{
    self as steps, Count, Evidence, Extension, Harness, NodeRef, Port, Program, StepError,
    StepResult, Subject, SuiteApp, TrellisWorld, Verdict, Within, effects,
};
pub use trellis_systems::{self as systems, applications};
