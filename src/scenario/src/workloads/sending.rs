//! One request of a load, from its departure to what its response shows.

use std::{sync::Arc, time::Duration};

use tokio::{sync::Mutex, time::Instant};
use tokio_util::task::{TaskTracker, task_tracker::TaskTrackerToken};
use trellis_apps::RepeatedRequest;
use trellis_clock::timeout;
use trellis_domain::{NodeName, VerdictKind};
use trellis_requests::RequestError;

use super::{
    delivery::Delivery,
    naming::{Naming, read},
};
use crate::{StepError, StepResult, latency::Entry};

/// How long a command waits for the previous one to its node.
const TURN_WITHIN: Duration = Duration::from_secs(1);
/// Why a command was skipped after that time.
const BUSY: &str =
    "the previous command to its node had not ended, so that node or this machine is slow";

/// Held by the command that runs for a node. Commands that pile up would starve each other, and the nodes.
pub(super) type Turn = Arc<Mutex<()>>;

/// What a failed request shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Blame {
    /// The kind of the failure, as long as no request has succeeded.
    Of(VerdictKind),
    /// Nothing: its response only looks like an error.
    Unknown,
}

impl Blame {
    pub(super) fn kind(self) -> VerdictKind {
        match self {
            Self::Of(kind) => kind,
            Self::Unknown => VerdictKind::Inconclusive,
        }
    }
}

/// A request with a success, when it was due, and its response.
pub(super) type Answered = (Arc<RepeatedRequest>, Instant, String);

pub(super) enum Failed {
    Node {
        blame: Blame,
        node: NodeName,
        due: Instant,
        error: String,
    },
    /// The harness has stalled until the time for the answer ran out, or has lacked a resource or a turn.
    Harness { error: String },
    /// The workload cannot be judged.
    Workload(StepError),
}

/// Sends one request that no measurement counts.
pub(super) async fn probe(
    request: Arc<RepeatedRequest>,
    within: Duration,
    delivery: &Delivery,
    naming: Option<&Naming>,
) -> StepResult {
    let node = request.client().node();
    let begun = Instant::now();
    delivery.requests.send();
    let answer = async {
        read(
            request.send(within).await?,
            within,
            naming,
            &delivery.requests,
        )
        .await
    };
    match answer.await {
        Ok((_, Some(problem))) => Err(StepError::violation(format!("{node} {problem}"))),
        Ok((answer, _)) if answer.is_success => {
            delivery.requests.succeed(request.item(answer));
            Ok(())
        }
        Ok((answer, _)) => {
            let text = request.failure(&answer);
            if request.is_ambiguous(&answer) {
                delivery.note_unknown(node.name(), begun, text.clone());
            }
            Err(StepError::violation(text))
        }
        Err(error) => Err(StepError::from(error).within(node)),
    }
}

pub(super) async fn send(
    request: Arc<RepeatedRequest>,
    mut entry: Entry,
    turn: Option<Turn>,
    delivery: Arc<Delivery>,
    unread: TaskTracker,
    _waiting: TaskTrackerToken,
    naming: Option<Arc<Naming>>,
) -> Result<Answered, Failed> {
    let (due, within) = (entry.due(), entry.answer_within());
    let node = request.client().node();
    let mut running = None;
    if let Some(turn) = &turn {
        running = timeout(TURN_WITHIN, turn.lock()).await.ok();
        // A command that hangs because of a fault takes no time of this machine.
        if running.is_none() && !delivery.is_explained(node.name(), due) {
            entry.skip(BUSY.to_owned());
            let error = BUSY.to_owned();
            return Err(Failed::Harness { error });
        }
    }
    delivery.requests.send();
    entry.note_departure();
    let answer = match request.send(within).await {
        Ok(answer) => {
            entry.note_answer();
            let _reading = unread.token();
            read(answer, within, naming.as_deref(), &delivery.requests).await
        }
        Err(error) => Err(error),
    };
    drop(running);
    let blame = match &answer {
        // As long as no request has succeeded, the step may look for its value in the wrong place.
        Ok((_, Some(_))) | Err(RequestError::Filter { .. }) => Blame::Of(VerdictKind::Inconclusive),
        Err(RequestError::TimedOut(_)) if request.is_message() => {
            Blame::Of(VerdictKind::Inconclusive)
        }
        // Without a success, nothing shows that this machine can run the program in time.
        Err(RequestError::TimedOut(_)) if request.is_command() => {
            Blame::Of(VerdictKind::Environment)
        }
        Ok((answer, _)) if request.is_ambiguous(answer) => {
            entry.note_unknown();
            Blame::Unknown
        }
        Err(error) if error.verdict_kind() == VerdictKind::Mistake => {
            Blame::Of(VerdictKind::Mistake)
        }
        _ => Blame::Of(VerdictKind::Violation),
    };
    let error = match answer {
        Ok((_, Some(problem))) => format!("{node} {problem}"),
        Ok((answer, _)) if answer.is_success => {
            entry.complete(Ok(()));
            let response = request.item(answer);
            return Ok((request, due, response));
        }
        Ok((answer, _)) => request.failure(&answer),
        Err(RequestError::TimedOut(within)) if entry.is_excused(within) => {
            return Err(skip(entry, "it stalled until a request timed out"));
        }
        Err(error) if ends_load(&error, &request) => {
            entry.skip(error.to_string());
            return Err(Failed::Workload(error.into()));
        }
        Err(error) if error.is_local() => return Err(skip(entry, &readable::in_one_line(&error))),
        Err(error) => format!("{node}: {}", readable::in_one_line(&error)),
    };
    let node = node.name().clone();
    entry.complete(Err(error.clone()));
    Err(Failed::Node {
        blame,
        node,
        due,
        error,
    })
}

/// Whether `error` shows that no verdict about `request` is possible.
fn ends_load(error: &RequestError, request: &RepeatedRequest) -> bool {
    match error {
        RequestError::Template { .. } => request.is_varying(),
        RequestError::Unasked | RequestError::NoStep | RequestError::Schema(_) => true,
        _ => false,
    }
}

fn skip(entry: Entry, cause: &str) -> Failed {
    let error = format!("Trellis itself failed: {cause}");
    entry.skip(error.clone());
    Failed::Harness { error }
}
