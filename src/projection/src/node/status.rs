//! The status of a node.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{
    shards::ShardSet,
    storage::{Snapshot, StorageError},
    stream::{BlockedReason, Interruption, StreamState},
    types::ViewTable,
};

/// The current status of a node.
#[derive(Debug, Clone, Default)]
pub struct NodeStatus {
    /// The state of a node.
    pub state: NodeState,
    /// Whether there is a connection to the server.
    pub connected: bool,
    /// The last known sequence of the stream.
    pub stream_last: u64,
    /// How many events were received.
    pub received: u64,
    /// How often a subscription ended, by the reason.
    pub restarts: BTreeMap<Interruption, u64>,
    /// The last storage error, while commits wait for free space.
    pub storage_error: Option<String>,
    /// The error that stopped the node. It serves no views any more, and must be restarted.
    pub failed: Option<String>,
    /// The size of the store on disk.
    pub used_bytes: u64,
    /// The generations. One has several entries if its shards are at different checkpoints.
    pub generations: Vec<GenerationStatus>,
    /// Whether the subscriptions must change.
    pub(crate) attach: bool,
    /// The first event that the stream still has, once that is known.
    pub(crate) stream_first: Option<u64>,
    /// New generations that have caught up, but may lack events of the served one.
    pub(crate) withheld: BTreeSet<ViewTable>,
}

/// The state of a node.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum NodeState {
    /// It has not read the stream yet.
    #[default]
    Starting,
    /// It folds events as they come.
    Running,
    /// It cannot read the stream, and tries again.
    Waiting {
        /// The cause.
        reason: String,
    },
    /// It has ended.
    Stopped,
}

/// The purpose of a generation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Queries are answered from it.
    Served,
    /// It will be served.
    New,
    /// It was served, and can be again.
    Old,
    /// It is being compared with the served one.
    Check,
}

/// The progress of a generation of views.
#[derive(Debug, Clone)]
pub struct GenerationStatus {
    /// The generation.
    pub table: ViewTable,
    /// Its role.
    pub role: Role,
    /// The shards that this entry is about.
    pub shards: ShardSet,
    /// The last event that is in the stored views.
    pub checkpoint: u64,
    /// The last event that was folded.
    pub(crate) folded: u64,
    /// How many events are left to fold.
    pub behind: u64,
    /// When the last folded event was published, in nanoseconds since 1970.
    pub published: Option<i128>,
    /// Whether it has caught up with the stream at least once.
    pub complete: bool,
    /// Whether it has caught up since the node was started.
    pub caught_up: bool,
    /// Why it is not updated.
    pub blocked: Option<BlockedReason>,
    /// How many views are parked, in all shards.
    pub parked: usize,
    /// How many events are in quarantine, in all shards.
    pub quarantined: usize,
}

impl NodeStatus {
    /// The status of the stored views, before the stream is read.
    pub(super) fn stored(snapshot: &Snapshot) -> Result<Self, StorageError> {
        let mut status = Self::default();
        for table in snapshot.tables()? {
            let is_served = snapshot.served(&table.view_type)?.as_ref() == Some(&table);
            for checkpoint in snapshot.checkpoints(&table)? {
                status.generations.push(GenerationStatus {
                    table: table.clone(),
                    role: if is_served { Role::Served } else { Role::Old },
                    shards: checkpoint.shards,
                    checkpoint: checkpoint.sequence,
                    folded: checkpoint.sequence,
                    behind: 0,
                    published: checkpoint.published,
                    complete: checkpoint.complete,
                    caught_up: false,
                    blocked: None,
                    parked: 0,
                    quarantined: 0,
                });
            }
        }
        Ok(status)
    }

    pub(super) fn record(&mut self, stream: &StreamState) {
        self.stream_first = Some(stream.first);
        self.stream_last = stream.last;
    }

    /// The entries of one generation.
    pub(super) fn of(&self, table: &ViewTable) -> impl Iterator<Item = &GenerationStatus> {
        self.generations
            .iter()
            .filter(move |one| one.table == *table)
    }

    /// The generations, apart from those that a verification builds.
    pub(crate) fn without_checks(&self) -> impl Iterator<Item = &GenerationStatus> {
        self.generations.iter().filter(|it| it.role != Role::Check)
    }

    /// Whether everything that is served is at `sequence` or further.
    pub fn has_reached(&self, sequence: u64) -> bool {
        let served = self.generations.iter();
        let mut served = served.filter(|one| one.role == Role::Served).peekable();
        served.peek().is_some() && served.all(|one| one.checkpoint >= sequence)
    }
}
