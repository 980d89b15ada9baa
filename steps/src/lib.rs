//! The World, the parameter types and the step modules of Trellis.
//!
//! Steps name no provider and no application. They get a cluster from the [`TrellisWorld`], act on it through `trellis-runtime`, and wait on observations; anything specific to an application is behind a [`Port`].
//! Composition roots register applications and backends with a [`Harness`] and run it. Other crates can add steps: see [`Subject`], [`Extension`] and [`effects!`].
//!
//! Each folder imports only those above it:
//!
//! | folder | content |
//! | --- | --- |
//! | `phrase` | what a phrase is: declaration, effects, parameters, matching |
//! | `world` | the state of a scenario, from the draft of its cluster to its release |
//! | `phrases` | the shipped steps, by subject |
//! | `check` | reads features, and simulates each scenario before anything starts |
//! | `harness` | options, the run, and its output |

pub mod check;
mod harness;
mod phrase;
mod phrases;
mod world;

pub use harness::{
    Harness, RemoteRun,
    editor::{EDITOR_FILE, editor_glue},
    phrases::{assertions, topics},
    states::protocol::{Answer, FORGOTTEN_FAILURE, Offer, Order, Script, keeps_trials},
    transcript::{FAILED_INNER_STEP, FAILED_START, TRIAL_REPORT},
};
pub use phrase::{
    Composite, Count, Effect, ExternalRow, HELPED_BY_PEERS, NodeRef, ParameterType,
    PlannedScenario, PlannedStep, RandomFaults, Reads, Recorded, StepArguments, StepEffects,
    StepRole, Subject, VICTIMS, Within, foreign_names, rows_of,
};
pub use phrases::lifecycle::start_nodes;
pub use trellis_domain::Evidence;
pub use trellis_sessions::{Needs, Program, StepError, StepResult};
pub use world::{Draft, Ending, Extension, Passed, Port, SuiteApp, TrellisWorld, Verdict};
