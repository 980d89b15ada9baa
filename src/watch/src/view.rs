//! The latest answers of nodes.

use std::{collections::BTreeMap, fmt::Write as _, sync::Arc, time::Duration};

use readable::{joined, shortened_in_middle};
use trellis_clock::Instant;
use trellis_domain::{NodeName, VerdictKind};
use trellis_requests::{
    Answer, Request, ValueRef, Variables, cannot_have, is_shown, json, undecoded::UndecodedParts,
};

use crate::{expectation::Expectation, trace::TRACED_CHARS_MAX};

/// How long a node may take to answer a poll, unless its file sets another limit.
pub(crate) const ANSWER_WITHIN: Duration = Duration::from_secs(5);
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
    /// By the key of the reading.
    pub(crate) answers: BTreeMap<Arc<str>, LastResult>,
}

/// The result of one request to one node.
#[derive(Debug, Clone)]
pub(crate) struct Sample {
    pub(crate) node: NodeName,
    pub(crate) incarnation: u32,
    /// The key of the reading.
    pub(crate) key: Arc<str>,
    pub(crate) asked: Instant,
    pub(crate) answered: Instant,
    pub(crate) answer: Result<Arc<Answer>, Problem>,
    pub(crate) undecoded: Option<Arc<UndecodedParts>>,
}

/// The latest result of one request to one node.
#[derive(Debug, Clone)]
pub(crate) struct LastResult {
    asked: Instant,
    answered: Instant,
    /// The last answer and its time, possibly from an earlier request.
    answer: Option<(Arc<Answer>, Instant)>,
    /// The error of the latest request.
    error: Option<Problem>,
    /// What could not be decoded in the latest response.
    undecoded: Option<Arc<UndecodedParts>>,
}

/// A value that a claim reads from each node.
#[derive(Debug, Clone)]
pub struct Reading {
    pub(crate) request: Request,
    /// The variables of its templates.
    pub(crate) variables: Variables,
    /// The value; `None` if only the status matters.
    pub(crate) value: Option<ValueRef>,
    /// Tests each response in place of the claim.
    pub(crate) expectation: Option<Arc<Expectation>>,
    /// The same for readings that can share their requests.
    pub(crate) key: Arc<str>,
    /// Its name in messages.
    pub(crate) label: String,
    pub(crate) answer_within: Duration,
}

impl Reading {
    pub(crate) fn new(request: Request, variables: Variables, value: Option<ValueRef>) -> Self {
        let label = value.as_ref().map(ToString::to_string);
        Self {
            key: format!("{} {variables:?}", request.key()).into(),
            label: label.unwrap_or_else(|| request.text().to_owned()),
            answer_within: request.longest_limit().unwrap_or(ANSWER_WITHIN),
            request,
            variables,
            value,
            expectation: None,
        }
    }

    /// Lets `expectation` test its responses, which no other reading can then share.
    pub(crate) fn expect(&mut self, expectation: Arc<Expectation>) {
        self.key = format!("{} {expectation:?}", self.key).into();
        self.expectation = Some(expectation);
    }

    /// Whether its answers are the results of its expectation, and not those of the nodes.
    pub(crate) fn is_tested(&self) -> bool {
        let expectation = self.expectation.as_ref();
        expectation.is_some_and(|it| !it.is_about_status(&self.request))
    }

    /// The name of its value in a trace.
    pub(crate) fn traced_name(&self) -> String {
        let condition = self
            .expectation
            .as_ref()
            .and_then(|it| it.condition.as_ref());
        match condition {
            Some(condition) => format!("{} of {}", condition.value, self.label),
            None => self.label.clone(),
        }
    }

    /// Its value in `answer` for a trace, or else the status of that answer.
    pub(crate) fn traced(&self, answer: &Answer) -> String {
        let text = match &self.value {
            Some(value) if answer.is_success => {
                let found = value.find(&answer.value);
                let found = found.map(|it| json::shown_up_to(&it, TRACED_CHARS_MAX));
                Some(found.unwrap_or_else(|| "missing".to_owned()))
            }
            None if self.is_tested() => answer.value.as_str().map(str::to_owned),
            _ => None,
        };
        text.unwrap_or_else(|| format!("status {}", answer.status))
    }

