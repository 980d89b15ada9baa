//! Values of nodes. Those that are only read stay in the view, the event or the program.

use serde_json::Value;

use crate::{
    program::{node::EventField, weight},
    types::{Envelope, Text, member},
};

pub(super) static NULL: Value = Value::Null;

#[derive(Clone)]
pub(in crate::program) enum Operand<'a> {
    /// A borrowed value.
    Borrowed(&'a Value),
    /// A borrowed text.
    Text(&'a str),
    /// A new value.
    Owned(Value),
}

impl<'a> Operand<'a> {
    pub(super) fn as_value(&self) -> Option<&Value> {
        match self {
            Self::Borrowed(value) => Some(value),
            Self::Text(_) => None,
            Self::Owned(value) => Some(value),
        }
    }

    pub(super) fn as_str(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            other => other.as_value()?.as_str(),
        }
    }

    pub(super) fn as_bool(&self) -> Option<bool> {
        self.as_value()?.as_bool()
    }

    pub(super) fn as_i64(&self) -> Option<i64> {
        self.as_value()?.as_i64()
    }

    pub(super) fn as_list(&self) -> Option<&[Value]> {
        self.as_value()?.as_array().map(Vec::as_slice)
    }

    pub(super) fn is_null(&self) -> bool {
        self.as_value().is_some_and(Value::is_null)
    }

    pub(super) fn weight(&self) -> usize {
        match self {
            Self::Text(text) => text.len() + 2,
            Self::Borrowed(value) => weight(value),
            Self::Owned(value) => weight(value),
        }
    }

    pub(in crate::program) fn into_value(self) -> Value {
        match self {
            Self::Borrowed(value) => value.clone(),
            Self::Text(text) => text.into(),
            Self::Owned(value) => value,
        }
    }

    /// The part at `path`, or null.
    pub(super) fn part(&self, path: &[String]) -> Operand<'a> {
        match self {
            Self::Borrowed(value) => Self::Borrowed(at(value, path)),
            Self::Text(text) if path.is_empty() => Self::Text(text),
            Self::Text(_) => Self::Borrowed(&NULL),
            Self::Owned(value) => Self::Owned(at(value, path).clone()),
        }
    }
}

impl PartialEq for Operand<'_> {
    fn eq(&self, other: &Self) -> bool {
        match (self.as_str(), other.as_str()) {
            (Some(one), Some(other)) => one == other,
            _ => self.as_value() == other.as_value(),
        }
    }
}

/// The part of `value` at `path`, or null.
pub(super) fn at<'a>(value: &'a Value, path: &[String]) -> &'a Value {
    member(value, path).unwrap_or(&NULL)
}

pub(super) fn event_field<'a>(
    event: &'a Envelope,
    field: &EventField,
    rest: &[String],
) -> Operand<'a> {
    let text = |text: Option<&'a Text>| {
        text.map_or(Operand::Borrowed(&NULL), |text| {
            Operand::Text(text.as_str())
        })
    };
    let operand = match field {
        EventField::Payload => return Operand::Borrowed(at(&event.payload, rest)),
        EventField::Extra(name) => {
            let extra = event.extra.get(name);
            return Operand::Borrowed(extra.map_or(&NULL, |extra| at(extra, rest)));
        }
        EventField::TenantId => Operand::Text(event.tenant_id.as_str()),
        EventField::AggregateId => Operand::Text(event.aggregate_id.as_str()),
        EventField::AggregateType => Operand::Text(event.aggregate_type.as_str()),
        EventField::EventType => Operand::Text(event.event_type.as_str()),
        EventField::Timestamp => Operand::Text(event.timestamp.as_str()),
        EventField::EventId => text(event.event_id.as_ref()),
        EventField::CorrelationId => text(event.correlation_id.as_ref()),
        EventField::Traceparent => text(event.traceparent.as_ref()),
        EventField::AggregateSeq => Operand::Owned(event.aggregate_seq.into()),
        EventField::SchemaVersion => Operand::Owned(event.schema_version.into()),
    };
    if rest.is_empty() {
        operand
    } else {
        Operand::Borrowed(&NULL)
    }
}
