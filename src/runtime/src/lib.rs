//! The running cluster.
//!
//! A [`Run`] owns the life of its clusters, for features, scenarios and `trellis up` alike.
//! Steps access the nodes of a scenario through [`Cluster`], which checks ownership, capability and state before each operation.

mod checks;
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
mod node_record;
mod operations;
mod recording;
mod renewal;
mod restart;
mod run;
mod saved_data;
mod sources;
mod supervision;
mod tasks;
mod timeline;

pub use cluster::Cluster;
pub use error::OperationError;
pub use excuses::{Excuses, Symptom};
pub use faults::{crash_states::CrashStates, file_calls::BLIND_SPOT, *};
pub use hooks::{OperationHook, OperationHooks};
pub use journal::{Journal, JournalEntry};
pub use logs::own_words;
pub use membership::Membership;
pub use operations::require_all;
pub use run::{ClusterPlan, Dependency, OwnedCluster, Run, RunError, RunRequest, SingleScenario};
pub use saved_data::DataCopies;
pub use sources::NodeSources;
pub use supervision::ClusterSupervision;
pub use supervision::state::CrashRecord;
pub use tasks::{TaskFailure, Tasks};
pub use timeline::{FaultKind, FaultPeriod, Member, RunningLoad, Timeline, TimelineView};
pub use trellis_bootstrap::SharedInventory;
