//! A condition on the responses to a repeated request. The poller tests it, because a filter runs in another process.

mod streams;

use std::{
    collections::BTreeMap,
    fmt,
    sync::{
        OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use readable::shortened_in_middle;
use tokio::sync::Notify;
use trellis_apps::{Call, ErrorKind, NodeClient, Response, Section, Streams, Window};
use trellis_clock::{Instant, sleep};
use trellis_domain::{NodeName, VerdictKind};
use trellis_requests::{Answer, Condition, Request, RequestError, is_outcome, is_set, json};

use self::streams::Followed;
use crate::{
    quantifier::Quantifier,
    trace::TRACED_CHARS_MAX,
    view::{Problem, Reading},
};

/// The number of characters of a value or a body in a message.
const SHOWN_CHARS_MAX: usize = 300;

/// How long one poll reads a stream of events.
const STREAM_READ_FOR: Duration = Duration::from_millis(50);

/// What a wait expects of a response.
pub struct Expectation {
    /// Without one, the response needs its expected status, and the filter of the request must confirm it.
    pub(crate) condition: Option<Condition>,
    /// Whether nodes that fail the condition help to prove the claim, as with `exactly`. An error then proves nothing.
    needs_denials: bool,
    /// Whether it must hold for a period, so that the messages of an open stream are all of that period.
    is_lasting: bool,
    /// Whether the assertion is false as soon as one node meets the condition, as with `no node`.
    is_forbidden: bool,
    /// Whether a poll of a stream only has to read the messages that are new since the last poll.
    reads_only_new: bool,
    scope: OnceLock<Scope>,
    /// Until a response has had the value, its name may be misspelt.
    was_reported: AtomicBool,
    /// The last request to each node.
    polled: Mutex<BTreeMap<NodeName, Polled>>,
    /// The last request to each node, whatever its result was.
    calls: Mutex<BTreeMap<NodeName, Call>>,
    /// The last response that has met it.
    met_by: Mutex<Option<Polled>>,
    /// They stay open between polls, so that no event is missed.
    streams: Mutex<BTreeMap<NodeName, Followed>>,
    /// The results that no further poll can change: a stream has had the text, or is too large.
    settled: Mutex<BTreeMap<NodeName, Outcome>>,
    /// For an assertion about a period: how many older messages of each stream it leaves out.
    skipped: Mutex<BTreeMap<NodeName, usize>>,
    /// Whether a forbidden message is older than the window, and counts because no wait has
    /// expected it.
    has_older_breach: AtomicBool,
    /// Signals each new entry of `settled`.
    has_settled: Notify,
}

/// What the scenario of an assertion adds to it.
#[derive(Default)]
pub struct Scope {
    /// The streams that the scenario has opened.
    pub streams: Streams,
    /// The steps whose effects the assertion is about, if there are any.
    pub window: Option<Window>,
    /// Whether a later step reads the response, and so could assert an error in it.
    pub is_read_later: bool,
}

/// The result of a poll.
type Outcome = Result<Answer, Problem>;

/// A request of a wait.
pub struct Polled {
    /// What was sent, and to which node.
    pub call: Call,
    /// `None` if none has arrived.
    pub response: Option<Response>,
    /// When it was sent.
    pub begun: Instant,
    /// How long its response took.
    pub took: Option<Duration>,
}

/// Whether a response meets the expectation, and what it has.
type Tested = Result<(bool, String), Problem>;

impl Expectation {
    pub(super) fn new(condition: Option<Condition>, nodes: &Quantifier) -> Self {
        Self {
            needs_denials: condition.is_some() && matches!(nodes, Quantifier::Exactly(_)),
            is_forbidden: matches!(
                nodes,
                Quantifier::No | Quantifier::Exactly(0) | Quantifier::AtMost(0)
            ),
            reads_only_new: condition.as_ref().is_some_and(|it| {
                Section::of(&it.value) == Some(Section::Body) && it.looks_for_one_message()
            }),
            scope: OnceLock::new(),
            skipped: Mutex::default(),
            has_older_breach: AtomicBool::new(false),
            has_settled: Notify::new(),
            condition,
            is_lasting: false,
            was_reported: AtomicBool::new(false),
            polled: Mutex::default(),
            calls: Mutex::default(),
            met_by: Mutex::default(),
            streams: Mutex::default(),
            settled: Mutex::default(),
        }
    }

    /// One that must hold for a period.
    pub(super) fn lasting(condition: Condition, nodes: &Quantifier) -> Self {
        Self {
            is_lasting: true,
            needs_denials: matches!(
                nodes,
                Quantifier::No | Quantifier::Exactly(_) | Quantifier::AtMost(_)
            ),
            ..Self::new(Some(condition), nodes)
        }
    }

    /// Places it in a scenario. Call this before the first poll.
    pub fn set_scope(&self, scope: Scope) {
        self.scope.get_or_init(|| scope);
    }

    fn scope(&self) -> &Scope {
        self.scope.get_or_init(Scope::default)
    }

    /// The last request whose response has met it.
    pub fn take_met(&self) -> Option<Polled> {
        self.met_by.lock().take()
    }

    /// The last request to each node whose response has not met it.
    pub fn take_unmet(&self) -> Vec<Polled> {
        std::mem::take(&mut *self.polled.lock())
            .into_values()
            .collect()
    }

    /// Asks a node. The answer is a success if the response meets the expectation, its text says what was seen, and its value is that for a trace.
    pub(super) async fn poll(&self, client: &NodeClient, reading: &Reading) -> Outcome {
        let node = client.node().name();
        if let Some(outcome) = self.settled.lock().get(node) {
            return outcome.clone();
        }
        let open = self.streams.lock().remove(node);
        let mut followed = match open {
            Some(open) => open,
            None => self.follow(client, reading)?,
        };
        let call = followed.call.clone();
        self.calls.lock().insert(node.clone(), call.clone());
        let begun = Instant::now();
        // The wait may end before any response.
        self.polled
            .lock()
            .entry(node.clone())
            .or_insert_with(|| Polled {
                call: call.clone(),
                response: None,
                begun,
                took: None,
            });
        let events = async {
            call.stream_begins().await;
            sleep(STREAM_READ_FOR).await;
        };
        let ended = tokio::select! {
            biased;
            response = &mut followed.ending => Some(response),
            () = events => None,
        };
        match ended {
            None => self.judge_open(followed, begun).await,
            Some(Err(error @ (RequestError::Disconnected(_) | RequestError::StreamEnded(_)))) => {
                self.judge_cut(&call, begun, error).await
            }
            Some(Ok(_)) if self.is_lasting && call.message_count().is_some() => {
                let end = RequestError::StreamEnded("the node has ended its response".to_owned());
                self.judge_cut(&call, begun, end).await
            }
            Some(response) => self.judge(&call, begun, response).await,
        }
    }

    /// Tests `response`, and keeps it as the last one of its node.
    async fn judge(
        &self,
        call: &Call,
        begun: Instant,
        response: Result<Response, RequestError>,
    ) -> Outcome {
        let took = Some(begun.elapsed());
        let outcome = match &response {
            Ok(response) => self.answer_for(response).await,
            Err(error) => Err((error.verdict_kind(), readable::in_one_line(error))),
        };
        let node = call.client.node().name();
        let polled = Polled {
            call: call.clone(),
            response: response.ok(),
            begun,
            took,
        };
        if self.is_met(call.request(), &outcome) {
            if let Some(condition) = &self.condition
                && !self.is_lasting
                && Section::of(&condition.value) == Some(Section::Body)
            {
                call.note_awaited(condition);
            }
            self.polled.lock().remove(node);
            *self.met_by.lock() = Some(polled);
        } else {
            self.polled.lock().insert(node.clone(), polled);
        }
        outcome
    }

    fn is_met(&self, request: &Request, outcome: &Outcome) -> bool {
        outcome.as_ref().is_ok_and(|answer| {
            if self.is_about_status(request) {
                return request.expected == Some(answer.status);
            }
            answer.is_success
        })
    }

    /// Whether the claim itself tests the status of each response to `request`.
    pub(super) fn is_about_status(&self, request: &Request) -> bool {
        let tests_filter = request.has_filter() && matches!(request.expected, Some(0 | 200..300));
        self.condition.is_none() && !tests_filter
    }

    async fn answer_for(&self, response: &Response) -> Outcome {
        let mut traced = json::Value::Null;
        let (is_success, text) = match &self.condition {
            Some(condition) => self.test(condition, response, &mut traced).await?,
            None if let Some(doubt) = response.doubt_of_status() => unknown(doubt)?,
            None if self.is_about_status(&response.request) => {
                let text = response.masked(&response.answer.text);
                return Ok(Answer {
                    text,
                    ..response.answer.clone()
                });
            }
            None => self.test_filter(response)?,
        };
        Ok(Answer {
            status: response.answer.status,
            is_success,
            value: traced,
            text,
        })
    }

    fn test_filter(&self, response: &Response) -> Tested {
        let request = &response.request;
        let answer = &response.answer;
        if !answer.is_success || request.expected != Some(answer.status) {
            return self.failed(response);
        }
        if let Some(doubt) = response.client.misspelling_of_load(request) {
            return unknown(doubt);
        }
        let seen = format!(
            "the filter gives {}",
            response.masked(&json::shown_up_to(&answer.value, SHOWN_CHARS_MAX))
        );
        Ok((request.confirms(answer), seen))
    }

    async fn test(
        &self,
        condition: &Condition,
        response: &Response,
        traced: &mut json::Value,
    ) -> Tested {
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
        let holds = response.meets(condition, found);
        // An error may be temporary, so the wait only ends at one that some step asserts.
        let has_error = matches!(
            response.error_kind(),
            Some(ErrorKind::Declared | ErrorKind::JsonRpc)
        );
        if holds && has_error && !response.is_error_at(value, &part) && !self.scope().is_read_later
        {
            let (holds, seen) = self.failed(response)?;
            let advice = "the condition holds, but the response is an error; if you expect that, let the condition read the error too";
            return Ok((holds, format!("{seen}; {advice}")));
        }
        *traced = json::Value::String(response.shown_part(value, found, TRACED_CHARS_MAX));
        let seen = format!(
            "{value} is {}",
            response.shown_part(value, found, SHOWN_CHARS_MAX)
        );
        let gap = if holds {
            None
        } else {
            response.doubt_of_connection()
        };
        if let Some(doubt) = part.unknown.or(part.doubt).or(gap) {
            return unknown(format!("{seen}; {doubt}"));
        }
        if holds
            && section == Some(Section::Body)
            && !self.is_lasting
            && let Some(window) = &self.scope().window
            && let Some(doubt) = response.doubt_of_window(condition, window).await
        {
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
        match response.test(condition, found) {
            Ok(holds)
                if holds == self.is_forbidden
                    && self.has_older_breach.load(Ordering::Relaxed)
                    && let Some(Window { step, .. }) = &self.scope().window =>
            {
                let advice = format!(
                    "such a message had already arrived before the step `{step}`; if you expect it, wait above that step for exactly what this one forbids, as `any(.state == \"lost\")` does for `all(.state != \"lost\")`"
                );
                Ok((holds, format!("{seen}; {advice}")))
            }
            Ok(holds) => Ok((holds, seen)),
            Err(mismatch) => unknown(format!("{seen}: {mismatch}")),
        }
    }

    fn failed(&self, response: &Response) -> Tested {
        let Response { client, answer, .. } = response;
        let text = || shortened_in_middle(&response.masked(answer.text.trim()), SHOWN_CHARS_MAX);
        let body = response.last_events(SHOWN_CHARS_MAX).unwrap_or_else(text);
        let body = body.replace('\n', " ");
        let seen = format!(
            "the answer is {}: {}{}",
            answer.status,
            readable::text(&body),
            answer.advice()
        );
        let is_guess = client.is_unknown(answer) || answer.is_success && self.condition.is_some();
        if is_guess || self.needs_denials {
            return unknown(seen);
        }
        Ok((false, seen))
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
fn counts(condition: &Condition, found: Option<&json::Value>, response: &Response) -> bool {
    let Response { client, answer, .. } = response;
    let request = &response.request;
    if condition.value.filter().is_some() || request.has_filter() {
        return true;
    }
    if answer.is_success {
        let is_suspect = request.expected.is_none()
            && answer.is_served_text()
            && client.looks_like_error(answer);
        return !is_suspect || found.is_some_and(|it| condition.finds_text_in(it));
    }
    let is_shown = |(found, field)| {
        is_set(found) || client.is_unknown(answer) || tells_of_error(field, response)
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
