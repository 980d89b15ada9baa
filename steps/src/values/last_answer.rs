//! The last answer, for the phrases about `the answer`.

use std::sync::OnceLock;

use trellis_apps::Answer;
use trellis_domain::NodeName;

use crate::{Extension, StepError, StepResult, TrellisWorld};

/// The last response or output of a command, and the node that gave it.
#[derive(Default)]
struct LastAnswer {
    answer: Option<(NodeName, Answer)>,
    /// The failure of the scenario, unless a step reads the answer.
    failure: Option<String>,
    is_read: OnceLock<()>,
}

impl Extension for LastAnswer {}

impl TrellisWorld {
    /// Keeps an answer for the phrases about `the answer`.
    pub(super) fn keep_answer(&mut self, node: NodeName, answer: Answer) {
        self.close_answer();
        self.extension_mut::<LastAnswer>().answer = Some((node, answer));
    }

    pub(super) fn last_answer(&self) -> StepResult<&(NodeName, Answer)> {
        let missing = "there is no answer yet; send a request or run a command before";
        let last = self.extension::<LastAnswer>();
        let last = last.inspect(|it| _ = it.is_read.set(()));
        let last = last.and_then(|it| it.answer.as_ref());
        last.ok_or_else(|| StepError::new(missing))
    }

    /// If the last answer, which is `seen`, is an error of JSON-RPC with a successful status, a later step must read it.
    pub(super) fn require_reading_of_rpc_error(&mut self, seen: &str) {
        let last = self.extension_mut::<LastAnswer>();
        if (last.answer.as_ref()).is_some_and(|(_, answer)| answer.is_rpc_error()) {
            last.failure = Some(format!(
                "{seen}\nit is an error of JSON-RPC, and no step read it; send the call as `rpc METHOD`, or check the error with `the answer has`"
            ));
        }
    }

    /// Forgets the last answer. An error that no step has read fails the scenario.
    pub(crate) fn close_answer(&mut self) {
        let last = std::mem::take(self.extension_mut::<LastAnswer>());
        if let (Some(failure), None) = (last.failure, last.is_read.get()) {
            self.journal.violated(failure);
        }
    }
}
