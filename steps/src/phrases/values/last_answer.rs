//! The last answer, for the phrases about `the answer`.

use std::sync::OnceLock;

use quick_async_trait::async_trait;
use trellis_apps::{
    __private::{is_only_denial, is_unknown, looks_like_error, misspelling},
    Answer, Headers, NodeClient, Request, ValueRef,
};
use trellis_domain::{NodeName, VerdictKind};
use trellis_runtime::Journal;
use trellis_sessions::{StepError, StepResult};

use super::exchanges::conceal_planned_secrets;
use crate::world::{Ending, Extension, TrellisWorld};

/// The last response or output of a command, and the node that gave it.
#[derive(Default)]
struct LastAnswer {
    answer: Option<(NodeName, Answer)>,
    headers: Headers,
    /// What it answers, unless it is the output of a command.
    request: Option<(NodeClient, Request)>,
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

/// Keeps an answer for the phrases about `the answer`.
pub(super) fn keep_answer(world: &mut TrellisWorld, node: NodeName, answer: Answer) {
    let journal = world.attempt.journal.clone();
    world.extension_mut::<LastAnswer>().close(&journal);
    conceal_planned_secrets(world, &answer);
    world.extension_mut::<LastAnswer>().answer = Some((node, answer));
}

/// Keeps the request and the headers of that answer.
pub(super) fn keep_details(
    world: &mut TrellisWorld,
    request: (NodeClient, Request),
    headers: Headers,
) {
    let last = world.extension_mut::<LastAnswer>();
    (last.request, last.headers) = (Some(request), headers);
}

/// Fails if the filter may have computed `value` of the last answer from a misspelt key. `None` stands for the whole answer.
pub(super) fn require_known(world: &TrellisWorld, value: Option<&ValueRef>) -> StepResult {
    let pointer = match value {
        Some(ValueRef::Watched { pointer, .. }) => pointer,
        _ => "",
    };
    let last = world.extension::<LastAnswer>();
    let request = last.and_then(|it| it.request.as_ref());
    let doubt = request.and_then(|(client, request)| misspelling(client, request, pointer));
    doubt.map_or(Ok(()), |it| Err(StepError::inconclusive(it)))
}

/// The values of the header `name` of the last answer, with commas between them.
pub(super) fn last_header(world: &TrellisWorld, name: &str) -> Option<String> {
    let values = world
        .extension::<LastAnswer>()?
        .headers
        .get_all(name)
        .iter();
    let values = values.map(|it| String::from_utf8_lossy(it.as_bytes()).into_owned());
    values.reduce(|a, b| format!("{a}, {b}"))
}

/// The last answer, for a step that looks at what it has. That accepts an error in it.
pub(super) fn last_answer(world: &TrellisWorld) -> StepResult<&(NodeName, Answer)> {
    if let Some(last) = world.extension::<LastAnswer>() {
        _ = last.is_read.set(());
    }
    unread_answer(world)
}

/// The last answer, for a claim that it lacks something. An error lacks everything, so another step must still read that.
pub(super) fn answer_for_absence(world: &mut TrellisWorld) -> StepResult<&(NodeName, Answer)> {
    let last = world.extension_mut::<LastAnswer>();
    last.failure = last.failure.take().or(last.failure_of_absence.take());
    unread_answer(world)
}

/// The last answer, for a step about its value. What a filter makes of an error without reading it shows no more than an absence.
pub(super) fn filtered_answer(world: &mut TrellisWorld) -> StepResult<&(NodeName, Answer)> {
    let last = world.extension_mut::<LastAnswer>();
    let has_filter = last.request.as_ref().is_some_and(|(_, it)| it.has_filter());
    let has_failed = last.answer.as_ref().is_some_and(|(_, it)| !it.is_success);
    if has_filter && has_failed {
        return answer_for_absence(world);
    }
    last_answer(world)
}

pub(super) fn unread_answer(world: &TrellisWorld) -> StepResult<&(NodeName, Answer)> {
    let missing = "there is no answer yet; send a request or run a command before";
    let last = world.extension::<LastAnswer>();
    let last = last.and_then(|it| it.answer.as_ref());
    last.ok_or_else(|| StepError::mistake(missing))
}

/// If the last answer, which is `seen`, is an error with a successful status, a later step must read it.
pub(super) fn require_reading_of_error(world: &mut TrellisWorld, seen: &str, is_expected: bool) {
    let last = world.extension_mut::<LastAnswer>();
    let (Some((_, answer)), Some((client, _))) = (&last.answer, &last.request) else {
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
    if !is_expected && looks_like_error(client, answer) {
        last.failure_of_absence.clone_from(&guessed);
    }
    last.failure = if answer.is_rpc_error() {
        let problem =
            "is an error of JSON-RPC, and no step read it; send the call as `rpc METHOD`, or";
        failure(VerdictKind::Violation, problem).filter(|_| !is_expected)
    } else if answer.is_success || is_only_denial(client, answer) {
        None
    } else if is_unknown(client, answer) {
        guessed
    } else {
        failure(
            VerdictKind::Violation,
            "is an error, and no step read it; if you expect it,",
        )
    };
}
