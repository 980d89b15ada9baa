//! The recorder: enters each operation of one cluster in its history, and counts the changes of leader. The faults are those of the timeline.

use std::{
    fs::File,
    io::{self, BufWriter, Write as _},
    mem::{Discriminant, discriminant},
    ops::Range,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use parking_lot::{Mutex, MutexGuard};
use trellis_consistency::{Action, FaultSpan, History, Operation, Outcome, Ticket, Violation};
use trellis_domain::NodeHandle;
use trellis_observation::ObservationHandle;
use trellis_report::{ClusterEvent, Fact, OperationRecord};
use trellis_runtime::{Cluster, Excuses, FaultKind, Journal, Symptom, Timeline, TimelineView};

use super::{KvError, Performed, ReplicaObserver};

/// How much of an error the history keeps.
const ERROR_BYTES_MAX: usize = 300;

/// The history of one cluster, with the times of its journal. Cheap to clone; clones share it.
#[derive(Clone)]
pub(super) struct Recorder(Arc<Inner>);

struct Inner {
    history: Mutex<History>,
    journal: Journal,
    timeline: Timeline,
    /// The version of the timeline whose faults the history has.
    version: AtomicU64,
    /// The times during which clients ran.
    runs_us: Mutex<Vec<Range<u64>>>,
    /// When the history was last replaced by an earlier one.
    rewound_us: AtomicU64,
    /// Each new leader, with the time at which it was seen.
    leaders: Mutex<Vec<(u64, String)>>,
    has_anomaly: AtomicBool,
    /// Whether reports chart the history even without clients.
    is_charted: AtomicBool,
}

/// An operation that was entered as unknown. If it is dropped, it stays so.
pub(super) struct Pending<'a> {
    recorder: &'a Recorder,
    /// Its end takes it, so an operation ends only once.
    ticket: Option<Ticket>,
    kind: Discriminant<Action>,
    begin_us: u64,
}

impl Recorder {
    /// Starts following the leaders of `cluster`.
    pub(super) fn start(cluster: &Cluster, replicas: &ObservationHandle<ReplicaObserver>) -> Self {
        let recorder = Self(Arc::new(Inner {
            history: Mutex::default(),
            journal: cluster.journal().clone(),
            timeline: cluster.timeline().clone(),
            version: AtomicU64::default(),
            runs_us: Mutex::default(),
            rewound_us: AtomicU64::default(),
            leaders: Mutex::default(),
            has_anomaly: AtomicBool::default(),
            is_charted: AtomicBool::default(),
        }));
        let leaders = recorder.clone().follow_leaders(replicas.clone());
        cluster
            .tasks()
            .rewindable()
            .spawn("leaders of the history", leaders);
        recorder
    }

