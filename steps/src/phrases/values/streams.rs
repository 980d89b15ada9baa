//! Streams: A [stream](streams.md) stays open from step to step, and its answer is the list of its messages so far.
//! The steps that send requests and wait for responses open it, write to it and read it.

use readable::shortened;
use trellis_apps::{Call, Stream, Streams};
use trellis_domain::VerdictKind;
use trellis_harness::{
    phrase::{Declaration, Effect, NodeRef, RequestText, Topic},
    world::{Ending, Extension, Marks, TrellisWorld},
};
use trellis_macros::{async_trait, phrase};
use trellis_report::ClusterEvent;
use trellis_requests::Variables;
use trellis_sessions::{StepError, StepResult};
use trellis_watch::Scope;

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
struct OpenStreams(Streams);

#[async_trait]
impl Extension for OpenStreams {
    /// Closes the streams. A client that has ended may be the reason why a step has failed.
    async fn finish(&mut self, ending: &Ending) {
        let journal = ending.cluster.journal();
        for stream in self.0.close_all() {
            if !ending.steps_passed
                && let Some(end) = stream.end_of_command()
            {
                let text = format!("the client of {} is gone: {end}", stream.name);
                journal.failed(VerdictKind::Inconclusive, text);
            }
        }
    }
}

pub(super) fn streams_of(world: &mut TrellisWorld) -> Streams {
    world.extension_mut::<OpenStreams>().0.clone()
}

/// The streams and the window of the current step, which is an assertion about responses.
pub(super) fn scope_of(world: &mut TrellisWorld) -> Scope {
    Scope {
        streams: streams_of(world),
        window: Marks::message_window(world),
        is_read_later: false,
    }
}

/// The last messages of `stream` for reports. Their texts are left out unless `has_texts`.
pub(super) fn messages_of(stream: &Stream, has_texts: bool) -> ClusterEvent {
    let mut all = stream.messages();
    all.retain(|message| !message.is_comment());
    let left_out = all.len().saturating_sub(MESSAGES_MAX);
    let messages = all[left_out..].iter().map(|message| {
        let ago_us =
            u64::try_from(message.arrived.into_std().elapsed().as_micros()).unwrap_or(u64::MAX);
        let text = has_texts.then(|| shortened(&message.in_one_line(), MESSAGE_CHARS_MAX));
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
    let streams = streams_of(world);
    let label = client.rendered(&request, &Variables::new());
    let closed = Call::close(&client, &request, &streams, Marks::last_action(world));
    let closed = world.interruptible(closed).await?;
    let Some((call, response)) = closed.map_err(|error| unanswered(&client, &label, error))? else {
        return Err(StepError::mistake(format!(
            "{label} to {name} is no stream that a step has opened"
        )));
    };
    keep_exchange(world, &call, std::time::Duration::ZERO, Some(&response));
    let response = keep_answer(world, response).await;
    // A step may close a failed stream only to open a new one, and then trusts none of its
    // messages.
    let step = world.attempt.steps.begun;
    let is_used = !response.is_list() || world.attempt.plan.read_answers.contains(&step);
    if !response.answer.is_success && is_used {
        let answer = response.masked(&response.answer.to_string());
        let seen = format!("{name} answered {label} with {answer}");
        require_reading_of_error(world, &seen, false);
    }
    Ok(())
}
