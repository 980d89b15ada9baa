//! The store under test as clients see it: its port, the observed replicas, and the history of all operations.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use futures::future::{BoxFuture, join_all};
use opaque::Opaque;
use parking_lot::{Mutex, MutexGuard};
use readable::counted;
use trellis_consistency::{Action, ClientKind, History};
use trellis_domain::{Evidence, NoEvidence, NodeHandle, NodeName};
use trellis_observation::ObservationHandle;
use trellis_runtime::{Cluster, Excuses, Symptom};

use super::{
    KvError, KvFeature, Performed, Read, ReplicaObserver, ReplicaView, ReplicatedKv, port::perform,
    recorder::Recorder, trial::Trial,
};
use crate::{Needs, StepError, StepResult, Waiter, kv::attempts::Attempts, tally::Tally};

/// How long a failed write waits for a leader before it is tried again.
pub(super) const LEADER_WITHIN: Duration = Duration::from_secs(2);
/// The goal of waits for a leader.
pub(super) const A_LEADER: &str = "a leader that a quorum agrees on";

pub(super) struct Store {
    pub(super) port: Arc<dyn ReplicatedKv>,
    pub(super) cluster: Cluster,
    pub(super) waiter: Waiter,
    pub(super) recorder: Recorder,
    pub(super) replicas: Opaque<ObservationHandle<ReplicaObserver>>,
    pub(super) had_leader: Arc<AtomicBool>,
    /// Set in a run of a search.
    pub(super) trial: Option<Trial>,
    /// The reads that have given a value on each node.
    pub(super) working_reads: Mutex<Vec<(NodeName, Read)>>,
    pub(super) attempts: Mutex<Attempts>,
    /// The error that the store has kept giving, if that has failed a step.
    pub(super) lasting_error: Mutex<Option<String>>,
    keys_used: AtomicU64,
    values_used: AtomicU64,
}

impl Store {
    /// Starts observing the replicas of `cluster`.
    pub(super) fn start(port: Arc<dyn ReplicatedKv>, cluster: Cluster) -> Self {
        let had_leader = Arc::default();
        let replicas = ReplicaObserver::start(Arc::clone(&port), &cluster, Arc::clone(&had_leader));
        Self {
            port,
            waiter: Waiter::of(&cluster),
            recorder: Recorder::start(&cluster, &replicas),
            cluster,
            replicas: Opaque::new(replicas),
            had_leader,
            trial: Trial::current(),
            working_reads: Mutex::default(),
            attempts: Mutex::default(),
            lasting_error: Mutex::default(),
            keys_used: AtomicU64::default(),
            values_used: AtomicU64::default(),
        }
    }

