//! Requests in the background: Use these steps to inject a fault while a request is in flight, and to check its response afterwards.

use std::{
    collections::VecDeque,
    sync::{Arc, OnceLock},
    time::Duration,
};

use cucumber::gherkin::Step;
use tokio::sync::oneshot;
use tokio_util::sync::{CancellationToken, DropGuard};
use trellis_apps::{Call, Response};
use trellis_clock::{Instant, timeout};
use trellis_domain::{Evidence, NodeName, VerdictKind};
use trellis_harness::{
    phrase::{
        Companion, Declaration, Effect, NodeRef,
        Position::{Earlier, Later},
        RequestText, StatusCode, Topic, Within,
    },
    world::{Ending, Extension, TrellisWorld, Verdict},
};
use trellis_macros::{async_trait, phrase};
use trellis_requests::{RequestError, Variables};
use trellis_sessions::{Needs, StepError, StepResult};

use super::{
    effects::takes_time,
    exchanges::{keep_exchange, unanswered},
    last_answer::{forget_answer, keep_answer, require_reading_before_absence},
    outgoing::{body, request_of},
    requests::{ANSWER_WITHIN, accept},
    streams::streams_of,
};

const BEGIN: Companion = Companion(&["I begin sending"]);
const AWAIT: Companion = Companion(&[
    "the answer arrives",
    "the request ends",
    "no answer arrives",
]);

const PHRASE: Declaration = Topic::Values.phrase();

/// The requests that no step has seen end, the oldest first.
#[derive(Default)]
struct InFlight(VecDeque<Pending>);

struct Pending {
    call: Call,
    begun: Instant,
    /// With the time that it took.
    result: oneshot::Receiver<(Ended, Duration)>,
    /// Cancels the request, and ends its task.
    _task: DropGuard,
    /// Whether a step has shown that it hangs, so that it may stay open.
    is_judged: bool,
    /// For a command, whose request Trellis cannot see: when a later assertion has shown that it is under way.
    confirmed: Option<Arc<OnceLock<Instant>>>,
}

type Ended = Result<Response, RequestError>;

#[async_trait]
impl Extension for InFlight {
    async fn finish(&mut self, ending: &Ending) {
        let journal = ending.cluster.journal();
        for mut pending in self.0.drain(..).filter(|it| !it.is_judged) {
            let name = pending.name();
            if ending.steps_passed {
                let text = format!(
                    "no step has awaited {name}; each `I begin sending` needs its own `the answer arrives` or `the request ends`"
                );
                journal.failed(VerdictKind::Mistake, text);
            } else if let Ok((Ok(Response { answer, .. }), _)) = pending.result.try_recv()
                && pending.call.is_command()
                && !answer.is_success
            {
                // It may be the reason why a step has failed.
                let text = format!("{name} had ended with {answer}");
                journal.failed(VerdictKind::Inconclusive, text);
            }
        }
    }
}

/// A crash point that is set for a command shows that the command has reached `node`.
pub(crate) fn confirm_commands_to(world: &mut TrellisWorld, node: &NodeName) {
    for pending in &mut world.extension_mut::<InFlight>().0 {
        pending
            .confirmed
            .take_if(|_| pending.call.client.node().name() == node);
    }
}

impl Pending {
    fn oldest(world: &mut TrellisWorld) -> StepResult<Self> {
        let oldest = world.extension_mut::<InFlight>().0.pop_front();
        oldest.ok_or_else(|| {
            StepError::mistake("no request is in the background; write `I begin sending` before")
        })
    }

    fn name(&self) -> String {
        let node = self.call.client.node().name();
        format!("{} to {node}", self.call.sent.label)
    }

    fn evidence(&self) -> Evidence {
        Evidence::of(self.call.client.node().name())
    }

    /// Fails if it is a command, and a fault began or ended before an assertion showed that it was under way.
    fn require_order(&self, world: &TrellisWorld) -> StepResult {
        let Some(confirmed) = &self.confirmed else {
            return Ok(());
        };
        let timeline = world.cluster()?.timeline();
        let until_us = confirmed
            .get()
            .map_or(u64::MAX, |it| timeline.time_us(it.into_std()));
        let unseen = timeline.time_us(self.begun.into_std())..until_us;
        let view = timeline.view();
        let mut faults = view.faults().iter();
        if faults.any(|it| unseen.contains(&it.begin_us) || unseen.contains(&it.changed_us())) {
            return Err(self.unconfirmed("a fault began or ended"));
        }
        Ok(())
    }

    fn unconfirmed(&self, event: &str) -> StepError {
        StepError::inconclusive(format!(
            "{event}, but Trellis cannot see whether {} had reached its node; directly after `I begin sending`, wait for a sign of the command, such as a line in the log of the node",
            self.name()
        ))
    }

