//! Shares: the parts of a generation that are at different checkpoints.

use crate::{shards::ShardSet, storage::Checkpoint, stream::BlockedReason};

/// Shards of a generation that have the same checkpoint.
#[derive(Debug)]
pub(in crate::fold) struct Share {
    /// The last folded event.
    pub(in crate::fold) checkpoint: Checkpoint,
    /// The last event of the last closed batch, and of the last committed one.
    pub(super) closed: u64,
    pub(super) committed: u64,
    /// The feed that reads it.
    pub(in crate::fold) feed: Option<u64>,
    /// How many events are waiting, as last reported.
    pub(super) pending: u64,
    /// Whether it has caught up since it was opened.
    pub(super) caught_up: bool,
    pub(in crate::fold) blocked: Option<BlockedReason>,
}

impl Share {
    pub(super) fn new(checkpoint: Checkpoint) -> Self {
        let sequence = checkpoint.sequence;
        Self {
            checkpoint,
            closed: sequence,
            committed: sequence,
            feed: None,
            pending: 0,
            caught_up: false,
            blocked: None,
        }
    }

    pub(super) fn is_idle(&self, clearing: ShardSet) -> bool {
        self.feed.is_none() && (self.checkpoint.shards & clearing).is_empty()
    }

    pub(super) fn reads(&self, feed: u64, sequence: u64) -> bool {
        // Events come in order from the checkpoint on, so an event up to the checkpoint was folded before.
        self.feed == Some(feed) && self.checkpoint.sequence < sequence
    }

    pub(super) fn advance(&mut self, sequence: u64, published: i128) {
        self.checkpoint.sequence = sequence;
        self.checkpoint.published = Some(published);
    }

    pub(super) fn can_merge(&self, other: &Self) -> bool {
        self.checkpoint.can_merge(&other.checkpoint)
            && self.committed == other.committed
            && self.feed == other.feed
            && self.caught_up == other.caught_up
            && self.blocked == other.blocked
    }
}