    /// Its value in `answer`, for messages.
    fn shown(&self, answer: &Answer) -> String {
        let Some(value) = &self.value else {
            return answer.to_string();
        };
        match value.find(&answer.value) {
            Some(found) if answer.is_success || is_shown(value, answer) => {
                json::shown_up_to(&found, SHOWN_CHARS_MAX)
            }
            _ if !answer.is_success => format!("unknown in the failed answer {answer}"),
            _ if cannot_have(answer, value) => format!("not readable in the answer {answer}"),
            _ => "missing".to_owned(),
        }
    }
}

impl NodeAnswers {
    pub(crate) fn of_incarnation(incarnation: u32) -> Self {
        Self {
            incarnation,
            answers: BTreeMap::new(),
        }
    }

    /// Replaces the result of a request.
    pub(crate) fn record(&mut self, sample: Sample) {
        let before = self.answers.remove(&sample.key);
        let (answer, error) = match sample.answer {
            Ok(answer) => (Some((answer, sample.answered)), None),
            Err(error) => (before.and_then(|before| before.answer), Some(error)),
        };
        let result = LastResult {
            asked: sample.asked,
            answered: sample.answered,
            answer,
            error,
            undecoded: sample.undecoded,
        };
        self.incarnation = sample.incarnation;
        self.answers.insert(sample.key, result);
    }

    /// The earliest request and the earliest result among the latest ones for `readings`; `None` if one has no result yet.
    pub(crate) fn oldest(&self, readings: &[Reading]) -> Option<(Instant, Instant)> {
        let results = readings.iter().map(|it| self.answers.get(&it.key));
        let results: Vec<&LastResult> = results.collect::<Option<_>>()?;
        let asked = results.iter().map(|it| it.asked).min()?;
        Some((asked, results.iter().map(|it| it.answered).min()?))
    }

    /// The answer to the latest request, if there was one.
    pub(crate) fn answer(&self, reading: &Reading) -> Option<&Answer> {
        let result = self.answers.get(&reading.key)?;
        let (answer, _) = result.answer.as_ref().filter(|_| result.error.is_none())?;
        Some(answer)
    }

    /// What could not be decoded in the response to the latest request.
    pub(crate) fn undecoded(&self, reading: &Reading) -> Option<&UndecodedParts> {
        self.answers.get(&reading.key)?.undecoded.as_deref()
    }

    /// The value and its age, for messages.
    fn description(&self, reading: &Reading) -> String {
        let label = &reading.label;
        let Some(result) = self.answers.get(&reading.key) else {
            return format!("no answer yet for {label}");
        };
        let error = result.error.as_ref().map(|(_, text)| text);
        if reading.is_tested()
            && let Some((tested, at)) = &result.answer
        {
            let error = error.map_or_default(|text| format!("{text}; before that, "));
            let age = at.elapsed().as_secs_f64();
            return format!("{error}{} ({age:.1} s ago)", tested.text);
        }
        let before = result.answer.as_ref().map(|(answer, at)| {
            let description = reading.shown(answer);
            // The advice must not be cut off with a long body.
            let description = match description.strip_suffix(answer.advice()) {
                Some(rest) => shortened_in_middle(rest, SHOWN_CHARS_MAX) + answer.advice(),
                None => shortened_in_middle(&description, SHOWN_CHARS_MAX),
            };
            (description, at.elapsed().as_secs_f64())
        });
        match (error, before) {
            (None, Some((value, age))) => format!("{label} is {value} ({age:.1} s ago)"),
            (Some(error), Some((value, age))) => {
                format!("{error}; {label} was {value} {age:.1} s ago")
            }
            (error, None) => error.cloned().unwrap_or_else(|| "no answer".to_owned()),
        }
    }
}

impl ValuesView {
    /// The kind of a failure that comes from its missing answers.
    pub(crate) fn kind_of_errors(&self) -> VerdictKind {
        let results = self.nodes.values().flat_map(|it| it.answers.values());
        let kinds = results.filter_map(|it| Some(it.error.as_ref()?.0));
        VerdictKind::of_all(kinds.map(Some)).unwrap_or(VerdictKind::Inconclusive)
    }

    /// The values of `readings`, one line for each node.
    pub fn describe(&self, readings: &[Reading]) -> String {
        if self.nodes.is_empty() {
            return "no node is running".to_owned();
        }
        let mut text = String::new();
        for (name, node) in &self.nodes {
            let description = readings.iter().map(|reading| node.description(reading));
            let _ = write!(text, "\n  {name}: {}", joined(description, ", "));
        }
        text
    }
}

/// Why an invariant or a request has failed.
pub(crate) type Problem = (VerdictKind, String);
