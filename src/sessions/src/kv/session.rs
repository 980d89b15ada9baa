//! The key-value side of a running cluster: writes, waits on the replicas, and the history of all operations.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use opaque::Opaque;
use parking_lot::Mutex;
use tokio::sync::{OwnedRwLockReadGuard, watch};
use trellis_clock::{Instant, timeout};
use trellis_consistency::Action;
use trellis_domain::{Evidence, NodeHandle, NodeName, VerdictKind};
use trellis_runtime::Cluster;

use super::{
    KvError, KvFeature, Read, ReplicaView, ReplicatedKv, WriteCounts,
    clients::Clients,
    port::read_key,
    store::Store,
    writer::{Overwrites, Writer},
};
use crate::{Needs, StepError, StepResult};

/// The key-value side of a running cluster. Cheap to clone; clones share it.
#[derive(Clone)]
pub struct KvSession {
    pub(super) store: Opaque<Store>,
    pub(super) clients: Arc<Clients>,
    pub(super) unsettled: Arc<Mutex<Unsettled>>,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// How many writes each node has acknowledged.
    acknowledgements: BTreeMap<NodeName, u64>,
    /// Moves writes to the next node while there is no leader.
    failed_writes: usize,
    last_error: Option<StepError>,
    writer: Option<Writer>,
    may_keep_failing: bool,
}

impl KvSession {
    /// Starts observing the replicas of `cluster`.
    pub fn new(port: Arc<dyn ReplicatedKv>, cluster: Cluster) -> Self {
        let port = port.for_cluster().unwrap_or(port);
        Self {
            store: Opaque::new(Store::start(port, cluster)),
            clients: Arc::default(),
            unsettled: Arc::default(),
            state: Arc::default(),
        }
    }

    /// The application.
    pub fn port(&self) -> &dyn ReplicatedKv {
        &*self.store.port
    }

    /// Whether the application has `feature`.
    pub fn has(&self, feature: KvFeature) -> bool {
        self.store.has(feature)
    }

    /// The cluster.
    pub fn cluster(&self) -> &Cluster {
        &self.store.cluster
    }

    /// The running nodes that hold keys or can lead.
    pub fn running(&self) -> Vec<NodeHandle> {
        self.store.running()
    }

    /// Whether any view so far had a leader.
    pub fn had_leader(&self) -> bool {
        self.store.had_leader.load(Ordering::Relaxed)
    }

    /// The last view of the replicas.
    pub fn latest(&self) -> ReplicaView {
        self.store.latest()
    }

    /// Waits until a view from after this call satisfies `predicate`.
    ///
    /// # Errors
    /// The goal, the time, and the last view; a node that it `needs` and that is down; or an interruption.
    pub async fn wait_for(
        &self,
        needs: Needs,
        goal: &str,
        within: Duration,
        predicate: impl Fn(&ReplicaView) -> bool,
    ) -> StepResult<ReplicaView> {
        Ok(self.store.observe(needs, goal, within, predicate).await?.0)
    }

    /// Like [`KvSession::wait_for`], for an assertion. The evidence is the answers during the wait of the nodes that answered its last poll.
    ///
    /// # Errors
    /// As for [`KvSession::wait_for`]; or a view that satisfies `predicate` without any answer.
    pub async fn confirm(
        &self,
        needs: Needs,
        goal: &str,
        within: Duration,
        predicate: impl Fn(&ReplicaView) -> bool,
    ) -> StepResult<Evidence> {
        let (_, evidence) = self.store.observe(needs, goal, within, predicate).await?;
        Ok(self.store.cluster.with_left_out(evidence?))
    }

    /// Waits until a quorum agrees on a leader.
    ///
    /// # Errors
    /// As for [`KvSession::wait_for`].
    pub async fn leader(&self, within: Duration) -> StepResult<NodeName> {
        self.store.leader(within).await
    }

    /// Waits, without a deadline, until another node than `leader` leads. Cancel-safe.
    pub async fn successor_of(&self, leader: &NodeName) -> NodeName {
        let mut views = self.store.replicas.snapshots();
        while let Some(view) = views.changed().await {
            if let Some(other) = view.snapshot.leader.as_ref().filter(|it| *it != leader) {
                return other.clone();
            }
        }
        std::future::pending().await
    }

