//! Snapshots: the saved data of nodes with the identity of their chain, for the same cluster, a later cluster, or a later run.
//!
//! The backend keeps a copy for as long as its cluster exists. A snapshot becomes a file when it is taken if the run has a snapshot folder, and otherwise when its cluster is replaced.

mod manifest;
mod restore;
mod save;
mod store;

use std::collections::BTreeMap;

use parking_lot::Mutex;
use trellis_domain::NodeName;

pub use manifest::SnapshotName;
pub(crate) use manifest::{Chain, Manifest};
pub(crate) use store::Stored;

/// The snapshots of a scenario.
#[derive(Default)]
pub(crate) struct Snapshots(Mutex<State>);

#[derive(Default)]
struct State {
    /// Those that the scenario has taken or read. Another scenario may store others under the same names meanwhile.
    known: BTreeMap<SnapshotName, Snapshot>,
    /// The nodes that got the data of a snapshot, and have not run since.
    restored: BTreeMap<NodeName, Manifest>,
}

#[derive(Clone)]
struct Snapshot {
    manifest: Manifest,
    /// Whether the backend of the current cluster has a copy.
    is_in_cluster: bool,
    /// Its file, or why it has none.
    file: Option<Result<Stored, String>>,
}
