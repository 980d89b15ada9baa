//! Tells a store that refuses acknowledged data from one that is busy, or that is asked in the wrong way.
//!
//! A read that fails shows nothing by itself. It must fail for long, and something must show that it is not misspelt.

use std::time::Duration;

use trellis_apps::{has_asked_to_wait, unknown_since};
use trellis_clock::{Instant, sleep};
use trellis_consistency::{Action, Operation};
use trellis_domain::NodeHandle;

use super::{
    KvError, Performed, Read,
    attempts::Query,
    final_reads::{FinalReads, Purpose},
    port::{perform, read_key},
    store::Store,
};
use crate::{StepError, StepResult};

/// How often a request must fail again, even if each one is slow.
const ROUNDS: usize = 3;
/// How often a failing node is asked. With long pauses, the polls of the observer would take all that a rate limit allows.
const REQUESTS: u32 = 300;
/// For how long a read must fail, however short the time of the claim is. The node may be loading its files.
const FAILS_FOR: Duration = Duration::from_secs(10);
/// The same for refusals, which is how a node sheds load. It outlasts a limit of requests per minute.
const REFUSES_FOR: Duration = Duration::from_secs(70);
const IF_BUSY: &str = "if it is only busy, list that response in `refused`; if it is still starting, let `ready` wait for that";
const NEVER_WORKED: &str = "no read has given a value in this scenario, so `read` may be wrong; to rule that out, read a key before the fault";
const CONTROL_VALUE: &str = "readable";

/// A query that has kept failing on a node.
struct Unread<'a> {
    reads: FinalReads<'a>,
    node: NodeHandle,
    query: Query,
}

impl Query {
    pub(super) fn new(key: &str, action: Action) -> Self {
        Self {
            key: key.to_owned(),
            action,
            read: Read::Linearizable,
        }
    }

    pub(super) fn of_key(key: &str, read: Read) -> Self {
        let query = Self::new(key, Action::Read { value: None });
        Self { read, ..query }
    }

    /// Sends it as one of the final reads, and returns its action with the result.
    pub(super) async fn attempt(self, store: &Store, node: &NodeHandle) -> Result<Action, KvError> {
        let Performed { result, answerers } = self.perform(store, node).await;
        let result = result.map(|done| done.expect("only a swap has no result"));
        let mut attempts = store.attempts.lock();
        attempts.answerers.extend(answerers);
        match &result {
            Ok(done) => {
                attempts.failed = None;
                attempts.served_at = Some(Instant::now());
                if shows_that_it_works(done) {
                    attempts.served.insert(node.name().clone(), self);
                }
            }
            Err(_) => attempts.failed = Some((node.clone(), self)),
        }
        result
    }

    async fn send(&self, store: &Store, node: &NodeHandle) -> Result<Action, KvError> {
        let done = self.perform(store, node).await.result?;
        Ok(done.expect("only a swap has no result"))
    }

    async fn perform(&self, store: &Store, node: &NodeHandle) -> Performed {
        let Self { key, action, read } = self;
        match action {
            Action::Read { .. } => read_key(&*store.port, node, key, *read).await,
            // It may take a message, so the history needs it.
            Action::Dequeue { .. } => store.perform_recorded(node, key, action).await,
            _ => perform(&*store.port, node, key, action).await,
        }
    }

    /// One query for each of its lists, since a store may limit the size of a transaction.
    pub(super) fn parts(self) -> Vec<Self> {
        let Action::Transaction { ops } = &self.action else {
            return vec![self];
        };
        let parts = ops.iter().map(|op| {
            let ops = vec![op.clone()];
            Self::new(op.key().as_str(), Action::Transaction { ops })
        });
        parts.collect()
    }
}

/// Replaces the `result` of final reads that have failed by a violation, if only the store explains that.
///
/// They can fail before they send any query to a node, if nothing else works there either. Then `first` is tried.
pub(super) async fn explained<T>(
    reads: FinalReads<'_>,
    first: Option<Query>,
    result: StepResult<T>,
) -> StepResult<T> {
    let error = match result {
        Err(error) if error.is_inconclusive() => error,
        result => return result,
    };
    let store = reads.store;
    let has_fault = store.cluster.timeline().view().open().next().is_some();
    if has_fault {
        return Err(error);
    }
    let suspects = store.attempts.lock().suspects(reads.nodes(), first);
    let explanation = Box::pin(async {
        for (node, query) in suspects {
            if query.send(store, &node).await.is_err() {
                return Unread { reads, node, query }.explain(&error).await;
            }
        }
        None
    });
    let explanation = store.waiter.interruptible(explanation).await?;
    Err(explanation.unwrap_or(error))
}

