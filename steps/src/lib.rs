//! The World, the parameter types and the step modules of Trellis.
//!
//! Steps name no provider and no application. They get a cluster from the [`TrellisWorld`], act on it through `trellis-runtime`, and wait on observations; anything specific to an application is behind a [`Port`].
//! Composition roots register applications and backends with a [`Harness`] and run it. Other crates can add steps: see [`Subject`], [`Extension`] and [`effects!`].

mod app;
mod apps;
mod chain;
pub mod check;
mod cluster;
mod disks;
mod dispatch;
mod draft;
mod effect;
mod extension;
mod external;
mod glue;
mod harness;
mod kinds;
#[doc(hidden)]
pub mod kv;
#[doc(hidden)]
pub mod legacy;
mod lifecycle;
mod monitoring;
mod network;
mod parameters;
mod random;
mod retry;
mod roles;
mod scenario;
mod serial;
mod snapshots;
mod sources;
mod subject;
mod suite;
mod table;
mod values;
mod verdict;
mod world;

pub use app::SuiteApp;
pub use draft::Draft;
pub use effect::{Effect, Recorded, StepArguments, StepEffects, foreign_names};
pub use extension::Extension;
pub use external::ExternalRow;
pub use glue::editor_glue;
pub use harness::{Harness, RemoteRun};
#[doc(hidden)]
#[expect(deprecated)]
pub use legacy::{CfgsyncCommands, HarnessOptions};
pub use lifecycle::start_nodes;
pub use parameters::{Count, NodeRef, ParameterType, Within};
pub use subject::{Port, Subject};
pub use table::rows_of;
pub use trellis_domain::Evidence;
pub use trellis_sessions::{Needs, Program, StepError, StepResult};
pub use values::Reads;
pub use verdict::{Passed, Verdict};
pub use world::TrellisWorld;

use scenario::{ScenarioKey, ScenarioRef};
use suite::{ScenarioPlan, Suite};
