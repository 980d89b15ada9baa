//! Filters: `{"balance": {"gte": 10}, "or": [..]}`, where all members of an object must hold.

use std::cmp::Ordering;

use serde::Deserialize;
use serde_json::Value;

use super::{Row, field::Field, order};

/// A condition on a view. The default admits every view.
#[derive(Debug, Clone, Deserialize)]
#[serde(try_from = "Value")]
pub(super) enum Filter {
    All(Vec<Filter>),
    Any(Vec<Filter>),
    Not(Box<Filter>),
    Test(Field, Operator, Value),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Operator {
    Eq,
    Ne,
    Gt,
    Gte,
    Lt,
    Lte,
    In,
    Prefix,
    Contains,
    Exists,
}

/// The ids that can pass a filter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ids<'f> {
    One(&'f str),
    StartingWith(&'f str),
}

impl Filter {
    /// Whether the view passes.
    pub(super) fn admits(&self, row: &Row) -> bool {
        match self {
            Self::All(parts) => parts.iter().all(|part| part.admits(row)),
            Self::Any(parts) => parts.iter().any(|part| part.admits(row)),
            Self::Not(part) => !part.admits(row),
            Self::Test(field, operator, value) => operator.holds(field.of(row).as_deref(), value),
        }
    }

    /// The ids to read, as far as the filter restricts them.
    pub(super) fn ids(&self) -> Ids<'_> {
        match self {
            Self::All(parts) => {
                let narrow = parts.iter().map(Self::ids);
                narrow.fold(Ids::StartingWith(""), |known, ids| match (known, ids) {
                    (Ids::StartingWith(a), Ids::StartingWith(b)) if a.len() > b.len() => known,
                    (Ids::One(_), Ids::StartingWith(_)) => known,
                    _ => ids,
                })
            }
            Self::Test(field, Operator::Eq, Value::String(id)) if field.is_id() => Ids::One(id),
            Self::Test(field, Operator::Prefix, Value::String(start)) if field.is_id() => {
                Ids::StartingWith(start)
            }
            _ => Ids::StartingWith(""),
        }
    }
}

impl Operator {
    fn holds(self, found: Option<&Value>, wanted: &Value) -> bool {
        let any = |values: &Value, value: &Value| {
            let mut values = values.as_array().into_iter().flatten();
            values.any(|item| order::is_same(item, value))
        };
        let Some(found) = found else {
            return self == Self::Ne || (self == Self::Exists && wanted == &Value::Bool(false));
        };
        let compares = |is: fn(Ordering) -> bool| order::compare(found, wanted).is_some_and(is);
        match self {
            Self::Eq => order::is_same(found, wanted),
            Self::Ne => !order::is_same(found, wanted),
            Self::Gt => compares(Ordering::is_gt),
            Self::Gte => compares(Ordering::is_ge),
            Self::Lt => compares(Ordering::is_lt),
            Self::Lte => compares(Ordering::is_le),
            Self::In => any(wanted, found),
            Self::Exists => wanted == &Value::Bool(true),
            Self::Prefix | Self::Contains => match (found, wanted) {
                (Value::String(text), Value::String(start)) if self == Self::Prefix => {
                    text.starts_with(start)
                }
                (Value::String(text), Value::String(part)) => text.contains(part),
                _ => self == Self::Contains && any(found, wanted),
            },
        }
    }

    /// The expected kind of value, if `value` is of another.
    fn expects(self, value: &Value) -> Option<&'static str> {
        let (fits, expected) = match self {
            Self::Eq | Self::Ne | Self::Contains => return None,
            Self::Gt | Self::Gte | Self::Lt | Self::Lte => (
                value.is_number() || value.is_string(),
                "a number or a string",
            ),
            Self::In => (value.is_array(), "a list"),
            Self::Prefix => (value.is_string(), "a string"),
            Self::Exists => (value.is_boolean(), "true or false"),
        };
        (!fits).then_some(expected)
    }
}

impl Default for Filter {
    fn default() -> Self {
        Self::All(Vec::new())
    }
}

impl TryFrom<Value> for Filter {
    type Error = String;

    fn try_from(value: Value) -> Result<Self, String> {
        all("filter", &value)
    }
}

fn all(at: &str, value: &Value) -> Result<Filter, String> {
    let members = value.as_object();
    let members = members.ok_or_else(|| format!("{at} must be an object"))?;
    let parts = members.iter().map(|(name, value)| {
        let at = format!("{at}.{name}");
        match name.as_str() {
            "and" => Ok(Filter::All(list(&at, value)?)),
            "or" => Ok(Filter::Any(list(&at, value)?)),
            "not" => Ok(Filter::Not(Box::new(all(&at, value)?))),
            _ => tests(&at, &Field::try_from(name.clone())?, value),
        }
    });
    parts.collect::<Result<_, _>>().map(Filter::All)
}

fn list(at: &str, value: &Value) -> Result<Vec<Filter>, String> {
    let parts = value.as_array().filter(|parts| !parts.is_empty());
    let parts = parts.ok_or_else(|| format!("{at} must be a list of filters"))?;
    let numbered = parts.iter().enumerate();
    numbered
        .map(|(position, part)| all(&format!("{at}.{position}"), part))
        .collect()
}

fn tests(at: &str, field: &Field, value: &Value) -> Result<Filter, String> {
    let Value::Object(operators) = value else {
        return Ok(Filter::Test(field.clone(), Operator::Eq, value.clone()));
    };
    if operators.is_empty() {
        return Err(format!("{at} needs an operator, such as eq"));
    }
    let tests = operators.iter().map(|(name, value)| {
        let operator: Operator = serde_json::from_value(name.as_str().into())
            .map_err(|error| format!("{at}: {error}"))?;
        match operator.expects(value) {
            Some(expected) => Err(format!("{at}.{name} must be {expected}")),
            None => Ok(Filter::Test(field.clone(), operator, value.clone())),
        }
    });
    tests.collect::<Result<_, _>>().map(Filter::All)
}
