//! The `[replica]` table.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::file::AppFile;

/// A key of the `[replica]` table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ReplicaField {
    /// The id by which other nodes refer to this one.
    Id,
    /// The id of the leader that it follows.
    Leader,
    /// Its term.
    Term,
    /// The index of the last log entry that it applied.
    Applied,
    /// A value that is equal on nodes with equal data.
    Digest,
    /// The ids of all voters.
    Voters,
}

impl ReplicaField {
    /// Its key in a file.
    pub fn key(self) -> &'static str {
        match self {
            Self::Id => "replica.id",
            Self::Leader => "replica.leader",
            Self::Term => "replica.term",
            Self::Applied => "replica.applied",
            Self::Digest => "replica.digest",
            Self::Voters => "replica.voters",
        }
    }
}

impl AppFile {
    /// Whether `[replica]` has this key.
    pub fn reports(&self, field: ReplicaField) -> bool {
        self.all_kinds()
            .any(|file| file.replica.contains_key(&field))
    }
}
