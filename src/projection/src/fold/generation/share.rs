//! Shares: the parts of a generation that are at different checkpoints.

use super::HeadStart;
use crate::{
    fold::decode::Decoded,
    shards::ShardSet,
    storage::Checkpoint,
    stream::{BlockedReason, StreamState, examine},
};

/// Shards of a generation that have the same checkpoint.
#[derive(Debug)]
pub(in crate::fold) struct Share {
    /// The last folded event.
    pub(in crate::fold) checkpoint: Checkpoint,
    /// Later events that are in the views already, and the source of the checkpoint without them.
    head_start: Option<(String, HeadStart)>,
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
        let head_start = HeadStart::split(&checkpoint.source);
        Self {
            head_start: head_start.map(|(source, it)| (source.to_owned(), it)),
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
        if let Some((source, _)) = self.head_start.take_if(|(_, it)| it.end() <= sequence) {
            self.checkpoint.source = source;
        }
    }

    pub(super) fn has_head_start(&self) -> bool {
        self.head_start.is_some()
    }

    /// Whether an event after the checkpoint is in the views already.
    pub(super) fn has_applied(&self, decoded: &Decoded) -> bool {
        let head_start = self.head_start.as_ref();
        head_start.is_some_and(|(_, it)| it.covers(decoded))
    }

    /// Checks whether reading can continue: at the checkpoint, and at the end of the head start.
    pub(super) fn examine(
        &mut self,
        facts: &StreamState,
        source: &str,
        gap: u64,
    ) -> Result<(), BlockedReason> {
        // Servers report another time of creation after an update and a restart. A known message identifies the stream too.
        let end = self.head_start.as_ref();
        let end = end.map(|(_, it)| (it.end(), it.published));
        let (sequence, published) =
            end.unwrap_or((self.checkpoint.sequence, self.checkpoint.published));
        if published.is_some() && facts.published.get(&sequence) == published.as_ref() {
            self.checkpoint.stream_created = facts.created;
        }
        let Some((own_source, head_start)) = &self.head_start else {
            if self.checkpoint.published.is_none() {
                self.checkpoint.stream_created = facts.created;
            }
            return examine(facts, &self.checkpoint, source, gap);
        };
        let mut checkpoint = Checkpoint {
            source: own_source.clone(),
            ..self.checkpoint.clone()
        };
        examine(facts, &checkpoint, source, gap)?;
        (checkpoint.sequence, checkpoint.published) = (head_start.end(), head_start.published);
        examine(facts, &checkpoint, source, gap)
    }

    pub(super) fn can_merge(&self, other: &Self) -> bool {
        self.checkpoint.can_merge(&other.checkpoint)
            && self.committed == other.committed
            && self.feed == other.feed
            && self.caught_up == other.caught_up
            && self.blocked == other.blocked
    }
}
