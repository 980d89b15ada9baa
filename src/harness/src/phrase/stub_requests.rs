//! The parameter type for the requests that a stub responds to or counts.

use std::str::FromStr;

use cucumber::Parameter;
use regex::regex;
use trellis_requests::StubRequest;

use super::{Argument, ConditionText, Meaning, RequestText, parsed, require};
use crate::parameter;

parameter!(with_effects: StubRequests);

/// The requests that a stub responds to, or has received.
///
/// | you write | it means |
/// | --- | --- |
/// | `POST /charges` | each such request |
/// | `the next POST /charges`, `the next 2 POST /charges` | only so many of them; only for `responds to` |
/// | `POST /rpc having /body/method = eth_call` | those that meet a condition on `/body`, `/query` or `headers` |
#[derive(Debug, Clone, Parameter)]
#[param(
    name = "requests",
    regex = "(?:the next (?:\\d+ )?)?(?:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS) (?:\\{\\{[^{}]*\\}\\}|\\S)+(?: having .+)?"
)]
pub struct StubRequests {
    /// How many; `None` for all.
    pub times: Option<u64>,
    /// Their method and their path.
    pub pattern: RequestText,
    /// What they must meet besides.
    pub condition: Option<ConditionText>,
}

impl FromStr for StubRequests {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let shape = regex!(
            r"^(?<next>the next (?:(?<times>\d+) )?)?(?<pattern>.+?)(?: having (?<condition>.+))?$"
        );
        let parts = shape.captures(text).ok_or("expected a method and a path")?;
        let part = |name| parts.name(name).map(|it| it.as_str());
        let times = part("times").or(part("next").and(Some("1")));
        Ok(Self {
            times: times.map(parsed).transpose()?,
            pattern: parsed(&parts["pattern"])?,
            condition: part("condition").map(parsed).transpose()?,
        })
    }
}

impl Argument for StubRequests {
    fn state(&self, meaning: &mut Meaning) -> Result<(), String> {
        require(self.times != Some(0), "expected at least 1 request")?;
        self.pattern.check_as_pattern()?;
        self.pattern.state(meaning)?;
        let Some(condition) = &self.condition else {
            return Ok(());
        };
        StubRequest::check_condition(&condition.sample()?)?;
        condition.state(meaning)
    }
}

impl RequestText {
    /// Refuses what is no method with a path.
    fn check_as_pattern(&self) -> Result<(), String> {
        let target = self.as_str().split_once(' ').unwrap_or_default().1;
        let is_plain = self.as_str().starts_with(char::is_uppercase) && target.starts_with('/');
        require(
            is_plain,
            "expected a method and a path, such as POST /charges",
        )
    }
}
