//! The fold thread: it applies received events to the views of all generations, and hands changed views to the committer.
//!
//! An event is read and decoded once for all generations that are at the same position in the stream. Those that are far behind, because they are new or were moved from another node, have a feed of their own until they have caught up.
//! A batch is folded while the previous one is written, so batches grow with the load, and without load nothing waits.
//!
//! Suggested order of reading: `handle`, `decode`, `views`, `generation`, `feeds`, `commit`, `assign`, and the loop in this file.

mod assign;
mod commit;
mod decode;
mod feeds;
mod generation;
mod handle;
mod memory;
mod views;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, mpsc},
    time::{Duration, Instant},
};

use tokio::sync::{Notify, watch};

use self::{
    commit::{Batch, Job},
    decode::decode,
    feeds::Feeds,
    generation::Generation,
};
pub(crate) use self::{
    decode::Tenancy,
    feeds::Feed,
    generation::HeadStart,
    handle::{Assignment, Chunk, FoldHandle, FoldOptions, Input},
};
use crate::{
    metrics::Metrics,
    node::{GenerationStatus, NodeStatus},
    storage::{StorageError, ViewStore},
    types::ViewTable,
};

/// Batches are larger while more events than this are waiting, since a commit writes at least a page for every changed view.
const FAR: u64 = 10_000;
/// How many times larger and longer those batches are.
const FAR_BATCHES: usize = 10;

/// The batch that is being folded.
#[derive(Default)]
struct OpenBatch {
    events: usize,
    since: Option<Instant>,
    /// Whether it has the last event of the stream.
    at_the_end: bool,
    /// The largest backlog of the stream since the batch was opened.
    pending: u64,
}

struct FoldWorker {
    store: Arc<ViewStore>,
    options: FoldOptions,
    metrics: Arc<Metrics>,
    status: watch::Sender<NodeStatus>,
    /// Wakes the control loop when subscriptions must change.
    wake: Arc<Notify>,
    jobs: mpsc::Sender<Job>,
    /// Messages that came while the thread waited for the committer.
    waiting: VecDeque<Input>,
    generations: BTreeMap<ViewTable, Generation>,
    feeds: Feeds,
    open: OpenBatch,
    /// The number of the open batch.
    batch: u64,
    /// Whether the committer writes the batch before it.
    is_writing: bool,
    clearings: u64,
}

impl FoldWorker {
    fn run(mut self, inputs: &mpsc::Receiver<Input>) {
        if let Err(error) = self.fold_all(inputs) {
            self.status
                .send_modify(|status| status.fail_reading(&error));
        }
    }

    fn fold_all(&mut self, inputs: &mpsc::Receiver<Input>) -> Result<(), StorageError> {
        loop {
            // All waiting messages are taken first, so that the live feed is folded before the others.
            while let Some(input) = self.waiting.pop_front().or_else(|| inputs.try_recv().ok()) {
                if self.take(input, inputs)? {
                    return Ok(());
                }
            }
            let may_fold = !(self.is_writing && self.is_full());
            if let Some(chunk) = may_fold.then(|| self.feeds.next()).flatten() {
                self.fold(chunk)?;
            } else if let Some(input) = self.wait(inputs) {
                self.waiting.push_back(input);
            }
            self.close_if_due();
        }
    }

    /// Waits for the next message; `None` if the open batch is due first.
    fn wait(&self, inputs: &mpsc::Receiver<Input>) -> Option<Input> {
        let since = self.open.since.filter(|_| !self.is_writing);
        match since {
            Some(since) => {
                let due = since + self.delay();
                let left = due.saturating_duration_since(Instant::now());
                inputs.recv_timeout(left).ok()
            }
            // The committer has a sender as long as this thread runs.
            None => inputs.recv().ok(),
        }
    }

