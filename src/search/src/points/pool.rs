//! The workers that save and check crash states: which of them are idle, and how many more are wanted.

use std::collections::BTreeMap;

/// A worker keeps its logs and its timeline, which would slow its later checks down.
const CHECKS_MAX: usize = 500;

pub(super) struct Pool {
    workers: BTreeMap<usize, Usage>,
    /// The number of further workers that would have something to do.
    wanted: usize,
}

/// What one worker does and has done.
#[derive(Default)]
pub(super) struct Usage {
    is_idle: bool,
    pub(super) checks: usize,
    /// The time of those.
    spent_ms: u64,
    /// Whether its second starts follow a clean stop.
    pub(super) stops: bool,
}

impl Pool {
    pub(super) fn new(jobs: usize) -> Self {
        Self {
            workers: BTreeMap::new(),
            wanted: jobs,
        }
    }

    pub(super) fn wants_worker(&self) -> bool {
        self.wanted > 0
    }

    /// Whether states may still cover further points.
    pub(super) fn goes_on(&self) -> bool {
        self.wants_worker() || !self.workers.is_empty()
    }

    /// Returns whether it is to stop its node before each second start. Half of the workers kill it instead.
    pub(super) fn add(&mut self, number: usize) -> bool {
        self.wanted = self.wanted.saturating_sub(1);
        let stops = 2 * self.workers.values().filter(|it| it.stops).count() < self.workers.len();
        self.workers.entry(number).or_default().stops = stops;
        stops
    }

    /// If the worker `leaves_work`, another one takes that over, with a new recording.
    pub(super) fn remove(&mut self, number: usize, leaves_work: bool) {
        self.workers.remove(&number);
        self.wanted += usize::from(leaves_work);
    }

    pub(super) fn numbers(&self) -> impl Iterator<Item = usize> {
        self.workers.keys().copied()
    }

    pub(super) fn usage(&mut self, number: usize) -> &mut Usage {
        self.workers.get_mut(&number).expect("it is a worker")
    }

    /// The idle worker that has had the least time.
    pub(super) fn idle(&self) -> Option<usize> {
        let idle = self.workers.iter().filter(|(_, it)| it.is_idle);
        let (number, _) = idle.min_by_key(|(_, it)| it.spent_ms)?;
        Some(*number)
    }
}

impl Usage {
    pub(super) fn can_check(&self) -> bool {
        self.checks < CHECKS_MAX
    }

    pub(super) fn begin_check(&mut self) {
        self.is_idle = false;
        self.checks += 1;
    }

    pub(super) fn end_job(&mut self, took_ms: u64) {
        self.is_idle = true;
        // Its first job is the recording.
        if self.checks > 0 {
            self.spent_ms += took_ms;
        }
    }
}
