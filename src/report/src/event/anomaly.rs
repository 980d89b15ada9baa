//! The operations of an anomaly, as events record them.

use serde::{Deserialize, Serialize};

/// One operation of a client. Times are in microseconds since the attempt began.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationRecord {
    /// Its client, node, action and outcome.
    pub text: String,
    /// When it was sent.
    pub begin_us: u64,
    /// When its client got the result or gave up; none if it did neither.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end_us: Option<u64>,
    /// In a cycle, why it must come before the next operation; for the last one, before the first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before_next: Option<String>,
}

impl OperationRecord {
    /// The record with these fields.
    pub fn new(text: String, begin_us: u64, end_us: Option<u64>) -> Self {
        Self {
            text,
            begin_us,
            end_us,
            before_next: None,
        }
    }
}
