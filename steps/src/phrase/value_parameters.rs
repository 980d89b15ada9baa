//! Parameter types of the phrases about requests and values.
//!
//! Variables in double braces are filled in when the step runs, so the texts are read then, and by the check before.

use std::{fmt, str::FromStr};

use cucumber::Parameter;
use trellis_apps::Quantifier;
use trellis_domain::KindName;

use super::{NodeRef, parameter};

parameter!(NodesRef, ValueText, ConditionText, RequestText);

/// The nodes that a claim is about, such as `every node`, `at least 2 nodes` or `NODE_1`.
/// You can also write `no node`, `exactly 2 nodes`, `at most 2 nodes`, `a majority of the nodes`, or any form of `{node}`.
/// Add a kind to consider only its nodes, as in `every sentinel node`.
///
/// Stopped and paused nodes are left out, and at least one node must be running.
/// However, `a majority of the nodes` means a majority of all nodes, including stopped ones.
/// If a node does not respond, the step passes only if the claim is true whatever that node would have said.
#[derive(Debug, Clone, PartialEq, Eq, Parameter)]
#[param(
    name = "nodes",
    regex = "(?:every|no) (?:[a-z][a-z0-9_-]* )?node|(?:exactly|at least|at most) \\d+ (?:[a-z][a-z0-9_-]* )?nodes?|a majority of the (?:[a-z][a-z0-9_-]* )?nodes|(?:node )?(?:\"[^\"]*\"|[A-Z][A-Z0-9_]*)|the leader|the former leader|a follower|(?:the former|the|an?) [a-z][a-z0-9_-]* node"
)]
pub(crate) struct NodesRef(String);

/// A value that a node reports, such as `status/leader` or `metric orders_total`.
///
/// | you write | it means |
/// | --- | --- |
/// | `status/leader` | the JSON Pointer `/leader` in the result of the application's watch `status` |
/// | `/leader` | that pointer in the first watch, or in the response if the step is about one |
/// | `metric name{label="x"}` | the sum of the matching series of `GET /metrics`, from the port `metrics` or else `http` |
///
/// You can write a [jq filter in backticks](requests.md#values-of-a-response) in place of the pointer.
#[derive(Debug, Clone, PartialEq, Eq, Parameter)]
#[param(
    name = "value",
    regex = "(?:[A-Za-z][A-Za-z0-9_-]*)?`[^`]+`|metric [A-Za-z_:][A-Za-z0-9_:]*(?:\\{(?:\"(?:[^\"\\\\]|\\\\.)*\"|[^}\"])*\\})?|[A-Za-z][A-Za-z0-9_-]*(?:/[^\\s,]*)?|/[^\\s,]*"
)]
pub(crate) struct ValueText(String);

/// A test of a value, such as `status/term >= 2` or `/name containing tea`.
/// The operators are `=`, `!=`, `<`, `<=`, `>`, `>=`, `containing` and `matching`.
/// A value without an operator tests whether the value exists.
///
/// The right side is JSON, or one plain word that stands for a string.
/// The number `3` does not equal the string `"3"`, but the ordering operators also accept strings of digits.
///
/// A missing value meets no condition, not even one with `!=`.
/// The result is unknown if the value is NaN, or has a different type than the right side.
/// It is also unknown for a watched value that no node has ever reported, because its path may be misspelt.
/// An unknown result proves no claim.
/// To assert that a value is absent, write `no node has status/error`, or use [a filter with `has`](requests.md#values-of-a-response) on a response.
#[derive(Debug, Clone, PartialEq, Eq, Parameter)]
#[param(
    name = "condition",
    regex = "(?:(?:[A-Za-z][A-Za-z0-9_-]*)?`[^`]+`|metric [A-Za-z_:][A-Za-z0-9_:]*(?:\\{(?:\"(?:[^\"\\\\]|\\\\.)*\"|[^}\"])*\\})?|[A-Za-z][A-Za-z0-9_-]*(?:/[^\\s,]*)?|/[^\\s,]*)(?: (?:!?=|<=?|>=?|containing|matching) (?:\"(?:[^\"\\\\]|\\\\.)*\"|\\[[^\\]]*\\]|(?:\\{\\{[^{}]*\\}\\}|[^\\s\"\\[])(?:\\{\\{[^{}]*\\}\\}|\\S)*))?"
)]
pub(crate) struct ConditionText(String);

/// A request to a node, such as `GET /health`.
///
/// | you write | Trellis sends |
/// | --- | --- |
/// | `GET /path` | an HTTP request to the port called `http` |
/// | `GET admin:/path` | an HTTP request to the port called `admin` |
/// | `rpc METHOD [PARAMS]` | a JSON-RPC call, whose error code counts as the status |
/// | a single word | the request of that name in the application file |
///
/// `{{ name }}` inserts a recorded value, which is percent-encoded.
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

    /// Whether a claim about these nodes holds if it is true of none.
    pub(crate) fn may_be_none(&self) -> bool {
        self.is_zero()
            || matches!(
                self.quantifier(),
                Ok(Quantifier::No | Quantifier::AtMost(_))
            )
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
