//! Records the requests and commands of steps, with their answers, for reports.
//!
//! A later step may declare a part of an answer a secret, so they are recorded at the end of the attempt.

use std::{collections::VecDeque, time::Duration};

use parking_lot::Mutex;
use readable::is_distinct;
use trellis_apps::{Call, NodeClient, Response, Sent, Streams};
use trellis_clock::Instant;
use trellis_domain::NodeName;
use trellis_harness::world::{Extension, TrellisWorld};
use trellis_macros::async_trait;
use trellis_report::{ClusterEvent, Exchange};
use trellis_requests::{Request, RequestError, Variables, json::Value};
use trellis_runtime::Journal;
use trellis_sessions::{StepError, StepResult};
use trellis_watch::Polled;

use super::{
    streams::{messages_of, streams_of},
    stubs::faults::as_rule_of_step,
};

/// The number of recorded exchanges of an attempt, the last ones.
const EXCHANGES_MAX: usize = 200;
/// The number of recorded characters of a stream, which an exchange keeps whole.
const EVENTS_CHARS_MAX: usize = 3_900;
/// The number of streams of an attempt whose messages are recorded, the first ones.
const STREAMS_MAX: usize = 20;
/// Follows each timeout of a request.
pub(super) const SLOWER: &str = "if it needs longer, set `answer_within` in the application file";

#[derive(Default)]
struct Exchanges {
    journal: Option<Journal>,
    kept: VecDeque<Exchange>,
    dropped: usize,
    /// The step that has got `the answer`, and the last step that has read it.
    reading: Mutex<Option<(u64, u64)>>,
    streams: Streams,
    /// The number of the last step that records a secret.
    last_planned_secret: u64,
    /// The number of the last step whose secret is masked by now.
    last_masked_secret: u64,
}

impl Exchanges {
    /// Whether the scenario ended before a planned secret was recorded, so that no answer can be masked.
    fn has_unknown_secret(&self) -> bool {
        self.last_planned_secret > self.last_masked_secret
    }
}

#[async_trait]
impl Extension for Exchanges {
    async fn release(mut self: Box<Self>) {
        if let Some((got_in, read_in)) = *self.reading.get_mut()
            && let Some(exchange) = self.kept.iter_mut().rfind(|it| it.step == got_in)
        {
            exchange.read_in = Some(read_in);
        }
        let has_unknown_secret = self.has_unknown_secret();
        let Some(journal) = self.journal else { return };
        if self.dropped > 0 {
            let text = format!(
                "the answers of the first {} requests and commands are not recorded; the limit is {EXCHANGES_MAX}",
                self.dropped
            );
            journal.attach(ClusterEvent::Note { text });
        }
        for mut exchange in self.kept {
            if has_unknown_secret {
                // A body may repeat a part of an earlier answer.
                exchange.answer = None;
                exchange.body = None;
                exchange.headers.clear();
            }
            journal.attach(ClusterEvent::Exchange(exchange));
        }
        for stream in self.streams.all().iter().take(STREAMS_MAX) {
            journal.attach(messages_of(stream, !has_unknown_secret));
        }
    }
}

/// Sends a request of the current step, and keeps the exchange however it ends.
pub(super) async fn fetch(
    world: &mut TrellisWorld,
    client: &NodeClient,
    request: &Request,
    variables: &Variables,
    within: Duration,
) -> StepResult<Response> {
    let rule = as_rule_of_step(world, client, request)?;
    let request = rule.as_ref().unwrap_or(request);
    let (call, ending) = Call::new(client, request, variables, &streams_of(world), within)
        .map_err(|error| unanswered(client, &client.rendered(request, variables), error))?;
    let begun = Instant::now();
    let response = world.interruptible(ending).await?;
    keep_exchange(world, &call, begun.elapsed(), response.as_ref().ok());
    response.map_err(|error| unanswered(client, &call.sent.label, error))
}

/// The failure of the request `label`, which has got no response.
pub(super) fn unanswered(client: &NodeClient, label: &str, error: RequestError) -> StepError {
    let name = client.node().name();
    let is_late = matches!(error, RequestError::TimedOut(_));
    let context = match (label.strip_prefix("run "), &error) {
        (Some(command), _) => format!("{command:?} on {name}"),
        (None, RequestError::Http(_) | RequestError::TimedOut(_)) => {
            format!("{name} did not answer {label}")
        }
        (None, _) => format!("{label} to {name}"),
    };
    let error = StepError::from(error).within(context);
    if is_late {
        return error.with_text(format!("{error}\n{SLOWER}"));
    }
    error
}

/// Keeps a request of a wait.
pub(super) fn keep_polled(world: &mut TrellisWorld, polled: &Polled) {
    let took = polled.took.unwrap_or_else(|| polled.begun.elapsed());
    keep_exchange(world, &polled.call, took, polled.response.as_ref());
}

