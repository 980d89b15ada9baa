//! The recorder: enters each operation, fault and change of leader of one cluster in its history.

use std::{
    collections::BTreeSet,
    fs::File,
    io::{self, BufWriter, Write as _},
    path::Path,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use trellis_consistency::{Action, History, Operation, Outcome, Ticket, Violation};
use trellis_domain::{NodeHandle, NodeName, NodeState};
use trellis_observation::ObservationHandle;
use trellis_report::{ClusterEvent, OperationRecord};
use trellis_runtime::{Cluster, Journal};

use super::{KvError, ReplicaObserver};

/// The history of one cluster, with the times of its journal. Cheap to clone; clones share it.
#[derive(Clone)]
pub(super) struct Recorder(Arc<Inner>);

struct Inner {
    history: Mutex<History>,
    journal: Journal,
    /// The first start of a node is no fault.
    were_ready: Mutex<BTreeSet<NodeName>>,
    leader_changes: AtomicU64,
    has_anomaly: AtomicBool,
}

/// An operation that was entered as unknown. If it is dropped, it stays so.
pub(super) struct Pending<'a> {
    recorder: &'a Recorder,
    ticket: Option<Ticket>,
}

impl Recorder {
    /// Starts following the faults and the leaders of `cluster`.
    pub(super) fn start(cluster: &Cluster, replicas: &ObservationHandle<ReplicaObserver>) -> Self {
        let recorder = Self(Arc::new(Inner {
            history: Mutex::default(),
            journal: cluster.journal().clone(),
            were_ready: Mutex::default(),
            leader_changes: AtomicU64::default(),
            has_anomaly: AtomicBool::default(),
        }));
        recorder.update_faults(cluster);
        let faults = recorder.clone().follow_faults(cluster.clone());
        cluster.tasks().spawn("faults of the history", faults);
        let leaders = recorder.clone().follow_leaders(replicas.clone());
        cluster.tasks().spawn("leaders of the history", leaders);
        recorder
    }

    pub(super) fn history(&self) -> MutexGuard<'_, History> {
        let history = self.0.history.lock();
        history.unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn now_us(&self) -> u64 {
        self.0.journal.elapsed_us()
    }

    pub(super) fn leader_changes(&self) -> u64 {
        self.0.leader_changes.load(Ordering::Relaxed)
    }

    pub(super) fn has_anomaly(&self) -> bool {
        self.0.has_anomaly.load(Ordering::Relaxed)
    }

    /// Enters an operation that is about to be sent.
    pub(super) fn begin(
        &self,
        client: Option<u32>,
        node: &NodeHandle,
        key: &str,
        action: Action,
    ) -> Pending<'_> {
        let mut history = self.history();
        // Taken under the lock, so that operations are entered in the order of their begin.
        let operation = Operation::new(node.name().as_str(), key, action, self.now_us());
        Pending {
            ticket: Some(history.push(&operation.by(client))),
            recorder: self,
        }
    }

    /// Writes a violation to the event log, from which reports draw it.
    pub(super) fn record(&self, violation: &Violation) {
        self.0.has_anomaly.store(true, Ordering::Relaxed);
        let record = |it: &Operation| OperationRecord::new(it.summary(), it.begin_us, it.end_us);
        self.0.journal.record(ClusterEvent::Anomaly {
            anomaly: violation.anomaly.to_string(),
            key: violation.operations[0].key.to_string(),
            operations: violation.operations.iter().map(record).collect(),
            attempt_us: self.now_us(),
        });
    }

    /// Writes the history to `path`. Blocks.
    pub(super) fn save(&self, path: &Path) -> io::Result<()> {
        let mut file = BufWriter::new(File::create(path)?);
        for line in self.history().lines() {
            writeln!(file, "{}", readable::masked(&line))?;
        }
        file.flush()
    }

    /// Enters the faults that are active now.
    pub(super) fn update_faults(&self, cluster: &Cluster) {
        let were_ready = self.0.were_ready.lock();
        let mut were_ready = were_ready.unwrap_or_else(PoisonError::into_inner);
        let network = cluster.network_faults();
        let mut active: Vec<String> = network.borrow().iter().map(ToString::to_string).collect();
        for node in cluster.inventory().snapshot().nodes() {
            let name = node.name();
            match node.state {
                NodeState::Running => drop(were_ready.insert(name.clone())),
                NodeState::Paused => active.push(format!("pause of {name}")),
                _ if were_ready.contains(name) => active.push(format!("downtime of {name}")),
                _ => {}
            }
        }
        self.history().set_faults(&active, self.now_us());
    }

    async fn follow_faults(self, cluster: Cluster) {
        let (mut nodes, mut network) = (cluster.inventory().watch(), cluster.network_faults());
        loop {
            self.update_faults(&cluster);
            tokio::select! {
                Ok(()) = nodes.changed() => {}
                Ok(()) = network.changed() => {}
                else => return,
            }
        }
    }

    async fn follow_leaders(self, replicas: ObservationHandle<ReplicaObserver>) {
        let (mut views, mut last) = (replicas.snapshots(), None);
        while let Some(view) = views.changed().await {
            if let Some(leader) = &view.snapshot.leader
                && last.replace(leader.clone()).is_some_and(|it| it != *leader)
            {
                self.0.leader_changes.fetch_add(1, Ordering::Relaxed);
            }
        }
    }
}

impl Pending<'_> {
    pub(super) fn written(mut self, result: Result<(), KvError>) -> Result<(), KvError> {
        self.end(outcome(&result), None);
        result
    }

    pub(super) fn read(
        mut self,
        result: Result<Option<String>, KvError>,
    ) -> Result<Option<String>, KvError> {
        let value = result.as_ref().ok().and_then(Option::as_deref);
        self.end(outcome(&result), value);
        result
    }

    pub(super) fn swapped(mut self, result: Result<bool, KvError>) -> Result<bool, KvError> {
        match result {
            Ok(false) => self.end(Outcome::Failed, None),
            _ => self.end(outcome(&result), None),
        }
        result
    }

    /// The operation was not sent after all.
    pub(super) fn not_sent(mut self) {
        self.end(Outcome::Failed, None);
    }

    fn end(&mut self, outcome: Outcome, read: Option<&str>) {
        if let Some(ticket) = self.ticket.take() {
            let end_us = self.recorder.now_us();
            self.recorder.history().end(ticket, outcome, read, end_us);
        }
    }
}

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        self.end(Outcome::Unknown, None);
    }
}

/// Only a refusal shows that nothing was written.
fn outcome<T>(result: &Result<T, KvError>) -> Outcome {
    match result {
        Ok(_) => Outcome::Ok,
        Err(KvError::NotLeader { .. }) => Outcome::Failed,
        Err(_) => Outcome::Unknown,
    }
}
