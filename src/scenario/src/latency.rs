//! The bookkeeping of requests: each is entered when it is due, with its node, and completed when it ends.

mod expectation;
mod summary;
mod tally;
#[cfg(test)]
mod tests;

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tokio::{
    sync::mpsc::{self, UnboundedReceiver, UnboundedSender},
    time::{Instant, timeout_at},
};
use trellis_domain::NodeName;

pub use expectation::Latency;
pub use summary::RequestSummary;

use crate::share::Share;
use summary::{LATENCY_MAX, Measured};
use tally::{NodeTally, Outcome, Tally};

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
    recorded: Instant,
    nodes: Vec<(NodeName, Measured)>,
    indices: HashMap<NodeName, NodeIndex>,
    /// The requests that wait for their answers, and the indices of the empty slots.
    slots: Vec<Option<Waiting>>,
    free: Vec<usize>,
    unsent: u64,
    first_due: Option<Instant>,
    last_error: Option<String>,
    required: Share,
}

#[derive(Debug)]
struct Waiting {
    node: NodeIndex,
    due: Instant,
    /// The tallies that wait for its outcome.
    tallies: Vec<UnboundedSender<Outcome>>,
}

/// A node in [`Latencies`], so that a request does not look up its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NodeIndex(usize);

/// A request that waits for its answer. Dropping it makes it a failed one.
#[derive(Debug)]
pub(crate) struct Entry {
    latencies: Latencies,
    /// `None` when the request has ended.
    slot: Option<usize>,
}

impl Default for State {
    fn default() -> Self {
        Self {
            all: Measured::new(),
            recent: Measured::new(),
            recorded: Instant::now(),
            nodes: Vec::new(),
            indices: HashMap::new(),
            slots: Vec::new(),
            free: Vec::new(),
            unsent: 0,
            first_due: None,
            last_error: None,
            required: Share::HALF,
        }
    }
}

impl Latencies {
    /// All requests that have ended or were not sent.
    pub fn summary(&self) -> RequestSummary {
        self.state().all.summary()
    }

    /// The number of requests that wait for their answers.
    pub fn waiting(&self) -> usize {
        let state = self.state();
        state.slots.len() - state.free.len()
    }

    /// Why the last failed request failed.
    pub fn last_error(&self) -> Option<String> {
        self.state().last_error.clone()
    }

    /// The share of all requests that were due and have been answered within `latency`, from 0 to 1; none without requests.
    pub fn share_within(&self, latency: Duration) -> Option<f64> {
        let tally = self.state().tally(latency, None);
        let (in_time, all) = (tally.in_time(), tally.due());
        #[expect(clippy::cast_precision_loss, reason = "a share needs no exact counts")]
        (all > 0).then(|| in_time as f64 / all as f64)
    }

    pub(crate) fn index_of(&self, node: &NodeName) -> NodeIndex {
        let mut state = self.state();
        let State { nodes, indices, .. } = &mut *state;
        *indices.entry(node.clone()).or_insert_with(|| {
            nodes.push((node.clone(), Measured::new()));
            NodeIndex(nodes.len() - 1)
        })
    }

    /// Enters a request that is sent to `node` now, and that was due at `due`.
    pub(crate) fn enter(&self, node: NodeIndex, due: Instant) -> Entry {
        let mut state = self.state();
        state.first_due.get_or_insert(due);
        let slot = state.free.pop().unwrap_or_else(|| {
            state.slots.push(None);
            state.slots.len() - 1
        });
        let tallies = Vec::new();
        state.slots[slot] = Some(Waiting { node, due, tallies });
        Entry {
            latencies: self.clone(),
            slot: Some(slot),
        }
    }

    /// Enters `count` requests that were due from `due` on, and that cannot be sent.
    pub(crate) fn enter_unsent(&self, count: u64, due: Instant, reason: String) {
        let mut state = self.state();
        state.first_due.get_or_insert(due);
        state.unsent += count;
        state.all.fail(count);
        state.recent.fail(count);
        state.last_error = Some(reason);
    }

    /// The requests since the last call that returned some; none if that is less than a second ago.
    pub(crate) fn take_recent(&self) -> Option<RequestSummary> {
        let mut state = self.state();
        if state.recorded.elapsed() < RECORD_EVERY {
            return None;
        }
        // In whole seconds, so that the windows do not drift.
        let seconds = state.recorded.elapsed().as_secs();
        state.recorded += Duration::from_secs(seconds);
        Some(std::mem::replace(&mut state.recent, Measured::new()).summary())
    }

    /// The share of its requests that each workload must get answered: half, or the lowest that an expectation has stated.
    pub(crate) fn required(&self) -> Share {
        self.state().required
    }

    fn accept(&self, share: Share) {
        let mut state = self.state();
        state.required = state.required.min(share);
    }

    /// Counts the requests that are due by now. Those that wait are awaited while they can be answered `within` the limit and decide whether `share` is met.
    ///
    /// Later requests are left out: those of a node that hangs would be undecided, and the answers of the others would dilute them.
    async fn tally(&self, share: Share, within: Duration) -> Tally {
        let (mut tally, mut outcomes) = self.begin_tally(within);
        let deadline = Instant::now() + within.min(LATENCY_MAX);
        while !tally.decides(share)
            && let Ok(Some(outcome)) = timeout_at(deadline, outcomes.recv()).await
        {
            tally.complete(outcome);
        }
        tally
    }

    fn begin_tally(&self, within: Duration) -> (Tally, UnboundedReceiver<Outcome>) {
        let (sender, outcomes) = mpsc::unbounded_channel();
        (self.state().tally(within, Some(&sender)), outcomes)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// The requests that can still be answered in time send their outcomes to `outcomes`.
    fn tally(&mut self, within: Duration, outcomes: Option<&UnboundedSender<Outcome>>) -> Tally {
        let now = Instant::now();
        let nodes = self.nodes.iter();
        let nodes = nodes.map(|(name, measured)| NodeTally::new(name, measured, within));
        let mut tally = Tally {
            within,
            nodes: nodes.collect(),
            unsent: self.unsent,
            undecided: 0,
            duration: now - self.first_due.unwrap_or(now),
        };
        for waiting in self.slots.iter_mut().flatten() {
            tally.nodes[waiting.node.0].waiting += 1;
            if now - waiting.due <= within {
                tally.undecided += 1;
                waiting.tallies.extend(outcomes.cloned());
            }
        }
        tally
    }

    fn complete(&mut self, slot: usize, result: Result<(), String>) {
        let waiting = self.slots[slot].take();
        let Waiting { node, due, tallies } = waiting.expect("its entry holds the slot");
        self.free.push(slot);
        let latency = result.is_ok().then(|| due.elapsed());
        for measured in [&mut self.all, &mut self.recent, &mut self.nodes[node.0].1] {
            match latency {
                Some(latency) => measured.answer(latency),
                None => measured.fail(1),
            }
        }
        if let Err(error) = result {
            self.last_error = Some(error);
        }
        for tally in tallies {
            // A tally that is decided listens no more.
            let _ = tally.send(Outcome { node, latency });
        }
    }
}

impl Entry {
    /// Completes the request: it was answered with a success now, or has failed.
    pub(crate) fn complete(mut self, result: Result<(), String>) {
        if let Some(slot) = self.slot.take() {
            self.latencies.state().complete(slot, result);
        }
    }
}

impl Drop for Entry {
    fn drop(&mut self) {
        if let Some(slot) = self.slot {
            let error = "the workload ended before the answer".to_owned();
            self.latencies.state().complete(slot, Err(error));
        }
    }
}
