//! Looks: what the running nodes answered when they were asked last.

use std::{collections::BTreeMap, fmt::Write as _, sync::Arc, time::Instant};

use serde_json::Value;
use trellis_domain::NodeName;

use crate::{client::{Answer, shortened}, request::Request, template::Variables, value::ValueRef};

/// The number of characters of a value in a message.
const SHOWN_CHARS_MAX: usize = 300;

/// The answers of all running nodes.
#[derive(Debug, Clone, Default)]
pub struct ValuesView {
    pub(crate) nodes: BTreeMap<NodeName, NodeLook>,
}

/// The answers of one node.
#[derive(Debug, Clone, Default)]
pub(crate) struct NodeLook {
    /// Which start of the node it is.
    pub(crate) incarnation: u32,
    /// By the key of the question.
    pub(crate) answers: BTreeMap<String, Seen>,
}

/// The latest of a node to one question.
#[derive(Debug, Clone)]
pub(crate) struct Seen {
    /// The last answer that there was, and when it came.
    pub(crate) answer: Option<(Arc<Answer>, Instant)>,
    /// Why there was none in this look.
    pub(crate) error: Option<String>,
}

/// A node that could say anything.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Silent;

/// A value that a claim reads from each node.
#[derive(Debug, Clone)]
pub struct Reading {
    pub(crate) question: Request,
    /// The names for its templates.
    pub(crate) names: Variables,
    /// The value; the status of the answer if there is none.
    pub(crate) value: Option<ValueRef>,
}

impl NodeLook {
/// The answer in this poll, if there was one.
pub(crate) fn answer(&self, reading: &Reading) -> Option<&Answer> {
let seen = self.answers.get(&reading.question.key())?;
let (answer, _) = seen.answer.as_ref().filter(|_| seen.error.is_none())?;
Some(answer)
}

    /// The value in the node's answer, if it has one.
    ///
    /// # Errors
    /// No answer, or an error instead of one.
    pub(crate) fn read(&self, reading: &Reading) -> Result<Option<Value>, Silent> {
        let answer = self.answer(reading).filter(|answer| answer.is_success).ok_or(Silent)?;
Ok(reading.value.as_ref().and_then(|it| it.find(&answer.value)))
    }

    /// The same in words.
    fn shown(&self, reading: &Reading) -> String {
        let what = match &reading.value {
            Some(value) => value.to_string(),
            None => reading.question.text().to_owned(),
        };
        let Some(seen) = self.answers.get(&reading.question.key()) else {
            return format!("{what} was not asked yet");
        };
        let before = seen.answer.as_ref().map(|(answer, at)| {
            let value = reading
                .value
                .as_ref()
                .map(|value| value.find(&answer.value));
            let shown = match value {
                Some(Some(value)) if answer.is_success => {
                    readable::text(&value.to_string()).into_owned()
                }
                Some(None) if answer.is_success => "missing".to_owned(),
                _ => answer.to_string(),
            };
            (shortened(&shown, SHOWN_CHARS_MAX), at.elapsed().as_secs_f64())
        });
        match (&seen.error, before) {
            (None, Some((value, age))) => format!("{what} is {value} ({age:.1} s ago)"),
            (Some(error), Some((value, age))) => {
                format!("{error}; {what} was {value} {age:.1} s ago")
            }
            (error, None) => error.clone().unwrap_or_else(|| "no answer".to_owned()),
        }
    }
}

impl ValuesView {
    /// A line for each node, with what `readings` give.
    pub fn describe(&self, readings: &[Reading]) -> String {
        if self.nodes.is_empty() {
            return "no node is running".to_owned();
        }
        let mut text = String::new();
        for (name, node) in &self.nodes {
            let shown: Vec<String> = readings.iter().map(|reading| node.shown(reading)).collect();
            let _ = write!(text, "\n  {name}: {}", shown.join(", "));
        }
        text
    }
}
