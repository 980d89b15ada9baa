//! The model of a cluster: nodes, their origin and ownership, permitted operations, and the inventory.
//!
//! This crate holds values and rules. It does no I/O and knows no async runtime; `trellis-bootstrap` and `trellis-runtime` start nodes and wait for them.
//!
//! Suggested reading order: [`NodeName`] and [`NodeIdentity`], [`Origin`] and [`Ownership`], [`Capability`], [`NodeHandle`], [`NodeInventory`], [`ScenarioSources`], [`Permit`] and [`OwnedNode`].

mod capability;
mod context;
mod endpoint;
mod evidence;
mod impact;
mod invariant;
mod inventory;
mod kind;
mod merge;
mod name;
mod network;
mod node;
mod operation;
mod origin;
mod owned;
mod readiness;
mod secret;
mod sources;
mod verdict;

pub use capability::{Capability, CapabilitySet};
pub use context::ClusterContext;
pub use endpoint::{Endpoint, EndpointError, HostPort};
pub use evidence::{Evidence, NoEvidence};
pub use impact::Impact;
pub use invariant::{InvariantMonitor, Lapse, Sighting};
pub use inventory::{InventoryError, NodeInventory, UnknownNode};
pub use kind::{KindCounts, KindCountsError, NodeKinds};
pub use merge::MergeError;
pub use name::{AppName, ClusterName, EndpointName, KindName, NameError, NodeName, PeerId, RunId};
pub use network::{NetworkIdentity, NetworkMismatch, UnknownIdentity};
pub use node::{NoEndpoint, NodeFacts, NodeHandle, NodeIdentity, NodeSighting, NodeState};
pub use operation::{Operation, OptIns, Permit, Refusal};
pub use origin::{Origin, Ownership};
pub use owned::{NotOwned, OwnedNode};
pub use readiness::{ReadinessPolicy, ReadinessTally, ReadinessVerdict};
pub use secret::{Credential, Secret};
pub use sources::{
    AttachSpec, ExternalNode, ManagedNode, ScenarioSources, ScenarioSpec, SourcesError, start_waves,
};
pub use verdict::VerdictKind;
