//! Checkpoints: the position of views in the stream.

use serde::{Deserialize, Serialize};

use crate::shards::ShardSet;

/// Everything up to `sequence` is in the views of these shards, and nothing beyond it.
///
/// It names the stream and the program, because sequences are reused when a stream is created again, and views of two programs must not be mixed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    /// The shards of the views.
    pub shards: ShardSet,
    /// The last sequence that is in the views; 0 before the first.
    pub sequence: u64,
    /// When the message at `sequence` was published, in nanoseconds since 1970; `None` at 0.
    pub published: Option<i128>,
    /// When the stream was created, in nanoseconds since 1970.
    pub stream_created: i128,
    /// The source: the stream, its subjects and the rules for tenants.
    pub source: String,
    /// The program that made the views.
    pub program: String,
    /// Whether the views have caught up with the stream at least once.
    pub complete: bool,
}

impl Checkpoint {
    /// Whether both are equal except for their shards, so that they can be joined.
    pub(crate) fn can_merge(&self, other: &Self) -> bool {
        let other = Self {
            shards: self.shards,
            ..other.clone()
        };
        *self == other
    }
}
