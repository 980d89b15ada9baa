//! A reference model of the query language, and generators of its inputs.

use std::cmp::Ordering;

use super::*;

/// Strings with characters that could break keys.
pub(super) fn hostile() -> impl Strategy<Value = String> {
    let piece = select(vec![":", "%", "%3A", "\0", "\u{10ffff}", ";", "a", "b"]);
    proptest::collection::vec(piece, 0..4).prop_map(|pieces| pieces.concat())
}

/// A member of a view: few values, so that they meet.
fn value() -> impl Strategy<Value = Value> {
    let values = json!([
        -2,
        -1,
        0,
        1,
        2,
        3,
        -0.5,
        0.5,
        1.0,
        "",
        "a",
        "b",
        "ab",
        "ba",
        null,
        true,
        false,
        [0],
        [0, 1],
        []
    ]);
    let values = values.as_array().cloned().unwrap_or_default();
    prop_oneof![12 => select(values), 1 => Just("x".repeat(120).into())]
}

pub(super) fn view() -> impl Strategy<Value = Value> {
    let members = proptest::collection::btree_map("[xy]", value(), 0..3);
    (members, proptest::option::of(value())).prop_map(|(members, deep)| {
        let mut view = json!(members);
        if let Some(deep) = deep {
            view["o"] = json!({ "z": deep });
        }
        view
    })
}

fn path() -> impl Strategy<Value = &'static str> {
    select(vec!["x", "y", "o.z"])
}

pub(super) fn filter() -> impl Strategy<Value = Value> {
    let bound = || value().prop_filter("a bound", |value| value.is_number() || value.is_string());
    let test = prop_oneof![
        (select(vec!["eq", "ne", "contains"]), value())
            .prop_map(|(name, value)| json!({ name: value })),
        (select(vec!["gt", "gte", "lt", "lte"]), bound())
            .prop_map(|(name, value)| json!({ name: value })),
        (bound(), bound()).prop_map(|(from, to)| json!({"gte": from, "lt": to})),
        proptest::collection::vec(value(), 1..3).prop_map(|values| json!({ "in": values })),
        "[ab]{0,1}".prop_map(|start| json!({ "prefix": start })),
        any::<bool>().prop_map(|there| json!({ "exists": there })),
    ];
    let leaf = prop_oneof![
        6 => (path(), test).prop_map(|(path, test)| json!({ path: test })),
        1 => "[ab:%]{0,2}".prop_map(|start| json!({"$id": {"prefix": start}})),
        1 => "[ab:%]{1,2}".prop_map(|id| json!({ "$id": id })),
        1 => proptest::collection::vec("[ab]{1,2}", 1..3).prop_map(|ids| json!({"$id": {"in": ids}})),
    ];
    leaf.prop_recursive(2, 6, 3, |inner| {
        prop_oneof![
            proptest::collection::vec(inner.clone(), 1..3).prop_map(|all| json!({ "and": all })),
            proptest::collection::vec(inner.clone(), 1..3).prop_map(|any| json!({ "or": any })),
            inner.prop_map(|not| json!({ "not": not })),
        ]
    })
}

pub(super) fn sort() -> impl Strategy<Value = Value> {
    let field = prop_oneof![4 => path(), 1 => Just("$id"), 1 => Just("$last_seq")];
    let one = (field, select(vec!["asc", "desc"]));
    let one = one.prop_map(|(field, dir)| json!({"field": field, "dir": dir}));
    proptest::collection::vec(one, 0..3).prop_map(Value::from)
}

fn member(id: &str, view: &Value, path: &str) -> Option<Value> {
    match path {
        "$id" => Some(id.into()),
        "$last_seq" => Some(SEQUENCE.into()),
        path => path
            .split('.')
            .try_fold(view, |value, name| value.get(name))
            .cloned(),
    }
}

pub(super) fn admits(filter: &Value, id: &str, view: &Value) -> bool {
    let parts = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let mut members = filter.as_object().unwrap().iter();
    members.all(|(name, value)| match name.as_str() {
        "and" => parts(value).iter().all(|part| admits(part, id, view)),
        "or" => parts(value).iter().any(|part| admits(part, id, view)),
        "not" => !admits(value, id, view),
        path => {
            let found = member(id, view, path);
            match value.as_object() {
                Some(tests) => tests
                    .iter()
                    .all(|(name, wanted)| holds(name, found.as_ref(), wanted)),
                None => holds("eq", found.as_ref(), value),
            }
        }
    })
}

fn ordering(a: &Value, b: &Value) -> Option<Ordering> {
    match (a, b) {
        (Value::Number(a), Value::Number(b)) => a.as_f64()?.partial_cmp(&b.as_f64()?),
        (Value::String(a), Value::String(b)) => Some(a.cmp(b)),
        _ => None,
    }
}

fn holds(name: &str, found: Option<&Value>, wanted: &Value) -> bool {
    let same = |a: &Value, b: &Value| a == b || ordering(a, b) == Some(Ordering::Equal);
    let compared = found.and_then(|found| ordering(found, wanted));
    match name {
        "eq" => found.is_some_and(|found| same(found, wanted)),
        "ne" => !holds("eq", found, wanted),
        "gt" => compared == Some(Ordering::Greater),
        "gte" => matches!(compared, Some(Ordering::Greater | Ordering::Equal)),
        "lt" => compared == Some(Ordering::Less),
        "lte" => matches!(compared, Some(Ordering::Less | Ordering::Equal)),
        "in" => wanted
            .as_array()
            .unwrap()
            .iter()
            .any(|one| holds("eq", found, one)),
        "prefix" => found
            .and_then(Value::as_str)
            .is_some_and(|text| text.starts_with(wanted.as_str().unwrap())),
        "contains" => match (found, wanted) {
            (Some(Value::String(text)), Value::String(part)) => text.contains(part.as_str()),
            (Some(Value::Array(items)), wanted) => items.iter().any(|item| same(item, wanted)),
            _ => false,
        },
        "exists" => found.is_some() == wanted.as_bool().unwrap(),
        other => panic!("{other}"),
    }
}

/// The sort rank of a type of value.
fn kind(value: Option<&Value>) -> u8 {
    match value {
        None => 0,
        Some(Value::Null) => 1,
        Some(Value::Bool(false)) => 2,
        Some(Value::Bool(true)) => 3,
        Some(Value::Number(_)) => 4,
        Some(Value::String(_)) => 5,
        Some(Value::Array(_) | Value::Object(_)) => 6,
    }
}

pub(super) fn compare(
    sort: &Value,
    (a, x): (&String, &Value),
    (b, y): (&String, &Value),
) -> Ordering {
    for key in sort.as_array().unwrap() {
        let path = key["field"].as_str().unwrap();
        let (one, other) = (member(a, x, path), member(b, y, path));
        let (one, other) = (one.as_ref(), other.as_ref());
        let values = one.zip(other).and_then(|(one, other)| ordering(one, other));
        let order = kind(one)
            .cmp(&kind(other))
            .then(values.unwrap_or(Ordering::Equal));
        let order = if key["dir"] == "desc" {
            order.reverse()
        } else {
            order
        };
        if order.is_ne() {
            return order;
        }
    }
    escape(a).cmp(&escape(b))
}
