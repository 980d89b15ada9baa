//! Views as they are stored, and the generations that they belong to.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Text, ViewType, key};

/// A view, with the events that made it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct StoredView {
    /// The view.
    #[serde(rename = "v")]
    pub view: Value,
    /// The sequence of the last event that changed it.
    #[serde(rename = "s")]
    pub last_seq: u64,
    /// How many events changed it.
    #[serde(rename = "n")]
    pub applied: u64,
    /// The hash of the program that made it.
    #[serde(rename = "p")]
    pub program: Text,
}

impl StoredView {
    /// The stored bytes. Equal views have equal bytes: the members of an object are in order.
    pub fn encode(&self) -> Vec<u8> {
        // Most views are about as long, and growing the buffer costs as much as writing it.
        let mut bytes = Vec::with_capacity(256);
        serde_json::to_writer(&mut bytes, self).expect("JSON values are always JSON");
        bytes
    }

    /// Reverses [`StoredView::encode`].
    ///
    /// # Errors
    /// The bytes are not a view.
    pub fn decode(bytes: &[u8]) -> Result<Self, serde_json::Error> {
        serde_json::from_slice(bytes)
    }
}

/// One generation of the views of a type. A new program fills a generation of its own while the old one is served.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ViewTable {
    /// The type.
    pub view_type: ViewType,
    /// The generation, from 1.
    pub generation: u32,
}

impl ViewTable {
    /// A generation of `view_type`.
    pub fn new(view_type: &ViewType, generation: u32) -> Self {
        Self {
            view_type: view_type.clone(),
            generation,
        }
    }
}

/// `{type}@{generation}`
impl fmt::Display for ViewTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let view_type = key::escape(self.view_type.as_str());
        write!(f, "{view_type}@{}", self.generation)
    }
}

/// The part of `value` at `path`, whose steps are names of members and positions in lists.
#[inline]
pub(crate) fn member<'v>(value: &'v Value, path: &[String]) -> Option<&'v Value> {
    path.iter().try_fold(value, |value, name| match value {
        Value::Object(members) => members.get(name),
        Value::Array(items) => items.get(name.parse::<usize>().ok()?),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    proptest! {
        /// A cached view and the same view read back must be equal, or its bytes would depend on restarts.
        #[test]
        fn numbers_are_read_back_as_they_were(bits: u64, whole: i64) {
            let float = f64::from_bits(bits);
            prop_assume!(float.is_finite());
            let stored = StoredView {
                view: json!({"float": float, "whole": whole}),
                last_seq: 7,
                applied: 2,
                program: "p".into(),
            };
            prop_assert_eq!(StoredView::decode(&stored.encode()).unwrap(), stored);
        }
    }

    #[test]
    fn equal_views_have_equal_bytes() {
        let stored = |text: &str| StoredView {
            view: serde_json::from_str(text).unwrap(),
            last_seq: 7,
            applied: 2,
            program: "p".into(),
        };
        let one = stored(r#"{"b":1,"a":{"d":2,"c":3}}"#);
        let other = stored(r#"{"a":{"c":3,"d":2},"b":1}"#);
        assert_eq!(one.encode(), other.encode());
    }
}
