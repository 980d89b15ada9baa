//! The facade: everything that a test crate needs to run features on its own application.
//!
//! A step gets the [`TrellisWorld`], which holds the nodes of its scenario and the observers that poll them.
//! Each is one call away, [`TrellisWorld::inventory`] and [`TrellisWorld::observations`]:
//!
//! ```no_run
//! use trellis::{StepError, TrellisWorld, Verdict, Within, kv::ReplicaView, steps::Needs, then};
//!
//! #[then(expr = "a managed node leads within {duration}")]
//! async fn managed_node_leads(world: &mut TrellisWorld, within: Within) -> Verdict {
//!     let nodes = world.inventory()?;
//!     let replicas = world.observations()?.kv();
//!     let replicas = replicas.ok_or_else(|| StepError::mistake("the application has no leader"))?;
//!     let leads = |view: &ReplicaView| {
//!         let mut managed = nodes.running().filter(|node| node.is_managed());
//!         managed.any(|node| view.leader.as_ref() == Some(node.name()))
//!     };
//!     let evidence = replicas.confirm(Needs::AnyNode, "a managed leader", *within, leads);
//!     let evidence = evidence.await?;
//!     world.passed(evidence)
//! }
//! ```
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
//!
//! These pages show the supported API. Hidden items, and the crates below this one, may change in any release.

mod backends;
pub mod builder;
pub mod command;
mod crash_test;
mod modules;

pub use async_trait::async_trait;
pub use backends::harness;
pub use builder::ScenarioBuilderExt;
pub use crash_test::{CrashTestError, crash_test};
pub use cucumber::{Parameter, gherkin, given, then, when};
// The step attributes expand to these paths.
#[doc(hidden)]
pub use cucumber::{World, codegen, step};
pub use modules::{
    apps, bootstrap, chain, domain, http, kv, network, observation, runtime, scenario, settings,
    steps, systems,
};
pub use readable::NodeUrl;
pub use trellis_apps::{AppFile, FileApp};
pub use trellis_bootstrap::{
    Address, Application, ArtifactFile, AttachProvider, Deployer, DynError, FileMode, NodeCommand,
    NodeControl, NodePlan, NodePort, PeerPlan, PortSpec, Probe, SelfDescription, Transport,
    delegate_application,
};
pub use trellis_chain::ChainSource;
#[cfg(feature = "docker")]
pub use trellis_docker::{
    ComposeFiles, ComposeProvider, ComposeServices, DockerConfig, DockerDeployer,
};
#[cfg(feature = "testcontainers")]
pub use trellis_docker::{TestcontainersService, testcontainers};
pub use trellis_domain::{
    AppName, Capability, CapabilitySet, NetworkIdentity, NodeHandle, NodeName, PeerId,
};
#[cfg(feature = "kubernetes")]
pub use trellis_kubernetes::{KubernetesConfig, KubernetesDeployer, KubernetesProvider};
pub use trellis_local::{LocalConfig, LocalDeployer};
pub use trellis_report::Fact;
pub use trellis_runtime::Cluster;
pub use trellis_scenario::Observations;
pub use trellis_search::{CrashFault, CrashTest};
pub use trellis_sessions::{AppRegistry, AppSource, FindError, ScenarioApp};
pub use trellis_settings::RunSettings;
pub use trellis_static::StaticProvider;
pub use trellis_up::UpClusters;
// The shipped phrases register themselves.
use trellis_steps as _;
// It installs itself.
#[cfg(feature = "grpc")]
use trellis_grpc as _;

pub use trellis_domain::Evidence;
pub use trellis_harness::{
    Harness, effects, expands,
    phrase::{Count, NodeRef, Subject, Within},
    world::{Extension, Port, SuiteApp, TrellisWorld, Verdict},
};
pub use trellis_sessions::{Program, StepError, StepResult};
pub use trellis_systems::applications;
