//! The bookkeeping of requests: each is entered when it is due, with its node, and completed when it ends.

mod entry;
mod lag;
mod summary;
mod tally;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use tokio::{sync::mpsc::UnboundedSender, time::Instant};
use trellis_domain::NodeName;

pub(crate) use entry::{Entry, Pace};
pub(crate) use lag::{REMEDY, missed_rate};
pub use summary::RequestSummary;
pub(crate) use summary::{Recent, micros};
pub(crate) use tally::Tally;

use crate::share::Share;
use lag::{Lag, Mark, Timing};
use parking_lot::Mutex;
use summary::{LATENCY_MAX, Lateness, Measured};
use tally::{NodeTally, Outcome};

/// How long a node may take to answer.
pub(crate) const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// How often measurements are recorded.
const RECORD_EVERY: Duration = Duration::from_secs(1);

/// The latencies of all requests of a scenario. Cheap to clone; clones share it.
///
/// Its memory depends on the number of nodes and of requests that wait, not on the number of requests.
#[derive(Debug, Clone, Default)]
pub struct Latencies {
    state: Arc<Mutex<State>>,
}

#[derive(Debug)]
struct State {
    all: Measured,
    /// Since the last record.
    recent: Measured,
    recent_lateness: Lateness,
    /// The slowest answer of each node since then, by its index.
    recent_slowest: Vec<Option<Duration>>,
    recorded: Instant,
    nodes: Vec<Node>,
    indices: HashMap<NodeName, NodeIndex>,
    /// The nodes that some workload does not ask.
    left_out: BTreeSet<NodeName>,
    /// The requests that wait for their answers, and the indices of the empty slots.
    slots: Vec<Option<Waiting>>,
    free: Vec<usize>,
    unsent: u64,
    /// The requests that the harness was too late for.
    skipped: u64,
    /// The failed requests whose responses only looked like errors.
    unknown: u64,
    /// The rate of all senders together.
    per_second: u64,
    lag: Lag,
    first_due: Option<Instant>,
    last_error: Option<String>,
    first_failure: Option<FirstFailure>,
    required: Share,
    may_keep_failing: bool,
    /// Whether skipped requests alone are no failure.
    may_miss_rate: bool,
    /// How long a request without a limit of its own waits for its answer, and whether there are such requests.
    answer_within: Duration,
    has_default_limit: bool,
    /// Whether a workload has failed because of its rate.
    is_rate_reported: bool,
}

/// The requests of one node, with the bounds of their latencies.
#[derive(Debug)]
struct Node {
    name: NodeName,
    at_most: Measured,
    at_least: Measured,
}

#[derive(Debug, Clone)]
pub(crate) struct FirstFailure {
    pub(crate) due: Instant,
    pub(crate) ended: Instant,
    pub(crate) error: String,
}

/// How a request has ended.
#[derive(Debug, Clone, Copy)]
enum End {
    Answered(Timing),
    Failed,
    /// The harness has lacked the time or the resources for it.
    Skipped,
}

#[derive(Debug)]
struct Waiting {
    node: NodeIndex,
    mark: Mark,
    /// The tallies that wait for its outcome.
    tallies: Vec<UnboundedSender<Outcome>>,
}

/// A node in [`Latencies`], so that a request does not look up its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NodeIndex(usize);

impl Default for State {
    fn default() -> Self {
        Self {
            all: Measured::new(),
            recent: Measured::new(),
            recent_lateness: Lateness::default(),
            recent_slowest: Vec::new(),
            recorded: Instant::now(),
            nodes: Vec::new(),
            indices: HashMap::new(),
            left_out: BTreeSet::new(),
            slots: Vec::new(),
            free: Vec::new(),
            unsent: 0,
            skipped: 0,
            unknown: 0,
            per_second: 0,
            lag: Lag::default(),
            first_due: None,
            last_error: None,
            first_failure: None,
            required: Share::HALF,
            may_keep_failing: false,
            may_miss_rate: false,
            answer_within: ANSWER_WITHIN,
            has_default_limit: false,
            is_rate_reported: false,
        }
    }
}

impl Latencies {
    /// All requests that have ended or were not sent.
    pub fn summary(&self) -> RequestSummary {
        self.state.lock().all.summary()
    }

    /// The number of requests that wait for their answers.
    pub fn waiting(&self) -> usize {
        let state = self.state.lock();
        state.slots.len() - state.free.len()
    }

    /// Why the last failed request failed.
    pub fn last_error(&self) -> Option<String> {
        self.state.lock().last_error.clone()
    }