    /// Handles a message. Returns whether the thread must end.
    fn take(&mut self, input: Input, inputs: &mpsc::Receiver<Input>) -> Result<bool, StorageError> {
        match input {
            Input::Chunk(chunk) => self.feeds.push(chunk),
            Input::Assign(wanted) => {
                if self.flush(inputs) {
                    self.assign(wanted)?;
                }
            }
            Input::Attach(facts, answer) => {
                let feeds = self.feeds.attach(&mut self.generations, &facts);
                self.publish_status();
                // The node may be stopping.
                let _ = answer.send(feeds);
            }
            Input::Detach(feed) => {
                // Events that came before the end of the feed are in order.
                while let Some(chunk) = self.feeds.next_of(feed) {
                    self.fold(chunk)?;
                }
                self.feeds.detach(&mut self.generations, feed);
                self.publish_status();
            }
            Input::PlanPublished(view_type) => self.send(Job::RemovePendingPlan(view_type)),
            Input::Committed => self.mark_committed(),
            Input::Cleared(table, clearing) => {
                if let Some(generation) = self.generations.get_mut(&table) {
                    generation.clearing.remove(&clearing);
                }
                self.publish_status();
            }
            Input::GivenUp => return Ok(true),
            Input::Stop => {
                self.flush(inputs);
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn fold(&mut self, chunk: Chunk) -> Result<(), StorageError> {
        let Chunk {
            feed,
            events,
            end,
            pending,
            _room,
        } = chunk;
        let is_live = self.feeds.is_live(feed);
        self.evict();
        if let Some(last) = events.last().map(|last| last.sequence) {
            self.open.events += events.len();
            self.status.send_modify(|status| {
                status.received += events.len() as u64;
                status.stream_last = status.stream_last.max(last);
            });
            // Taken after `evict`, so that it has the views that were removed from memory.
            // A later snapshot is as good, because the views of uncommitted batches stay in memory.
            let mut reader = self.store.reader();
            let begun = Instant::now();
            // One event at a time: its memory is reused while it is still in the CPU cache.
            for delivery in events {
                let event = decode(delivery, &self.options.tenancy);
                for generation in self.generations.values_mut() {
                    generation.fold(feed, &event, self.batch, &mut reader)?;
                }
            }
            let took = begun.elapsed();
            for generation in self.generations.values_mut() {
                generation.record_chunk(took);
            }
            self.open.since.get_or_insert_with(Instant::now);
        }
        for generation in self.generations.values_mut() {
            if generation.record_progress(feed, end, pending, is_live) {
                self.open.since.get_or_insert_with(Instant::now);
            }
        }
        self.open.pending = self.open.pending.max(pending);
        self.open.at_the_end |= is_live && pending == 0;
        Ok(())
    }

    fn is_cache_full(&self) -> bool {
        let used = self.generations.values().map(|it| it.views.bytes);
        used.sum::<usize>() > self.options.memory_max
    }

    /// Removes committed views from memory if they take too much of it.
    fn evict(&mut self) {
        if self.is_cache_full() {
            let committed = self.batch - 1 - u64::from(self.is_writing);
            for generation in self.generations.values_mut() {
                generation.views.evict(committed);
            }
        }
    }

    /// The factor for the size and delay of the open batch.
    fn growth(&self) -> usize {
        let is_far = !self.open.at_the_end && self.open.pending > FAR;
        if is_far { FAR_BATCHES } else { 1 }
    }

    /// How long the open batch may wait for more events.
    fn delay(&self) -> Duration {
        let growth = u32::try_from(self.growth()).expect("it is a small number");
        self.options.batch_delay * growth
    }

    fn is_full(&self) -> bool {
        let events_max = self.options.batch_events_max * self.growth();
        let changed: usize = self.generations.values().map(|it| it.views.changed()).sum();
        changed >= events_max
            || self.is_cache_full() && changed > 0
            // Events that change nothing are not free either.
            || self.open.events >= 100 * events_max
    }

    /// Hands the open batch to the committer if that is idle and the batch is full, old, or at the end of the stream.
    fn close_if_due(&mut self) {
        let Some(since) = self.open.since.filter(|_| !self.is_writing) else {
            return;
        };
        if self.open.at_the_end || self.is_full() || since.elapsed() >= self.delay() {
            self.close();
        }
    }

    fn close(&mut self) {
        let mut closed = Batch::default();
        for (table, generation) in &mut self.generations {
            if let Some(part) = generation.close() {
                let published = generation.published().filter(|_| self.open.events > 0);
                closed
                    .published
                    .extend(published.map(|at| (table.clone(), at)));
                closed.parts.push(part);
            }
        }
        closed.through = self.feeds.position(&self.generations);
        self.metrics.closed(self.open.events);
        self.open = OpenBatch::default();
        self.batch += 1;
        self.is_writing = true;
        self.send(Job::Commit(closed));
    }

    fn send(&self, job: Job) {
        // The committer ends after this thread, unless it has given up and reported that.
        let _ = self.jobs.send(job);
    }

    fn mark_committed(&mut self) {
        self.is_writing = false;
        for generation in self.generations.values_mut() {
            generation.mark_committed();
        }
        self.publish_status();
    }

    /// Commits everything that was folded. Returns `false` if the committer has given up.
    fn flush(&mut self, inputs: &mpsc::Receiver<Input>) -> bool {
        while self.is_writing || self.open.since.is_some() {
            if !self.is_writing {
                self.close();
            }
            match inputs.recv() {
                Ok(Input::Committed) => self.mark_committed(),
                Ok(Input::GivenUp) | Err(_) => {
                    self.waiting.push_front(Input::GivenUp);
                    return false;
                }
                Ok(other) => self.waiting.push_back(other),
            }
        }
        true
    }

    /// Publishes the progress of all generations.
    fn publish_status(&self) {
        let generations = self.generations.values();
        let shown: Vec<GenerationStatus> = generations.flat_map(Generation::status).collect();
        let attach = self.feeds.must_attach(&self.generations);
        self.status.send_modify(|status| {
            status.generations = shown;
            if attach && !status.attach {
                self.wake.notify_one();
            }
            status.attach = attach;
        });
    }
}

#[cfg(test)]
mod tests;
