//! The key-value side of a running cluster: writes, waits on the replicas, and the history of all operations.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use opaque::Opaque;
use tokio::sync::watch;
use trellis_apps::__private::with_answerers;
use trellis_clock::{Instant, timeout};
use trellis_consistency::Action;
use trellis_domain::{Evidence, NoEvidence, NodeHandle, NodeName, VerdictKind};
use trellis_observation::ObservationHandle;
use trellis_runtime::Cluster;

use super::{
    KvError, KvFeature, Read, ReplicaObserver, ReplicaView, ReplicatedKv,
    checkpoint::Unsettled,
    clients::Clients,
    findings::too_few_successes,
    probe::WorkingReads,
    recorder::Recorder,
    writer::{WriteCounts, Writer},
};
use crate::{Needs, StepError, StepResult, Waiter, tally::Tally, waiter::failed_wait};

/// How long a failed write waits for a leader before it is tried again.
const LEADER_WITHIN: Duration = Duration::from_secs(2);
/// The goal of waits for a leader.
const A_LEADER: &str = "a leader that a quorum agrees on";

/// The key-value side of a running cluster. Cheap to clone; clones share it.
#[derive(Clone)]
pub struct KvSession {
    port: Arc<dyn ReplicatedKv>,
    replicas: Opaque<ObservationHandle<ReplicaObserver>>,
    had_leader: Arc<AtomicBool>,
    cluster: Cluster,
    waiter: Waiter,
    state: Arc<Mutex<State>>,
    pub(super) recorder: Recorder,
    pub(super) clients: Arc<Clients>,
    pub(super) working_reads: Arc<WorkingReads>,
    pub(super) unsettled: Arc<Unsettled>,
}

#[derive(Default)]
struct State {
    /// How many writes each node has acknowledged.
    acknowledgements: BTreeMap<NodeName, u64>,
    keys_used: u64,
    /// Moves writes to the next node while there is no leader.
    failed_writes: usize,
    last_error: Option<StepError>,
    writer: Option<Writer>,
    may_keep_failing: bool,
}

impl KvSession {
    /// Starts observing the replicas of `cluster`.
    pub fn new(port: Arc<dyn ReplicatedKv>, cluster: Cluster) -> Self {
        let port = crate::legacy::with_views(port.for_cluster().unwrap_or(port), &cluster);
        let had_leader = Arc::default();
        let replicas = ReplicaObserver::start(Arc::clone(&port), &cluster, Arc::clone(&had_leader));
        Self {
            recorder: Recorder::start(&cluster, &replicas),
            clients: Arc::default(),
            working_reads: Arc::default(),
            unsettled: Arc::default(),
            replicas: Opaque::new(replicas),
            had_leader,
            port,
            waiter: Waiter::of(&cluster),
            cluster,
            state: Arc::default(),
        }
    }

    /// The application.
    pub fn port(&self) -> &dyn ReplicatedKv {
        &*self.port
    }

    /// Whether the application has `feature`.
    pub fn has(&self, feature: KvFeature) -> bool {
        self.port.lacks(feature).is_none()
    }

    /// The cluster.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// The running nodes that hold keys or can lead.
    pub fn running(&self) -> Vec<NodeHandle> {
        let mut running = self.cluster.running();
        running.retain(|node| self.port.is_replica(node));
        running
    }

    pub(super) fn waiter(&self) -> &Waiter {
        &self.waiter
    }

    /// Whether any view so far had a leader.
    pub fn had_leader(&self) -> bool {
        self.had_leader.load(Ordering::Relaxed)
    }

    /// The last view of the replicas.
    pub fn latest(&self) -> ReplicaView {
        let latest = self.replicas.latest();
        latest.map_or_else(ReplicaView::default, |seen| seen.snapshot.clone())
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
        Ok(self.observe(needs, goal, within, predicate).await?.0)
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
        let (_, evidence) = self.observe(needs, goal, within, predicate).await?;
        Ok(self.cluster.with_left_out(evidence?))
    }

