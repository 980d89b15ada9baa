//! The last answer, for the phrases about `the answer`.

use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use trellis_apps::{Ending as Rest, Part, Response, Section};
use trellis_domain::VerdictKind;
use trellis_harness::world::{Ending, Extension, TrellisWorld};
use trellis_macros::async_trait;
use trellis_requests::{ValueRef, json::Value};
use trellis_runtime::Journal;
use trellis_sessions::{StepError, StepResult};

use super::exchanges::{conceal_planned_secrets, note_reading};

/// The last response or output of a command.
#[derive(Default)]
struct LastAnswer {
    response: Option<Arc<Response>>,
    /// The number of the step that has got it.
    step: u64,
    /// The response with the later events, if a wait has ended in the middle of a stream.
    rest: Mutex<Option<Rest>>,
    /// The failure of the scenario, unless a step reads the answer.
    failure: Option<(VerdictKind, String)>,
    /// The same, once a step has claimed that the answer lacks something.
    failure_of_absence: Option<(VerdictKind, String)>,
    is_read: OnceLock<()>,
}

#[async_trait]
impl Extension for LastAnswer {
    async fn finish(&mut self, ending: &Ending) {
        if ending.steps_passed {
            self.close(ending.cluster.journal());
        }
    }
}

impl LastAnswer {
    /// Forgets the answer. An error that no step has read fails the scenario.
    fn close(&mut self, journal: &Journal) {
        let last = std::mem::take(self);
        if let (Some((kind, text)), None) = (last.failure, last.is_read.get()) {
            journal.failed(kind, text);
        }
    }
}

/// Forgets the last answer, so that no later step takes it for that of a newer request.
pub(super) fn forget_answer(world: &mut TrellisWorld) {
    let journal = world.attempt.journal.clone();
    world.extension_mut::<LastAnswer>().close(&journal);
}

/// Keeps a response for the phrases about `the answer`.
pub(super) async fn keep_answer(world: &mut TrellisWorld, response: Response) -> Arc<Response> {
    forget_answer(world);
    conceal_planned_secrets(world, &response).await;
    let step = world.attempt.steps.begun;
    let last = world.extension_mut::<LastAnswer>();
    last.step = step;
    Arc::clone(last.response.insert(Arc::new(response)))
}

/// Keeps the stream of the last answer open for [`read_rest`].
pub(super) fn keep_rest(world: &mut TrellisWorld, rest: Option<Rest>) {
    world.extension_mut::<LastAnswer>().rest = rest.into();
}

/// Completes the last answer, for a step that reads its body.
pub(super) async fn read_rest(world: &mut TrellisWorld) -> StepResult {
    let rest = &mut world.extension_mut::<LastAnswer>().rest;
    if let Some(rest) = rest.get_mut().take() {
        let whole = world.interruptible(rest).await??;
        conceal_planned_secrets(world, &whole).await;
        world.extension_mut::<LastAnswer>().response = Some(Arc::new(whole));
    }
    Ok(())
}

/// A value of the last answer; `None` if it is missing.
pub(super) async fn value_in_answer(
    world: &mut TrellisWorld,
    value: &ValueRef,
) -> StepResult<Option<Value>> {
    read_rest(world).await?;
    let part = unread_answer(world)?.part(value).await?;
    known_value(world, value, part)
}

/// The value of a `part` of the last answer, which a step now reads. Fails if it may come from a misspelt key.
pub(super) fn known_value(
    world: &mut TrellisWorld,
    value: &ValueRef,
    part: Part,
) -> StepResult<Option<Value>> {
    if part.hides_error {
        // What a filter makes of an error without reading it shows no more than an absence.
        answer_for_absence(world)?;
    } else if Section::of(value).is_none_or(|it| it == Section::Body) {
        last_answer(world)?;
    } else if Section::of(value) == Some(Section::Status) {
        // The status of a closed stream tells of its error.
        if !unread_answer(world)?.answer.has_good_status() {
            last_answer(world)?;
        }
    }
    match part.doubt {
        Some(doubt) if part.value.is_some() => Err(StepError::inconclusive(doubt)),
        _ => Ok(part.value),
    }
}

/// The last answer, for a step that looks at what it has. That accepts an error in it.
pub(super) fn last_answer(world: &TrellisWorld) -> StepResult<Arc<Response>> {
    if let Some(last) = world.extension::<LastAnswer>() {
        _ = last.is_read.set(());
    }
    unread_answer(world)
}

/// The last answer, for a claim that it lacks something. An error lacks everything, so another step must still read that.
pub(super) fn answer_for_absence(world: &mut TrellisWorld) -> StepResult<Arc<Response>> {
    let last = world.extension_mut::<LastAnswer>();
    last.failure = last.failure.take().or(last.failure_of_absence.take());
    unread_answer(world)
}

pub(super) fn unread_answer(world: &TrellisWorld) -> StepResult<Arc<Response>> {
    let missing = "there is no answer yet; send a request to one node or run a command before, or await one with `the answer arrives`";
    let last = world.extension::<LastAnswer>();
    let last = last.inspect(|it| note_reading(world, it.step));
    let response = last.and_then(|it| it.response.clone());
    response.ok_or_else(|| StepError::mistake(missing))
}

/// For a step that accepts an error with a successful status as the last answer. Such an error still proves no absence.
pub(super) fn require_reading_before_absence(world: &mut TrellisWorld) {
    let Ok(response) = unread_answer(world) else {
        return;
    };
    let answer = &response.answer;
    if !answer.is_success && matches!(answer.status, 0 | 200..300) {
        let text = format!(
            "the answer was {}\nan error lacks everything, so check it with `the answer has`",
            response.masked(&answer.to_string())
        );
        world.extension_mut::<LastAnswer>().failure_of_absence =
            Some((VerdictKind::Inconclusive, text));
    }
}

/// If the last answer, which is `seen`, is an error with a successful status, a later step must read it.
pub(super) fn require_reading_of_error(world: &mut TrellisWorld, seen: &str, is_expected: bool) {
    let last = world.extension_mut::<LastAnswer>();
    let Some(Response { client, answer, .. }) = last.response.as_deref() else {
        return;
    };
    let failure = |kind, problem: &str| {
        let text = format!("{seen}\nit {problem} check the error with `the answer has`");
        Some((kind, text))
    };
    let guessed = failure(
        VerdictKind::Inconclusive,
        "may be an error, and no step read it; set `error` in the application file, add `expecting` with its status, or",
    );
    if !is_expected && client.looks_like_error(answer) {
        last.failure_of_absence.clone_from(&guessed);
    }
    last.failure = if answer.is_rpc_error() {
        let problem =
            "is an error of JSON-RPC, and no step read it; send the call as `rpc METHOD`, or";
        failure(VerdictKind::Violation, problem).filter(|_| !is_expected)
    } else if answer.is_success || client.is_only_denial(answer) {
        None
    } else if client.is_unknown(answer) {
        guessed
    } else {
        failure(
            VerdictKind::Violation,
            "is an error, and no step read it; if you expect it,",
        )
    };
}
