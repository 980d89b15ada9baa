//! The final reads of lists and logs.
//!
//! A marker is written first. A node that shows it has caught up, so what it lacks then is not merely late.

use std::time::Duration;

use trellis_clock::Instant;
use trellis_consistency::{Action, ClientKind, ListAction, Operation, Outcome};
use trellis_domain::{Evidence, NodeHandle};

use super::{KvError, KvSession, client::perform, work::send};
use crate::{StepError, StepResult};

/// The number of lists that one transaction reads.
const LISTS_MAX: usize = 16;
/// After the deadline, failed reads are still repeated until none has succeeded for this long.
const STALLED_AFTER: Duration = Duration::from_secs(2);

/// What the final reads are for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The order of the writes, which the nodes without a fault can tell.
    Order,
    /// Lost writes. Each running node is read, and one that does not lead gets time for what it lacks.
    Losses,
}

/// The last write to a list or a log.
struct Marker {
    key: String,
    value: String,
}

/// When failed operations are no longer repeated.
struct Patience(Instant);

impl KvSession {
    /// Replaces the final reads of the lists or logs. It ends early at a node that lacks a write. The clients must have stopped.
    ///
    /// # Errors
    /// A marker that is not acknowledged, or a node that cannot be read up to it, `within` the time.
    pub(super) async fn read_finally(
        &self,
        purpose: Purpose,
        within: Duration,
    ) -> StepResult<Evidence> {
        let work = Box::pin(self.read_nodes(purpose, within));
        self.waiter().interruptible(work).await?
    }

    /// Performs `action` as an operation of the history, and returns it with its results.
    pub(super) async fn record(
        &self,
        node: &NodeHandle,
        key: &str,
        action: Action,
    ) -> Result<Action, KvError> {
        let pending = self.recorder.begin(None, node, key, action.clone());
        let done = pending.performed(perform(self.port(), node, key, &action).await)?;
        Ok(done.unwrap_or(action))
    }

    async fn read_nodes(&self, purpose: Purpose, within: Duration) -> StepResult<Evidence> {
        let (began, mut patience) = (Instant::now(), Patience(Instant::now() + within));
        self.recorder.history().clear_final_reads_of_lists(None);
        let (markers, writer) = self.write_markers(&mut patience).await?;
        let (mut nodes, healthy) = (self.running(), self.healthy_nodes());
        nodes.retain(|it| {
            purpose == Purpose::Losses || healthy.contains(it.name()) || it.name() == writer.name()
        });
        nodes.sort_by_key(|it| it.name() != writer.name());
        for node in &nodes {
            loop {
                let read = self.read_node(node, &markers, &mut patience).await;
                read.map_err(|it| it.within(format!("cannot read from {node} in the end")))?;
                if purpose == Purpose::Order || self.recorder.history().lost_writes().is_empty() {
                    break;
                }
                let leads = self.latest().leader.as_ref() == Some(node.name());
                if leads || began.elapsed() >= within {
                    return self.evidence_of(&nodes, began);
                }
                self.await_leader().await;
            }
        }
        self.evidence_of(&nodes, began)
    }

    fn evidence_of(&self, nodes: &[NodeHandle], began: Instant) -> StepResult<Evidence> {
        let reads = self.recorder.history().final_reads() as u64;
        let names = nodes.iter().map(NodeHandle::name);
        Ok(Evidence::new(names, reads, began.elapsed())?)
    }

    /// Writes a marker to each log, or to one new list. Also returns the node that took the last one.
    async fn write_markers(
        &self,
        patience: &mut Patience,
    ) -> StepResult<(Vec<Marker>, NodeHandle)> {
        let has_logs = self.client_kind() == ClientKind::Logs;
        let mut keys: Vec<String> = self.recorder.history().logs().map(str::to_owned).collect();
        keys.extend((!has_logs).then(|| self.next_key()));
        let (mut markers, mut turn) = (Vec::new(), 0);
        loop {
            let node = self.leader_or(turn);
            let node = node.ok_or_else(|| StepError::inconclusive("no node is running"))?;
            let (key, value) = (&keys[markers.len()], self.clients.next_value());
            let ops = vec![ListAction::append(key, &value)];
            let action = if has_logs {
                send(&value)
            } else {
                Action::Transaction { ops }
            };
            if let Err(error) = self.record(&node, key, action).await {
                let waited = self.wait_after(error, patience).await;
                waited.map_err(|it| it.within("no write succeeded in the end"))?;
                turn += 1;
                continue;
            }
            patience.progress();
            let key = key.clone();
            markers.push(Marker { key, value });
            if markers.len() == keys.len() {
                return Ok((markers, node));
            }
        }
    }