    /// Awaits `work`, which writes, with a deadline.
    ///
    /// # Errors
    /// As for [`KvSession::wait_for`], with the last error of a write.
    pub async fn complete_within(
        &self,
        goal: &str,
        within: Duration,
        work: impl Future<Output = ()>,
    ) -> StepResult {
        // An error from before this wait does not decide its kind.
        self.state
            .lock()
            .last_error
            .take_if(|it| it.kind() == Some(VerdictKind::Mistake));
        let last_error = || self.state.lock().last_error.clone();
        let seen = || {
            let error = last_error().map(|text| format!("; the last failed write: {text}"));
            self.store.describe(&self.latest()) + &error.unwrap_or_default()
        };
        let began = Instant::now();
        let begin_us = self.store.recorder.now_us();
        let acknowledged = self.acknowledgements();
        let failed = self.state.lock().failed_writes;
        let work = timeout(within, work);
        let waiter = &self.store.waiter;
        let done = waiter.watched(Needs::AnyNode, goal, within, seen, work);
        let done = done.await;
        if !matches!(done, Ok(Ok(()))) {
            self.store.recorder.explain_wait(begin_us);
        }
        done?.map_err(|_| {
            // The writes of a broken driver say nothing about the nodes.
            let cause = last_error().and_then(|it| it.kind());
            let within = readable::rounded(within);
            let mut text = format!("waited {within:?} for {goal}; last seen: {}", seen());
            // With leaders, the view names the trouble.
            if !self.has(KvFeature::Leader)
                && self.acknowledgements() == acknowledged
                && self.state.lock().failed_writes > failed
            {
                text.insert_str(0, "writes keep failing: ");
                if let Some(error) = last_error() {
                    self.store.note_lasting_error(&error);
                }
            }
            match cause {
                Some(VerdictKind::Mistake) => StepError::mistake(text),
                _ => self.too_few_successes(began, text),
            }
        })
    }

    /// Like [`KvSession::complete_within`], for an assertion. The evidence is the writes that were acknowledged meanwhile.
    ///
    /// # Errors
    /// As for [`KvSession::complete_within`]; or no acknowledged write.
    pub async fn confirm_writes(
        &self,
        goal: &str,
        within: Duration,
        work: impl Future<Output = ()>,
    ) -> StepResult<Evidence> {
        let began = Instant::now();
        let before = self.state.lock().acknowledgements.clone();
        self.complete_within(goal, within, work).await?;
        let now = self.state.lock().acknowledgements.clone();
        let new = now
            .iter()
            .map(|(node, count)| (node, count - before.get(node).unwrap_or(&0)));
        Ok(Evidence::of_answers(new, began.elapsed())?)
    }

    /// How many writes were acknowledged, repeated keys included.
    pub fn acknowledgements(&self) -> u64 {
        self.state.lock().acknowledgements.values().sum()
    }

    /// Every acknowledged key with its last value.
    pub fn acknowledged(&self) -> BTreeMap<String, String> {
        let history = self.store.history();
        let owned = |(key, value): (&str, &str)| (key.to_owned(), value.to_owned());
        history.acknowledged().map(owned).collect()
    }

    /// A key that this session did not use before.
    pub fn next_key(&self) -> String {
        self.store.next_key()
    }

    /// Writes a key once, through the leader, or through any running node where no leader is known.
    ///
    /// # Errors
    /// The answer of the node. The write may have happened anyway.
    pub async fn put(&self, key: &str, value: &str) -> Result<(), KvError> {
        self.change(key, Some(value)).await
    }

    /// Like [`KvSession::put`]. Without a value, it deletes the key.
    pub(super) async fn change(&self, key: &str, value: Option<&str>) -> Result<(), KvError> {
        let turn = self.state.lock().failed_writes;
        let result = match self.store.leader_or(turn) {
            Some(node) => self.change_through(node, key, value).await,
            None => Err(KvError::Unreachable("no node is running".to_owned())),
        };
        let mut state = self.state.lock();
        match &result {
            Ok(node) => *state.acknowledgements.entry(node.clone()).or_default() += 1,
            Err(error) => {
                state.last_error = Some(error.clone().into());
                state.failed_writes += 1;
            }
        }
        result.map(drop)
    }