impl Unread<'_> {
    /// A violation, or the `inconclusive` error with what would decide it.
    async fn explain(mut self, inconclusive: &StepError) -> Option<StepError> {
        let began = Instant::now();
        let is_outvoted = self.is_outvoted().await;
        let (control, refuses_writes) = self.control().await;
        let serves_other_data = self.serves(control).await;
        if !serves_other_data && !self.reads.time_left().is_zero() {
            return None;
        }
        if !serves_other_data && !is_outvoted {
            if !refuses_writes && !self.has_worked() {
                self.error(false).await?;
                return Some(inconclusive.with_text(format!("{inconclusive}\n{NEVER_WORKED}")));
            }
            // The read of an own copy may never have worked.
            self.query.read = Read::Linearizable;
        }
        let is_enough = is_outvoted || serves_other_data && self.reads.purpose == Purpose::Copies;
        let error = self.lasting_error(is_enough).await?;
        let state = if serves_other_data {
            "serves other data"
        } else {
            "has no fault"
        };
        let Self { node, query, reads } = &self;
        let text = format!(
            "an acknowledged write cannot be read: {node} {state}, and keeps failing for {:?}\n  {error}\n{IF_BUSY}",
            query.key
        );
        let is_doubtful =
            has_asked_to_wait(node, began) || unknown_since(node, reads.began).is_some();
        if is_doubtful {
            return None;
        }
        reads.store.note_lasting_error(&error);
        Some(StepError::violation(text))
    }

    /// Another query that should work, and whether the store refuses writes. If the node has given no key, this writes one, which is no part of the history.
    async fn control(&self) -> (Option<Query>, bool) {
        let store = self.reads.store;
        let served = store.attempts.lock().served.remove(self.node.name());
        let served = served.filter(|it| *it != self.query);
        let needs_key = served.is_none() && self.is_of_key();
        let Some(writer) = store.leader_or(0).filter(|_| needs_key) else {
            return (served, false);
        };
        let key = store.next_key();
        for _ in 0..ROUNDS {
            match store.port.put(&writer, &key, CONTROL_VALUE).await {
                Ok(()) => return (Some(Query::of_key(&key, self.query.read)), false),
                Err(error) if is_answer(&error) => {}
                Err(_) => return (None, false),
            }
        }
        // Of several nodes, another one may be the one that takes writes.
        (None, store.members().len() == 1)
    }

    async fn serves(&self, control: Option<Query>) -> bool {
        let Some(control) = control else {
            return false;
        };
        let done = control.send(self.reads.store, &self.node).await;
        done.is_ok_and(|it| shows_that_it_works(&it))
    }

    /// The error of the query, if it lasts and the node has not asked for patience.
    async fn lasting_error(&self, is_enough: bool) -> Option<KvError> {
        let began = Instant::now();
        let served_at = self.reads.store.attempts.lock().served_at;
        let failing_since = served_at.unwrap_or(self.reads.began);
        let mut patience = FAILS_FOR;
        let mut rounds = 0;
        loop {
            sleep(patience / REQUESTS).await;
            let error = self.error(is_enough).await?;
            if has_asked_to_wait(&self.node, began) {
                return None;
            }
            if matches!(error, KvError::NotLeader { .. }) {
                patience = REFUSES_FOR;
            }
            rounds += 1;
            let has_lasted = failing_since.elapsed() >= patience && rounds >= ROUNDS;
            if has_lasted && self.reads.time_left().is_zero() {
                return Some(error);
            }
        }
    }

    /// The error with which the node responds to the query. Unless that `is_enough`, all other nodes must give one too.
    async fn error(&self, is_enough: bool) -> Option<KvError> {
        let error_of = async |node: &NodeHandle| {
            let result = self.query.send(self.reads.store, node).await;
            result.err().filter(is_answer)
        };
        for peer in self.peers().iter().filter(|_| !is_enough) {
            error_of(peer).await?;
        }
        error_of(&self.node).await
    }

    /// Whether the node should serve the query, and two others like it do. A single one may be the only node that serves reads.
    async fn is_outvoted(&self) -> bool {
        let store = self.reads.store;
        if self.reads.purpose != Purpose::Copies && !self.has_served_before() {
            return false;
        }
        let group = store.port.request_group(&self.node);
        let mut serving = 0;
        for peer in self.peers() {
            if store.port.request_group(&peer) == group {
                let done = self.query.send(store, &peer).await;
                serving += usize::from(done.is_ok_and(|it| shows_that_it_works(&it)));
            }
        }
        serving >= 2
    }

    /// Whether the node has served clients. One that still serves some data may hold only a part, so it must have served this key.
    fn has_served_before(&self) -> bool {
        let store = self.reads.store;
        let name = self.node.name();
        let serves_some = store.attempts.lock().served.contains_key(name);
        let counts = |it: Operation| {
            let has_key = it.action.is_read() && it.key.as_str() == self.query.key;
            it.is_ok() && it.answerer() == name.as_str() && (has_key || !serves_some)
        };
        store.history().operations().any(counts)
    }

    fn peers(&self) -> Vec<NodeHandle> {
        let mut peers = self.reads.store.running();
        peers.retain(|it| it.name() != self.node.name());
        peers
    }

    fn is_of_key(&self) -> bool {
        matches!(self.query.action, Action::Read { .. })
    }

    /// Whether a read of its kind has worked in this scenario. Only keys can be written without the preflight of clients.
    fn has_worked(&self) -> bool {
        let store = self.reads.store;
        let has_value =
            |it: Operation| it.is_ok() && matches!(it.action, Action::Read { value: Some(_) });
        let has_working_read = !store.working_reads.lock().is_empty();
        !self.is_of_key() || has_working_read || store.history().operations().any(has_value)
    }
}

/// A misspelt read may find no key at all.
fn shows_that_it_works(done: &Action) -> bool {
    !matches!(done, Action::Read { value: None })
}

/// A node that does not answer may only be overloaded.
fn is_answer(error: &KvError) -> bool {
    matches!(error, KvError::Other(_) | KvError::NotLeader { .. })
}
