//! The memory that a view takes, which is about four times the size of its JSON.

use std::mem::size_of;

use serde_json::Value;

/// The approximate overhead of an allocation.
const OVERHEAD: usize = 16;
/// The capacity of a B-tree node, which holds the members of an object.
const NODE_MEMBERS: usize = 11;
/// How many members a node has on average if there are several.
const NODE_USED: usize = 6;
const NODE_BYTES: usize = NODE_MEMBERS * size_of::<(String, Value)>() + 3 * size_of::<usize>();

/// The memory behind `value`, without the value itself.
pub(super) fn heap_bytes(value: &Value) -> usize {
    match value {
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
        Value::String(text) => text_bytes(text),
        Value::Array(items) => {
            let own = items.capacity() * size_of::<Value>() + OVERHEAD;
            own + items.iter().map(heap_bytes).sum::<usize>()
        }
        Value::Object(members) => {
            let nodes = match members.len() {
                0 => 0,
                1..=NODE_MEMBERS => 1,
                more => more.div_ceil(NODE_USED),
            };
            let each = members
                .iter()
                .map(|(name, value)| text_bytes(name) + heap_bytes(value));
            nodes * (NODE_BYTES + OVERHEAD) + each.sum::<usize>()
        }
    }
}

fn text_bytes(text: &String) -> usize {
    match text.capacity() {
        0 => 0,
        bytes => bytes + OVERHEAD,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_estimate_is_close_to_the_allocated_memory() {
        let account = r#"{"balance":12,"count":3,"last":"transfer-000000000012"}"#;
        let numbers: Vec<u32> = (0..200).collect();
        let numbers = serde_json::to_string(&numbers).unwrap();
        let members = (0..100).map(|number| format!("\"member-{number}\":{{\"a\":[1,\"two\"]}}"));
        let members = members.collect::<Vec<_>>().join(",");
        for text in [account, &numbers, &format!("{{{members}}}")] {
            let mut view = Value::Null;
            let taken = allocation_counter::measure(|| view = serde_json::from_str(text).unwrap());
            let taken = usize::try_from(taken.bytes_current).unwrap();
            let counted = heap_bytes(&view);
            assert!(counted > text.len(), "{text}");
            assert!(
                (taken * 9 / 10..taken * 3 / 2).contains(&counted),
                "{counted} of {taken}: {text}"
            );
        }
    }
}