    /// The share of all requests that were due and have been answered within `latency`, from 0 to 1; none without requests.
    pub fn share_within(&self, latency: Duration) -> Option<f64> {
        let tally = self.state.lock().tally(latency, None);
        let (in_time, all) = (tally.in_time(), tally.due());
        #[expect(clippy::cast_precision_loss, reason = "a share needs no exact counts")]
        (all > 0).then(|| in_time as f64 / all as f64)
    }

    /// Declares that the load may fail until the end: no workload needs successes in the end, and a fault that stays open explains failures of all nodes.
    pub fn allow_lasting_failure(&self) {
        self.state.lock().may_keep_failing = true;
    }

    pub(crate) fn may_keep_failing(&self) -> bool {
        self.state.lock().may_keep_failing
    }

    /// Declares that Trellis itself holds the nodes up, so that the load need not keep its rate.
    #[doc(hidden)]
    pub fn allow_missed_rate(&self) {
        self.state.lock().may_miss_rate = true;
    }

    pub(crate) fn may_miss_rate(&self) -> bool {
        self.state.lock().may_miss_rate
    }

    pub(crate) fn answer_within(&self) -> Duration {
        self.state.lock().answer_within
    }

    /// A workload sends a request that has no time limit of its own.
    pub(crate) fn note_default_limit(&self) {
        self.state.lock().has_default_limit = true;
    }

    /// A workload reports that the rate was not kept, so an expectation need not.
    pub(crate) fn note_missed_rate(&self) {
        self.state.lock().is_rate_reported = true;
    }

    /// A workload does not ask these nodes.
    pub(crate) fn leave_out(&self, nodes: &BTreeSet<NodeName>) {
        self.state.lock().left_out.extend(nodes.iter().cloned());
    }

    /// Whether any workload is meant to ask `node`.
    pub(crate) fn is_target(&self, node: &NodeName) -> bool {
        let state = self.state.lock();
        state.indices.contains_key(node) || !state.left_out.contains(node)
    }

    pub(crate) fn waits_for(&self, node: NodeIndex) -> bool {
        let state = self.state.lock();
        state.slots.iter().flatten().any(|it| it.node == node)
    }

    pub(crate) fn index_of(&self, node: &NodeName) -> NodeIndex {
        let mut state = self.state.lock();
        let State { nodes, indices, .. } = &mut *state;
        *indices.entry(node.clone()).or_insert_with(|| {
            nodes.push(Node {
                name: node.clone(),
                at_most: Measured::new(),
                at_least: Measured::new(),
            });
            NodeIndex(nodes.len() - 1)
        })
    }

    /// Enters a request that is sent to `node` now, and that was due at `due`.
    pub(crate) fn enter(&self, node: NodeIndex, due: Instant) -> Entry {
        let mut state = self.state.lock();
        state.first_due.get_or_insert(due);
        let slot = state.free.pop().unwrap_or_else(|| {
            state.slots.push(None);
            state.slots.len() - 1
        });
        let (mark, tallies) = (state.lag.mark(due, Instant::now()), Vec::new());
        state.slots[slot] = Some(Waiting {
            node,
            mark,
            tallies,
        });
        Entry::new(self.clone(), slot, mark, state.answer_within)
    }

    /// Enters `count` requests that were due from `due` on, and that cannot be sent.
    pub(crate) fn enter_unsent(&self, count: u64, due: Instant, reason: String) {
        let mut state = self.state.lock();
        state.first_due.get_or_insert(due);
        state.unsent += count;
        state.all.fail(count);
        state.recent.fail(count);
        state.note_failure(due, reason);
    }

    /// Enters `count` requests that were due from `due` on, and that the harness is too late for.
    pub(crate) fn enter_skipped(&self, count: u64, due: Instant) {
        let mut state = self.state.lock();
        state.first_due.get_or_insert(due);
        state.skip(count);
    }

    /// The requests since the last call that returned some; none if that is less than a second ago.
    pub(crate) fn take_recent(&self) -> Option<Recent> {
        let mut state = self.state.lock();
        if state.recorded.elapsed() < RECORD_EVERY {
            return None;
        }
        // In whole seconds, so that the windows do not drift.
        let seconds = state.recorded.elapsed().as_secs();
        state.recorded += Duration::from_secs(seconds);
        Some(state.take_recent())
    }

    /// The same at the end of a load, however short the time; none if there are no requests.
    pub(crate) fn take_rest(&self) -> Option<Recent> {
        Some(self.state.lock().take_recent()).filter(|it| *it != Recent::default())
    }

