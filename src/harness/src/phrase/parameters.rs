//! Parameter types of step expressions.
//!
//! Their regular expressions are plain strings: editors do not read raw ones.

use std::{fmt, ops::Deref, str::FromStr, time::Duration};

use cucumber::Parameter;
use trellis_domain::{NameError, NodeName};
use trellis_sessions::{StepError, StepResult};

use super::role::RoleRef;

/// A parameter type that the check before a run must know. Register it with [`parameter!`](crate::parameter).
pub struct ParameterType {
    /// Its name in braces.
    pub name: &'static str,
    /// Its pattern in features.
    pub regex: &'static str,
}

impl ParameterType {
    /// The name and pattern of `P`.
    pub const fn of<P: Parameter>() -> Self {
        Self {
            name: P::NAME,
            regex: P::REGEX,
        }
    }
}

cucumber::codegen::collect!(ParameterType);

/// Registers parameter types of step expressions.
///
/// A type after `with_effects:` implements [`Argument`](super::Argument) itself. The others have no effects.
#[macro_export]
macro_rules! parameter {
    (with_effects: $($parameter:ty),+) => {
        $(::cucumber::codegen::submit! { $crate::phrase::ParameterType::of::<$parameter>() })+
    };
    ($($parameter:ty),+) => {
        $crate::parameter!(with_effects: $($parameter),+);
        $(impl $crate::phrase::Argument for $parameter {})+
    };
}

parameter!(Within, Count, Percent);
parameter!(with_effects: NodeRef);

/// A length of time, such as `500 ms`, `1.5 seconds`, `10 seconds` or `1 minute`.
#[derive(Debug, Clone, Copy, PartialEq, Parameter)]
#[param(
    name = "duration",
    regex = "\\d+(?:\\.\\d+)?\\s?(?:milliseconds?|ms|seconds?|s|minutes?|min|hours?|h)"
)]
pub struct Within(Duration);

impl Within {
    #[doc(hidden)]
    pub fn of(duration: Duration) -> Self {
        Self(duration)
    }
}

impl Deref for Within {
    type Target = Duration;

    fn deref(&self) -> &Duration {
        &self.0
    }
}

impl FromStr for Within {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let end = text
            .find(|c: char| !c.is_ascii_digit() && c != '.')
            .unwrap_or(text.len());
        let (number, unit) = text.split_at(end);
        let number: f64 = number
            .parse()
            .map_err(|_| format!("{text:?} is not a duration"))?;
        let seconds = match unit.trim() {
            "ms" | "millisecond" | "milliseconds" => number / 1_000.0,
            "s" | "second" | "seconds" => number,
            "min" | "minute" | "minutes" => number * 60.0,
            "h" | "hour" | "hours" => number * 3_600.0,
            _ => {
                return Err(format!(
                    "{text:?} is not a duration such as 10 seconds or 500 ms"
                ));
            }
        };
        Duration::try_from_secs_f64(seconds)
            .map(Self)
            .map_err(|error| format!("{text:?} is not a duration: {error}"))
    }
}

impl fmt::Display for Within {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.0)
    }
}

/// A count in digits, such as `3`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Parameter)]
#[param(name = "count", regex = "\\d+")]
pub struct Count(usize);

impl Deref for Count {
    type Target = usize;

    fn deref(&self) -> &usize {
        &self.0
    }
}

impl FromStr for Count {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse().map(Self)
    }
}

impl fmt::Display for Count {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A share above 0 and up to 100 %, such as `99%` or `99.9 %`.
#[derive(Debug, Clone, Copy, PartialEq, Parameter)]
#[param(name = "percent", regex = "-?\\d+(?:\\.\\d+)?\\s?%")]
pub struct Percent(pub f64);

impl FromStr for Percent {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let number = text.trim_end_matches('%').trim_end().parse().ok();
        let percent = number.filter(|percent| *percent > 0.0 && *percent <= 100.0);
        percent
            .map(Self)
            .ok_or("expected more than 0 and at most 100 %")
    }
}

/// The name that stands for `the isolated node`; other roles are written alike. A new variant would break programs that match on [`NodeRef`].
const ISOLATED: &str = "the.isolated.node";
const VICTIM: &str = "the.victim.node";

/// One node, by its name or its current role, such as `NODE_1` or `the leader`.
///
/// | you write | it means |
/// | --- | --- |
/// | `NODE_1`, `node NODE_1`, `node "web"` | the node with this name |
/// | `the leader`, `the leader node` | the node that a quorum agrees is the leader |
/// | `the former leader`, `the former leader node` | the node that a step last called `the leader`, as in `I kill the leader`. If that node has led ever since, it means the leader that steps referred to before |
/// | `a follower` | the first running node that is not the leader, avoiding the isolated node if possible |
/// | `the isolated node` | the node that a step isolated last |
/// | `the primary node` | the only node that has this role of the application file |
/// | `a replica node` | the first node that has this role |
/// | `the former primary node` | the earlier holder of this role, as for `the former leader` |
///
/// You can also write a kind in place of a role, as in `the proxy node`.
#[derive(Debug, Clone, PartialEq, Eq, Parameter)]
#[param(
    name = "node",
    regex = "(?:node )?(?:\"[^\"]*\"|[A-Z][A-Z0-9_]*)|the leader|the former leader|a follower|(?:the former|the|an?) [a-z][a-z0-9_-]* node"
)]
pub enum NodeRef {
    /// The node of this name, the one that a step isolated last, or one with a role of its file; [`NodeRef::name`] tells them apart.
    Named(NodeName),
    /// The node that a quorum agrees is the leader.
    Leader,
    /// The node that was the leader when a step last named the leader; if that one has led ever since, the one named before it.
    FormerLeader,
    /// The first running node that is not the leader; the isolated node only if there is no other.
    Follower,
}

