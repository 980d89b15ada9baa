//! Quarantine: events that cannot be applied, and later events that wait for them.
//!
//! Records are written in the transaction that moves the checkpoint past the event (see `storage`), so every event is in the views or here.

use serde::{Deserialize, Serialize};

use crate::{shards::ShardId, types::ViewId};

/// The handling of events that cannot be applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PoisonPolicy {
    /// Stops the projection before the event.
    Halt,
    /// Puts the event into quarantine, and later events of its view behind it. Other views continue.
    #[default]
    ParkKey,
    /// Puts the event into quarantine, and continues.
    Skip,
}

/// Why an event is not in the views.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fault {
    /// It is not a valid event.
    Decode,
    /// Its tenant is not the expected one.
    Tenant,
    /// The program cannot apply it.
    Contract,
    /// The program ran out of gas.
    Gas,
    /// The event or its view is too large.
    Size,
    /// It waits behind another event of its view.
    Waiting,
}

impl Fault {
    /// The name in metrics and reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::Decode => "decode",
            Self::Tenant => "tenant",
            Self::Contract => "contract",
            Self::Gas => "gas",
            Self::Size => "size",
            Self::Waiting => "waiting",
        }
    }
}

/// The key of a record: the event, and the view that it was not applied to.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct RecordKey {
    /// The sequence of the event.
    pub sequence: u64,
    /// The stored key of the view; empty if there is none.
    pub in_table: String,
}

impl RecordKey {
    /// Records are in the order of the stream.
    pub(crate) fn encode(&self) -> Vec<u8> {
        [&self.sequence.to_be_bytes()[..], self.in_table.as_bytes()].concat()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Self {
        let (sequence, in_table) = bytes.split_at(bytes.len().min(8));
        let mut number = [0; 8];
        number[..sequence.len()].copy_from_slice(sequence);
        Self {
            sequence: u64::from_be_bytes(number),
            in_table: String::from_utf8_lossy(in_table).into_owned(),
        }
    }

    /// The shard that keeps the record: that of the view, or the first one.
    pub(crate) fn shard(&self) -> ShardId {
        if self.in_table.is_empty() {
            ShardId::FIRST
        } else {
            ShardId::of_key(self.in_table.as_bytes())
        }
    }
}

/// An event in quarantine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The kind of problem.
    pub fault: Fault,
    /// The description of the problem.
    pub reason: String,
    /// The subject of the message.
    pub subject: String,
    /// When it was published, in nanoseconds since 1970.
    pub published: i128,
    /// The tenant, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tenant: Option<String>,
    /// The view that it should change, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub view: Option<ViewId>,
    /// The program that could not apply it.
    pub program: String,
    /// The payload of the message.
    pub body: Body,
}

/// The bytes of an event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Body {
    /// As text.
    Text(String),
    /// In hexadecimal, if they are not valid UTF-8.
    Hex(String),
}

impl Body {
    /// Keeps `bytes`.
    pub fn keep(bytes: &[u8]) -> Self {
        match std::str::from_utf8(bytes) {
            Ok(text) => Self::Text(text.to_owned()),
            Err(_) => Self::Hex(hex::encode(bytes)),
        }
    }

    /// The bytes that were kept.
    pub fn bytes(&self) -> Vec<u8> {
        match self {
            Self::Text(text) => text.as_bytes().to_vec(),
            Self::Hex(digits) => hex::decode(digits).unwrap_or_default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn bytes_of_any_kind_are_kept_as_they_are(bytes: Vec<u8>) {
            prop_assert_eq!(Body::keep(&bytes).bytes(), bytes);
        }

        #[test]
        fn keys_of_records_are_in_the_order_of_the_stream(a: u64, b: u64, view in "[a-z:]{0,5}") {
            let key = |sequence| RecordKey { sequence, in_table: view.clone() };
            prop_assert_eq!(key(a).encode().cmp(&key(b).encode()), a.cmp(&b));
            prop_assert_eq!(RecordKey::decode(&key(a).encode()), key(a));
        }
    }
}