    /// Its response or the error of its connection; `None` if it is still open after this time.
    async fn wait(
        &mut self,
        world: &mut TrellisWorld,
        within: Duration,
    ) -> StepResult<Option<Ended>> {
        self.require_order(world)?;
        let goal = format!("the answer to {}", self.name());
        let result = timeout(within, &mut self.result);
        let seen = || "no answer".to_owned();
        let result = world.watched(Needs::Nothing, &goal, within, seen, result);
        let Ok(result) = result.await? else {
            return Ok(None);
        };
        let (ended, took) = result.map_err(|_| StepError::interrupted())?;
        keep_exchange(world, &self.call, took, ended.as_ref().ok());
        match ended {
            Err(error)
                if error.is_local()
                    || !matches!(
                        error,
                        RequestError::Http(_)
                            | RequestError::Body(_)
                            | RequestError::Disconnected(_)
                            | RequestError::StreamEnded(_)
                    ) =>
            {
                Err(unanswered(&self.call.client, &self.call.sent.label, error))
            }
            ended => Ok(Some(ended)),
        }
    }

    /// The same for a request that must end. If it `takes_stream`, one of events may still be open.
    async fn end(
        &mut self,
        world: &mut TrellisWorld,
        within: Duration,
        takes_stream: bool,
    ) -> StepResult<Ended> {
        forget_answer(world);
        if let Some(ended) = self.wait(world, within).await? {
            return Ok(ended);
        }
        let open = self.begun.elapsed();
        let stream = self.call.cut_off().await;
        let response = stream.as_ref().and_then(|it| it.as_ref().ok());
        keep_exchange(world, &self.call, open, response);
        let seen = match stream {
            Some(events) if takes_stream => return Ok(events),
            Some(_) => "its stream of events has been open",
            None => "it has had no answer",
        };
        Err(StepError::violation(format!(
            "expected {} to end within {within:?}; {seen} for {open:.1?}{}",
            self.name(),
            self.call.printed()
        )))
    }
}

/// Sends one request, and continues without waiting for the response.
/// The step ends when the whole request has been written to its connection.
/// For a command, it ends when the program has started, so [wait for a sign of the command](requests.md#commands-in-the-background) before a fault.
/// Several such requests run concurrently.
/// Later steps must await them, in the order in which they began.
///
/// ```gherkin
/// When I begin sending POST /orders to NODE_1
/// And I kill NODE_2
/// Then the answer arrives within 20 seconds
/// ```
#[phrase(counts_as(&[BEGIN]), companions(&[(Later, AWAIT)]))]
#[when(expr = "I begin sending {request} to {node}")]
async fn begin_sending(
    world: &mut TrellisWorld,
    request: RequestText,
    node: NodeRef,
) -> StepResult {
    begin(world, &request, &node, None).await
}

/// Sends one request in the background, with a doc string or a form as its body.
///
/// ```gherkin
/// When I begin sending POST /orders to NODE_1:
///   """
///   {"product": "tea"}
///   """
/// Then the answer arrives within 20 seconds
/// ```
#[phrase(counts_as(&[BEGIN]), companions(&[(Later, AWAIT)]), effect = body(step)?)]
#[when(expr = "I begin sending {request} to {node}:")]
async fn begin_sending_body(
    world: &mut TrellisWorld,
    request: RequestText,
    node: NodeRef,
    step: &Step,
) -> StepResult {
    begin(world, &request, &node, Some(step)).await
}

async fn begin(
    world: &mut TrellisWorld,
    request: &RequestText,
    node: &NodeRef,
    body: Option<&Step>,
) -> StepResult {
    let name = world.resolve(node).await?;
    let client = world.values()?.client(&name)?;
    let request = request_of(world, request, body).await?;
    forget_answer(world);
    let begun = Instant::now();
    let streams = streams_of(world);
    let started = Call::begin(&client, request.clone(), &streams);
    let Ok(response) = world.interruptible(timeout(ANSWER_WITHIN, started)).await? else {
        return Err(StepError::inconclusive(format!(
            "cannot send {} within {ANSWER_WITHIN:?}, because {name} does not read it; begin the request before the fault",
            request.text()
        )));
    };
    let label = || client.rendered(&request, &Variables::new());
    let (call, response) = response.map_err(|error| unanswered(&client, &label(), error))?;
    let first_pass = &mut world.attempt.steps.first_pass;
    if first_pass.get().is_some() {
        *first_pass = Arc::default();
    }
    let confirmed = call.is_command().then(|| Arc::clone(first_pass));
    let (sender, result) = oneshot::channel();
    let dropped = CancellationToken::new();
    let pending = Pending {
        call,
        begun,
        result,
        _task: dropped.clone().drop_guard(),
        is_judged: false,
        confirmed,
    };
    world.cluster()?.tasks().spawn(pending.name(), async move {
        if let Some(ended) = dropped.run_until_cancelled(response).await {
            drop(sender.send((ended, begun.elapsed())));
        }
        // A step can take the response only once, so the task rules out saved crash states until then.
        dropped.cancelled().await;
    });
    world.extension_mut::<InFlight>().0.push_back(pending);
    Ok(())
}

