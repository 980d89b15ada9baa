//! The preflight of clients: shows that each operation does what it is taken for, before any verdict rests on it.

use std::{fmt::Display, time::Duration};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use trellis_clock::timeout;

use super::{
    KvError,
    models::ClientModel,
    store::{Store, no_node},
};
use crate::{Needs, StepError, StepResult};

/// Much longer than an election.
const PASSED_WITHIN: Duration = Duration::from_secs(15);
const GOAL: &str = "the operations of the clients to work without faults";
/// How often a node is asked that refuses or fails an operation. It may only be shedding load.
const TRIES_MAX: usize = 3;

/// The last failure.
pub(super) struct Problem(Mutex<String>);

/// Tries all operations of `model`, until one node gets them all right.
pub(super) async fn preflight(store: &Store, model: &dyn ClientModel) -> StepResult {
    let problem = Problem(Mutex::new("no answer".to_owned()));
    let on_one_node = async {
        let mut turn = 0;
        loop {
            let node = store.leader_or(turn).ok_or_else(no_node)?;
            let key = store.next_key();
            match model.try_on(store, &node, &key).await {
                Ok(()) => return StepResult::Ok(key),
                Err(error) => problem.note(&node, error)?,
            }
            store.await_leader().await;
            turn += 1;
        }
    };
    let key = passed(store, &problem, on_one_node).await?;
    passed(store, &problem, model.try_copies(store, &key, &problem)).await
}

/// Each part has its own time, so that a distant store which needs a second try of the first is not cut short in the other.
async fn passed<T>(
    store: &Store,
    problem: &Problem,
    tries: impl Future<Output = StepResult<T>>,
) -> StepResult<T> {
    let tries = timeout(PASSED_WITHIN, tries);
    let seen = || {
        let last = problem.0.lock().clone();
        let statements = store.port.last_statements().into_iter();
        statements.fold(last, |all, sent| format!("{all}\n  sent: {sent}"))
    };
    let waiter = &store.waiter;
    let passed = waiter.supervised(Needs::AnyNode, GOAL, PASSED_WITHIN, &seen, tries);
    passed.await?.unwrap_or_else(|_| {
        let text = format!("waited {PASSED_WITHIN:?} for {GOAL}; last seen: {}", seen());
        // A broken node looks the same as a wrong request.
        Err(StepError::inconclusive(text))
    })
}

/// Repeats an operation that is refused, and so has had no effect.
pub(super) async fn retry_refused<'a, T>(
    store: &Store,
    operation: impl Fn() -> BoxFuture<'a, Result<T, KvError>>,
) -> Result<T, KvError> {
    retry(store, false, operation).await
}

/// Also repeats `operation` after an error. If each error restarted a long sequence, a rough store might never get through it.
pub(super) async fn retry_idempotent<'a, T>(
    store: &Store,
    operation: impl Fn() -> BoxFuture<'a, Result<T, KvError>>,
) -> Result<T, KvError> {
    retry(store, true, operation).await
}

async fn retry<'a, T>(
    store: &Store,
    is_idempotent: bool,
    operation: impl Fn() -> BoxFuture<'a, Result<T, KvError>>,
) -> Result<T, KvError> {
    for _ in 1..TRIES_MAX {
        match operation().await {
            Err(KvError::NotLeader { .. }) => {}
            Err(KvError::Other(_)) if is_idempotent => {}
            result => return result,
        }
        store.await_leader().await;
    }
    operation().await
}

impl Problem {
    /// Keeps `error`, or returns it if no further operation can succeed.
    pub(super) fn note(&self, place: impl Display, error: KvError) -> StepResult {
        if matches!(error, KvError::Client(_)) {
            return Err(error.into());
        }
        *self.0.lock() = format!("{place}: {error}");
        Ok(())
    }
}
