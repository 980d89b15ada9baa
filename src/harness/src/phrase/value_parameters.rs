//! Parameter types of the phrases about requests and values.
//!
//! Variables in double braces are filled in when the step runs. The check reads a sample in their place.

use std::{convert::Infallible, fmt, num::ParseIntError, ops::Deref, str::FromStr, sync::OnceLock};

use cucumber::Parameter;
use trellis_domain::KindName;
use trellis_requests::{Condition, Request, Text, ValueRef, grpc::STATUSES};
use trellis_sessions::{StepError, StepResult};
use trellis_watch::Quantifier;

use super::{Argument, Effect, Effects, Meaning, NodeRef, Reads, Template, unescape};
use crate::parameter;

parameter!(StatusCode);
parameter!(with_effects: NodesRef, ValueText, ConditionText, RequestText);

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
pub struct NodesRef(String);

/// A value that a node reports, such as `status/leader` or `metric orders_total`.
///
/// | you write | it means |
/// | --- | --- |
/// | `status/leader` | the JSON Pointer `/leader` in the result of the application's watch `status` |
/// | `/leader` | that pointer in the first watch, or in the response if the step is about one |
/// | `metric name{label="x"}` | the sum of the matching series of `GET /metrics`, from the port `metrics` or else `http` |
///
/// You can write a [jq filter in backticks](requests.md#values-of-a-response) in place of the pointer.
#[derive(Debug, Clone, Parameter)]
#[param(
    name = "value",
    regex = "(?:[A-Za-z][A-Za-z0-9_-]*)?`[^`]+`|metric [A-Za-z_:][A-Za-z0-9_:]*(?:\\{(?:\"(?:[^\"\\\\]|\\\\.)*\"|[^}\"])*\\})?|[A-Za-z][A-Za-z0-9_-]*(?:/[^\\s,]*)?|/[^\\s,]*"
)]
pub struct ValueText(Text, Sample<ValueRef>);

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
#[derive(Debug, Clone, Parameter)]
#[param(
    name = "condition",
    regex = "(?:(?:[A-Za-z][A-Za-z0-9_-]*)?`[^`]+`|metric [A-Za-z_:][A-Za-z0-9_:]*(?:\\{(?:\"(?:[^\"\\\\]|\\\\.)*\"|[^}\"])*\\})?|[A-Za-z][A-Za-z0-9_-]*(?:/[^\\s,]*)?|/[^\\s,]*)(?: (?:!?=|<=?|>=?|containing|matching) (?:\"(?:[^\"\\\\]|\\\\.)*\"|\\[[^\\]]*\\]|(?:\\{\\{[^{}]*\\}\\}|[^\\s\"\\[])(?:\\{\\{[^{}]*\\}\\}|\\S)*))?"
)]
pub struct ConditionText(Text, Sample<Condition>);

/// A request to a node, such as `GET /health`.
///
/// | you write | Trellis sends |
/// | --- | --- |
/// | `GET /path` | an HTTP request to the port called `http` |
/// | `GET admin:/path` | an HTTP request to the port called `admin` |
/// | `rpc METHOD [PARAMS]` | a JSON-RPC call, whose error code counts as the status |
/// | `ws /path` | a WebSocket, which stays open |
/// | `grpc SERVICE/METHOD` | a gRPC call to the port called `grpc` |
/// | a single word | the request of that name in the application file |
///
/// `{{ name }}` inserts a recorded value, which is percent-encoded.
#[derive(Debug, Clone, PartialEq, Eq, Parameter)]
#[param(
    name = "request",
    regex = "(?:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS|ws|grpc) (?:\\{\\{[^{}]*\\}\\}|\\S)+|rpc (?:[^\\s/]*/(?:\\{\\{[^{}]*\\}\\}|\\S)* )?[A-Za-z0-9_.:-]+(?: [\\[{].*[\\]}])?|[a-z][a-z0-9_-]*"
)]
pub struct RequestText(Text);

/// The status of a response, such as `404`, or that of a gRPC call by its name, such as `NOT_FOUND`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Parameter)]
#[param(
    name = "status_code",
    regex = "-?\\d+|OK|CANCELLED|UNKNOWN|INVALID_ARGUMENT|DEADLINE_EXCEEDED|NOT_FOUND|ALREADY_EXISTS|PERMISSION_DENIED|RESOURCE_EXHAUSTED|FAILED_PRECONDITION|ABORTED|OUT_OF_RANGE|UNIMPLEMENTED|INTERNAL|UNAVAILABLE|DATA_LOSS|UNAUTHENTICATED"
)]
pub struct StatusCode {
    number: i32,
    is_named: bool,
}

impl FromStr for StatusCode {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<Self, ParseIntError> {
        let named = (0..).zip(STATUSES).find(|(_, name)| *name == text);
        Ok(Self {
            number: named.map_or_else(|| text.parse(), |(number, _)| Ok(number))?,
            is_named: named.is_some(),
        })
    }
}

impl From<i32> for StatusCode {
    fn from(number: i32) -> Self {
        Self {
            number,
            is_named: false,
        }
    }
}

impl StatusCode {
    /// Its number, unless `request` cannot have such a status.
    pub fn of(self, request: &Request) -> StepResult<i32> {
        let text = request.text();
        let is_grpc = request.is_grpc();
        if self.is_named && !is_grpc {
            let text = format!("only a status of gRPC has a name; write a number for {text}");
            return Err(StepError::mistake(text));
        }
        if is_grpc && !usize::try_from(self.number).is_ok_and(|it| it < STATUSES.len()) {
            let text = format!(
                "gRPC has no status {}; a success of {text} is OK",
                self.number
            );
            return Err(StepError::mistake(text));
        }
        Ok(self.number)
    }
}

