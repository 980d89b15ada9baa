//! The final reads of lists and logs.
//!
//! A marker is written first. A node that shows it has caught up, so what it lacks then is not merely late.

use std::time::Duration;

use futures::future::BoxFuture;
use trellis_apps::__private::with_answerers;
use trellis_clock::Instant;
use trellis_consistency::{Action, ClientKind, ListAction, Offset, Operation, Outcome};
use trellis_domain::{Evidence, NodeHandle};

use super::{
    KvError, KvSession,
    client::perform,
    patience::{Patience, Purpose, Readers},
    work::send,
};
use crate::{StepError, StepResult};

/// The number of lists that one transaction reads.
const LISTS_MAX: usize = 16;
/// After so many empty polls in a row, a node has no further message.
pub(super) const EMPTY_POLLS_MAX: usize = 5;

/// The last write to a list or a log.
pub(super) struct Marker {
    pub(super) key: String,
    pub(super) value: String,
}

impl KvSession {
    /// Replaces the final reads of the lists, logs or queues. It ends early at a node that lacks a write.
    ///
    /// # Errors
    /// A marker that is not acknowledged, or a node that cannot be read up to it, `within` the time.
    pub(super) async fn read_finally(
        &self,
        purpose: Purpose,
        within: Duration,
    ) -> StepResult<Evidence> {
        let work: BoxFuture<_> = match self.client_kind() {
            ClientKind::Queues => Box::pin(self.drain(purpose, within)),
            _ => Box::pin(self.read_nodes(purpose, within)),
        };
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
        let result = pending
            .answer(node, perform(self.port(), node, key, &action))
            .await;
        let done = pending.performed(result)?;
        Ok(done.unwrap_or(action))
    }

    async fn read_nodes(&self, purpose: Purpose, within: Duration) -> StepResult<Evidence> {
        let began = Instant::now();
        let began_us = self.recorder.now_us();
        self.recorder.history().clear_final_reads_of_lists(None);
        let mut readers = Readers::default();
        // The leader may change between the markers and the reads.
        while readers.served.is_empty() {
            if !readers.refused.is_empty() && began.elapsed() >= within {
                return Err(StepError::inconclusive("all nodes refuse reads in the end"));
            }
            readers.refused.clear();
            let (markers, writer) = self
                .write_markers(&mut Patience::until(began + within))
                .await?;
            // The writes of running clients may follow the markers.
            let due_us = if self.require_running().is_ok() {
                began_us
            } else {
                self.recorder.now_us()
            };
            for node in self.nodes_to_read(purpose, &writer) {
                let read =
                    self.read_until_settled(&node, &markers, due_us, purpose, began + within);
                let (read, answerers) = with_answerers(node.name(), read).await;
                match read {
                    Ok(())
                        if purpose == Purpose::Copies
                            && answerers.iter().any(|it| it != node.name()) =>
                    {
                        return Err(StepError::inconclusive(format!(
                            "cannot read from {node} in the end: it redirects, and no other node can show its own copy"
                        )));
                    }
                    Ok(()) => readers.add(node.name(), answerers),
                    Err(error) if purpose.accepts(&error) => {
                        readers.refused.push(node.name().clone());
                    }
                    Err(error) => {
                        self.recorder
                            .history()
                            .set_silent(node.name().as_str(), true);
                        let context = format!("cannot read from {node} in the end");
                        return Err(StepError::from(error).within(context));
                    }
                }
                if purpose != Purpose::Order && self.recorder.history().losses().is_some() {
                    break;
                }
            }
        }
        readers.evidence(self.recorder.history().final_reads(), began)
    }

    /// The running nodes that must have the writes. A fault may keep them from its victims, which loses none.
    pub(super) fn nodes_for(&self, purpose: Purpose) -> Vec<NodeHandle> {
        let healthy = self.healthy_nodes();
        let leader = self.latest().leader;
        let mut nodes = self.running();
        if purpose != Purpose::Copies && !healthy.is_empty() {
            nodes.retain(|it| healthy.contains(it.name()) || leader.as_ref() == Some(it.name()));
        }
        nodes
    }

    fn nodes_to_read(&self, purpose: Purpose, writer: &NodeHandle) -> Vec<NodeHandle> {
        let mut nodes = self.nodes_for(purpose);
        let healthy = self.healthy_nodes();
        nodes.retain(|it| {
            it.name() != writer.name() && (purpose != Purpose::Order || healthy.contains(it.name()))
        });
        nodes.insert(0, writer.clone());
        nodes
    }

