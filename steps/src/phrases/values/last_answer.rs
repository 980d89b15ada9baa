//! The last answer, for the phrases about `the answer`.

use std::sync::OnceLock;

use quick_async_trait::async_trait;
use trellis_apps::{__private::misspelling, Answer, Headers, NodeClient, Request, ValueRef};
use trellis_domain::NodeName;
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
    failure: Option<String>,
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
        if let (Some(failure), None) = (last.failure, last.is_read.get()) {
            journal.violated(failure);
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

pub(super) fn last_answer(world: &TrellisWorld) -> StepResult<&(NodeName, Answer)> {
    let missing = "there is no answer yet; send a request or run a command before";
    let last = world.extension::<LastAnswer>();
    let last = last.inspect(|it| _ = it.is_read.set(()));
    let last = last.and_then(|it| it.answer.as_ref());
    last.ok_or_else(|| StepError::mistake(missing))
}

/// If the last answer, which is `seen`, is an error with a successful status, a later step must read it.
pub(super) fn require_reading_of_error(world: &mut TrellisWorld, seen: &str) {
    let last = world.extension_mut::<LastAnswer>();
    let problem = match &last.answer {
        Some((_, answer)) if answer.is_rpc_error() => {
            "an error of JSON-RPC, and no step read it; send the call as `rpc METHOD`"
        }
        Some((_, answer)) if !answer.is_success => {
            "an error, and no step read it; add `expecting` with its status"
        }
        _ => return,
    };
    last.failure = Some(format!(
        "{seen}\nit is {problem}, or check the error with `the answer has`"
    ));
}
