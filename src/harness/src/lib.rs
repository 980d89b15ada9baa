//! The engine that runs features. The phrases themselves are in `trellis-steps`.
//!
//! Composition roots register applications and backends with a [`Harness`] and run it. Other crates can add steps: see [`phrase::Subject`], [`world::Extension`] and [`effects!`].
//!
//! Each folder imports only those above it:
//!
//! | folder | content |
//! | --- | --- |
//! | [`phrase`] | what a phrase is: declaration, effects, parameters, matching |
//! | [`world`] | the state of a scenario, from the draft of its cluster to its release |
//! | [`check`] | reads features, and simulates each scenario before anything starts |
//! | `run` | options, the run, and its output |

pub mod check;
pub mod phrase;
mod run;
pub mod world;

pub use run::{
    Harness, RemoteRun,
    editor::{EDITOR_FILE, editor_glue},
    phrases::{assertions, topics},
    states::protocol::{Answer, FORGOTTEN_FAILURE, Offer, Order, Script, keeps_trials},
    transcript::{FAILED_INNER_STEP, FAILED_START, TRIAL_REPORT},
};
