//! Records the requests and commands of steps, with their answers, for reports.
//!
//! A later step may declare a part of an answer a secret, so they are recorded at the end of the attempt.

use std::{collections::VecDeque, time::Duration};

use quick_async_trait::async_trait;
use readable::__private::is_distinct;
use serde_json::Value;
use trellis_apps::{__private::Response, NodeClient, Request, Variables, json_text};
use trellis_report::{ClusterEvent, Exchange};
use trellis_runtime::Journal;

use super::ValueState;
use crate::world::{Extension, TrellisWorld};

/// The number of recorded exchanges of an attempt, the last ones.
const EXCHANGES_MAX: usize = 200;

#[derive(Default)]
struct Exchanges {
    journal: Option<Journal>,
    kept: VecDeque<Exchange>,
    dropped: usize,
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
    async fn release(self: Box<Self>) {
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
            }
            journal.attach(ClusterEvent::Exchange(exchange));
        }
    }
}

/// Keeps a request of the current step that has ended.
pub(super) fn keep_exchange(
    world: &mut TrellisWorld,
    client: &NodeClient,
    request: &Request,
    variables: &Variables,
    took: Duration,
    response: Option<&Response>,
) {
    let node = client.node().name().clone();
    let (line, body) = client.rendered_with_body(request, variables);
    let exchange = Exchange::new(
        world.attempt.steps.begun,
        node,
        &line,
        body.as_deref(),
        took,
    );
    let exchange = match response {
        Some(response @ Response { answer, .. }) => {
            // As in messages, what a filter drops is not shown.
            let text = if request.has_filter() && answer.is_success {
                &json_text(&answer.value)
            } else {
                &answer.text
            };
            exchange.answered(answer.status, &response.masked(text))
        }
        None => exchange,
    };
    let journal = world.attempt.journal.clone();
    let planned = world
        .attempt
        .plan
        .secrets
        .last()
        .map_or(0, |it| it.steps.end);
    let exchanges = world.extension_mut::<Exchanges>();
    exchanges.last_planned_secret = exchanges.last_planned_secret.max(planned);
    exchanges.journal = Some(journal);
    if exchanges.kept.len() == EXCHANGES_MAX {
        exchanges.kept.pop_front();
        exchanges.dropped += 1;
    }
    exchanges.kept.push_back(exchange);
}

/// Masks the exchange of the last `response` again, after a step has recorded one of its headers.
pub(super) fn mask_last_exchange(world: &mut TrellisWorld, response: &Response) {
    let last = world.extension_mut::<Exchanges>().kept.back_mut();
    if let Some(text) = last.and_then(|it| it.answer.as_mut()) {
        *text = response.masked(text);
    }
}

/// Conceals what later steps will record as secrets of `response`, since a step before them may fail and show it.
pub(super) async fn conceal_planned_secrets(world: &mut TrellisWorld, response: &Response) {
    let mut secrets = world.attempt.plan.secrets.clone();
    // One phrase of an application file can both get an answer and record it.
    let step = world.attempt.steps.begun;
    secrets.retain(|secret| (secret.steps.start..=secret.steps.end).contains(&step));
    let state = world.extension_mut::<ValueState>();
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
            return target_of_link(text)
                .into_iter()
                .chain([text.as_str()])
                .for_each(readable::conceal);
        }
        Value::Array(list) => list.iter().collect(),
        Value::Object(table) => table.values().collect(),
        _ => Vec::new(),
    };
    readable::conceal(&json_text(value));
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
