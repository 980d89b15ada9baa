//! Head starts: events after a checkpoint that are in the views already.
//!
//! A store of format 1 divided the events, not the views, and each part had its own checkpoint.
//! A migrated generation continues at the lowest of them, and passes over an event if its part had applied it.
//!
//! The head start is stored as a suffix of the `source` of the checkpoint, until the checkpoint has passed it.
//! So it is committed and removed with its views, and a release that does not know it stops instead of applying events twice.

use serde::{Deserialize, Serialize};

use crate::{fold::decode::Decoded, shards};

/// Separates the source from its head start. A source has no line break.
const SEPARATOR: &str = "\nhead start: ";

/// How far each part of the events is in the views.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HeadStart {
    /// The last applied sequence of each part.
    pub(crate) sequences: Vec<u64>,
    /// The token of the subject that names the part; `None` if tenant and aggregate decide.
    pub(crate) token: Option<usize>,
    /// When the message at [`HeadStart::end`] was published, in nanoseconds since 1970.
    pub(crate) published: Option<i128>,
}

impl HeadStart {
    /// Splits the `source` of a checkpoint into the source itself and its head start.
    pub(crate) fn split(source: &str) -> Option<(&str, Self)> {
        let (source, head_start) = source.split_once(SEPARATOR)?;
        Some((source, serde_json::from_str(head_start).ok()?))
    }

    /// Reverses [`HeadStart::split`].
    pub(crate) fn join(&self, source: &str) -> String {
        let head_start = serde_json::to_string(self).expect("numbers are valid JSON");
        format!("{source}{SEPARATOR}{head_start}")
    }

    /// The last sequence that any part has applied.
    pub(crate) fn end(&self) -> u64 {
        self.sequences.iter().copied().max().unwrap_or(0)
    }

    /// Whether the event is in the views or in quarantine already.
    pub(super) fn covers(&self, decoded: &Decoded) -> bool {
        let applied = self.part(decoded).and_then(|part| self.sequences.get(part));
        applied.is_some_and(|applied| decoded.delivery.sequence <= *applied)
    }

    fn part(&self, decoded: &Decoded) -> Option<usize> {
        match (self.token, &decoded.event) {
            (Some(token), _) => {
                let text = decoded.delivery.subject.split('.').nth(token)?;
                let part: usize = text.parse().ok()?;
                (part.to_string() == text).then_some(part)
            }
            (None, Ok(event)) => {
                let hash = hash(event.tenant_id.as_str(), event.aggregate_id.as_str());
                usize::try_from(hash.checked_rem(self.sequences.len() as u64)?).ok()
            }
            // The first part kept the messages that are not events.
            (None, Err(_)) => Some(0),
        }
    }
}

/// The hash that format 1 calls `aggregate-fnv1a64-1`.
fn hash(tenant: &str, aggregate: &str) -> u64 {
    shards::hash(tenant.bytes().chain([0xff]).chain(aggregate.bytes()))
}
