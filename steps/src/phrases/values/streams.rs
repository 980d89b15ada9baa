//! Streams: A [stream](streams.md) stays open from step to step, and its answer is the list of its messages so far.
//! The steps that send requests and wait for responses open it, write to it and read it.

use std::sync::Arc;

use readable::shortened;
use trellis_apps::Call;
use trellis_domain::VerdictKind;
use trellis_harness::{
    phrase::{Declaration, Effect, NodeRef, RequestText, Topic},
    world::{Ending, Extension, TrellisWorld},
};
use trellis_macros::{async_trait, phrase};
use trellis_report::ClusterEvent;
use trellis_requests::{
    Variables,
    streams::{OpenStreams, Stream, in_one_line},
};
use trellis_sessions::{StepError, StepResult};

use super::{
    exchanges::{keep_exchange, unanswered},
    last_answer::{keep_answer, require_reading_of_error},
    outgoing::request_of,
};

/// The number of recorded messages of a stream, the last ones.
const MESSAGES_MAX: usize = 300;
const MESSAGE_CHARS_MAX: usize = 200;

const PHRASE: Declaration = Topic::Values.phrase();

/// The streams of the scenario.
#[derive(Default)]
pub(super) struct Streams(pub(super) Arc<OpenStreams>);

#[async_trait]
impl Extension for Streams {
    /// Closes them. A client that has ended may be the reason why a step has failed.
    async fn finish(&mut self, ending: &Ending) {
        let journal = ending.cluster.journal();
        let all = std::mem::take(&mut *self.0.open.lock());
        for (stream, _) in all.into_values() {
            let end = stream.end.borrow().clone();
            if let Some(end) = end.filter(|_| stream.is_command && !ending.steps_passed) {
                let text = format!("the client of {} is gone: {end}", stream.name);
                journal.failed(VerdictKind::Inconclusive, text);
            }
        }
    }
}

/// The last messages of `stream` for reports. Their texts are left out unless `has_texts`.
pub(super) fn messages_of(stream: &Stream, has_texts: bool) -> ClusterEvent {
    let head = stream.messages.borrow();
    let all = head
        .iter()
        .flat_map(|it| it.arrivals.iter().zip(&it.events));
    let all: Vec<_> = all.filter(|(_, it)| !it.is_comment).collect();
    let left_out = all.len().saturating_sub(MESSAGES_MAX);
    let messages = all[left_out..].iter().map(|(arrival, message)| {
        let ago_us = u64::try_from(arrival.elapsed().as_micros()).unwrap_or(u64::MAX);
        let text = has_texts.then(|| shortened(&in_one_line(message), MESSAGE_CHARS_MAX));
        (ago_us, text.unwrap_or_default())
    });
    ClusterEvent::Messages {
        stream: stream.name.clone(),
        left_out,
        messages: messages.collect(),
    }
}

/// Closes a stream, and keeps the list of all its messages for `the answer has`.
/// If it was open until now, that list also proves an absence up to this moment. A later step opens a new stream.
///
/// ```gherkin
/// When I send ws /feed to NODE_1
/// And I close ws /feed to NODE_1
/// Then the answer does not contain "declined"
/// ```
#[phrase(effect = Effect::GetsAnswer)]
#[when(expr = "I close {request} to {node}")]
async fn close(world: &mut TrellisWorld, request: RequestText, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    let client = world.values()?.client(&name)?;
    let request = request_of(world, &request, None).await?;
    let label = client.rendered(&request, &Variables::new());
    let closed = Call::close(&client, &request).await;
    let Some((call, response)) = closed.map_err(|error| unanswered(&client, &label, error))? else {
        return Err(StepError::mistake(format!(
            "{label} to {name} is no stream that a step has opened"
        )));
    };
    keep_exchange(world, &call, std::time::Duration::ZERO, Some(&response));
    let response = keep_answer(world, response).await;
    if !response.answer.is_success {
        let answer = response.masked(&response.answer.to_string());
        let seen = format!("{name} answered {label} with {answer}");
        require_reading_of_error(world, &seen, false);
    }
    Ok(())
}
