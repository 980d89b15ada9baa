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

pub use app::ScenarioApp;
pub use error::{StepError, StepResult};
pub use needs::Needs;
pub use probes::Probes;
pub use program::Program;
pub use registry::{AppRegistry, AppSource, FindError};
pub use waiter::Waiter;

/// For the other crates of Trellis. It can change in any release.
#[doc(hidden)]
pub mod __private {
    pub use crate::chain::resending::{until_admitted, until_admitted_once};
    pub use crate::chain::search::{Reception, Sought, follow_sent, transaction_in};
    pub use trellis_consistency::__private::{
        CLIENT_KINDS, Claim, Found, Judgement, anomalies, judge, words_of,
    };

    pub use crate::app::{needed_nodes, ready_within_of};
    pub use crate::chain::driver::{
        Absent, Accounts, ChainDriver, DriverWallets, Encoded, FUNDS_OF_NODE, Input, ProgramDriver,
        SigningAudit, Unsigned, driver_lacks,
    };
    pub use crate::chain::epochs::{ChainClock, TimeUnit};
    pub use crate::chain::finality::settle_finality;
    pub use crate::error::{
        background_failure, error_of_panic, fail_in_background, fail_with_all, not_ready,
    };
    pub use crate::kv::{
        checkpoint::settle,
        findings::{lack_of_success, too_few_successes, wrong_read},
        probe::spread_probe,
        progress::{delete_until_acknowledged, is_unused, try_writes},
        rewind::Past,
        trial::{LASTING_ERROR, LIKELY_LOSS, Reach, TRIAL_COPY, TRIAL_FILE, Trial, lasting_error},
        writer::{Overwrites, start_overwriting},
    };
    pub use crate::registry::let_rehearse;
    pub use crate::waiter::failed_wait;
}
