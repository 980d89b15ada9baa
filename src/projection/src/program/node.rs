//! Nodes of a compiled program. `compile` creates them, and `eval` runs them.

use serde_json::Value;

/// A step.
#[derive(Debug)]
pub(super) enum Node {
    Const(Value),
    /// A field of the event.
    Event(EventField, Vec<String>),
    /// A part of the view; the whole view if the path is empty.
    View(Vec<String>),
    Meta(MetaField),
    /// A named step.
    Ref(usize),
    /// The first of them that is not null.
    Coalesce(Vec<Node>),
    Arithmetic(Arithmetic, Vec<Node>),
    Decimal(Arithmetic, Vec<Node>),
    /// The quotient of two decimals with `scale` decimal places; without a divisor, the rounded decimal.
    DecimalQuotient {
        of: Box<Node>,
        by: Option<Box<Node>>,
        scale: u32,
    },
    /// The order of two decimals: -1, 0 or 1.
    DecimalOrder(Box<[Node; 2]>),
    Compare(Comparison, Box<[Node; 2]>),
    And(Vec<Node>),
    Or(Vec<Node>),
    Not(Box<Node>),
    If(Box<[Node; 3]>),
    Switch {
        on: Box<Node>,
        cases: Vec<(String, Node)>,
        default: Box<Node>,
    },
    Concat(Vec<Node>),
    Text(TextOperation, Box<Node>),
    /// The characters from one position up to another.
    Slice(Box<[Node; 3]>),
    Len(Box<Node>),
    /// SHA-256 of a string, in hexadecimal.
    Hash(Box<Node>),
    Object(Vec<(String, Node)>),
    List(Vec<Node>),
    /// The members of all objects; later ones override earlier ones.
    Merge(Vec<Node>),
    Set {
        within: Box<Node>,
        path: Vec<String>,
        to: Box<Node>,
    },
    Remove {
        within: Box<Node>,
        path: Vec<String>,
    },
    /// A list with one more element, without the first ones if it is longer than `cap`.
    Append {
        to: Box<Node>,
        value: Box<Node>,
        cap: usize,
    },
    /// A part of a loop variable: how many variables further out it is, and the path.
    Local(usize, Vec<String>),
    /// The result of a step for each element.
    Map {
        over: Box<Node>,
        give: Box<Node>,
    },
    /// The elements for which a condition holds.
    Filter {
        over: Box<Node>,
        keep: Box<Node>,
    },
    /// The result of a step for the previous result and the next element.
    Fold {
        over: Box<Node>,
        from: Box<Node>,
        give: Box<Node>,
    },
}

/// A change of views. The new view is null if they are deleted.
#[derive(Debug)]
pub(super) struct Emit {
    /// Whether the event causes it.
    pub(super) when: Option<Node>,
    /// A string, or a list of strings.
    pub(super) view_id: Node,
    pub(super) new_view: Node,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum MetaField {
    StreamSeq,
    Tenant,
    ViewType,
    /// The id of the view.
    ViewId,
}

/// A field of an event.
#[derive(Debug)]
pub(super) enum EventField {
    Payload,
    TenantId,
    AggregateId,
    AggregateType,
    EventType,
    Timestamp,
    EventId,
    CorrelationId,
    Traceparent,
    AggregateSeq,
    SchemaVersion,
    /// An unknown field.
    Extra(String),
}

impl EventField {
    pub(super) fn of(name: String) -> Self {
        match name.as_str() {
            "payload" => Self::Payload,
            "tenant_id" => Self::TenantId,
            "aggregate_id" => Self::AggregateId,
            "aggregate_type" => Self::AggregateType,
            "event_type" => Self::EventType,
            "timestamp" => Self::Timestamp,
            "event_id" => Self::EventId,
            "correlation_id" => Self::CorrelationId,
            "traceparent" => Self::Traceparent,
            "aggregate_seq" => Self::AggregateSeq,
            "schema_version" => Self::SchemaVersion,
            _ => Self::Extra(name),
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Arithmetic {
    Add,
    Sub,
    Mul,
    Div,
    Min,
    Max,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Comparison {
    Eq,
    Ne,
    Lt,
    Lte,
    Gt,
    Gte,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum TextOperation {
    Lower,
    Upper,
    Trim,
}

/// The type of the result of a step, as far as it is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Type {
    Any,
    Null,
    Bool,
    Int,
    Text,
    List,
    Object,
}

impl Type {
    /// Whether a step of this type can be used as `wanted`. Unknown types can.
    pub(super) fn fits(self, wanted: Type) -> bool {
        self == wanted || self == Type::Any || wanted == Type::Any
    }

    /// The type if the result has either of two types.
    pub(super) fn or(self, other: Type) -> Type {
        if self == other { self } else { Type::Any }
    }

    pub(super) fn of(value: &Value) -> Type {
        match value {
            Value::Null => Type::Null,
            Value::Bool(_) => Type::Bool,
            Value::Number(_) => Type::Int,
            Value::String(_) => Type::Text,
            Value::Array(_) => Type::List,
            Value::Object(_) => Type::Object,
        }
    }
}
