//! The final reads of lists and logs.
//!
//! A marker is written first. A node that shows it has caught up, so what it lacks then is not merely late.

use trellis_clock::Instant;
use trellis_consistency::{Action, Operation, Outcome};
use trellis_domain::{Evidence, NodeHandle};
use trellis_macros::async_trait;

use super::{ClientModel, FinalReads, Purpose, Store};
use crate::kv::{KvError, retry::Retry, store::no_node};
use crate::{StepError, StepResult};

/// The last write to a list or a log.
pub(super) struct Marker {
    pub(super) key: String,
    pub(super) value: String,
}

/// A model whose final reads wait for markers.
#[async_trait]
pub(super) trait Marked: ClientModel {
    /// The lists or logs that get a marker; at least one.
    fn keys_to_mark(&self, store: &Store) -> Vec<String>;

    /// Reads all that precedes `marker` from `node`. Returns each action with its key.
    async fn read_up_to(
        &self,
        store: &Store,
        node: &NodeHandle,
        marker: &Marker,
        retry: &mut Retry,
    ) -> Result<Vec<(String, Action)>, KvError>;
}

pub(super) async fn read_back(model: &dyn Marked, reads: FinalReads<'_>) -> StepResult<Evidence> {
    let store = reads.store;
    let began_us = store.recorder.now_us();
    store.history().clear_final_reads_of_lists(None);
    // The leader may change between the markers and the reads.
    loop {
        let (markers, writer) = write_markers(model, reads).await?;
        // The writes of running clients may follow the markers.
        let due_us = if store.recorder.has_running_clients() {
            began_us
        } else {
            store.recorder.now_us()
        };
        let mut nodes = reads.nodes();
        let healthy = store.healthy_nodes();
        nodes.retain(|it| reads.purpose != Purpose::Order || healthy.contains(it.name()));
        nodes.retain(|it| it.name() != writer.name());
        nodes.insert(0, writer);
        let read = |node| read_node(model, reads, node, &markers, due_us);
        let round = reads.round(&nodes, read).await?;
        if !round.served.is_empty() {
            return round.evidence(store.history().final_reads(), reads.began);
        }
        if reads.time_left().is_zero() {
            return Err(StepError::inconclusive("all nodes refuse reads in the end"));
        }
    }
}

/// Also returns the node that took the last marker.
async fn write_markers(
    model: &dyn Marked,
    reads: FinalReads<'_>,
) -> StepResult<(Vec<Marker>, NodeHandle)> {
    let store = reads.store;
    let keys = model.keys_to_mark(store);
    let mut retry = Retry::new(None, reads.deadline());
    let mut markers = Vec::new();
    let mut turn = 0;
    loop {
        let node = store.leader_or(turn).ok_or_else(no_node)?;
        let key = keys[markers.len()].clone();
        let value = store.next_value();
        if let Err(error) = store.record(&node, &key, model.write(&key, &value)).await {
            let waited = retry.back_off(store, error).await;
            waited.map_err(|it| StepError::from(it).within("no write succeeded in the end"))?;
            turn += 1;
            continue;
        }
        retry.reset();
        markers.push(Marker { key, value });
        if markers.len() == keys.len() {
            return Ok((markers, node));
        }
    }
}

/// Reads `node` again for as long as what it lacks may be merely late.
async fn read_node(
    model: &dyn Marked,
    reads: FinalReads<'_>,
    node: &NodeHandle,
    markers: &[Marker],
    due_us: u64,
) -> Result<(), KvError> {
    let store = reads.store;
    let name = node.name().as_str();
    loop {
        store.history().clear_final_reads_of_lists(Some(name));
        let mut retry = reads.retry();
        let mut actions = Vec::new();
        for marker in markers {
            actions.extend(model.read_up_to(store, node, marker, &mut retry).await?);
        }
        let end_us = store.recorder.now_us();
        for (key, action) in actions {
            let read = Operation::new(name, &key, action, due_us).ended(Outcome::Ok, end_us);
            store.history().add_final_reads([read]);
        }
        // The order needs no late writes, and a leader has no peer to get them from.
        let leads = store.latest().leader.as_ref() == Some(node.name());
        let may_wait = reads.purpose != Purpose::Order && !leads && !reads.time_left().is_zero();
        // A write whose place a later one has taken cannot arrive any more.
        if !may_wait || store.history().losses().is_none_or(|it| it.is_overwritten) {
            return Ok(());
        }
        store.await_leader().await;
    }
}

impl Marker {
    /// Waits after an answer that lacks it. Returns whether `node` is now judged without it, since the marker may be lost too.
    pub(super) async fn is_overdue(
        &self,
        store: &Store,
        node: &NodeHandle,
        retry: &mut Retry,
    ) -> Result<bool, KvError> {
        // A fault excuses a late node, unless the claim is about each copy. A preflight judges no node.
        let is_healthy = store.healthy_nodes().contains(node.name());
        let is_judged =
            retry.purpose.is_some() && is_healthy || retry.purpose == Some(Purpose::Copies);
        let is_overdue = is_judged && Instant::now() >= retry.deadline;
        if is_judged {
            retry.reset();
        } else {
            let Self { key, value } = self;
            let text = format!("it does not show {value}, the last write to {key}");
            retry.count_failure(KvError::Other(text))?;
        }
        store.await_leader().await;
        Ok(is_overdue)
    }
}
