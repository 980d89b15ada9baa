//! Starts the cluster of a scenario: orchestrator, readiness barrier, preflight, run ledger, and the ports to applications and backends.
//!
//! Suggested reading order: [`Application`], [`Deployer`] and [`AttachProvider`] (the ports), [`bootstrap`] (the nine steps), [`Fleet`] (managed nodes and their files), [`ReadinessBarrier`], [`RunLedger`].

mod addresses;
mod administration;
mod application;
mod attach;
pub mod backend;
mod barrier;
mod blind_spots;
mod cluster_files;
mod cluster_hooks;
mod compatibility;
mod config_server;
mod delegate;
mod deployer;
mod discovery;
mod error;
mod faults;
mod fleet;
mod identity;
mod init;
mod instance;
mod join;
mod lease;
mod ledger;
mod node_command;
mod node_files;
mod node_operations;
mod open_files;
mod orchestrator;
mod patch;
mod peers;
mod preflight;
mod program_files;
mod progress;
mod provider_error;
mod provisioning;
mod readiness;
mod reap;
mod shared_inventory;
mod shutdown;
mod validation_error;

pub use addresses::{Address, NodePort, PortSpec, Transport};
pub use administration::{AdminRequest, change_membership};
pub use application::{
    Application, NodePlan, PeerPlan, SERVERLESS, SUCCEEDED, SelfDescription, shared_folder,
};
pub use attach::{
    AttachError, AttachProvider, ClusterLayout, DiscoveredNode, Discovery, Missing, MissingNode,
};
pub use barrier::{ReadinessBarrier, probe_within};
pub use blind_spots::{incomplete_files, refused_calls, unseen_calls, with_refused_calls};
pub use cluster_files::{ClusterFileError, ClusterFiles, DescribedCluster};
pub use cluster_hooks::ClusterHooks;
pub use compatibility::{Incompatibility, UnknownField};
pub use deployer::{
    ClusterRequest, Deployer, NodeControl, PRIVATE_DATA_MARKER, Placement, PortAccess,
    is_disk_full, log_file,
};
pub use error::BootstrapError;
pub use faults::{Damage, DiskChange, FaultSupport, FilePattern, Interference};
pub use fleet::{Fleet, SavedData};
pub use init::{InitOutcome, InitOutputs, InitRunner};
pub use instance::{ExitReport, ForeignListener, Instance, StopReport};
pub use join::{JoinRequest, join};
pub use lease::{Lease, Lender, LentNode, Terms};
pub use ledger::{
    AbandonedRun, KnownRuns, LedgerError, Resource, RunLedger, known_runs, newer_runs,
};
pub use node_command::NodeCommand;
pub use node_operations::NodeOperations;
pub use open_files::{inherited_open_files, raise_open_files};
pub use orchestrator::{BootstrapRequest, Bootstrapped, bootstrap};
pub use patch::{
    PatchError, apply_overrides,
    copy::{in_order, with_needed_copies},
    document::Document,
    merge_yaml,
};
pub use preflight::PlannedOperation;
pub use program_files::find_program;
pub use progress::{Progress, Silent};
pub use provider_error::{NodeAction, ProviderError};
pub use provisioning::{FailedCheck, InitStage, NodeProfile, Provisioning, assign_kind};
pub use readable::in_one_line;
pub use readiness::{NodeReadiness, Probe};
pub use reap::{ReapError, ReapReport};
pub use shared_inventory::SharedInventory;
pub use shutdown::{Shutdown, StopSignal, UnknownSignal};
pub use validation_error::{PlannedRefusal, ValidationError};

/// The type of a node's files, so that an application needs no other crate.
pub use cfgsync_core::{ArtifactFile, FileMode};

/// What the ports say about logs.
pub use trellis_logs::{LogAlarms, LogTail};

/// The port to the links between nodes.
pub use trellis_network::NetworkControl;

/// The supervisor of a node, and the terms of its requests.
pub use trellis_supervisor::{
    Aftermath, CallCount, CommandScope, CrashPoint, FileCall, FileContent, Loss, Moment,
    OutsideChanges, PastCalls, PointAction, Recorded, Recording, Restored, Scope, State, States,
    Supervisor, SupervisorError, Syncs, Undone, check as check_supervisor,
};

/// For [`delegate_application!`].
#[doc(hidden)]
pub use trellis_domain as domain;

/// Any error that an application or provider returns.
pub type DynError = Box<dyn std::error::Error + Send + Sync>;
