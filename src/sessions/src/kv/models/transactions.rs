//! Clients that run transactions on lists.

mod generator;

use parking_lot::Mutex;

use trellis_consistency::{Action, ListAction};
use trellis_domain::{Evidence, NodeHandle};
use trellis_macros::async_trait;

use super::markers::{self, Marked, Marker};
use super::{ClientModel, FinalReads, Generator, Query, Store};
use crate::StepResult;
use crate::kv::{KvError, preflight::retry_refused, retry::Retry};

/// How often the preflight repeats a read that lacks an earlier write. Not every correct system shows one at once.
const READS_MAX: usize = 15;
/// The number of lists that one final read has.
const LISTS_MAX: usize = 16;

/// The keys that transactions use now, each with the number of its committed appends.
pub(super) struct Lists(Mutex<Vec<(String, u32)>>);

impl Lists {
    pub(super) fn new(keys: impl Iterator<Item = String>) -> Self {
        Self(Mutex::new(keys.map(|key| (key, 0)).collect()))
    }

    fn count(&self, committed: &[ListAction]) {
        let mut lists = self.0.lock();
        for op in committed.iter().filter(|it| it.appended().is_some()) {
            if let Some((_, appends)) = lists.iter_mut().find(|(key, _)| key == op.key().as_str()) {
                *appends += 1;
            }
        }
    }
}

#[async_trait]
impl ClientModel for Lists {
    fn generator(&self, _: u32) -> Box<dyn Generator + '_> {
        Box::new(generator::of(self))
    }

    fn write(&self, key: &str, value: &str) -> Action {
        let ops = vec![ListAction::append(key, value)];
        Action::Transaction { ops }
    }

    /// An empty read, two appends that their transaction reads back, and two keys.
    async fn try_on(&self, store: &Store, node: &NodeHandle, key: &str) -> Result<(), KvError> {
        let other = store.next_key();
        let last_read = async |ops: &[ListAction], expected: &[&str], when: &str| {
            let action = Action::Transaction { ops: ops.to_vec() };
            let done = retry_refused(store, || store.try_out(node, "", &action)).await?;
            let found = done.as_ref().map_or_default(last_list);
            if found == expected {
                return Ok(());
            }
            let key = ops[ops.len() - 1].key();
            let text = format!("{when}, {key} reads {found:?}, not {expected:?}");
            Err(KvError::Other(text))
        };
        last_read(&[ListAction::read(key)], &[], "without any append").await?;
        let appends = [
            // A read that sorts by value would hide the order of the appends.
            ListAction::append(key, "2"),
            ListAction::append(&other, "3"),
            ListAction::append(key, "1"),
            ListAction::read(key),
        ];
        let when = "after two appends of its own transaction";
        last_read(&appends, &["2", "1"], when).await?;
        let reads = [ListAction::read(key), ListAction::read(&other)];
        for attempt in 1.. {
            match last_read(&reads, &["3"], "after a commit").await {
                Ok(()) => break,
                Err(error) if attempt == READS_MAX => return Err(error),
                Err(_) => store.await_leader().await,
            }
        }
        store.port.check_aborts(node).await
    }

    async fn read_back(&self, reads: FinalReads<'_>) -> StepResult<Evidence> {
        markers::read_back(self, reads).await
    }

    fn first_query(&self, store: &Store) -> Option<Query> {
        let list = store.history().lists().next().map(ListAction::read)?;
        Some(query(&[list]))
    }
}

#[async_trait]
impl Marked for Lists {
    fn keys_to_mark(&self, store: &Store) -> Vec<String> {
        vec![store.next_key()]
    }

    async fn read_up_to(
        &self,
        store: &Store,
        node: &NodeHandle,
        marker: &Marker,
        retry: &mut Retry,
    ) -> Result<Vec<(String, Action)>, KvError> {
        let of_marker = [ListAction::read(&marker.key)];
        loop {
            match query(&of_marker).attempt(store, node).await {
                Ok(done) if has_value(&done, &marker.value) => break,
                Ok(_) if marker.is_overdue(store, node, retry).await? => break,
                Ok(_) => {}
                Err(error) => retry.back_off(store, error).await?,
            }
        }
        let all: Vec<_> = store.history().lists().map(ListAction::read).collect();
        let mut reads = Vec::new();
        for ops in all.chunks(LISTS_MAX) {
            loop {
                match query(ops).attempt(store, node).await {
                    Ok(done) => break reads.push((String::new(), done)),
                    Err(error) => retry.back_off(store, error).await?,
                }
            }
            retry.reset();
        }
        Ok(reads)
    }
}

fn query(reads: &[ListAction]) -> Query {
    let ops = reads.to_vec();
    Query::new("", Action::Transaction { ops })
}

/// The list that the last part of a transaction has read.
fn last_list(done: &Action) -> Vec<&str> {
    match done {
        Action::Transaction { ops } if let Some(ListAction::Read { value, .. }) = ops.last() => {
            value.iter().map(AsRef::as_ref).collect()
        }
        _ => Vec::new(),
    }
}

fn has_value(done: &Action, wanted: &str) -> bool {
    let has_it = |op: &ListAction| matches!(op, ListAction::Read { value, .. } if value.iter().any(|it| it == wanted));
    matches!(done, Action::Transaction { ops } if ops.iter().any(has_it))
}
