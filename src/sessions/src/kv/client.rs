//! One client of a history: it stays with one node, and sends one random operation after the other.

use std::{sync::Arc, time::Duration};

use tokio::time::{Instant, sleep};
use trellis_consistency::Action;
use trellis_domain::{NodeHandle, NodeName, NodeState};

use super::{KvError, KvSession, Read, ReplicatedKv, recorder::Pending};
use crate::{StepError, StepResult};

/// The size limit of a history.
const OPERATIONS_MAX: usize = 5_000_000;
/// The pause after an error, so that a node that refuses at once does not fill the history.
const RETRY_AFTER: Duration = Duration::from_millis(50);
/// The reads after an error of a write. A node that is cut off blocks writes, and may serve stale reads.
const READS_AFTER_ERROR: u8 = 3;
/// This long after a write to a shared key, the next one is to a new key, so that slow clients leave enough of those too.
const OWN_KEY_EVERY: Duration = Duration::from_millis(500);

pub(super) struct Client {
    pub(super) session: KvSession,
    /// From 1.
    pub(super) number: u32,
    pub(super) node: NodeName,
    /// Whether it outwaits pauses of its node. Some writes are lost only if their client is still there for the late acknowledgement.
    pub(super) is_patient: bool,
    pub(super) keys: Arc<[String]>,
}

/// What a client remembers between operations.
struct Memory {
    random: fastrand::Rng,
    /// The value that it has seen last in each shared key.
    seen: Vec<Option<String>>,
    reads_due: u8,
    /// None until it has written a shared key again.
    own_key_due: Option<Instant>,
}

impl Client {
    /// Works until it is dropped. Returns why it cannot go on.
    pub(super) async fn run(&self) -> StepError {
        let own = self.session.port().for_client();
        let port = own.as_deref().unwrap_or(self.session.port());
        let mut memory = Memory {
            random: fastrand::Rng::with_seed(self.number.into()),
            seen: vec![None; self.keys.len()],
            reads_due: 0,
            own_key_due: Some(Instant::now()),
        };
        if let Ok(node) = self.session.cluster().node(&self.node)
            && node.state.is_running()
        {
            // The first operation tries again, and reports the error.
            drop(port.connect(&node).await);
        }
        self.session.clients.connected.send_modify(|it| *it += 1);
        loop {
            if let Err(error) = self.operate(port, &mut memory).await {
                return error.within(format!("client {} on {}", self.number, self.node));
            }
        }
    }

    async fn operate(&self, port: &dyn ReplicatedKv, memory: &mut Memory) -> StepResult {
        let (recorder, clients) = (&self.session.recorder, &self.session.clients);
        if recorder.history().len() >= OPERATIONS_MAX {
            return Err(StepError::new(format!(
                "the history has reached its limit of {OPERATIONS_MAX} operations; use fewer clients or a shorter time"
            )));
        }
        let node = self.session.cluster().node(&self.node)?;
        if !node.state.is_down()
            && let Err(error) = port.connect(&node).await
        {
            return self.pause_after(error).await;
        }
        // A start takes time, in which the node may have changed.
        let node = self.session.cluster().node(&self.node)?;
        let (shared, action) = self.choose(port, memory);
        let key = shared.map_or_else(|| self.session.next_key(), |it| self.keys[it].clone());
        let pending = recorder.begin(Some(self.number), &node, &key, action.clone());
        let result = if node.state.is_down() {
            // Its address may belong to another program by now.
            pending.not_sent();
            Err(KvError::Unreachable(format!("it is {}", node.state)))
        } else {
            tokio::select! {
                result = send(port, &node, &key, &action, pending) => result,
                waited = self.give_up() => Err(KvError::Unreachable(format!("no answer within {waited:?}"))),
            }
        };
        match result {
            Ok(seen) => {
                clients.count(seen.is_success);
                if let Some(shared) = shared {
                    memory.seen[shared] = seen.value;
                }
            }
            Err(error) => {
                if !matches!(action, Action::Read { .. }) {
                    memory.reads_due = READS_AFTER_ERROR;
                }
                self.pause_after(error).await?;
            }
        }
        // A port may answer without ever waiting.
        tokio::task::coop::consume_budget().await;
        Ok(())
    }

    /// Notes an error and pauses, unless the client cannot go on.
    async fn pause_after(&self, error: KvError) -> StepResult {
        if matches!(error, KvError::Client(_)) {
            return Err(error.into());
        }
        self.session.clients.note_error(&self.node, &error);
        sleep(RETRY_AFTER).await;
        Ok(())
    }

    /// The next action, and the index of its shared key. Some write a key of their own, whose loss no later write can hide.
    fn choose(&self, port: &dyn ReplicatedKv, memory: &mut Memory) -> (Option<usize>, Action) {
        let shared = memory.random.usize(..self.keys.len());
        let value = || self.session.clients.next_value(self.number).into();
        let is_read_due = memory.reads_due > 0;
        memory.reads_due = memory.reads_due.saturating_sub(1);
        let action = match (memory.random.u8(..20), &memory.seen[shared]) {
            (lot, _) if lot < 10 || is_read_due => Action::Read { value: None },
            (lot, _) if lot == 10 || memory.own_key_due.is_some_and(|it| it <= Instant::now()) => {
                memory.own_key_due = None;
                return (None, Action::Write { value: value() });
            }
            (11..=14, Some(old)) if port.can_swap() => Action::Cas {
                old: old.into(),
                value: value(),
            },
            _ => Action::Write { value: value() },
        };
        if action.value().is_some() {
            let due = &mut memory.own_key_due;
            due.get_or_insert_with(|| Instant::now() + OWN_KEY_EVERY);
        }
        (Some(shared), action)
    }

    /// Ends when the client has waited long enough for an answer. Returns its limit.
    async fn give_up(&self) -> Duration {
        let limit = self.session.clients.give_up_after();
        sleep(limit).await;
        let mut nodes = self.session.cluster().inventory().watch();
        let is_paused = |nodes: &trellis_domain::NodeInventory| {
            let node = nodes.node(&self.node);
            node.is_ok_and(|node| node.state == NodeState::Paused)
        };
        while self.is_patient && is_paused(&nodes.borrow()) {
            // The cluster, which owns the inventory, outlives its clients.
            drop(nodes.wait_for(|nodes| !is_paused(nodes)).await);
            sleep(limit).await;
        }
        limit
    }
}

/// What an answer shows about a key.
struct Seen {
    value: Option<String>,
    is_success: bool,
}

async fn send(
    port: &dyn ReplicatedKv,
    node: &NodeHandle,
    key: &str,
    action: &Action,
    pending: Pending<'_>,
) -> Result<Seen, KvError> {
    let written = action.value().map(str::to_owned);
    let (value, is_success) = match action {
        Action::Write { value } => {
            pending.written(port.put(node, key, value).await)?;
            (written, true)
        }
        Action::Cas { old, value } => {
            let is_swapped = pending.swapped(port.swap(node, key, old, value).await)?;
            (written.filter(|_| is_swapped), is_swapped)
        }
        _ => {
            let value = pending.read(port.get(node, key, Read::Linearizable).await)?;
            (value, true)
        }
    };
    Ok(Seen { value, is_success })
}
