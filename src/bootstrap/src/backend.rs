//! Shared code of backends. A backend with containers or pods implements [`ContainerCluster`], and [`ContainerControl`] does the rest.

mod container;
mod container_control;
mod container_logs;
pub mod exit_status;
mod ledger_entry;
pub(crate) mod node_run;
mod placed_nodes;
mod saved_copies;
pub mod supervision;

pub use container::{ContainerCluster, ContainerNode, StartRequest, container_ports, host_name};
pub use container_control::ContainerControl;
pub(crate) use container_control::write_public;
pub use ledger_entry::LedgerEntry;
pub use node_run::{NodeProcess, NodeRun, RunEnd, Signal};
pub use placed_nodes::{NodeLock, PlacedNodes};
pub use saved_copies::SavedCopies;