    /// The slowest answer of each node that has answered since the last call.
    pub(crate) fn take_slowest(&self) -> Vec<(NodeName, Duration)> {
        let mut state = self.state.lock();
        let slowest = std::mem::take(&mut state.recent_slowest);
        let of_node = |(node, index): (&NodeName, &NodeIndex)| {
            Some((node.clone(), (*slowest.get(index.0)?)?))
        };
        state.indices.iter().filter_map(of_node).collect()
    }

    /// The share of its requests that each workload must get answered: half, or the lowest that an expectation has stated.
    pub(crate) fn required(&self) -> Share {
        self.state.lock().required
    }

    pub(crate) fn accept(&self, share: Share) {
        let mut state = self.state.lock();
        state.required = state.required.min(share);
    }

    /// Lets later requests wait at least this long.
    pub(crate) fn wait_at_least(&self, limit: Duration) {
        let mut state = self.state.lock();
        state.answer_within = state.answer_within.max(limit.min(LATENCY_MAX));
    }

    /// The time after which Trellis has given up requests, unless all have limits of their own.
    pub(crate) fn default_limit(&self) -> Option<Duration> {
        let state = self.state.lock();
        state.has_default_limit.then_some(state.answer_within)
    }

    pub(crate) fn unknown(&self) -> u64 {
        self.state.lock().unknown
    }

    pub(crate) fn first_failure(&self) -> Option<FirstFailure> {
        self.state.lock().first_failure.clone()
    }
}

impl State {
    fn take_recent(&mut self) -> Recent {
        Recent {
            summary: std::mem::replace(&mut self.recent, Measured::new()).summary(),
            lateness: std::mem::take(&mut self.recent_lateness),
        }
    }

    /// Begins a new second, unless a running load records them. The rest of an earlier load would show up at the wrong time.
    fn begin_recording(&mut self) {
        if self.first_due.is_none() || self.recorded.elapsed() > RECORD_EVERY * 3 / 2 {
            self.recorded = Instant::now();
            self.recent = Measured::new();
            self.recent_lateness = Lateness::default();
            self.recent_slowest.clear();
        }
    }

    fn note_failure(&mut self, due: Instant, error: String) {
        self.first_failure.get_or_insert_with(|| FirstFailure {
            due,
            ended: Instant::now(),
            error: error.clone(),
        });
        self.last_error = Some(error);
    }

    /// The requests that are not proven to be late send their outcomes to `outcomes`.
    fn tally(&mut self, within: Duration, outcomes: Option<&UnboundedSender<Outcome>>) -> Tally {
        let now = Instant::now();
        let nodes = self.nodes.iter().map(|node| NodeTally::new(node, within));
        let mut tally = Tally {
            within,
            nodes: nodes.collect(),
            unsent: self.unsent,
            skipped: self.skipped,
            undecided: 0,
            oldest_undecided: self.lag.mark(now, now),
            duration: now - self.first_due.unwrap_or(now),
            per_second: self.per_second,
            is_rate_reported: self.is_rate_reported,
            longest_stall: Duration::ZERO,
        };
        for waiting in self.slots.iter_mut().flatten() {
            tally.nodes[waiting.node.0].waiting += 1;
            if now - waiting.mark.due <= within.saturating_add(self.lag.excuse(waiting.mark, now)) {
                tally.undecided += 1;
                tally.oldest_undecided = tally.oldest_undecided.min(waiting.mark);
                waiting.tallies.extend(outcomes.cloned());
            }
        }
        tally
    }

    fn skip(&mut self, count: u64) {
        self.skipped += count;
        self.recent_lateness.skipped += count;
    }

    fn complete(&mut self, slot: usize, end: End) {
        let waiting = self.slots[slot].take();
        let Waiting { node, tallies, .. } = waiting.expect("its entry holds the slot");
        self.free.push(slot);
        let Node {
            at_most, at_least, ..
        } = &mut self.nodes[node.0];
        match end {
            End::Answered(timing) => {
                self.all.answer(timing.latency);
                self.recent.answer(timing.latency);
                let slowest = &mut self.recent_slowest;
                slowest.resize(slowest.len().max(node.0 + 1), None);
                slowest[node.0] = slowest[node.0].max(Some(timing.latency));
                at_most.answer(timing.at_most);
                at_least.answer(timing.at_least);
            }
            End::Failed => {
                for measured in [&mut self.all, &mut self.recent, at_most] {
                    measured.fail(1);
                }
            }
            End::Skipped => self.skip(1),
        }
        for tally in tallies {
            // A tally that is decided listens no more.
            let _ = tally.send(Outcome { node, end });
        }
    }
}
