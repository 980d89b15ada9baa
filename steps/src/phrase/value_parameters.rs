//! Parameter types of the phrases about requests and values.
//!
//! Variables in double braces are filled in when the step runs, so the texts are read then, and by the check before.

use std::{fmt, str::FromStr};

use cucumber::Parameter;
use trellis_apps::Quantifier;
use trellis_domain::KindName;

use super::{NodeRef, parameter};

parameter!(NodesRef, ValueText, ConditionText, RequestText);

/// The nodes that a condition applies to: `every node`, `no node`, `exactly 2 nodes`, `at least 2 nodes`, `at most 2 nodes`, `a majority of the nodes` (of all, stopped ones included), or one node as by `{node}`. A kind limits them to its nodes: `every sentinel node`. Stopped and paused nodes are left out, and at least one node must be running. A node that does not answer is unknown: a step passes only if the claim is true for any answer of that node.
#[derive(Debug, Clone, PartialEq, Eq, Parameter)]
#[param(
    name = "nodes",
    regex = "(?:every|no) (?:[a-z][a-z0-9_-]* )?node|(?:exactly|at least|at most) \\d+ (?:[a-z][a-z0-9_-]* )?nodes?|a majority of the (?:[a-z][a-z0-9_-]* )?nodes|(?:node )?(?:\"[^\"]*\"|[A-Z][A-Z0-9_]*)|the leader|the former leader|a follower|(?:the former|the|an?) [a-z][a-z0-9_-]* node"
)]
pub(crate) struct NodesRef(String);

/// A value of a node: `status/leader` is a JSON Pointer into the result of the application's watch `status`, `/leader` one into the first watch, and `metric name{label="x"}` the sum of the matching series of `GET /metrics`, at the port `metrics` or else `http`. A [jq filter in backticks](requests.md#values-of-a-response) can stand for the pointer.
#[derive(Debug, Clone, PartialEq, Eq, Parameter)]
#[param(
    name = "value",
    regex = "(?:[A-Za-z][A-Za-z0-9_-]*)?`[^`]+`|metric [A-Za-z_:][A-Za-z0-9_:]*(?:\\{(?:\"(?:[^\"\\\\]|\\\\.)*\"|[^}\"])*\\})?|[A-Za-z][A-Za-z0-9_-]*(?:/[^\\s,]*)?|/[^\\s,]*"
)]
pub(crate) struct ValueText(String);

/// A condition on a value: the value alone (it exists), or with `=`, `!=`, `<`, `<=`, `>`, `>=`, `containing` or `matching` and a literal. A literal is JSON or one plain word, which is a string: `3` is not `"3"`. Ordering operators also accept strings of digits. A missing value meets no condition, not even `!=`. NaN, a value of another type than the literal, and a value that no node has ever reported are unknown, and prove no claim; the value alone still tests for absence.
#[derive(Debug, Clone, PartialEq, Eq, Parameter)]
#[param(
    name = "condition",
    regex = "(?:(?:[A-Za-z][A-Za-z0-9_-]*)?`[^`]+`|metric [A-Za-z_:][A-Za-z0-9_:]*(?:\\{(?:\"(?:[^\"\\\\]|\\\\.)*\"|[^}\"])*\\})?|[A-Za-z][A-Za-z0-9_-]*(?:/[^\\s,]*)?|/[^\\s,]*)(?: (?:!?=|<=?|>=?|containing|matching) (?:\"(?:[^\"\\\\]|\\\\.)*\"|\\[[^\\]]*\\]|(?:\\{\\{[^{}]*\\}\\}|[^\\s\"\\[])(?:\\{\\{[^{}]*\\}\\}|\\S)*))?"
)]
pub(crate) struct ConditionText(String);

/// A request: `GET /path` goes to the port `http`, `GET admin:/path` to another one, `rpc METHOD [PARAMS]` is a call of JSON-RPC, whose error has its code as the status, and a single word is a request that the file of the application names. `{{ name }}` stands for a recorded value, which is percent-encoded.
#[derive(Debug, Clone, PartialEq, Eq, Parameter)]
#[param(
    name = "request",
    regex = "(?:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS) (?:\\{\\{[^{}]*\\}\\}|\\S)+|rpc (?:[^\\s/]*/(?:\\{\\{[^{}]*\\}\\}|\\S)* )?[A-Za-z0-9_.:-]+(?: [\\[{].*[\\]}])?|[a-z][a-z0-9_-]*"
)]
pub(crate) struct RequestText(String);

macro_rules! text {
    ($($parameter:ty),+) => {
        $(
            impl FromStr for $parameter {
                type Err = std::convert::Infallible;

                fn from_str(text: &str) -> Result<Self, Self::Err> {
                    Ok(Self(text.to_owned()))
                }
            }

            impl fmt::Display for $parameter {
                fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                    f.write_str(&self.0)
                }
            }
        )+
    };
}

text!(NodesRef, ValueText, ConditionText, RequestText);

impl NodesRef {
    /// The node, if it is a single one.
    pub(crate) fn node(&self) -> Option<NodeRef> {
        match self.quantifier() {
            Ok(Quantifier::Node(_)) | Err(_) => self.0.parse().ok(),
            Ok(_) => None,
        }
    }

    /// Whether the two name different nodes, or different kinds.
    pub(crate) fn names_others_than(&self, other: &Self) -> bool {
        let nodes = self.node().zip(other.node());
        let kinds = self.kind().zip(other.kind());
        nodes.is_some_and(|(one, other)| one != other)
            || kinds.is_some_and(|(one, other)| one != other)
    }

    /// Whether it is `exactly 0 nodes`.
    pub(crate) fn is_zero(&self) -> bool {
        self.quantifier() == Ok(Quantifier::Exactly(0))
    }

    /// The quantifier without its kind. A role is an error.
    pub(crate) fn quantifier(&self) -> Result<Quantifier, String> {
        Quantifier::split_kind(&self.0).0.parse()
    }

    /// The kind to which it is limited.
    pub(crate) fn kind(&self) -> Option<KindName> {
        Quantifier::split_kind(&self.0).1
    }
}
