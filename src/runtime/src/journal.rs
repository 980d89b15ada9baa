//! The journal of a cluster. It writes events to the event log of the run, and keeps the latest events and all incidents in memory.

mod incidents;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, VecDeque},
    fmt,
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use serde_json::Value;
use tokio::{sync::watch, time::Instant};
use trellis_domain::{Evidence, NodeName, Operation};
use trellis_logs::LogDigest;
use trellis_report::{Attempt, ClusterEvent, Event, EventLog, Fact, Finding};

use self::incidents::Incident;

/// The number of events in memory; the oldest are dropped.
const ENTRIES_MAX: usize = 1_000;

/// An event in memory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JournalEntry {
    /// The time since the start of the journal.
    pub at: Duration,
    /// The event.
    pub event: ClusterEvent,
}

impl fmt::Display for JournalEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:>8.3}s  {}", self.at.as_secs_f64(), self.event)
    }
}

/// The journal of one attempt. Cheap to clone; clones share it.
#[derive(Debug, Clone)]
pub struct Journal(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    began: Instant,
    log: Option<(EventLog, Attempt)>,
    state: watch::Sender<State>,
    /// The last value of each fact, by kind and node.
    facts: Mutex<HashMap<(String, Option<String>), Value>>,
}

#[derive(Debug, Default)]
struct State {
    /// The step that runs, or ran last.
    step: String,
    entries: VecDeque<JournalEntry>,
    /// When each operation last ended on each node, in that order. A long attempt drops them from `entries`.
    operations: BTreeMap<NodeName, Vec<(Operation, Duration)>>,
    incidents: Vec<Incident>,
    /// The reported exits by node, instance and incarnation. A container keeps its name when it restarts.
    exits: BTreeSet<(NodeName, Option<String>, u32)>,
    allowed_alarms: Vec<String>,
    /// Whether no further alarm will be allowed.
    has_all_allowed_alarms: bool,
    /// The last incarnation of each node that may end by itself.
    may_end: BTreeMap<NodeName, u32>,
    allows_refusals: bool,
    /// Whether the environment has terminated a node.
    is_disrupted: bool,
    /// An action of Trellis that the user has not asked for, and that may explain any later violation.
    doubt: Option<String>,
    /// A folder on the disk that the nodes write to.
    output: Option<PathBuf>,
    logs: BTreeMap<NodeName, LogDigest>,
    /// What has refuted the claim of the step.
    finding: Option<Finding>,
}

impl Default for Journal {
    fn default() -> Self {
        Self::begin(None)
    }
}

impl Journal {
    /// A journal that also writes to the event log of the run.
    pub fn new(log: EventLog, attempt: Attempt) -> Self {
        Self::begin(Some((log, attempt)))
    }

    fn begin(log: Option<(EventLog, Attempt)>) -> Self {
        Self(Arc::new(Inner {
            began: Instant::now(),
            log,
            state: watch::Sender::default(),
            facts: Mutex::default(),
        }))
    }

