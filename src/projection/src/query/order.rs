//! The order of JSON values: absent, null, false, true, numbers, strings, and last lists and objects, which are all equal.

use std::cmp::Ordering;

use serde_json::{Number, Value};

/// How many bytes of a string count, so that cursors stay short.
const TEXT_BYTES_MAX: usize = 96;

/// Whether two values are equal. 1 and 1.0 are.
pub(super) fn is_same(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Number(one), Value::Number(other)) => rank(one) == rank(other),
        _ => one == other,
    }
}

/// How two numbers or two strings compare; `None` for other values.
pub(super) fn compare(one: &Value, other: &Value) -> Option<Ordering> {
    match (one, other) {
        (Value::Number(one), Value::Number(other)) => Some(rank(one).cmp(&rank(other))),
        (Value::String(one), Value::String(other)) => Some(one.cmp(other)),
        _ => None,
    }
}

/// Appends bytes that sort as the values do. No value's bytes begin with those of another value.
pub(super) fn encode(value: Option<&Value>, into: &mut Vec<u8>) {
    match value {
        None => into.push(1),
        Some(Value::Null) => into.push(2),
        Some(Value::Bool(false)) => into.push(3),
        Some(Value::Bool(true)) => into.push(4),
        Some(Value::Number(number)) => {
            let (float, rest) = rank(number);
            into.push(5);
            into.extend(float.to_be_bytes());
            into.extend(rest.to_be_bytes());
        }
        Some(Value::String(text)) => {
            into.push(6);
            for byte in text.bytes().take(TEXT_BYTES_MAX) {
                into.push(byte);
                if byte == 0 {
                    into.push(u8::MAX);
                }
            }
            into.extend([0, 0]);
        }
        Some(Value::Array(_) | Value::Object(_)) => into.push(7),
    }
}

/// The greatest float that is not above the number, in an order of bits, and the rest. Exact for integers, which floats are not.
fn rank(number: &Number) -> (u64, u16) {
    let whole = number.as_i64().map(i128::from);
    let (float, rest) = match whole.or(number.as_u64().map(i128::from)) {
        Some(whole) => split(whole),
        None => (number.as_f64().unwrap_or_default(), 0),
    };
    // Both zeros are one number.
    let bits = (float + 0.0).to_bits();
    let is_negative = bits >> 63 == 1;
    (if is_negative { !bits } else { bits | 1 << 63 }, rest)
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_precision_loss,
    reason = "the loss is computed and returned"
)]
fn split(whole: i128) -> (f64, u16) {
    let mut float = whole as f64;
    if float as i128 > whole {
        float = float.next_down();
    }
    let rest = u16::try_from(whole - float as i128);
    (
        float,
        rest.expect("floats of this size are at most 2,048 apart"),
    )
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn encoded(value: &Value) -> Vec<u8> {
        let mut bytes = Vec::new();
        encode(Some(value), &mut bytes);
        bytes
    }

    proptest! {
        #[test]
        fn whole_numbers_are_compared_exactly(a: i64, b: u64, near in 0..3_u64) {
            let large = (1_u64 << 53) + near;
            for (one, other) in [(i128::from(a), i128::from(b)), (i128::from(b), i128::from(large)), (i128::from(large), 1 << 53)] {
                let number = |whole: i128| i64::try_from(whole).map_or_else(|_| json!(u64::try_from(whole).unwrap()), |whole| json!(whole));
                let (x, y) = (number(one), number(other));
                prop_assert_eq!(compare(&x, &y), Some(one.cmp(&other)));
                prop_assert_eq!(encoded(&x).cmp(&encoded(&y)), one.cmp(&other));
            }
        }

        #[test]
        fn texts_are_in_the_order_of_their_bytes(a in "[\0\u{1}a-b\u{ff}]{0,40}", b in "[\0\u{1}a-b\u{ff}]{0,40}") {
            prop_assert_eq!(encoded(&json!(a)).cmp(&encoded(&json!(b))), a.as_bytes().cmp(b.as_bytes()));
        }
    }

    #[test]
    fn kinds_of_values_are_in_order() {
        let values = json!([
            null,
            false,
            true,
            -1e300,
            i64::MIN,
            -0.5,
            0,
            0.5,
            1,
            u64::MAX,
            "",
            "a",
            []
        ]);
        let mut all = vec![Vec::new()];
        encode(None, &mut all[0]);
        all.extend(values.as_array().unwrap().iter().map(encoded));
        assert!(all.is_sorted_by(|a, b| a < b), "{all:?}");
        assert_eq!(encoded(&json!(1)), encoded(&json!(1.0)));
        assert_eq!(encoded(&json!(0.0)), encoded(&json!(-0.0)));
        assert_eq!(encoded(&json!([1])), encoded(&json!({"a": 1})));
    }
}