impl FromStr for NodeRef {
    type Err = NameError;

    fn from_str(text: &str) -> Result<Self, NameError> {
        match text {
            "the leader" | "the leader node" => Ok(Self::Leader),
            "the former leader" | "the former leader node" => Ok(Self::FormerLeader),
            "a follower" => Ok(Self::Follower),
            _ if RoleRef::of(text.split(' ')).is_some() => {
                text.replace(' ', ".").parse().map(Self::Named)
            }
            other => {
                let name = other.trim_prefix("node ");
                name.trim_matches('"').parse().map(Self::Named)
            }
        }
    }
}

impl NodeRef {
    /// The node's name, unless the reference is a role.
    pub fn name(&self) -> Option<&NodeName> {
        match self {
            Self::Named(name) if RoleRef::of(name.as_str().split('.')).is_none() => Some(name),
            _ => None,
        }
    }

    /// The role or kind of its application file by which it refers to a node.
    #[doc(hidden)]
    pub fn role(&self) -> Option<RoleRef<'_>> {
        match self {
            Self::Named(name) if !self.is_isolated() => RoleRef::of(name.as_str().split('.')),
            _ => None,
        }
    }

    /// The same, unless it refers to a former holder of the role.
    #[doc(hidden)]
    pub fn present_role(&self) -> Option<&str> {
        let role = self.role().filter(|it| it.is_holder() || it.is_any());
        role.map(|role| role.word)
    }

    /// Whether it is `the isolated node`.
    pub(crate) fn is_isolated(&self) -> bool {
        matches!(self, Self::Named(name) if name.as_str() == ISOLATED)
    }

    /// Whether it is `the victim node`. Unless a step has chosen one, that is a role or a kind like any other.
    pub(crate) fn is_victim(&self) -> bool {
        matches!(self, Self::Named(name) if name.as_str() == VICTIM)
    }

    /// The node's name, for steps that come before the cluster runs.
    ///
    /// # Errors
    /// A role: it can only be resolved in a running cluster.
    pub fn named(&self) -> StepResult<NodeName> {
        self.name().cloned().ok_or_else(|| {
            StepError::mistake(format!(
                "{self} is not known before the cluster runs; name the node"
            ))
        })
    }

    /// [`NodeRef::named`] for a declaration.
    #[doc(hidden)]
    pub fn written_name(&self) -> Result<NodeName, String> {
        self.named().map_err(|error| error.to_string())
    }
}

impl fmt::Display for NodeRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Named(name) if self.name().is_none() => {
                f.write_str(&name.as_str().replace('.', " "))
            }
            Self::Named(name) => name.fmt(f),
            Self::Leader => f.write_str("the leader"),
            Self::FormerLeader => f.write_str("the former leader"),
            Self::Follower => f.write_str("a follower"),
        }
    }
}

/// The first character of `text` that looks like a space or like nothing, as `U+00A0`. Such characters come from pasted text.
pub(crate) fn invisible_in(text: &str) -> Option<String> {
    let is_invisible = |c: &char| {
        c.is_whitespace() && !c.is_ascii()
            || matches!(
                c,
                '\u{ad}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2060}' | '\u{feff}'
            )
    };
    let found = text.chars().find(is_invisible)?;
    Some(format!("U+{:04X}", u32::from(found)))
}

/// Steps that search for a text take `\"` for a quote between single quotes, too.
pub fn unescape(text: &str) -> String {
    text.replace("\\\"", "\"")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_parsed_with_their_units() {
        for (text, ms) in [
            ("10 seconds", 10_000),
            ("1 second", 1_000),
            ("500 ms", 500),
            ("500ms", 500),
            ("1.5 seconds", 1_500),
            ("2 minutes", 120_000),
        ] {
            assert_eq!(
                *text.parse::<Within>().unwrap(),
                Duration::from_millis(ms),
                "{text}"
            );
        }
        assert!("10 parsecs".parse::<Within>().is_err());
    }

    #[test]
    fn a_percentage_may_have_a_fraction_and_no_blank() {
        let regex = regex::Regex::new(&format!("^(?:{})$", Percent::REGEX)).unwrap();
        for (text, percent) in [("100 %", 100.0), ("7%", 7.0), ("99.95 %", 99.95)] {
            assert!(regex.is_match(text), "{text}");
            assert_eq!(text.parse(), Ok(Percent(percent)));
        }
        for text in ["0 %", "100.1%", "-5 %"] {
            assert!(text.parse::<Percent>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_node_is_named_or_has_a_role() {
        let named = NodeRef::Named("NODE_1".parse().unwrap());
        for text in [r#"node "NODE_1""#, r#""NODE_1""#, "node NODE_1", "NODE_1"] {
            assert_eq!(text.parse::<NodeRef>().unwrap(), named, "{text}");
        }
        assert_eq!(
            "the former leader".parse::<NodeRef>().unwrap(),
            NodeRef::FormerLeader
        );
        let regex = regex::Regex::new(&format!("^(?:{})$", NodeRef::REGEX)).unwrap();
        assert!(regex.is_match("a follower") && !regex.is_match("some node"));
    }
}
