//! Checks: whether a checkpoint is still valid for the stream, before reading continues after it.
//!
//! Streams are deleted and created again, and may lose their last messages when a machine loses power. Then sequences are used again, and reading on would skip events without notice.

use thiserror::Error;

use super::StreamState;
use crate::{storage::Checkpoint, types::ViewType};

/// Why views are not updated.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum BlockedReason {
    /// The stream was deleted and created again.
    #[error("the stream was deleted and created again")]
    StreamRecreated,
    /// The stream ends before the checkpoint.
    #[error("the stream lost messages: it ends at {last}, before the checkpoint {checkpoint}")]
    StreamTruncated {
        /// The checkpoint.
        checkpoint: u64,
        /// The last sequence of the stream.
        last: u64,
    },
    /// The message at the checkpoint is another one.
    #[error("the stream lost messages and reused the sequence of the checkpoint {checkpoint}")]
    StreamRewritten {
        /// The checkpoint.
        checkpoint: u64,
    },
    /// The stream removed events that were not read yet.
    #[error("the stream removed the events between the checkpoint {checkpoint} and event {first}")]
    EventsLost {
        /// The checkpoint.
        checkpoint: u64,
        /// The first event that is left.
        first: u64,
    },
    /// The settings name another stream, other subjects or other tenants than the views are made of.
    #[error("the stream, subject or tenant settings have changed since the views were built")]
    SourceChanged,
    /// An event cannot be applied, and the policy is to halt.
    #[error("event {sequence} cannot be applied: {reason}")]
    Poison {
        /// The event.
        sequence: u64,
        /// The reason.
        reason: String,
    },
    /// The quarantine is full.
    #[error("{events} events are in quarantine")]
    QuarantineFull {
        /// How many events it holds.
        events: usize,
    },
}

impl BlockedReason {
    /// Advice for the operator of `view_type`.
    pub fn advice(&self, view_type: &ViewType) -> String {
        match self {
            Self::EventsLost { .. } => format!(
                "projection accept-gap {view_type} to continue without them, or restore the stream"
            ),
            Self::Poison { sequence, .. } => format!(
                "projection drop {view_type} {sequence} to continue without it, or deploy a program that can apply it"
            ),
            Self::QuarantineFull { .. } => format!(
                "deploy a program that can apply them, projection drop {view_type} SEQUENCE to continue without some, or raise quarantine_events_max"
            ),
            _ => format!(
                "projection rebuild {view_type} to replace the views with those of the events that the stream has now"
            ),
        }
    }

    /// Whether it depends on the stream, so that the next check may end it.
    pub(crate) fn depends_on_stream(&self) -> bool {
        !matches!(self, Self::Poison { .. } | Self::QuarantineFull { .. })
    }
}

/// Checks whether reading can continue after `checkpoint`. An operator has accepted that events before `gap` are missing.
///
/// # Errors
/// Why events would be lost, or views mixed.
pub(crate) fn examine(
    facts: &StreamState,
    checkpoint: &Checkpoint,
    source: &str,
    gap: u64,
) -> Result<(), BlockedReason> {
    let sequence = checkpoint.sequence;
    if checkpoint.source != source {
        return Err(BlockedReason::SourceChanged);
    }
    if checkpoint.stream_created != facts.created {
        return Err(BlockedReason::StreamRecreated);
    }
    if sequence > facts.last {
        return Err(BlockedReason::StreamTruncated {
            checkpoint: sequence,
            last: facts.last,
        });
    }
    if facts.first > sequence + 1 && facts.first > gap {
        return Err(BlockedReason::EventsLost {
            checkpoint: sequence,
            first: facts.first,
        });
    }
    // The message itself may have been removed since, as limits of subjects do.
    if let (Some(stored), Some(found)) = (checkpoint.published, facts.published.get(&sequence))
        && stored != *found
    {
        return Err(BlockedReason::StreamRewritten {
            checkpoint: sequence,
        });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shards::ShardSet;

    fn checkpoint() -> Checkpoint {
        Checkpoint {
            shards: ShardSet::ALL,
            sequence: 100,
            published: Some(1_000),
            stream_created: 7,
            source: "EVENTS".to_owned(),
            program: "p".to_owned(),
            complete: true,
        }
    }

    fn facts() -> StreamState {
        StreamState {
            created: 7,
            first: 1,
            last: 200,
            published: [(100, 1_000)].into(),
        }
    }

    #[test]
    fn reading_continues_on_an_unchanged_stream() {
        let at = |facts| examine(&facts, &checkpoint(), "EVENTS", 0);
        assert_eq!(at(facts()), Ok(()));
        let first = 101;
        assert_eq!(at(StreamState { first, ..facts() }), Ok(()));
        // The message at the checkpoint may have been removed by itself.
        let published = [].into();
        assert_eq!(
            at(StreamState {
                published,
                ..facts()
            }),
            Ok(())
        );
    }

    #[test]
    fn reading_stops_if_events_would_be_lost_or_mixed() {
        let at = |facts, gap| examine(&facts, &checkpoint(), "EVENTS", gap).unwrap_err();
        let created = 8;
        let recreated = at(StreamState { created, ..facts() }, 0);
        assert_eq!(recreated, BlockedReason::StreamRecreated);
        let truncated = at(
            StreamState {
                last: 99,
                ..facts()
            },
            0,
        );
        std::assert_matches!(truncated, BlockedReason::StreamTruncated { last: 99, .. });
        let published = [(100, 2_000)].into();
        let rewritten = at(
            StreamState {
                published,
                ..facts()
            },
            0,
        );
        std::assert_matches!(rewritten, BlockedReason::StreamRewritten { .. });
        let lost = at(
            StreamState {
                first: 150,
                ..facts()
            },
            149,
        );
        std::assert_matches!(lost, BlockedReason::EventsLost { first: 150, .. });
        let other = examine(&facts(), &checkpoint(), "OTHERS", 0);
        assert_eq!(other, Err(BlockedReason::SourceChanged));
    }

    #[test]
    fn an_accepted_gap_is_skipped_and_a_later_one_is_not() {
        let accepted = StreamState {
            first: 150,
            ..facts()
        };
        assert_eq!(examine(&accepted, &checkpoint(), "EVENTS", 150), Ok(()));
        let later = StreamState {
            first: 151,
            ..facts()
        };
        assert!(examine(&later, &checkpoint(), "EVENTS", 150).is_err());
    }
}