/// Waits for the response to the oldest request in the background, and keeps it for `the answer has`.
/// The step fails if the connection breaks, or if the status is not 2xx and no later step asserts it.
///
/// ```gherkin
/// When I begin sending POST /orders to NODE_1
/// Then the answer arrives within 20 seconds
/// And the answer has /id
/// ```
#[phrase(counts_as(&[AWAIT]), companions(&[(Earlier, BEGIN)]), effect = Effect::GetsAnswer)]
#[then(expr = "the answer arrives within {duration}")]
async fn arrives(world: &mut TrellisWorld, within: Within) -> Verdict {
    await_answer(world, *within, None).await
}

/// Waits for the response to the oldest request in the background, and asserts that it has this status.
///
/// ```gherkin
/// When I begin sending POST /orders to NODE_1
/// Then the answer arrives within 20 seconds, expecting 201
/// ```
#[phrase(counts_as(&[AWAIT]), companions(&[(Earlier, BEGIN)]), effect = Effect::GetsAnswer)]
#[then(expr = "the answer arrives within {duration}, expecting {status_code}")]
async fn arrives_expecting(
    world: &mut TrellisWorld,
    within: Within,
    status: StatusCode,
) -> Verdict {
    await_answer(world, *within, Some(status)).await
}

async fn await_answer(
    world: &mut TrellisWorld,
    within: Duration,
    status: Option<StatusCode>,
) -> Verdict {
    let mut pending = Pending::oldest(world)?;
    let status = status.map(|it| it.of(pending.call.request())).transpose()?;
    let mut response = pending.end(world, within, true).await?.map_err(|error| {
        let seen = readable::in_one_line(&error);
        let text = format!("expected an answer to {}; it got {seen}", pending.name());
        match error {
            RequestError::StreamEnded(_) => StepError::inconclusive(text),
            _ => StepError::violation(text),
        }
    })?;
    if let Some(status) = status {
        response = response.expecting(status).await?;
    }
    accept(world, response, status.as_slice()).await?;
    world.passed(pending.evidence())
}

/// Waits until the oldest request in the background gets a response with any status, or its connection breaks.
/// If there is a response, it is kept for `the answer has`.
///
/// ```gherkin
/// When I begin sending POST /orders to NODE_1
/// And I kill NODE_1
/// Then the request ends within 5 seconds
/// ```
#[phrase(counts_as(&[AWAIT]), companions(&[(Earlier, BEGIN)]), effect = Effect::GetsAnswer)]
#[then(expr = "the request ends within {duration}")]
async fn ends(world: &mut TrellisWorld, within: Within) -> Verdict {
    let mut pending = Pending::oldest(world)?;
    let ended = pending.end(world, *within, false).await?;
    world.note(format!("{} ended with {}", pending.name(), outcome(&ended)));
    let response = match ended {
        Ok(response) => Some(response),
        Err(_) => pending.call.so_far().await.and_then(Result::ok),
    };
    if let Some(response) = response {
        keep_answer(world, response).await;
        require_reading_before_absence(world);
    }
    world.passed(pending.evidence())
}

/// Asserts that the oldest request in the background is still open, and stays open for this long.
/// After a fault, this shows that the fault really affects the request.
///
/// ```gherkin
/// When I isolate NODE_1
/// And I begin sending POST /orders to NODE_1
/// Then no answer arrives for 2 seconds
/// ```
#[phrase(counts_as(&[AWAIT]), companions(&[(Earlier, BEGIN)]), check = takes_time(time))]
#[then(expr = "no answer arrives for {duration}")]
async fn hangs(world: &mut TrellisWorld, time: Within) -> Verdict {
    let mut pending = Pending::oldest(world)?;
    let call = pending.call.clone();
    let name = pending.name();
    let ended = tokio::select! {
        biased;
        ended = pending.wait(world, *time) => ended?,
        status = call.stream_begins() => {
            return Err(StepError::violation(format!(
                "expected no answer to {name}; a stream of events has begun with {status}"
            )));
        }
    };
    if let Some(ended) = ended {
        return Err(StepError::violation(format!(
            "expected {} to stay open; it has ended with {}",
            pending.name(),
            outcome(&ended)
        )));
    }
    let confirmed = pending.confirmed.as_ref();
    if confirmed.is_some_and(|it| it.get().is_none()) {
        return Err(pending.unconfirmed("there is no answer"));
    }
    pending.is_judged = true;
    let evidence = pending.evidence();
    world.extension_mut::<InFlight>().0.push_front(pending);
    world.passed(evidence)
}

fn outcome(ended: &Ended) -> String {
    match ended {
        Ok(response) => response.answer.status.to_string(),
        Err(error) => readable::in_one_line(error),
    }
}
