//! A condition on the responses to a repeated request. The poller tests it, because a filter runs in another process.

use std::{
    fmt,
    sync::{
        Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

use trellis_domain::VerdictKind;

use super::{Problem, quantifier::Quantifier, view::Reading};
use crate::{
    data::{json, text::shortened},
    node::client::{
        NodeClient,
        judge::{is_unknown, looks_like_error},
        misspelling_of_load,
        response::{Response, Section},
    },
    request::{
        answer::Answer, condition::Condition, error::RequestError, error_filter::is_set,
        guess::signs::is_outcome,
    },
};

/// The number of characters of a value or a body in a message.
const SHOWN_CHARS_MAX: usize = 300;

/// What a wait expects of a response.
pub struct Expectation {
    /// Without one, the response needs its expected status, and the filter of the request must confirm it.
    condition: Option<Condition>,
    /// Whether nodes that fail the condition help to prove the claim, as with `exactly`. An error then proves nothing.
    needs_denials: bool,
    /// Until a response has had the value, its name may be misspelt.
    was_reported: AtomicBool,
    met_by: Mutex<Option<Response>>,
}

/// Whether a response meets the expectation, and what it has.
type Tested = Result<(bool, String), Problem>;

impl Expectation {
    pub(super) fn new(condition: Option<Condition>, nodes: &Quantifier) -> Self {
        Self {
            needs_denials: condition.is_some() && matches!(nodes, Quantifier::Exactly(_)),
            condition,
            was_reported: AtomicBool::new(false),
            met_by: Mutex::default(),
        }
    }

    /// The last response that has met it.
    pub fn take_response(&self) -> Option<Response> {
        self.met_by().take()
    }

    /// Asks a node. The answer is a success if the response meets the expectation, and its text says what was seen.
    pub(super) async fn poll(
        &self,
        client: &NodeClient,
        reading: &Reading,
    ) -> Result<Answer, Problem> {
        let response = Response::fetch(
            client,
            &reading.request,
            &reading.variables,
            reading.answer_within,
        );
        let response = response.await.map_err(problem)?;
        let (is_success, text) = match &self.condition {
            Some(condition) => self.test(condition, &response).await?,
            None => self.test_filter(&response)?,
        };
        let status = response.answer.status;
        if is_success {
            *self.met_by() = Some(response);
        }
        Ok(Answer {
            status,
            is_success,
            value: is_success.into(),
            text,
        })
    }

    /// Whether `response` is a declared error, and the condition is about a field beside that error.
    pub fn overlooks_error(&self, response: &Response) -> bool {
        let field = self.condition.as_ref().and_then(top_field);
        is_declared_error(response) && field.is_some_and(|it| !tells_of_error(it, response))
    }

    fn test_filter(&self, response: &Response) -> Tested {
        let Response {
            client,
            request,
            answer,
            ..
        } = response;
        if !answer.is_success || request.expected != Some(answer.status) {
            return self.failed(response);
        }
        if let Some(doubt) = misspelling_of_load(client, request) {
            return unknown(doubt);
        }
        let seen = format!(
            "the filter gives {}",
            response.masked(&json::shown_up_to(&answer.value, SHOWN_CHARS_MAX))
        );
        Ok((request.confirms(answer), seen))
    }

    async fn test(&self, condition: &Condition, response: &Response) -> Tested {
        let value = &condition.value;
        let section = Section::of(value);
        if section != Some(Section::Status) && !response.answer.has_good_status() {
            return self.failed(response);
        }
        let is_declared_error = is_declared_error(response);
        if section != Some(Section::Body) && is_declared_error {
            return self.failed(response);
        }
        let part = response.part_for(condition).await.map_err(problem)?;
        let found = part.value.as_ref();
        let hides_error = part.hides_error && (!is_declared_error || !part.reads_data);
        if section == Some(Section::Body) && (hides_error || !counts(condition, found, response)) {
            return self.failed(response);
        }
        let shown = found.map_or("missing".to_owned(), |it| {
            json::shown_up_to(it, SHOWN_CHARS_MAX)
        });
        let seen = format!("{value} is {}", response.masked_part(value, &shown));
        if let Some(doubt) = part.doubt {
            return unknown(format!("{seen}; {doubt}"));
        }
        let was_reported = self
            .was_reported
            .fetch_or(found.is_some(), Ordering::Relaxed);
        let needs_value =
            condition.compares() && (self.needs_denials || !condition.is_bare_filter());
        if found.is_none() && !was_reported && needs_value {
            return unknown(format!("{seen} in every response, so check its spelling"));
        }
        match condition.test(found) {
            Ok(holds) => Ok((holds, seen)),
            Err(mismatch) => unknown(format!("{seen}: {mismatch}")),
        }
    }

    fn failed(&self, response: &Response) -> Tested {
        let Response { client, answer, .. } = response;
        let body = response.masked(answer.text.trim());
        let body = shortened(&body, SHOWN_CHARS_MAX).replace('\n', " ");
        let seen = format!(
            "the answer is {}: {}{}",
            answer.status,
            readable::text(&body),
            answer.advice()
        );
        let is_guess = is_unknown(client, answer) || answer.is_success && self.condition.is_some();
        if is_guess || self.needs_denials {
            return unknown(seen);
        }
        Ok((false, seen))
    }

    fn met_by(&self) -> MutexGuard<'_, Option<Response>> {
        self.met_by.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Expectation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.condition.fmt(f)
    }
}

fn is_declared_error(response: &Response) -> bool {
    !response.client.guesses() && response.answer.is_error_in_body()
}

/// Whether what was `found` in the body is data. The empty fields of an error may only be placeholders.
fn counts(condition: &Condition, found: Option<&serde_json::Value>, response: &Response) -> bool {
    let Response {
        client,
        request,
        answer,
        ..
    } = response;
    if condition.value.filter().is_some() || request.has_filter() {
        return true;
    }
    if answer.is_success {
        let is_suspect = request.expected.is_none()
            && answer.is_served_text()
            && looks_like_error(client, answer);
        return !is_suspect || found.is_some_and(|it| condition.finds_text_in(it));
    }
    let is_shown = |(found, field)| {
        is_set(found) || is_unknown(client, answer) || tells_of_error(field, response)
    };
    found.zip(top_field(condition)).is_some_and(is_shown)
}

/// The field at the top of the body that `condition` is about.
fn top_field(condition: &Condition) -> Option<&str> {
    let field = condition.value.pointer()?.split('/').nth(1);
    field.filter(|it| !it.is_empty())
}

fn tells_of_error(field: &str, response: &Response) -> bool {
    let declared = response.client.file.error.as_ref();
    is_outcome(field) || declared.is_some_and(|it| it.reads(field))
}

fn unknown(seen: String) -> Tested {
    Err((VerdictKind::Inconclusive, seen))
}

pub(super) fn problem(error: RequestError) -> Problem {
    (error.verdict_kind(), readable::in_one_line(&error))
}
