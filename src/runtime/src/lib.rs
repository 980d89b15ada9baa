//! The running cluster.
//!
//! A [`Run`] owns the life of its clusters, for features, scenarios and `trellis up` alike.
//! Steps access the nodes of a scenario through [`Cluster`], which checks ownership, capability and state before each operation.

mod cluster;
mod crash_data;
mod crashes;
mod dependencies;
mod error;
mod excuses;
mod faults;
mod hooks;
mod inspection;
mod join;
mod journal;
mod kept;
mod kinds;
mod logs;
mod membership;
mod monitor;
mod operations;
mod own_words;
mod panics;
mod recording;
mod restart;
mod run;
mod saved_data;
mod sources;
mod tasks;
mod timeline;

pub use cluster::Cluster;
pub use error::OperationError;
pub use faults::*;
pub use hooks::OperationHook;
pub use journal::{Journal, JournalEntry};
pub use logs::LogDigest;
pub use run::{ClusterPlan, Dependency, OwnedCluster, Run, RunError, RunRequest, SingleScenario};
pub use sources::NodeSources;
pub use tasks::{TaskFailure, Tasks, panic_message};
#[doc(hidden)]
pub use timeline::{FaultKind, FaultPeriod, Member, Timeline, TimelineView};
pub use trellis_bootstrap::SharedInventory;

/// For the other crates of Trellis. It can change in any release.
#[doc(hidden)]
pub mod __private {
    pub use crate::inspection::{all_clusters, all_nodes, collect_data, is_disrupted, report_logs};
    pub use crate::{
        crash_data::{CrashRecord, crash_records, keep_crash_data},
        dependencies::Dependencies,
        excuses::{Excuses, Symptom},
        faults::{crash_states::CrashStates, file_calls::BLIND_SPOT},
        journal::operations_on,
        kept::{is_ours, network_to_lend},
        operations::require_all,
        own_words::own_words,
        run::{dependency_as, on_lease},
        timeline::view::faults_apart_from_joins,
    };
}
