//! Envelopes: an event as it comes from the stream, decoded in one pass over its bytes.
//!
//! Unknown fields are kept, so that programs can read what newer publishers write.

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};

use super::{TenantId, Text};

/// An event with the metadata of its publisher.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(expecting = "an event envelope")]
pub struct Envelope {
    /// The tenant.
    #[serde(default, deserialize_with = "nullable_tenant")]
    pub tenant_id: TenantId,
    /// The id of the aggregate.
    pub aggregate_id: Text,
    /// The type of the aggregate.
    pub aggregate_type: Text,
    /// The type of the event.
    pub event_type: Text,
    /// The content of the event.
    pub payload: Value,
    /// The time of the publisher. Lag is measured by the time of the stream.
    pub timestamp: Text,
    /// The id that the publisher gave to the event.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub event_id: Option<Text>,
    /// The position of the event among those of its aggregate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub aggregate_seq: Option<u64>,
    /// Finds the log lines of one request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub correlation_id: Option<Text>,
    /// The position in a distributed trace, in the format of the W3C.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub traceparent: Option<Text>,
    /// The version of the format of the payload.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schema_version: Option<u32>,
    /// Everything else that the publisher sent.
    #[serde(flatten)]
    pub extra: Map<String, Value>,
}

impl Envelope {
    /// Reads an envelope from the JSON of a message.
    ///
    /// # Errors
    /// A field that is missing or has another type.
    pub fn decode(bytes: &[u8]) -> Result<Self, serde_json::Error> {
        // Validated once, which is faster than for each string.
        serde_json::from_str(str::from_utf8(bytes).map_err(serde::de::Error::custom)?)
    }

    /// The id of the trace, if the event has one.
    pub fn trace_id(&self) -> Option<&str> {
        // version-trace-parent-flags, as the W3C has it.
        self.traceparent.as_ref()?.as_str().split('-').nth(1)
    }
}

fn nullable_tenant<'de, D: Deserializer<'de>>(deserializer: D) -> Result<TenantId, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn event() -> Value {
        json!({
            "aggregate_id": "a-1", "aggregate_type": "account", "event_type": "Deposited",
            "payload": {"amount": 5}, "timestamp": "2026-01-01T00:00:00Z"
        })
    }

    fn decode(value: &Value) -> Result<Envelope, serde_json::Error> {
        Envelope::decode(&serde_json::to_vec(value).unwrap())
    }

    #[test]
    fn a_minimal_event_has_the_empty_tenant() {
        let envelope = decode(&event()).unwrap();
        assert_eq!(envelope.tenant_id, TenantId::default());
        assert_eq!(envelope.payload, json!({"amount": 5}));
        assert_eq!(envelope.correlation_id, None);
        let mut with_nulls = event();
        with_nulls["tenant_id"] = Value::Null;
        with_nulls["event_id"] = Value::Null;
        assert_eq!(decode(&with_nulls).unwrap(), envelope);
    }

    #[test]
    fn fields_of_newer_publishers_are_kept_and_written_back() {
        let mut newer = event();
        newer["tenant_id"] = json!("north");
        newer["correlation_id"] = json!("c-9");
        newer["traceparent"] = json!("00-4bf9-01");
        newer["region"] = json!({"name": "eu"});
        let envelope = decode(&newer).unwrap();
        assert_eq!(envelope.extra["region"], json!({"name": "eu"}));
        assert_eq!(envelope.traceparent, Some("00-4bf9-01".into()));
        assert_eq!(serde_json::to_value(&envelope).unwrap(), newer);
    }

    #[test]
    fn missing_duplicate_and_mistyped_fields_are_reported() {
        let mut partial = event();
        partial.as_object_mut().unwrap().remove("event_type");
        assert!(
            decode(&partial)
                .unwrap_err()
                .to_string()
                .contains("event_type")
        );
        let mut wrong = event();
        wrong["aggregate_seq"] = json!(-1);
        assert!(decode(&wrong).is_err());
        let twice = br#"{"timestamp":"a","timestamp":"b"}"#;
        assert!(
            Envelope::decode(twice)
                .unwrap_err()
                .to_string()
                .contains("duplicate field")
        );
    }
}