    pub(super) fn history(&self) -> MutexGuard<'_, History> {
        self.recorder.history()
    }

    pub(super) fn has(&self, feature: KvFeature) -> bool {
        self.port.lacks(feature).is_none()
    }

    pub(super) fn running(&self) -> Vec<NodeHandle> {
        let mut running = self.cluster.running();
        running.retain(|node| self.port.is_replica(node));
        running
    }

    pub(super) fn latest(&self) -> ReplicaView {
        let latest = self.replicas.latest();
        latest.map_or_else(ReplicaView::default, |seen| seen.snapshot.clone())
    }

    /// Says nothing about leaders if the application has none.
    pub(super) fn describe(&self, view: &ReplicaView) -> String {
        if self.has(KvFeature::Leader) || self.has(KvFeature::Progress) {
            return view.to_string();
        }
        let failing = view.members.iter().filter(|(_, it)| !it.answers);
        let failing: Vec<String> = failing
            .map(|(name, it)| format!("\n  {name} fails: {}", it.role))
            .collect();
        let working = view.members.len() - failing.len();
        format!(
            "{working} of {} working{}",
            counted(view.members.len(), "node"),
            failing.concat()
        )
    }

    /// The members that hold keys, in the order in which they joined.
    pub(super) fn members(&self) -> Vec<NodeName> {
        let view = self.cluster.timeline().view();
        let nodes = view
            .members()
            .filter_map(|it| self.cluster.node(&it.name).ok());
        let replicas = nodes.filter(|it| self.port.is_replica(it));
        replicas.map(|it| it.name().clone()).collect()
    }

    /// The members with clients that have no excuse to fail them.
    pub(super) fn healthy_nodes(&self) -> Vec<NodeName> {
        let mut nodes = self.members();
        let view = self.cluster.timeline().view();
        nodes.retain(|node| Excuses(&view).of(node, Symptom::Failure).is_none());
        nodes
    }

    /// Whether the faults leave a majority of all members, and of those that hold keys.
    pub(super) fn has_majority(&self) -> bool {
        let view = self.cluster.timeline().view();
        Excuses(&view).leave_majority() && Excuses(&view).leave_majority_of(&self.members())
    }

    pub(super) fn has_borrowed_nodes(&self) -> bool {
        let nodes = self.cluster.inventory().snapshot();
        !nodes.nodes().all(NodeHandle::is_managed)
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

    /// Waits until a view from after this call satisfies `predicate`, and counts the answers meanwhile.
    pub(super) async fn observe(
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
        let seen = || self.describe(&self.latest());
        let waited = self.waiter.watched(needs.clone(), goal, within, seen, wait);
        let is_complete = |view: &_| needs.have_answered(&self.cluster, asked(view));
        let failed = |error| StepError::of_wait(&error, |view| self.describe(view), is_complete);
        let view = waited.await?.map_err(failed)?.snapshot.clone();
        let evidence = tally.evidence(asked(&view));
        Ok((view, evidence))
    }

    pub(super) async fn leader(&self, within: Duration) -> StepResult<NodeName> {
        let has_leader = |view: &ReplicaView| view.leader.is_some();
        let (view, _) = self
            .observe(Needs::AnyNode, A_LEADER, within, has_leader)
            .await?;
        Ok(view.leader.expect("the wait was for a leader"))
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

    pub(super) fn next_key(&self) -> String {
        loop {
            let number = self.keys_used.fetch_add(1, Ordering::Relaxed) + 1;
            // A step may have chosen the same name.
            let key = self.own_name(format!("key-{number:05}"));
            if !self.history().has_key(&key) {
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

    /// A number that no other write has.
    pub(super) fn next_value(&self) -> String {
        (self.values_used.fetch_add(1, Ordering::Relaxed) + 1).to_string()
    }

    pub(super) fn values_used(&self) -> u64 {
        self.values_used.load(Ordering::Relaxed)
    }

    /// Connects to all nodes, which must work for one. The port sets the deadline.
    pub(super) async fn connect(&self, kind: ClientKind) -> StepResult {
        let running = self.running();
        let all = join_all(running.iter().map(|node| self.port.connect(node, kind)));
        let results = self.waiter.interruptible(all).await?;
        let any = results.into_iter().reduce(Result::or);
        Ok(any.ok_or_else(no_node)??)
    }

    /// Performs `action` for a preflight, outside the history.
    pub(super) fn try_out<'a>(
        &'a self,
        node: &'a NodeHandle,
        key: &'a str,
        action: &'a Action,
    ) -> BoxFuture<'a, Result<Option<Action>, KvError>> {
        Box::pin(async move { perform(&*self.port, node, key, action).await.result })
    }

    /// Performs `action` as an operation of the history, and returns it with its results.
    pub(super) async fn record(
        &self,
        node: &NodeHandle,
        key: &str,
        action: Action,
    ) -> Result<Action, KvError> {
        let performed = self.perform_recorded(node, key, &action).await;
        Ok(performed.result?.unwrap_or(action))
    }

    /// The same, with the nodes that have answered.
    pub(super) async fn perform_recorded(
        &self,
        node: &NodeHandle,
        key: &str,
        action: &Action,
    ) -> Performed {
        let pending = self.recorder.begin(None, node, key, action.clone());
        let performed = perform(&*self.port, node, key, action).await;
        pending.performed(node, &performed);
        performed
    }
}

pub(super) fn no_node() -> StepError {
    StepError::inconclusive("no node is running")
}

/// Each node of `view`, and whether it answered.
fn asked(view: &ReplicaView) -> impl Iterator<Item = (&str, bool)> {
    let members = view.members.iter();
    members.map(|(node, it)| (node.as_str(), it.answers))
}