    /// The time since the attempt began, as its events show it, in microseconds.
    pub fn elapsed_us(&self) -> u64 {
        u64::try_from(self.0.began.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    pub(crate) fn began(&self) -> Instant {
        self.0.began
    }

    /// Records a text.
    pub fn note(&self, text: impl Into<String>) {
        self.record(ClusterEvent::Note { text: text.into() });
    }

    /// Records an event.
    pub fn record(&self, event: ClusterEvent) {
        if let Some((log, attempt)) = &self.0.log {
            log.record(Some(attempt), Event::Cluster(event.clone()));
        }
        let at = self.0.began.elapsed();
        self.update(|state| {
            if state.entries.len() == ENTRIES_MAX {
                state.entries.pop_front();
            }
            state.entries.push_back(JournalEntry { at, event });
        });
    }

    /// Records a completed operation.
    pub(crate) fn record_operation(
        &self,
        operation: Operation,
        node: &NodeName,
        took: Duration,
        result: &str,
    ) {
        let at = self.0.began.elapsed();
        self.update(|state| {
            let done = state.operations.entry(node.clone()).or_default();
            done.retain(|(earlier, _)| *earlier != operation);
            done.push((operation, at));
        });
        self.record(ClusterEvent::Operation {
            operation: operation.to_string(),
            node: node.clone(),
            duration_us: u64::try_from(took.as_micros()).unwrap_or(u64::MAX),
            result: result.to_owned(),
        });
    }

    /// Records an event for reports only. It is not among the [entries](Journal::entries), where it would displace those that explain a failure.
    pub fn attach(&self, event: ClusterEvent) {
        if let Some((log, attempt)) = &self.0.log {
            log.record(Some(attempt), Event::Cluster(event));
        }
    }

    /// The event log of the run, and the attempt.
    pub(crate) fn event_log(&self) -> Option<&(EventLog, Attempt)> {
        self.0.log.as_ref()
    }

    /// Writes changed facts to the event log.
    ///
    /// `facts` runs under a lock, so that concurrent calls cannot write older values after newer ones.
    pub fn observe(&self, facts: impl FnOnce() -> Vec<Fact>) {
        let Some((log, attempt)) = &self.0.log else {
            return;
        };
        let mut known = self.0.facts.lock();
        for fact in facts() {
            let key = (fact.kind.clone(), fact.node.clone());
            if known.get(&key) != Some(&fact.value) {
                known.insert(key, fact.value.clone());
                log.record(Some(attempt), Event::Observed(fact));
            }
        }
    }

    /// Like [`Journal::observe`], for tables with times of the attempt. Each gets `attempt_us`, which relates those to the time of its event.
    pub fn observe_timed(&self, facts: impl FnOnce() -> Vec<Fact>) {
        self.observe(|| {
            let mut facts = facts();
            for table in facts.iter_mut().filter_map(|it| it.value.as_object_mut()) {
                table.insert("attempt_us".to_owned(), self.elapsed_us().into());
            }
            facts
        });
    }

    /// Records what has refuted the claim of the current step.
    pub fn found(&self, finding: Finding) {
        self.observe_timed(|| vec![Fact::new("failure", None, &finding)]);
        self.update(|state| state.finding = Some(finding));
    }

    /// What was last [found](Journal::found) in that step.
    pub fn finding(&self) -> Option<Finding> {
        self.0.state.borrow().finding.clone()
    }

    /// Sets the current step.
    pub fn begin_step(&self, text: String) {
        self.update(|state| {
            state.step = text;
            state.finding = None;
        });
    }

    /// The step that runs, or ran last.
    pub fn step(&self) -> String {
        self.0.state.borrow().step.clone()
    }

    /// Records the evidence of an assertion that passed.
    pub fn passed(&self, assertion: String, evidence: Evidence) {
        self.record(ClusterEvent::Passed {
            assertion,
            evidence,
        });
    }

    /// The latest events, oldest first.
    pub fn entries(&self) -> Vec<JournalEntry> {
        self.0.state.borrow().entries.iter().cloned().collect()
    }

    /// Drops those events, which no longer explain what follows.
    pub(crate) fn forget_entries(&self) {
        self.update(|state| state.entries.clear());
    }

    /// Drops all incidents, for a scenario that goes back to a time before them. Each fact is then written once more.
    pub(crate) fn forget_incidents(&self) {
        self.update(|state| state.incidents.clear());
        self.0.facts.lock().clear();
    }

    /// The summaries of the nodes' logs.
    pub fn logs(&self) -> BTreeMap<NodeName, LogDigest> {
        self.0.state.borrow().logs.clone()
    }

    /// The operations on `node`, each with the time of its last end. The latest comes last.
    #[doc(hidden)]
    pub fn operations_on(&self, node: &str) -> Vec<(Operation, Duration)> {
        let state = self.0.state.borrow();
        let mut all = state.operations.iter();
        let found = all.find(|(name, _)| name.as_str() == node);
        found.map_or_default(|(_, done)| done.clone())
    }

    /// Stores the summaries of the nodes' logs, for use after the cluster is released.
    pub(crate) fn keep_logs(&self, digests: BTreeMap<NodeName, LogDigest>) {
        self.update(|state| state.logs.extend(digests));
    }

    /// Changes the state, and wakes those that wait for a change.
    fn update(&self, change: impl FnOnce(&mut State)) {
        self.0.state.send_modify(change);
    }
}

#[cfg(test)]
mod tests {
    use trellis_report::EventReader;

    use super::*;

    #[test]
    fn the_memory_is_bounded() {
        let journal = Journal::default();
        for n in 0..ENTRIES_MAX + 5 {
            journal.note(n.to_string());
        }
        let entries = journal.entries();
        assert_eq!(entries.len(), ENTRIES_MAX);
        assert_eq!(entries[0].event, ClusterEvent::Note { text: "5".into() });
    }

    #[test]
    fn operations_outlast_the_entries() {
        use Operation::{DamageData, Start, Stop};
        let journal = Journal::default();
        let node = "A".parse().unwrap();
        let restarts = [Start, Stop].repeat(ENTRIES_MAX);
        for operation in [Stop, DamageData].into_iter().chain(restarts) {
            journal.record_operation(operation, &node, Duration::ZERO, "done");
        }
        let (done, _): (Vec<_>, Vec<_>) = journal.operations_on("A").into_iter().unzip();
        assert_eq!(done, [DamageData, Start, Stop]);
        assert_eq!(journal.operations_on("B"), []);
    }

    #[test]
    fn only_changed_facts_are_written() {
        let folder = tempfile::tempdir().unwrap();
        let attempt = Attempt {
            scenario: "a.feature:1".into(),
            attempt: 1,
        };
        let journal = Journal::new(EventLog::create(folder.path()).unwrap(), attempt);
        for (node, height) in [("A", 1), ("A", 1), ("B", 1), ("A", 2), ("A", 1)] {
            journal.observe(|| vec![Fact::new("height", Some(node), height)]);
        }
        let mut events = EventReader::open(folder.path()).unwrap();
        let events = std::iter::from_fn(|| events.next_event().unwrap());
        assert_eq!(events.count(), 4);
        assert_eq!(journal.entries(), []);
    }
}