    /// The history, with the faults so far.
    pub(super) fn history(&self) -> MutexGuard<'_, History> {
        let mut history = self.0.history.lock();
        let view = self.0.timeline.view();
        if self.0.version.swap(view.version(), Ordering::Relaxed) != view.version() {
            history.replace_faults(self.faults(&view));
        }
        history
    }

    /// Replaces the history by an earlier one, while the node is down.
    pub(super) fn rewind(&self, mut history: History) {
        self.0.rewound_us.store(self.now_us(), Ordering::Relaxed);
        history.replace_faults(self.faults(&self.0.timeline.view()));
        *self.0.history.lock() = history;
    }

    pub(super) fn clients_started(&self) {
        assert!(!self.has_running_clients(), "clients start twice");
        self.0.runs_us.lock().push(self.now_us()..u64::MAX);
    }

    pub(super) fn clients_stopped(&self) {
        let mut runs_us = self.0.runs_us.lock();
        let open = runs_us.last_mut().filter(|run| run.end == u64::MAX);
        open.expect("only running clients are stopped").end = self.now_us();
    }

    pub(super) fn has_running_clients(&self) -> bool {
        let runs_us = self.0.runs_us.lock();
        runs_us.last().is_some_and(|run| run.end == u64::MAX)
    }

    pub(super) fn now_us(&self) -> u64 {
        self.0.journal.elapsed_us()
    }

    pub(super) fn leader_changes(&self) -> usize {
        self.0.leaders.lock().len().saturating_sub(1)
    }

    /// The leaders from `begin_us` to `end_us`.
    pub(super) fn leaders(&self, begin_us: u64, end_us: u64) -> Vec<String> {
        let all = self.0.leaders.lock();
        let [first, last] = [begin_us, end_us].map(|at_us| all.partition_point(|it| it.0 <= at_us));
        all[first.saturating_sub(1)..last]
            .iter()
            .map(|it| it.1.clone())
            .collect()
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
            kind: discriminant(&operation.action),
            begin_us: operation.begin_us,
            ticket: Some(history.push(&operation.by(client))),
            recorder: self,
        }
    }

    /// Writes a violation to the event log, from which reports draw it.
    pub(super) fn record(&self, violation: &Violation) {
        self.0.has_anomaly.store(true, Ordering::Relaxed);
        let mut operations: Vec<_> = violation.operations.iter().map(record_of).collect();
        for (operation, reason) in operations.iter_mut().zip(&violation.reasons) {
            operation.before_next = Some(reason.clone());
        }
        self.0.journal.record(ClusterEvent::Anomaly {
            anomaly: violation.anomaly.to_string(),
            key: violation.key.to_string(),
            operations,
            attempt_us: self.now_us(),
        });
    }

    /// Makes reports chart the history.
    pub(super) fn chart(&self) {
        self.0.is_charted.store(true, Ordering::Relaxed);
    }

    /// Gives reports the last writes of a wait that has failed, which began at `begin_us`.
    pub(super) fn explain_wait(&self, begin_us: u64) {
        self.chart();
        let is_of_wait = |it: &Operation| {
            !it.action.is_read() && it.end_us.is_none_or(|end_us| end_us >= begin_us)
        };
        let writes: Vec<_> = self.history().operations().filter(is_of_wait).collect();
        // The deadline may have cut off the last one, which then has no response.
        for write in &writes[writes.len().saturating_sub(2)..] {
            let text = format!("one of the last writes: {write}");
            self.0.journal.attach(ClusterEvent::Note { text });
        }
    }

    pub(super) fn is_charted(&self) -> bool {
        self.0.is_charted.load(Ordering::Relaxed)
    }

    /// Writes the rate and the latency of the history to the event log, and the history to `path`. Blocks.
    pub(super) fn save(&self, path: Option<&Path>) -> io::Result<()> {
        for (node, interval) in self.history().intervals() {
            self.0
                .journal
                .observe_timed(|| vec![Fact::new("operations", Some(node), interval)]);
        }
        let Some(path) = path else { return Ok(()) };
        let mut file = BufWriter::new(File::create(path)?);
        for line in self.history().masked_lines(readable::masked) {
            writeln!(file, "{line}")?;
        }
        file.flush()
    }

    fn faults(&self, view: &TimelineView) -> Vec<FaultSpan> {
        let runs_us = self.0.runs_us.lock();
        let rewound_us = self.0.rewound_us.load(Ordering::Relaxed);
        let faults = view.faults().iter().filter(|it| it.kind != FaultKind::Join);
        let spans = faults.map(|it| {
            let mut span = FaultSpan::new(it.to_string(), it.begin_us, it.end_us);
            let covers = |run: &Range<u64>| {
                run.contains(&it.begin_us) && it.end_us.is_some_and(|end_us| run.contains(&end_us))
            };
            // The downtime of a rewind stands for a crash among the operations.
            let is_rewind = it.begin_us < rewound_us && it.end_us.is_none_or(|it| rewound_us < it);
            span.has_clients = is_rewind || runs_us.iter().any(covers);
            span.excuses_nothing = !Excuses::are_given_by(it, Symptom::Failure);
            let excused = || Excuses(view).excused_by(it).map(ToString::to_string);
            span.excused = it.end_us.is_none().then(|| excused().collect());
            span
        });
        spans.collect()
    }

    async fn follow_leaders(self, replicas: ObservationHandle<ReplicaObserver>) {
        let mut views = replicas.snapshots();
        while let Some(view) = views.changed().await {
            let mut all = self.0.leaders.lock();
            if let Some(leader) = &view.snapshot.leader
                && all.last().is_none_or(|it| it.1 != leader.as_str())
            {
                all.push((self.now_us(), leader.to_string()));
            }
        }
    }
}

impl Pending<'_> {
    /// Ends it with what `node` has given, and enters which node has answered.
    pub(super) fn performed(mut self, node: &NodeHandle, performed: &Performed) {
        let Performed { result, answerers } = performed;
        if let Some(ticket) = &self.ticket
            && let Some(other) = answerers.iter().find(|it| *it != node.name())
        {
            self.recorder.history().redirect(ticket, other.as_str());
        }
        self.explain(result.as_ref().err());
        match result {
            Ok(Some(done)) => self.end(Outcome::Ok, Some(done)),
            Ok(None) => {
                let (ticket, end_us) = self.close();
                self.recorder.history().end_as_mismatch(ticket, end_us);
            }
            // Only a refusal shows that nothing was written.
            Err(KvError::NotLeader { .. }) => self.end(Outcome::Failed, None),
            Err(_) => self.end(Outcome::Unknown, None),
        }
    }

    /// The operation was not sent after all.
    pub(super) fn not_sent(mut self) {
        self.end(Outcome::Failed, None);
    }

    fn explain(&self, error: Option<&KvError>) {
        if let (Some(ticket), Some(error)) = (&self.ticket, error) {
            // A part of a secret could not be masked later.
            let text = readable::line(&readable::masked(&error.to_string()));
            let shown = &text[..text.floor_char_boundary(ERROR_BYTES_MAX)];
            self.recorder.history().set_error(ticket, shown);
        }
    }

    fn end(&mut self, outcome: Outcome, done: Option<&Action>) {
        // The history would ignore another kind of result, and so keep a read that has found nothing.
        let fits = done.map_or(outcome != Outcome::Ok, |it| discriminant(it) == self.kind);
        assert!(fits, "{done:?} is no result of this operation");
        let (ticket, end_us) = self.close();
        let mut history = self.recorder.history();
        history.complete(ticket, outcome, done, end_us);
    }

    /// Its ticket, and the time of its end.
    fn close(&mut self) -> (Ticket, u64) {
        let ticket = self.ticket.take().expect("an operation ends once");
        let end_us = self.recorder.now_us();
        assert!(self.begin_us <= end_us, "it ends before it begins");
        (ticket, end_us)
    }
}

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        if self.ticket.is_some() {
            self.end(Outcome::Unknown, None);
        }
    }
}

pub(super) fn record_of(operation: &Operation) -> OperationRecord {
    OperationRecord::new(operation.summary(), operation.begin_us, operation.end_us)
}