    /// Reads a key from `node`, as an operation of the history, which must be linearizable whatever `read` is.
    ///
    /// # Errors
    /// The answer of the node.
    pub async fn get(
        &self,
        node: &NodeHandle,
        key: &str,
        read: Read,
    ) -> Result<Option<String>, KvError> {
        let unread = Action::Read { value: None };
        let pending = self.store.recorder.begin(None, node, key, unread);
        let performed = read_key(self.port(), node, key, read).await;
        pending.performed(node, &performed);
        performed.into_value()
    }

    /// Writes a key until a node acknowledges it. The caller sets the deadline.
    pub async fn put_until_acknowledged(&self, key: &str, value: &str) {
        self.change_until_acknowledged(key, Some(value)).await;
    }

    pub(super) async fn change_until_acknowledged(&self, key: &str, value: Option<&str>) {
        while self.change(key, value).await.is_err() {
            self.store.await_leader().await;
        }
    }

    /// Keeps `error` for the message of a missed deadline, and waits before a retry.
    pub(super) async fn pause_after(&self, error: &StepError) {
        self.state.lock().last_error = Some(error.clone());
        self.store.await_leader().await;
    }

    /// Starts a background writer, which writes new keys until it is stopped or the cluster is released.
    ///
    /// # Errors
    /// A writer that runs already.
    pub fn start_writing(&self) -> StepResult {
        self.start_writer(Overwrites::Nothing)
    }

    pub(super) fn start_writer(&self, overwrites: Overwrites) -> StepResult {
        let mut state = self.state.lock();
        if state.writer.is_some() {
            return Err(StepError::mistake("a background writer is running already"));
        }
        state.writer = Some(Writer::start(self, overwrites));
        self.store.recorder.chart();
        Ok(())
    }

    /// Stops the background writer after its current write; `None` if there is none.
    pub async fn stop_writing(&self) -> Option<WriteCounts> {
        let writer = self.state.lock().writer.take();
        Some(writer?.stop().await)
    }

    /// Declares that the background writer needs no success in the end.
    #[doc(hidden)]
    pub fn allow_lasting_failure(&self) {
        self.state.lock().may_keep_failing = true;
    }

    pub(super) fn may_keep_failing(&self) -> bool {
        self.state.lock().may_keep_failing
    }

    /// Those of the background writer; `None` if there is none.
    pub(super) fn overwrites(&self) -> Option<Overwrites> {
        self.state.lock().writer.as_ref().map(|it| it.overwrites)
    }

    pub(super) fn hold_writer(&self) -> Option<OwnedRwLockReadGuard<()>> {
        self.state.lock().writer.as_ref()?.hold()
    }

    /// The counts of the background writer; `None` if there is none.
    pub(super) fn write_counts(&self) -> Option<watch::Receiver<WriteCounts>> {
        let state = self.state.lock();
        state.writer.as_ref().map(|writer| writer.counts.clone())
    }

    /// Returns the node that acknowledged the write.
    async fn change_through(
        &self,
        node: NodeHandle,
        key: &str,
        value: Option<&str>,
    ) -> Result<NodeName, KvError> {
        let action = value.map_or(Action::Delete, |it| Action::Write { value: it.into() });
        let mut performed = self.store.perform_recorded(&node, key, &action).await;
        let answerer = performed.answerers.pop_last();
        let result = performed
            .result
            .map(|_| answerer.unwrap_or_else(|| node.name().clone()));
        // The node's answer is newer than the last view.
        if let Err(KvError::NotLeader { leader, .. }) = &result
            && let Some(leader) = leader
            && let Ok(leader) = self.store.cluster.node(leader)
        {
            self.store.record(&leader, key, action).await?;
            return Ok(leader.name().clone());
        }
        result
    }
}

/// What checkpoints have waited for in vain.
#[derive(Default)]
pub(super) struct Unsettled {
    /// The failure of the writer, and the number of acknowledgements by then.
    pub(super) writer: Option<(StepError, u64)>,
    pub(super) silent: BTreeSet<NodeName>,
}
