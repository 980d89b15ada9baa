//! Workloads, waits and checks on a running cluster, for steps and Rust tests.
//!
//! A Rust test describes a [`Scenario`], deploys it on any backend, and runs it:
//!
//! ```no_run
//! use std::time::Duration;
//!
//! use trellis_scenario::{
//!     DeployScenario as _, Kills, NothingLost, Scenario, ScenarioApp, StepResult, Topology, Writes,
//! };
//!
//! async fn no_write_is_lost(
//!     app: impl Into<ScenarioApp>,
//!     deployer: impl trellis_bootstrap::Deployer,
//! ) -> StepResult {
//!     let secs = Duration::from_secs;
//!     let scenario = Scenario::builder("no write is lost when all nodes are killed")
//!         .topology(Topology::full_mesh(3))
//!         .application(app)
//!         .workload(Writes::by_clients(4))
//!         .workload(Kills::every(secs(3)..secs(6)).of_all_nodes())
//!         .expect(NothingLost::within(secs(30)))
//!         .run_for(secs(20))
//!         .build()?;
//!     deployer.deploy(&scenario).await?.run().await?;
//!     Ok(())
//! }
//! ```
//!
//! Not here: ports and sessions (`trellis-sessions`), phrases (`trellis-steps`), and anything that names an application or a backend.

mod arbiter;
mod checkpoint;
mod clients;
mod command_file;
mod deployment;
mod expectations;
mod faults;
mod file;
mod latency;
mod load;
mod monitoring;
mod observations;
mod publishing;
mod runner;
mod scenario;
mod share;
mod topology;
mod undeclared_faults;
mod values;
mod workload;
mod workloads;

pub use clients::{NodeClient, NodeClients};
pub use command_file::CommandFile;
pub use expectations::{
    AllSubmitted, Always, Convergence, FinalTransactions, Finally, Latency, Liveness,
    NoFailedRequest, NothingLost,
};
pub use faults::{
    FaultKind, Faults, Kills, NetworkFaults, Pauses, RandomFaults, RecordedRound, Restarts,
    Schedule, Scope,
};
pub use file::ScenarioFile;
pub use latency::{Latencies, RequestSummary};
pub use load::{Failure, Load};
pub use monitoring::{Monitoring, PrometheusServer, Query};
pub use observations::{Observable, Observations, Upcoming};
pub use publishing::Publishing;
pub use runner::{DeployScenario, Report, Runner, ScenarioFailed};
pub use scenario::{InvalidScenario, Scenario, ScenarioBuilder};
pub use topology::{Shape, Topology};
pub use trellis_bootstrap::{CrashPoint, FileCall};
pub use trellis_network::{Impairment, Loss, NetworkFault, Rate};
pub use trellis_runtime::{
    AimedFault, CallFault, Crash, DamagedFiles, DeclaredFault, DiskFailure, Fault, FullDisk,
    PowerLoss,
};
pub use trellis_sessions::{Needs, ScenarioApp, StepError, StepResult, Waiter, chain, kv};
pub use undeclared_faults::UndeclaredFaults;
pub use values::NodeValues;
pub use workload::{Context, Expectation, Plan, Workload};
pub use workloads::{
    Clients, ConsistentLogs, Inscriptions, Isolated, Linearizable, LoadOutcome, NothingDoubled,
    Reads, Requests, Shows, Transfers, Writes, aim::Aim, keep_mining,
    thread::keep_load_on_this_thread,
};