/// A text with samples for its tags, parsed when the check first needs it.
type Sample<T> = OnceLock<Result<T, String>>;

/// A `{string}` with a command.
pub struct CommandText(Text);

/// A `{string}` that a step looks for, or compares with.
pub struct SearchedText(Text);

/// Gives each type its parser, which first passes the argument through a function.
macro_rules! text {
    ($($parameter:ty: $read:expr $(=> $more:expr)?),+) => {
        $(
            impl FromStr for $parameter {
                type Err = Infallible;

                fn from_str(text: &str) -> Result<Self, Infallible> {
                    Ok(Self($read(text).into() $(, $more)?))
                }
            }

            impl fmt::Display for $parameter {
                fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                    self.0.fmt(f)
                }
            }

            impl Deref for $parameter {
                type Target = Text;

                fn deref(&self) -> &Text {
                    &self.0
                }
            }
        )+
    };
}

text!(ValueText: str::trim => Sample::new(), ConditionText: str::trim => Sample::new());
text!(RequestText: str::trim, CommandText: str::to_owned, SearchedText: unescape);

impl Argument for NodesRef {
    fn state(&self, meaning: &mut Meaning) -> Result<(), String> {
        meaning.mentioned.extend(self.node());
        meaning.denies |= self.may_be_none();
        Ok(())
    }
}

impl Argument for ValueText {
    fn state(&self, meaning: &mut Meaning) -> Result<(), String> {
        Template::plain(self.0.clone()).add_to(meaning);
        self.sample().map(drop)
    }
}

impl Argument for ConditionText {
    fn state(&self, meaning: &mut Meaning) -> Result<(), String> {
        self.template()?.add_to(meaning);
        Ok(())
    }
}

impl Argument for RequestText {
    fn state(&self, meaning: &mut Meaning) -> Result<(), String> {
        Template::of_request(self.0.clone()).add_to(meaning);
        Effect::Reads(Reads::Request(self.to_string())).add_to(meaning);
        Ok(())
    }
}

impl Argument for CommandText {
    fn state(&self, meaning: &mut Meaning) -> Result<(), String> {
        Template::of_request(self.0.clone()).add_to(meaning);
        for credential in trellis_requests::credentials_in(self.as_str()) {
            Effect::Authorizes(credential.to_owned()).add_to(meaning);
        }
        Effect::Reads(Reads::Command(self.to_string())).add_to(meaning);
        Ok(())
    }
}

impl Argument for SearchedText {
    fn state(&self, meaning: &mut Meaning) -> Result<(), String> {
        Template::plain(self.0.clone()).add_to(meaning);
        Ok(())
    }
}

// The sample is only a cache.
impl PartialEq for ValueText {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl Eq for ValueText {}

impl ValueText {
    /// The effect of a step that reads it from the watches of the nodes.
    pub fn watched(&self) -> Result<Effect, String> {
        Ok(Effect::Reads(Reads::Value(self.sample()?)))
    }

    /// The reference, with a sample for each recorded value.
    pub fn sample(&self) -> Result<ValueRef, String> {
        self.1.get_or_init(|| self.sampled().parse()).clone()
    }
}

impl ConditionText {
    /// The same for a response, where the name of a gRPC status stands for the claim that it has this status.
    #[must_use]
    pub fn of_response(&self) -> Self {
        if !STATUSES.contains(&self.as_str()) {
            return self.clone();
        }
        Self(format!("status = {self}").into(), Sample::new())
    }

    /// The effect of a step that tests it on the watches of the nodes.
    pub fn watched(&self) -> Result<Effect, String> {
        Ok(Effect::Reads(Reads::Value(self.sample()?.value)))
    }

    /// Its text, for the check of its recorded values.
    pub fn template(&self) -> Result<Template, String> {
        let denies = self.sample()?.denies();
        Ok(Template::of_condition(self.0.clone(), denies))
    }

    /// The condition, with a sample for each recorded value.
    pub fn sample(&self) -> Result<Condition, String> {
        self.1.get_or_init(|| self.sampled().parse()).clone()
    }
}

impl RequestText {
    /// The effect of a step that sends it until it gets the right response.
    pub fn repeated(&self) -> Effect {
        Effect::Reads(Reads::Repeated(self.to_string()))
    }
}

impl FromStr for NodesRef {
    type Err = Infallible;

    fn from_str(text: &str) -> Result<Self, Infallible> {
        Ok(Self(text.to_owned()))
    }
}

impl fmt::Display for NodesRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl NodesRef {
    /// The node, if it is a single one.
    pub fn node(&self) -> Option<NodeRef> {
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
    pub fn is_zero(&self) -> bool {
        self.quantifier() == Ok(Quantifier::Exactly(0))
    }

    /// Whether a claim about these nodes holds if it is true of none.
    pub fn may_be_none(&self) -> bool {
        self.is_zero()
            || matches!(
                self.quantifier(),
                Ok(Quantifier::No | Quantifier::AtMost(_))
            )
    }

    /// Refuses a quantifier for which a wait would pass at once.
    pub fn check_awaitable(&self) -> Result<(), String> {
        match self.node() {
            Some(_) => Ok(()),
            None => self.quantifier()?.check_awaitable(),
        }
    }

    /// The quantifier without its kind. A role is an error.
    pub fn quantifier(&self) -> Result<Quantifier, String> {
        Quantifier::split_kind(&self.0).0.parse()
    }

    /// The kind to which it is limited.
    pub fn kind(&self) -> Option<KindName> {
        Quantifier::split_kind(&self.0).1
    }
}