/// Keeps a request of the current step that has ended.
pub(super) fn keep_exchange(
    world: &mut TrellisWorld,
    call: &Call,
    took: Duration,
    response: Option<&Response>,
) {
    let kept = keep_sent(world, call.client.node().name(), &call.sent, took, response);
    if call.is_declared_stream() {
        kept.messages = call.message_count();
    }
}

/// Keeps the last request for `like` that the stub `node` has received, as the answer of the current step.
pub(super) fn keep_received(
    world: &mut TrellisWorld,
    node: &NodeName,
    like: &str,
    took: Duration,
    request: Option<&Response>,
) {
    let sent = Sent {
        line: like.to_owned(),
        ..Sent::default()
    };
    keep_sent(world, node, &sent, took, request).is_received = true;
}

/// Notes that the current step reads the answer which the step `got_in` has got.
pub(super) fn note_reading(world: &TrellisWorld, got_in: u64) {
    if let Some(exchanges) = world.extension::<Exchanges>() {
        *exchanges.reading.lock() = Some((got_in, world.attempt.steps.begun));
    }
}

fn keep_sent<'a>(
    world: &'a mut TrellisWorld,
    node: &NodeName,
    sent: &Sent,
    took: Duration,
    response: Option<&Response>,
) -> &'a mut Exchange {
    let node = node.clone();
    let step = world.attempt.steps.begun;
    let mut exchange = Exchange::new(step, node, &sent.line, sent.body.as_deref(), took);
    exchange.request_headers.clone_from(&sent.headers);
    if let Some(response) = response {
        let answer = &response.answer;
        exchange.headers = response.header_lines();
        let events = response.last_events(EVENTS_CHARS_MAX);
        // As in messages, what a filter drops is not shown.
        let text = if response.request.has_filter() && answer.is_success {
            &answer.value.to_string()
        } else {
            events.as_ref().unwrap_or(&answer.text)
        };
        exchange = exchange.answered(answer.status, &response.masked(text));
    }
    let journal = world.attempt.journal.clone();
    let last_secret = world.attempt.plan.secrets.last();
    let planned = last_secret.map_or(0, |it| it.steps.end);
    let streams = streams_of(world);
    let exchanges = world.extension_mut::<Exchanges>();
    exchanges.streams = streams;
    exchanges.last_planned_secret = exchanges.last_planned_secret.max(planned);
    exchanges.journal = Some(journal);
    if exchanges.kept.len() == EXCHANGES_MAX {
        exchanges.kept.pop_front();
        exchanges.dropped += 1;
    }
    exchanges.kept.push_back_mut(exchange)
}

/// Masks the exchange of the last `response` again, after a step has recorded one of its headers.
pub(super) fn mask_last_exchange(world: &mut TrellisWorld, response: &Response) {
    let last = world.extension_mut::<Exchanges>().kept.back_mut();
    let Some(last) = last else { return };
    last.headers = response.header_lines();
    if let Some(text) = &mut last.answer {
        *text = response.masked(text);
    }
}

/// Conceals what later steps will record as secrets of `response`, since a step before them may fail and show it.
pub(super) async fn conceal_planned_secrets(world: &mut TrellisWorld, response: &Response) {
    let mut secrets = world.attempt.plan.secrets.clone();
    // One phrase of an application file can both get an answer and record it.
    let step = world.attempt.steps.begun;
    secrets.retain(|secret| (secret.steps.start..=secret.steps.end).contains(&step));
    let state = world.value_state();
    for secret in secrets {
        if let Ok(value) = state.value(&secret.value)
            && let Ok(part) = response.part(&response.recorded_as(value)).await
        {
            part.value.iter().for_each(conceal);
        }
    }
}

/// Conceals `value`, and each string in it.
pub(super) fn conceal(value: &Value) {
    let parts: Vec<&Value> = match value {
        Value::String(text) => {
            target_of_link(text).into_iter().for_each(readable::conceal);
            return readable::conceal(text);
        }
        Value::Array(list) => list.iter().collect(),
        Value::Object(table) => table.values().collect(),
        _ => Vec::new(),
    };
    readable::conceal(&value.to_string());
    let parts = parts.into_iter();
    parts
        .filter(|it| it.is_string() || it.is_array() || it.is_object())
        .for_each(conceal);
}

/// The path and the query of an absolute link, which are all that a request for it shows.
pub(super) fn target_of_link(text: &str) -> Option<&str> {
    let rest = text
        .strip_prefix("http://")
        .or(text.strip_prefix("https://"))?;
    Some(&rest[rest.find('/')?..]).filter(|target| is_distinct(target))
}

/// Notes that the current step records a secret; it may be a part of a composite step.
pub(super) fn expect_secret(world: &mut TrellisWorld) {
    let step = world.attempt.steps.begun;
    let exchanges = world.extension_mut::<Exchanges>();
    exchanges.last_planned_secret = exchanges.last_planned_secret.max(step);
}

/// Notes that the current step has concealed its secret.
pub(super) fn secret_is_concealed(world: &mut TrellisWorld) {
    let step = world.attempt.steps.begun;
    world.extension_mut::<Exchanges>().last_masked_secret = step;
}