    /// Reads `node` again for as long as what it lacks may be merely late.
    async fn read_until_settled(
        &self,
        node: &NodeHandle,
        markers: &[Marker],
        due_us: u64,
        purpose: Purpose,
        deadline: Instant,
    ) -> Result<(), KvError> {
        loop {
            self.recorder
                .history()
                .clear_final_reads_of_lists(Some(node.name().as_str()));
            self.read_node(node, markers, due_us, &mut Patience::new(purpose, deadline))
                .await?;
            let leads = self.latest().leader.as_ref() == Some(node.name());
            let may_be_late = || {
                self.recorder
                    .history()
                    .losses()
                    .is_some_and(|it| !it.is_overwritten)
            };
            if purpose == Purpose::Order || leads || Instant::now() >= deadline || !may_be_late() {
                return Ok(());
            }
            self.await_leader().await;
        }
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
                waited.map_err(|it| StepError::from(it).within("no write succeeded in the end"))?;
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
        due_us: u64,
        patience: &mut Patience,
    ) -> Result<(), KvError> {
        let mut actions = Vec::new();
        if self.client_kind() == ClientKind::Logs {
            for marker in markers {
                let polled = self.poll_up_to(node, None, marker, patience).await?;
                let messages = polled.into_iter().map(|(at, it)| (at, it.into())).collect();
                actions.push((
                    &*marker.key,
                    Action::Poll {
                        after: None,
                        messages,
                    },
                ));
            }
        } else {
            let lists = self.read_lists(node, &markers[0], patience).await?;
            actions.extend(lists.into_iter().map(|it| ("", it)));
        }
        let end_us = self.recorder.now_us();
        let reads = actions.into_iter().map(|(key, action)| {
            Operation::new(node.name().as_str(), key, action, due_us).ended(Outcome::Ok, end_us)
        });
        self.recorder.history().add_final_reads(reads);
        Ok(())
    }

    /// Waits until `node` shows the marker, and then reads all lists.
    async fn read_lists(
        &self,
        node: &NodeHandle,
        marker: &Marker,
        patience: &mut Patience,
    ) -> Result<Vec<Action>, KvError> {
        loop {
            match self
                .port()
                .transact(node, &[ListAction::read(&marker.key)])
                .await
            {
                Ok(lists) if lists.concat().contains(&marker.value) => break,
                Ok(_) if self.gives_up_on(marker, node, patience).await? => break,
                Ok(_) => {}
                Err(error) => self.wait_after(error, patience).await?,
            }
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

    /// Polls a log up to its marker. A poll may be empty although there are further messages.
    pub(super) async fn poll_up_to(
        &self,
        node: &NodeHandle,
        mut after: Option<Offset>,
        marker: &Marker,
        patience: &mut Patience,
    ) -> Result<Vec<(Offset, String)>, KvError> {
        // A log with more messages than these has many that were never sent, and may never end.
        let messages_max = 10 * self.recorder.history().len();
        let mut messages = Vec::new();
        let mut empty_polls = 0;
        let first_later = self.clients.values_used() + 1;
        let later_values = || first_later..=self.clients.values_used();
        loop {
            let polled = self
                .port()
                .poll_messages(node, &marker.key, after.as_ref())
                .await;
            let polled = match polled {
                Ok(polled) if polled.last().map(|it| &it.0) > after.as_ref() => polled,
                Ok(_) => {
                    empty_polls += 1;
                    if self.gives_up_on(marker, node, patience).await?
                        && empty_polls >= EMPTY_POLLS_MAX
                    {
                        return Ok(messages);
                    }
                    continue;
                }
                Err(error) => {
                    self.wait_after(error, patience).await?;
                    continue;
                }
            };
            patience.progress();
            empty_polls = 0;
            // Values are rising numbers, so any later message of a running client will do.
            let has_marker = polled.iter().any(|it| {
                it.1 == marker.value
                    || it
                        .1
                        .parse::<u64>()
                        .is_ok_and(|it| later_values().contains(&it))
            });
            after = polled.last().map(|it| it.0.clone());
            messages.extend(polled);
            if has_marker || messages.len() > messages_max {
                return Ok(messages);
            }
        }
    }

    /// Waits after an answer that lacks `marker`. Returns whether `node` is now judged without it, since the marker may be lost too.
    async fn gives_up_on(
        &self,
        marker: &Marker,
        node: &NodeHandle,
        patience: &mut Patience,
    ) -> Result<bool, KvError> {
        let is_due = patience.is_due(self.healthy_nodes().contains(node.name()));
        match is_due {
            Some(_) => patience.progress(),
            None => patience.bear(marker.missing())?,
        }
        self.await_leader().await;
        Ok(is_due == Some(true))
    }

    /// Waits before the next attempt, or returns `error` if there is none.
    pub(super) async fn wait_after(
        &self,
        error: KvError,
        patience: &mut Patience,
    ) -> Result<(), KvError> {
        patience.bear(error)?;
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