    async fn read_node(
        &self,
        node: &NodeHandle,
        markers: &[Marker],
        patience: &mut Patience,
    ) -> StepResult {
        let (name, begin_us) = (node.name().as_str(), self.recorder.now_us());
        let mut actions = Vec::new();
        if self.client_kind() == ClientKind::Logs {
            for marker in markers {
                actions.push((&*marker.key, self.poll_up_to(node, marker, patience).await?));
            }
        } else {
            let lists = self.read_lists(node, &markers[0], patience).await?;
            actions.extend(lists.into_iter().map(|it| ("", it)));
        }
        let end_us = self.recorder.now_us();
        let reads = actions.into_iter().map(|(key, action)| {
            Operation::new(name, key, action, begin_us).ended(Outcome::Ok, end_us)
        });
        let mut history = self.recorder.history();
        history.clear_final_reads_of_lists(Some(name));
        history.add_final_reads(reads);
        Ok(())
    }

    /// Waits until `node` shows the marker, and then reads all lists.
    async fn read_lists(
        &self,
        node: &NodeHandle,
        marker: &Marker,
        patience: &mut Patience,
    ) -> StepResult<Vec<Action>> {
        loop {
            let error = match self
                .port()
                .transact(node, &[ListAction::read(&marker.key)])
                .await
            {
                Ok(lists) if lists.concat().contains(&marker.value) => break,
                Ok(_) => marker.missing(),
                Err(error) => error,
            };
            self.wait_after(error, patience).await?;
        }
        let all: Vec<_> = self
            .recorder
            .history()
            .lists()
            .map(ListAction::read)
            .collect();
        let mut reads = Vec::new();
        for ops in all.chunks(LISTS_MAX) {
            let action = Action::Transaction { ops: ops.to_vec() };
            loop {
                match perform(self.port(), node, "", &action).await {
                    Ok(done) => break reads.extend(done),
                    Err(error) => self.wait_after(error, patience).await?,
                }
            }
            patience.progress();
        }
        Ok(reads)
    }

    /// Polls a log from its beginning to its marker, and returns that as one poll.
    async fn poll_up_to(
        &self,
        node: &NodeHandle,
        marker: &Marker,
        patience: &mut Patience,
    ) -> StepResult<Action> {
        // A log with more messages than these has many that were never sent, and may never end.
        let messages_max = 10 * self.recorder.history().len();
        let (mut messages, mut after) = (Vec::new(), None);
        loop {
            let polled = self
                .port()
                .poll_messages(node, &marker.key, after.as_ref())
                .await;
            let polled = match polled {
                Ok(polled) if polled.last().map(|it| &it.0) > after.as_ref() => polled,
                other => {
                    let error = other.err().unwrap_or_else(|| marker.missing());
                    self.wait_after(error, patience).await?;
                    continue;
                }
            };
            patience.progress();
            let has_marker = polled.iter().any(|it| it.1 == marker.value);
            after = polled.last().map(|it| it.0.clone());
            messages.extend(polled.into_iter().map(|(at, it)| (at, it.into())));
            if has_marker || messages.len() > messages_max {
                return Ok(Action::Poll {
                    after: None,
                    messages,
                });
            }
        }
    }

    /// Waits before the next attempt, or returns `error` if there is none.
    async fn wait_after(&self, error: KvError, patience: &Patience) -> StepResult {
        if matches!(error, KvError::Client(_)) || Instant::now() >= patience.0 {
            return Err(error.into());
        }
        self.await_leader().await;
        Ok(())
    }
}

impl Marker {
    fn missing(&self) -> KvError {
        let Self { key, value } = self;
        KvError::Other(format!("it does not show {value}, the last write to {key}"))
    }
}

impl Patience {
    fn progress(&mut self) {
        self.0 = self.0.max(Instant::now() + STALLED_AFTER);
    }
}
