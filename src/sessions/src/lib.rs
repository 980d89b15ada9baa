//! Applications as features, scenario files and Rust tests use them.
//!
//! The [`AppRegistry`] finds a [`ScenarioApp`] by its name or file.
//! An application supports key-value or chain operations through a port: [`kv::ReplicatedKv`] or [`chain::ChainApp`].
//! [`KvSession`](kv::KvSession) and [`ChainSession`](chain::ChainSession) use it on one cluster, and remember acknowledged writes and submitted transactions.

mod app;
pub mod chain;
mod error;
pub mod kv;
mod needs;
mod probes;
mod program;
mod registry;
mod tally;
mod waiter;

pub use app::{Needed, ScenarioApp};
pub use chain::{
    driver::{
        Absent, Accounts, ChainDriver, DriverWallets, Encoded, FUNDS_OF_NODE, Input, ProgramDriver,
        SigningAudit, Unsigned, driver_lacks,
    },
    epochs::ChainClock,
    options::genesis_funds,
    resending::{until_admitted, until_admitted_once},
    search::{Reception, Sought, transaction_in},
    time_unit::TimeUnit,
};
pub use error::{
    StepError, StepResult, background_failure, error_of_panic, fail_in_background, fail_with_all,
};
pub use kv::{
    findings::lack_of_success,
    rewind::Past,
    trial::{LASTING_ERROR, LIKELY_LOSS, Reach, TRIAL_COPY, TRIAL_FILE, Trial},
    writer::Overwrites,
};
pub use needs::Needs;
pub use probes::Probes;
pub use program::Program;
pub use registry::{AppRegistry, AppSource, FindError};
pub use trellis_consistency::{CLIENT_KINDS, Claim, Found, Judgement};
pub use waiter::Waiter;
