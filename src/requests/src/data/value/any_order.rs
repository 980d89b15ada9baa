//! Compares JSON values while ignoring the order of their lists.
//!
//! Each item gets a canonical form, so that equal items find each other by sorting. Digits without
//! a type need a second pass: `7` from a table cell equals both `7` and `"7"`, which differ from
//! each other, so no single form can stand for it.

use std::collections::BTreeMap;

use super::{Number, is_same, number};
use crate::data::json::{self, Value};

/// A value whose numbers are normalised and whose lists are sorted.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Canonical<'a> {
    Null,
    Bool(bool),
    Number(Number),
    Digits(&'a str),
    String(&'a str),
    Verbatim(&'a str),
    Array(Vec<Self>),
    Object(Vec<(&'a str, Self)>),
}

/// How a canonical form treats a text that consists of digits.
#[derive(Clone, Copy)]
enum Digits {
    /// The text keeps its type, so values with the same form are equal.
    Typed,
    /// The text becomes a number, so values with different forms are not equal.
    AsNumbers,
}

/// Like [`is_same`], but ignores the order of the items in lists, at any depth.
pub fn is_same_in_any_order(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Array(one), Value::Array(other)) => {
            one.len() == other.len() && pair_items(one, other).is_some()
        }
        (Value::Object(one), Value::Object(other)) => {
            let has = |(key, value)| {
                let found = other.get(key);
                found.is_some_and(|found| is_same_in_any_order(value, found))
            };
            one.len() == other.len() && one.iter().all(has)
        }
        _ => is_same(one, other),
    }
}

/// Gives each item of `one` an equal item of `other`. Returns `None` if that is not possible.
fn pair_items(one: &[Value], other: &[Value]) -> Option<()> {
    let mut identical = group(other, Digits::Typed)?;
    let mut unpaired = Vec::new();
    for item in one {
        let form = Canonical::new(item, Digits::Typed)?;
        if identical.get_mut(&form).and_then(Vec::pop).is_none() {
            unpaired.push(item);
        }
    }

    let mut similar = group(identical.into_values().flatten(), Digits::AsNumbers)?;
    for item in unpaired {
        let candidates = similar.get_mut(&Canonical::new(item, Digits::AsNumbers)?)?;
        let index = candidates
            .iter()
            .position(|candidate| is_same_in_any_order(item, candidate))?;
        candidates.swap_remove(index);
    }
    Some(())
}

fn group<'a>(
    items: impl IntoIterator<Item = &'a Value>,
    digits: Digits,
) -> Option<BTreeMap<Canonical<'a>, Vec<&'a Value>>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for item in items {
        let form = Canonical::new(item, digits)?;
        groups.entry(form).or_default().push(item);
    }
    Some(groups)
}

impl<'a> Canonical<'a> {
    /// Returns `None` for a value that equals nothing, because it contains NaN or a missing part.
    fn new(value: &'a Value, digits: Digits) -> Option<Self> {
        Some(match (value, digits) {
            (Value::Missing, _) => return None,
            (Value::Null, _) => Self::Null,
            (Value::Bool(flag), _) => Self::Bool(*flag),
            (Value::Number(_) | Value::Exact(_), _) => Self::Number(number(value)?),
            (Value::Verbatim(text), _) => Self::Verbatim(text),
            (Value::Digits(text), Digits::Typed) => Self::Digits(text),
            (Value::String(text), Digits::Typed) => Self::String(text),
            (Value::Digits(text) | Value::String(text), Digits::AsNumbers) => json::decimal(text)
                .map_or(Self::String(text), |it| Self::Number(Number::Finite(it))),
            (Value::Array(items), _) => {
                let mut forms = items
                    .iter()
                    .map(|item| Self::new(item, digits))
                    .collect::<Option<Vec<_>>>()?;
                forms.sort_unstable();
                Self::Array(forms)
            }
            (Value::Object(fields), _) => Self::Object(
                fields
                    .iter()
                    .map(|(name, field)| Some((name.as_str(), Self::new(field, digits)?)))
                    .collect::<Option<_>>()?,
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;
    use crate::value;

    /// The definition of the comparison, which tries each item against all others.
    fn is_same_by_search(one: &Value, other: &Value) -> bool {
        match (one, other) {
            (Value::Array(one), Value::Array(other)) => {
                let mut left: Vec<&Value> = other.iter().collect();
                one.len() == other.len()
                    && one.iter().all(|item| {
                        let index = left.iter().position(|it| is_same_by_search(item, it));
                        index.map(|index| left.remove(index)).is_some()
                    })
            }
            (Value::Object(one), Value::Object(other)) => {
                one.keys().eq(other.keys())
                    && std::iter::zip(one.values(), other.values())
                        .all(|(one, other)| is_same_by_search(one, other))
            }
            _ => is_same(one, other),
        }
    }

    fn lists() -> impl Strategy<Value = Vec<Value>> {
        let leaves = prop::sample::select(vec![
            value!(1),
            value!(1.0),
            value!("1"),
            value!(null),
            Value::Exact("1.00".to_owned()),
            Value::Exact(json::NAN.to_owned()),
        ]);
        let items = leaves.prop_recursive(2, 6, 2, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..3).prop_map(Value::Array),
                inner.prop_map(|it| Value::Object([("a".to_owned(), it)].into())),
            ]
        });
        prop::collection::vec(items, 0..4)
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn sorting_agrees_with_a_search(one in lists(), other in lists()) {
            let reversed: Value = one.iter().rev().cloned().collect();
            let one = Value::Array(one);
            for other in [reversed, Value::Array(other)] {
                prop_assert_eq!(is_same_in_any_order(&one, &other), is_same_by_search(&one, &other));
            }
        }
    }

    #[test]
    fn digits_without_a_type_equal_their_number_and_their_string() {
        let expected = Value::Array(vec![Value::Digits("07".to_owned()), value!(7)]);
        for (found, is_equal) in [
            (value!([7, "07"]), true),
            (value!(["07", 7.0]), true),
            (value!([7, 7]), true),
            (value!([7, "7"]), false),
            (value!(["07", "07"]), false),
        ] {
            assert_eq!(is_same_in_any_order(&found, &expected), is_equal, "{found}");
        }
    }

    #[test]
    fn long_lists_are_compared_without_trying_each_pair() {
        // A search would need more than a billion comparisons.
        let item = |id: Value| Value::Object([("id".to_owned(), id)].into());
        let found: Value = (0..50_000).map(|id: i32| item(id.into())).collect();
        let untyped = |id: i32| item(Value::Digits(id.to_string()));
        let expected: Value = (0..50_000).rev().map(untyped).collect();
        assert!(is_same_in_any_order(&found, &expected));
    }
}
