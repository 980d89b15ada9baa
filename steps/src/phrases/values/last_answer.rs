//! The last answer, for the phrases about `the answer`.

use std::sync::Arc;

use parking_lot::Mutex;
use trellis_apps::{Ending as Rest, ErrorKind, Part, Response};
use trellis_domain::VerdictKind;
use trellis_harness::world::{Ending, Extension, TrellisWorld};
use trellis_macros::async_trait;
use trellis_requests::{Condition, ValueRef, json::Value};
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
    /// The failure of the scenario, unless a step reads the error in the answer.
    failure: Option<(VerdictKind, String)>,
    /// The same, once a step has claimed that the answer lacks something.
    failure_of_absence: Option<(VerdictKind, String)>,
    is_error_read: bool,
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
        if let Some((kind, text)) = last.failure
            && !last.is_error_read
        {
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
    let part = last_answer(world)?.part(value).await?;
    note_reading_of(world, value, &part)?;
    known_value(part)
}

/// The value of `part`. Fails if that may come from a misspelt key, or depends on unknown data.
pub(super) fn known_value(part: Part) -> StepResult<Option<Value>> {
    match (part.unknown, part.doubt) {
        (Some(doubt), _) => Err(StepError::inconclusive(doubt)),
        (None, Some(doubt)) if part.value.is_some() => Err(StepError::inconclusive(doubt)),
        _ => Ok(part.value),
    }
}

/// Notes that a step reads the `part` at `value` of the last answer, which may be its error.
pub(super) fn note_reading_of(
    world: &mut TrellisWorld,
    value: &ValueRef,
    part: &Part,
) -> StepResult {
    let is_error = last_answer(world)?.is_error_at(value, part);
    note_part(world, part, is_error)
}

/// Notes that a step tests `part` with a `condition`, which may be about the error.
pub(super) async fn note_assertion(
    world: &mut TrellisWorld,
    condition: &Condition,
    part: &Part,
) -> StepResult {
    let is_error = last_answer(world)?
        .is_error_asserted_by(condition, part)
        .await;
    note_part(world, part, is_error)
}

fn note_part(world: &mut TrellisWorld, part: &Part, is_error: bool) -> StepResult {
    if is_error {
        note_error_is_read(world);
    } else if part.hides_error {
        // What a filter makes of an error without reading it shows no more than an absence.
        answer_for_absence(world)?;
    }
    Ok(())
}

/// Notes that a step has asserted the error in the last answer, so that the error is expected.
pub(super) fn note_error_is_read(world: &mut TrellisWorld) {
    world.extension_mut::<LastAnswer>().is_error_read = true;
}

/// The last answer, for a claim that it lacks something. An error lacks everything, so another step must still read that.
pub(super) fn answer_for_absence(world: &mut TrellisWorld) -> StepResult<Arc<Response>> {
    let last = world.extension_mut::<LastAnswer>();
    last.failure = last.failure.take().or(last.failure_of_absence.take());
    last_answer(world)
}

pub(super) fn last_answer(world: &TrellisWorld) -> StepResult<Arc<Response>> {
    let missing = "there is no answer yet; send a request to one node or run a command before, or await one with `the answer arrives`";
    let last = world.extension::<LastAnswer>();
    let last = last.inspect(|it| note_reading(world, it.step));
    let response = last.and_then(|it| it.response.clone());
    response.ok_or_else(|| StepError::mistake(missing))
}

/// For a step that accepts an error with a successful status as the last answer. Such an error still proves no absence.
pub(super) fn require_reading_before_absence(world: &mut TrellisWorld) {
    let Ok(response) = last_answer(world) else {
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

/// Lets the scenario fail with `failure`, unless a later step asserts the status of the last
/// answer.
///
/// # Errors
/// Returns `failure` at once if the check has found no such step.
pub(super) fn require_reading_of_status(
    world: &mut TrellisWorld,
    failure: StepError,
) -> StepResult {
    let step = world.attempt.steps.begun;
    if !world.attempt.plan.asserted_statuses.contains(&step) {
        return Err(failure);
    }
    let kind = failure.kind().unwrap_or(VerdictKind::Violation);
    world.extension_mut::<LastAnswer>().failure = Some((kind, failure.to_string()));
    Ok(())
}

/// If the last answer, which is `seen`, reports an error, a later step must read that error.
///
/// If its status `is_expected`, that covers an error of JSON-RPC, but not a declared error.
pub(super) fn require_reading_of_error(world: &mut TrellisWorld, seen: &str, is_expected: bool) {
    let last = world.extension_mut::<LastAnswer>();
    let Some(response) = last.response.as_deref() else {
        return;
    };
    let failure = |kind, problem: &str| Some((kind, format!("{seen}\n{problem}")));
    let suspected = failure(
        VerdictKind::Inconclusive,
        "it may be an error, and no step read it; set `error` in the application file, add `expecting` with its status, or check the error with `the answer has`",
    );
    if !is_expected && response.client.looks_like_error(&response.answer) {
        last.failure_of_absence.clone_from(&suspected);
    }
    last.failure = match response.error_kind() {
        None => None,
        Some(ErrorKind::Status | ErrorKind::JsonRpc) if is_expected => None,
        Some(ErrorKind::Suspected) => suspected,
        Some(ErrorKind::Status) => failure(
            VerdictKind::Violation,
            "it is an error, and no step read it; if you expect it, check its status with `the answer has status = ..`",
        ),
        Some(ErrorKind::JsonRpc) => failure(
            VerdictKind::Violation,
            "it is an error of JSON-RPC, and no step read it; send the call as `rpc METHOD`, or check the error with `the answer has`",
        ),
        Some(ErrorKind::Declared) => failure(
            VerdictKind::Violation,
            "it is an error, and no step read it; if you expect it, check the error itself with `the answer has`",
        ),
    };
}
