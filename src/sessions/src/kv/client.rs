//! One client of a history: it stays with one node, and sends one operation after the other.

use std::time::Duration;

use tokio_util::sync::CancellationToken;
use trellis_clock::sleep;
use trellis_consistency::{Action, ListAction, OPERATIONS_MAX};
use trellis_domain::{NodeHandle, NodeName, NodeState};

use super::{
    KvError, KvSession, Read, ReplicatedKv,
    work::{Generator, Work},
};
use crate::{StepError, StepResult};

/// The pause after an error, so that a node that refuses at once does not fill the history.
pub(super) const RETRY_AFTER: Duration = Duration::from_millis(50);

pub(super) struct Client {
    pub(super) session: KvSession,
    /// From 1. The client of a node that only writes has none, and is no evidence.
    pub(super) number: Option<u32>,
    pub(super) node: NodeName,
    /// Whether it outwaits pauses of its node. Some writes are lost only if their client is still there for the late acknowledgement.
    pub(super) is_patient: bool,
    pub(super) work: Work,
    pub(super) stop: CancellationToken,
}

impl Client {
    /// Such as `client 3 on NODE_1`.
    pub(super) fn name(&self) -> String {
        match self.number {
            Some(number) => format!("client {number} on {}", self.node),
            None => format!("the writing client on {}", self.node),
        }
    }

    /// Works until it is stopped, or cannot go on.
    pub(super) async fn run(&self) -> StepResult {
        let own = self.session.port().for_client();
        let port = own.as_deref().unwrap_or(self.session.port());
        let mut generator = self.work.generator(&self.session, self.number);
        if let Ok(node) = self.session.cluster().node(&self.node)
            && node.state.is_running()
        {
            // The first operation tries again, and reports the error.
            drop(self.connect(port, &node).await);
        }
        self.session.clients.connected.send_modify(|it| *it += 1);
        while !self.stop.is_cancelled() {
            let operated = self.operate(port, &mut *generator).await;
            operated.map_err(|error| error.within(self.name()))?;
        }
        Ok(())
    }

    async fn connect(&self, port: &dyn ReplicatedKv, node: &NodeHandle) -> Result<(), KvError> {
        let connected = port.connect(node, self.work.kind());
        self.stop
            .run_until_cancelled(connected)
            .await
            .unwrap_or(Ok(()))
    }

    async fn operate(&self, port: &dyn ReplicatedKv, generator: &mut dyn Generator) -> StepResult {
        let (recorder, clients) = (&self.session.recorder, &self.session.clients);
        if recorder.history().len() >= OPERATIONS_MAX {
            return Err(StepError::mistake(format!(
                "the history has reached its limit of {OPERATIONS_MAX} operations; use fewer clients or a shorter time"
            )));
        }
        let node = self.session.cluster().node(&self.node)?;
        if !node.state.is_down()
            && let Err(error) = self.connect(port, &node).await
        {
            self.note(error)?;
            sleep(RETRY_AFTER).await;
            return Ok(());
        }
        if self.stop.is_cancelled() {
            return Ok(());
        }
        // A start takes time, in which the node may have changed.
        let node = self.session.cluster().node(&self.node)?;
        let (key, action) = generator.next();
        let pending = recorder.begin(self.number, &node, &key, action.clone());
        let result = if node.state.is_down() {
            // Its address may belong to another program by now.
            pending.not_sent();
            Err(KvError::Unreachable(format!("it is {}", node.state)))
        } else {
            tokio::select! {
                result = pending.answer(&node, perform(port, &node, &key, &action)) => pending.performed(result),
                waited = self.give_up() => {
                    drop(pending);
                    Err(KvError::Unreachable(format!("no answer within {:?}", readable::rounded(waited))))
                }
            }
        };
        let pause = match result {
            Ok(done) => {
                clients.count(done.is_some() && self.number.is_some());
                generator.answered(done)
            }
            Err(error) => {
                self.note(error)?;
                generator.failed(&action)
            }
        };
        if pause.is_zero() {
            // A port may answer without ever waiting.
            tokio::task::coop::consume_budget().await;
        } else {
            sleep(pause).await;
        }
        Ok(())
    }

    /// Notes an error, unless the client cannot go on.
    fn note(&self, error: KvError) -> StepResult {
        if matches!(error, KvError::Client(_)) {
            return Err(error.into());
        }
        self.session.clients.note_error(&self.node, &error);
        Ok(())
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
            let resumed = nodes.wait_for(|nodes| !is_paused(nodes));
            if self.stop.run_until_cancelled(resumed).await.is_none() {
                break;
            }
            sleep(limit).await;
        }
        limit
    }
}

/// Returns `action` with its results; none for a swap that has found another value.
pub(super) async fn perform(
    port: &dyn ReplicatedKv,
    node: &NodeHandle,
    key: &str,
    action: &Action,
) -> Result<Option<Action>, KvError> {
    let mut done = action.clone();
    match &mut done {
        Action::Write { value } => port.put(node, key, value).await?,
        Action::Read { value } => {
            *value = port
                .get(node, key, Read::Linearizable)
                .await?
                .map(Into::into);
        }
        Action::Cas { old, value } => {
            let is_swapped = port.swap(node, key, old, value).await?;
            return Ok(is_swapped.then_some(done));
        }
        Action::Transaction { ops } => {
            let lists = port.transact(node, ops).await?;
            if lists.len() != ops.len() {
                let (found, expected) = (lists.len(), ops.len());
                let text = format!("the port gave {found} results for {expected} operations");
                return Err(KvError::Client(text));
            }
            for (op, list) in ops.iter_mut().zip(lists) {
                if let ListAction::Read { value, .. } = op {
                    *value = list.into_iter().map(Into::into).collect();
                }
            }
        }
        Action::Send { value, offset } => {
            *offset = port.send_to_log(node, key, value).await?;
        }
        Action::Poll { after, messages } => {
            let polled = port.poll_messages(node, key, after.as_ref()).await?;
            *messages = polled.into_iter().map(|(at, it)| (at, it.into())).collect();
        }
        Action::Enqueue { value } => port.enqueue_message(node, key, value).await?,
        Action::Dequeue { value } => {
            *value = port.dequeue_message(node, key).await?.map(Into::into);
        }
        _ => unreachable!("no generator makes other actions"),
    }
    Ok(Some(done))
}