    async fn observe(
        &self,
        needs: Needs,
        goal: &str,
        within: Duration,
        predicate: impl Fn(&ReplicaView) -> bool,
    ) -> StepResult<(ReplicaView, Result<Evidence, NoEvidence>)> {
        let mut tally = Tally::begin();
        let counts = &mut tally;
        let wait = self.replicas.wait_from_now(goal, within, move |view| {
            counts.count(view.answering().map(NodeName::as_str));
            predicate(view)
        });
        let seen = || self.latest().to_string();
        let waited = self.waiter.watched(needs.clone(), goal, within, seen, wait);
        let view = match waited.await? {
            Ok(seen) => seen.snapshot.clone(),
            Err(error) => {
                let is_complete = |view: &_| needs.have_answered(&self.cluster, asked(view));
                return Err(failed_wait(&error, ToString::to_string, is_complete));
            }
        };
        let evidence = tally.evidence(asked(&view));
        Ok((view, evidence))
    }

    /// Waits until a quorum agrees on a leader.
    ///
    /// # Errors
    /// As for [`KvSession::wait_for`].
    pub async fn leader(&self, within: Duration) -> StepResult<NodeName> {
        let has_leader = |view: &ReplicaView| view.leader.is_some();
        let view = self
            .wait_for(Needs::AnyNode, A_LEADER, within, has_leader)
            .await?;
        Ok(view.leader.expect("the wait was for a leader"))
    }

