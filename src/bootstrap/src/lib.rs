//! Starts the cluster of a scenario: orchestrator, readiness barrier, preflight, run ledger, and the ports to applications and backends.
//!
//! Suggested reading order: [`Application`], [`Deployer`] and [`AttachProvider`] (the ports), [`bootstrap`] (the nine steps), [`Fleet`] (managed nodes and their files), [`ReadinessBarrier`], [`RunLedger`].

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
mod join;
mod lease;
mod ledger;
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
mod reap;
mod shared_inventory;
mod shutdown;

pub use administration::{AdminRequest, change_membership};
pub use application::{
    Address, Application, NodeCommand, NodePlan, NodePort, PeerPlan, PortSpec, Probe, SERVERLESS,
    SelfDescription, Transport, shared_folder,
};
pub use attach::{
    AttachError, AttachProvider, ClusterLayout, DiscoveredNode, Discovery, MissingNode,
};
pub use barrier::{NodeReadiness, ReadinessBarrier, probe_within};
pub use blind_spots::{incomplete_files, refused_calls, unseen_calls, with_refused_calls};
pub use cluster_files::{ClusterFileError, ClusterFiles, DescribedCluster};
pub use cluster_hooks::ClusterHooks;
pub use compatibility::{Incompatibility, UnknownField};
pub use deployer::{
    ClusterRequest, Deployer, ExitReport, ForeignListener, Instance, NodeControl, Placement,
    PortAccess, StopReport, is_disk_full, log_file,
};
pub use discovery::Missing;
pub use error::BootstrapError;
pub use faults::{Damage, DiskChange, FaultSupport, FilePattern, Interference};
pub use fleet::{Fleet, InitOutputs, SavedData};
pub use init::{InitOutcome, InitRunner};
pub use join::{JoinRequest, join};
pub use lease::{Lease, Lender, LentNode, Terms};
pub use ledger::{
    AbandonedRun, KnownRuns, LedgerError, Resource, RunLedger, known_runs, newer_runs,
};
pub use node_operations::NodeOperations;
pub use open_files::{inherited_open_files, raise_open_files};
pub use orchestrator::{BootstrapRequest, Bootstrapped, bootstrap};
pub use patch::{
    PatchError, apply_overrides,
    copy::{in_order, with_needed_copies},
    document::Document,
    merge_yaml,
};
pub use preflight::{PlannedOperation, PlannedRefusal, ValidationError};
pub use program_files::find_program;
pub use progress::{Progress, Silent};
pub use provider_error::{NodeAction, ProviderError};
pub use provisioning::{FailedCheck, InitStage, NodeProfile, Provisioning, assign_kind};
pub use readable::in_one_line;
pub use reap::{ReapError, ReapReport};
pub use shared_inventory::SharedInventory;
pub use shutdown::{Shutdown, StopSignal, UnknownSignal};

/// The type of a node's files, so that an application needs no other crate.
pub use cfgsync_core::{ArtifactFile, FileMode};

/// What the ports say about logs.
pub use trellis_logs::{LogAlarms, LogTail};

/// The port to the links between nodes.
pub use trellis_network::NetworkControl;

/// The supervisor of a node, and the terms of its requests.
pub use trellis_supervisor::{
    CallCount, CrashPoint, FileCall, Loss, Moment, PointAction, Recorded, Recording, Restored,
    State, States, Supervisor, Syncs,
};

/// For [`delegate_application!`].
#[doc(hidden)]
pub use trellis_domain as domain;

/// Any error that an application or provider returns.
pub type DynError = Box<dyn std::error::Error + Send + Sync>;
