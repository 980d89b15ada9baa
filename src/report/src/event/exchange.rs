//! A request or command of a step and its answer, as events record them.

use std::{fmt, ops::Not, time::Duration};

use readable::shortened;
use serde::{Deserialize, Serialize};
use trellis_domain::NodeName;

/// The number of recorded characters of a request, a body or an answer.
const CHARS_MAX: usize = 4_000;

/// A request or command of a step, with its answer. A long text is cut, and ends with ` ..`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exchange {
    /// The number of the step in its attempt, from 1.
    pub step: u64,
    /// The node.
    pub node: NodeName,
    /// The method and the path, or `run` and the command.
    pub request: String,
    /// The headers of the request, each as `name: value`. A value that may be a secret is left out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub request_headers: Vec<String>,
    /// The same for the response.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub headers: Vec<String>,
    /// The body of the request, or the input of the command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body: Option<String>,
    /// The time until the answer or the error.
    pub duration_us: u64,
    /// The status or the exit code; none without an answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<i32>,
    /// The text of the answer; none without one, or if it may have a secret that cannot be masked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answer: Option<String>,
    /// Whether the body is cut.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_body_cut: bool,
    /// Whether the answer is cut.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_answer_cut: bool,
    /// Whether the node is a stub, and the headers and the answer are those of the last such request that it has received.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_received: bool,
    /// The number of messages so far, if it is a stream that stays open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub messages: Option<usize>,
    /// The number of the last step that has read `the answer`, if it has read this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_in: Option<u64>,
}

impl Exchange {
    /// A request without an answer.
    pub fn new(
        step: u64,
        node: NodeName,
        request: &str,
        body: Option<&str>,
        duration: Duration,
    ) -> Self {
        Self {
            step,
            node,
            request: shortened(request, CHARS_MAX),
            request_headers: Vec::new(),
            headers: Vec::new(),
            body: body.map(|it| shortened(it, CHARS_MAX)),
            duration_us: u64::try_from(duration.as_micros()).unwrap_or(u64::MAX),
            status: None,
            answer: None,
            is_body_cut: body.is_some_and(is_long),
            is_answer_cut: false,
            is_received: false,
            messages: None,
            read_in: None,
        }
    }

    /// The same with an answer.
    #[must_use]
    pub fn answered(self, status: i32, answer: &str) -> Self {
        // A command that fails prints its error last.
        let text = match status {
            0 | 200..300 => shortened(answer, CHARS_MAX),
            _ => readable::shortened_in_middle(answer, CHARS_MAX),
        };
        Self {
            status: Some(status),
            answer: Some(text),
            is_answer_cut: is_long(answer),
            ..self
        }
    }
}

impl fmt::Display for Exchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (node, request) = (&self.node, readable::line(&self.request));
        match self.status {
            Some(status) => write!(f, "{node} answered {request} with {status}"),
            None => write!(f, "{node} did not answer {request}"),
        }
    }
}

fn is_long(text: &str) -> bool {
    text.chars().nth(CHARS_MAX).is_some()
}