    /// Waits, without a deadline, until another node than `leader` leads. Cancel-safe.
    pub async fn successor_of(&self, leader: &NodeName) -> NodeName {
        let mut views = self.replicas.snapshots();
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
        self.state()
            .last_error
            .take_if(|it| it.kind() == Some(VerdictKind::Mistake));
        let seen = || {
            let error = self.state().last_error.clone();
            let error = error.map(|text| format!("; the last failed write: {text}"));
            format!("{}{}", self.latest(), error.unwrap_or_default())
        };
        let began = Instant::now();
        let work = timeout(within, work);
        let done = self
            .waiter
            .watched(Needs::AnyNode, goal, within, seen, work)
            .await?;
        done.map_err(|_| {
            // The writes of a broken driver say nothing about the nodes.
            let cause = self.state().last_error.as_ref().and_then(StepError::kind);
            let within = readable::rounded(within);
            let text = format!("waited {within:?} for {goal}; last seen: {}", seen());
            match cause {
                Some(VerdictKind::Mistake) => StepError::mistake(text),
                _ => too_few_successes(self, began, text),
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
        let (began, before) = (Instant::now(), self.state().acknowledgements.clone());
        self.complete_within(goal, within, work).await?;
        let now = self.state().acknowledgements.clone();
        let new = now
            .iter()
            .map(|(node, count)| (node, count - before.get(node).unwrap_or(&0)));
        Ok(Evidence::of_answers(new, began.elapsed())?)
    }

    /// How many writes were acknowledged, repeated keys included.
    pub fn acknowledgements(&self) -> u64 {
        self.state().acknowledgements.values().sum()
    }

    /// Every acknowledged key with its last value.
    pub fn acknowledged(&self) -> BTreeMap<String, String> {
        let history = self.recorder.history();
        let owned = |(key, value): (&str, &str)| (key.to_owned(), value.to_owned());
        history.acknowledged().map(owned).collect()
    }

    /// A key that this session did not use before.
    pub fn next_key(&self) -> String {
        loop {
            let number = {
                let mut state = self.state();
                state.keys_used += 1;
                state.keys_used
            };
            // A step may have chosen the same name.
            let key = self.own_name(format!("key-{number:05}"));
            if !self.recorder.history().has_key(&key) {
                return key;
            }
        }
    }

    /// `name`, made unique on borrowed nodes. There the same key of an earlier run would hide a lost write.
    pub(super) fn own_name(&self, name: String) -> String {
        if !self.has_borrowed_nodes() {
            return name;
        }
        format!("{name}-{}", self.cluster.id())
    }

    pub(super) fn has_borrowed_nodes(&self) -> bool {
        let nodes = self.cluster.inventory().snapshot();
        !nodes.nodes().all(NodeHandle::is_managed)
    }

    /// Writes a key once, through the leader, or through any running node where no leader is known.
    ///
    /// # Errors
    /// The answer of the node. The write may have happened anyway.
    pub async fn put(&self, key: &str, value: &str) -> Result<(), KvError> {
        let result = match self.gateway() {
            Some(node) => self.put_through(node, key, value).await,
            None => Err(KvError::Unreachable("no node is running".to_owned())),
        };
        let mut state = self.state();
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
        let pending = self
            .recorder
            .begin(None, node, key, Action::Read { value: None });
        let result = pending.answer(node, self.port.get(node, key, read)).await;
        pending.read(result)
    }

    /// Writes a key until a node acknowledges it. The caller sets the deadline.
    pub async fn put_until_acknowledged(&self, key: &str, value: &str) {
        while self.put(key, value).await.is_err() {
            self.await_leader().await;
        }
    }

    /// The leader and its voters, from a poll after this call: an earlier view would undo a later change.
    pub(super) async fn current_voters(&self) -> StepResult<(NodeHandle, BTreeSet<NodeName>)> {
        let has_leader = |view: &ReplicaView| view.leader.is_some();
        let view = self
            .replicas
            .wait_from_now(A_LEADER, LEADER_WITHIN, has_leader);
        let view = &view.await?.snapshot;
        let leader = view.leader.as_ref().expect("the wait was for a leader");
        let voters = view
            .members
            .get(leader)
            .map(|it| it.voters.iter().cloned().collect());
        Ok((self.cluster.node(leader)?, voters.unwrap_or_default()))
    }

    /// Keeps `error` for the message of a missed deadline, and waits before a retry.
    pub(super) async fn pause_after(&self, error: &StepError) {
        self.state().last_error = Some(error.clone());
        self.await_leader().await;
    }

    /// Waits briefly for a leader before a retry; for the next poll if the application has no leaders. A timeout is not an error.
    pub(super) async fn await_leader(&self) {
        let has_leader = |view: &ReplicaView| view.leader.is_some() || !self.has(KvFeature::Leader);
        let wait = self
            .replicas
            .wait_from_now(A_LEADER, LEADER_WITHIN, has_leader);
        let _ = wait.await;
    }

    /// Starts a background writer, which writes new keys until it is stopped or the cluster is released.
    ///
    /// # Errors
    /// A writer that runs already.
    pub fn start_writing(&self) -> StepResult {
        let mut state = self.state();
        if state.writer.is_some() {
            return Err(StepError::mistake("a background writer is running already"));
        }
        state.writer = Some(Writer::start(self));
        Ok(())
    }

    /// Stops the background writer after its current write; `None` if there is none.
    pub async fn stop_writing(&self) -> Option<WriteCounts> {
        let writer = self.state().writer.take();
        Some(writer?.stop().await)
    }

    /// Declares that the background writer needs no success in the end.
    #[doc(hidden)]
    pub fn allow_lasting_failure(&self) {
        self.state().may_keep_failing = true;
    }

    pub(super) fn may_keep_failing(&self) -> bool {
        self.state().may_keep_failing
    }

    /// The counts of the background writer; `None` if there is none.
    pub fn write_counts(&self) -> Option<watch::Receiver<WriteCounts>> {
        let state = self.state();
        state.writer.as_ref().map(|writer| writer.counts.clone())
    }

    /// Returns the node that acknowledged the write.
    async fn put_through(
        &self,
        node: NodeHandle,
        key: &str,
        value: &str,
    ) -> Result<NodeName, KvError> {
        let (result, mut answerers) =
            with_answerers(node.name(), self.put_on(&node, key, value)).await;
        let result = result.map(|()| answerers.pop_last().expect("there is always one"));
        // The node's answer is newer than the last view.
        let Err(KvError::NotLeader {
            leader: Some(leader),
            ..
        }) = &result
        else {
            return result;
        };
        let Ok(leader) = self.cluster.node(leader) else {
            return result;
        };
        self.put_on(&leader, key, value).await?;
        Ok(leader.name().clone())
    }

    fn gateway(&self) -> Option<NodeHandle> {
        let failed_writes = self.state().failed_writes;
        self.leader_or(failed_writes)
    }

    /// The leader, or else the running node whose `turn` it is.
    pub(super) fn leader_or(&self, turn: usize) -> Option<NodeHandle> {
        let leader = self.latest().leader;
        let running = self.running();
        let leading = running
            .iter()
            .find(|node| Some(node.name()) == leader.as_ref());
        let next = || running.get(turn.checked_rem(running.len())?);
        leading.or_else(next).cloned()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Each node of `view`, and whether it answered.
fn asked(view: &ReplicaView) -> impl Iterator<Item = (&str, bool)> {
    let members = view.members.iter();
    members.map(|(node, it)| (node.as_str(), it.answers))
}
