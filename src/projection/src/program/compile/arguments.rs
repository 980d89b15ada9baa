//! Arguments of operations that are not steps.

use serde_json::Value;

use super::{Compiled, Typed, invalid};
use crate::program::{
    decimal::SCALE_MAX,
    node::{Node, Type},
};

pub(super) fn literal(value: &Value, location: &str) -> Compiled<Typed> {
    if has_fractions(value) {
        return Err(invalid(
            location,
            "numbers must be integers; write decimals as strings",
        ));
    }
    Ok((Node::Const(value.clone()), Type::of(value)))
}

fn has_fractions(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(has_fractions),
        Value::Object(members) => members.values().any(has_fractions),
        value => value.is_f64(),
    }
}

pub(super) fn list<'v>(argument: &'v Value, location: &str, least: usize) -> Compiled<&'v [Value]> {
    let items = argument.as_array().map(Vec::as_slice);
    let items = items.filter(|items| items.len() >= least);
    items.ok_or_else(|| invalid(location, format!("must be a list of at least {least}")))
}

pub(super) fn fixed<'v, const N: usize>(
    argument: &'v Value,
    location: &str,
) -> Compiled<[&'v Value; N]> {
    let items = list(argument, location, N)?.as_array::<N>();
    let items = items.ok_or_else(|| invalid(location, format!("must be a list of {N}")))?;
    Ok(items.each_ref())
}

/// The members `names` of an object that has these and no others.
pub(super) fn named_parts<'v, const N: usize>(
    argument: &'v Value,
    location: &str,
    names: [&str; N],
) -> Compiled<[&'v Value; N]> {
    let members = argument.as_object().filter(|members| members.len() == N);
    let parts: Option<Vec<&Value>> =
        members.and_then(|members| names.iter().map(|name| members.get(*name)).collect());
    let parts = parts.and_then(|parts| parts.try_into().ok());
    let reason = || format!("must be an object of {}", names.join(", "));
    parts.ok_or_else(|| invalid(location, reason()))
}

pub(super) fn text<'v>(argument: &'v Value, location: &str) -> Compiled<&'v str> {
    argument
        .as_str()
        .ok_or_else(|| invalid(location, "must be a name"))
}

pub(super) fn path(argument: &Value, location: &str) -> Compiled<Vec<String>> {
    let text = argument
        .as_str()
        .ok_or_else(|| invalid(location, "must be a path such as a.b"))?;
    if text.is_empty() {
        return Ok(Vec::new());
    }
    let pieces: Vec<String> = text.split('.').map(str::to_owned).collect();
    if pieces.iter().any(String::is_empty) {
        return Err(invalid(location, "must be a path such as a.b"));
    }
    Ok(pieces)
}

/// The first name of a path, and the rest of it.
pub(super) fn split_path(argument: &Value, location: &str) -> Compiled<(String, Vec<String>)> {
    let mut path = path(argument, location)?;
    if path.is_empty() {
        return Err(invalid(location, "must be a path such as a.b"));
    }
    Ok((path.remove(0), path))
}

/// The name of a loop variable.
pub(super) fn local_name(argument: &Value, location: &str) -> Compiled<String> {
    let (name, rest) = split_path(argument, location)?;
    if rest.is_empty() {
        return Ok(name);
    }
    Err(invalid(location, "a name must not contain dots"))
}

/// The maximum length of a list.
pub(super) fn cap(argument: &Value, location: &str) -> Compiled<usize> {
    let cap = argument.as_u64().and_then(|cap| usize::try_from(cap).ok());
    cap.filter(|cap| *cap > 0)
        .ok_or_else(|| invalid(location, "cap must be a number above 0"))
}

/// The number of decimal places.
pub(super) fn scale(argument: &Value, location: &str) -> Compiled<u32> {
    let scale = argument.as_u64().and_then(|it| u32::try_from(it).ok());
    let scale = scale.filter(|scale| *scale <= SCALE_MAX);
    let reason = || format!("scale must be a number up to {SCALE_MAX}");
    scale.ok_or_else(|| invalid(location, reason()))
}
