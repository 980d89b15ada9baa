//! The answers of the running nodes in one poll.

use std::{collections::BTreeMap, fmt::Write as _, sync::Arc, time::Instant};

use serde_json::Value;
use trellis_domain::NodeName;

use crate::{
    client::{Answer, shortened},
    request::Request,
    template::Variables,
    value::ValueRef,
};

/// The number of characters of a value in a message.
const SHOWN_CHARS_MAX: usize = 300;

/// The answers of all running nodes.
#[derive(Debug, Clone, Default)]
pub struct ValuesView {
    pub(crate) nodes: BTreeMap<NodeName, NodeAnswers>,
}

/// The answers of one node.
#[derive(Debug, Clone, Default)]
pub(crate) struct NodeAnswers {
    /// The number of starts of the node.
    pub(crate) incarnation: u32,
    /// By the key of the request.
    pub(crate) answers: BTreeMap<String, LastResult>,
}

/// The latest result of one request to one node.
#[derive(Debug, Clone)]
pub(crate) struct LastResult {
    /// The last answer and its time, possibly from an earlier poll.
    pub(crate) answer: Option<(Arc<Answer>, Instant)>,
    /// The error in this poll.
    pub(crate) error: Option<String>,
}

/// The node gave no successful answer, so its value is unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NoAnswer;

/// A value that a claim reads from each node.
#[derive(Debug, Clone)]
pub struct Reading {
    pub(crate) request: Request,
    /// The variables of its templates.
    pub(crate) variables: Variables,
    /// The value; `None` if only the status matters.
    pub(crate) value: Option<ValueRef>,
}

impl NodeAnswers {
    /// The answer in this poll, if there was one.
    pub(crate) fn answer(&self, reading: &Reading) -> Option<&Answer> {
        let result = self.answers.get(&reading.request.key())?;
        let (answer, _) = result.answer.as_ref().filter(|_| result.error.is_none())?;
        Some(answer)
    }

    /// The value in the node's answer, if it has one.
    ///
    /// # Errors
    /// No answer, or an error status.
    pub(crate) fn read(&self, reading: &Reading) -> Result<Option<Value>, NoAnswer> {
        let answer = self
            .answer(reading)
            .filter(|answer| answer.is_success)
            .ok_or(NoAnswer)?;
        Ok(reading.value.as_ref().and_then(|it| it.find(&answer.value)))
    }

    /// The value and its age, for messages.
    fn description(&self, reading: &Reading) -> String {
        let label = match &reading.value {
            Some(value) => value.to_string(),
            None => reading.request.text().to_owned(),
        };
        let Some(result) = self.answers.get(&reading.request.key()) else {
            return format!("{label} was not polled yet");
        };
        let before = result.answer.as_ref().map(|(answer, at)| {
            let value = reading
                .value
                .as_ref()
                .map(|value| value.find(&answer.value));
            let description = match value {
                Some(Some(value)) if answer.is_success => {
                    readable::text(&value.to_string()).into_owned()
                }
                Some(None) if answer.is_success => "missing".to_owned(),
                _ => answer.to_string(),
            };
            (
                shortened(&description, SHOWN_CHARS_MAX),
                at.elapsed().as_secs_f64(),
            )
        });
        match (&result.error, before) {
            (None, Some((value, age))) => format!("{label} is {value} ({age:.1} s ago)"),
            (Some(error), Some((value, age))) => {
                format!("{error}; {label} was {value} {age:.1} s ago")
            }
            (error, None) => error.clone().unwrap_or_else(|| "no answer".to_owned()),
        }
    }
}

impl ValuesView {
    /// The values of `readings`, one line for each node.
    pub fn describe(&self, readings: &[Reading]) -> String {
        if self.nodes.is_empty() {
            return "no node is running".to_owned();
        }
        let mut text = String::new();
        for (name, node) in &self.nodes {
            let description: Vec<String> = readings
                .iter()
                .map(|reading| node.description(reading))
                .collect();
            let _ = write!(text, "\n  {name}: {}", description.join(", "));
        }
        text
    }
}
