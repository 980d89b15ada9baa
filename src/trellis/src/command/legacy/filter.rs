//! The language of `history --filter`, such as `{"depth": {"gte": 2}, "or": [..]}`. All members of an object must be true.

use std::cmp::Ordering;

use serde_json::{Value, json};

use super::views::Row;

const OPERATORS: &str = "eq, ne, gt, gte, lt, lte, in, prefix, contains, exists";

/// Whether `row` satisfies `filter`.
///
/// Every part is evaluated, so any row shows whether the filter is valid. `at` names the part in errors.
pub(super) fn admits(at: &str, filter: &Value, row: &Row) -> Result<bool, String> {
    let Some(members) = filter.as_object() else {
        return Err(format!("{at} must be an object"));
    };
    let mut is_admitted = true;
    for (name, wanted) in members {
        let at = format!("{at}.{name}");
        is_admitted &= match name.as_str() {
            "and" => !each(&at, wanted, row)?.contains(&false),
            "or" => each(&at, wanted, row)?.contains(&true),
            "not" => !admits(&at, wanted, row)?,
            path => satisfies(&at, member(&at, path, row)?.as_ref(), wanted)?,
        };
    }
    Ok(is_admitted)
}

fn each(at: &str, filters: &Value, row: &Row) -> Result<Vec<bool>, String> {
    let filters = filters.as_array().filter(|filters| !filters.is_empty());
    let filters = filters.ok_or_else(|| format!("{at} must be a list of one or more filters"))?;
    let admits = |(index, filter)| admits(&format!("{at}.{index}"), filter, row);
    filters.iter().enumerate().map(admits).collect()
}

fn member(at: &str, path: &str, row: &Row) -> Result<Option<Value>, String> {
    let counter = |value: Option<u64>| match value {
        None if !row.view.is_null() => Err(format!(
            "{at} exists only in records of 0.0.1; filter by a time such as at_ms"
        )),
        value => Ok(value.map(Value::from)),
    };
    let names = match (path, path.strip_prefix("$.")) {
        ("$id", _) => return Ok(Some(json!(row.id))),
        ("$last_seq", _) => return counter(row.last_seq),
        ("$applied", _) => return counter(row.applied),
        (_, Some(names)) => names,
        _ if path.starts_with('$') => "",
        _ => path,
    };
    if names.split('.').any(str::is_empty) {
        return Err(format!(
            "{at} is not a path; expected names joined by dots, $id, $last_seq or $applied"
        ));
    }
    let found = names
        .split('.')
        .try_fold(&row.view, |value, name| match value {
            Value::Array(items) => items.get(name.parse::<usize>().ok()?),
            value => value.get(name),
        });
    Ok(found.cloned())
}

fn satisfies(at: &str, found: Option<&Value>, wanted: &Value) -> Result<bool, String> {
    let operators = match wanted {
        Value::Object(operators) if !operators.is_empty() => operators,
        Value::Object(_) | Value::Array(_) => {
            return Err(format!("{at} needs a value or an operator: {OPERATORS}"));
        }
        plain => return Ok(found.is_some_and(|found| equal(found, plain))),
    };
    operators.iter().try_fold(true, |all, (operator, wanted)| {
        let is_true = test(operator, found, wanted);
        Ok(is_true.map_err(|problem| format!("{at}.{operator} {problem}"))? && all)
    })
}

fn test(operator: &str, found: Option<&Value>, wanted: &Value) -> Result<bool, String> {
    let is_scalar = |value: &Value| !value.is_array() && !value.is_object();
    let is = |wanted| found.is_some_and(|found| equal(found, wanted));
    let ordered = |accepts: fn(Ordering) -> bool| match wanted {
        Value::Number(_) | Value::String(_) => Ok(found
            .and_then(|it| compare(it, wanted))
            .is_some_and(accepts)),
        _ => Err("must be a number or a text".to_owned()),
    };
    let text = found.and_then(Value::as_str);
    match (operator, wanted) {
        ("eq", _) => Ok(is(wanted)),
        ("ne", _) => Ok(!is(wanted)),
        ("gt", _) => ordered(Ordering::is_gt),
        ("gte", _) => ordered(Ordering::is_ge),
        ("lt", _) => ordered(Ordering::is_lt),
        ("lte", _) => ordered(Ordering::is_le),
        ("in", Value::Array(items)) if !items.is_empty() && items.iter().all(is_scalar) => {
            Ok(items.iter().any(is))
        }
        ("in", _) => Err("must be a list of texts, numbers, true, false or null".to_owned()),
        ("prefix", Value::String(start)) => Ok(text.is_some_and(|text| text.starts_with(start))),
        ("prefix", _) => Err("must be a text".to_owned()),
        ("contains", _) if is_scalar(wanted) => Ok(match (found, wanted) {
            (Some(Value::String(text)), Value::String(part)) => text.contains(part),
            (Some(Value::Array(items)), _) => items.iter().any(|item| equal(item, wanted)),
            _ => false,
        }),
        ("contains", _) => Err("must be a text, a number, true, false or null".to_owned()),
        ("exists", Value::Bool(exists)) => Ok(found.is_some() == *exists),
        ("exists", _) => Err("must be true or false".to_owned()),
        _ => Err(format!("is not an operator; expected {OPERATORS}")),
    }
}

fn equal(a: &Value, b: &Value) -> bool {
    a == b || compare(a, b) == Some(Ordering::Equal)
}

/// Values of different types have no order.
fn compare(a: &Value, b: &Value) -> Option<Ordering> {
    match (a, b) {
        (Value::String(a), Value::String(b)) => Some(a.cmp(b)),
        _ => match (a.as_u64(), b.as_u64()) {
            (Some(a), Some(b)) => Some(a.cmp(&b)),
            _ => a.as_f64()?.partial_cmp(&b.as_f64()?),
        },
    }
}
